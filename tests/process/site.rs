//! A data directory on a disk, the configuration file beside it, and the commands that are run on them.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{Mutex, OnceLock, PoisonError};

use socket2::{Domain, Socket, Type};
use tempfile::TempDir;
use toml::{Table, Value};

use crate::engine::Engine;

/// What a configuration says; everything else is the same in all tests.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// The shards of each core.
    pub cores: Vec<Vec<u16>>,
    /// Whether the control thread is one of its own.
    pub control_apart: bool,
    /// Where clients connect, and the first core's port; 0 takes a free one at each start.
    pub host: String,
    pub port: u16,
    /// Where it is asked by HTTP; 0 takes a free port at each start.
    pub http_port: u16,
    pub segment_bytes: &'static str,
    pub bytes_max: &'static str,
    pub checkpoint_bytes: &'static str,
    pub segments_ahead: u32,
    pub connections_max: u32,
    pub credit_events: u32,
    /// The network namespace that it lives in, if not everybody's.
    pub network: Option<String>,
    /// Its place among others; none in a cluster of one.
    pub peers: Option<Peers>,
    /// Whether it may be wrong on purpose.
    pub allow_faults: bool,
    /// Whether its journals may lie on the disk.
    pub volatile_journals: bool,
    /// Lines of its section of that name.
    pub http: String,
    /// Further lines of `[log]`.
    pub log: &'static str,
    /// Seconds, so that a busy host deposes nobody. Tests of a silent leader take [`QUICK_ELECTIONS`].
    pub election_timeout: &'static str,
}

/// A replica's place among others.
#[derive(Clone, Debug)]
pub(crate) struct Peers {
    pub replica: usize,
    /// Where its first core listens for peers.
    pub listen: String,
    /// Of each replica where this one reaches its first core.
    pub addresses: Vec<String>,
    pub secret: PathBuf,
}

impl Settings {
    /// One shard on a port of the system's choice.
    pub(crate) fn small() -> Settings {
        Settings {
            cores: vec![vec![0]],
            control_apart: false,
            host: LOOPBACK.to_owned(),
            port: 0,
            http_port: 0,
            segment_bytes: "4MiB",
            bytes_max: "1GiB",
            checkpoint_bytes: "4MiB",
            segments_ahead: 3,
            connections_max: 64,
            credit_events: 32_760,
            network: None,
            peers: None,
            allow_faults: false,
            volatile_journals: false,
            http: String::new(),
            log: "",
            election_timeout: "3s",
        }
    }

    /// On ports that stay the same through restarts.
    pub(crate) fn on_fixed_ports(cores: Vec<Vec<u16>>) -> Settings {
        // The control thread may have a port, too.
        let port = free_ports(cores.len() as u16 + 1);
        Settings { cores, port, ..Settings::small() }
    }

    /// The same with the smallest segments there are, and a checkpoint after each of them.
    pub(crate) fn with_checkpoints(cores: Vec<Vec<u16>>) -> Settings {
        let (segment_bytes, checkpoint_bytes) = ("1MiB", "1MiB");
        Settings { segment_bytes, checkpoint_bytes, ..Settings::on_fixed_ports(cores) }
    }

    /// The same two shards on four core maps: two cores, one, two that have changed places, one and the control apart.
    pub(crate) fn on_each_core_map() -> [Settings; 4] {
        let widest = Settings::with_checkpoints(vec![vec![0], vec![1]]);
        let on = |cores, control_apart| Settings { cores, control_apart, ..widest.clone() };
        [
            widest.clone(),
            on(vec![vec![0, 1]], false),
            on(vec![vec![1], vec![0]], false),
            on(vec![vec![1, 0]], true),
        ]
    }
}

/// A replica's place on the disk. Removed in the end.
pub(crate) struct Site {
    folder: TempDir,
    pub settings: Settings,
    /// Whether it is started with the program that has the next version of the inventory's logic.
    pub next_logic: Cell<bool>,
    /// Whether it is started with the program that has the next version of the engine.
    pub trial_version: Cell<bool>,
    /// Whether it is started with the program that one kind of event ends.
    pub deadly: Cell<bool>,
    /// Whether it is started with the program that has two typed domains as well.
    pub more_domains: Cell<bool>,
    /// Likewise the example `applications`, with this in `APPLICATION`.
    pub application: Cell<Option<&'static str>>,
    /// That key of `[listen]`. Old configurations have none.
    pub without_certificate: Cell<Option<&'static str>>,
    /// Further sections of its configuration.
    pub more: RefCell<String>,
}

