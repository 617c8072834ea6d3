//! What keeps a start short: parts that come as runs, and walks that skip pages.

use alloc::vec;
use alloc::vec::Vec;

use assize_wire::version::ENGINE;
use assize_wire::{EngineVersion, EntityId};

use super::{Listed, Model, Shelved, grain, name, total_of};
use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::BLOCK_BYTES;
use crate::lsm::runs::{NotInOrder, PartRuns, Reading, Row, Tags, Total};
use crate::state::State;

/// The top byte of the ids of a rare kind.
const RARE: u128 = 3 << 120;

impl Shelved {
    /// Its entities are no history.
    fn of_changes(fan_in: u32) -> Shelved {
        Shelved::new(Grain { page_rows: 8, range_pages: 8, fan_in, ..grain(300, u64::MAX) })
    }

    fn change(&mut self, id: u128, state: &[u8]) {
        self.get(id);
        self.store.entities.create(&name(id), state, false, self.slot);
    }

    /// Records with these entities in the order of their hashes.
    fn in_order(&self, entities: &Model, together: usize) -> Vec<Vec<u8>> {
        let mut ids = Vec::from_iter(entities.keys().copied());
        ids.sort_by_key(|id| self.store.entities.hash(&name(*id)));
        let record = |ids: &[u128]| {
            let mut payload = Vec::new();
            ids.iter().for_each(|id| Row::encode(&name(*id), State::of(Some(&entities[id])), &mut payload));
            payload
        };
        ids.chunks(together).map(record).collect()
    }

    fn write_part(&mut self, runs: &mut PartRuns) {
        while runs.step() | runs.has_record() {
            while let Some(record) = runs.poll_record() {
                assert!(runs.has_run(record.run));
                let place = self.append(record.run, record.payload);
                runs.handle_written(record.ticket, place);
            }
        }
    }

    /// A store that starts from a part with these records.
    fn taken_over(&mut self, mut runs: PartRuns, records: &[Vec<u8>]) -> Shelved {
        for record in records {
            assert!(runs.has_room());
            runs.take(record).unwrap();
            self.write_part(&mut runs);
        }
        assert_eq!(runs.end(), None);
        self.write_part(&mut runs);
        let total = Total { count: runs.rows(), sum: runs.sum() };
        let mut started = self.started_from(&Listed { runs: runs.end().unwrap().to_vec(), total });
        assert_eq!(started.store.first_run_place(), runs.first_place());
        started.store.entities.runs.new = self.store.entities.runs.new;
        started
    }

    /// The entities of the rare kind in its runs, and how many pages it has read for them.
    fn walk_rare(&mut self) -> (Model, usize) {
        let tags = Tags::of(&core::array::from_fn(|tag| tag == 3));
        let mut found = Model::new();
        let mut pages = 0;
        let mut next = Some(0);
        while let Some(from) = next {
            let range = self.store.entities.runs.now().read_tagged(from, tags);
            let mut reading = Reading::begin(range, &mut self.store.disk);
            while !reading.poll(&mut self.store.disk) {
                let reads = &self.store.disk.reads;
                pages += reads.iter().map(|read| read.place.bytes as usize / BLOCK_BYTES).sum::<usize>();
                assert!(self.serve());
            }
            let rare = reading.range.rows().into_iter().filter(|(_, row)| row.name().id().0 >= RARE);
            found.extend(rare.filter_map(|(_, row)| Some((row.name().id().0, row.state().get()?.to_vec()))));
            next = reading.range.next_hash();
        }
        (found, pages)
    }
}

fn entities(ids: impl Iterator<Item = u128>) -> Model {
    ids.map(|id| (id, vec![id as u8; id as usize % 40])).collect()
}

