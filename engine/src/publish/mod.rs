//! `assize publish`: builds a module, and repeats its request at the leader until the rules are in force.
//! `assize dev` and `assize logs` use the same parts.

mod cluster;
mod command;
mod dev;
mod logs;
mod order;
mod rust;
mod source;
mod typescript;

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use assize_api::PublishAnswer;
use assize_ctl::dry_run::{Period, Report};
use assize_domain::DomainRegistry;
use assize_module::{Candidate, MODULE_BYTES_MAX, Runtime};
use assize_tools::aside;

use crate::exit::Exit;
use cluster::Cluster;
use command::DryRunOptions;
pub use command::{ClusterOptions, DevCommand, LogsCommand, PublishCommand};
pub(crate) use dev::dev;
pub(crate) use logs::logs;
use order::{Order, Wish};
use source::Source;

/// Why the command ends without its rules.
pub(crate) struct Failure {
    pub(crate) why: String,
    pub(crate) exit: Exit,
}

impl Failure {
    fn usage(why: impl Into<String>) -> Failure {
        Failure { why: why.into(), exit: Exit::Usage }
    }
}

impl From<String> for Failure {
    fn from(why: String) -> Failure {
        Failure { why, exit: Exit::Internal }
    }
}

/// Returns what to tell the author.
pub(crate) fn publish(command: &PublishCommand) -> Result<String, Failure> {
    if let Some(output) = &command.output {
        let (name, file) = checked(&Source::here()?.build()?)?;
        let shown = output.display();
        fs::write(output, &file).map_err(|error| format!("{shown} cannot be written: {}", error.kind()))?;
        return Ok(format!(
            "wrote {shown}: the rules of {name}, {} bytes. Nothing was published\n",
            file.len()
        ));
    }
    let mut cluster = Cluster::of(&command.cluster).map_err(Failure::usage)?;
    let mut order = order_of(command)?;
    cluster.meet()?;
    let PublishAnswer { domain, version, slot, .. } = order.carry_out(&mut cluster)?;
    for address in cluster.await_members(&domain, version) {
        aside::say(format_args!("assize: warning: {address} does not serve version {version} yet"));
    }
    if let Some(capacity) = cluster.capacity_for_history(&domain) {
        aside::say(format_args!(
            "assize: warning: {domain} keeps history, and a shard of this cluster takes only {capacity} entities. \
             Let them grow with the disk: assizectl members set --entity-capacity unlimited"
        ));
    }
    let rules = if command.back { ", with the earlier rules" } else { "" };
    Ok(match slot {
        Some(slot) => format!("version {version} of {domain} is in force after slot {slot}{rules}\n"),
        // This command may have brought it, and "already" would tell the author that an edit has changed nothing.
        None if order.is_in_doubt => format!("version {version} of {domain} is in force{rules}\n"),
        None => format!("version {version} of {domain} is in force already{rules}\n"),
    })
}

fn order_of(command: &PublishCommand) -> Result<Order, Failure> {
    if command.back {
        let domain = command.domain.clone().or_else(|| Source::here().ok()?.domain());
        let domain =
            domain.ok_or_else(|| Failure::usage("say which domain is to go back, with --domain NAME"))?;
        return Ok(Order::new(domain, Wish::Back(command.from)));
    }
    let (domain, file) = module_of(command)?;
    Ok(Order::new(domain, Wish::Module(file)))
}

/// `assize publish --try`.
pub(crate) fn dry_run(
    command: &PublishCommand,
    place: &Path,
    domains: DomainRegistry,
) -> Result<Report, Failure> {
    let DryRunOptions { after, to, key_file, .. } = &command.dry_run;
    let (_, file) = module_of(command)?;
    // With less, modules are interpreted.
    assize_tools::host::allow_stack(assize_module::STACK_BYTES);
    let module = Candidate::of(&file, Runtime::Compiler)?;
    let period = Period { place, key_file, after: *after, to: *to };
    assize_ctl::dry_run::dry_run(&module, &period, &domains.into()).map_err(|ended| match ended.exit() {
        assize_ctl::exit::Exit::Usage => Failure::usage(ended.to_string()),
        _ => ended.to_string().into(),
    })
}

fn module_of(command: &PublishCommand) -> Result<(String, Vec<u8>), Failure> {
    match &command.file {
        Some(path) => checked(path),
        None => checked(&Source::here()?.build()?),
    }
}

/// The name of a module's domain, and its bytes.
fn checked(path: &Path) -> Result<(String, Vec<u8>), Failure> {
    let shown = path.display();
    let mut file = Vec::new();
    File::open(path)
        .and_then(|opened| opened.take(MODULE_BYTES_MAX as u64 + 1).read_to_end(&mut file))
        .map_err(|error| Failure::usage(format!("{shown} cannot be read: {error}")))?;
    if file.len() > MODULE_BYTES_MAX {
        return Err(format!(
            "{shown} is too large: a module has at most {} MiB. Import fewer packages, or only parts of them",
            MODULE_BYTES_MAX >> 20
        )
        .into());
    }
    let candidate =
        Candidate::of(&file, Runtime::Interpreter).map_err(|why| format!("{shown} is refused: {why}"))?;
    Ok((candidate.name().to_owned(), file))
}
