//! `assize dev`: one replica in this process, which gets the rules of this folder at each save (Z20).
//!
//! Any signal may end it, since a replica needs no orderly stop.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use assize_api::PublishAnswer;
use assize_domain::DomainRegistry;
use assize_tools::aside;
use clap::Parser;

use super::cluster::Cluster;
use super::logs::{ASKED_EVERY, Tail};
use super::order::{Order, Wish};
use super::source::Source;
use super::typescript::Builder;
use super::{ClusterOptions, DevCommand, Failure, checked};
use crate::Ring;
use crate::boot::{self, NewDisk};
use crate::config::{ConfigFile, FormatArgs, show_duration_ns};
use crate::reactor::AHEAD_NS;

/// Returns only when the replica cannot start, or has failed.
pub(crate) fn dev(command: &DevCommand, domains: DomainRegistry) -> Result<(), Failure> {
    let source = Source::here()?;
    let folder = source.folder.join(".assize");
    let address = format!("127.0.0.1:{}", command.http);
    let options = ClusterOptions { http: vec![address.clone()], timeout: ANSWERED_WITHIN, identity: None };
    let mut cluster = Cluster::of(&options).map_err(Failure::usage)?;
    if cluster.web.identity().is_some() {
        return Err(Failure::usage(
            "its replica has no certificates: unset ASSIZE_IDENTITY for `assize dev`",
        ));
    }
    let _lock = lock(&folder)?;
    std::net::TcpListener::bind(&address)
        .map_err(|error| format!("{address}: {error}. Choose another port with --http"))?;
    let config = prepare(&folder, &address, command.reset, &domains)?;
    move_clock(&folder, command)?;
    // The port is its own from here on, so no other cluster gets these rules.
    let ring = Ring::start(config, domains).map_err(|error| error.to_string())?;
    if !assize_module::HAS_COMPILER {
        aside::say(
            "assize: this program interprets rules. With the compiler they run many times faster: \
             build it with its default features",
        );
    }
    cluster.meet()?;
    thread::spawn(move || Watch { source, cluster, address, builder: None, tail: None }.run());
    ring.wait().map_err(|error| error.to_string().into())
}

fn lock(folder: &Path) -> Result<File, String> {
    let file = fs::create_dir_all(folder)
        .and_then(|()| fs::write(folder.join(".gitignore"), "*\n"))
        .and_then(|()| File::create(folder.join("lock")))
        .map_err(|error| format!("{} cannot be written: {error}", folder.display()))?;
    file.try_lock().map_err(|_| "another `assize dev` runs in this folder: stop it first")?;
    Ok(file)
}

/// The entities have the later time already, so the clock never goes back while they are kept.
fn move_clock(folder: &Path, command: &DevCommand) -> Result<(), String> {
    let path = folder.join("ahead_ns");
    let before = fs::read_to_string(&path).ok().filter(|_| !command.reset).and_then(|text| text.parse().ok());
    let ahead_ns = command.forward.unwrap_or(0).saturating_add(before.unwrap_or(0));
    if ahead_ns > AHEAD_NS_MAX {
        return Err("the clock can be at most 36500d ahead".to_owned());
    }
    fs::write(&path, ahead_ns.to_string())
        .map_err(|error| format!("{} cannot be written: {error}", path.display()))?;
    AHEAD_NS.store(ahead_ns, Ordering::Relaxed);
    if ahead_ns > 0 {
        show(&format!("The clock is {} ahead.\n", show_duration_ns(ahead_ns)));
    }
    Ok(())
}

