//! Versions of the engine (V1 to V3): how replicas speak to each other, what they store, and what an event comes to.
//!
//! A program has a range of them, and a cluster one that is in force at each slot. It moves by a control event, as a
//! domain's logic does ([`crate::Control`]).

use core::fmt;

use zerocopy::little_endian::U16;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::DomainId;

/// One version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EngineVersion(pub u16);

impl EngineVersion {
    /// The first release. Its slots are in logs and checkpoints; no program that follows speaks it.
    pub const FIRST: EngineVersion = EngineVersion(5);
    /// The second release.
    pub const V6: EngineVersion = EngineVersion(6);
    /// Lists of members.
    pub const V7: EngineVersion = EngineVersion(7);
    /// Repair from peers, and timers at a full table of keys.
    pub const V8: EngineVersion = EngineVersion(8);
    /// The newest one that this program has.
    pub const NEWEST: EngineVersion = EngineVersion::V8;
    /// A version that only tests have, so that a way to the next one exists from the first day. It says, and digests,
    /// more than the newest.
    pub const TRIAL: EngineVersion = EngineVersion(EngineVersion::NEWEST.0 + 1);
}

impl fmt::Display for EngineVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The domain that stands for the engine in a control event. No domain may have it.
pub const ENGINE: DomainId = DomainId(0);

/// The versions that a program speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Speaks {
    /// The lowest.
    pub lowest: EngineVersion,
    /// The highest.
    pub highest: EngineVersion,
}

impl Speaks {
    /// This program.
    pub const THIS: Speaks = Speaks { lowest: EngineVersion::V6, highest: EngineVersion::NEWEST };
    /// The second release.
    pub const V6: Speaks = Speaks { lowest: EngineVersion::V6, highest: EngineVersion::V6 };
    /// This program with the version that only tests have.
    pub const TRIAL: Speaks = Speaks { lowest: EngineVersion::V6, highest: EngineVersion::TRIAL };

    /// The version of a connection between two programs: the highest that both speak.
    #[must_use]
    pub fn common(self, other: Speaks) -> Option<EngineVersion> {
        let highest = self.highest.min(other.highest);
        (highest >= self.lowest.max(other.lowest)).then_some(highest)
    }

    pub(crate) fn to_raw(self) -> RawSpeaks {
        RawSpeaks { lowest: self.lowest.0.into(), highest: self.highest.0.into() }
    }

    /// None if there is no version in it.
    pub(crate) fn from_raw(raw: &RawSpeaks) -> Option<Speaks> {
        let [lowest, highest] = [raw.lowest, raw.highest].map(|version| EngineVersion(version.get()));
        (lowest <= highest).then_some(Speaks { lowest, highest })
    }
}

impl fmt::Display for Speaks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.lowest == self.highest {
            true => write!(f, "version {}", self.lowest),
            false => write!(f, "versions {} to {}", self.lowest, self.highest),
        }
    }
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(crate) struct RawSpeaks {
    lowest: U16,
    highest: U16,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// V1
    #[test]
    fn v1_two_programs_use_the_highest_version_that_both_have() {
        let of = |lowest, highest| Speaks { lowest: EngineVersion(lowest), highest: EngineVersion(highest) };
        for (one, other, common) in [
            (of(6, 6), of(6, 6), Some(6)),
            (of(6, 6), of(6, 9), Some(6)),
            (of(6, 8), of(7, 9), Some(8)),
            (of(6, 7), of(8, 9), None),
        ] {
            assert_eq!(one.common(other), common.map(EngineVersion));
            assert_eq!(other.common(one), common.map(EngineVersion));
        }
    }
}
