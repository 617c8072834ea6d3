//! A shard's part of a **checkpoint** (L6, X5, W5): its state after every stripe up to one slot, given out in small
//! steps while stripes above that slot go on, and taken up again at a start.
//!
//! It begins in the middle of the slot's way through the shard, each component at the moment when what the slot and
//! those below it did can still be told from what comes after:
//! 1. the slot's stripe is *examined*: the Warden's keys up to here belong to the part;
//! 2. its *turns* are open: an entity that a later turn acquires keeps its pre-image;
//! 3. the slot is *finished*: everything is back, room and counts are those after the slot, and steps may be taken.
//!
//! A shard that has turned to runs writes only what has changed, and lists its runs behind its head (`lsm/`).
//!
//! It never does I/O, and it does not know whether what it gave out became durable until it is told.

mod deal;
mod restore;

pub use deal::{Dealer, Dealing};
pub use restore::{RestoreError, ShardRestore, StoredRun};

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_lanes::PieceHasher;
use assize_wire::checkpoint::{ENTITY_HEAD_BYTES, PART_HEAD_BYTES, PartHead, SAVED_KEY_BYTES, SumDigest};
use assize_wire::{Hash, LogicVersions, ShardId, Slot, StreamTime};

use crate::limits::{
    CHECKPOINT_RECORD_BYTES_MIN, CHECKPOINT_STEP_ENTITIES, CHECKPOINT_STEP_KEYS,
    CHECKPOINT_STEP_PRE_IMAGE_BYTES, WINDOW_SLOTS_MAX,
};
use crate::lsm::disk::Damage;
use crate::lsm::export::{Export, Waits};
use crate::lsm::runs::{PartRuns, Row, Total, sum_of};
use crate::warden::{KeyNumbers, SavedKeys};
use crate::{Budget, Grain, Shard};

/// One record of a part, its payload given apart. In this order: keys, entities, the head.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartRecord {
    /// The keys `first .. next`.
    Keys {
        /// Number of the first.
        first: u64,
        /// Number of the one after the last.
        next: u64,
    },
    /// Some entities.
    Entities {
        /// Counts the part's records of entities, from 0.
        number: u64,
    },
    /// The head: the part is complete.
    Head {
        /// The head.
        head: PartHead,
        /// How many records of entities there are.
        records: u64,
    },
}

/// What a step of a checkpoint came to.
#[must_use = "a part without one of its records is not whole"]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckpointStep {
    /// There is nothing to do: no checkpoint is being taken, its slot is not finished here, or it waits for the disk.
    Idle,
    /// It looked at records and found nothing to write. There is more to do.
    Walked,
    /// A record's payload was appended.
    Record(PartRecord),
}

/// A part that is being taken.
#[derive(Debug)]
pub(crate) struct Taking {
    slot: Slot,
    /// Of its keys.
    keys: KeyNumbers,
    /// What evaluates the slot after it.
    logic: LogicVersions,
    /// The engine's own entities after its slot that are still to be written, and how many there are in all.
    of_engine: VecDeque<Vec<u8>>,
    engine_count: u64,
    /// Whether the failed events are among them.
    has_failed_events: bool,
    /// Room in the slots above and the number of entities, once the slot is finished.
    finished: Option<(u8, u64)>,
    records: u64,
    entities: u64,
    entities_digest: SumDigest,
    keys_digest: PieceHasher,
    /// Its last step waited for the disk.
    pub(crate) waits: bool,
    /// Nobody wants it: its steps only bring the shard to its end.
    is_given_up: bool,
    /// It is to stand where none of the shard's runs are, so it has all entities.
    export: Option<Export>,
}

/// What a shard's entities come to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateDigest {
    /// Whose.
    pub shard: ShardId,
    /// After which slot.
    pub slot: Slot,
    /// How many entities exist.
    pub entities: u64,
    /// The sum of their hashes.
    pub digest: SumDigest,
}

impl StateDigest {
    /// What the entities of all shards of a replica come to, and the slot through which each of them executed: the same
    /// on all replicas that executed the same slots. Nothing of no shards.
    #[must_use]
    pub fn of_all(digests: &[StateDigest]) -> Option<(Slot, Hash)> {
        let mut digests = digests.to_vec();
        digests.sort_by_key(|digest| digest.shard);
        let slot = digests.iter().map(|digest| digest.slot).min()?;
        let mut bytes = Vec::new();
        for digest in &digests {
            bytes.extend_from_slice(&digest.shard.0.to_le_bytes());
            bytes.extend_from_slice(&digest.entities.to_le_bytes());
            bytes.extend_from_slice(&digest.digest.to_bytes());
        }
        Some((slot, Hash::of(&bytes)))
    }
}