impl Site {
    /// An empty one.
    pub(crate) fn new(settings: Settings) -> Site {
        let folder = tempfile::Builder::new()
            .prefix("process-")
            .tempdir_in(env!("CARGO_TARGET_TMPDIR"))
            .expect("a directory for test data");
        Site {
            folder,
            settings,
            next_logic: Cell::new(false),
            trial_version: Cell::new(false),
            deadly: Cell::new(false),
            more_domains: Cell::new(false),
            application: Cell::new(None),
            without_certificate: Cell::new(Some("auto")),
            more: RefCell::default(),
        }
    }

    /// One that is formatted with small tables.
    pub(crate) fn formatted(settings: Settings) -> Site {
        let site = Site::new(settings);
        site.format(&["--warden-capacity", "1Mi", "--entity-capacity", "16Ki"]);
        site
    }

    /// Formats it, which must work.
    pub(crate) fn format(&self, options: &[&str]) {
        let output = self.run("format", options);
        assert!(output.status.success(), "format: {}", text(&output));
    }

    /// Runs a command of `assize` with this site's configuration to its end.
    pub(crate) fn run(&self, command: &str, options: &[&str]) -> Output {
        self.command(command).args(options).output().expect("running assize")
    }

    /// Starts the engine and waits until it serves.
    pub(crate) fn start(&self) -> Engine {
        Engine::start(self.command("serve"))
    }

    /// Starts the engine and waits for nothing.
    pub(crate) fn spawn(&self) -> Engine {
        Engine::spawn(self.command("serve"))
    }

    /// A command of `assize` with this site's configuration.
    pub(crate) fn command(&self, command: &str) -> Command {
        std::fs::write(self.config(), self.config_text()).expect("writing the configuration");
        let program = match (self.next_logic.get(), self.trial_version.get()) {
            (true, _) => program_with_next_logic(),
            (_, true) => program_with_trial_version(),
            _ if self.more_domains.get() => program_with_more_domains(),
            _ if self.application.get().is_some() => built("examples/applications"),
            _ if self.deadly.get() => built("examples/deadly_event"),
            _ => built("assize"),
        };
        let mut line = run_in(self.settings.network.as_deref(), &program);
        line.arg(command)
            .arg("--config")
            .arg(self.config())
            .envs(self.application.get().map(|which| ("APPLICATION", which)));
        line
    }

    /// Where clients connect, if the port is a fixed one.
    pub(crate) fn address(&self) -> String {
        format!("{}:{}", self.settings.host, self.settings.port)
    }

    /// The configuration file.
    pub(crate) fn config(&self) -> PathBuf {
        self.folder.path().join("replica.toml")
    }

    /// The data directory.
    pub(crate) fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Tests that name no version are about the first ones. Two programs lack the bundled domains.
    fn first_logic(&self) -> &'static str {
        let is_bundled = self.application.get().is_none() && !self.deadly.get();
        if is_bundled { "logic = { inventory = 1, telemetry = 1 }" } else { "" }
    }

    /// The example configuration, with what this site changes.
    pub(crate) fn config_text(&self) -> String {
        let Settings {
            cores,
            control_apart,
            host,
            port,
            http_port,
            segment_bytes,
            bytes_max,
            checkpoint_bytes,
            segments_ahead,
            connections_max,
            credit_events,
            network: _,
            peers,
            allow_faults,
            volatile_journals,
            log,
            http,
            election_timeout,
        } = &self.settings;
        let assignments: Vec<String> = cores
            .iter()
            .enumerate()
            .map(|(cpu, shards)| format!("{{ cpu = {cpu}, shards = {shards:?} }}"))
            .collect();
        let control = if *control_apart { "control = 99\n" } else { "" };
        let logic = if self.next_logic.get() { "[logic]\ninventory = 5\n" } else { "" };
        let replica =
            peers.as_ref().map_or_else(String::new, |peers| format!("replica = {}\n", peers.replica));
        let (listen, federation) = peers.as_ref().map_or_else(Default::default, Peers::config_text);
        let listen = listen
            + &self
                .without_certificate
                .get()
                .map(|who| format!("without_certificate = {who:?}\n"))
                .unwrap_or_default();
        let own = format!(
            "{replica}data_directory = {data:?}\n\
             [cores]\nassignments = [{assignments}]\npin = false\n{control}\
             [listen]\nclient = \"{host}:{port}\"\nhttp = \"{host}:{http_port}\"\n{listen}\
             [federation]\nelection_timeout = {election_timeout:?}\nleases = true\n{federation}\
             [limits]\nstripe_bytes = \"128KiB\"\nstripe_events = 512\nwindow = 4\n\
             connections_max = {connections_max}\ncredit_events = {credit_events}\n\
             [log]\nsegment_bytes = {segment_bytes:?}\nbytes_max = {bytes_max:?}\nsegments_ahead = {segments_ahead}\n\
             checkpoint_bytes = {checkpoint_bytes:?}\n{log}\n\
             [rehearsal]\nallow_faults = {allow_faults}\nvolatile_data = true\n\
             volatile_journals = {volatile_journals}\n{logic}[http]\n{http}",
            data = self.data(),
            assignments = assignments.join(", "),
        );
        // The smallest segments have no room for changes.
        let outcomes =
            format!("log.outcome_bytes_max = {bytes_max:?}\noutcomes.changes = {}", *segment_bytes != "1MiB");
        let text = example_with(&[self.first_logic(), &outcomes, &own, &self.more.borrow()]);
        match self.without_certificate.get() {
            Some(_) => text,
            None => text.replace("without_certificate = \"auto\"\n", ""),
        }
    }
}

