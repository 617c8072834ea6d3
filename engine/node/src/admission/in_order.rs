//! A request enters in pieces (B12). Once one of them may have been turned away, no later one is taken (N16).
//!
//! Invariants:
//! 1. Only requests that have come are cut off.
//! 2. The epoch counts no more events as `busy` than the Usher has told so. It would miss the next ones otherwise.

use alloc::vec::Vec;

use assize_wire::{Ballot, CoreId};

/// It changes whenever a core may have turned events away: it told some `busy`, or its ballot ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Epoch {
    pub(crate) told_busy: u64,
    pub(crate) ballot: Ballot,
}

/// What a shard's owner knows of the requests that other cores forward. Each core numbers its requests from 1.
#[derive(Debug, Default)]
pub(super) struct Forwarders {
    epoch: Epoch,
    by_core: Vec<Numbers>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Numbers {
    /// The highest that has come.
    seen: u64,
    /// Requests up to this one may have had a piece here in an earlier epoch.
    cut: u64,
}

impl Forwarders {
    /// Whether a piece of this request may be taken now.
    pub(super) fn admits(&mut self, from: CoreId, serial: u64, epoch: Epoch) -> bool {
        if core::mem::replace(&mut self.epoch, epoch) != epoch {
            self.by_core.iter_mut().for_each(|numbers| numbers.cut = numbers.seen);
        }
        let core: usize = from.0.into();
        self.by_core.resize(self.by_core.len().max(core + 1), Numbers::default());
        let numbers: &mut Numbers = &mut self.by_core[core];
        numbers.seen = numbers.seen.max(serial);
        serial > numbers.cut
    }

    /// Events were told `busy` because [`Forwarders::admits`] said so. That must not cut off younger requests, or under
    /// load it would never end.
    pub(super) fn note_turned(&mut self, events: u64) {
        self.epoch.told_busy += events;
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self, told_busy: u64) {
        for (core, numbers) in self.by_core.iter().enumerate() {
            assert!(numbers.cut <= numbers.seen, "N16: core {core} has {numbers:?}");
        }
        assert!(self.epoch.told_busy <= told_busy, "N16: {:?}, and {told_busy} heard busy", self.epoch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epoch(told_busy: u64, ballot: u64) -> Epoch {
        Epoch { told_busy, ballot: Ballot::from_raw(ballot) }
    }

    #[test]
    fn n16_a_forwarded_piece_does_not_follow_one_that_may_have_been_turned_away() {
        for later in [epoch(1, 1), epoch(0, 2)] {
            let (mut owner, one, other) = (Forwarders::default(), CoreId(1), CoreId(3));
            assert!(owner.admits(one, 7, epoch(0, 1)) && owner.admits(one, 7, epoch(0, 1)));
            assert!(owner.admits(one, 8, later) && owner.admits(other, 7, later));
            assert!(!owner.admits(one, 7, later));
            owner.note_turned(5);
            assert!(owner.admits(one, 8, Epoch { told_busy: later.told_busy + 5, ..later }));
        }
    }
}