#[test]
fn g42_each_stretch_becomes_a_run_that_a_start_takes_up_and_whose_filter_fits_it() {
    let mut receiver = Shelved::of_changes(8);
    let stretches = [entities(0..5000), entities(5000..5001), entities(5001..6000)];
    let mut records = Vec::from_iter(stretches.iter().flat_map(|stretch| receiver.in_order(stretch, 100)));
    records.insert(7, Vec::new());
    let runs = receiver.store.entities.runs.begin_part(1_000_000, 3, EngineVersion::NEWEST);
    // Its own runs go to the same log.
    receiver.change(9999, &[1]);
    receiver.checkpoint();
    assert!(!runs.has_run(*receiver.records.keys().next().unwrap()));

    let mut started = receiver.taken_over(runs, &records);
    started.check();
    assert_eq!(started.walk(), entities(0..6000));
    assert_eq!(started.checkpoint().total, total_of(&entities(0..6000)));
    let entities = &started.store.entities;
    let matches = |id: &u128| entities.runs.may_have(&name(*id), entities.hash(&name(*id)));
    assert!((10_000..30_000).filter(matches).count() < 20);
    assert!(entities.runs.summary_bytes() < 60_000, "{} bytes", entities.runs.summary_bytes());
}

#[test]
fn g42_rows_out_of_order_and_what_is_no_row_are_refused() {
    let mut receiver = Shelved::of_changes(8);
    let [low, high] = &receiver.in_order(&entities(0..40), 20)[..] else { panic!("two records") };
    let mut of_engine = Vec::new();
    Row::encode(&Name::new(ENGINE, EntityId(1)), State::of(Some(&[1])), &mut of_engine);
    let mut tombstone = Vec::new();
    Row::encode(&name(1), State::of(None), &mut tombstone);
    let falling = [&high[..], low].concat();
    let cases: [(u16, [&[u8]; 2]); 6] = [
        (1, [high, low]),
        (1, [low, low]),
        (2, [&[], &falling]),
        (2, [low, &high[..high.len() - 1]]),
        (2, [low, &of_engine]),
        (2, [low, &tombstone]),
    ];
    for (case, (stretches, records)) in cases.into_iter().enumerate() {
        let mut runs = receiver.store.entities.runs.begin_part(40, stretches, EngineVersion::NEWEST);
        assert_eq!(records.map(|record| runs.take(record)), [Ok(()), Err(NotInOrder)], "{case}");
    }
}

#[test]
fn g43_a_walk_for_a_rare_kind_finds_its_newest_rows_and_reads_only_their_pages() {
    for (engine, pages_read) in [(10, 20..50), (9, 20..50), (8, 2500..usize::MAX)] {
        let mut receiver = Shelved::of_changes(8);
        let mut rare = entities(RARE..RARE + 20);
        let all = entities((0..20_000).chain(rare.keys().copied()));
        let runs = receiver.store.entities.runs.begin_part(30_000, 1, EngineVersion(engine));
        let records = receiver.in_order(&all, 300);
        let mut started = receiver.taken_over(runs, &records);
        // The tombstone is the only row of its run.
        started.put(RARE + 1, None);
        rare.remove(&(RARE + 1));
        started.checkpoint();
        started.change(RARE + 2, &[7]);
        rare.insert(RARE + 2, vec![7]);
        started.checkpoint();
        let (found, pages) = started.walk_rare();
        assert_eq!(found, rare);
        assert!(pages_read.contains(&pages), "{pages} pages");
    }
}

#[test]
fn g15_a_tombstone_goes_once_it_has_met_its_last_row_though_an_older_run_stays() {
    let mut receiver = Shelved::of_changes(2);
    let runs = receiver.store.entities.runs.begin_part(1000, 1, EngineVersion::NEWEST);
    let records = receiver.in_order(&entities(0..1000), 300);
    let mut started = receiver.taken_over(runs, &records);
    started.change(RARE, &[1]);
    started.change(7, &[1]);
    started.checkpoint();
    started.put(RARE, None);
    started.put(7, None);
    started.checkpoint();
    let runs = &started.store.entities.runs;
    assert_eq!(
        (runs.compaction.ended, runs.all().len(), runs.now().rows()),
        (1, 2, 1001),
        "only that of 7 hides a row"
    );
    assert_eq!(started.walk_rare(), (Model::new(), 0));
    assert_eq!(started.walk(), entities((0..1000).filter(|id| *id != 7)));
}
