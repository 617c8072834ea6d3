//! One core's part when a checkpoint passes from one replica to another (L6, C7): the peer's records go into this
//! core's own logs as if its shards had given them out, are read back and compared with their head, and are reported.
//! Then the superblock names the checkpoint, and the replica starts again from it.
//!
//! It starts again, instead of putting the state into running shards, because a start knows how to begin from a
//! checkpoint, and nothing else has to. What this replica promised and accepted is in its logs as before (R3).

use alloc::collections::VecDeque;
use core::ops::Range;

use assize_shards::Shard;
use assize_wal::recovery::KeysRecord;
use assize_wal::{BlockBuffer, Log, OutcomeIndex};
use assize_wire::peer::{PartItem, ShardMessage};
use assize_wire::{ReplicaId, ShardId, Slot, StreamTime};

use super::part::Part;
use super::send::{Asked, Offered, OfferedPart};
use super::{Checkpoints, Taking};
use crate::federation::PartReceived;
use crate::messages::{ActiveCheckpoint, ToControl};
use crate::outbox::{Outbox, To};
use crate::standing::Standing;
use crate::storage::Storage;

impl Checkpoints {
    /// Remembers where the parts lie that are about to be reported, and the outcomes, which are durable.
    pub(super) fn keep_for_offer(&mut self, outcomes: &OutcomeIndex) {
        let Some(taking) = self.taking.as_ref().filter(|taking| taking.failed.is_none()) else { return };
        let part = |part: &Part| OfferedPart {
            head: part.head(),
            entities: part.entities(),
            runs: part.runs().cloned(),
            outcomes: outcomes.clone(),
        };
        self.reported = Some(Offered::new(taking.slot, taking.time, taking.parts.iter().map(part).collect()));
    }

    /// The one that was reported last is active: peers may have it.
    pub(super) fn offer(&mut self, active: &ActiveCheckpoint) {
        if let Some(mut offered) = self.reported.take_if(|reported| reported.slot() == active.slot) {
            let live = |shard: ShardId| active.heads.iter().find(|head| head.shard == shard);
            let from = |shard| live(shard).map_or(0, |head| head.keys_from);
            // Keys expire in about the order of their records. One that stays behind a live one does no harm.
            while self.known_keys.pop_front_if(|keys| keys.next <= from(keys.shard)).is_some() {}
            offered.keys_known = self.known_keys.len();
            self.offered = offered;
        }
    }

    /// A peer asks for a record of this replica's checkpoint.
    pub(crate) fn give_part(&mut self, asked: Asked, parts: &mut Log, at: &Standing) {
        if at.quarantine.is_some() {
            // What lies here is worth nothing to anybody (C5).
            self.offered = Offered::default();
        }
        let ttl_ns = at.lifetimes.at(self.offered.time);
        let keys: &[KeysRecord] = self.known_keys.make_contiguous();
        self.sending.handle_wanted(asked, &self.offered, keys, ttl_ns, parts, at.now.monotonic_ns);
    }

    /// The next record that was read for a peer. What does not go out is asked for again.
    pub(crate) fn poll_part(&mut self, at: &Standing) -> Option<(Asked, PartItem, Option<BlockBuffer>)> {
        self.sending.handle_time(at.now.monotonic_ns);
        self.sending.poll_ready()
    }

    /// The control core says whose checkpoint is to be taken over: anew, or the rest of it of another peer.
    pub(crate) fn take_over<T: Copy>(
        &mut self,
        from: ReplicaId,
        (slot, time): (Slot, StreamTime),
        anew: bool,
        shards: usize,
        storage: &mut Storage<T>,
    ) {
        if anew {
            // The device may have space again.
            storage.outcomes.log.retry_space();
            self.begin_incoming(slot, time, from, shards, storage);
            return;
        }
        match &mut self.taking {
            Some(Taking { slot: of, parts, incoming: Some(incoming), .. }) if *of == slot => {
                incoming.change_peer(from, parts);
            }
            _ => {
                panic!(
                    "nothing of the checkpoint after slot {slot} has come, and replica {from} has the rest"
                )
            }
        }
    }

