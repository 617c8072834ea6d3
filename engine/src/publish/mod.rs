//! `assize publish`: builds a module, and repeats its request at the leader until the rules are in force.
//! `assize dev` and `assize logs` use the same parts.

mod cluster;
mod command;
mod dev;
mod logs;
mod order;
mod rust;
mod source;
mod types_file;
mod typescript;

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use assize_api::{DomainAnswer, PublishAnswer};
use assize_ctl::dry_run::{Period, Report};
use assize_domain::DomainRegistry;
use assize_module::{Candidate, MODULE_BYTES_MAX, Plan, Runtime};
use assize_tools::aside;

use crate::exit::Exit;
use cluster::Cluster;
use command::DryRunOptions;
pub use command::{ClusterOptions, DevCommand, GenerateCommand, LogsCommand, PublishCommand};
pub(crate) use dev::dev;
pub(crate) use logs::logs;
use order::{Order, Wish};
use source::Source;
use types_file::TypesFile;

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
        let Checked { module, file } = module_of(None)?;
        let name = module.name();
        let shown = output.display();
        fs::write(output, &file).map_err(|error| format!("{shown} cannot be written: {}", error.kind()))?;
        return Ok(format!(
            "wrote {shown}: the rules of {name}, {} bytes. Nothing was published\n",
            file.len()
        ));
    }
    if command.check {
        return TypesFile::here().check(&module_of(command.file.as_deref())?.module);
    }
    let mut cluster = Cluster::of(&command.cluster).map_err(Failure::usage)?;
    let (mut order, module) = order_of(command)?;
    cluster.meet()?;
    let plan = module.and_then(|module| plan_of(&module, &mut cluster));
    if let Some(plan) = plan.as_ref().filter(|plan| plan.changes_types) {
        aside::say(format_args!("{plan}"));
    }
    let mut answer = order.carry_out(&mut cluster)?;
    TypesFile::record(&answer.domain, &mut cluster);
    if plan.is_some_and(|plan| plan.empties_index) {
        aside::say(format_args!(
            "version {} has the new rules, and frees the pages of the dropped index",
            answer.version
        ));
        answer = order.finish(&mut cluster)?;
    }
    let PublishAnswer { domain, version, slot, .. } = answer;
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

/// What the module would do to the types in force. If anything stands against it, the leader says so.
fn plan_of(module: &Candidate, cluster: &mut Cluster) -> Option<Plan> {
    let DomainAnswer { description, module: in_force, .. } = cluster.describe(module.name())?;
    let plan = module.plan(description?.to_string().as_bytes()).ok()?;
    Some(if in_force.is_some() { plan } else { plan.after_compiled_in() })
}

/// `assize generate`.
pub(crate) fn generate(command: &GenerateCommand) -> Result<String, Failure> {
    let Checked { module, .. } = module_of(command.file.as_deref())?;
    assize_ctl::generate_for(&module.types(), command.language, command.package.as_deref())
        .map_err(failure_of)
}

fn failure_of(ended: assize_ctl::exit::Ended) -> Failure {
    match ended.exit() {
        assize_ctl::exit::Exit::Usage => Failure::usage(ended.to_string()),
        _ => ended.to_string().into(),
    }
}

fn order_of(command: &PublishCommand) -> Result<(Order, Option<Candidate>), Failure> {
    if command.back {
        let domain = command.domain.clone().or_else(|| Source::here().ok()?.domain());
        let domain =
            domain.ok_or_else(|| Failure::usage("say which domain is to go back, with --domain NAME"))?;
        return Ok((Order::new(domain, Wish::Back(command.from)), None));
    }
    let Checked { module, file } = module_of(command.file.as_deref())?;
    Ok((Order::new(module.name().to_owned(), Wish::Module(file)), Some(module)))
}

/// `assize publish --try`.
pub(crate) fn dry_run(
    command: &PublishCommand,
    place: &Path,
    domains: DomainRegistry,
) -> Result<Report, Failure> {
    let DryRunOptions { after, to, key_file, .. } = &command.dry_run;
    let Checked { file, .. } = module_of(command.file.as_deref())?;
    // With less, modules are interpreted.
    assize_tools::host::allow_stack(assize_module::STACK_BYTES);
    let module = Candidate::of(&file, Runtime::Compiler)?;
    let period = Period { place, key_file, after: *after, to: *to };
    assize_ctl::dry_run::dry_run(&module, &period, &domains.into()).map_err(failure_of)
}

/// A module that loads, and its bytes.
struct Checked {
    module: Candidate,
    file: Vec<u8>,
}

/// That of a file, or of the rules in this folder.
fn module_of(file: Option<&Path>) -> Result<Checked, Failure> {
    match file {
        Some(path) => checked(path),
        None => checked(&Source::here()?.build()?),
    }
}

fn checked(path: &Path) -> Result<Checked, Failure> {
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
    let module =
        Candidate::of(&file, Runtime::Interpreter).map_err(|why| format!("{shown} is refused: {why}"))?;
    Ok(Checked { module, file })
}
