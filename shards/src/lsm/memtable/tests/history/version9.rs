//! Runs as engine version 9 stores them.

use alloc::vec;
use alloc::vec::Vec;

use assize_wire::EngineVersion;
use assize_wire::checkpoint::ListedRun;
use zerocopy::IntoBytes;

use super::{Model, Shelved, grain};
use crate::lsm::disk::BLOCK_BYTES;

/// One run of history with 30 rows on 10 pages. Returns its pages and its summary.
fn stored(engine: EngineVersion) -> (Vec<Vec<u8>>, Vec<u8>) {
    let mut shelved = Shelved::new(grain(1 << 20, u64::MAX));
    shelved.store.entities.runs.new.engine = engine;
    (0..30).for_each(|id| shelved.put(id, Some(&[1; 9])));
    let [run] = shelved.checkpoint().runs[..] else { panic!("one run") };
    let (pages, summary) = shelved.records[&run.id].split_at(run.page_records as usize);
    let pages = pages.iter().flat_map(|(_, payload)| payload.chunks(BLOCK_BYTES)).map(<[u8]>::to_vec);
    (pages.collect(), summary[0].1.clone())
}

#[test]
fn g45_only_a_run_for_version_9_has_its_page_list_a_second_time() {
    const SHAPE: usize = 72;
    let (pages, summary) = stored(EngineVersion::V10);
    assert_eq!(pages.len(), 10);
    let (firsts, rest) = summary[SHAPE..].split_at(10 * 8);
    let checks = &rest[..10 * 4];

    let (old_pages, old_summary) = stored(EngineVersion::V9);
    assert_eq!((old_pages.len(), &old_pages[..9]), (12, &pages[..9]));
    let mut extra_checks = Vec::new();
    for (page, listed) in old_pages[10..].iter().zip([0..8, 8..10]) {
        let mut expected =
            [&[0; 2], &firsts[8 * listed.start..8 * listed.end], &checks[4 * listed.start..4 * listed.end]]
                .concat();
        expected.resize(3968, 0);
        assert_eq!(page[..3968], expected);
        extra_checks.push(assize_wire::routing::hash_of_body(&expected, 1) as u32);
    }
    let expected = [&firsts[..8], &firsts[64..72], extra_checks.as_bytes(), &summary[SHAPE..]].concat();
    assert_eq!(old_summary[SHAPE..], expected);
}

#[test]
fn g46_a_start_passes_over_an_entry_without_rows_and_its_checkpoint_drops_that() {
    let mut shelved = Shelved::new(grain(1 << 20, u64::MAX));
    shelved.put(1, Some(&[1]));
    let mut listed = shelved.checkpoint();
    for form in [2_u64, 3] {
        shelved.append(100 + form, vec![7; 3968]);
        shelved.append(100 + form, [1, 32, 1, form << 32 | 2, 0, 0, 0, 0, 0, 1, 0, 0, 0].as_bytes().to_vec());
        listed.runs.push(ListedRun { id: 100 + form, page_records: 1, records: 2 });
    }
    let mut started = shelved.started_from(&listed);
    assert_eq!(started.walk(), Model::from([(1, vec![1])]));
    assert_eq!(started.checkpoint().runs, listed.runs[..1]);
}
