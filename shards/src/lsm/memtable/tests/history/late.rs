//! Starts that leave old runs bare: atlases, memos and the late index.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::{Range, RangeInclusive};

use assize_wire::LogicVersions;
use assize_wire::checkpoint::ListedRun;
use proptest::prelude::*;
use zerocopy::IntoBytes;

use super::starts::RARE;
use super::{DOMAIN, Listed, Model, Shelved, grain, name, total_of};
use crate::grain::Grain;
use crate::lsm::disk::{BLOCK_BYTES, Damage, HEADER_BYTES, Place};
use crate::lsm::runs::{KeyTables, Member, NewFilter, Run};
use crate::{LateIndex, Name, StoredRun};

pub(super) struct NoTables;

impl KeyTables for NoTables {
    fn stored(&self) -> Vec<(Member, u64)> {
        Vec::new()
    }

    fn slots(&self, _: &Member, _: RangeInclusive<u32>, _: &mut dyn FnMut(u32)) {
        panic!("there is no table");
    }
}

/// Eight tables with evenly spread keys. Like real ones, each adds slots of other buckets.
struct EvenTables {
    keys_each: u64,
}

impl KeyTables for EvenTables {
    fn stored(&self) -> Vec<(Member, u64)> {
        (0..8).map(|table| (Member([table; 4]), self.keys_each)).collect()
    }

    fn slots(&self, _: &Member, tops: RangeInclusive<u32>, take: &mut dyn FnMut(u32)) {
        let slot_of = |top: u32| ((u64::from(top) * self.keys_each) >> 32) as u32;
        (slot_of(*tops.start())..slot_of(*tops.end()) + 32).for_each(take);
    }
}

/// A store that has started without its whole index.
struct Late {
    shelved: Shelved,
    index: LateIndex,
    /// Of the summaries, before it could run.
    bytes_read: usize,
}

impl Shelved {
    fn charting(grain: Grain) -> Shelved {
        let mut shelved = Shelved::new(grain);
        shelved.store.entities.runs.new.tags_pages = true;
        shelved.store.prepare_starts();
        shelved
    }

    /// With pages as large as the engine's, and a run of history for every 1,000 rows.
    fn of_large_pages(atlas_entries: u64) -> Shelved {
        Shelved::charting(Grain { history_bytes: 20_000, atlas_entries, ..Grain::USUAL })
    }

    fn add(&mut self, ids: Range<u128>) {
        for id in ids {
            self.put(id, Some(&[id as u8]));
            self.tend();
        }
    }

    fn started_late(&self, listed: &Listed, memos: &[Vec<u8>]) -> Late {
        let mut shelved = Shelved::charting(self.store.budget.grain);
        shelved.log = self.log.clone();
        shelved.records = self.records.clone();
        shelved.store.number_runs_above(self.store.entities.runs.new.last_id);
        let bytes_read = core::cell::Cell::new(0);
        let restore = |run: &ListedRun, is_bare: bool| {
            let id = run.id;
            let places = self.records[&id].iter().map(|record| record.0).collect();
            let read = |place: Place| {
                let payload = &self.records[&id].iter().find(|record| record.0 == place).ok_or(())?.1;
                bytes_read.set(bytes_read.get() + payload.len());
                Ok::<_, ()>(payload.clone())
            };
            let run = if is_bare {
                Run::restore_bare(*run, places, read)
            } else {
                Run::restore(*run, places, read)
            };
            run.unwrap().unwrap()
        };
        let entities = &mut shelved.store.entities;
        let mut bare = Vec::new();
        let mut all = Vec::from_iter(listed.runs.iter().map(|run| (run, restore(run, true))));
        all.sort_by_key(|(_, run)| run.atlas_kind().is_none());
        for (at, run) in all {
            if run.atlas_kind().is_none() && entities.runs.may_stay_bare(&run) {
                bare.push(at);
                entities.runs.push(run);
            } else {
                entities.runs.push(restore(at, false));
            }
        }
        let run_all = |jobs: Vec<crate::Job<'_>>| jobs.into_iter().for_each(|job| job());
        entities.runs.await_late_index(memos);
        entities.runs.take_filter(NewFilter::make(entities.runs.now(), run_all));
        entities.restore_count(listed.total.count);
        entities.cache.sum.join(listed.total.sum);
        let before = bytes_read.get();
        let whole = bare.into_iter().map(|at| StoredRun(restore(at, false))).collect();
        let index = LateIndex::new(entities.runs.now(), whole, run_all);
        Late { shelved, index, bytes_read: before }
    }

