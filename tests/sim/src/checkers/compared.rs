//! C7: a checkpoint becomes active, or is taken over from a peer, only once `copies` replicas reported its digest
//! equal; and replicas that hold the same log report the same.

use std::collections::BTreeMap;

use assize_wire::{Hash, Slot};

use super::hold;
use super::lists::Lists;

pub(super) struct Compared {
    /// By slot: who reported which digest, and whether it is made wrong on purpose. A later start may report another.
    reported: BTreeMap<Slot, Vec<(usize, Hash, bool)>>,
}

impl Compared {
    pub(super) fn new() -> Compared {
        Compared { reported: BTreeMap::new() }
    }

    /// A replica's own checkpoint is whole, and it tells its peers the digest.
    pub(super) fn reported(&mut self, replica: usize, slot: Slot, digest: Hash, wrong: bool) {
        let of_slot = self.reported.entry(slot).or_default();
        let differs = |(_, other, of_wrong): &&(usize, Hash, bool)| !wrong && !of_wrong && *other != digest;
        let other = of_slot.iter().find(differs);
        hold!(
            "compared",
            other.is_none(),
            "D1: after slot {slot} replica {replica} has {digest}, and {other:?} another"
        );
        if !of_slot.contains(&(replica, digest, wrong)) {
            of_slot.push((replica, digest, wrong));
        }
    }

    /// A replica relies on the checkpoint after this slot from now on.
    pub(super) fn active(&self, replica: usize, slot: Slot, digest: Hash, lists: &Lists) {
        let reported = self.reported.get(&slot);
        let agrees =
            |voter| reported.into_iter().flatten().any(|(who, told, _)| (*who, *told) == (voter, digest));
        hold!(
            "compared",
            lists.has_copies(slot, agrees),
            "C7: replica {replica} relies on {digest} after slot {slot}, which too few voters have reported: \
             {reported:?}"
        );
    }
}
