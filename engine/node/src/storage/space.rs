//! How much of its logs a core may still promise. What is admitted is surely written later: its stripe, the accept
//! records of the slots on the way there, and its outcomes. A core whose logs cannot take all of that says `busy`.
//!
//! A story that this is about:
//! 1. Core 0 runs the Docket. Core 1 takes all the events; its own log is nearly empty.
//! 2. Every slot costs core 0 an accept record, though none of its own shards has a stripe.
//! 3. Core 0's log fills. A slot that cannot be accepted would leave events that were admitted without an end.
//!
//! So the Docket's core tells the others in time that its log is short, and they say `busy` as if it were theirs.

use assize_wal::{BLOCK_BYTES, BlockBuffer, Log};
use assize_wire::accept::ACCEPT_HEADER_BYTES;
use assize_wire::manifest::{MANIFEST_CONTROLS_BYTES_MAX, MANIFEST_HEADER_BYTES, MANIFEST_STRIPE_BYTES};
use assize_wire::stripe::STRIPE_HEADER_BYTES;
use assize_wire::submitters::RUN_BYTES_MAX;

use crate::limits::{
    OUTCOME_BYTES_MAX, OUTCOME_CHUNK_BYTES, OUTCOMES_BACKLOG_BYTES, RECORD_OVERHEAD_BYTES, SLOT_BLOCKS,
    SPARE_BLOCKS, TRANSACTION_OUTCOME_BYTES_MAX, UsherLimits,
};

/// What was admitted and is not published.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Promised {
    /// Event bytes that wait to be sealed.
    pub(crate) waiting_bytes: u64,
    /// Events that are not published.
    pub(crate) events: u64,
}

/// The room of one core.
#[derive(Debug)]
pub(crate) struct Room {
    /// The largest record of a stripe.
    stripe_record_bytes: usize,
    /// The largest record of the outcome stream.
    chunk_record_bytes: usize,
    /// Both of those, while no transaction above this core's limits is under way.
    usual_record_bytes: (usize, usize),
    /// Bytes at which a chunk of the outcome stream is full.
    chunk_bytes: u64,
    /// The most that one event takes in the outcome stream, and the most events that a record then holds.
    event_bytes: u64,
    events_max: u32,
    /// The most that one outcome takes, and all of any leader's stripe.
    outcome_bytes_max: u64,
    agreed_bytes: u64,
    /// Stripes of this core's shards that may wait to be sealed, and as many that may be held.
    stripes: u64,
    /// What the accept records of all that may be under way in the whole replica take of the Docket's log.
    accepts: u64,
    runs_docket: bool,
    /// Record bytes that the log surely still takes.
    log: u64,
    /// Record bytes that the log surely still takes, its reserve included.
    log_in_all: u64,
    /// The most that an accept record and its copy take.
    accept_record_bytes: u64,
    /// Record bytes that the outcome stream surely still takes.
    outcomes: u64,
    /// The same of its log alone, and whether nothing of it waits in memory.
    outcomes_in_log: u64,
    outcomes_are_written: bool,
    /// What the outcome stream was last found to take, for all that is admitted and for all that runs.
    promised_to_admitted: u64,
    promised_to_running: u64,
    /// Bytes of the outcome stream that may wait to be durable (B20).
    backlog_bytes_max: u64,
    /// Whether the Docket's log takes the accept records of more stripes.
    docket_open: bool,
    /// The log, and the outcome stream's, get no more segments unless they give up old ones.
    log_at_limit: bool,
    outcomes_at_limit: bool,
    /// Room was wanted since this was last asked for that only a checkpoint can make.
    wanted: bool,
    /// Room was wanted since this was last asked for that the log has once another segment is prepared.
    unready: bool,
    /// The same of the outcome stream, whatever it is that it lacks.
    outcomes_missed: bool,
    /// What a slot wants of the outcome stream's log that waits while nothing else runs (L11).
    outcomes_awaited: u64,
    /// The largest records have grown since the last measure.
    is_stale: bool,
}