    fn complete(&mut self, index: LateIndex) {
        self.store.entities.runs.complete(&index.runs, index.filter);
    }

    /// Loads these entities as a slot does. No merge and no atlas gets on meanwhile.
    fn claim(&mut self, ids: Range<u128>) {
        for id in ids {
            self.store.entities.warm(&[name(id)]);
            while self.serve() | self.store.entities.evict(|_, _, _| true) {}
        }
    }

    /// How many pages it reads for these entities, which must have these states.
    fn reads_for(&mut self, ids: Range<u128>, state_of: fn(u128) -> Option<Vec<u8>>) -> u64 {
        let before = self.store.counts().page_reads;
        for id in ids {
            assert_eq!(self.get(id), state_of(id), "{id}");
            self.tend();
        }
        self.store.counts().page_reads - before
    }
}

fn added(id: u128) -> Option<Vec<u8>> {
    Some(vec![id as u8])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    /// After each round a start takes up its checkpoint with all memos, also those of later slots. Some starts go on
    /// in its place, and get their late index in the next round.
    #[test]
    fn g45_g46_g47_a_late_start_finds_the_map_of_its_checkpoint_and_goes_on_as_a_map_does(
        steps in proptest::collection::vec((0u128..200, proptest::option::weighted(0.7, 0u8..50)), 480),
        atlas_entries in prop_oneof![Just(1), Just(8), Just(30)],
        hash_mask in prop_oneof![Just(u64::MAX), Just(0xff << 56)],
        purged in 0usize..10,
        comes_at in 0usize..60,
    ) {
        let mut shelved = Shelved::charting(Grain { atlas_entries, ..grain(100, hash_mask) });
        let mut model = Model::new();
        let mut awaited = None;
        let mut bare_runs = 0;
        for (round, steps) in steps.chunks(60).enumerate() {
            let mut saved = None;
            for (at, (id, length)) in steps.iter().enumerate() {
                if at == 30 {
                    if round == purged {
                        shelved.store.purge();
                    }
                    saved = Some((shelved.checkpoint(), model.clone()));
                }
                if at == 45 {
                    shelved.store.entities.runs.note_active();
                }
                if let Some(index) = awaited.take_if(|_| at == comes_at) {
                    shelved.complete(index);
                }
                prop_assert_eq!(shelved.get(*id), model.get(id).cloned());
                let state = length.map(|length| vec![at as u8; length.into()]);
                shelved.put(*id, state.as_deref());
                match state {
                    Some(state) => model.insert(*id, state),
                    None => model.remove(id),
                };
                shelved.tend();
            }
            shelved.check();
            let (listed, saved) = saved.unwrap();
            prop_assert_eq!(listed.total, total_of(&saved));
            let Late { shelved: mut started, index, .. } = shelved.started_late(&listed, &shelved.memos);
            bare_runs += started.store.entities.runs.now().bare_runs();
            started.check();
            prop_assert_eq!(&started.walk(), &saved);
            for id in 0..200 {
                prop_assert_eq!(started.get(id), saved.get(&id).cloned());
                started.tend();
            }
            if round % 3 == 1 {
                started.memos.append(&mut shelved.memos);
                (shelved, model, awaited) = (started, saved, Some(index));
            }
        }
        prop_assert!(bare_runs > 0);
    }
}

#[test]
fn g45_an_atlas_of_keys_does_not_bring_the_next_full_merge_about() {
    let full_merge_bytes = 2_000_000;
    for page_rows in [1, 5, u32::MAX] {
        for keys_each in [15, 90, 3000, 30_000] {
            let grain = Grain { page_rows, full_merge_bytes, atlas_entries: 4, ..grain(1 << 20, u64::MAX) };
            let mut shelved = Shelved::new(grain);
            shelved.store.entities.runs.new.tags_pages = true;
            shelved.put(0, Some(&[1]));
            shelved.checkpoint();
            shelved.store.prepare_starts();
            let tables = EvenTables { keys_each };
            while shelved.store.entities.runs.chart(true, &tables, &mut shelved.store.disk) | shelved.serve()
            {
            }
            let written = shelved.log.len() as u64;
            assert!(
                written < full_merge_bytes / 2,
                "{written} bytes: {page_rows} rows a page, {keys_each} keys"
            );
            assert!(keys_each > 15 || shelved.store.counts().atlases == 1, "a few keys get their atlas");
        }
    }
}

