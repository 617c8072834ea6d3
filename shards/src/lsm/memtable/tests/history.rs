//! History beside a map: through changes, checkpoints, merges and starts.

mod starts;
mod version9;

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use assize_wire::checkpoint::ListedRun;
use assize_wire::{EngineVersion, LogicVersions, Slot};
use proptest::prelude::*;

use super::{DOMAIN, name};
use crate::budget::Budget;
use crate::grain::Grain;
use crate::lsm::disk::{BLOCK_BYTES, Damage, HEADER_BYTES, Place};
use crate::lsm::runs::{NewFilter, Row, Run, Total};
use crate::state::State;
use crate::{MemoryPool, Store};

type Model = BTreeMap<u128, Vec<u8>>;

/// A store, and its log of runs.
struct Shelved {
    store: Store,
    log: Vec<u8>,
    /// By run, each record with its payload.
    records: BTreeMap<u64, Vec<(Place, Vec<u8>)>>,
    slot: Slot,
}

/// What a checkpoint has.
struct Listed {
    runs: Vec<ListedRun>,
    total: Total,
}

fn grain(history_bytes: u64, hash_mask: u64) -> Grain {
    let full_merge_bytes = u64::MAX;
    Grain {
        page_rows: 3,
        record_pages: 2,
        range_pages: 2,
        fan_in: 2,
        full_merge_bytes,
        history_bytes,
        hash_mask,
        ..Grain::USUAL
    }
}

impl Shelved {
    fn new(grain: Grain) -> Shelved {
        let mut store = Store::new(100_000, 50, 1, Budget { entities: 16, grain, ..Budget::ALL });
        store.entities.turn_to_runs();
        store.entities.runs.new.engine = EngineVersion::NEWEST;
        Shelved { store, log: Vec::new(), records: BTreeMap::new(), slot: Slot(1) }
    }

    fn append(&mut self, run: u64, payload: Vec<u8>) -> Place {
        let offset = self.log.len();
        self.log.extend([0; HEADER_BYTES].iter().chain(&payload));
        self.log.resize(self.log.len().next_multiple_of(BLOCK_BYTES), 0);
        let place = Place { log: 0, offset: offset as u64, bytes: (self.log.len() - offset) as u32 };
        self.records.entry(run).or_default().push((place, payload));
        place
    }

    fn serve(&mut self) -> bool {
        let mut any = self.store.entities.begin_loads(&mut self.store.disk);
        while let Some(record) = self.store.disk.writes.iter_mut().find_map(|writes| writes.pop_front()) {
            let place = self.append(record.run, record.payload);
            self.store.disk.handle_written(record.ticket, place);
            any = true;
        }
        let Store { entities, disk, .. } = &mut self.store;
        while let Some(read) = disk.reads.pop_back() {
            let blocks = &self.log[read.place.offset as usize..][..read.place.bytes as usize];
            if !entities.handle_page(&read, Some(blocks), disk) {
                disk.handle_read(&read, Some(blocks));
            }
            any = true;
        }
        any
    }

    fn tend(&mut self) {
        self.store.entities.look_again();
        while self.tend_once() {}
        assert_eq!(self.store.poll_damage(), None);
    }

    fn tend_once(&mut self) -> bool {
        self.store.entities.evict(|_, _, _| true) | self.store.make_room(true) | self.serve()
    }

    fn check(&self) {
        self.store.check_invariants();
        self.store
            .check_rows(|place| Some(self.log[place.offset as usize..][..place.bytes as usize].to_vec()));
    }

    fn get(&mut self, id: u128) -> Option<Vec<u8>> {
        let at = self.store.entities.reach(&name(id))?;
        while self.serve() {}
        self.store.entities.state(at).map(<[u8]>::to_vec)
    }

    /// As an event of a held turn does it, whose entities are all marked as history.
    fn put(&mut self, id: u128, state: Option<&[u8]>) {
        self.get(id);
        let entities = &mut self.store.entities;
        match (entities.find(&name(id)), state) {
            (_, Some(state)) => entities.create(&name(id), state, true, self.slot),
            (Some(at), None) => {
                entities.acquire(at, self.slot);
                entities.store_any(at, state);
            }
            (None, None) => {}
        }
    }

