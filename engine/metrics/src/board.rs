//! Where cores write their numbers and others read them.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use crate::numbers::{ControlCells, CoreCells, DomainCells, LogCells, ShardCells};
use crate::stages::StageCells;
use crate::{ControlNumbers, CoreNumbers, DomainNumbers, LogNumbers, STAGES, ShardNumbers, StageReadings};

/// The logs of a core, by name: stripes and accepts, outcomes, and of checkpoints entities and keys.
pub const LOGS: [&str; 4] = ["stripes", "outcomes", "parts", "keys"];

/// The numbers of one replica. Each cell has one writer: the core that it is of, or that owns the shard, or that has
/// the control role.
#[derive(Debug)]
pub struct Board {
    began: Instant,
    control: ControlCells,
    leader_unreached: AtomicBool,
    hindered: AtomicBool,
    cores: Box<[CoreCells]>,
    /// By core, when it was last seen in a module. The watch writes these.
    in_module_ms: Box<[AtomicU64]>,
    /// By core.
    logs: Box<[[LogCells; LOGS.len()]]>,
    shards: Box<[ShardCells]>,
    /// By domain.
    names: Box<[std::sync::OnceLock<DomainName>]>,
    /// By shard, and there by domain.
    domains: Box<[Box<[DomainCells]>]>,
    /// By core.
    stages: Box<[[StageCells; STAGES.len()]]>,
    /// No core writes these, so they may have a lock.
    sweeps: Mutex<Vec<SweepReadings>>,
    /// What the rules of modules have printed.
    pub printed: crate::Printed,
    /// Why events have ended as `fault`.
    pub causes: crate::Causes,
}

/// What a domain is called.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DomainName {
    /// Its number.
    pub id: u16,
    /// For people.
    pub name: String,
}

/// What a domain is at, over all shards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DomainReadings {
    /// Which.
    pub domain: DomainName,
    /// What its shards wrote.
    pub numbers: DomainNumbers,
}

/// A sweep that is under way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SweepReadings {
    /// The name of its domain.
    pub domain: String,
    /// The version of the logic that sweeps.
    pub version: u16,
    /// How much of the walk over all shards is done.
    pub percent: u8,
    /// The events that all leaders have submitted for it.
    pub events: u64,
    /// Why it does not go on. Only the leader knows.
    pub stuck: Option<String>,
}

/// All that a board said when it was read.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Readings {
    /// Of the replica.
    pub control: ControlNumbers,
    /// By core.
    pub cores: Vec<CoreNumbers>,
    /// A core whose thread has not come round for too long. It counts as not ready (R6).
    pub stuck_core: Option<usize>,
    /// What comes by HTTP cannot be passed on to the leader. It counts as not ready (H4).
    pub leader_unreached: bool,
    /// A rule hangs, or the process lacks files or memory. It counts as not ready (D7, H10).
    pub hindered: bool,
    /// By core, each as [`LOGS`].
    pub logs: Vec<[LogNumbers; LOGS.len()]>,
    /// By shard.
    pub shards: Vec<ShardNumbers>,
    /// By domain.
    pub domains: Vec<DomainReadings>,
    /// By stage, as [`STAGES`].
    pub stages: [StageReadings; STAGES.len()],
    /// The sweeps that are under way.
    pub sweeps: Vec<SweepReadings>,
}

impl Board {
    /// A board on which nothing is written.
    #[must_use]
    pub fn new(cores: usize, shards: usize) -> Board {
        Board {
            began: Instant::now(),
            control: ControlCells::default(),
            leader_unreached: AtomicBool::new(false),
            hindered: AtomicBool::new(false),
            cores: (0..cores).map(|_| CoreCells::default()).collect(),
            in_module_ms: (0..cores).map(|_| AtomicU64::new(0)).collect(),
            logs: (0..cores).map(|_| Default::default()).collect(),
            shards: (0..shards).map(|_| ShardCells::default()).collect(),
            names: Box::default(),
            domains: (0..shards).map(|_| Box::default()).collect(),
            stages: (0..cores).map(|_| Default::default()).collect(),
            sweeps: Mutex::default(),
            printed: crate::Printed::default(),
            causes: crate::Causes::default(),
        }
    }

    /// The same for these domains, in the order of their numbers.
    #[must_use]
    pub fn with_domains(mut self, names: Vec<DomainName>) -> Board {
        let places = 0..names.len() + MODULES_MAX;
        self.domains =
            self.domains.iter().map(|_| places.clone().map(|_| DomainCells::default()).collect()).collect();
        self.names = places.map(|_| std::sync::OnceLock::new()).collect();
        names.iter().for_each(|name| self.add_domain(name));
        self
    }

