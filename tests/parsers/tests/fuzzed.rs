//! Bounded, repeatable fuzzing of the targets with several parsers: their seeds, with bytes changed, cut or grown.
//! `tests/fuzz` runs the same functions without bounds.

use assize_parsers::{Target, bytes_of, groups, input};
use assize_test_support::rng::Rng;

fn target(name: &str) -> Target {
    groups().into_iter().find(|target| target.name == name).unwrap()
}

fn fuzz(name: &str, cases: usize) {
    let (Target { run, seeds, .. }, mut rng) = (target(name), Rng::seeded(1));
    let seeds = seeds();
    // Otherwise the fuzzer would test only a checksum, or the first check of a parser.
    seeds.iter().for_each(|seed| assert!(run(seed), "a seed is refused: {}", seed.escape_ascii()));
    for seed in seeds.iter().cycle().take(cases) {
        let mut data = seed.clone();
        for _ in 0..=rng.below(3) {
            let (at, byte) = (rng.below(data.len() as u64) as usize, rng.next() as u8);
            match rng.below(8) {
                0 => data.truncate(at + 1),
                1 => data.insert(at, byte),
                2..5 => data[at] = byte,
                _ => data[at] ^= 1 << (byte % 8),
            }
        }
        run(&data);
    }
}

#[test]
fn a_page_that_names_more_rows_than_it_has_is_not_read() {
    let summary = bytes_of(&[1, 51, 2, 2, 1, 0, 0, 0, 0, 5, 9, 0]);
    for length in [3967u16, u16::MAX] {
        let page = length.to_le_bytes();
        assert!((target("checkpoint").run)(&input(
            2,
            &[&[1, 2], &bytes_of(&[7]), &page, &[0, 0], &summary, &[0xff; 64]]
        )));
    }
}

#[test]
fn a_table_with_keys_outside_its_numbers_is_refused() {
    for (shape_and_times, slot) in [
        (&[100, 108, 13, 4, 1, 2, 3, 4][..], 0x13),
        (&[u64::MAX - 8, u64::MAX, 13, 4, 1, 2, 3, 4], 0),
        (&[100, 108, 13, 1 << 63, 1, 2], 0),
    ] {
        let table = bytes_of(&[shape_and_times, &[slot], &[0; 7]].concat());
        assert!(!(target("checkpoint").run)(&input(3, &[&bytes_of(&[0x10, 9]), &[0, 0], &table])));
    }
}

#[test]
fn a_superblock_that_has_met_a_replica_without_a_disk_is_refused() {
    let Target { run, seeds, .. } = target("superblock");
    let mut data = seeds().remove(0);
    // One later replica: id 13, no disk, and the number of the pair.
    data[1 + 574] = 1;
    data[1 + 576..][..13].copy_from_slice(&[13, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x40]);
    assert!(!run(&data));
}

macro_rules! fuzzed {
    ($($name:ident: $cases:literal),*) => {
        $(#[test]
        fn $name() {
            fuzz(stringify!($name), $cases);
        })*
    };
}

fuzzed!(journal: 5000, superblock: 2000, checkpoint: 2000, peer: 5000, transaction: 5000, bookmark: 2000);
fuzzed!(notation: 5000, files: 1000, http: 2000, identity: 200, configuration: 500, envelope: 2000);
fuzzed!(archive: 2000, reach: 3000, workbook: 500, module: 200, description: 1000);
