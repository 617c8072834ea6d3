//! What one core finds wrong with its own disk and lanes (R6). The control core adds what it knows, and decides.

use alloc::vec::Vec;

use assize_wal::{Operation, OperationId};
use assize_wire::{ReplicaId, ReplicaSet, ShardId};

use crate::messages::ToControl;
use crate::notices::Ailment;
use crate::outbox::Outbox;
use crate::standing::Standing;

/// The time for which a core has been looking. A process that was stopped has not waited for its disk or its peers all
/// that while, so a long gap counts little.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Watch {
    /// For so long something may be wrong before the replica says so.
    pub(crate) patience_ns: u64,
    pub(crate) watched_ns: u64,
    looked_at: u64,
}

impl Watch {
    pub(crate) fn new(patience_ns: u64) -> Watch {
        Watch { patience_ns, watched_ns: 0, looked_at: 0 }
    }

    pub(crate) fn handle_now(&mut self, monotonic_ns: u64) {
        self.watched_ns += (monotonic_ns - self.looked_at).min(self.patience_ns / 4);
        self.looked_at = monotonic_ns;
    }

    /// Whether patience is at an end with what began at `since`.
    pub(crate) fn is_over(&self, since: u64) -> bool {
        self.watched_ns >= since + self.patience_ns
    }

    /// Whether a replica that has what the cluster had at `since` counts as caught up.
    pub(crate) fn is_recent(&self, since: u64) -> bool {
        self.watched_ns <= since + self.patience_ns / 8
    }

    /// When a core that waits for something looks again.
    fn next_look(&self) -> u64 {
        self.looked_at + self.patience_ns / 8
    }
}

/// Of one core.
pub(crate) struct Health {
    /// What is at the disk, and since when; the oldest first.
    at_disk: Vec<(OperationId, u64)>,
    /// For each of its shards the peers that it reaches.
    lanes: Vec<(ShardId, ReplicaSet)>,
    /// Since when a shard reaches too few.
    short_since: Option<u64>,
    /// Since when it refuses events for want of room.
    full_since: Option<u64>,
    told: Option<Ailment>,
}

impl Health {
    pub(crate) fn new(at: &Standing) -> Health {
        let lanes =
            at.layout.owned_by(at.id).into_iter().map(|shard| (shard, ReplicaSet::default())).collect();
        let mut health = Health {
            at_disk: Vec::with_capacity(64),
            lanes,
            short_since: None,
            full_since: None,
            told: None,
        };
        health.count_lanes(at);
        health
    }

    pub(crate) fn handle_submitted(&mut self, operation: &Operation, at: &Standing) {
        // Segments are prepared in the background, which may take long on a disk that is well.
        if !matches!(operation, Operation::PrepareSegment { .. } | Operation::HandOver { .. }) {
            self.at_disk.push((operation.id(), at.watch.watched_ns));
        }
    }

    pub(crate) fn handle_completed(&mut self, id: OperationId) {
        if let Some(at) = self.at_disk.iter().position(|(other, _)| *other == id) {
            self.at_disk.remove(at);
        }
    }

    pub(crate) fn handle_lane(
        &mut self,
        peer: ReplicaId,
        shard: ShardId,
        stands: bool,
        at: &Standing,
        out: &mut Outbox,
    ) {
        for (_, peers) in self.lanes.iter_mut().filter(|(of, _)| *of == shard) {
            if stands { peers.insert(peer) } else { peers.remove(peer) }
        }
        self.count_lanes(at);
        self.tell_lanes(at, out);
    }

    /// Tells the control core which peers all shards of this core reach (M11). Only a change of the list asks for that.
    pub(crate) fn tell_lanes(&self, at: &Standing, out: &mut Outbox) {
        if at.list.is_some() {
            let reached = self.lanes.iter().fold(at.members.all, |all, (_, peers)| all & *peers);
            out.send_control(at, ToControl::Lanes { core: at.id, reached });
        }
    }

    /// Whether each shard reaches the voters that it compares with.
    pub(crate) fn count_lanes(&mut self, at: &Standing) {
        let (voters, copies) = (at.members.voters, usize::from(at.members.copies));
        let needed = match voters.has(at.greeting.replica) {
            true if voters.count() == 1 => 0,
            true => copies.max(2) - 1,
            false => copies,
        };
        let short = self.lanes.iter().any(|(_, peers)| (*peers & voters).count() < needed);
        self.short_since = self.short_since.or(Some(at.watch.watched_ns)).filter(|_| short);
    }

    /// Tells the control core when something begins or ends.
    pub(crate) fn look(&mut self, is_full: bool, at: &Standing, out: &mut Outbox) {
        self.full_since = self.full_since.or(Some(at.watch.watched_ns)).filter(|_| is_full);
        let full = self.full_since.filter(|since| at.watch.is_over(*since)).map(|_| Ailment::Full(at.id));
        let hangs = self.at_disk.first().is_some_and(|(_, since)| at.watch.is_over(*since));
        let short = self.short_since.is_some_and(|since| at.watch.is_over(since));
        let ailment =
            hangs.then_some(Ailment::Disk(at.id)).or(short.then_some(Ailment::Lanes(at.id))).or(full);
        if core::mem::replace(&mut self.told, ailment) != ailment {
            out.send_control(at, ToControl::Health { core: at.id, ailment });
        }
    }

    pub(crate) fn next_due(&self, at: &Standing) -> Option<u64> {
        let waits = !self.at_disk.is_empty() || self.short_since.is_some();
        (waits && self.told.is_none() || self.full_since.is_some()).then(|| at.watch.next_look())
    }
}