/// What the records of a part come to at most: their payloads together, and how many there are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartSize {
    /// Of entities, and the head.
    pub entities: (u64, u64),
    /// Of the keys that are not written yet.
    pub keys: (u64, u64),
}

impl Shard {
    /// What the records of a part would come to that is taken now, each with at most `bytes_max` bytes. What events
    /// change meanwhile is not in it.
    #[must_use]
    pub fn part_size(&self, bytes_max: usize) -> PartSize {
        let entity_bytes = self.store.row_bytes;
        let together = CHECKPOINT_STEP_ENTITIES.min((bytes_max / entity_bytes) as u32);
        let bytes = self.store.entities.present() * ENTITY_HEAD_BYTES as u64
            + self.store.entities.state_bytes()
            + self.store.entities.overflow.bytes / 128;
        // Each step of the walk gives a record, and so do the pre-images that are kept together.
        let walked = u64::from(self.store.entities.fresh_records().div_ceil(together));
        let (bytes, walked) = if self.store.has_runs() { (0, 0) } else { (bytes, walked) };
        let pre_images = bytes / CHECKPOINT_STEP_PRE_IMAGE_BYTES as u64 + 1;
        let keys = self.warden.unwritten();
        let keys_together = CHECKPOINT_STEP_KEYS.min((bytes_max / SAVED_KEY_BYTES) as u64);
        let sources = self.sources.len() + usize::from(self.parameters.entity_capacity.is_some());
        let of_engine = sources * SOURCE_BYTES_MAX + self.failed.saved_bytes_max();
        let bytes = bytes + of_engine as u64;
        let walked = walked + of_engine.div_ceil(ENGINE_RECORD_BYTES) as u64;
        PartSize {
            entities: (bytes + PART_HEAD_BYTES as u64, walked + pre_images + 1),
            keys: (keys * SAVED_KEY_BYTES as u64, keys.div_ceil(keys_together)),
        }
    }

    /// The next step of a checkpoint's part, which may append a record's payload of at most `bytes_max` bytes to `out`.
    ///
    /// # Panics
    /// When `bytes_max` is below [`CHECKPOINT_RECORD_BYTES_MIN`].
    pub fn checkpoint_step(&mut self, bytes_max: usize, out: &mut Vec<u8>) -> CheckpointStep {
        assert!(bytes_max >= CHECKPOINT_RECORD_BYTES_MIN, "records of {bytes_max} bytes are too small");
        let Some(mut taking) = self.taking.take_if(|taking| taking.finished.is_some()) else {
            return CheckpointStep::Idle;
        };
        let step = self
            .step_keys(&mut taking, bytes_max, out)
            .or_else(|| self.step_entities(&mut taking, bytes_max, out));
        let step: CheckpointStep = match step {
            Some(step) => {
                taking.waits = step == CheckpointStep::Idle;
                self.taking = Some(taking);
                step
            }
            None => self.end_taking(taking, out),
        };
        // A slot may have waited for what this step has taken.
        if step != CheckpointStep::Idle {
            self.wake();
        }
        step
    }

    /// Nobody wants the checkpoint that is being taken. Its remaining steps give out nothing.
    pub fn give_up_checkpoint(&mut self) {
        if let Some(taking) =
            self.taking.as_mut().filter(|taking| taking.finished.is_some() && !taking.is_given_up)
        {
            (taking.is_given_up, taking.waits) = (true, false);
            self.warden.end_saving(&mut self.store.disk);
            self.store.entities.give_up_saving();
        }
    }

    /// Nothing once the keys are written and digested.
    fn step_keys(
        &mut self,
        taking: &mut Taking,
        bytes_max: usize,
        out: &mut Vec<u8>,
    ) -> Option<CheckpointStep> {
        let keys = CHECKPOINT_STEP_KEYS.min((bytes_max / SAVED_KEY_BYTES) as u64);
        if self.warden.wants_keys() {
            let saved: Option<SavedKeys> = self.warden.write_rest(keys, out, &mut self.store.disk);
            let record = |SavedKeys { first, next }| CheckpointStep::Record(PartRecord::Keys { first, next });
            return Some(saved.map_or(CheckpointStep::Idle, record));
        }
        match self.warden.digest_next(keys, &mut taking.keys_digest, &mut self.store.disk) {
            None => Some(CheckpointStep::Idle),
            Some(more) => more.then_some(CheckpointStep::Walked),
        }
    }