    /// Milliseconds since it was made, from 1.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64 + 1
    }

    /// Whether the leader's client port has been out of reach for too long. Returns what was written before.
    pub fn write_leader_unreached(&self, unreached: bool) -> bool {
        self.leader_unreached.swap(unreached, Ordering::Relaxed)
    }

    /// See [`Readings::hindered`].
    pub fn write_hindered(&self, hindered: bool) {
        self.hindered.store(hindered, Ordering::Relaxed);
    }

    /// This core spends fuel just now, so it is not stuck (Z26).
    ///
    /// # Panics
    /// When there is no such core.
    pub fn write_in_module(&self, core: usize) {
        self.in_module_ms[core].store(self.now_ms(), Ordering::Relaxed);
    }

    /// Who leads; none if nobody is heard.
    #[must_use]
    pub fn leader(&self) -> Option<u8> {
        self.control.load().leader.checked_sub(1)?.try_into().ok()
    }

    /// What the control role knows.
    pub fn write_control(&self, numbers: &ControlNumbers) {
        self.control.store(numbers);
    }

    /// What a core is at.
    ///
    /// # Panics
    /// When there is no such core.
    pub fn write_core(&self, core: usize, numbers: &CoreNumbers) {
        self.cores[core].store(numbers);
    }

    /// What one of a core's [`LOGS`] is at.
    ///
    /// # Panics
    /// When there is no such core or log.
    pub fn write_log(&self, core: usize, log: usize, numbers: &LogNumbers) {
        self.logs[core][log].store(numbers);
    }

    /// What a shard is at.
    ///
    /// # Panics
    /// When there is no such shard.
    pub fn write_shard(&self, shard: usize, numbers: &ShardNumbers) {
        self.shards[shard].store(numbers);
    }

    /// The place of the domain with this number.
    #[must_use]
    pub fn place_of(&self, domain: u16) -> Option<usize> {
        self.names.iter().map_while(std::sync::OnceLock::get).position(|name| name.id == domain)
    }

    /// What the domain at this place is at in a shard. One that the board was not made for is left out.
    ///
    /// # Panics
    /// When there is no such shard.
    pub fn write_domain(&self, shard: usize, place: usize, numbers: &DomainNumbers) {
        if let Some(cells) = self.domains[shard].get(place) {
            cells.store(numbers);
        }
    }

    /// Gives a domain the next free place, unless it has one.
    pub fn add_domain(&self, name: &DomainName) {
        self.names.iter().find(|place| place.get_or_init(|| name.clone()).id == name.id);
    }

    /// What a sweep is at.
    pub fn write_sweep(&self, sweep: SweepReadings) {
        let mut sweeps = self.sweeps();
        match sweeps.iter_mut().find(|it| it.domain == sweep.domain && it.version == sweep.version) {
            Some(known) => *known = sweep,
            None => sweeps.push(sweep),
        }
    }

    /// The sweep of this version is not under way.
    pub fn clear_sweep(&self, domain: &str, version: u16) {
        self.sweeps().retain(|it| it.domain != domain || it.version != version);
    }

    fn sweeps(&self) -> MutexGuard<'_, Vec<SweepReadings>> {
        self.sweeps.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// So many events took so long, in nanoseconds, to reach each of [`STAGES`].
    ///
    /// # Panics
    /// When there is no such core.
    pub fn record_stages(&self, core: usize, events: u64, ns: [u64; STAGES.len()]) {
        for (stage, ns) in self.stages[core].iter().zip(ns) {
            stage.record(ns, events);
        }
    }

    /// What can be read of the outcome stream: through which slot all that a shard published is durable, by shard, and
    /// below which offset the logs are in which it is, by core.
    ///
    /// A core writes the offset before the slots, and here they are read the other way round: what the slots promise
    /// lies below the offsets.
    #[must_use]
    pub fn outcomes(&self) -> (Vec<u64>, Vec<u64>) {
        let written = self.shards.iter().map(|shard| shard.load().outcomes_written).collect();
        let durable = self.cores.iter().map(|core| core.load().outcomes_durable).collect();
        (written, durable)
    }

    /// Whether the replica is quarantined. This is much cheaper than [`Board::read`].
    #[must_use]
    pub fn is_quarantined(&self) -> bool {
        self.cores.iter().any(|core| core.load().quarantined == 1)
    }

    /// All of it.
    #[must_use]
    pub fn read(&self) -> Readings {
        self.read_at(self.now_ms())
    }

    pub(crate) fn read_at(&self, now_ms: u64) -> Readings {
        let mut cores: Vec<CoreNumbers> = self.cores.iter().map(CoreCells::load).collect();
        let stuck_core = cores.iter().zip(&self.in_module_ms).position(|(core, in_module_ms)| {
            core.written_ms > 0
                && now_ms > core.written_ms.max(in_module_ms.load(Ordering::Relaxed)) + STUCK_MS
        });
        if let Some(core) = stuck_core {
            (cores[core].ready, cores[core].readable_unready) = (0, 0);
        }
        let mut stages: [StageReadings; STAGES.len()] = Default::default();
        for core in &self.stages {
            stages.iter_mut().zip(core).for_each(|(readings, stage)| stage.add_to(readings));
        }
        Readings {
            control: self.control.load(),
            cores,
            stuck_core,
            leader_unreached: self.leader_unreached.load(Ordering::Relaxed),
            hindered: self.hindered.load(Ordering::Relaxed),
            logs: self.logs.iter().map(|logs| logs.each_ref().map(LogCells::load)).collect(),
            shards: self.shards.iter().map(ShardCells::load).collect(),
            domains: self
                .names
                .iter()
                .map_while(std::sync::OnceLock::get)
                .enumerate()
                .map(|(place, name)| self.read_domain(place, name))
                .collect(),
            stages,
            sweeps: self.sweeps().clone(),
        }
    }

    fn read_domain(&self, place: usize, name: &DomainName) -> DomainReadings {
        let mut numbers = DomainNumbers::default();
        self.domains.iter().for_each(|shard| numbers.add(&shard[place].load()));
        DomainReadings { domain: name.clone(), numbers }
    }
}

/// A core that is well writes every second. One that hangs in a system call cannot say so itself.
const STUCK_MS: u64 = 8_000;

/// Domains that may be published while a replica runs.
const MODULES_MAX: usize = 8;
