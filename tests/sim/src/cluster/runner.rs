//! Runs one seed of a cluster and says what became of it.

use std::fmt;

use super::options::ClusterOptions;
use super::scenario;
use super::world::ClusterWorld;
use crate::bank::VERSION;
use crate::memory::Stored;
use crate::replica::Replica;
use crate::seeds::caught;
use crate::seeds::replay_line;

/// A kind of run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Everything at once, as the swarm's options have it.
    Swarm,
    /// The swarm without faults.
    Load,
    /// The swarm with checkpoints.
    Checkpoints,
    /// The swarm with a replica that computes one wrong outcome.
    Wrong,
    /// The swarm with checkpoints, of which one replica sends wrong bits.
    Spoiled,
    /// The swarm with replicas that lose their disks.
    Rejoin,
    /// The same with checkpoints.
    RejoinCheckpoints,
    /// A cluster of older programs that stops once, and is killed while it switches.
    OldData,
    /// The swarm with an operator who changes the members and the parameters.
    Members,
    /// The same, with transactions and timers.
    Transactions,
    /// Any of these, with replicas that have another budget of memory at each start.
    Memory,
    /// A cluster or a single replica, with journals in front of the logs of stripes.
    Journal,
    /// Any of these, with a bank that reaches.
    Reach,
    /// Mostly the same, beside floods of reads and queries.
    Flood,
    /// A bank that reaches, with much history, many cold keys and many starts.
    History,
    /// A cluster to which an author publishes modules.
    Modules,
    /// The same with sweeps, indexes and transactions.
    Sweeps,
    /// A cluster that calls a receiver, and whose operator reruns failed events.
    Calls,
    /// A single replica, and everything at once.
    SingleSwarm,
    /// The same without faults.
    SingleLoad,
    /// It goes down all the time.
    SingleCrash,
    /// It is stopped in good order now and then.
    SingleStop,
    /// It has another budget of memory at each start.
    SingleMemory,
}

impl Kind {
    /// All of them, as they are named on the command line.
    pub const NAMED: [(Kind, &str); 23] = [
        (Kind::Swarm, "cluster"),
        (Kind::Load, "cluster-load"),
        (Kind::Checkpoints, "cluster-checkpoints"),
        (Kind::Wrong, "cluster-wrong"),
        (Kind::Spoiled, "cluster-spoiled"),
        (Kind::Rejoin, "cluster-rejoin"),
        (Kind::RejoinCheckpoints, "cluster-rejoin-checkpoints"),
        (Kind::OldData, "cluster-old-data"),
        (Kind::Members, "cluster-members"),
        (Kind::Transactions, "cluster-transactions"),
        (Kind::Memory, "cluster-memory"),
        (Kind::Journal, "journal"),
        (Kind::Reach, "reach"),
        (Kind::Flood, "flood"),
        (Kind::History, "history"),
        (Kind::Modules, "modules"),
        (Kind::Sweeps, "sweeps"),
        (Kind::Calls, "calls"),
        (Kind::SingleSwarm, "swarm"),
        (Kind::SingleLoad, "load"),
        (Kind::SingleCrash, "crash"),
        (Kind::SingleStop, "stop"),
        (Kind::SingleMemory, "memory"),
    ];

    /// The one with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Kind> {
        Kind::NAMED.iter().find(|(_, known)| *known == name).map(|(kind, _)| *kind)
    }

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        Kind::NAMED.iter().find(|(kind, _)| *kind == self).expect("all are named").1
    }

    /// Runs a seed.
    ///
    /// # Panics
    /// With the line that runs it again, if anything is found broken.
    #[must_use]
    pub fn pass(self, seed: u64) -> Summary {
        Run { kind: self, seed, steps: STEPS }.run().unwrap_or_else(|failure| panic!("{failure}"))
    }

    /// What a seed draws for it.
    #[must_use]
    pub fn options(self, seed: u64) -> ClusterOptions {
        scenario::options(seed, self)
    }
}

/// One run, and all that it follows from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    /// What is done.
    pub kind: Kind,
    /// What everything is drawn from.
    pub seed: u64,
    /// Steps under load.
    pub steps: u64,
}