/// Each change is TOML. Its keys replace those before it.
fn example_with(changes: &[&str]) -> String {
    let mut whole: Table = assize::config::EXAMPLE.parse().expect("the example");
    for (name, value) in changes.iter().flat_map(|change| change.parse::<Table>().expect(change)) {
        match (whole.get_mut(&name), value) {
            (Some(Value::Table(section)), Value::Table(keys)) => section.extend(keys),
            (_, value) => drop(whole.insert(name, value)),
        }
    }
    whole.to_string()
}

impl Peers {
    /// Its line of `[listen]`, and those of `[federation]`.
    fn config_text(&self) -> (String, String) {
        (
            format!("federation = {:?}\n", self.listen),
            format!("replicas = {:?}\nsecret_file = {:?}\n", self.addresses, self.secret),
        )
    }
}

/// For tests that wait until a silent leader is replaced, or until a replica says that it is not ready.
pub(crate) const QUICK_ELECTIONS: &str = "1s";

/// Where everything listens that needs no network of its own.
pub(crate) const LOOPBACK: &str = "127.0.0.1";

/// The binary under test.
pub(crate) fn assize() -> Command {
    run_in(None, &built("assize"))
}

/// A program with the limits of a login and a proxy that does not answer, perhaps in a network namespace. Neither
/// changes whose child it is.
pub(crate) fn run_in(network: Option<&str>, binary: &Path) -> Command {
    let mut command = Command::new("sh");
    // Where a hard limit is lower already, it stays.
    command.args(["-c", "{ ulimit -Sn 1024; ulimit -l 8192; } 2> /dev/null; exec \"$@\"", "sh"]);
    command.args(network.into_iter().flat_map(|network| ["ip", "netns", "exec", network])).arg(binary);
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().to_lowercase().ends_with("_proxy"))
    {
        command.env_remove(name);
    }
    command.env("http_proxy", "http://127.0.0.1:1");
    // The build's folder may lie in memory, and some tests mount small disks there.
    command.env("ASSIZE_VOLATILE_DATA", "1");
    // What it says is read here, not looked at.
    command.env_remove("ASSIZE_LOG").env_remove("NO_COLOR");
    command
}

/// The same command with this limit on open files, soft and hard.
pub(crate) fn with_files(limit: &str, command: &Command) -> Command {
    let mut limited = Command::new("sh");
    limited.args(["-c", &format!("ulimit -n {limit} && exec \"$@\""), "sh"]);
    limited.arg(command.get_program()).args(command.get_args());
    limited
}

/// The example that has the next version of the inventory's logic.
pub(crate) fn program_with_next_logic() -> PathBuf {
    built("examples/inventory_next")
}

/// The example that has the next version of the engine.
pub(crate) fn program_with_trial_version() -> PathBuf {
    built("examples/trial_version")
}

