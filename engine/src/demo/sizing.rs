//! What a demo uses of this host, and why: cores, directory, capacities.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use assize_wire::limits::STRIPE_EVENTS_MAX;

use super::cpus;
use super::growth::Growth;
use super::ports::free_ports;
use super::workload::Part;
use crate::cli::{DemoCommand, Rate};
use crate::config::{
    Address, Config, Cores, FederationSection, Level, Limits, Listen, Log, Logging, Memory, Peer,
    WithoutCertificate, show_bytes,
};
use crate::doctor;
use crate::exit::Exit;

/// The demo's choices.
pub(super) struct Sizing {
    /// Where everything is.
    pub(super) directory: PathBuf,
    /// Whether that survives a power cut.
    pub(super) durable: bool,
    filesystem: String,
    /// The replicas' configurations, by id.
    pub(super) configs: Vec<Config>,
    /// With so many of them the cluster begins. The others join later.
    pub(super) founders: usize,
    /// Keys that one shard remembers.
    pub(super) warden_capacity: u64,
    /// CPUs for the load generator, none if there is none to spare.
    pub(super) client_cpus: Vec<usize>,
    /// For how many events there is room, and where the number comes from.
    room: String,
    part: Part,
    /// The load ends early once so many events are sent, since the replicas have room for no more.
    pub(super) events_max: u64,
}

impl Sizing {
    pub(super) fn of(command: &DemoCommand, part: Part) -> Result<Sizing, (String, Exit)> {
        let directory = super::place::directory(command.dir.as_deref())?;
        // It is still empty, and the refusal says all that matters.
        Sizing::within(directory.clone(), command, part).inspect_err(|_| drop(fs::remove_dir(directory)))
    }

    fn within(directory: PathBuf, command: &DemoCommand, part: Part) -> Result<Sizing, (String, Exit)> {
        let host = doctor::collect(&directory, false);
        let filesystem = host.disk.filesystem.clone();
        let machines = command.replicas + if command.grow { Growth::MACHINES } else { 0 };
        let (replicas, founders) = (u64::from(machines), usize::from(command.replicas));
        let suggested = cpus::suggest(&host, machines, command.shards);
        let used: Vec<u32> = suggested
            .assignments
            .iter()
            .map(|assignment| assignment.cpu.0)
            .chain([suggested.control.0])
            .collect();
        let shares = cpus::share(&suggested, machines, command.shards);
        let cores = &shares[0];
        // Beside threads that are not pinned, the load generator's need not be either.
        let spare = host.cpus.allowed.iter().filter(|cpu| cores.pin && !used.contains(&cpu.0));
        let client_cpus: Vec<usize> = spare.map(|cpu| cpu.0 as usize).collect();

        // The default TTL is a day, longer than most runs: every key of the run stays live. A little more than its
        // share for each shard, since keys are not spread evenly, and for the accounts that are set up first.
        let (events, room) = events(command, part);
        let shards = cores.shard_count() as u64;
        let warden_capacity = (events / shards * 11 / 10 + SPARE_KEYS).min(u32::MAX.into());
        let available = host.memory_available_bytes.min(host.memory_limit_bytes.unwrap_or(u64::MAX));
        // Left to itself, each replica would count on the whole host.
        let memory = available / 2 / replicas;
        let keys = (warden_capacity * shards * WARDEN_ENTRY_BYTES > memory).then_some(memory / 4);

        // Files on a memory filesystem take the other half of the memory.
        let free = host.disk.free_bytes.min(if filesystem.is_memory { available / 2 } else { u64::MAX });
        let log = log_for(cores.assignments.len() as u64, replicas, events, free).map_err(|needed| {
            let (place, free, needed) = (directory.display(), show_bytes(free), show_bytes(needed));
            (
                format!(
                    "{place} has {free} free, and the demo needs {needed}: name another place with --dir"
                ),
                Exit::Host,
            )
        })?;
        let on_disk = log.bytes_max * cores.assignments.len() as u64 / OUTCOME_BYTES_PER_EVENT;
        if let Part::Load(_, seconds) = part
            && on_disk < events
            && (command.kill.is_some() || command.grow)
        {
            let (place, rate) = (directory.display(), (on_disk / (u64::from(seconds) + 1)).min(MODEST_RATE));
            let why = format!(
                "{place} could fill up before the rehearsal ends: give --rate {rate}, or another place with --dir"
            );
            return Err((why, Exit::Host));
        }
        let credit_events = (command.batch() * 2).max(Limits::default().credit_events);
        let of_all = Config {
            limits: Limits {
                credit_events: credit_events.max(STRIPE_EVENTS_MAX as u32),
                connections_max: (command.connections + 16).max(Limits::default().connections_max),
                ..Limits::default()
            },
            log: Log { journal_directory: journals(command.journals.as_deref(), &directory)?, ..log },
            memory: Memory { keys, ..Memory::default() },
            rehearsal: crate::config::Rehearsal { volatile_data: true, ..Default::default() },
            // Replicas warn of each other when one is killed, and when all are stopped.
            logging: Logging {
                level: if replicas == 1 { Level::Warn } else { Level::Error },
                ..Logging::default()
            },
            ..Config::default()
        };
        let mut configs = cluster(of_all, (&shares, founders), &directory, command.http)?;
        super::rdma::switch_on(&mut configs, command)?;
        if !command.no_tls {
            configs.iter_mut().for_each(|config| super::tls::switch_on(config, &directory));
        }
        Ok(Sizing {
            durable: !filesystem.is_memory,
            filesystem: filesystem.name,
            directory,
            configs,
            founders,
            warden_capacity,
            client_cpus,
            room,
            part,
            events_max: events.max(SPARE_KEYS).min(on_disk),
        })
    }
}

