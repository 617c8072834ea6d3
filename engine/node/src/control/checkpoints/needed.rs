//! Damaged peers need a checkpoint that this replica has skipped (E26).
//!
//! 1. Replicas 0 and 1 activate the checkpoint after slot 13. Replica 2 skips it, because its disk is full or slow.
//! 2. Replicas 0 and 1 lose their state. Their logs begin above slot 13, so no older checkpoint is of use to them.
//! 3. No newer one can count, because only replica 2 would report it. But both still report that of slot 13 (E19).
//!
//! So replica 2 starts again inside its process, and takes that checkpoint as it replays its log.

use alloc::collections::BTreeMap;

use assize_consensus::Watermarks;
use assize_wire::peer::CheckpointTold;
use assize_wire::{ReplicaId, Slot};

use super::{Coordinator, Stage};

/// What the peers that offer no checkpoint need.
#[derive(Debug, Default)]
pub(super) struct Needed {
    /// The slot of each one's own active checkpoint.
    of_peers: BTreeMap<ReplicaId, Slot>,
    /// The log has the needed slot, so an earlier checkpoint would only be in its way.
    skips_below: Slot,
    /// Since when only a replay can help them.
    since: Option<u64>,
}

impl Needed {
    /// A peer that stops offering its checkpoint, or connects without an offer, first tells of its active one.
    pub(super) fn handle_told(&mut self, peer: ReplicaId, told: &CheckpointTold) {
        if told.active.is_some() {
            self.forget(peer);
        } else {
            self.of_peers.entry(peer).or_insert(told.slot);
        }
    }

    pub(super) fn forget(&mut self, peer: ReplicaId) {
        self.of_peers.remove(&peer);
    }

    /// Whether the checkpoint after this slot is left out for the needed one.
    pub(super) fn skips(&self, slot: Slot) -> bool {
        slot < self.skips_below
    }
}

impl Coordinator {
    /// The slot of the needed checkpoint, once this replica is to start again for it.
    pub(crate) fn poll_replay(&mut self, marks: Watermarks, now_ns: u64) -> Option<Slot> {
        let needed = self.needed_slot();
        self.needed.skips_below = needed.filter(|slot| *slot <= marks.formed).unwrap_or_default();
        let Some(slot) = needed.filter(|slot| self.needs_replay(*slot, marks)) else {
            self.needed.since = None;
            return None;
        };
        let since = *self.needed.since.get_or_insert(now_ns);
        let patience_ns = if self.has_space() { STUCK_NS } else { STUCK_WITHOUT_SPACE_NS };
        self.start_over = now_ns >= since + patience_ns;
        self.start_over.then_some(slot)
    }

    /// Whether this start cannot give the peers a checkpoint any more.
    fn needs_replay(&self, needed: Slot, marks: Watermarks) -> bool {
        // A take-over stops the writing of the replica's own keys, even after it has come to nothing. The shards then
        // soon wait for room, and may never reach a slot that the log has.
        let may_stall_before = |slot: Slot| self.has_fetched && marks.published < slot;
        let is_at_work = match &self.stage {
            Stage::None | Stage::Gathered { .. } => false,
            Stage::Taken(gathering) => gathering.slot <= needed && !may_stall_before(gathering.slot),
            Stage::Activating { .. } => true,
            Stage::Fetching { .. } => self.offers.best().is_some(),
        };
        // Enough whole replicas take a new checkpoint when the damaged ones ask for it.
        let whole = self.connected.iter().copied().filter(|peer| !self.needed.of_peers.contains_key(peer));
        let is_missed = needed <= marks.published || needed <= marks.formed && may_stall_before(needed);
        is_missed && !is_at_work && !self.reports.are_enough_with(whole)
    }

    /// The newest checkpoint that a peer needs, that nobody offers, and that would count if this replica took it.
    fn needed_slot(&self) -> Option<Slot> {
        if self.ended || self.start_over {
            return None;
        }
        let offered = self.offers.slots().fold(self.active_slot(), Slot::max);
        let slots = self.needed.of_peers.values().copied();
        slots.filter(|slot| *slot > offered && self.reports.would_agree(*slot)).max()
    }
}

/// Another peer may connect within this time, and offer the checkpoint.
const STUCK_NS: u64 = 5_000_000_000;

/// A replay is in vain while the disk is full. But a core that waits with a later checkpoint does not look for space.
const STUCK_WITHOUT_SPACE_NS: u64 = 30_000_000_000;