#[test]
fn g45_g46_an_old_shard_has_few_atlases_and_its_look_ups_read_one_page_of_each() {
    let mut shelved = Shelved::of_large_pages(2000);
    let mut most_atlases = 0;
    for thousand in 0..60 {
        shelved.add(1000 * thousand..1000 * (thousand + 1));
        most_atlases = most_atlases.max(shelved.store.counts().atlases);
    }
    assert!((2..=4).contains(&most_atlases), "{most_atlases}");
    let listed = shelved.checkpoint();
    let atlases = shelved.store.counts().atlases;
    let Late { shelved: mut started, index, .. } = shelved.started_late(&listed, &[]);
    assert!(started.store.entities.runs.now().bare_runs() >= 57);
    let absent = started.reads_for(100_000..101_000, |_| None);
    assert!((1000 * atlases..1020 * atlases).contains(&absent), "{absent} reads of {atlases} atlases");
    let present = started.reads_for(5000..6000, added);
    // The row's own page comes after its folio (G49).
    assert!(present <= 1020 * (atlases + 2), "{present} reads of {atlases} atlases");

    started.add(60_000..63_000);
    started.complete(index);
    started.check();
    assert_eq!(started.reads_for(200_000..201_000, |_| None), 0);
    assert!(started.reads_for(0..63_000, added) < 64_000);
}

#[test]
fn g46_a_start_reads_little_of_a_large_summary() {
    let mut shelved = Shelved::charting(Grain { atlas_entries: 100_000, ..Grain::USUAL });
    for id in 0..150_000 {
        shelved.put(id, added(id).as_deref());
    }
    for has_merged in [false, true] {
        shelved.checkpoint();
        let listed = shelved.checkpoint();
        assert_eq!(shelved.store.counts().atlases, u64::from(!has_merged));
        let Late { shelved: mut started, bytes_read, .. } = shelved.started_late(&listed, &[]);
        assert!(bytes_read < 150_000, "{bytes_read} bytes");
        let held = started.store.entities.runs.now().stored().map(|run| run.summary_bytes()).sum::<u64>();
        assert!(held < 2000, "G49: {held} bytes stand for {} pages", 150_000 / 200);
        started.reads_for(0..100, added);
        shelved.store.purge();
    }
}

#[test]
fn g47_a_replay_reads_no_atlas_for_what_its_memos_have_although_that_atlas_has_gone() {
    let mut shelved = Shelved::of_large_pages(2000);
    shelved.add(0..2500);
    let listed = shelved.checkpoint();
    shelved.add(2500..9000);
    assert!(!shelved.checkpoint().runs.contains(listed.runs.last().unwrap()));
    for (memos, reads) in [(&shelved.memos[..], 0..1), (&[], 6000..6100)] {
        let mut started = shelved.started_late(&listed, memos).shelved;
        let read = started.reads_for(2500..8500, |_| None);
        assert!(reads.contains(&read), "{read} reads with {} memos", memos.len());
    }
}

#[test]
fn g47_what_a_late_shard_has_read_for_in_vain_is_in_its_own_memos() {
    let mut shelved = Shelved::of_large_pages(2000);
    shelved.add(0..2500);
    let listed = shelved.checkpoint();
    let mut started = shelved.started_late(&listed, &[]).shelved;
    started.add(2500..4000);
    let mut again = shelved.started_late(&listed, &started.memos).shelved;
    assert_eq!(again.reads_for(2500..3500, |_| None), 0);
}

#[test]
fn g47_no_memo_hides_a_row_that_a_later_merge_has_dropped() {
    let mut shelved = Shelved::charting(Grain { atlas_entries: 4, ..grain(100, u64::MAX) });
    shelved.add(0..40);
    let listed = shelved.checkpoint();
    (0..40).for_each(|id| shelved.put(id, None));
    shelved.store.purge();
    shelved.checkpoint();
    shelved.add(100..200);
    // These memos are still about the runs of the first checkpoint, and the later ones are not.
    shelved.reads_for(0..40, |_| None);
    shelved.checkpoint();
    shelved.store.entities.runs.note_active();
    let memos = shelved.memos.len();
    shelved.reads_for(0..40, |_| None);
    assert!(shelved.memos.len() > memos + 20);
    shelved.started_late(&listed, &shelved.memos).shelved.reads_for(0..40, added);
}