    /// Nothing once the entities are given out, or lie in runs.
    fn step_entities(
        &mut self,
        taking: &mut Taking,
        bytes_max: usize,
        out: &mut Vec<u8>,
    ) -> Option<CheckpointStep> {
        let from = out.len();
        let entity_bytes = self.store.row_bytes;
        let entities = CHECKPOINT_STEP_ENTITIES.min((bytes_max / entity_bytes) as u32);
        let mut of_engine = 0;
        while let Some(entity) = taking.of_engine.pop_front_if(|_| out.len() - from < ENGINE_RECORD_BYTES) {
            out.extend_from_slice(&entity);
            of_engine += 1;
        }
        let saved: u64 = match of_engine {
            0 if self.store.has_runs() => {
                match self.store.step_rows(taking.is_given_up, taking.export.as_mut(), bytes_max, out)? {
                    Ok(saved) => saved,
                    Err(Waits) => return Some(CheckpointStep::Idle),
                }
            }
            0 => self.store.entities.save_next(entities, out)?,
            saved => saved,
        };
        if saved == 0 || taking.is_given_up {
            out.truncate(from);
            return Some(CheckpointStep::Walked);
        }
        taking.entities += saved;
        taking.records += 1;
        add_entities(&mut taking.entities_digest, &out[from..]);
        Some(CheckpointStep::Record(PartRecord::Entities { number: taking.records - 1 }))
    }

    /// Appends the head, and the list of the runs if the part has any.
    fn end_taking(&mut self, mut taking: Taking, out: &mut Vec<u8>) -> CheckpointStep {
        let sum: SumDigest = self.store.entities.end_saving();
        let Some((rooms, count)) = taking.finished.filter(|_| !taking.is_given_up) else {
            return CheckpointStep::Walked;
        };
        let mut list: Vec<u8> = Vec::new();
        self.store.listed = None;
        if self.store.has_runs() {
            let total = Total { count: count - taking.engine_count, sum };
            if let Some(export) = taking.export {
                if export.total != total {
                    self.store.disk.damage.get_or_insert(Damage::Sum);
                }
            } else {
                self.store.listed =
                    Some(self.store.entities.runs.list(total, &mut list, &mut self.store.disk));
                taking.entities_digest.join(sum);
            }
        } else {
            let (slot, given) = (taking.slot, taking.entities);
            assert!(given == count, "{given} entities were given out after slot {slot}, there were {count}");
        }
        let KeyNumbers { live: keys_from, next: keys_next, digested_from: keys_digested_from } = taking.keys;
        let head = PartHead {
            slot: taking.slot,
            shard: self.rules.shard,
            rooms,
            entities: count,
            keys_from,
            keys_next,
            keys_digested_from,
            entities_digest: taking.entities_digest,
            keys_digest: Hash(taking.keys_digest.hash()),
            logic: taking.logic,
        }
        .with_keys_sum(self.warden.saved_sum());
        out.extend_from_slice(&head.encode());
        out.extend_from_slice(&list);
        CheckpointStep::Record(PartRecord::Head { head, records: taking.records })
    }

    /// How many entities a checkpoint looks at.
    #[must_use]
    pub fn checkpoint_entities(&self) -> u64 {
        if self.store.has_runs() {
            self.store.entities.changed_records().into()
        } else {
            self.store.entities.present()
        }
    }

    /// How many keys the next checkpoint wants that were not given out yet.
    #[must_use]
    pub fn unwritten_keys(&self) -> u64 {
        self.warden.unwritten()
    }

    /// Appends the next `count` keys to `out` that the next checkpoint wants, so that it has little to write: nothing
    /// while there are fewer, or while a checkpoint has not got all of its own. Whoever takes them writes them, or says
    /// so with [`Shard::write_keys_again`].
    pub fn write_keys_ahead(&mut self, count: u64, out: &mut Vec<u8>) -> Option<SavedKeys> {
        self.warden.write_ahead(count, out, &mut self.store.disk).inspect(|_| self.effort.keys += count)
    }

    /// What was given out of the keys from this number on, since the last active checkpoint, is not to be relied on: it
    /// is given out again.
    ///
    /// # Panics
    /// While a checkpoint is being taken.
    pub fn write_keys_again(&mut self, from: u64) {
        self.warden.write_again(from);
    }