impl Sizing {
    /// Where the secret is that the replicas share.
    pub(super) fn secret_file(&self) -> PathBuf {
        secret_file(&self.directory)
    }
}

/// The logs of each of so many cores, in smaller segments if the disk is small. Fails with the bytes that they need.
fn log_for(cores: u64, replicas: u64, events: u64, free: u64) -> Result<Log, u64> {
    // A tenth of the disk is left alone.
    let of_core = free / 10 * 9 / replicas / cores;
    let sizes = [1, 2, 4].map(|part| Log::default().segment_bytes / part);
    let segment_bytes = sizes.into_iter().find(|bytes| of_core >= SEGMENTS_MIN * bytes);
    let segment_bytes = segment_bytes.ok_or((SEGMENTS_MIN * sizes[2] * cores * replicas).div_ceil(9) * 10)?;
    // The log of stripes gets a third, and so does the outcome stream. Checkpoints take the rest.
    let needed = events * LOG_BYTES_PER_EVENT / cores + LOG_SPARE_BYTES;
    let bytes_max = needed.min(of_core / 3) / segment_bytes * segment_bytes;
    let checkpoint_bytes = Log::default().checkpoint_bytes.min(bytes_max / 4);
    Ok(Log { segment_bytes, bytes_max, checkpoint_bytes, ..Log::default() })
}

/// A directory of this run's own, named like the one on the disk. Empty without `--journals`.
fn journals(below: Option<&Path>, directory: &Path) -> Result<PathBuf, (String, Exit)> {
    let Some(below) = below else { return Ok(PathBuf::new()) };
    let refuse = |error: std::io::Error| (format!("--journals {}: {error}", below.display()), Exit::Host);
    let below: PathBuf = std::path::absolute(below).map_err(refuse)?;
    assize_device::journals::probe(&below, assize_device::dax::Medium::Dax).map_err(refuse)?;
    Ok(below.join(directory.file_name().unwrap_or_default()))
}

fn secret_file(directory: &Path) -> PathBuf {
    directory.join("secret")
}

/// For how many events a run needs room, and where that comes from.
fn events(command: &DemoCommand, part: Part) -> (u64, String) {
    let Part::Load(_, seconds) = part else {
        return (SERVED_EVENTS, format!("for {SERVED_EVENTS} events in a day, whoever submits them"));
    };
    let (rate, guess) = match command.rate {
        Rate::PerSecond(rate) => (rate, "as asked for"),
        Rate::Max if command.replicas == 1 && !command.grow => (RATE_BOUND, "at most, as assumed"),
        Rate::Max => (RATE_BOUND_OF_SEVERAL, "at most, as assumed"),
    };
    let room = format!("{rate} events/s {guess}, for the run, which is shorter than the TTL");
    (rate * (u64::from(seconds) + 1), room)
}

/// The configurations of all replicas: what differs is who they are, where they are, and on which CPUs. Their ports
/// are chosen here, so that a replica that is started again is where its clients and peers look for it.
fn cluster(
    of_all: Config,
    (shares, founders): (&[Cores], usize),
    directory: &Path,
    http: Option<u16>,
) -> Result<Vec<Config>, (String, Exit)> {
    // A control thread of its own has a port, too.
    let of_replica = shares[0].assignments.len() as u16 + 1;
    let first = free_ports(of_replica * 3 * shares.len() as u16);
    let first = first.ok_or_else(|| ("no free ports for the replicas".to_owned(), Exit::Host))?;
    let at = |port: u16| Address { host: "127.0.0.1".to_owned(), port };
    let address = |block: usize| at(first + of_replica * block as u16);
    let http = |replica: usize| match http {
        Some(port) => at(port + replica as u16),
        None => address(2 * shares.len() + replica),
    };
    let (mut configs, count) = (Vec::new(), shares.len());
    let peers: Vec<Peer> = (count..count + founders).map(|block| address(block).into()).collect();
    for (replica, cores) in shares.iter().enumerate() {
        configs.push(Config {
            replica: replica as u8,
            data_directory: directory.join(format!("replica-{replica}")),
            failure_domain: format!("demo-replica-{replica}"),
            cores: cores.clone(),
            listen: Listen {
                client: address(replica),
                federation: address(count + replica),
                http: Some(http(replica)),
                // A browser would warn of the demo's authority.
                without_certificate: Some(WithoutCertificate::Loopback),
            },
            federation: FederationSection {
                replicas: if founders > 1 { peers.clone() } else { Vec::new() },
                secret_file: secret_file(directory),
                ..of_all.federation.clone()
            },
            ..of_all.clone()
        });
    }
    Ok(configs)
}

