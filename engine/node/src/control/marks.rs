//! How far this replica has accepted, durably.

use alloc::vec::Vec;

use assize_wal::Mark;

pub(super) struct Marks {
    /// What every record says from now on (L5). A higher ballot may move it to a lower slot.
    pub(super) newest: Mark,
    /// Marks of higher slots that such a ballot has replaced since the last checkpoint.
    replaced: Vec<Mark>,
}

impl Marks {
    pub(super) fn new(newest: Mark) -> Marks {
        Marks { newest, replaced: Vec::new() }
    }

    pub(super) fn handle_durable(&mut self, accept: Mark) {
        if accept > self.newest && accept.slot < self.newest.slot {
            self.replaced.push(self.newest);
        }
        self.newest = self.newest.max(accept);
    }

    /// What a checkpoint must add to the superblock (L16).
    pub(super) fn take_for_checkpoint(&mut self) -> Vec<Mark> {
        self.replaced.drain(..).chain([self.newest]).collect()
    }
}

#[cfg(test)]
mod tests {
    use assize_wire::{Ballot, ReplicaId, Slot};

    use super::*;

    #[test]
    fn l16_a_checkpoint_also_gets_the_mark_that_a_higher_ballot_has_replaced() {
        let mark = |round, slot| Mark { ballot: Ballot::new(round, ReplicaId(0)), slot: Slot(slot) };
        let mut marks = Marks::new(mark(2, 18));
        for accept in [mark(2, 19), mark(3, 11), mark(3, 12), mark(2, 7)] {
            marks.handle_durable(accept);
        }
        assert_eq!(marks.take_for_checkpoint(), [mark(2, 19), mark(3, 12)]);
        assert_eq!(marks.take_for_checkpoint(), [mark(3, 12)]);
    }
}