/// Returns the path of the configuration.
fn prepare(folder: &Path, address: &str, resets: bool, domains: &DomainRegistry) -> Result<PathBuf, String> {
    #[derive(Parser)]
    struct Agreed {
        #[command(flatten)]
        arguments: FormatArgs,
    }
    let path = folder.join("assize.toml");
    let data = folder.join("data");
    let unwritable = |error: io::Error| format!("{} cannot be written: {error}", folder.display());
    let config = format!(
        "# `assize dev` writes this file at each start.\n\
         data_directory = {}\n\
         cores.pin = false\n\
         rehearsal.volatile_data = true\n\
         listen = {{ client = \"127.0.0.1:0\", http = \"{address}\" }}\n\
         memory = {{ keys = \"32MiB\", entities = \"256MiB\" }}\n\
         outcomes.changes = true\n\
         logging.level = \"error\"\n",
        toml::Value::from(data.to_string_lossy().as_ref())
    );
    fs::write(&path, config).map_err(unwritable)?;
    if resets && data.exists() {
        fs::remove_dir_all(&data).map_err(unwritable)?;
    }
    if !data.exists() {
        let agreed =
            Agreed::parse_from(["format", "--warden-capacity", "16M", "--entity-capacity", "unlimited"]);
        let file = ConfigFile::load(&path).map_err(|error| error.to_string())?;
        boot::format(&file, &agreed.arguments, NewDisk::First, domains).map_err(|error| error.to_string())?;
    }
    Ok(path)
}

struct Watch {
    source: Source,
    cluster: Cluster,
    address: String,
    builder: Option<Builder>,
    /// Of the domain that was last published.
    tail: Option<Tail>,
}

impl Watch {
    fn run(mut self) {
        let mut built = self.stamps();
        self.publish();
        show(&format!(
            "Serving http://{}/. Each save below src/ is published. Ctrl-C stops it.\n",
            self.address
        ));
        loop {
            match self.tail.as_mut().map(|tail| tail.read(&self.cluster)) {
                Some(Ok(Some(lines))) => show(&lines),
                // Nothing announces a new line or a save, so this looks again.
                _ => thread::sleep(ASKED_EVERY),
            }
            // They are taken before the build, so a save during one brings another.
            let stamps = self.stamps();
            if stamps != built {
                built = stamps;
                self.publish();
            }
        }
    }

    fn stamps(&self) -> Vec<(Option<SystemTime>, PathBuf)> {
        let manifests = ["Cargo.toml", "package.json"].map(|name| self.source.folder.join(name));
        let files = self.source.files().into_iter().chain(manifests);
        files.map(|path| (fs::metadata(&path).and_then(|it| it.modified()).ok(), path)).collect()
    }

    fn publish(&mut self) {
        let began = Instant::now();
        match self.build_and_send() {
            Ok(PublishAnswer { domain, version, slot, .. }) => {
                if self.tail.as_ref().is_none_or(|tail| tail.domain != domain) {
                    let mut tail = Tail::new(self.address.clone(), domain.clone());
                    // A start prints the lines of earlier runs again, as it replays their events.
                    tail.skip_kept(&self.cluster);
                    self.tail = Some(tail);
                }
                let already = if slot.is_none() { " already" } else { "" };
                show(&format!(
                    "version {version} of {domain} is in force{already} ({:.1?})\n",
                    began.elapsed()
                ));
            }
            Err(Failure { why, .. }) => aside::say(format_args!("assize: {why}")),
        }
    }

    fn build_and_send(&mut self) -> Result<PublishAnswer, Failure> {
        let path = self.source.build_again(&mut self.builder)?;
        // The replica checks the module anyway, so this does only if it needs the name from there.
        let named = || checked(&path).map(|checked| (checked.module.name().to_owned(), checked.file));
        let (domain, file) = self.source.domain().zip(fs::read(&path).ok()).map_or_else(named, Ok)?;
        let answer = Order::new(domain, Wish::Module(file)).carry_out(&mut self.cluster);
        Ok(answer.map_err(|why| format!("{why}\n`assize dev --reset` begins again without any entities."))?)
    }
}

/// The replica goes on when nobody reads.
fn show(text: &str) {
    drop(io::stdout().write_all(text.as_bytes()));
}

const AHEAD_NS_MAX: u64 = 36_500 * 86_400 * 1_000_000_000;
const ANSWERED_WITHIN: Duration = Duration::from_secs(30);