#[test]
fn g47_memos_count_on_both_sides_of_a_full_merge_until_its_checkpoint_is_active() {
    let mut shelved = Shelved::of_large_pages(2000);
    shelved.add(0..2500);
    shelved.store.purge();
    let count = shelved.begin_checkpoint();
    let before = shelved.end_checkpoint(count);
    (10_000..11_000).for_each(|id| assert_eq!(shelved.get(id), None));
    assert_eq!(shelved.store.counts().full_merges, 0);
    shelved.tend();
    assert_eq!(shelved.store.counts().full_merges, 1);
    shelved.store.entities.runs.note_active();
    shelved.reads_for(11_000..12_000, |_| None);
    let after = shelved.checkpoint();
    shelved.store.entities.runs.note_active();
    shelved.reads_for(12_000..13_000, |_| None);
    let reads = |listed, ids| shelved.started_late(listed, &shelved.memos).shelved.reads_for(ids, |_| None);
    assert_eq!([reads(&before, 10_000..12_000), reads(&after, 10_000..12_500)], [0, 0]);
    assert!(reads(&before, 12_000..12_500) >= 500, "no start begins there any more");
}

#[test]
fn g21_g47_a_load_counts_the_reads_of_a_late_replay_unless_a_memo_spares_them() {
    let mut shelved = Shelved::of_large_pages(8000);
    shelved.add(0..2500);
    shelved.store.purge();
    shelved.checkpoint();
    shelved.add(2500..4000);
    let listed = shelved.checkpoint();
    for (ids, late_reads) in [(0..1000, 2000), (3000..4000, 0)] {
        let before = shelved.store.entities.cache.counts.late_reads;
        shelved.claim(ids.clone());
        assert_eq!(shelved.store.entities.cache.counts.late_reads - before, late_reads);
        shelved.reads_for(100_000..102_048, |_| None);
        let read = shelved.started_late(&listed, &shelved.memos).shelved.reads_for(ids, added);
        assert!((1000..=1020 + late_reads).contains(&read), "{read} reads");
    }
    shelved.store.budget.grain.checkpoint_entities = 8000;
    assert_eq!(shelved.store.replay_hundredths(), 50, "2,000 loads and 2,000 further reads");

    let before = (shelved.store.entities.cache.counts.late_reads, shelved.memos.len());
    shelved.reads_for(0..4000, added);
    let after = (shelved.store.entities.cache.counts.late_reads, shelved.memos.len());
    assert_eq!(after, before, "no replay repeats the loads of a client's reads");
}

#[test]
fn g47_no_memo_hides_history_that_an_atlas_has_although_it_was_merged_since() {
    let mut shelved = Shelved::charting(Grain { atlas_entries: 40, ..grain(1 << 20, u64::MAX) });
    shelved.add(0..36);
    shelved.checkpoint();
    shelved.add(36..41);
    shelved.checkpoint();
    let listed = shelved.checkpoint();
    assert_eq!((shelved.store.counts().atlases, shelved.store.counts().merges), (1, 0));
    shelved.add(41..46);
    shelved.checkpoint();
    assert_eq!((shelved.store.counts().atlases, shelved.store.counts().merges), (1, 1));
    shelved.claim(0..46);
    shelved.reads_for(1000..1020, |_| None);
    shelved.started_late(&listed, &shelved.memos).shelved.reads_for(0..41, added);
}

#[test]
fn g47_no_memo_hides_a_row_of_a_large_run_that_a_later_small_merge_has_dropped() {
    let mut shelved = Shelved::charting(Grain { atlas_entries: 400, ..grain(1 << 20, u64::MAX) });
    shelved.add(0..100);
    shelved.store.purge();
    shelved.checkpoint();
    let listed = shelved.checkpoint();
    for id in 0..100 {
        shelved.put(id, None);
        shelved.checkpoint();
    }
    assert!(shelved.store.entities.runs.rows() < 20);
    shelved.reads_for(0..400, |_| None);
    shelved.started_late(&listed, &shelved.memos).shelved.reads_for(0..100, added);
}

#[test]
fn g47_no_memo_hides_history_that_a_full_merge_reads() {
    let mut shelved = Shelved::of_large_pages(8000);
    shelved.add(0..2500);
    shelved.store.purge();
    let count = shelved.begin_checkpoint();
    shelved.end_checkpoint(count);
    shelved.claim(0..2500);
    assert!(shelved.store.is_purging());
    shelved.tend();
    let listed = shelved.checkpoint();
    shelved.started_late(&listed, &shelved.memos).shelved.reads_for(0..2500, added);
}

