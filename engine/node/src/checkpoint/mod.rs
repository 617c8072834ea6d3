//! One core's work for a **checkpoint** (L6): it writes what its shards give out, reads all of it back, and says what
//! of its logs may go. When one is taken is decided by [`crate::control`].
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | the core's part: from the shards' steps to a report |
//! | `keys_ahead.rs` | keys, written before a checkpoint wants them |
//! | `reservation.rs` | the space for all of it, before anything is written |
//! | `pace.rs` | how many steps a turn takes |
//! | `part.rs` | one shard's records: written, durable, read back and compared |
//! | `send.rs` | the active checkpoint, given to a peer |
//! | `export.rs` | its runs, merged into records for a peer |
//! | `incoming.rs` | a peer's, coming in |
//! | `skipping.rs` | what of it is here already |
//! | `state_transfer.rs` | the core's part of both |
//! | `founding.rs` | one that is no replica's work, written to an empty device for a replica to begin from |
//!
//! A slot seldom waits for a checkpoint, so a turn of the core takes its steps after everything else.

mod export;
mod founding;
mod incoming;
mod keys_ahead;
mod pace;
mod part;
mod reservation;
mod send;
mod skipping;
mod state_transfer;

pub use founding::{Founded, Founding, FoundingError};

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use assize_shards::limits::CHECKPOINT_RECORD_BYTES_MIN;
use assize_shards::{KeysAt, Shard};
use assize_wal::recovery::KeysRecord;
use assize_wal::{Durable, Log, Recovered};
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::PartHead;
use assize_wire::{ReplicaId, ShardId, Slot, StreamTime};

use crate::messages::{ActiveCheckpoint, CheckpointReport, PartFailure, ToControl};
use crate::outbox::Outbox;
use crate::standing::Standing;
use crate::storage::{Needed, Storage, place_of};
use incoming::{Incoming, OutcomesTaken};
use keys_ahead::KeysAhead;
use pace::{LogUse, Pace};
use part::{Part, Progress};
use reservation::Space;
pub(crate) use send::Asked;
use send::{Offered, Sending};

/// One core's checkpoints.
pub(crate) struct Checkpoints {
    /// By shard, the number of the oldest key that was live at the last active checkpoint.
    live: Vec<(ShardId, u64)>,
    taking: Option<Taking>,
    /// Outcomes that were taken up from peers by this start.
    outcomes_taken: OutcomesTaken,
    /// The take-over is the first of this start, so it may go on with keys that an earlier start received.
    may_resume: bool,
    /// The own one, after this slot, instead of which a peer's was taken over: the shards are not at its end yet.
    given_up: Option<Slot>,
    /// The active one, for peers.
    offered: Offered,
    /// The last one that was reported, to be offered once it is active.
    reported: Option<Offered>,
    sending: Sending,
    /// Every record of keys of this core's shards that may be live.
    known_keys: VecDeque<KeysRecord>,
    keys_ahead: KeysAhead,
    pace: Pace,
    /// The last one did not fit. When the device is asked for space again.
    space_again: Option<u64>,
    /// The last one of which nothing is to be written. The control core may say so before this core is at its slot.
    called_off: Option<Slot>,
    /// The last one for which a flagged slot has waited (E18). That, too, may be said early.
    awaited: Option<Slot>,
}

/// What recovery left of checkpoints for one core.
#[cfg_attr(test, derive(Default))]
pub(crate) struct CheckpointsStart {
    /// By shard, the number of the oldest key that was live at the checkpoint.
    pub(crate) live: Vec<(ShardId, u64)>,
    offered: Offered,
    known_keys: VecDeque<KeysRecord>,
}

impl CheckpointsStart {
    pub(crate) fn new(owned: &[ShardId], recovered: &Recovered) -> CheckpointsStart {
        let parts = recovered.checkpoint.iter().flat_map(|checkpoint| &checkpoint.parts);
        let keys = recovered.keys.iter().filter(|keys| owned.contains(&keys.shard));
        let known_keys: VecDeque<KeysRecord> = keys.copied().collect();
        CheckpointsStart {
            live: parts.map(|part| (part.head.shard, part.head.keys_from)).collect(),
            offered: Offered::recovered(
                recovered.checkpoint.as_ref(),
                owned,
                &recovered.outcomes,
                known_keys.len(),
            ),
            known_keys,
        }
    }
}