impl Room {
    pub(crate) fn new(
        limits: &UsherLimits,
        own_shards: usize,
        all_shards: u16,
        runs_docket: bool,
        segment_bytes: u64,
    ) -> Room {
        let window = limits.window as u64;
        let event_bytes = OUTCOME_BYTES_MAX + limits.annex_bytes;
        let chunk_bytes = chunk_bytes(segment_bytes)
            + u64::from(limits.stripe_events) * event_bytes
            + RECORD_OVERHEAD_BYTES;
        // When the Docket's core says that its log is short, each shard has at most a window of stripes offered; the
        // slots it was told of before may free as many places, and as many again wait to be sealed.
        let slots = 3 * window * u64::from(all_shards);
        let usual_record_bytes: (usize, usize) =
            (BlockBuffer::record_bytes(limits.stripe_bytes), BlockBuffer::record_bytes(chunk_bytes as usize));
        // A transaction keeps its states however small this core's own stripes are.
        let of_transaction: u64 = (segment_bytes / 4).min(TRANSACTION_OUTCOME_BYTES_MAX) / event_bytes;
        let mut room = Room {
            stripe_record_bytes: usual_record_bytes.0,
            chunk_record_bytes: usual_record_bytes.1,
            usual_record_bytes,
            chunk_bytes: self::chunk_bytes(segment_bytes),
            event_bytes,
            outcome_bytes_max: OUTCOME_BYTES_MAX,
            agreed_bytes: u64::from(limits.agreed_stripe_events.max(limits.stripe_events))
                * OUTCOME_BYTES_MAX,
            events_max: limits.stripe_events.max(of_transaction as u32),
            stripes: window * own_shards as u64,
            accepts: slots * SLOT_BLOCKS * BLOCK_BYTES as u64,
            runs_docket,
            log: 0,
            log_in_all: 0,
            accept_record_bytes: accept_record_bytes(all_shards),
            outcomes: 0,
            outcomes_in_log: 0,
            outcomes_are_written: false,
            promised_to_admitted: 0,
            promised_to_running: 0,
            backlog_bytes_max: 0,
            docket_open: false,
            log_at_limit: false,
            outcomes_at_limit: false,
            wanted: false,
            unready: false,
            outcomes_missed: false,
            outcomes_awaited: 0,
            is_stale: false,
        };
        let one_stripe = room.outcomes_wanted(Promised::default(), limits.stripe_events.into());
        room.backlog_bytes_max = OUTCOMES_BACKLOG_BYTES.max(2 * one_stripe);
        room
    }

    /// The same where responses may be large.
    pub(crate) fn for_outcomes(self, outcome_bytes_max: u64) -> Room {
        Room { outcome_bytes_max, agreed_bytes: self.agreed_bytes.max(outcome_bytes_max), ..self }
    }

    /// Takes the sizes of the room for other domains. It must be measured next.
    pub(crate) fn resize(&mut self, other: &Room) {
        self.usual_record_bytes = other.usual_record_bytes;
        self.chunk_record_bytes = self.chunk_record_bytes.max(other.chunk_record_bytes);
        self.event_bytes = other.event_bytes;
        self.events_max = other.events_max;
        self.outcome_bytes_max = other.outcome_bytes_max;
        self.agreed_bytes = other.agreed_bytes;
        self.backlog_bytes_max = self.backlog_bytes_max.max(other.backlog_bytes_max);
    }

    /// So many outcomes of this size fit the segments of every replica, and their answers fit a frame (A9).
    pub(crate) fn agreed_events(&self, outcome_bytes: u64) -> u32 {
        (self.agreed_bytes / outcome_bytes) as u32
    }

    /// How many segments each of the core's logs must have prepared ahead so that a stripe is taken wherever they stand
    /// in a segment; none if no number suffices.
    fn segments_ahead_min(
        &self,
        limits: &UsherLimits,
        segment_bytes: u64,
        reserve_bytes: u64,
    ) -> Option<u64> {
        let nothing = Promised::default();
        let log = self.log_wanted(nothing) + SPARE_BYTES.max(limits.stripe_bytes as u64);
        let outcomes = self.outcomes_wanted(nothing, limits.stripe_events.into());
        let segments = |wanted: u64, record_bytes: usize| {
            // As `Log::room_bytes`: a segment's rest smaller than the next record is lost, and nothing may be left of
            // the one in use.
            let surely = segment_bytes.saturating_sub(record_bytes as u64 - BLOCK_BYTES as u64);
            (surely > 0).then(|| (wanted + reserve_bytes).div_ceil(surely))
        };
        let of_log = segments(log, self.stripe_record_bytes)?;
        Some(of_log.max(segments(outcomes, self.chunk_record_bytes)?))
    }

