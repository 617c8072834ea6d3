//! One core's part when a checkpoint passes from one replica to another (L6, C7): the peer's records go into this
//! core's own logs as if its shards had given them out, are read back and compared with their head, and are reported.
//! Then the superblock names the checkpoint, and the replica starts again from it.
//!
//! It starts again, instead of putting the state into running shards, because a start knows how to begin from a
//! checkpoint, and nothing else has to. What this replica promised and accepted is in its logs as before (R3).

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Range;

use assize_shards::{PartRecord, Shard, Snapshot};
use assize_wal::recovery::{KeysRecord, cover_keys};
use assize_wal::{BlockBuffer, Log, OutcomeIndex, RecordLocation, RecordSequence};
use assize_wire::peer::{PartItem, ShardMessage};
use assize_wire::{ReplicaId, ShardId, Slot, StreamTime};

use super::incoming::Incoming;
use super::part::{Part, Progress, Written};
use super::send::{Asked, Offered, OfferedPart};
use super::{Checkpoints, Taking};
use crate::federation::PartReceived;
use crate::messages::{ActiveCheckpoint, Resumption, ToControl};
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
    pub(crate) fn give_part(&mut self, asked: Asked) {
        self.sending.enqueue(asked);
    }

    /// The record that has a key, for a peer that repairs its own.
    pub(crate) fn record_of_key(&self, shard: ShardId, number: u64) -> Option<RecordLocation> {
        let has_it = |keys: &&KeysRecord| keys.shard == shard && (keys.first..keys.next).contains(&number);
        self.known_keys.iter().rfind(has_it).map(|keys| keys.location)
    }

    /// Whether all keys below this number had expired at the active checkpoint.
    pub(crate) fn have_expired(&self, shard: ShardId, next: u64) -> bool {
        self.live.iter().any(|(of, live)| *of == shard && next <= *live)
    }

    /// The runs of the active checkpoint.
    pub(crate) fn runs(&self, shard: ShardId) -> Option<&Snapshot> {
        self.offered.part(shard)?.runs.as_ref()
    }

    /// A peer says how many bytes of its part are sent, and how many there are.
    pub(crate) fn handle_progress(&mut self, from: ReplicaId, seat: usize, progress: [u64; 2]) {
        self.taking
            .iter_mut()
            .flat_map(|taking| &mut taking.incoming)
            .for_each(|it| it.handle_progress(from, seat, progress));
    }

    /// The same of all shards of this core.
    pub(crate) fn progress(&self) -> [u64; 2] {
        self.taking.as_ref().and_then(|taking| taking.incoming.as_ref()).map_or([0; 2], Incoming::progress)
    }

    /// Reads what peers have asked for. Returns the next record for whose peer `has_room`.
    pub(crate) fn poll_part(
        &mut self,
        parts: &mut Log,
        has_room: impl FnMut(&Asked) -> bool,
        at: &Standing,
        out: &mut Outbox,
    ) -> Option<(Asked, PartItem, Option<BlockBuffer>)> {
        while let Some(asked) = self.sending.dequeue() {
            if at.quarantine.is_some() {
                // What lies here is worth nothing to anybody (C5).
                self.offered = Offered::default();
            }
            let ttl_ns = at.lifetimes.at(self.offered.time);
            let keys: &[KeysRecord] = self.known_keys.make_contiguous();
            self.sending.handle_wanted(
                asked,
                &self.offered,
                keys,
                (ttl_ns, at.routing.shards),
                parts,
                at.now.monotonic_ns,
            );
        }
        self.sending.handle_time(at.now.monotonic_ns);
        let (asked, item, buffer) = self.sending.poll_ready(has_room)?;
        if let Some(news) = self.sending.progress(asked) {
            out.say_shard(To::One(asked.peer), asked.shard, ShardMessage::News(news));
        }
        Some((asked, item, buffer))
    }

    /// The control core says whose checkpoint is to be taken over: anew, or the rest of it.
    pub(crate) fn take_over<T: Copy>(
        &mut self,
        from: ReplicaId,
        (slot, time): (Slot, StreamTime),
        resumes: Resumption,
        shards: usize,
        storage: &mut Storage<T>,
    ) {
        if resumes == Resumption::Anew {
            // The device may have space again.
            storage.outcomes.log.retry_space();
            self.begin_incoming(slot, time, from, shards, storage);
            return;
        }
        match &mut self.taking {
            Some(Taking { slot: of, parts, incoming: Some(incoming), .. }) if *of == slot => {
                if resumes == Resumption::AtRefusal {
                    incoming.ask_again();
                } else {
                    incoming.change_peer(from, parts);
                }
            }
            _ => {
                panic!(
                    "nothing of the checkpoint after slot {slot} has come, and replica {from} has the rest"
                )
            }
        }
    }

    /// A record of a peer's checkpoint, of the shard of this index.
    pub(crate) fn take_part(&mut self, from: ReplicaId, seat: usize, received: PartReceived) {
        if let Some(Taking { slot, incoming: Some(incoming), .. }) = &mut self.taking
            && *slot == received.slot
        {
            incoming.handle_part(from, seat, received);
        }
    }

    /// Takes in what came of a peer's checkpoint. True while there is one.
    pub(crate) fn step_take_over<T: Copy>(
        &mut self,
        shards: &mut [Shard],
        storage: &mut Storage<T>,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let Checkpoints { taking, outcomes_taken, offered, known_keys, may_resume, .. } = self;
        let Some(taking) = taking.as_mut().filter(|taking| taking.incoming.is_some()) else { return false };
        let (slot, Some(incoming)) = (taking.slot, &mut taking.incoming) else { return false };
        if taking.reported {
            return true;
        }
        let Storage { outcomes, parts: of_parts, keys, shelves, .. } = storage;
        let (trusts_own, was_gone) = (at.quarantine.is_none() && offered.slot() < slot, incoming.gone);
        let keys_held = |part: &mut Part, shard, first| match part.keys_end() {
            // A replica that has executed nothing has all its keys from peers.
            None if trusts_own && *may_resume && at.chosen == Slot::ZERO => {
                *part = keys_received(known_keys, shard, first)
            }
            None if trusts_own => part.keys_held = keys_held(offered, known_keys, shard),
            _ => {}
        };
        let mut taken = Ok(true);
        while let Ok(true) = taken {
            let (ids, logs) = (shards.iter().map(Shard::id), [&mut outcomes.log, &mut *of_parts, &mut *keys]);
            taken = incoming.take_up(slot, ids, &mut taking.parts, (outcomes_taken, &keys_held), logs);
            for ((part, shard), shelf) in taking.parts.iter_mut().zip(&mut *shards).zip(&mut *shelves) {
                if let Some(head) = part.announced.take() {
                    part.new_runs = shard.runs_for(&head);
                }
                taken = taken.and_then(|any| {
                    let has_written = part.write_runs(shard.id(), shelf)?;
                    Ok(any | has_written | (part.read_back(false, of_parts, keys)? == Progress::Moved))
                });
            }
        }
        if let Err(fault) = taken {
            taking.failed.get_or_insert(fault.failure(true));
        }
        let (to, failed) = (To::One(incoming.from), taking.failed.is_some());
        while let Some((seat, index)) = incoming.poll_wanted(at.now.monotonic_ns).filter(|_| !failed) {
            out.say_shard(to, shards[seat].id(), ShardMessage::PartWanted { slot, index });
        }
        if incoming.gone && !was_gone {
            out.send_control(at, ToControl::PartGone { from: incoming.from, slot });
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

    /// When a record that waits for room on its link is tried again.
    pub(crate) fn sending_due(&self, at: &Standing) -> Option<u64> {
        self.sending.has_ready().then_some(at.now.monotonic_ns + 1_000_000)
    }
}

/// The keys of a shard in this replica's own checkpoint. A later one digests none of them, so no peer need send them
/// (G22).
///
/// None if a record reaches across their end. An earlier take-over that failed may have left it, and a start would
/// prefer its keys to those that come now.
fn keys_held(own: &Offered, known: &VecDeque<KeysRecord>, shard: ShardId) -> Option<Range<u64>> {
    let held: Range<u64> = own.part(shard).map(|part| part.head.keys_from..part.head.keys_next)?;
    let crosses = |keys: &KeysRecord| keys.shard == shard && keys.first < held.end && held.end < keys.next;
    (!known.iter().any(crosses)).then_some(held)
}

/// A part with the keys from this number on that an earlier start received (E3). They are read back like all others.
fn keys_received(known: &VecDeque<KeysRecord>, shard: ShardId, from: u64) -> Part {
    let known: Vec<KeysRecord> = known.iter().copied().collect();
    let covering =
        cover_keys(&known, shard, from, u64::MAX).or_else(|end| cover_keys(&known, shard, from, end));
    let written =
        covering.unwrap_or_default().into_iter().map(|KeysRecord { first, next, location, .. }| Written {
            record: PartRecord::Keys { first, next },
            sequence: RecordSequence::default(),
            bytes: location.bytes as usize,
            location: Some(location),
        });
    Part::after(written.collect()).keys_alone()
}
