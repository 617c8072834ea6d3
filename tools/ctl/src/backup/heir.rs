//! The cluster that a restore founds: its id, and the slot after which it goes on.
//!
//! The old cluster may have gone on after the backup, and readers of outcomes hold positions from there. So the new one
//! skips all slots that the old one can have used: a position among those is known to be undone. An earlier restore of
//! the same backup is such a cluster, too, so the later a restore, the more it skips.

use assize_shards::limits::WINDOW_SLOTS_MAX;
use assize_wire::limits::RESTORE_GAP_SLOTS_MIN;
use assize_wire::{ClusterId, Hash, Slot};

/// Where the old cluster's history is taken up.
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    pub(super) cluster: ClusterId,
    pub(super) slot: Slot,
    /// Of that slot. Backups may differ in slots that were not known to be chosen. An undo has its digest here (Y23).
    pub(super) manifest: Hash,
}

impl Origin {
    /// A new id. `age_ms` is the time since the backup's `last` slot; every replica reads from the id what that skips.
    pub(super) fn new_cluster(self, chance: u128, age_ms: u64, last: Slot) -> ClusterId {
        let age_ms = age_ms.saturating_add((last.0 - self.slot.0).div_ceil(SLOTS_PER_MS));
        self.sealed((chance as u64) << AGE_BITS | age_ms.min(AGE_MS_MAX))
    }

    /// Whether this id was drawn for this origin.
    ///
    /// 1. Replica 0 is restored to slot 900, replicas 1 and 2 by mistake to slot 950, under one id.
    /// 2. They would begin from different states.
    ///
    /// So the id says of what and to which slot, and whoever is to join it is restored to that slot or not at all.
    pub(super) fn is_of(self, id: ClusterId) -> bool {
        self.sealed((id.0 >> 64) as u64) == id
    }

    /// The slot after which that cluster goes on.
    pub(super) fn first_slot(self, id: ClusterId) -> Slot {
        let age_ms = (id.0 >> 64) as u64 & AGE_MS_MAX;
        // A wrong clock must not use up the slots.
        let skipped =
            (age_ms * SLOTS_PER_MS).min(SLOTS.saturating_sub(self.slot.0) / 8) + RESTORE_GAP_SLOTS_MIN;
        // Room for entities is kept by slot modulo the window (D5).
        Slot(self.slot.0 + skipped.next_multiple_of(WINDOW_SLOTS_MAX))
    }

    fn sealed(self, high: u64) -> ClusterId {
        let of = [
            &high.to_le_bytes()[..],
            &self.cluster.0.to_le_bytes(),
            &self.slot.0.to_le_bytes(),
            &self.manifest.0,
        ];
        let [a, b, c, d, e, f, g, h, ..] = Hash::of(&of.concat()).0;
        ClusterId::restored(u128::from(high) << 64 | u128::from(u64::from_le_bytes([a, b, c, d, e, f, g, h])))
    }
}

const AGE_BITS: u32 = 40;
const AGE_MS_MAX: u64 = (1 << AGE_BITS) - 1;

/// Each slot waits for a flush, so no cluster keeps up this rate for long.
const SLOTS_PER_MS: u64 = 16;

/// As many as an idempotency table can name.
const SLOTS: u64 = 1 << 43;

#[cfg(test)]
mod tests {
    use super::*;

    const ORIGIN: Origin = Origin { cluster: ClusterId(1), slot: Slot(900), manifest: Hash([3; 32]) };

    #[test]
    fn a_new_clusters_id_is_that_of_one_slot_of_one_cluster() {
        let id = ORIGIN.new_cluster(7, 5_000, ORIGIN.slot);
        assert!(ORIGIN.is_of(id));
        assert!(id.is_restored() && !ORIGIN.cluster.is_restored(), "I9");
        assert!(!Origin { slot: Slot(950), ..ORIGIN }.is_of(id));
        assert!(!Origin { cluster: ClusterId(2), ..ORIGIN }.is_of(id));
        assert!(!Origin { manifest: Hash([4; 32]), ..ORIGIN }.is_of(id));
        assert_ne!(ORIGIN.new_cluster(8, 5_000, ORIGIN.slot), id);
    }

    #[test]
    fn a_later_restore_begins_above_what_an_earlier_one_can_have_used() {
        let first = |age_ms| ORIGIN.first_slot(ORIGIN.new_cluster(u128::MAX, age_ms, ORIGIN.slot)).0;
        assert_eq!(first(0), 900 + RESTORE_GAP_SLOTS_MIN);
        assert_eq!(first(61_000) - first(1_000), 960_000);
        assert!(first(u64::MAX) < SLOTS / 4);
    }
}