    /// The logs as they are after what was appended. `open_bytes` wait in chunks of the outcome stream.
    pub(crate) fn measure(&mut self, log: &Log, outcomes: &Log, open_bytes: u64) {
        self.is_stale = false;
        self.log = log.room_bytes(self.stripe_record_bytes);
        self.log_in_all = log.room_bytes_in_all(self.stripe_record_bytes);
        self.log_at_limit = log.is_at_limit();
        let in_log = outcomes.room_bytes(self.chunk_record_bytes).saturating_sub(open_bytes);
        let backlog: u64 = outcomes.unwritten_bytes() + open_bytes;
        let in_memory = self.backlog_bytes_max.saturating_sub(backlog);
        (self.outcomes, self.outcomes_in_log) = (in_log.min(in_memory), in_log);
        self.outcomes_are_written = backlog == 0;
        self.outcomes_at_limit = outcomes.is_at_limit() && in_log <= in_memory;
    }

    /// Bytes of the outcome stream's log that are promised to nobody.
    pub(crate) fn outcomes_spare(&self, outcomes: &Log, open_bytes: u64) -> u64 {
        let promised: u64 = open_bytes + self.promised_to_admitted + self.promised_to_running;
        outcomes.room_bytes_in_all(self.chunk_record_bytes).saturating_sub(promised)
    }

    /// The same of the log of stripes.
    pub(crate) fn log_spare(&self, promised: Promised) -> u64 {
        self.log.saturating_sub(self.log_wanted(promised) + SPARE_BYTES)
    }

    /// On the Docket's core: whether its log takes the accept records of all that may be under way, beside what is
    /// `promised` here.
    pub(crate) fn takes_slots(&mut self, promised: Promised) -> bool {
        let takes = self.log >= self.log_wanted(promised) + SPARE_BYTES;
        self.wanted |= !takes && self.log_at_limit;
        self.unready |= !takes && !self.log_at_limit;
        takes
    }

    /// On the Docket's core: whether its log takes the accept record of a slot that is formed for a checkpoint alone,
    /// beside all that is promised. The reserve is there for it.
    pub(crate) fn takes_flag(&self, promised: Promised) -> bool {
        self.log_in_all >= self.log_wanted(promised) + SLOT_BLOCKS * BLOCK_BYTES as u64
    }

    /// On the Docket's core: accept records that its log takes as it is prepared, the reserve included: what is counted
    /// here is not lost where the device has no space for another segment.
    pub(crate) fn accept_records(&self, log: &Log) -> u64 {
        log.room_bytes_in_all(self.accept_record_bytes as usize) / self.accept_record_bytes
    }

    /// Whether the log will take an accept record as it is, once more of it is prepared. Where it never will, a
    /// follower asks for a checkpoint.
    pub(crate) fn accept_records_to_come(&mut self, log: &Log) -> bool {
        let bytes = self.accept_record_bytes;
        let to_come = log.room_bytes_to_limit(bytes as usize) >= bytes;
        self.wanted |= !to_come;
        to_come
    }

    pub(crate) fn set_docket_open(&mut self, open: bool) {
        self.docket_open = open;
    }

    /// How many of a batch's events may be admitted beside what is `promised`, from the first; `ends` are their ends in
    /// the batch's bytes, in which the first begins at `start`. A batch that is larger than all the room is taken piece
    /// by piece.
    pub(crate) fn fitting(&mut self, promised: Promised, start: u32, ends: &[u32]) -> usize {
        let mut admits = |count: usize| self.admits(promised, count as u64, (ends[count - 1] - start).into());
        let (mut fits, mut over) = (0, ends.len());
        // Nearly always all of them do.
        if over == 0 || admits(over) {
            return over;
        }
        while over - fits > 1 {
            let middle = usize::midpoint(fits, over);
            if admits(middle) {
                fits = middle;
            } else {
                over = middle;
            }
        }
        fits
    }