    /// Later changes belong to the next slot. Returns the count of the checkpoint's entities.
    fn begin_checkpoint(&mut self) -> u64 {
        self.store.entities.begin_saving(self.slot);
        self.slot = self.slot.next();
        self.store.entities.present()
    }

    fn end_checkpoint(&mut self, count: u64) -> Listed {
        while self.store.step_rows(false, None, 0, &mut Vec::new()).is_some() {
            self.tend();
        }
        let total = Total { count, sum: self.store.entities.end_saving() };
        let mut head =
            assize_wire::checkpoint::PartHead::empty(self.slot, assize_wire::ShardId(0)).encode().to_vec();
        self.store.entities.runs.list(total, &mut head, &mut self.store.disk);
        Listed { runs: ListedRun::behind_head(&head).unwrap().1, total }
    }

    fn checkpoint(&mut self) -> Listed {
        let count = self.begin_checkpoint();
        let listed = self.end_checkpoint(count);
        self.tend();
        listed
    }

    /// Another store on the same disk, as a start makes it.
    fn started_from(&self, listed: &Listed) -> Shelved {
        let mut started = Shelved { log: self.log.clone(), ..Shelved::new(self.store.budget.grain) };
        let entities = &mut started.store.entities;
        for run in &listed.runs {
            let records = &self.records[&run.id];
            let read = |place| {
                records.iter().find(|record| record.0 == place).map(|record| record.1.clone()).ok_or(())
            };
            let places = records.iter().map(|record| record.0).collect();
            Run::restore(*run, places, read)
                .unwrap()
                .unwrap()
                .into_iter()
                .for_each(|run| entities.runs.restore(run));
        }
        let filter =
            NewFilter::make(entities.runs.now(), |jobs| jobs.into_iter().rev().for_each(|job| job()));
        entities.runs.restore_filter(filter);
        entities.restore_count(listed.total.count);
        entities.cache.sum.join(listed.total.sum);
        started
    }

    fn warm_up(&mut self) {
        let read = |place: &Place| self.log[place.offset as usize..][..place.bytes as usize].to_vec();
        self.store.warm_up(|places| Some(places.iter().map(read).collect()));
    }

    fn walk(&mut self) -> Model {
        let (mut found, mut next) = (Model::new(), Some(0));
        while let Some(from) = next {
            self.store.handle_scan(0, DOMAIN, from, &LogicVersions::NONE);
            while self.serve() | self.store.serve_scans(&LogicVersions::NONE) {}
            let (_, step) = self.store.poll_scanned().unwrap();
            found.extend(step.entities.into_iter().map(|(id, state)| (id.0, state.unwrap())));
            next = step.next;
        }
        found
    }

    fn has_on_disk(&self, id: u128) -> bool {
        let first = self.store.first_run_place().map_or(self.log.len(), |place| place.offset as usize);
        let head = Row::head(&name(id), 9);
        self.log[first..].windows(head.len()).any(|bytes| bytes == head)
    }
}

