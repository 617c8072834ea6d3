//! The point to which a restore goes, and why a point cannot be had (Y6, Y12).

use std::fmt;
use std::str::FromStr;

use assize_domain::notation::moment;
use assize_node::archive::LogTip;

use crate::exit::{Ended, Exit};

/// A place in a cluster's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// After this slot.
    Slot(u64),
    /// After the last slot at or before this stream time, in nanoseconds.
    Time(u64),
}

impl Point {
    /// Whether a slot of this time lies at or before it.
    pub(super) fn includes(self, slot: u64, time_ns: u64) -> bool {
        match self {
            Point::Slot(last) => slot <= last,
            Point::Time(last) => time_ns <= last,
        }
    }
}

impl FromStr for Point {
    type Err = String;

    fn from_str(text: &str) -> Result<Point, String> {
        // A time without a zone would be hours off for most people.
        let has_zone: bool = text.get(16..).is_some_and(|end| end.contains(['Z', 'z', '+', '-']));
        let time: Option<Point> = moment::from_lenient_text(text).filter(|_| has_zone).map(Point::Time);
        let number = || {
            slot(text)
                .map_err(|why| format!("{why}, or a time with its zone, such as 2026-03-02T09:14:00+01:00"))
        };
        time.map_or_else(|| number().map(Point::Slot), Ok)
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Point::Slot(slot) => write!(f, "slot {slot}"),
            Point::Time(ns) => f.write_str(&moment::to_text(*ns)),
        }
    }
}

/// Parses the number of a slot on the command line.
pub(crate) fn slot(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| "expected the number of a slot, such as 4711".to_owned())
}

/// Why a point cannot be had.
#[derive(Debug)]
pub enum OutOfReach {
    /// Slots are known to follow the last one that can be had.
    Lost {
        /// What is missing or spoiled.
        cause: String,
        /// The last slot that can be had.
        last: LogTip,
        /// Where the next base begins.
        later: Option<Beginning>,
    },
    /// The slots end before the time. The cluster may have been quiet, or its last events were not saved.
    PastTheEnd {
        /// The time.
        asked: Point,
        /// The last slot that is there.
        last: LogTip,
    },
    /// The oldest base begins after the point.
    BeforeTheBases(Beginning),
    /// The cluster had no slot of its own by then.
    BeforeTheCluster(Point),
}

/// The first moment that a base has.
#[derive(Clone, Copy, Debug)]
pub struct Beginning {
    pub(super) slot: u64,
    pub(super) time_ns: u64,
    /// Where that base ends.
    pub(super) last_slot: u64,
}

impl OutOfReach {
    pub(crate) fn exit(&self) -> Exit {
        match self {
            OutOfReach::Lost { .. } => Exit::DataDirectory,
            _ => Exit::Usage,
        }
    }

    /// For a replica that restores by `[cluster]`, and has no options.
    pub(crate) fn for_founders(&self) -> String {
        match self {
            OutOfReach::Lost { last, .. } | OutOfReach::PastTheEnd { last, .. } => format!(
                "{}. To give up all after {}, set restore_to = \"{}\".",
                self.lack(),
                Point::Time(last.time.0),
                last.slot
            ),
            OutOfReach::BeforeTheBases(_) | OutOfReach::BeforeTheCluster(_) => {
                format!("{self} If that line is left from an earlier restore, remove it.")
            }
        }
    }

    pub(super) fn lack(&self) -> String {
        match self {
            OutOfReach::Lost { cause, .. } => cause.clone(),
            OutOfReach::PastTheEnd { asked, last } => format!(
                "the last slot there is of {}, which is before {asked}, and later events may not have been saved",
                Point::Time(last.time.0)
            ),
            OutOfReach::BeforeTheBases(_) => "the archive does not reach so far back".to_owned(),
            OutOfReach::BeforeTheCluster(asked) => format!("the cluster began after {asked}"),
        }
    }
}

impl From<OutOfReach> for Ended {
    fn from(refusal: OutOfReach) -> Ended {
        Ended::OutOfReach(Box::new(refusal))
    }
}

impl fmt::Display for OutOfReach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.", self.lack())?;
        let later: Option<Beginning> = match self {
            OutOfReach::Lost { last, .. } | OutOfReach::PastTheEnd { last, .. } => {
                let time = Point::Time(last.time.0);
                write!(
                    f,
                    " The nearest earlier time is {time} (--to {}). --allow-loss ends there, too.",
                    last.slot
                )?;
                if let OutOfReach::Lost { later, .. } = self { *later } else { None }
            }
            OutOfReach::BeforeTheBases(oldest) => Some(*oldest),
            OutOfReach::BeforeTheCluster(_) => None,
        };
        later.map_or(Ok(()), |later| write!(f, " {later}"))
    }
}

impl fmt::Display for Beginning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "The nearest later time is {} (slot {}).", Point::Time(self.time_ns), self.slot)
    }
}