/// The example that has two typed domains beside the bundled ones.
pub(crate) fn program_with_more_domains() -> PathBuf {
    built("examples/more_domains")
}

/// `assizectl`, to be run.
pub(crate) fn assizectl() -> Command {
    let mut command = run_in(None, &built("assizectl"));
    // Notes of unfinished runs stay out of the home folder.
    command.env("XDG_STATE_HOME", env!("CARGO_TARGET_TMPDIR"));
    command
}

/// `assize-load`, to be run.
pub(crate) fn assize_load() -> Command {
    run_in(None, &built("assize-load"))
}

/// Cargo builds no program of another crate for a test. So the first call builds them all, with the features that
/// `cargo test --workspace` has built their parts with. `ASSIZE_BIN` names a folder that has them already.
pub(crate) fn built(program: &str) -> PathBuf {
    static FOLDER: OnceLock<PathBuf> = OnceLock::new();
    let build = || {
        // The tests hold thousands of connections between them.
        assize_tools::host::raise_limits();
        if let Some(folder) = std::env::var_os("ASSIZE_BIN") {
            return folder.into();
        }
        let own = std::env::current_exe().expect("this program");
        let folder = own.ancestors().nth(2).expect("tests lie in `deps`, below their profile's folder");
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["build", "--quiet", "--locked", "--workspace", "--examples"]);
        cargo.args(["assize", "assizectl", "assize-load"].into_iter().flat_map(|name| ["--bin", name]));
        cargo.arg("--target-dir").arg(folder.parent().expect("one for each profile"));
        cargo.args(["--profile", if cfg!(debug_assertions) { "test" } else { "release" }]);
        // These describe the tests' crate. A build script that watches one would run again, and all above it rebuild.
        for (name, _) in std::env::vars_os() {
            if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|begin| name.to_string_lossy().starts_with(begin))
            {
                cargo.env_remove(name);
            }
        }
        let status = cargo.status().expect("running cargo");
        assert!(status.success(), "building the programs: {status}");
        folder.to_owned()
    };
    FOLDER.get_or_init(build).join(program)
}

/// Both outputs and how it ended, for messages.
pub(crate) fn text(output: &Output) -> String {
    format!(
        "{}\n{}{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    )
}

/// The first of `count` neighbouring ports on which nothing listens, and which no other test takes. Below the ports
/// that the system gives to outgoing connections, since a client that tries again while the engine is down would else
/// connect to itself; and below those that a demo takes.
pub(crate) fn free_ports(count: u16) -> u16 {
    static BLOCK: Mutex<Option<PortBlock>> = Mutex::new(None);
    let mut block = BLOCK.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        let first = block.as_mut().and_then(|block| block.take(count));
        let Some(first) = first else {
            *block = Some(PortBlock::claim());
            continue;
        };
        if (first..first + count).all(is_free) {
            return first;
        }
    }
}

/// It binds without listening. A child that another test is starting holds a copy of the socket until its `exec`, and a
/// copy that listened would keep the port in use.
fn is_free(port: u16) -> bool {
    let probe = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
    probe.set_reuse_address(true).expect("SO_REUSEADDR");
    probe.bind(&SocketAddr::from(([127, 0, 0, 1], port)).into()).is_ok()
}

/// Neighbouring ports that belong to this process for as long as it lives. A replica that is down for a while listens
/// nowhere, so that its ports look free to tests of another run on the same machine.
struct PortBlock {
    next: u16,
    end: u16,
    _claim: File,
}

impl PortBlock {
    fn claim() -> PortBlock {
        for first in (12_000..22_000).step_by(PORTS_OF_BLOCK.into()) {
            let path = std::env::temp_dir().join(format!("assize-test-ports-{first}"));
            let Ok(claim) = File::options().create(true).truncate(false).write(true).open(path) else {
                continue;
            };
            if claim.try_lock().is_ok() {
                // It stays locked until the process ends, whatever block comes next.
                let kept = claim.try_clone().expect("a second handle of the claim");
                std::mem::forget(kept);
                return PortBlock { next: first, end: first + PORTS_OF_BLOCK, _claim: claim };
            }
        }
        panic!("other processes have claimed all ports that tests may take");
    }

    fn take(&mut self, count: u16) -> Option<u16> {
        let first = self.next;
        self.next += count;
        (self.next <= self.end).then_some(first)
    }
}

const PORTS_OF_BLOCK: u16 = 100;