impl fmt::Display for Sizing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (cores, replicas) = (&self.configs[0].cores, self.founders);
        let processes = if replicas == 1 { "one replica".to_owned() } else { format!("{replicas} replicas") };
        let shards = match cores.shard_count() {
            1 => "1 shard".to_owned(),
            count => format!("{count} shards"),
        };
        let long = match self.part {
            Part::Load(_, seconds) | Part::Serve(Some(seconds)) => format!("for {seconds} seconds"),
            Part::Serve(None) => "until it is stopped".to_owned(),
        };
        writeln!(f, "Assize demo: {processes}, {shards}, {long}\n")?;
        for config in self.configs.iter().filter(|_| cores.pin) {
            let Config { replica, cores, .. } = config;
            for assignment in &cores.assignments {
                let shards: Vec<String> = assignment.shards.iter().map(ToString::to_string).collect();
                let control = if cores.control == assignment.cpu { ", control" } else { "" };
                let shards = shards.join(", ");
                writeln!(f, "  CPU {:<3} replica {replica}, shards {shards}{control}", assignment.cpu.0)?;
            }
        }
        match &self.client_cpus[..] {
            [] if !cores.pin => {
                writeln!(f, "  CPUs    too few for all: replicas and clients share them, not pinned")?;
            }
            _ if matches!(self.part, Part::Serve(_)) => {}
            [] => writeln!(f, "  no CPU is left for the load generator, which shares those of the shards")?,
            cpus => writeln!(f, "  CPU {} the load generator", list(cpus))?,
        }
        let kind = if self.durable { "on disk" } else { "in memory: a power cut loses it" };
        writeln!(f, "  data    {} ({}, {kind})", self.directory.display(), self.filesystem)?;
        writeln!(
            f,
            "  keys    {} idempotency keys a shard, up to {}: {}",
            self.warden_capacity,
            show_bytes(self.warden_capacity * WARDEN_ENTRY_BYTES * cores.shard_count() as u64),
            self.room,
        )?;
        if let Some(keys) = self.configs[0].memory.keys {
            writeln!(
                f,
                "          memory is short, so each replica keeps {} of them there and the rest on disk",
                show_bytes(keys)
            )?;
        }
        let bytes_max = show_bytes(self.configs[0].log.bytes_max);
        writeln!(f, "  logs    up to {bytes_max} each; a full log answers `busy`")?;
        match self.configs[0].tls() {
            Some(_) => writeln!(
                f,
                "  TLS     between the replicas and for the load; this machine may also call without it"
            )?,
            None => writeln!(f, "  TLS     off")?,
        }
        for config in &self.configs {
            let later = if usize::from(config.replica) < replicas { "" } else { ", joins later" };
            writeln!(
                f,
                "  replica {} at {}, {}{later}",
                config.replica, config.listen.client, config.failure_domain
            )?;
            if let Some(http) = &config.listen.http {
                writeln!(f, "            dashboard while it runs: http://{http}/")?;
            }
        }
        Ok(())
    }
}

fn list(cpus: &[usize]) -> String {
    cpus.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Events a second that a closed loop is not expected to pass: what the Warden and the logs are sized for.
const RATE_BOUND: u64 = 2_000_000;

/// The same for several replicas on one machine, which do everything as many times over.
const RATE_BOUND_OF_SEVERAL: u64 = 1_000_000;

/// Events that there is room for where nobody says how many will come.
const SERVED_EVENTS: u64 = 1_000_000;

/// Design section 11: at most this, all in.
const WARDEN_ENTRY_BYTES: u64 = 64;

/// Keys beyond those of the run: setting up the accounts.
const SPARE_KEYS: u64 = 100_000;

/// A transfer's 80 bytes and its share of headers, blocks and accept records in large stripes.
const LOG_BYTES_PER_EVENT: u64 = 120;

/// Twice what a transfer's outcome takes in the stream, so that those under way fit, too.
const OUTCOME_BYTES_PER_EVENT: u64 = 64;

/// Events a second that a small host keeps up with.
const MODEST_RATE: u64 = 50_000;

/// Segments that all logs of one core need together.
const SEGMENTS_MIN: u64 = 18;

/// Small stripes take whole blocks: this is room for as many of them as a run at batch 1 makes.
const LOG_SPARE_BYTES: u64 = 4 << 30;
