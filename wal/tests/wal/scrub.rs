//! A pass of the scrubber over one log (G19).

use assize_wal::recovery::ScannedRecord;
use assize_wal::{BLOCK_BYTES, ReadFault, RecordLocation, SegmentId};

use crate::lazy_log::{LOG, LazyLog};

/// A whole pass. `between` runs while each read is under way. Returns the segment and offset of each fault.
fn pass(log: &mut LazyLog, mut between: impl FnMut(&mut LazyLog)) -> Vec<(SegmentId, u64)> {
    log.log.begin_scrub();
    while log.log.scrub().is_some() {
        between(log);
        while log.log.is_scrubbing() {
            log.step();
        }
    }
    let place = |fault: ReadFault| match fault {
        ReadFault::Device { location, .. } | ReadFault::Record { location, .. } => {
            (location.segment, location.offset)
        }
    };
    std::iter::from_fn(|| log.log.poll_decayed()).map(place).collect()
}

/// Segments end in old records, torn writes and void records, and are recycled while they are read.
#[test]
fn g19_a_sound_log_has_no_bad_block() {
    for seed in 0..30 {
        let mut log = LazyLog::new(seed);
        for round in 1..8 {
            log.fill_to(log.log.durable_segment().0 + 4);
            let busy = |log: &mut LazyLog| {
                log.append();
                if log.random.below(4) == 0 {
                    log.checkpoint(SegmentId(log.log.durable_segment().0.saturating_sub(round)));
                    log.fill_to(log.log.durable_segment().0 + 1);
                }
            };
            assert_eq!(pass(&mut log, busy), [], "seed {seed}");
            (0..6).for_each(|_| log.append());
            (0..3).for_each(|_| log.step());
            log.restart();
        }
    }
}

#[test]
fn g19_each_block_of_each_record_is_checked_and_its_record_is_named() {
    let mut log = LazyLog::new(1);
    log.fill_to(2);
    log.restart();
    log.fill_to(5);
    let sound = log.device.clone();
    for ScannedRecord { location: RecordLocation { segment, offset, bytes, .. }, .. } in log.scan().records {
        for block in (offset..offset + u64::from(bytes)).step_by(BLOCK_BYTES) {
            // In a first block these are the magic, the checksum, the length and the padding.
            for byte in [0, 9, 45, 4_095] {
                log.device.flip_bit(LOG, segment, block + byte, 5);
                assert_eq!(pass(&mut log, |_| ()), [(segment, offset)], "byte {byte} of block {block}");
                log.device.flip_bit(LOG, segment, block + byte, 5);
            }
            log.device.make_unreadable(LOG, segment, block);
            assert_eq!(pass(&mut log, |_| ()), [(segment, offset)], "block {block} cannot be read");
            log.device = sound.clone();
        }
    }
}

#[test]
fn g19_a_pass_goes_on_behind_damage() {
    let mut log = LazyLog::new(2);
    log.fill_to(6);
    let records: Vec<ScannedRecord> = log.scan().records;
    let bad: Vec<(SegmentId, u64)> =
        records.iter().step_by(2).map(|record| (record.location.segment, record.location.offset)).collect();
    bad.iter().for_each(|(segment, offset)| log.device.flip_bit(LOG, *segment, *offset, 0));
    assert_eq!(pass(&mut log, |_| ()), bad);
}