#[test]
fn g43_g49_a_walk_for_a_rare_kind_reads_few_folios_of_a_bare_run() {
    let mut shelved = Shelved::charting(Grain { atlas_entries: 4000, ..grain(1 << 20, u64::MAX) });
    let rare = Model::from_iter((RARE..RARE + 5).map(|id| (id, vec![1])));
    (0..6000).for_each(|id| shelved.put(id, added(id).as_deref()));
    rare.iter().for_each(|(id, state)| shelved.put(*id, Some(state)));
    shelved.store.purge();
    shelved.checkpoint();
    let listed = shelved.checkpoint();
    let mut started = shelved.started_late(&listed, &[]).shelved;
    assert_eq!(started.store.entities.runs.now().bare_runs(), 1);
    let (found, pages) = started.walk_rare();
    assert!(found == rare && pages <= 4 * rare.len(), "{found:?} on {pages} pages");
}

#[test]
fn g3_g49_a_damaged_folio_or_page_of_a_bare_run_is_damage_and_never_an_absent_entity() {
    let mut shelved = Shelved::of_large_pages(400);
    shelved.add(0..150);
    shelved.store.purge();
    shelved.checkpoint();
    let listed = shelved.checkpoint();
    let (place, pages) = &shelved.records[&listed.runs[0].id][0];
    assert_eq!(pages.len().div_ceil(BLOCK_BYTES), 2, "a page of rows, and its folio");
    for (page, walks) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut started = shelved.started_late(&listed, &[]).shelved;
        started.log[place.offset as usize + page * BLOCK_BYTES + HEADER_BYTES + 9] ^= 0x80;
        if walks {
            started.store.handle_scan(0, DOMAIN, 0, &LogicVersions::NONE);
        } else {
            started.store.entities.reach(&name(7)).unwrap();
        }
        while started.serve()
            | started.store.serve_scans(&LogicVersions::NONE)
            | !started.store.disk.reads.is_empty()
        {}
        assert!(started.store.entities.find(&name(7)).is_none_or(|at| started.store.entities.is_loading(at)));
        assert!(started.store.poll_scanned().is_none());
        assert!(matches!(started.store.poll_damage(), Some(Damage::Disk(_))), "page {page}");
    }
}

#[test]
fn g45_g46_a_purge_waits_for_the_late_index_and_then_no_atlas_keeps_the_old_rows() {
    let mut shelved = Shelved::charting(Grain { atlas_entries: 4, ..grain(100, u64::MAX) });
    shelved.add(0..40);
    let listed = shelved.checkpoint();
    let Late { shelved: mut started, index, .. } = shelved.started_late(&listed, &[]);
    let end = started.log.len() as u64;
    started.store.purge();
    assert!(!started.store.wants_checkpoint());
    started.checkpoint();
    assert!(started.store.is_purging() && started.store.counts().merges == 0);
    started.complete(index);
    assert!(started.store.wants_checkpoint());
    started.checkpoint();
    assert!(!started.store.is_purging() && started.store.first_run_place().unwrap().offset >= end);
}

#[test]
fn g47_u14_no_memo_that_is_written_after_a_purge_has_an_id_from_before_it() {
    for is_purged in [false, true] {
        let mut shelved = Shelved::of_large_pages(2000);
        shelved.add(0..2500);
        shelved.put(777_777, Some(&[1]));
        if is_purged {
            shelved.store.purge();
        }
        shelved.add(2500..3500);
        let has_it =
            |memo: &Vec<u8>| memo.windows(size_of::<Name>()).any(|id| id == name(777_777).as_bytes());
        assert_eq!(shelved.memos.iter().any(has_it), !is_purged);
    }
}

#[test]
fn g3_a_damaged_page_of_an_atlas_is_damage_and_never_an_absent_entity() {
    let mut shelved = Shelved::of_large_pages(2000);
    shelved.add(0..2500);
    let listed = shelved.checkpoint();
    let mut started = shelved.started_late(&listed, &[]).shelved;
    let (place, _) = shelved.records[&listed.runs.last().unwrap().id][0];
    for block in started.log[place.offset as usize..][..place.bytes as usize].chunks_mut(BLOCK_BYTES) {
        block[HEADER_BYTES + 2..].fill(0);
    }
    let at = started.store.entities.reach(&name(7)).unwrap();
    while started.serve() {}
    assert!(started.store.entities.is_loading(at));
    assert!(matches!(started.store.poll_damage(), Some(Damage::Disk(_))));
}
