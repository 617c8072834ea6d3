//! What a job reads, what it believes, and what it gives to reads that wait (E6 to E8).

use alloc::collections::BTreeMap;
use alloc::vec;

use assize_wal::limits::SEGMENT_BYTES_MIN;
use assize_wal::{Log, LogConfig, LogStart, Mark, Operation, OutcomeIndex, SegmentId};
use assize_wire::annex::Annex;
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::peer::Datum;
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{ClusterId, CoreId, EngineVersion, Hash, Incarnation, LogId, Slot, StreamTime};

use super::*;
use crate::checkpoint::{Checkpoints, CheckpointsStart};
use crate::layout::Layout;
use crate::limits::UsherLimits;
use crate::storage::{OutcomeStream, Retention, Room, Stripes};

const SHARD: ShardId = ShardId(0);
const PEER: ReplicaId = ReplicaId(1);
const OUTCOMES: Entry = Entry::Outcomes { shard: SHARD, first: Slot(1), last: Slot(1), time: StreamTime(0) };
/// Segments below it are given up.
const FIRST_KEPT: SegmentId = SegmentId(1);
/// Keys below it have expired.
const FIRST_LIVE: u64 = 10;

const LIMITS: UsherLimits = UsherLimits {
    inside_events_min: 1,
    stripe_bytes: 4 << 10,
    stripe_events: 8,
    window: 1,
    credit_events: 8,
    connections_max: 1,
    event_payload_bytes_max: 1024,
    agreed_stripe_bytes: 4 << 10,
    agreed_stripe_events: 8,
    event_entities_max: 16,
    annex_bytes: 0,
};

/// What a job needs of its core.
struct Host {
    storage: Storage<()>,
    checkpoints: Checkpoints,
    layout: Layout,
}

impl Host {
    fn new() -> Host {
        let open = |log| {
            let mut start = LogStart::fresh(Incarnation(1));
            start.end.offset = identity(log).start_of(FIRST_KEPT);
            start.first_segment = FIRST_KEPT;
            start.prepared_end = FIRST_KEPT;
            Log::new(identity(log), LogConfig::default(), start)
        };
        let storage = Storage::new(
            (open(0), open(2), open(3), Vec::new()),
            OutcomeStream::new(open(1), OutcomeIndex::default(), vec![(SHARD, Slot::ZERO)], 1),
            Stripes::default(),
            Retention::default(),
            Room::new(&LIMITS, 1, 1, true, SEGMENT_BYTES_MIN),
            BTreeMap::new(),
        );
        let mut start = CheckpointsStart::default();
        start.live.push((SHARD, FIRST_LIVE));
        let checkpoints = Checkpoints::new(start, &mut [], 1, &storage.keys);
        Host { storage, checkpoints, layout: Layout::new(&[vec![SHARD]], CoreId(0)) }
    }

    fn step(&mut self, job: &mut Job) -> Option<End> {
        let witnesses = witnesses(&self.checkpoints, &self.layout);
        job.step(&mut self.storage, witnesses, 1, [PEER].into_iter().collect(), &mut Outbox::new(CoreId(0)))
    }

    /// What the disk is asked to read.
    fn reads(&mut self) -> Vec<RecordLocation> {
        let operations = core::iter::from_fn(|| self.storage.parts.poll_operation());
        let read =
            |operation| if let Operation::Read { location, .. } = operation { Some(location) } else { None };
        operations.filter_map(read).collect()
    }
}

fn witnesses<'a>(checkpoints: &'a Checkpoints, layout: &'a Layout) -> Witnesses<'a> {
    Witnesses { shards: &[], checkpoints, engine: EngineVersion::NEWEST, layout }
}

fn identity(log: u16) -> LogIdentity {
    LogIdentity {
        cluster: ClusterId(1),
        record_key: 1,
        replica: ReplicaId(0),
        log: LogId(log),
        segment_bytes: SEGMENT_BYTES_MIN,
    }
}

fn blocks_in(segment: SegmentId, blocks: u32) -> RecordLocation {
    RecordLocation { log: LogId(1), segment, offset: 0, bytes: blocks * BLOCK_BYTES as u32 }
}

/// Whether reads get what the peer sends for a record, though that lacks the record's checksum.
fn serves_other_bytes(entry: Entry, is_listed: bool, is_guess: bool) -> bool {
    let mut host = Host::new();
    let header = RecordHeader {
        entry,
        copy: 0,
        checksum: 0,
        previous: 0,
        offset: identity(1).start_of(FIRST_KEPT),
        segment: FIRST_KEPT,
        incarnation: Incarnation(1),
        payload_bytes: 1,
        digest: 0,
        packed: false,
        mark: Mark::default(),
        group_blocks: 0,
        durable_through: 0,
    };
    let salvage = Salvage { identity: identity(1), header };
    let stage = Stage::Fetching(salvage, Fetch::of(entry, &host.layout).expect("peers have it"));
    let mut job = Job { stage, salvage: Some(salvage), is_listed, ..Job::new(blocks_in(FIRST_KEPT, 1)) };

    let mut bytes = Vec::new();
    let of = if let Entry::Keys { first, .. } = entry {
        bytes.resize(SAVED_KEY_BYTES, 0);
        Datum::Key(first)
    } else {
        let annex = Annex { touched: &[], submitters: &[] };
        PublishedStripe {
            slot: Slot(1),
            time: StreamTime(0),
            digest: Hash::ZERO,
            events: 0,
            outcomes: &[],
            annex,
        }
        .encode(&mut bytes);
        Datum::Outcomes(Slot(1))
    };
    job.handle_copy(PEER, SHARD, &RecordCopy { of, is_guess, bytes: copy(&bytes) });
    assert!(host.step(&mut job) == Some(End::Damaged), "E6: those bytes are never written");
    job.copy.is_some()
}

#[test]
fn e7_only_sure_outcomes_under_a_sure_header_stand_in_without_the_checksum() {
    assert!(serves_other_bytes(OUTCOMES, true, false));
    assert!(!serves_other_bytes(OUTCOMES, true, true), "the peer has guessed");
    assert!(!serves_other_bytes(OUTCOMES, false, false), "the header may name other slots");
    assert!(!serves_other_bytes(Entry::Keys { shard: SHARD, first: 20, next: 21 }, true, false));
}

#[test]
fn e6_nothing_is_read_of_a_segment_that_is_given_up() {
    let mut host = Host::new();
    assert!(host.step(&mut Job::new(blocks_in(SegmentId(0), 1))) == Some(End::Untouched));
    assert_eq!(host.reads(), []);
}

/// A later block may be unreadable, and would take the header with it.
#[test]
fn e6_without_contents_the_header_is_read_by_itself() {
    let mut host = Host::new();
    let mut job = Job::new(blocks_in(FIRST_KEPT, 3));
    assert!(host.step(&mut job).is_none());
    job.check_invariants();
    assert_eq!(host.reads(), [blocks_in(FIRST_KEPT, 1)]);
}

#[test]
fn e8_a_guess_at_keys_needs_no_second_check_once_all_of_them_have_expired() {
    let host = Host::new();
    let confirms = |entry| witnesses(&host.checkpoints, &host.layout).confirm(entry, &[]);
    assert!(confirms(Entry::Keys { shard: SHARD, first: 0, next: FIRST_LIVE }));
    assert!(!confirms(Entry::Keys { shard: SHARD, first: 0, next: FIRST_LIVE + 1 }));
    assert!(!confirms(OUTCOMES));
}
