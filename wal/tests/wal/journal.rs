//! The journal in persistent memory (J1 to J8), in a memory that tears by words.

use assize_wal::journal::{Journal, JournalFault, Journaled, Stamp, Taken, TornMemory};
use assize_wal::memory::Random;
use assize_wal::{Completion, DeviceError, Done, Operation, SegmentId};

use crate::journaled::{LOG, STAMP, crash_at_every_store, id, power_cut, record};

#[test]
fn j2_a_crash_at_any_store_leaves_the_state_before_or_after() {
    (0..6).for_each(crash_at_every_store);
}

#[test]
fn j4_j6_the_disk_and_the_journal_together_have_all_that_completed() {
    let only_in_journals: usize = (0..60).map(power_cut).sum();
    assert!(only_in_journals > 30, "the disk lacked only {only_in_journals} writes");
}

#[test]
fn j1_j3_every_flipped_bit_that_a_start_relies_on_is_found() {
    let (mut random, mut journal) = (Random(1), Journal::create(TornMemory::new(4096 + 1024), STAMP));
    let mut append =
        |journal: &mut Journal<_>| journal.append(SegmentId(1), 0, &[record(&mut random, 90)]).unwrap();
    let head = (0..4).map(|_| append(&mut journal)).last().unwrap();
    journal.release(head);
    let tail = (0..3).map(|_| append(&mut journal)).last().unwrap();
    assert!(head < 1024 && tail > 1024, "the entries pass the end of the ring");
    let mut image = journal.memory().crash(|_| false);
    let (whole, mut found) = (TornMemory::recover(&image).unwrap(), 0);
    for bit in (0..192 * 8).chain(4096 * 8..image.len() * 8) {
        image[bit / 8] ^= 1 << (bit % 8);
        match TornMemory::recover(&image) {
            Ok(contents) => assert_eq!(contents, whole, "bit {bit}"),
            Err(_) => found += 1,
        }
        image[bit / 8] ^= 1 << (bit % 8);
    }
    assert_eq!(found, 8 * (8 + 64 + tail - head), "the selector, its cell and the entries");
    assert_eq!(TornMemory::recover(&image[..4096 + 512]), Err(JournalFault::Header));
    assert_eq!(TornMemory::recover(&[0; 8192]), Err(JournalFault::Header));
}

#[test]
fn j8_only_the_journal_of_the_superblocks_start_counts() {
    let mut journal = Journal::create(TornMemory::new(8192), STAMP);
    let check = |journal: &Journal<TornMemory>, expected| {
        TornMemory::recover(&journal.memory().crash(|_| false)).unwrap().check(expected)
    };
    assert_eq!(check(&journal, STAMP), Ok(()));
    assert_eq!(check(&journal, Stamp { owner: 78, ..STAMP }), Err(JournalFault::Foreign));
    assert_eq!(check(&journal, Stamp { incarnation: 4, ..STAMP }), Err(JournalFault::Older));
    assert_eq!(check(&journal, Stamp { failed_saves: 2, ..STAMP }), Err(JournalFault::FailedSave));
    assert_eq!(check(&journal, Stamp { incarnation: 2, ..STAMP }), Ok(()), "a start was cut off");
    let position = journal.append(SegmentId(1), 0, &[record(&mut Random(1), 9)]).unwrap();
    journal.release(position);
    assert_eq!(check(&journal, Stamp { incarnation: 2, ..STAMP }), Err(JournalFault::Newer));
}

#[test]
fn j8_a_count_of_failed_saves_must_stay_unless_the_journal_was_closed() {
    let counted = assize_wal::journal::counted_saves;
    let passes = |memory: &TornMemory| {
        let found = TornMemory::recover(&memory.crash(|_| false)).unwrap();
        // As it was, one more, other modules, and unreadable.
        [counted(1, b"a"), counted(2, b"a"), counted(1, b"b"), 0]
            .map(|failed_saves| found.check(Stamp { failed_saves, ..STAMP }).is_ok())
    };
    let stamped = |failed_saves| Journal::create(TornMemory::new(8192), Stamp { failed_saves, ..STAMP });
    assert_eq!(passes(stamped(counted(1, b"a")).memory()), [true, false, false, false]);
    assert_eq!(passes(&stamped(counted(1, b"a")).close()), [true; 4]);
    assert_eq!(passes(stamped(1).memory())[..2], [true, false], "a stamp of 0.2.0");
}

fn write(journaled: &mut Journaled<TornMemory>, first_block: u64, blocks: u64) -> Taken {
    let buffers = (0..blocks).map(|seed| record(&mut Random(seed), 9)).collect();
    let (segment, offset) = (SegmentId(1), first_block * 4096);
    journaled.take(Operation::Write { id: id(first_block), segment, offset, buffers, flush: true })
}

#[test]
fn j4_j5_the_disk_gets_one_write_after_5_ms_or_256_kib_and_a_large_group_at_once() {
    let mut journaled = Journaled::new(Journal::create(TornMemory::new(1 << 20), STAMP), LOG);
    let behind = |journaled: &mut Journaled<_>, now_ns| {
        let Operation::Write { id, offset, buffers, flush: true, .. } =
            journaled.poll_operation(now_ns, false)?
        else {
            panic!("not a durable write");
        };
        assert!(
            journaled.handle_completion(Completion { id, result: Ok(Done::Complete) }).unwrap().is_none()
        );
        Some((offset / 4096, buffers.len()))
    };
    (0..3).for_each(|block| assert!(matches!(write(&mut journaled, block, 1), Taken::Durable(_))));
    assert_eq!((behind(&mut journaled, 1), journaled.due_ns()), (None, Some(5_000_001)));
    assert_eq!((behind(&mut journaled, 5_000_001), journaled.is_empty()), (Some((0, 3)), true));
    assert!(matches!(write(&mut journaled, 3, 64), Taken::Durable(_)));
    assert_eq!(behind(&mut journaled, 5_000_001), Some((3, 64)));
    assert!(matches!(write(&mut journaled, 67, 65), Taken::Disk(_)));
}

#[test]
fn j4_the_journal_keeps_what_the_disk_refused() {
    let mut journaled = Journaled::new(Journal::create(TornMemory::new(1 << 20), STAMP), LOG);
    assert!(matches!(write(&mut journaled, 0, 2), Taken::Durable(_)));
    let id = journaled.poll_operation(0, true).unwrap().id();
    let result = Err(DeviceError::Io { code: 5, place: String::new() });
    assert!(journaled.handle_completion(Completion { id, result }).is_err());
    assert!(journaled.poll_operation(0, true).is_none(), "L3: it is not tried again");
    assert_eq!(TornMemory::recover(&journaled.journal().memory().crash(|_| false)).unwrap().records.len(), 2);
}