    /// Whether events with this many bytes may be admitted beside what is `promised`.
    fn admits(&mut self, promised: Promised, events: u64, bytes: u64) -> bool {
        self.has(self.log_wanted(promised) + bytes, self.outcomes_wanted(promised, events))
    }

    /// The same for a transaction, head included. If its records are larger than any that the room was measured for,
    /// it waits for the next measure.
    pub(crate) fn admits_transaction(&mut self, promised: Promised, events: u32, bytes: u32) -> bool {
        let outcomes: u64 = self.outcome_bytes(events, 2 * RUN_BYTES_MAX);
        let stripe: usize =
            BlockBuffer::record_bytes(STRIPE_HEADER_BYTES + bytes as usize + 2 * RUN_BYTES_MAX);
        let chunk: usize =
            BlockBuffer::record_bytes((self.chunk_bytes + outcomes + RECORD_OVERHEAD_BYTES) as usize);
        if stripe > self.stripe_record_bytes || chunk > self.chunk_record_bytes {
            self.stripe_record_bytes = self.stripe_record_bytes.max(stripe);
            self.chunk_record_bytes = self.chunk_record_bytes.max(chunk);
            self.is_stale = true;
        }
        let (log, outcomes) =
            (self.log_wanted(promised) + u64::from(bytes), self.outcomes_wanted(promised, 0) + outcomes);
        !self.is_stale && self.has(log, outcomes)
    }

    /// Nothing is under way, so no transaction is.
    pub(crate) fn narrow(&mut self) {
        (self.stripe_record_bytes, self.chunk_record_bytes) = self.usual_record_bytes;
        self.promised_to_admitted = 0;
    }

    /// Every stripe that ran has given its outcomes. Their room is spare again, even if no further stripe comes (U14).
    pub(crate) fn end_running(&mut self) {
        self.promised_to_running = 0;
    }

    /// Whether a transaction waits for the next measure.
    pub(crate) fn is_stale(&self) -> bool {
        self.is_stale
    }

    /// Whether a log takes no event. Room is wanted then, also once clients stay away.
    ///
    /// A log on a full disk is not at its limit while it asks for space again, and takes no event then either.
    pub(crate) fn is_full(&mut self) -> bool {
        let nothing = Promised::default();
        self.lacks(self.log_wanted(nothing) + SPARE_BYTES, self.outcomes_wanted(nothing, 1))
    }

    /// The events of a stripe for whose changes it has room, if it keeps changes.
    pub(crate) fn events_with_changes(&self) -> Option<u32> {
        (self.event_bytes >= OUTCOME_BYTES_MAX + assize_wire::annex::Detail::States.bytes_max())
            .then_some(self.events_max)
    }

    /// Whether the log and the outcome stream surely take so many bytes.
    fn has(&mut self, log: u64, outcomes: u64) -> bool {
        let has: bool = !self.lacks(log, outcomes) && self.docket_open;
        if has {
            self.promised_to_admitted = outcomes;
        }
        has
    }

    /// Whether the log or the outcome stream may not take so many bytes. It notes what would make that room.
    fn lacks(&mut self, log: u64, outcomes: u64) -> bool {
        let log_short = log > self.log;
        let outcomes_short = outcomes > self.outcomes;
        self.wanted |= log_short && self.log_at_limit || outcomes_short && self.outcomes_at_limit;
        self.unready |= log_short && !self.log_at_limit;
        self.outcomes_missed |= outcomes_short;
        log_short || outcomes_short
    }

    /// What a stripe of so many events may take in the outcome stream. A leader with other limits may seal a larger one
    /// than this core would: that keeps its states only where its outcomes leave room. Its names it always keeps (S7).
    pub(crate) fn outcome_bytes(&self, events: u32, names_bytes: usize) -> u64 {
        (u64::from(events.min(self.events_max)) * self.event_bytes)
            .max(u64::from(events) * OUTCOME_BYTES_MAX + names_bytes as u64)
            .max((u64::from(events) * self.outcome_bytes_max).min(self.agreed_bytes) + names_bytes as u64)
    }