    /// A record of a peer's checkpoint, of the shard of this index.
    pub(crate) fn take_part(
        &mut self,
        from: ReplicaId,
        seat: usize,
        received: PartReceived,
        at: &Standing,
        out: &mut Outbox,
    ) {
        let Some(Taking { slot, incoming: Some(incoming), .. }) = &mut self.taking else { return };
        if *slot != received.slot {
            return;
        }
        incoming.handle_part(from, seat, received);
        if incoming.gone {
            out.send_control(at, ToControl::PartGone { from, slot: *slot });
        }
    }

    /// Takes in what came of a peer's checkpoint. True while there is one.
    pub(crate) fn step_take_over<T: Copy>(
        &mut self,
        shards: &[Shard],
        storage: &mut Storage<T>,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let Checkpoints { taking, outcomes_taken, offered, known_keys, .. } = self;
        let Some(taking) = taking.as_mut().filter(|taking| taking.incoming.is_some()) else { return false };
        let (slot, Some(incoming)) = (taking.slot, &mut taking.incoming) else { return false };
        if taking.reported {
            return true;
        }
        let Storage { outcomes, parts: of_parts, keys, .. } = storage;
        let logs = [&mut outcomes.log, &mut *of_parts, &mut *keys];
        let ids = shards.iter().map(Shard::id);
        let trusts_own: bool = at.quarantine.is_none() && offered.slot() < slot;
        let keys_held = |shard| trusts_own.then(|| keys_held(offered, known_keys, shard)).flatten();
        let mut taken =
            incoming.take_up(slot, ids, &mut taking.parts, (outcomes_taken, &keys_held), logs).map(drop);
        for part in &mut taking.parts {
            taken = taken.and_then(|()| part.read_back(false, of_parts, keys).map(drop));
        }
        if let Err(fault) = taken {
            taking.failed.get_or_insert(fault.failure(true));
        }
        let (to, failed) = (To::One(incoming.from), taking.failed.is_some());
        while let Some((seat, index)) = incoming.poll_wanted(at.now.monotonic_ns).filter(|_| !failed) {
            out.say_shard(to, shards[seat].id(), ShardMessage::PartWanted { slot, index });
        }
        let complete = taking.parts.iter().all(Part::is_over);
        if complete && !taking.outcomes_asked {
            taking.outcomes_asked = true;
            outcomes.close_all();
        }
        taking.reported = failed || (complete && outcomes.is_settled());
        if taking.reported {
            out.send_control(at, ToControl::Checkpoint(self.report(shards, storage, at)));
        }
        true
    }

    /// When [`Checkpoints::step_take_over`] has something to do though nothing came.
    pub(crate) fn take_over_due(&self, at: &Standing) -> Option<u64> {
        let taking = self.taking.as_ref().filter(|taking| !taking.reported)?;
        let incoming = taking.incoming.as_ref()?;
        let reads = taking.parts.iter().any(Part::is_read_due).then_some(at.now.monotonic_ns);
        reads.or(incoming.next_due())
    }
}

/// The keys of a shard in this replica's own checkpoint. A later one digests none of them, so no peer need send them
/// (G22).
///
/// None if a record reaches across their end. An earlier take-over that failed may have left it, and a start would
/// prefer its keys to those that come now.
fn keys_held(own: &Offered, known: &VecDeque<KeysRecord>, shard: ShardId) -> Option<Range<u64>> {
    let held: Range<u64> = own.head(shard).map(|head| head.keys_from..head.keys_next)?;
    let crosses = |keys: &KeysRecord| keys.shard == shard && keys.first < held.end && held.end < keys.next;
    (!known.iter().any(crosses)).then_some(held)
}