/// What a run came to that found nothing broken.
#[derive(Clone, Copy, Debug, Default)]
pub struct Summary {
    /// Steps in all.
    pub steps: u64,
    /// Slots of the log.
    pub slots: u64,
    /// Events of the log.
    pub events: u64,
    /// How often replicas went down.
    pub downs: u64,
    /// Checkpoints that became active.
    pub checkpoints: u64,
    /// Checkpoints that were taken over from a peer.
    pub taken_over: u64,
    /// Checkpoints of a peer that came with something wrong in them.
    pub sent_wrong: u64,
    /// How often a replica said that it is quarantined.
    pub quarantines: u64,
    /// Runs in which the cluster switched to the next version of its domain's logic.
    pub switched: u64,
    /// Times that a replica stopped for want of it.
    pub logic_missing: u64,
    /// Times that a replica said that its disk is full.
    pub disks_full: u64,
    /// Disks that were lost.
    pub lost_disks: u64,
    /// How often a replica had its vote again after that.
    pub rejoined: u64,
    /// Times that leadership was handed over as an operator wanted it.
    pub handed_over: u64,
    /// Orders of the engine's next version that were carried out.
    pub engine_switched: u64,
    /// Starts with an older program than before.
    pub went_back: u64,
    /// Times that a leader gave that up and went on leading.
    pub kept_leading: u64,
    /// Lists that were chosen.
    pub lists: u64,
    /// Of these, those with other voters than the one before.
    pub other_voters: u64,
    /// Ballots under which anything was accepted.
    pub ballots: u64,
    /// Times that the network was parted.
    pub partitions: u64,
    /// Records that a start found in a journal.
    pub from_journal: u64,
    /// Connections that were cut.
    pub resets: u64,
    /// Bit s: an event ended as the status with number s.
    pub statuses: u64,
    /// What the shards did with their disks.
    pub stored: Stored,
    /// States that flooders were told.
    pub flooded: u64,
    /// Versions of a module that came into force.
    pub modules: u64,
    /// Of these, those that took another one back.
    pub modules_back: u64,
    /// Publishes that a crash or a change of the leader ended.
    pub publishes_interrupted: u64,
    /// Events that a module evaluated.
    pub module_events: u64,
    /// Transactions with such events that were applied.
    pub module_transactions: u64,
    /// Versions that filled an index.
    pub fills: u64,
    /// Sweeps that met all their entities.
    pub sweeps: u64,
    /// Events of sweeps that were applied.
    pub sweep_events: u64,
    /// Those that were rejected.
    pub sweep_events_rejected: u64,
    /// Calls that the receiver has paid.
    pub payments: u64,
    /// Reruns and drops of failed events that the log has decided.
    pub settled: u64,
    /// Virtual time, in milliseconds.
    pub milliseconds: u64,
}

/// A run that found something broken.
#[derive(Clone, Debug)]
pub struct Failure {
    /// Which run.
    pub run: Run,
    /// What it had drawn.
    pub options: Box<ClusterOptions>,
    /// What was said last: by a checker, or by the engine's own assertion.
    pub said: String,
}

impl Run {
    /// Runs it.
    ///
    /// # Errors
    /// [`Failure`] if anything was found broken.
    pub fn run(self) -> Result<Summary, Failure> {
        self.run_with(self.kind.options(self.seed))
    }

    /// Runs it with options of the caller's.
    ///
    /// # Errors
    /// [`Failure`] if anything was found broken.
    pub fn run_with(self, options: ClusterOptions) -> Result<Summary, Failure> {
        match caught(|| Summary::of(&scenario::run(&options, self.seed, self.steps))) {
            Ok(summary) => Ok(summary),
            Err(said) => Err(Failure { run: self, options: Box::new(options), said }),
        }
    }

    /// What is typed to see it again.
    #[must_use]
    pub fn command(&self) -> String {
        let Run { kind, seed, steps } = self;
        let kind = kind.name();
        let mut command = format!("cargo run --release -p assize-sim -- --scenario {kind} --seed {seed}");
        if *steps != STEPS {
            command += &format!(" --steps {steps}");
        }
        command
    }
}

