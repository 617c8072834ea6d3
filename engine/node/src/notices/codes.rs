//! What each notice is called, and how much it matters.

use assize_consensus::Alarm;
use assize_wire::{Ballot, CoreId, Hash, ReplicaId, ShardId, Slot};

use super::{Notice, RejoinNotice};

/// How much a notice matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// A working cluster does this.
    Info,
    /// It mends itself.
    Warning,
    /// An operator must look. If it names a condition, a later notice tells the end of that.
    Alarm(Option<Condition>),
    /// The alarm about this condition is over.
    Over(Condition),
}

/// What an alarm is about that can end by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// No majority of clocks agrees.
    ClocksApart,
    /// Stream time is ahead of the clocks.
    StreamTimeAhead,
    /// This peer's disk was set back.
    SetBack(ReplicaId),
    /// A leap of the wall clock is held back.
    ClockLeapt,
    /// This core has damaged records.
    BadBlocks(CoreId),
    /// The disk has no space for a log of this core.
    DiskFull(CoreId),
    /// Too few replicas agree on this shard's next outcomes.
    CopiesMissing(ShardId),
    /// This replica cannot serve.
    NotReady,
}

/// What a line of the log has beside its text, for programs.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogFields {
    /// The peer that something comes from.
    pub from: Option<ReplicaId>,
    /// Who leads.
    pub leader: Option<ReplicaId>,
    /// The slot.
    pub slot: Option<Slot>,
    /// The ballot.
    pub ballot: Option<Ballot>,
    /// A checkpoint's digest.
    pub digest: Option<Hash>,
}

impl Notice {
    /// Its name in the log and in the operator's guide, and its level. The name stays when the text changes.
    #[must_use]
    pub fn code_and_level(&self) -> (&'static str, Level) {
        const ALARM: Level = Level::Alarm(None);
        match self {
            Notice::Alarm(Alarm::Conflict { .. }) => ("ballot-used-twice", ALARM),
            Notice::Alarm(Alarm::SplitLog { .. }) => ("log-split", ALARM),
            Notice::Alarm(Alarm::Overruled { .. }) => ("slot-overruled", ALARM),
            Notice::Alarm(Alarm::Unchained { .. }) => ("slot-unchained", ALARM),
            Notice::Alarm(Alarm::TimeAhead { .. }) => ("slot-time-ahead", ALARM),
            Notice::PeerDiverged { .. } => ("peer-diverged", ALARM),
            Notice::PeerStateDiverged { .. } => ("peer-state-diverged", ALARM),
            Notice::DivergenceReport(_) => ("first-difference", ALARM),
            Notice::CopiesMissing { shard, .. } => {
                ("copies-missing", Level::Alarm(Some(Condition::CopiesMissing(*shard))))
            }
            Notice::CopiesArrived { shard, .. } => {
                ("copies-arrived", Level::Over(Condition::CopiesMissing(*shard)))
            }
            Notice::CopiesGone { .. } => ("copies-gone", ALARM),
            Notice::FailureDomains { .. } => ("failure-domain-shared", ALARM),
            Notice::DiskFull { core, .. } => ("disk-full", Level::Alarm(Some(Condition::DiskFull(*core)))),
            Notice::DiskHasSpace(core) => ("disk-has-space", Level::Over(Condition::DiskFull(*core))),
            Notice::KeysFull { .. } => ("keys-full", ALARM),
            Notice::TimerStuck(_) => ("timer-stuck", ALARM),
            Notice::StateDamaged { .. } => ("state-damaged", ALARM),
            Notice::RecordDecayed { .. } => ("record-decayed", ALARM),
            Notice::BadBlock { core, .. } => ("bad-block", Level::Alarm(Some(Condition::BadBlocks(*core)))),
            Notice::BlocksWhole(core) => ("blocks-whole", Level::Over(Condition::BadBlocks(*core))),
            Notice::BlockRepaired { .. } => ("block-repaired", Level::Warning),
            Notice::ClockLeapt { .. } => ("clock-leapt", Level::Alarm(Some(Condition::ClockLeapt))),
            Notice::ClockSteady => ("clock-steady", Level::Over(Condition::ClockLeapt)),
            Notice::Throttled(_) => ("throttled", Level::Warning),
            Notice::ClocksApart(_) => ("clocks-apart", Level::Alarm(Some(Condition::ClocksApart))),
            Notice::ClocksTogether => ("clocks-together", Level::Over(Condition::ClocksApart)),
            Notice::StreamTimeAhead { .. } => {
                ("stream-time-ahead", Level::Alarm(Some(Condition::StreamTimeAhead)))
            }
            Notice::StreamTimeRight => ("stream-time-right", Level::Over(Condition::StreamTimeAhead)),
            Notice::PeerSetBack(peer) => ("peer-set-back", Level::Alarm(Some(Condition::SetBack(*peer)))),
            Notice::PeerReplaced(peer) => ("peer-replaced", Level::Over(Condition::SetBack(*peer))),
            Notice::NotReady(_) => ("not-ready", Level::Alarm(Some(Condition::NotReady))),
            Notice::ReadyAgain => ("ready-again", Level::Over(Condition::NotReady)),
            Notice::CheckpointNeeded { .. } => ("checkpoint-needed", Level::Warning),
            Notice::TakingOver { .. } => ("taking-over", Level::Warning),
            Notice::CopyRefused(_) => ("copy-refused", Level::Warning),
            Notice::Rejoin(RejoinNotice::Waits(_)) => ("rejoining", Level::Warning),
            Notice::Rejoin(RejoinNotice::Ended) => ("rejoined", Level::Warning),
            Notice::LeaderStalled => ("leader-stalled", Level::Warning),
            Notice::LeaderChanged { .. } => ("leader-changed", Level::Info),
            Notice::CheckpointReported { .. } => ("checkpoint-reported", Level::Info),
        }
    }

    /// What its line of the log has beside the text.
    #[must_use]
    pub fn fields(&self) -> LogFields {
        let none = LogFields::default();
        match *self {
            Notice::TakingOver { from, slot } => LogFields { from: Some(from), slot: Some(slot), ..none },
            Notice::LeaderChanged { leader, ballot } => LogFields { leader, ballot: Some(ballot), ..none },
            Notice::CheckpointReported { slot, digest } => {
                LogFields { slot: Some(slot), digest: Some(digest), ..none }
            }
            _ => none,
        }
    }
}