/// A checkpoint that this core takes its part of, or takes over.
struct Taking {
    slot: Slot,
    time: StreamTime,
    /// By seat.
    parts: Vec<Part>,
    failed: Option<PartFailure>,
    space: Space,
    /// The log above this slot is kept.
    log_from: Slot,
    /// The outcome stream was asked to make everything through the slot durable.
    outcomes_asked: bool,
    /// It comes from a peer: then it stays here once it is reported, and this replica starts again.
    incoming: Option<Incoming>,
    reported: bool,
}

impl Taking {
    fn new(slot: Slot, time: StreamTime, parts: Vec<Part>, incoming: Option<Incoming>) -> Taking {
        // What a peer sends says only when it comes how much it is.
        let space = if incoming.is_some() { Space::Given } else { Space::Sought };
        Taking {
            slot,
            time,
            parts,
            failed: None,
            space,
            log_from: slot,
            outcomes_asked: false,
            incoming,
            reported: false,
        }
    }
}

impl Checkpoints {
    /// As recovery left it. `shards` are the core's, and so many keys are written ahead together, to the log of keys.
    pub(crate) fn new(
        start: CheckpointsStart,
        shards: &mut [Shard],
        keys_together: u64,
        keys: &Log,
    ) -> Checkpoints {
        let CheckpointsStart { live, mut offered, known_keys } = start;
        offered.add_runs(shards);
        Checkpoints {
            keys_ahead: KeysAhead::new(shards.len(), keys_together, keys),
            live,
            taking: None,
            outcomes_taken: OutcomesTaken::default(),
            given_up: None,
            may_resume: false,
            offered,
            reported: None,
            sending: Sending::default(),
            known_keys,
            pace: Pace::default(),
            space_again: None,
            called_off: None,
            awaited: None,
        }
    }

    /// The shards are to take their parts, one for each of `shards`. False if they cannot, and this core's part fails:
    /// a shard takes one checkpoint at a time.
    #[must_use]
    pub(crate) fn begin<T: Copy>(
        &mut self,
        slot: Slot,
        time: StreamTime,
        shards: &mut [Shard],
        storage: &mut Storage<T>,
    ) -> bool {
        let before = self.taking.as_ref().filter(|taking| !taking.reported).map(|taking| taking.slot);
        assert!(before.is_none(), "a checkpoint after slot {slot} beside the one after slot {before:?}");
        let entities = shards.iter().map(Shard::checkpoint_entities).sum();
        // A follower is a little behind the leader that has asked for it.
        let is_pressing = shards.iter().any(|shard| shard.store.replay_hundredths() >= 50);
        self.pace.begin(entities, LogUse::of(&storage.log), is_pressing);
        // Another log may have given some back since the last time.
        storage.parts.retry_space();
        storage.keys.retry_space();
        storage.shelves.iter_mut().for_each(|shelf| shelf.log.retry_space());
        let parts = match self.given_up {
            None => self.keys_ahead.begin_parts(shards, &mut storage.keys),
            Some(_) => shards.iter().map(|_| Part::default()).collect(),
        };
        let mut taking = Taking::new(slot, time, parts, None);
        taking.failed = self.given_up.map(|before| PartFailure {
            reason: format!("the one after slot {before}, which was given up, is not over"),
            sent_wrong: false,
            no_space: false,
        });
        if self.called_off == Some(slot) {
            taking.call_off();
        }
        self.taking = Some(taking);
        self.given_up.is_none()
    }

    /// A peer's is to be taken over, in place of the own one if there is one.
    fn begin_incoming<T: Copy>(
        &mut self,
        slot: Slot,
        time: StreamTime,
        from: ReplicaId,
        shards: usize,
        storage: &mut Storage<T>,
    ) {
        let own = self.taking.as_ref().filter(|taking| taking.incoming.is_none());
        self.given_up = self.given_up.or(own.map(|taking| taking.slot));
        storage.parts.retry_space();
        storage.keys.retry_space();
        storage.shelves.iter_mut().for_each(|shelf| shelf.log.retry_space());
        // What is missing comes beside what is stored. What of that is too old by then goes only when the checkpoint is
        // active, so the limit of the log must not be in the way.
        storage.outcomes.log.lift_limit();
        storage.outcomes.ends().for_each(|(shard, through)| self.outcomes_taken.know(shard, through));
        // What comes from the peer lies beside what was written here.
        self.keys_ahead.spoil();
        let is_sound = |before: &Taking| before.failed.as_ref().is_none_or(|failed| failed.no_space);
        let before = self.taking.take().filter(|before| before.incoming.is_some());
        self.may_resume = before.is_none();
        let parts = match before.filter(|before| before.slot <= slot && is_sound(before)) {
            Some(before) => before.parts.into_iter().map(Part::keys_alone).collect(),
            None => (0..shards).map(|_| Part::default()).collect(),
        };
        self.taking = Some(Taking::new(slot, time, parts, Some(Incoming::new(from, shards))));
    }

