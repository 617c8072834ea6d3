//! The contents of segments, and a start that reads them instead of the records (G20).

use assize_wal::recovery::{LogScan, Peers, RecoveryError, ScannedRecord, skim_log};
use assize_wal::{BLOCK_BYTES, Entry, RecordLocation, SegmentId};

use crate::common::SEGMENT_BYTES;
use crate::lazy_log::{LOG, LazyLog, Watched};

#[test]
fn g20_a_start_reads_only_the_contents_of_old_segments() {
    let mut log = LazyLog::new(1);
    log.fill_to(100);
    let (whole, (skimmed, bytes)) = (log.scan(), log.skim());
    assert_same(&skimmed, &whole);
    assert_eq!(skimmed.skipped, (0..100).map(SegmentId).collect::<Vec<SegmentId>>());
    // Each head is read, with the rest of its segment.
    let heads = whole.records.iter().filter(|record| matches!(record.header.entry, Entry::Part { .. }));
    let for_heads: u64 = heads.map(|head| SEGMENT_BYTES - head.location.offset).sum();
    assert!(bytes <= for_heads + 100 * BLOCK_BYTES as u64 + 5 * SEGMENT_BYTES, "{bytes} bytes were read");
    assert!(log.durable.iter().all(|(entry, _)| !matches!(entry, Entry::Contents { .. })));
}

/// The power fails anywhere, so also at the end of a segment and while its contents are written.
#[test]
fn g20_l5_after_any_crash_contents_give_what_the_records_give() {
    let mut skipped: usize = 0;
    for seed in 0..40 {
        let mut log = LazyLog::new(seed);
        for _ in 0..12 {
            for _ in 0..log.random.below(120) {
                match log.random.below(40) {
                    0 => {
                        let behind: u64 = 2 + log.random.below(12);
                        log.checkpoint(SegmentId(log.log.durable_segment().0.saturating_sub(behind)));
                    }
                    1..4 => log.log.request_flush(),
                    4..14 => log.append(),
                    _ => log.step(),
                }
            }
            log.device.crash(log.random.next_u64());
            let (whole, skimmed) = (log.scan(), log.skim().0);
            assert_same(&skimmed, &whole);
            let found: Vec<(Entry, RecordLocation)> =
                skimmed.records.iter().map(|record| (record.header.entry, record.location)).collect();
            assert!(log.durable.iter().all(|durable| found.contains(durable)), "seed {seed} loses a record");
            skipped += skimmed.skipped.len();
            log.restart();
        }
        // Whatever contents the crashes took, the log writes them again.
        log.fill_to(log.log.durable_segment().0 + 1);
        let finished: u64 = log.log.durable_segment().0 - log.log.first_segment().0;
        assert_eq!(log.skim().0.skipped.len() as u64, finished, "seed {seed}");
    }
    assert!(skipped > 1_000, "{skipped} segments were skipped");
}

#[test]
fn g20_segments_without_contents_are_scanned_and_get_them_later() {
    let mut log = LazyLog::new(2);
    log.spare_bytes = BLOCK_BYTES as u64 - 1;
    log.fill_to(30);
    let (whole, skimmed) = (log.scan(), log.skim().0);
    assert_same(&skimmed, &whole);
    assert_eq!((contents_in(&whole).count(), skimmed.skipped.len()), (0, 0), "there was no room to spare");
    log.restart();
    log.spare_bytes = u64::MAX;
    log.settle();
    log.restart();
    let (whole, skimmed) = (log.scan(), log.skim().0);
    assert_same(&skimmed, &whole);
    assert_eq!(skimmed.skipped.len() as u64, log.log.durable_segment().0);
}

#[test]
fn g20_a_flipped_bit_in_contents_makes_a_start_scan_that_segment() {
    let mut log = LazyLog::new(3);
    log.fill_to(6);
    let whole: LogScan = log.scan();
    let contents: &ScannedRecord = contents_in(&whole).nth(2).unwrap();
    assert_eq!(contents.header.entry, Entry::Contents { segment: SegmentId(2) });
    let RecordLocation { segment, offset, .. } = contents.location;
    for byte in offset..offset + 140 + u64::from(contents.header.payload_bytes) {
        log.device.flip_bit(LOG, segment, byte, (byte % 8) as u8);
        let skimmed: LogScan = log.skim().0;
        assert_same(&skimmed, &whole);
        assert_eq!(skimmed.skipped, [0, 1, 3, 4, 5].map(SegmentId), "byte {byte}");
        let all: LogScan = log.scan();
        assert!(log.judge(all).is_err(), "whoever reads everything reports byte {byte}");
        log.device.flip_bit(LOG, segment, byte, (byte % 8) as u8);
    }
}

#[test]
fn g20_l5_what_a_start_does_read_is_judged_as_ever() {
    let mut log = LazyLog::new(4);
    log.fill_to(8);
    let whole: LogScan = log.scan();
    for record in &whole.records {
        let RecordLocation { segment, offset, .. } = record.location;
        log.device.flip_bit(LOG, segment, offset + 128, 0);
        let skimmed: LogScan = log.skim().0;
        let is_read: bool = segment == SegmentId(8) || matches!(record.header.entry, Entry::Part { .. });
        assert_eq!(log.judge(skimmed).is_err(), is_read, "{record:?}");
        log.device.flip_bit(LOG, segment, offset + 128, 0);
    }
    for gone in (0..=8).map(SegmentId) {
        let mut without = Watched { device: &mut log.device, bytes: 0, gone: Some(gone) };
        let skimmed: LogScan = skim_log(&mut without, &log.superblock, LOG, Peers::None).unwrap();
        assert!(matches!(log.judge(skimmed), Err(RecoveryError::Lost { .. })), "without segment {gone}");
    }
}

/// Above the cut a later record still proves that a damaged one was durable, also from another segment.
#[test]
fn g20_l5_a_start_looks_beyond_the_end_into_segments_that_were_begun() {
    let mut log = LazyLog::new(5);
    log.fill_to(1);
    let superblock = log.superblock.clone();
    log.fill_to(3);
    log.superblock = superblock;
    let last: RecordLocation =
        log.scan().records.iter().rfind(|at| at.location.segment.0 == 2).unwrap().location;
    log.device.flip_bit(LOG, last.segment, last.offset, 0);
    let skimmed: LogScan = log.skim().0;
    assert!(matches!(log.judge(skimmed), Err(RecoveryError::Lost { .. })));
}

fn contents_in(scan: &LogScan) -> impl Iterator<Item = &ScannedRecord> {
    scan.records.iter().filter(|record| matches!(record.header.entry, Entry::Contents { .. }))
}

#[track_caller]
fn assert_same(skimmed: &LogScan, whole: &LogScan) {
    let parts = |record: &ScannedRecord| (record.header, record.location, record.payload.clone());
    assert!(skimmed.records.iter().map(parts).eq(whole.records.iter().map(parts)));
    assert_eq!((skimmed.end, skimmed.resume_at), (whole.end, whole.resume_at));
}