    /// Whether the outcome stream surely takes stripes that are to run, of so many events and bytes of names each.
    ///
    /// L11: `is_one_slot` says that nothing else runs, so waiting frees no room. The leader has admitted the slot by
    /// its own room. That is larger if its log has just begun a segment, or if it spreads the shards over more cores.
    pub(crate) fn takes_outcomes(
        &mut self,
        stripes: impl Iterator<Item = (u32, usize)>,
        is_one_slot: bool,
    ) -> bool {
        let bytes: u64 =
            stripes.map(|(events, names)| self.outcome_bytes(events, names) + RECORD_OVERHEAD_BYTES).sum();
        let fits_log: bool = bytes <= self.outcomes_in_log;
        let takes: bool = bytes <= self.outcomes || is_one_slot && fits_log && self.outcomes_are_written;
        if takes {
            self.promised_to_running = bytes;
        }
        self.wanted |= !takes && self.outcomes_at_limit;
        self.outcomes_missed |= !takes;
        self.outcomes_awaited = if is_one_slot && !takes { bytes } else { 0 };
        takes
    }

    /// After a measure: prepares another segment if a slot waits for that. At the limit only a checkpoint helps.
    pub(crate) fn extend_outcomes(&mut self, outcomes: &mut Log) {
        if core::mem::take(&mut self.outcomes_awaited) > self.outcomes_in_log {
            self.wanted |= outcomes.is_at_limit();
            outcomes.demand_another();
        }
    }

    /// Whether the outcome stream had too little room since this was last asked.
    pub(crate) fn take_outcomes_missed(&mut self) -> bool {
        core::mem::take(&mut self.outcomes_missed)
    }

    /// Whether the log takes a stripe of a peer, however large.
    pub(crate) fn takes_stripe(&self, log: &Log) -> bool {
        log.room_bytes_to_limit(self.stripe_record_bytes)
            >= self.stripe_record_bytes as u64 + log.reserve_bytes()
    }

    /// The log has no room for a peer's stripe.
    pub(crate) fn want(&mut self) {
        self.wanted = true;
    }

    /// Whether room was wanted since this was last asked that only a checkpoint can make. What segments that are being
    /// prepared will make is not.
    pub(crate) fn take_wanted(&mut self) -> bool {
        core::mem::take(&mut self.wanted)
    }

    /// Whether room was wanted since this was last asked that the log has once another segment is prepared.
    pub(crate) fn take_unready(&mut self) -> bool {
        core::mem::take(&mut self.unready)
    }

    fn log_wanted(&self, promised: Promised) -> u64 {
        let accepts = if self.runs_docket { self.accepts } else { 0 };
        promised.waiting_bytes + self.stripes * RECORD_OVERHEAD_BYTES + accepts + SPARE_BYTES
    }

    fn outcomes_wanted(&self, promised: Promised, events: u64) -> u64 {
        // Each stripe may come to a chunk of its own, and one chunk a shard is open.
        let chunks = 3 * self.stripes * RECORD_OVERHEAD_BYTES;
        (promised.events + events) * self.event_bytes + chunks
    }
}

/// How many segments the logs of a core must have prepared ahead. With fewer it would say `busy` for ever where its
/// logs come to stand at a segment's end; none if segments are too small for any number to do.
#[must_use]
pub fn segments_ahead_min(
    limits: &UsherLimits,
    own_shards: usize,
    all_shards: u16,
    runs_docket: bool,
    segment_bytes: u64,
    reserve_bytes: u64,
) -> Option<u64> {
    let stripe_events = limits.stripe_events.min(stripe_events_max(segment_bytes, limits.annex_bytes));
    let limits = UsherLimits { stripe_events, ..*limits };
    let room = Room::new(&limits, own_shards, all_shards, runs_docket, segment_bytes);
    room.segments_ahead_min(&limits, segment_bytes, reserve_bytes)
}