impl Summary {
    fn of(world: &ClusterWorld) -> Summary {
        let lists = || {
            world
                .checkers
                .log()
                .iter()
                .filter_map(|slot| Some(slot.ordered.manifest.list()?.summary().voters))
        };
        let modules = &world.checkers.model.modules;
        Summary {
            steps: world.cluster.steps,
            slots: world.checkers.log().len() as u64,
            events: world.checkers.model.ended.len() as u64,
            downs: world.downs(),
            checkpoints: world.cluster.replicas.iter().map(|replica| replica.seen.checkpoints).sum(),
            taken_over: world.cluster.replicas.iter().map(|replica| replica.seen.taken_over).sum(),
            sent_wrong: world.cluster.replicas.iter().map(|replica| replica.seen.sent_wrong).sum(),
            switched: u64::from(world.checkers.model.logic != VERSION),
            logic_missing: world.cluster.replicas.iter().map(|replica| replica.seen.logic_missing).sum(),
            quarantines: world.cluster.replicas.iter().map(|replica| replica.seen.quarantines).sum(),
            disks_full: world.cluster.replicas.iter().map(|replica| replica.seen.disks_full).sum(),
            lost_disks: world.faults.lost_disks,
            rejoined: world.cluster.replicas.iter().map(|replica| replica.seen.rejoined).sum(),
            engine_switched: world.cluster.replicas.iter().map(|replica| replica.seen.switched).sum(),
            went_back: world.cluster.replicas.iter().map(|replica| replica.seen.went_back).sum(),
            handed_over: world.cluster.replicas.iter().map(|replica| replica.seen.handed_over).sum(),
            kept_leading: world.cluster.replicas.iter().map(|replica| replica.seen.kept_leading).sum(),
            lists: lists().count() as u64,
            other_voters: [world.cluster.replicas[0].shape.first_members().voters]
                .into_iter()
                .chain(lists())
                .zip(lists())
                .filter(|(before, after)| before != after)
                .count() as u64,
            ballots: world.checkers.ballots(),
            partitions: world.faults.partitions,
            from_journal: world.cluster.replicas.iter().map(|replica| replica.disk.journals.drained).sum(),
            resets: world.cluster.network.resets,
            statuses: world.statuses().keys().fold(0, |all, status| all | 1 << status),
            stored: world.cluster.replicas.iter().map(Replica::stored).fold(Stored::default(), Stored::and),
            flooded: world.flooders.as_ref().map_or(0, |flooders| flooders.states),
            modules: modules.versions.len() as u64,
            modules_back: modules.versions.values().filter(|version| version.undoes.is_some()).count() as u64,
            publishes_interrupted: world.author.as_ref().map_or(0, |author| author.interrupted),
            module_events: modules.evaluated,
            module_transactions: modules.transactions,
            fills: modules.versions.values().filter(|version| version.fills).count() as u64,
            sweeps: world.checkers.sweeps.complete(),
            sweep_events: world.checkers.sweeps.applied,
            sweep_events_rejected: world.checkers.sweeps.rejected,
            payments: world.caller.as_ref().map_or(0, |caller| caller.receiver.payments()),
            settled: world.checkers.model.failed.settled,
            milliseconds: world.cluster.now_ns / 1_000_000,
        }
    }

    /// Both together.
    #[must_use]
    pub fn and(self, other: Summary) -> Summary {
        Summary {
            steps: self.steps + other.steps,
            slots: self.slots + other.slots,
            events: self.events + other.events,
            downs: self.downs + other.downs,
            checkpoints: self.checkpoints + other.checkpoints,
            taken_over: self.taken_over + other.taken_over,
            sent_wrong: self.sent_wrong + other.sent_wrong,
            switched: self.switched + other.switched,
            logic_missing: self.logic_missing + other.logic_missing,
            quarantines: self.quarantines + other.quarantines,
            disks_full: self.disks_full + other.disks_full,
            lost_disks: self.lost_disks + other.lost_disks,
            rejoined: self.rejoined + other.rejoined,
            handed_over: self.handed_over + other.handed_over,
            engine_switched: self.engine_switched + other.engine_switched,
            went_back: self.went_back + other.went_back,
            kept_leading: self.kept_leading + other.kept_leading,
            lists: self.lists + other.lists,
            other_voters: self.other_voters + other.other_voters,
            ballots: self.ballots + other.ballots,
            partitions: self.partitions + other.partitions,
            from_journal: self.from_journal + other.from_journal,
            resets: self.resets + other.resets,
            statuses: self.statuses | other.statuses,
            stored: self.stored.and(other.stored),
            flooded: self.flooded + other.flooded,
            modules: self.modules + other.modules,
            modules_back: self.modules_back + other.modules_back,
            publishes_interrupted: self.publishes_interrupted + other.publishes_interrupted,
            module_events: self.module_events + other.module_events,
            module_transactions: self.module_transactions + other.module_transactions,
            fills: self.fills + other.fills,
            sweeps: self.sweeps + other.sweeps,
            sweep_events: self.sweep_events + other.sweep_events,
            sweep_events_rejected: self.sweep_events_rejected + other.sweep_events_rejected,
            payments: self.payments + other.payments,
            settled: self.settled + other.settled,
            milliseconds: self.milliseconds + other.milliseconds,
        }
    }
}

impl Failure {
    /// Who found it: the checker's name, or `assertion` for the engine's own.
    #[must_use]
    pub fn caught_by(&self) -> &str {
        crate::seeds::caught_by(&self.said)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Failure { run, options, said } = self;
        writeln!(f, "seed {} of a cluster of {} fails", run.seed, options.replicas)?;
        writeln!(f, "options: {options:?}")?;
        writeln!(f, "{said}")?;
        write!(f, "{}", replay_line(&run.command()))
    }
}

/// Steps under load of a run that says nothing else.
pub const STEPS: u64 = 6000;