    /// The digest of every entity's state as it is now: the same on all replicas that executed the same slots, wherever
    /// they keep them. It takes time with the number of changed records.
    #[must_use]
    pub fn state_digest(&self) -> StateDigest {
        let (shard, slot) = (self.rules.shard, self.executed());
        if let Some(intake) = &self.store.intake {
            return StateDigest {
                shard,
                slot,
                entities: self.window.entities_executed,
                digest: intake.expected.sum,
            };
        }
        let entities = &self.store.entities;
        let mut digest: SumDigest = entities.sum_of_unchanged();
        digest.join(entities.sum_of_records(entities.iter().filter(|at| entities.is_changed(*at))));
        add_entities(&mut digest, &self.engine_entities().concat());
        StateDigest { shard, slot, entities: self.store.entities.present(), digest }
    }

    /// The same digest without the failed events. Those have positions, which depend on how the log was cut into slots.
    #[must_use]
    pub fn digest_without_failed_events(&self) -> StateDigest {
        let mut state = self.state_digest();
        self.failed.saved().for_each(|saved| state.digest.remove(SumDigest::of(&saved)));
        state
    }

    /// [`Shard::state_digest`] without the parameters. Its sum over all shards does not depend on their number.
    #[must_use]
    pub fn portable_digest(&self) -> SumDigest {
        let mut digest: SumDigest = self.state_digest().digest;
        self.parameters.saved(&self.warden).inspect(|saved| digest.remove(SumDigest::of(saved)));
        digest
    }

    /// Whether a checkpoint's part is being taken.
    #[must_use]
    pub fn is_taking_checkpoint(&self) -> bool {
        self.taking.is_some()
    }

    /// Whether a step of a checkpoint has something to do now.
    #[must_use]
    pub fn is_checkpoint_due(&self) -> bool {
        self.taking.as_ref().is_some_and(|taking| taking.finished.is_some() && !taking.waits)
    }

    /// Whether the slot of the checkpoint that is being taken is finished here.
    #[must_use]
    pub fn has_reached_checkpoint(&self) -> bool {
        self.taking.as_ref().is_some_and(|taking| taking.finished.is_some())
    }

    /// The checkpoint with this part is active: its keys need not be written again.
    pub fn handle_checkpoint_active(&mut self, head: &PartHead) {
        assert_eq!(head.shard, self.rules.shard, "the part of another shard");
        self.warden.confirm_saved(head.keys_from, head.keys_next);
    }

    /// Begins a checkpoint of all that this shard has after the slot that was executed last, at that slot's stream
    /// time; while no slot is under way. Keys that an earlier checkpoint has are written again: it is for a place where
    /// there is no earlier one. False while it waits for the disk: then it is to be called again.
    #[must_use]
    pub fn begin_whole_checkpoint(&mut self, time: StreamTime) -> bool {
        let slot = self.executed();
        assert!(!self.has_slots_under_way(), "a checkpoint of all after slot {slot} with others under way");
        if self.store.intake.is_some() || !self.warden.expire_cold(time, &mut self.store.disk) {
            return false;
        }
        let keys = self.warden.begin_saving_all(time);
        self.begin_taking(slot, keys);
        self.checkpoint_turned(slot);
        self.checkpoint_finished(slot);
        self.taking.iter_mut().for_each(|taking| taking.export = Some(Export::new()));
        true
    }

    /// Whether it turns to runs if it starts from a whole part with this head. The modules of that part may not be
    /// loaded yet, so it expects that they reach (G28).
    fn is_outgrown_by(&self, head: &PartHead) -> bool {
        let budget = &self.store.budget;
        let has_modules =
            self.rules.domains.meets_modules(&head.logic) && budget.entities < Budget::ALL.entities;
        let whole_max = if has_modules { budget.grain.whole_entities } else { u32::MAX };
        head.logic.engine().has_runs() && head.entities > self.store.entities.turns_at().min(whole_max).into()
    }

    /// A peer is about to send the rows of this part in order. Returns their runs, unless the rows fit memory (G42).
    pub fn runs_for(&mut self, head: &PartHead) -> Option<PartRuns> {
        let needs_runs = self.is_outgrown_by(head) && self.store.entities.runs.now().has_agreed_order();
        needs_runs.then(|| self.store.entities.runs.begin_part(head.entities, 1, head.logic.engine()))
    }

    /// Whether its entities lie in runs, and would do so under any other budget (G28).
    #[must_use]
    pub fn always_needs_runs(&self) -> bool {
        self.store.has_runs() && self.store.entities.present() > self.store.entities.cache.whole_max.into()
    }