fn total_of(model: &Model) -> Total {
    let mut total = Total::default();
    for (id, state) in model {
        let mut row = Vec::new();
        Row::encode(&name(*id), State::of(Some(state)), &mut row);
        total.add(Row(&row));
    }
    total
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(20))]
    /// Entities are removed and created again, and later slots go on while each checkpoint is taken.
    #[test]
    fn g24_g26_g27_history_does_what_a_map_does_and_a_start_finds_the_map_of_its_checkpoint(
        steps in proptest::collection::vec((0u128..150, proptest::option::weighted(0.7, 0u8..50), any::<bool>()), 300),
        history_bytes in prop_oneof![Just(1), Just(300), Just(1 << 20)],
        hash_mask in prop_oneof![Just(u64::MAX), Just(0xff << 56)],
        purged in 0usize..8,
        switched in 0usize..8,
    ) {
        let (mut shelved, mut model) = (Shelved::new(grain(history_bytes, hash_mask)), Model::new());
        for (round, steps) in steps.chunks(50).enumerate() {
            shelved.store.entities.runs.new.engine = if round < switched { EngineVersion::V9 } else { EngineVersion::V10 };
            let mut taking = None;
            for (at, (id, length, tends)) in steps.iter().enumerate() {
                if at == 40 {
                    taking = Some((shelved.begin_checkpoint(), model.clone()));
                }
                prop_assert_eq!(shelved.get(*id), model.get(id).cloned());
                let state = length.map(|length| vec![at as u8; length.into()]);
                shelved.put(*id, state.as_deref());
                match state {
                    Some(state) => model.insert(*id, state),
                    None => model.remove(id),
                };
                if *tends {
                    shelved.tend();
                }
            }
            shelved.tend();
            shelved.check();
            prop_assert_eq!(&shelved.walk(), &model);
            if round == purged {
                shelved.store.purge();
            }
            let (count, saved) = taking.unwrap();
            let listed = shelved.end_checkpoint(count);
            prop_assert_eq!(listed.total, total_of(&saved));
            let mut started = shelved.started_from(&listed);
            started.store.reaches = round % 2 == 0;
            started.warm_up();
            started.check();
            for id in 0..150 {
                prop_assert_eq!(started.get(id), saved.get(&id).cloned());
            }
        }
        prop_assert!(shelved.store.counts().history_rows > 50);
    }
}

#[test]
fn g24_g25_new_history_takes_no_record_and_no_read_and_an_old_row_takes_one_of_each() {
    let mut shelved = Shelved::new(Grain { page_rows: u32::MAX, fan_in: 8, ..grain(10_000, u64::MAX) });
    for id in 0..20_000 {
        shelved.put(id, Some(&[id as u8; 9]));
        shelved.tend();
    }
    let counts = shelved.store.counts();
    assert_eq!((counts.cached, counts.page_reads, counts.merges), (0, 0, 0));
    assert!(counts.runs > 50, "G27: {} runs", counts.runs);
    assert_eq!(shelved.get(7), Some(vec![7; 9]));
    assert_eq!((shelved.store.counts().cached, shelved.store.counts().page_reads), (1, 1));
}

#[test]
fn g27_runs_of_history_merge_once_they_are_too_many() {
    let mut shelved = Shelved::new(grain(1, u64::MAX));
    for id in 0..200 {
        shelved.put(id, Some(&[1; 9]));
        shelved.tend();
        assert!(shelved.store.counts().runs <= 64);
    }
    assert_eq!(shelved.walk().len(), 200);
}

#[test]
fn g27_a_removed_row_of_history_stays_removed_through_merges_and_a_purge_erases_it() {
    let mut shelved = Shelved::new(grain(1 << 20, u64::MAX));
    shelved.put(1000, Some(&[1; 9]));
    shelved.put(1000, None);
    shelved.store.purge();
    shelved.checkpoint();
    assert!(!shelved.has_on_disk(1000), "it was only in a batch when the purge began");

    shelved = Shelved::new(grain(1, u64::MAX));
    shelved.put(1000, Some(&[1; 9]));
    shelved.put(1000, None);
    for step in 0..200 {
        shelved.put(step % 40, Some(&[step as u8; 9]));
        shelved.tend();
    }
    assert!(shelved.store.counts().merges > 10 && shelved.store.entities.find(&name(1000)).is_none());
    assert_eq!((shelved.get(1000), shelved.has_on_disk(1000)), (None, true));
    shelved.store.purge();
    shelved.checkpoint();
    assert_eq!((shelved.get(1000), shelved.has_on_disk(1000)), (None, false));
}

#[test]
fn g27_the_disk_stays_bounded_where_every_row_of_history_changes() {
    let mut shelved =
        Shelved::new(Grain { page_rows: u32::MAX, full_merge_bytes: 0, ..grain(20_000, u64::MAX) });
    for round in 0..12 {
        for id in 0..3000 {
            shelved.put(id, Some(&[round; 40]));
        }
        shelved.checkpoint();
        let kept = shelved.log.len() - shelved.store.first_run_place().unwrap().offset as usize;
        assert!(kept <= 4 * 3000 * 59, "round {round}: {kept} bytes");
    }
    assert!(shelved.store.counts().full_merges > 0);
}

