//! All that a core has on disk: its logs, the index of what lies in them, and the space that is free. This part never
//! knows who leads or what an event says.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Storage`]: the logs, on one device |
//! | `logs.rs` | which logs a core has, and which core a log belongs to |
//! | `stripes.rs` | the stripes that this core holds |
//! | `missing_stripes.rs` | stripes that it lacks, and whom it asks for them |
//! | `peers_stripes.rs` | which stripes are taken from peers, and which are given to them |
//! | `accept_records.rs` | accept records, read back for a peer that lacks their slots |
//! | `read_back.rs` | records of the log of stripes that are read back, and what for |
//! | `outcome_stream.rs` | the published outcomes |
//! | `fresh.rs` | the newest of them, for readers |
//! | `shelf.rs` | each shard's runs of entities, and its reads |
//! | `space.rs` | how much the logs can still take |
//! | `disk_full.rs` | what follows when they can take no more |
//! | `scrubber.rs` | the search for damage where nobody reads |
//! | `retention.rs` | which segments are still wanted |
//! | `former.rs` | the logs of cores that an earlier start had |

mod accept_records;
mod disk_full;
mod former;
mod fresh;
mod logs;
mod missing_stripes;
mod outcome_stream;
mod peers_stripes;
mod read_back;
mod retention;
mod scrubber;
mod shelf;
mod space;
mod stripes;

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wal::{
    BlockBuffer, Completion, Durable, Entry, Log, LogFailure, Mark, Operation, RecordLocation, SegmentId,
};
use assize_wire::{Ballot, EngineVersion, LogId, ReplicaId, Slot, StripeId};

use crate::messages::ActiveCheckpoint;
use crate::outbox::Outbox;
use crate::output::Output;
use crate::standing::Standing;

use accept_records::AcceptRecords;
use disk_full::FullAlarm;
pub(crate) use former::{FormerLogs, Needed};
pub use fresh::Fresh;
pub use logs::{CoreLogs, LogIds};
pub(crate) use outcome_stream::{Found, OutcomeStream};
pub(crate) use read_back::ReadFor;
use read_back::Reading;
pub(crate) use retention::Retention;
use scrubber::Scrubber;
pub(crate) use shelf::{Shelf, ShelfFault, run_id_floor};
pub use shelf::{location_of, place_of};
pub use space::segments_ahead_min;
pub(crate) use space::{Promised, Room, stripe_events_max};
pub(crate) use stripes::Stripes;

/// Something that is durable in the log of stripes.
pub(crate) enum Stored {
    /// A stripe.
    Stripe {
        id: StripeId,
        buffer: Arc<BlockBuffer>,
        /// Peers that wait for it.
        asked_by: Vec<ReplicaId>,
        /// A chosen slot names it: its record had decayed, and was written again.
        repaired: bool,
    },
    /// The accept record of a slot.
    Accept(Slot, Ballot),
}

/// What one core has on disk. `T` is what becomes of an outcome that is looked up.
pub(crate) struct Storage<T> {
    /// Stripes and accept records.
    pub(crate) log: Log,
    pub(crate) outcomes: OutcomeStream<T>,
    /// Entities and heads of checkpoints.
    pub(crate) parts: Log,
    /// Keys of checkpoints.
    pub(crate) keys: Log,
    /// By seat.
    pub(crate) shelves: Vec<Shelf>,
    pub(crate) stripes: Stripes,
    pub(crate) retention: Retention,
    pub(crate) former: FormerLogs,
    /// What the logs can still take.
    pub(crate) room: Room,
    pub(crate) scrubber: Scrubber,
    accepts: AcceptRecords,
    reading: Reading,
    /// When the log last had something appended, until it was given its idle mark.
    pub(crate) log_busy_since: Option<u64>,
    /// Since when stripes wait for accept records to be written with.
    gathering_since: Option<u64>,
    /// When the control core was last told that this one has no room.
    short_told: u64,
    full_alarm: Option<FullAlarm>,
    /// A log of keys or runs for whose next segment a shard waits in vain (G4).
    pub(crate) holds_slots_back: Option<LogId>,
    /// A checkpoint has read a record back since the shards last looked. Their reads may wait behind such ones (E15).
    pub(crate) checkpoint_has_read: bool,
}

