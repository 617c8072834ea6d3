//! The tomes of a log of runs, and a start that reads them instead of contents (G48).

use assize_wal::recovery::{LogScan, Peers, RecoveryError, skim_log};
use assize_wal::{BLOCK_BYTES, Entry, RecordLocation, SegmentId};

use crate::common::SEGMENT_BYTES;
use crate::lazy_log::{LOG, LazyLog, Watched};

#[test]
fn g48_a_start_reads_one_tome_for_several_segments_and_lists_few_of_their_records() {
    let mut log = LazyLog::of_runs(1);
    log.fill_to(1);
    let for_the_end = log.skim().1;
    log.fill_to(201);
    let (whole, (skimmed, bytes)) = (log.scan(), log.skim());
    assert_same(&log, &skimmed, &whole);
    assert!(skimmed.tomes.iter().copied().eq((0..200).step_by(4).map(SegmentId)));
    assert!(bytes <= for_the_end + 50 * BLOCK_BYTES as u64 + SEGMENT_BYTES, "{bytes} bytes were read");
    assert!(3 * skimmed.records.len() < 2 * whole.records.len(), "{} records", skimmed.records.len());
    assert!(log.durable.iter().all(|(entry, _)| matches!(entry, Entry::Run { .. })));
}

#[test]
fn g48_other_logs_get_no_tomes() {
    let mut log = LazyLog::new(1);
    log.fill_to(20);
    assert_eq!(tomes_in(&log.scan()).count(), 0);
}

#[test]
fn g48_l5_after_any_crash_tomes_give_what_the_records_give_and_lost_ones_are_written_again() {
    let mut read = 0;
    for seed in 0..30 {
        let mut log = LazyLog::of_runs(seed);
        for _ in 0..12 {
            for _ in 0..log.random.below(300) {
                match log.random.below(60) {
                    0 => {
                        let behind = 6 + log.random.below(20);
                        log.checkpoint(SegmentId(log.log.durable_segment().0.saturating_sub(behind)));
                    }
                    1..5 => log.log.request_flush(),
                    5..30 => log.append(),
                    _ => log.step(),
                }
            }
            log.device.crash(log.random.next_u64());
            let (whole, skimmed) = (log.scan(), log.skim().0);
            assert_same(&log, &skimmed, &whole);
            read += skimmed.tomes.len();
            log.restart();
        }
        log.fill_to(log.log.durable_segment().0 + 1);
        let kept = log.log.first_segment().0.div_ceil(4)..log.log.durable_segment().0 / 4;
        let expected = Vec::from_iter(kept.map(|tome| SegmentId(4 * tome)));
        assert_eq!(log.skim().0.tomes, expected, "seed {seed}");
        let written = tomes_in(&log.scan()).filter(|(first, _)| expected.contains(first)).count();
        assert_eq!(written, expected.len(), "seed {seed} has a tome twice");
    }
    assert!(read > 200, "{read} tomes were read");
}

#[test]
fn g48_contents_stand_in_for_a_damaged_tome_until_the_log_has_another() {
    let mut log = LazyLog::of_runs(2);
    log.fill_to(13);
    let whole = log.scan();
    let (_, RecordLocation { segment, offset, .. }) = tomes_in(&whole).nth(1).unwrap();
    log.device.flip_bit(LOG, segment, offset + 200, 0);
    let skimmed = log.skim().0;
    assert_same(&log, &skimmed, &whole);
    assert_eq!((&skimmed.tomes[..], skimmed.skipped.len()), (&[0, 8].map(SegmentId)[..], 13));
    log.restart();
    log.fill_to(14);
    assert_eq!(log.skim().0.tomes, [0, 4, 8].map(SegmentId));
}

#[test]
fn g48_l5_no_tome_hides_a_missing_segment() {
    let mut log = LazyLog::of_runs(3);
    log.fill_to(9);
    for gone in (0..=9).map(SegmentId) {
        let mut without = Watched { device: &mut log.device, bytes: 0, gone: Some(gone) };
        let skimmed = skim_log(&mut without, &log.superblock, LOG, Peers::None).unwrap();
        assert!(matches!(log.judge(skimmed), Err(RecoveryError::Lost { .. })), "without segment {gone}");
    }
}

fn tomes_in(scan: &LogScan) -> impl Iterator<Item = (SegmentId, RecordLocation)> {
    scan.records.iter().filter_map(|record| match record.header.entry {
        Entry::Tome { first, .. } => Some((first, record.location)),
        _ => None,
    })
}

/// With those that a tome has left out.
fn all_records(scan: &LogScan) -> Vec<(Entry, RecordLocation)> {
    let mut all = Vec::new();
    for record in &scan.records {
        for before in (0..=record.omitted).rev() {
            let mut entry = record.header.entry;
            if let Entry::Run { number, .. } = &mut entry {
                *number -= before;
            }
            let offset = record.location.offset - before * u64::from(record.location.bytes);
            all.push((entry, RecordLocation { offset, ..record.location }));
        }
    }
    all
}

#[track_caller]
fn assert_same(log: &LazyLog, skimmed: &LogScan, whole: &LogScan) {
    let found = all_records(skimmed);
    assert_eq!(found, all_records(whole));
    assert_eq!((skimmed.end, skimmed.resume_at), (whole.end, whole.resume_at));
    assert!(log.durable.iter().all(|durable| found.contains(durable)), "a record is lost");
}