    /// Takes in what became durable and what was read back.
    pub(crate) fn take_in<T: Copy>(&mut self, shards: &mut [Shard], storage: &mut Storage<T>) {
        let Checkpoints { taking, sending, known_keys, keys_ahead, .. } = self;
        let Storage { parts, keys, retention, checkpoint_has_read, .. } = storage;
        while let Some(Durable { sequence, location, .. }) = parts.poll_durable() {
            let own = taking.iter_mut().flat_map(|taking| &mut taking.parts);
            own.for_each(|part| _ = part.handle_durable(false, sequence, location));
        }
        while let Some(Durable { sequence, entry, location, buffer, .. }) = keys.poll_durable() {
            keys.recycle(buffer);
            let assize_wal::Entry::Keys { shard, first, next } = entry else { continue };
            let record = KeysRecord { shard, first, next, incarnation: keys.incarnation(), location };
            retention.note_keys(&record);
            known_keys.push_back(record);
            let mut is_own: bool = keys_ahead.handle_durable(sequence, location);
            if let Some(Taking { parts, incoming, .. }) = taking {
                parts.iter_mut().for_each(|part| {
                    is_own |= part.handle_durable(true, sequence, location) && incoming.is_none()
                });
            }
            // A peer's keys count only with its whole checkpoint.
            if let Some(shard) = shards.iter_mut().find(|own| is_own && own.id() == shard) {
                shard.handle_keys_stored(KeysAt { first, next, place: place_of(keys.identity(), location) });
            }
        }
        while let Some((id, blocks)) = parts.poll_blocks() {
            sending.handle_blocks(id, blocks.ok(), parts);
        }
        for log in [parts, keys] {
            while let Some((id, read)) = log.poll_read() {
                if sending.handle_read(id, &read) {
                    continue;
                }
                let Some(taking) = taking else { continue };
                let Some(seat) = taking.parts.iter().position(|part| part.is_reading(id)) else { continue };
                *checkpoint_has_read = true;
                if let Err(fault) = taking.parts[seat].handle_read(id, read) {
                    if let Some(location) =
                        taking.parts[seat].first_keys().filter(|_| taking.incoming.is_none())
                    {
                        shards[seat].handle_keys_spoilt(place_of(log.identity(), location));
                    }
                    taking.failed.get_or_insert(fault.failure(taking.incoming.is_some()));
                }
            }
        }
    }

    /// Writes keys for the next checkpoint, unless one that is being taken, or was given up, comes first.
    fn write_keys_ahead(&mut self, shards: &mut [Shard], keys: &mut Log) {
        let Checkpoints { taking, keys_ahead, given_up, .. } = self;
        if taking.as_ref().is_some_and(|taking| taking.incoming.is_some()) {
            return;
        }
        let is_failing = given_up.is_some() || taking.as_ref().is_some_and(|taking| taking.failed.is_some());
        // The parts of a checkpoint that follows one that was given up have no keys.
        let parts = taking.as_mut().filter(|_| given_up.is_none()).map(|taking| &mut *taking.parts);
        keys_ahead.step(shards, parts, is_failing, keys);
    }

    /// What was taken was reported.
    fn end(&mut self) {
        match self.taking.take() {
            Some(Taking { parts, failed: None, .. }) => self.keys_ahead.end_parts(parts),
            Some(Taking { parts, failed: Some(failed), incoming: None, .. }) if failed.no_space => {
                self.keys_ahead.end_parts(parts);
            }
            _ => self.keys_ahead.spoil(),
        }
    }

    /// The steps of this turn. `busy`: events are under way.
    fn step_parts<T: Copy>(&mut self, shards: &mut [Shard], storage: &mut Storage<T>, busy: bool, now: u64) {
        let executed = shards.iter().map(|shard| shard.counters().events).sum();
        let Some(taking) = &self.taking else { return self.pace.rest(executed) };
        if taking.space != Space::Given && taking.failed.is_none() {
            return;
        }
        let reads = !shards.iter().any(Shard::is_taking_checkpoint);
        self.pace.note_replay(shards.iter().map(|shard| shard.store.replay_hundredths()).max().unwrap_or(0));
        let urgent: u64 = if self.is_urgent(shards) { pace::URGENT_STEPS } else { 0 };
        for _ in 0..self.pace.steps(executed, reads, busy, now).max(urgent) {
            if !self.step_part(shards, storage) {
                break;
            }
        }
    }

