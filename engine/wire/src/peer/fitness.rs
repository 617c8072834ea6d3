//! What a member tells its leader before the list changes (M11).

use core::fmt;

use crate::{ReplicaSet, Slot};

/// How a member stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fitness {
    /// The number of its newest list.
    pub list: u32,
    /// Why it would be of no use as a voter now.
    pub unfit: Option<Unfit>,
    /// The peers to which all its lanes stand, and with which it has raised the pair's number (N8).
    pub reaches: ReplicaSet,
    /// It gives up none of its slots (N12).
    pub guards: bool,
    /// It has published through here. So its digests were equal to those of the voters.
    pub published: Slot,
    /// The memory of its host in bytes, or 0 if it cannot tell.
    pub memory: u64,
    /// Its wall clock. A learner of an idle cluster sends nothing else that has it.
    pub clock_ns: u64,
}

/// Why a member would be of no use as a voter now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Unfit {
    /// There is no connection to it, or it does not answer.
    Away = 1,
    /// See C5.
    Quarantined,
    /// Slots of its log cannot be read.
    Damaged,
    /// It lacks slots, or has much left to execute.
    Behind,
    /// Its disk or its certificate is in the way.
    Ailing,
    /// It is a voter whose disk was lost (R3).
    Rejoins,
    /// It lacks a connection to a voter.
    Lanes,
    /// Its clock disagrees with the leader's.
    Clock,
    /// Its program lacks the logic in force.
    Logic,
}

impl Unfit {
    /// All of them.
    pub const ALL: [Unfit; 9] = [
        Unfit::Away,
        Unfit::Quarantined,
        Unfit::Damaged,
        Unfit::Behind,
        Unfit::Ailing,
        Unfit::Rejoins,
        Unfit::Lanes,
        Unfit::Clock,
        Unfit::Logic,
    ];
}

/// What follows "replica 3".
impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Unfit::Away => "is not connected to the leader: start it, after `assizectl join` if it is new",
            Unfit::Quarantined => "is quarantined: rebuild it",
            Unfit::Damaged => "repairs damaged slots",
            Unfit::Behind => "is catching up",
            Unfit::Ailing => "lacks room on its disk or has another fault: see its alarms",
            Unfit::Rejoins => "rejoins with an empty disk",
            Unfit::Lanes => "lacks a connection to a voter: see its alarms",
            Unfit::Clock => "has a clock that disagrees with the leader's: mend its time synchronisation",
            Unfit::Logic => "runs a program without the logic in force: install the one that the others run",
        })
    }
}
