//! A start meets a record with one wrong bit (E8, E23).

use assize_wal::{RecordLocation, SegmentId};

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