    /// The next flagged slot waits for the checkpoint after this one.
    pub(crate) fn handle_awaited(&mut self, slot: Slot) {
        self.awaited = Some(slot);
    }

    /// Whether a slot waits for the checkpoint that is being taken (G4, E18).
    fn is_urgent(&self, shards: &[Shard]) -> bool {
        shards.iter().any(Shard::waits_for_room)
            || self.taking.as_ref().is_some_and(|taking| self.awaited == Some(taking.slot))
    }

    /// One step of one of the shards' parts. True if there may be another one at once.
    fn step_part<T: Copy>(&mut self, shards: &mut [Shard], storage: &mut Storage<T>) -> bool {
        let Some(taking) = &mut self.taking else { return false };
        let failed = taking.failed.is_some();
        for (part, shard) in taking.parts.iter_mut().zip(shards) {
            match part.step(shard, taking.slot, failed, &mut storage.parts, &mut storage.keys) {
                Ok(Progress::Waits | Progress::Complete) => {}
                Ok(Progress::Moved) => return true,
                Err(fault) => {
                    taking.failed.get_or_insert(fault.failure(false));
                    return true;
                }
            }
        }
        false
    }

    /// One step of each shard that is not at the end of what was given up.
    fn step_given_up(&mut self, shards: &mut [Shard]) {
        let Some(slot) = self.given_up else { return };
        for shard in shards.iter_mut().filter(|shard| shard.has_reached_checkpoint()) {
            shard.give_up_checkpoint();
            let _nobody_wants_it = shard.checkpoint_step(CHECKPOINT_RECORD_BYTES_MIN, &mut Vec::new());
        }
        if shards.iter().all(|shard| shard.executed() >= slot && !shard.is_taking_checkpoint()) {
            self.given_up = None;
        }
    }

    /// When the next step is due, unless it waits for the disk.
    fn next_due<T: Copy>(&self, shards: &[Shard], storage: &Storage<T>) -> Option<u64> {
        if self.given_up.is_some() && shards.iter().any(Shard::has_reached_checkpoint) {
            return Some(0);
        }
        let taking = self.taking.as_ref().filter(|taking| taking.incoming.is_none())?;
        if taking.space != Space::Given && taking.failed.is_none() {
            return None;
        }
        let mut parts = taking.parts.iter().zip(shards);
        let failed = taking.failed.is_some();
        parts
            .any(|(part, shard)| part.is_due(shard, failed, &storage.parts, &storage.keys))
            .then(|| if self.is_urgent(shards) { 0 } else { self.pace.next_due() })
    }
}

impl Checkpoints {
    /// The steps of a checkpoint that this turn owes it, when there is nothing else to do. The shards' stripes are
    /// `published` through this slot; `busy`: events are under way.
    pub(crate) fn step<T: Copy>(
        &mut self,
        shards: &mut [Shard],
        storage: &mut Storage<T>,
        (published, busy): (Slot, bool),
        at: &Standing,
        out: &mut Outbox,
    ) {
        self.step_given_up(shards);
        if self.step_take_over(shards, storage, at, out) {
            return;
        }
        // Also on a core that has drained: another core's slots may wait for room in these shards (G4).
        self.write_keys_ahead(shards, &mut storage.keys);
        self.seek_space(shards, storage, at, out);
        self.step_parts(shards, storage, busy, at.now.monotonic_ns);
        // Once this start is over, the checkpoint before this one stays active.
        let Some(taking) = self.taking.as_mut().filter(|_| !at.drained) else { return };
        let finished = published >= taking.slot;
        if finished && !taking.outcomes_asked {
            taking.outcomes_asked = true;
            let oldest = oldest(taking.time, at.lifetimes.at(taking.time));
            storage.outcomes.forget_elsewhere(taking.slot, oldest);
            storage.outcomes.close_all();
        }
        let complete = taking.parts.iter().all(Part::is_over) || taking.failed.is_some();
        let shards_done = shards.iter().all(|shard| !shard.is_taking_checkpoint());
        // L6: only when the outcome stream is durable through the slot.
        let outcomes_settled = storage.outcomes.is_settled() || canary::armed(Canary::OutcomesNotAwaited);
        if finished && complete && shards_done && outcomes_settled {
            let report = self.report(shards, storage, at);
            self.keep_for_offer(storage.outcomes.index());
            self.end();
            out.send_control(at, ToControl::Checkpoint(report));
        }
    }