#[test]
fn g16_no_full_merge_begins_that_could_not_shorten_the_log() {
    for page_rows in [1, 5, u32::MAX] {
        let mut shelved = Shelved::new(Grain { page_rows, full_merge_bytes: 0, ..grain(1 << 20, u64::MAX) });
        for id in 0..3000 {
            shelved.put(id, Some(&[1; 40]));
        }
        shelved.checkpoint();
        shelved.put(0, Some(&[2; 40]));
        shelved.checkpoint();
        assert_eq!(shelved.store.counts().full_merges, 0, "with {page_rows} rows on a page");
    }
}

#[test]
fn g10_an_entity_is_created_although_a_filter_has_come_to_match_it_and_a_load_has_begun() {
    // With one hash for all, each filter matches each name.
    let mut shelved = Shelved::new(grain(1, 0));
    assert_eq!(shelved.store.entities.reach(&name(1)), None);
    shelved.put(2, Some(&[2]));
    shelved.tend();
    let Store { entities, disk, .. } = &mut shelved.store;
    let at = entities.reach(&name(1)).unwrap();
    entities.begin_loads(disk);
    assert!(entities.is_loading(at) && !disk.reads.is_empty());
    entities.create(&name(1), &[1], true, Slot(1));
    assert_eq!(shelved.get(1), Some(vec![1]));
    shelved.check();
}

#[test]
fn g19_g25_the_scrubber_finds_a_filter_of_history_that_has_lost_bits() {
    let mut shelved = Shelved::new(grain(100, u64::MAX));
    (0..50).for_each(|id| shelved.put(id, Some(&[1; 9])));
    shelved.tend();
    for damage in [None, Some(Damage::Summary)] {
        while shelved.store.scrub(|_| None) {}
        assert_eq!(shelved.store.poll_damage(), damage);
        let hash = shelved.store.entities.hash(&name(7));
        shelved.store.entities.runs.history.spoil_filter(hash);
    }
}

#[test]
fn g13_a_checkpoint_of_a_cache_takes_no_step_for_clean_records() {
    let mut store = Store::new(100_000, 50, 1, Budget::ALL);
    store.entities.turn_to_runs();
    (0..50_000).for_each(|id| _ = store.entities.find_or_add(&name(id)));
    store.entities.create(&name(50_000), &[1], false, Slot(1));
    store.entities.begin_saving(Slot(1));
    assert_eq!(core::iter::from_fn(|| store.entities.save_next(1024, &mut Vec::new())).count(), 1);
    assert_eq!(store.entities.runs.changes.unwritten_rows(), 1);
}

#[test]
fn g29_a_shard_takes_the_memory_that_the_others_do_not_need_and_leaves_each_a_quarter() {
    let pool = Arc::new(MemoryPool::default());
    let mut stores = [(); 8].map(|()| Store::new(1 << 20, 50, 1, Budget { entities: 1000, ..Budget::ALL }));
    stores.iter_mut().for_each(|store| store.join_pool(Arc::clone(&pool)));
    // A shard turns to runs at half of its budget.
    let held_whole = stores.each_mut().map(|Store { entities, .. }| {
        while !entities.outgrow() {
            entities.create(&name(entities.present().into()), &[1], false, Slot(1));
            entities.take_from_pool();
        }
        entities.present()
    });
    assert_eq!(held_whole, [(8000 - 7 * 250) / 2, 125, 125, 125, 125, 125, 125, 125]);
}

#[test]
fn g31_a_start_has_what_changed_last_in_memory_and_no_history() {
    let mut shelved = Shelved::new(Grain { fan_in: 8, ..grain(1, u64::MAX) });
    (0..100).for_each(|id| shelved.put(id, Some(&[1; 9])));
    shelved.checkpoint();
    shelved.put(7, Some(&[2; 9]));
    shelved.put(8, None);
    let listed = shelved.checkpoint();
    let mut started = shelved.started_from(&listed);
    started.store.reaches = true;
    started.warm_up();
    assert_eq!((started.store.counts().cached, started.get(7)), (1, Some(vec![2; 9])));
    assert_eq!((started.store.counts().page_reads, started.get(8)), (0, None));
}

