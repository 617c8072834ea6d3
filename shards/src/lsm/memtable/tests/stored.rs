//! The records as a cache of runs, on a disk that answers out of order, and on one that decays.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::name;
use crate::budget::Budget;
use crate::grain::Grain;
use crate::lsm::disk::{BLOCK_BYTES, Damage, Disk, HEADER_BYTES, Place};
use crate::lsm::memtable::Entities;
use crate::lsm::memtable::NOBODY;
use crate::state::State;

struct Stored {
    entities: Entities,
    disk: Disk,
    log: Vec<u8>,
}

impl Stored {
    fn new(hash_mask: u64) -> Stored {
        let grain =
            Grain { page_rows: 3, record_pages: 2, range_pages: 2, fan_in: 2, hash_mask, ..Grain::USUAL };
        let mut entities = Entities::new(1000, 50, 1, &Budget { entities: 8, grain, ..Budget::ALL });
        entities.turn_to_runs();
        Stored { entities, disk: Disk::default(), log: Vec::new() }
    }

    /// With 60 entities, of which most are only on the disk.
    fn filled() -> Stored {
        let mut stored = Stored::new(u64::MAX);
        for id in 0..60 {
            stored.put(id, Some(&[id as u8; 9]));
        }
        stored
    }

    /// The newest read ends first.
    fn serve(&mut self) -> bool {
        let Stored { entities, disk, log } = self;
        let mut any = entities.begin_loads(disk);
        while let Some(record) = disk.writes.iter_mut().find_map(|writes| writes.pop_front()) {
            let offset = log.len();
            log.extend([0; HEADER_BYTES].iter().chain(&record.payload));
            log.resize(log.len().next_multiple_of(BLOCK_BYTES), 0);
            let place = Place { log: 0, offset: offset as u64, bytes: (log.len() - offset) as u32 };
            disk.handle_written(record.ticket, place);
            any = true;
        }
        while let Some(read) = disk.reads.pop_back() {
            let blocks = &log[read.place.offset as usize..][..read.place.bytes as usize];
            if !entities.handle_page(&read, Some(blocks), disk) {
                disk.handle_read(&read, Some(blocks));
            }
            any = true;
        }
        any
    }

    fn load(&mut self, id: u128) -> u32 {
        let mut at = NOBODY;
        self.entities.look_up(&[name(id)], |_, found| at = found);
        while self.serve() {}
        at
    }

    fn put(&mut self, id: u128, state: Option<&[u8]>) {
        let at = self.load(id);
        self.entities.store(at, State::of(state));
        self.entities.look_again();
        loop {
            let Stored { entities, disk, .. } = self;
            let moved = entities.evict(|_, _, _| true)
                | entities.spill()
                | entities.runs.write_changes(disk)
                | entities.runs.merge(true, disk);
            entities.runs.plan_merges();
            if !(moved | self.serve()) {
                break;
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(30))]
    #[test]
    fn g12_g15_a_cache_of_runs_does_what_a_map_does_also_where_hashes_collide(
        steps in proptest::collection::vec((0u128..60, proptest::option::weighted(0.8, 0u8..50)), 150..300),
        hash_mask in prop_oneof![Just(u64::MAX), Just(0xf << 60)],
    ) {
        let (mut stored, mut model) = (Stored::new(hash_mask), BTreeMap::new());
        for (id, length) in steps {
            let at = stored.load(id);
            prop_assert_eq!(stored.entities.state(at), model.get(&id).and_then(Option::as_deref));
            let state = length.map(|length| vec![id as u8; length.into()]);
            stored.put(id, state.as_deref());
            model.insert(id, state);
            prop_assert!(stored.entities.records() <= 16);
        }
        prop_assert!(stored.entities.runs.compaction.ended > 0 && stored.disk.damage.is_none());
    }
}

#[test]
fn g3_a_flipped_bit_anywhere_in_a_page_is_damage_and_never_an_absent_entity() {
    for byte in (HEADER_BYTES..HEADER_BYTES + 100).step_by(7).chain([BLOCK_BYTES - 1]) {
        let mut stored = Stored::filled();
        stored.log.chunks_mut(BLOCK_BYTES).for_each(|block| block[byte] ^= 4);
        let cold = (0..60).find(|id| stored.entities.find(&name(*id)).is_none()).unwrap();
        let at = stored.load(cold);
        assert!(
            stored.entities.is_loading(at) && matches!(stored.disk.damage, Some(Damage::Disk(_))),
            "{byte}"
        );
    }
}

#[test]
fn g19_a_flipped_bit_in_an_idle_record_is_found() {
    let mut stored = Stored::filled();
    let at = stored.load(0);
    assert!(stored.entities.verify(at) && !stored.entities.is_changed(at));
    let state =
        stored.entities.state(at).unwrap().as_ptr().addr() - stored.entities.record(at).as_ptr().addr();
    stored.entities.record_mut(at)[state + 8] ^= 1;
    assert!(!stored.entities.verify(at));
    assert_eq!(stored.entities.cache.damage, Some(Damage::Record(name(0))));
}

#[test]
fn g11_a_hint_loads_an_entity_before_anybody_claims_it() {
    let mut stored = Stored::filled();
    let cold = (0..60).find(|id| stored.entities.find(&name(*id)).is_none()).unwrap();
    stored.entities.warm(&[name(cold)]);
    while stored.serve() {}
    let pages = stored.entities.cache.counts.pages_read;
    let at = stored.load(cold);
    assert_eq!(
        (stored.entities.state(at), stored.entities.cache.counts.pages_read),
        (Some(&[cold as u8; 9][..]), pages)
    );
}

#[test]
fn g21_so_many_changes_ask_for_a_checkpoint() {
    for (checkpoint_entities, asks) in [(60, true), (61, false)] {
        let mut store = crate::Store::new(
            1000,
            50,
            1,
            Budget { grain: Grain { checkpoint_entities, ..Grain::USUAL }, ..Budget::ALL },
        );
        store.entities = Stored::filled().entities;
        assert_eq!(store.wants_checkpoint(), asks);
    }
}

#[test]
fn g21_g28_fuel_counts_as_work_and_then_only_small_checkpoints_are_whole() {
    let budget = Budget { entities: 1 << 30, ..Budget::ALL };
    let mut store = crate::Store::new(1000, 50, 1, budget);
    let half = u64::from(Grain::USUAL.checkpoint_work) / 2;
    for whole_max in [u32::MAX, Grain::USUAL.whole_entities] {
        store.entities.cache.counts.held_work += half;
        store.count_fuel(64 * half - 1);
        assert!(!store.wants_checkpoint());
        assert_eq!(store.entities.cache.whole_max, whole_max);
        store.count_fuel(1);
        assert!(store.wants_checkpoint());
        store.note_checkpoint();
    }
}

#[test]
fn g21_so_much_work_of_held_turns_asks_for_a_checkpoint_also_without_runs() {
    let mut store = crate::Store::new(1000, 50, 1, Budget::ALL);
    for _ in 0..2 {
        store.entities.cache.counts.held_work += u64::from(Grain::USUAL.checkpoint_work) - 1;
        assert!(!store.wants_checkpoint());
        store.entities.cache.counts.held_work += 1;
        assert!(store.wants_checkpoint());
        store.note_checkpoint();
    }
}
