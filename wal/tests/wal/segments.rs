//! When a log gets another segment, and what is in it. The names in comments are those of `ledger.allium`.

use crate::common;

use assize_wal::memory::MemoryDevice;
use assize_wal::operation::{Completion, Done};
use assize_wal::{
    BlockBuffer, Device, DeviceError, Entry, Log, LogConfig, LogStart, Operation, Preparations, SegmentId,
    Zeros,
};
use assize_wire::{Hash, Incarnation, LogId, ShardId, StripeId};
use common::SEGMENT_BYTES;

fn log(config: LogConfig) -> Log {
    let config = LogConfig { segments_max: 64, reserve_bytes: 0, ..config };
    Log::new(common::identity(LogId(0)), config, LogStart::fresh(Incarnation(1)))
}

/// A stripe that fills most of a segment, so that the next one needs another.
fn append(log: &mut Log) {
    let mut buffer = BlockBuffer::for_record(SEGMENT_BYTES as usize - 8192);
    buffer.extend_zeroed(SEGMENT_BYTES as usize - 8192).fill(1);
    let id = StripeId { shard: ShardId(0), hash: Hash::of(buffer.payload()) };
    log.append(Entry::Stripe(id), buffer).expect("the log has room");
}

fn done(operation: &Operation) -> Completion {
    Completion { id: operation.id(), result: Ok(Done::Complete) }
}

fn no_space(operation: &Operation) -> Completion {
    Completion { id: operation.id(), result: Err(DeviceError::NoSpace { place: "here".into() }) }
}

/// Completes all operations but preparations, and returns the preparation, or its end, that the log wants.
fn wanted(log: &mut Log) -> Option<Operation> {
    while let Some(operation) = log.poll_operation() {
        match operation {
            Operation::PrepareSegment { .. } | Operation::HandOver { .. } => return Some(operation),
            _ => log.handle_completion(done(&operation)).expect("a sound device"),
        }
        while log.poll_durable().is_some() {}
    }
    None
}

fn prepared(operation: Option<Operation>) -> (u64, Zeros, Operation) {
    match operation {
        Some(Operation::PrepareSegment { segment, zeros, .. }) => {
            (segment.0, zeros, operation.expect("it was matched"))
        }
        other => panic!("a preparation was expected, not {other:?}"),
    }
}

/// SegmentPrepared, SegmentHandedOver: a new log's first segment gets its zeros at once, the others at leisure, until
/// the log has gone on to another segment and needs them.
#[test]
fn b2_a_log_takes_the_next_segment_as_it_is() {
    let mut log = log(LogConfig { prepare_ahead: 1, ..LogConfig::default() });
    let (segment, zeros, first) = prepared(wanted(&mut log));
    assert_eq!((segment, zeros), (0, Zeros::AtOnce));
    assert!(!log.is_idle(), "nothing can be written yet");
    log.handle_completion(done(&first)).unwrap();
    let (segment, zeros, second) = prepared(wanted(&mut log));
    assert_eq!((segment, zeros), (1, Zeros::AtLeisure));
    append(&mut log);
    assert!(wanted(&mut log).is_none() && log.is_idle(), "nobody waits for segment 1");
    // The next stripe goes to segment 1.
    append(&mut log);
    let handed_over = wanted(&mut log);
    assert!(matches!(handed_over, Some(Operation::HandOver { id }) if id == second.id()), "{handed_over:?}");
    assert!(wanted(&mut log).is_none() && !log.is_idle(), "once is enough");
    log.handle_completion(done(&second)).unwrap();
    // It has one ready beyond the one that it fills, and one more that takes its time.
    let (segment, zeros, third) = prepared(wanted(&mut log));
    assert_eq!((segment, zeros), (2, Zeros::None));
    log.handle_completion(done(&third)).unwrap();
    let (segment, zeros, spare) = prepared(wanted(&mut log));
    assert_eq!((segment, zeros), (3, Zeros::AtLeisure));
    log.handle_completion(done(&spare)).unwrap();
    assert!(wanted(&mut log).is_none() && log.is_idle());
    let expected = Preparations { zeros: 2, some_zeros: 1, unwritten: 1, recycled: 0 };
    assert_eq!(log.counters().preparations, expected);
}