#[test]
fn g21_g31_only_what_a_start_would_leave_on_the_disk_brings_a_checkpoint_closer() {
    // Each read of a replay counts one hundredth.
    let mut shelved = Shelved::new(Grain { fan_in: 8, checkpoint_entities: 400, ..grain(1, u64::MAX) });
    shelved.store.reaches = true;
    // All 600 records stay in memory. A start loads 500 rows at most, which is the last four runs.
    shelved.store.entities.set_budget(1000);
    for run in 0..5 {
        for id in 120 * run..120 * (run + 1) {
            shelved.store.entities.create(&name(id), &[1], false, shelved.slot);
        }
        shelved.store.note_checkpoint();
        shelved.checkpoint();
    }
    let read = |shelved: &mut Shelved, id| {
        let at = shelved.store.entities.reach(&name(id)).unwrap();
        shelved.store.entities.count_unwarmed(&[at]);
        shelved.store.replay_hundredths()
    };
    shelved.put(120, Some(&[2]));
    shelved.store.entities.create(&name(600), &[1], false, shelved.slot);
    assert_eq!(read(&mut shelved, 599), 0, "a start loads two of these, and the new one needs no read");
    shelved.put(0, Some(&[2]));
    assert_eq!([119, 119, 0].map(|id| read(&mut shelved, id)), [2; 3], "each counts once, changed or not");

    shelved.store.note_checkpoint();
    shelved.checkpoint();
    assert_eq!(
        [0, 119].map(|id| read(&mut shelved, id)),
        [0, 1],
        "the changed one lies in the newest run now"
    );
}

#[test]
fn g38_slots_wait_only_while_the_next_checkpoint_is_due_and_the_last_one_has_rows_to_write() {
    let due = u64::from(Grain::USUAL.checkpoint_work);
    for is_history in [true, false] {
        let mut shelved = Shelved::new(grain(1 << 20, u64::MAX));
        shelved.store.entities.create(&name(1), &[1], is_history, shelved.slot);
        shelved.store.entities.cache.counts.held_work += due;
        assert!(!shelved.store.must_wait(true), "the slot that begins a checkpoint must come");

        shelved.store.note_checkpoint();
        let count = shelved.begin_checkpoint();
        while shelved.store.step_rows(false, None, 0, &mut Vec::new()).is_some_and(|step| step.is_ok()) {}
        shelved.store.entities.cache.counts.held_work += due - 1;
        assert!(!shelved.store.must_wait(true));
        shelved.store.entities.cache.counts.held_work += 1;
        assert!(shelved.store.must_wait(true));

        shelved.tend();
        assert!(!shelved.store.must_wait(true), "its own writes end the wait");
        assert_eq!(shelved.end_checkpoint(count).runs.len(), 1);
    }
}

#[test]
fn g38_a_merge_stands_back_for_the_history_of_a_checkpoint() {
    let mut shelved = Shelved::new(grain(1 << 20, u64::MAX));
    for id in 0..60 {
        shelved.put(id, Some(&[1; 9]));
        if id % 30 == 29 {
            let count = shelved.begin_checkpoint();
            while shelved.store.step_rows(false, None, 0, &mut Vec::new()).is_some() {
                shelved.tend_once();
            }
            shelved.end_checkpoint(count);
        }
    }
    assert!(shelved.store.counts().is_merging);

    shelved.put(60, Some(&[1; 9]));
    let count = shelved.begin_checkpoint();
    shelved.serve();
    let Store { entities, disk, .. } = &mut shelved.store;
    assert!(!entities.runs.merge(true, disk) && disk.reads.is_empty());
    shelved.end_checkpoint(count);
    assert!(shelved.store.counts().merges > 0, "it goes on once those rows are written");
    shelved.check();
}