    /// Its next whole checkpoint gives its entities in the order of their hashes. Only for a shard that runs no more
    /// slots, under version 7 or later.
    pub fn order_entities(&mut self) {
        assert!(self.logic.engine().has_runs() && self.taking.is_none(), "G42: it cannot have runs");
        if !self.store.has_runs() {
            self.turn_to_runs();
        }
    }

    /// The runs of a new replica's part, with ids above `id_floor`, for a log with such segments. It gets so many rows
    /// at most, from so many such shards (G42).
    #[must_use]
    pub fn runs_of_ordered(&self, id_floor: u64, segment_bytes: u64, rows_max: u64, shards: u16) -> PartRuns {
        let runs = &self.store.entities.runs;
        let mut new = runs.new;
        new.last_id = id_floor;
        new.grain.record_pages = Grain::record_pages_max(segment_bytes);
        new.engine = self.logic.engine();
        PartRuns::new(runs.now().order, new, rows_max, shards)
    }

    /// The slot of a checkpoint was examined, and none above it.
    pub(crate) fn checkpoint_examined(&mut self, slot: Slot, time: StreamTime) {
        let keys = self.warden.begin_saving(time);
        self.begin_taking(slot, keys);
    }

    /// What a checkpoint stores beside the domains' entities.
    fn engine_entities(&self) -> Vec<Vec<u8>> {
        self.examined_entities().chain(self.failed.saved()).collect()
    }

    /// Those of them that change while a slot is examined.
    fn examined_entities(&self) -> impl Iterator<Item = Vec<u8>> {
        self.sources.saved().into_iter().chain(self.parameters.saved(&self.warden))
    }

    /// All own stripes below this slot are composed, and no other. A checkpoint of such a slot takes the failed events.
    pub(crate) fn save_failed_events_before(&mut self, slot: Slot) {
        if let Some(taking) = self.taking.as_mut().filter(|it| it.slot < slot && !it.has_failed_events) {
            taking.of_engine.extend(self.failed.saved());
            taking.engine_count = taking.of_engine.len() as u64;
            taking.has_failed_events = true;
        }
    }

    fn begin_taking(&mut self, slot: Slot, keys: KeyNumbers) {
        assert!(self.taking.is_none(), "a checkpoint of slot {slot} within another one");
        self.taking = Some(Taking {
            slot,
            keys,
            logic: self.logic,
            of_engine: self.examined_entities().collect(),
            engine_count: 0,
            has_failed_events: false,
            finished: None,
            records: 0,
            entities: 0,
            entities_digest: SumDigest::EMPTY,
            keys_digest: PieceHasher::default(),
            waits: false,
            is_given_up: false,
            export: None,
        });
        self.store.note_checkpoint();
    }

    /// A flagged slot was examined, and none above it: see [`crate::warden::Warden::note_flagged`].
    pub(crate) fn flagged_examined(&mut self) {
        self.warden.note_flagged();
    }

    /// All turns of a slot are open, and none of a slot above it.
    pub(crate) fn checkpoint_turned(&mut self, slot: Slot) {
        if self.taking.as_ref().is_some_and(|taking| taking.slot == slot) {
            self.store.entities.begin_saving(slot);
        }
    }

    /// A slot is finished, and none above it.
    pub(crate) fn checkpoint_finished(&mut self, slot: Slot) {
        self.save_failed_events_before(slot.next());
        let (rooms, count) = (self.rooms_above(slot), self.window.entities_executed);
        if let Some(taking) = self.taking.as_mut().filter(|taking| taking.slot == slot) {
            taking.finished = Some((rooms, count + taking.engine_count));
        }
    }

    /// Bit n: there is room for new entities in the n-th slot above a finished one (D5).
    fn rooms_above(&self, slot: Slot) -> u8 {
        let room = |above: u64| self.window.room[((slot.0 + 1 + above) % WINDOW_SLOTS_MAX) as usize];
        (0..WINDOW_SLOTS_MAX).fold(0, |rooms, above| rooms | u8::from(room(above)) << above)
    }
}

/// Adds encoded entities to a digest.
pub(crate) fn add_entities(digest: &mut SumDigest, encoded: &[u8]) {
    digest.join(sum_of(Row::all_in(encoded)));
}

const SOURCE_BYTES_MAX: usize = ENTITY_HEAD_BYTES + assize_wire::limits::ENTITY_STATE_BYTES_MAX;

/// A record of the engine's own entities ends with the one that brings it to so many bytes.
const ENGINE_RECORD_BYTES: usize = CHECKPOINT_STEP_PRE_IMAGE_BYTES;

const _: () = assert!(WINDOW_SLOTS_MAX == 8, "a head has one bit for each slot of the window");