impl<T: Copy> Storage<T> {
    /// As recovery left it.
    pub(crate) fn new(
        (log, parts, keys, runs): (Log, Log, Log, Vec<Log>),
        outcomes: OutcomeStream<T>,
        stripes: Stripes,
        retention: Retention,
        room: Room,
        accepts: BTreeMap<Slot, RecordLocation>,
    ) -> Storage<T> {
        let mut storage = Storage {
            log,
            outcomes,
            parts,
            keys,
            shelves: runs.into_iter().map(Shelf::new).collect(),
            stripes,
            retention,
            former: FormerLogs::default(),
            room,
            accepts: AcceptRecords::new(accepts),
            scrubber: Scrubber::default(),
            reading: Reading::default(),
            log_busy_since: None,
            gathering_since: None,
            short_told: 0,
            full_alarm: None,
            holds_slots_back: None,
            checkpoint_has_read: false,
        };
        // A stripe is fetched again by its hash.
        storage.logs_mut().skip(1).for_each(Log::await_repairs);
        storage
    }

    /// The core's own logs, in the order of their ids.
    pub(crate) fn logs(&self) -> [&Log; 4] {
        [&self.log, &self.outcomes.log, &self.parts, &self.keys]
    }

    /// Those, and the logs of runs.
    pub(crate) fn all_logs(&self) -> impl Iterator<Item = &Log> {
        self.logs().into_iter().chain(self.shelves.iter().map(|shelf| &shelf.log))
    }

    pub(crate) fn logs_mut(&mut self) -> impl Iterator<Item = &mut Log> {
        let own = [&mut self.log, &mut self.outcomes.log, &mut self.parts, &mut self.keys];
        own.into_iter().chain(self.shelves.iter_mut().map(|shelf| &mut shelf.log))
    }

    /// A log of this core.
    pub(crate) fn log_mut(&mut self, id: LogId) -> Option<&mut Log> {
        self.logs_mut().find(|log| log.identity().log == id)
    }

    /// Has a record looked at, if it lies in a log of this core.
    pub(crate) fn suspect(&mut self, record: RecordLocation) {
        if self.log_mut(record.log).is_some() {
            self.scrubber.suspects.extend([record]);
        }
    }

    /// See [`Log::leave`]. It takes no room that is promised.
    pub(crate) fn leave(&mut self, log: LogId, segment: SegmentId) -> bool {
        let spare_bytes = match log == self.outcomes.log.identity().log {
            true => self.room.outcomes_spare(&self.outcomes.log, self.outcomes.open_bytes()),
            false => u64::MAX,
        };
        let has_left = self.log_mut(log).is_none_or(|log| log.leave(segment, spare_bytes));
        self.measure_room();
        has_left
    }

    /// The same for the log of stripes.
    pub(crate) fn leave_stripes(&mut self, segment: SegmentId, promised: Promised) {
        self.measure_room();
        self.log.demand_ahead();
        self.log.leave(segment, self.room.log_spare(promised));
        self.measure_room();
    }

    /// A step of the scrubber, over all logs but that of stripes.
    pub(crate) fn scrub(&mut self, at: &Standing) {
        let own = [&mut self.outcomes.log, &mut self.parts, &mut self.keys];
        self.scrubber.step(own.into_iter().chain(self.shelves.iter_mut().map(|shelf| &mut shelf.log)), at);
    }

    /// The device completed an operation of one of the logs.
    ///
    /// # Errors
    /// [`LogFailure`]: the replica must stop at once (L3).
    pub(crate) fn handle_completion(&mut self, completion: Completion) -> Result<(), LogFailure> {
        let of = completion.id.log;
        let log = self.logs_mut().find(|log| log.identity().log == of);
        log.unwrap_or_else(|| panic!("a completion of log {of}, which is another core's"))
            .handle_completion(completion)
    }

    /// What the logs want done next. On a core that `follows` the Docket's leader a stripe waits for the accept record
    /// that names it, which the leader sends right behind it: one write and one flush instead of two.
    pub(crate) fn poll_operation(&mut self, follows: bool, now: u64) -> Option<Operation> {
        let gathers = if follows && self.log.has_only_stripes() {
            now < *self.gathering_since.get_or_insert(now) + GATHERING_NS
        } else {
            self.gathering_since = None;
            false
        };
        self.logs_mut().skip(usize::from(gathers)).find_map(Log::poll_operation)
    }

    /// When a stripe that waits for its accept record now has waited long enough.
    pub(crate) fn gathered_at(&self, now: u64) -> Option<u64> {
        self.gathering_since.map(|since| since + GATHERING_NS).filter(|at| *at > now)
    }