#[test]
fn g32_history_leaves_its_records_when_the_shard_turns_to_runs() {
    let mut shelved = Shelved::new(grain(300, u64::MAX));
    shelved.store = Store::new(100_000, 50, 1, shelved.store.budget);
    let mut model = Model::from_iter((0..40).map(|id| (id, vec![id as u8; 9 * id as usize])));
    for (id, state) in &model {
        shelved.store.entities.create(&name(*id), state, *id > 0, Slot(1));
    }
    shelved.put(1, Some(&[7]));
    model.insert(1, vec![7]);
    let entities = &mut shelved.store.entities;
    let lent = entities.find(&name(2)).unwrap();
    entities.set_queue(lent, 0);
    entities.turn_to_runs();
    assert_eq!(Vec::from_iter(entities.iter().map(|at| entities.name(at).id().0)), [0, 2]);
    entities.set_queue(lent, crate::lsm::memtable::NOBODY);

    assert_eq!(shelved.walk(), model);
    let listed = shelved.checkpoint();
    shelved.check();
    assert_eq!(listed.total, total_of(&model));
    assert_eq!(shelved.started_from(&listed).walk(), model);
}

#[test]
fn g34_a_false_match_keeps_no_new_entity_out_of_history_but_a_tombstone_and_a_reader_do() {
    // All fingerprints are equal.
    let mut shelved = Shelved::new(grain(1, 0));
    for id in 0..10 {
        shelved.put(id, Some(&[1]));
        shelved.tend();
    }
    let counts = shelved.store.counts();
    assert_eq!((counts.loads, counts.history_rows, counts.cached), (9, 10, 0));

    shelved.put(0, None);
    let listed = shelved.checkpoint();
    let mut shelved = shelved.started_from(&listed);
    shelved.put(0, Some(&[2]));
    let read = shelved.store.entities.reach(&name(10)).unwrap();
    shelved.store.entities.pin(read);
    shelved.put(10, Some(&[3]));
    assert_eq!((shelved.get(0), shelved.store.entities.state(read)), (Some(vec![2]), Some(&[3][..])));
    assert_eq!(shelved.store.counts().history_rows, 0);
    shelved.check();
}

/// OrderedRowsSkipTheCache.
#[test]
fn g40_each_stretch_of_rising_rows_becomes_one_run_whose_filter_tells_others_apart() {
    let mut shelved = Shelved::new(Grain { page_rows: 16, fan_in: 8, ..grain(300, u64::MAX) });
    shelved.store = Store::new(100_000, 50, 1, Budget { entities: 1000, ..shelved.store.budget });
    shelved.store.entities.turn_to_runs();
    let model = Model::from_iter((0..6010).map(|id| (id, vec![id as u8; id as usize % 40])));
    let mut ids = Vec::from_iter(model.keys().copied());
    for stretch in [0..1000, 1010..6010] {
        ids[stretch].sort_by_key(|id| shelved.store.entities.hash(&name(*id)));
    }
    let mut cached = 0;
    for (at, record) in (0..).step_by(700).zip(ids.chunks(700)) {
        let mut payload = Vec::new();
        record.iter().for_each(|id| Row::encode(&name(*id), State::of(Some(&model[id])), &mut payload));
        cached += shelved.store.take_rows(&payload, 6010 - at).unwrap().count;
        shelved.tend();
        shelved.check();
    }
    assert!(!shelved.store.entities.runs.ordered.end());
    shelved.tend();
    assert!(shelved.store.entities.runs.ordered.end());
    assert!((1..=10).contains(&cached), "{cached} rows have gone through the cache");

    let Store { entities, .. } = &shelved.store;
    assert_eq!(entities.runs.ordered.taken.count + cached, 6010);
    assert_eq!(entities.runs.all().len(), 2);
    let matches = |id: &u128| entities.runs.may_have(&name(*id), entities.hash(&name(*id)));
    assert!((10_000..30_000).filter(matches).count() < 20);
    assert_eq!(shelved.walk(), model);
    assert_eq!(shelved.checkpoint().total, total_of(&model));
}
