//! A start meets a record with one wrong bit (E8, E23), or a damaged one that is unused (G46).

use assize_wal::{Entry, RecordLocation, SegmentId};
use assize_wire::ShardId;

use crate::lazy_log::{LOG, LazyLog};

/// Appends a record, flushes it, and says where it lies.
fn write(log: &mut LazyLog) -> RecordLocation {
    log.append();
    log.settle();
    log.durable.last().unwrap().1
}

fn is_kept_by_a_start(log: &mut LazyLog, location: RecordLocation) -> bool {
    let scan = log.skim().0;
    let is_kept = scan.records.iter().any(|record| record.location == location);
    log.judge(scan).expect("the start goes on");
    is_kept
}

#[test]
fn e23_a_wrong_bit_is_a_torn_write_unless_its_record_is_known_to_have_been_durable() {
    // Some of these records are the last of their segment.
    for earlier in 0..40 {
        for is_shown_by_cut in [false, true] {
            let mut log = LazyLog::new(earlier);
            log.log.use_version_8();
            log.spare_bytes = 0;
            for _ in 0..earlier {
                write(&mut log);
            }
            let record = write(&mut log);
            log.device.flip_bit(LOG, record.segment, record.offset + 128, 0);
            assert!(!is_kept_by_a_start(&mut log, record), "nothing shows that it was durable");

            if is_shown_by_cut {
                log.checkpoint(SegmentId(0));
            } else {
                let later = write(&mut log);
                assert!(is_kept_by_a_start(&mut log, record));
                // A record with a wrong bit of its own shows it as well.
                log.device.flip_bit(LOG, later.segment, later.offset + 128, 0);
                write(&mut log);
            }
            assert!(is_kept_by_a_start(&mut log, record));
        }
    }
}

#[test]
fn g46_a_start_goes_on_behind_a_damaged_unused_record_and_behind_no_other() {
    let unused = Entry::Unused { kind: 12, shard: ShardId(0), first: 1, last: 0 };
    let keys = Entry::Keys { shard: ShardId(0), first: 0, next: 1 };
    for (entry, goes_on) in [(unused, true), (keys, false)] {
        for (later, is_unreadable) in [(0, false), (0, true), (1, false), (1, true)] {
            let mut log = LazyLog::new(1);
            log.spare_bytes = 0;
            log.log.append(entry, assize_wal::salvage::copy(&[7; 6000])).unwrap();
            log.settle();
            let damaged = log.durable.last().unwrap().1;
            let last = (0..later).map(|_| write(&mut log)).last().unwrap_or(damaged);
            log.checkpoint(SegmentId(0));
            if is_unreadable {
                log.device.make_unreadable(LOG, damaged.segment, damaged.offset + 4096);
            } else {
                (1000..1300)
                    .for_each(|byte| log.device.flip_bit(LOG, damaged.segment, damaged.offset + byte, 0));
            }
            let scan = log.skim().0;
            let has_all = scan.records.last().is_some_and(|record| record.location == last);
            assert_eq!([has_all, log.judge(scan).is_ok()], [goes_on; 2], "{entry:?}, {later} behind it");
        }
    }
}