/// At how many bytes a chunk of the outcome stream is full: small enough that a stripe's outcomes fit a segment beside
/// it.
pub(crate) fn chunk_bytes(segment_bytes: u64) -> u64 {
    (segment_bytes / 8).min(OUTCOME_CHUNK_BYTES)
}

/// The events that a stripe may have so that its outcomes fit a chunk's record.
pub(crate) fn stripe_events_max(segment_bytes: u64, annex_bytes: u64) -> u32 {
    let record = segment_bytes.min(assize_wire::limits::PEER_PART_BYTES_MAX as u64);
    ((record - chunk_bytes(segment_bytes) - RECORD_OVERHEAD_BYTES) / (OUTCOME_BYTES_MAX + annex_bytes)) as u32
}

const SPARE_BYTES: u64 = SPARE_BLOCKS * BLOCK_BYTES as u64;

/// Both copies of the largest accept record: one that names a stripe of every shard, and all the control
/// events that there may be.
fn accept_record_bytes(shards: u16) -> u64 {
    let stripes = usize::from(shards) * MANIFEST_STRIPE_BYTES;
    let manifest = MANIFEST_HEADER_BYTES + stripes + MANIFEST_CONTROLS_BYTES_MAX;
    2 * BlockBuffer::record_bytes(ACCEPT_HEADER_BYTES + manifest) as u64
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use assize_wal::{Entry, LogConfig, LogIdentity, LogStart, SegmentId};
    use assize_wire::{ClusterId, Incarnation, LogId, ReplicaId, ShardId, Slot, StreamTime};

    use super::*;

    const LIMITS: UsherLimits = UsherLimits {
        inside_events_min: 1,
        stripe_bytes: 16 << 10,
        stripe_events: 64,
        window: 4,
        credit_events: 1 << 20,
        connections_max: 1,
        event_payload_bytes_max: 1024,
        agreed_stripe_bytes: 2 << 20,
        agreed_stripe_events: 8190,
        event_entities_max: 16,
        annex_bytes: 0,
    };

    fn room(log: u64, outcomes: u64) -> Room {
        let mut room = Room::new(&LIMITS, 2, 2, true, 1 << 20);
        (room.log, room.outcomes, room.docket_open) = (log, outcomes, true);
        room
    }

    /// A batch larger than all the room there ever is would never be taken as a whole.
    #[test]
    fn of_a_batch_that_is_too_large_as_much_is_taken_as_fits() {
        let nothing = Promised::default();
        for (log, outcomes) in [(2 << 20, 1 << 20), (2 << 20, 2 << 20), (700 << 10, 64 << 20), (0, 0)] {
            for count in [0, 1, 2, 3, 100, 5_000] {
                let ends: Vec<u32> = (1..=count).map(|event| event * 96).collect();
                let fits = room(log, outcomes).fitting(nothing, 0, &ends);
                let admits =
                    |count: usize| room(log, outcomes).admits(nothing, count as u64, ends[count - 1].into());
                assert!(fits == 0 || admits(fits), "{fits} of {count} with {log} and {outcomes}");
                assert!(
                    fits == ends.len() || !admits(fits + 1),
                    "{fits} of {count} with {log} and {outcomes}"
                );
            }
        }
    }

    /// B20: on a disk that does not keep up, what waits in memory bounds what is admitted, and no checkpoint helps.
    #[test]
    fn outcomes_that_are_not_written_take_room() {
        let log = |log| {
            let identity = LogIdentity {
                cluster: ClusterId(1),
                record_key: 0,
                replica: ReplicaId(0),
                log: LogId(log),
                segment_bytes: 64 << 20,
            };
            let start = LogStart { prepared_end: SegmentId(8), ..LogStart::fresh(Incarnation(1)) };
            Log::new(identity, LogConfig { segments_max: 8, ..LogConfig::default() }, start)
        };
        let (stripes, mut outcomes) = (log(0), log(1));
        let mut room = Room::new(&LIMITS, 1, 1, true, 64 << 20);
        room.set_docket_open(true);
        let nothing = Promised::default();
        for slot in 1..=64 {
            room.measure(&stripes, &outcomes, 0);
            assert!(room.admits(nothing, 64, 4096), "{} bytes wait", outcomes.unwritten_bytes());
            let mut chunk = BlockBuffer::for_record(1_000_000);
            chunk.extend_zeroed(1_000_000);
            let (shard, time) = (ShardId(0), StreamTime(1));
            let entry = Entry::Outcomes { shard, first: Slot(slot), last: Slot(slot), time };
            outcomes.append(entry, chunk).expect("the log has room");
        }
        room.measure(&stripes, &outcomes, 4 << 20);
        assert!(!room.admits(nothing, 64, 4096) && !room.take_wanted() && !room.take_unready());
    }

    /// The leader may have a core for each shard, and so a backlog for each, where this replica has one for all.
    #[test]
    fn l11_a_slot_that_is_larger_than_the_backlog_runs_alone() {
        let (cluster, replica, segment_bytes) = (ClusterId(1), ReplicaId(0), 64 << 20);
        let identity = LogIdentity { cluster, record_key: 0, replica, log: LogId(1), segment_bytes };
        let start = LogStart { prepared_end: SegmentId(4), ..LogStart::fresh(Incarnation(1)) };
        let log = Log::new(identity, LogConfig::default(), start);
        let mut room = Room::new(&LIMITS, 64, 64, true, segment_bytes);
        let mut takes = |open_bytes: u64, is_one_slot: bool| {
            room.measure(&log, &log, open_bytes);
            room.takes_outcomes([(8190, 0); 64].into_iter(), is_one_slot)
        };
        assert_eq!([takes(0, false), takes(1, true), takes(0, true)], [false, false, true]);
    }

    /// G20: contents get only what is left.
    #[test]
    fn g20_room_that_is_promised_is_not_spare() {
        let (cluster, replica, segment_bytes) = (ClusterId(1), ReplicaId(0), 1 << 20);
        let identity = LogIdentity { cluster, record_key: 0, replica, log: LogId(1), segment_bytes };
        let start = LogStart { prepared_end: SegmentId(4), ..LogStart::fresh(Incarnation(1)) };
        let log = Log::new(identity, LogConfig { reserve_bytes: 0, ..LogConfig::default() }, start);
        let mut room: Room = room(0, 0);
        room.measure(&log, &log, 0);
        let all: u64 = room.outcomes_spare(&log, 0);
        assert_eq!((all, room.outcomes_spare(&log, 100)), (room.outcomes, all - 100));
        assert!(room.has(0, all - 10) && !room.has(0, all + 1));
        assert_eq!(room.outcomes_spare(&log, 0), 10);
        room.narrow();
        assert!(room.takes_outcomes([(64, 0)].into_iter(), false));
        assert!(room.outcomes_spare(&log, 0) < all - room.outcome_bytes(64, 0));
    }

    /// With so many segments ahead a stripe is admitted wherever the logs stand; with one fewer there is a place where
    /// it never is.
    #[test]
    fn enough_segments_ahead_are_enough_for_a_stripe_at_a_segments_end() {
        for (segment_bytes, window) in [(1 << 20, 4), (4 << 20, 8), (64 << 20, 8)] {
            let limits = UsherLimits { window, ..LIMITS };
            let reserve = (4 << 20).min(segment_bytes / 4);
            let least = segments_ahead_min(&limits, 2, 4, true, segment_bytes, reserve).expect("some number");
            let admits = |ahead: u64| {
                let mut room = Room::new(&limits, 2, 4, true, segment_bytes);
                let surely = |record: usize| ahead * (segment_bytes - (record - BLOCK_BYTES) as u64);
                room.log = surely(room.stripe_record_bytes).saturating_sub(reserve);
                room.outcomes = surely(room.chunk_record_bytes).saturating_sub(reserve);
                room.docket_open = room.takes_slots(Promised::default());
                room.admits(Promised::default(), limits.stripe_events.into(), limits.stripe_bytes as u64)
            };
            assert!(admits(least) && !admits(least - 1), "{least} segments of {segment_bytes} bytes");
        }
    }
}