/// SegmentHandedOver: somebody is refused for want of space that is prepared.
#[test]
fn b2_all_segments_ahead_are_needed_when_somebody_waits() {
    let mut log = log(LogConfig { prepare_ahead: 2, ..LogConfig::default() });
    let (_, _, first) = prepared(wanted(&mut log));
    log.handle_completion(done(&first)).unwrap();
    let (_, zeros, second) = prepared(wanted(&mut log));
    assert_eq!(zeros, Zeros::AtLeisure);
    log.demand_ahead();
    assert!(matches!(wanted(&mut log), Some(Operation::HandOver { .. })));
    log.handle_completion(done(&second)).unwrap();
    let (segment, zeros, third) = prepared(wanted(&mut log));
    assert_eq!((segment, zeros), (2, Zeros::None));
    log.handle_completion(done(&third)).unwrap();
    assert_eq!(prepared(wanted(&mut log)).1, Zeros::AtLeisure);
}

/// B7: nobody waits for the flushes of such a log.
#[test]
fn b7_a_log_that_is_flushed_lazily_gets_no_zeros() {
    let mut log = log(LogConfig { prepare_ahead: 2, zeros_ahead: false, ..LogConfig::default() });
    for expected in 0..3 {
        let (segment, zeros, operation) = prepared(wanted(&mut log));
        assert_eq!((segment, zeros), (expected, Zeros::None));
        log.handle_completion(done(&operation)).unwrap();
    }
    assert!(wanted(&mut log).is_none(), "it has no spare");
}

/// SpareRefused, LogFullIsBusy: the disk is full only when a segment is refused that the log needs.
#[test]
fn b10_a_disk_without_space_for_a_spare_is_not_full() {
    let mut log = log(LogConfig { prepare_ahead: 0, ..LogConfig::default() });
    let (_, _, first) = prepared(wanted(&mut log));
    log.handle_completion(done(&first)).unwrap();
    let (_, zeros, spare) = prepared(wanted(&mut log));
    assert_eq!(zeros, Zeros::AtLeisure);
    log.handle_completion(no_space(&spare)).unwrap();
    assert!(!log.has_no_space() && wanted(&mut log).is_none(), "it is not asked for again and again");
    append(&mut log);
    log.demand(SEGMENT_BYTES as usize);
    let (segment, zeros, needed) = prepared(wanted(&mut log));
    assert_eq!((segment, zeros), (1, Zeros::None));
    log.handle_completion(no_space(&needed)).unwrap();
    assert!(log.has_no_space());
}

/// What a preparation was to recycle is there for the next one, if the disk has no space: a backup keeps the old bytes
/// by another name, so that a new file is needed.
#[test]
fn a_segment_that_was_given_up_is_not_forgotten_on_a_full_disk() {
    let mut log = log(LogConfig { prepare_ahead: 0, zeros_ahead: false, ..LogConfig::default() });
    let mut device = MemoryDevice::new(1);
    for _ in 0..2 {
        append(&mut log);
        while !log.is_idle() {
            while let Some(operation) = log.poll_operation() {
                device.submit(operation);
            }
            while let Some(completion) = device.poll() {
                log.handle_completion(completion).unwrap();
            }
            while log.poll_durable().is_some() {}
        }
    }
    log.release(&log.cut(SegmentId(1)));
    log.demand(SEGMENT_BYTES as usize);
    for _ in 0..2 {
        let operation = wanted(&mut log).expect("another segment");
        let Operation::PrepareSegment { recycled, .. } = operation else { panic!("{operation:?}") };
        assert_eq!(recycled, Some(SegmentId(0)));
        log.handle_completion(no_space(&operation)).unwrap();
        log.retry_space();
    }
}