    /// Every record of every log says how far this replica has accepted (L5).
    pub(crate) fn mark(&mut self, mark: Mark) {
        self.logs_mut().for_each(|log| log.handle_mark(mark));
    }

    /// What became durable in the log of stripes.
    pub(crate) fn poll_stored(&mut self) -> Option<Stored> {
        while let Some(Durable { entry, buffer, location, .. }) = self.log.poll_durable() {
            match entry {
                Entry::Stripe(id) => {
                    let asked_by = self.stripes.handle_durable(id, Arc::clone(&buffer), location);
                    // A chosen slot's stripes were durable before it was chosen (P2): this one had decayed since.
                    let repaired = self.stripes.get(id).is_some_and(|stripe| stripe.slot.is_some());
                    return Some(Stored::Stripe { id, buffer, asked_by, repaired });
                }
                Entry::Accept { slot, ballot, .. } => {
                    self.note_accept(slot, location);
                    return Some(Stored::Accept(slot, ballot));
                }
                Entry::Idle | Entry::Start => {}
                _ => panic!("a {} in the log of stripes", entry.kind()),
            }
        }
        None
    }

    /// Appends the contents of finished segments (G20), where that takes no room that is promised.
    pub(crate) fn append_contents(&mut self, engine: EngineVersion, at: &Standing) {
        // An older program would take them for a torn tail (V4).
        if !engine.has_contents() {
            return;
        }
        if engine.encloses_stripes() {
            self.logs_mut().for_each(Log::use_version_8);
        }
        // What a single replica replays was promised its room by an earlier start.
        let spare_bytes: u64 = match at.members.is_alone() && !at.told_serving {
            true => 0,
            false => self.room.outcomes_spare(&self.outcomes.log, self.outcomes.open_bytes()),
        };
        let outcomes: LogId = self.outcomes.log.identity().log;
        for log in self.logs_mut() {
            log.append_contents(if log.identity().log == outcomes { spare_bytes } else { u64::MAX });
        }
    }

    /// The logs as they are after what was appended.
    pub(crate) fn measure_room(&mut self) {
        let Storage { room, log, outcomes, .. } = self;
        room.measure(log, &outcomes.log, outcomes.open_bytes());
        if room.take_unready() {
            log.demand_ahead();
        }
        room.extend_outcomes(&mut outcomes.log);
        if room.take_outcomes_missed() {
            outcomes.hurry();
        }
    }

    /// A checkpoint is active: what it makes superfluous is given up.
    pub(crate) fn release(&mut self, active: &ActiveCheckpoint, out: &mut Outbox) {
        let cuts = &active.cuts;
        self.former.release(cuts, out);
        for log in self.logs_mut() {
            if let Some(cut) = cuts.iter().find(|cut| cut.log == log.identity().log) {
                log.release(cut);
            }
        }
        self.shrink_parts(out);
        self.outcomes.forget_released();
        let (stripes, outcomes) = (self.log.first_segment(), self.outcomes.log.first_segment());
        self.retention.forget(stripes, outcomes, self.keys.first_segment());
        self.stripes.handle_checkpoint(active.log_from);
        self.accepts.handle_checkpoint(active.log_from);
    }

    /// A restore or a take-over may store all entities as parts. Beside runs the later parts are small, so that room
    /// goes back to the disk (G35).
    fn shrink_parts(&mut self, out: &mut Outbox) {
        let log = self.parts.identity().log;
        let surplus = core::iter::from_fn(|| self.parts.poll_surplus());
        let discarded: Vec<(LogId, SegmentId)> = surplus.map(|segment| (log, segment)).collect();
        if !discarded.is_empty() {
            out.tell(Output::Purged { discarded, through: None });
        }
    }

    /// A log for which the device had no space when it was last asked.
    fn full_log(&self) -> Option<LogId> {
        let full = [&self.log, &self.outcomes.log].into_iter().find(|log| log.has_no_space());
        full.map(|log| log.identity().log).or(self.holds_slots_back)
    }

    /// Panics when a promise of a log, or of the index, is broken.
    pub(crate) fn check_invariants(&self) {
        self.all_logs().for_each(Log::check_invariants);
        self.stripes.check_invariants();
    }
}

/// How long a stripe waits for its accept record, in nanoseconds: the record may be lost, or for another log.
const GATHERING_NS: u64 = 1_000_000;