    /// When the next step is due: at once, or when the disk has done something.
    pub(crate) fn next_step<T: Copy>(
        &self,
        shards: &[Shard],
        storage: &Storage<T>,
        at: &Standing,
    ) -> Option<u64> {
        let due = self.next_due(shards, storage);
        let due = due.map(|due| due.max(at.now.monotonic_ns)).or(self.take_over_due(at));
        [due, self.space_again.filter(|_| self.taking.is_none())].into_iter().flatten().min()
    }

    /// A checkpoint is active.
    pub(crate) fn handle_active(&mut self, active: &ActiveCheckpoint, shards: &mut [Shard]) {
        for (index, shard) in shards.iter_mut().enumerate() {
            let head = active.heads.iter().find(|head| head.shard == shard.id());
            let head = head.unwrap_or_else(|| panic!("shard {} has no head", shard.id()));
            shard.handle_checkpoint_active(head);
            self.keys_ahead.forget(index, head.keys_next);
        }
        self.offer(active);
        self.live = active.heads.iter().map(|head| (head.shard, head.keys_from)).collect();
    }

    fn report<T: Copy>(&self, shards: &[Shard], storage: &Storage<T>, at: &Standing) -> CheckpointReport {
        let Checkpoints { live, taking, sending, .. } = self;
        let Storage { log: stripes, outcomes, parts, keys, retention, .. } = storage;
        let Some(taking) = taking else {
            panic!("core {} reports a checkpoint that it does not take", at.id)
        };
        let (slot, core, of_peer) = (taking.slot, at.id, taking.incoming.is_some());
        if let Some(failed) = &taking.failed {
            return CheckpointReport { slot, core, of_peer, part: Err(failed.clone()) };
        }
        let heads: Vec<PartHead> = taking.parts.iter().map(Part::head).collect();
        // Of other shards whose keys lie here the last active checkpoint told.
        let mut live: Vec<(ShardId, u64)> = live.clone();
        live.retain(|(shard, _)| heads.iter().all(|head| head.shard != *shard));
        live.extend(heads.iter().map(|head| (head.shard, head.keys_from)));
        let unnamed = storage.stripes.unnamed(stripes.identity().log);
        let oldest = match of_peer && at.list.is_some() {
            // The TTL may have changed in slots that this replica never saw, and the peer sent only what is needed.
            true => StreamTime(0),
            false => oldest(taking.time, at.lifetimes.at(taking.time)),
        };
        let cut = |log: &Log, wanted| {
            let durable = log.durable_segment();
            let sent =
                sending.first_of(log.identity().log).into_iter().chain(sending.first_of_runs(log.identity()));
            let sent = sent.min().unwrap_or(durable);
            log.cut(durable.min(Option::unwrap_or(wanted, durable)).min(sent))
        };
        // Somebody may read what is old: who was a duplicate before its key ran out.
        let outcomes_after = oldest.min(at.outcomes_held_after);
        let young = retention.first_of_outcomes(slot, outcomes_after);
        let first_read = young.into_iter().chain(outcomes.first_read()).min();
        let first_of_part = taking.parts.iter().filter_map(Part::first_segment).min();
        let mut cuts = Vec::from([
            cut(stripes, retention.first_of_stripes(taking.log_from, unnamed)),
            cut(&outcomes.log, first_read),
            cut(parts, first_of_part),
            cut(keys, retention.first_of_keys(&live)),
        ]);
        for ((shelf, shard), part) in storage.shelves.iter().zip(shards).zip(&taking.parts) {
            let listed = part.first_run_place().map(|place| shelf.log.identity().segment_of(place.offset));
            // After a take-over the replica starts again, without the runs that it had.
            let own = shelf.first_wanted(shard).filter(|_| !of_peer);
            let wanted = listed.into_iter().chain(own).min().filter(|_| !canary::armed(Canary::RunsGivenUp));
            // No release before version 7 knows this log, and until then nothing is written there.
            cuts.extend((shelf.log.durable_through() > 0).then(|| cut(&shelf.log, wanted)));
        }
        let needed = Needed {
            slot,
            log_from: taking.log_from,
            outcomes_after,
            live_keys: &live,
            stripes: &storage.stripes,
        };
        cuts.extend(storage.former.cuts(&needed, |log| sending.first_of(log)));
        CheckpointReport { slot, core, of_peer, part: Ok((heads, cuts)) }
    }
}

/// Keys that are live at this time are younger than this.
fn oldest(time: StreamTime, ttl_ns: u64) -> StreamTime {
    StreamTime(time.0.saturating_sub(ttl_ns))
}
