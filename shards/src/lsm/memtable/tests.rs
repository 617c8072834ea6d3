//! The records against a map, and the queues.

mod history;
mod stored;

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use assize_wire::{DomainId, EntityId, ShardId, Slot};
use proptest::prelude::*;

use crate::Name;
use crate::exchange::{Buffers, Head, RowsWriter};
use crate::lsm::memtable::{Entities, NOBODY};
use crate::registrar::Turns;
use crate::state::State;

const DOMAIN: DomainId = DomainId(3);

fn name(id: u128) -> Name {
    Name::new(DOMAIN, EntityId(id))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn records_do_what_a_map_does_also_beyond_their_capacity(
        steps in proptest::collection::vec((0u128..60, proptest::option::of(0u8..50)), 0..300),
    ) {
        let mut entities = Entities::new(5, 50, 1, &crate::Budget::ALL);
        let mut model = BTreeMap::new();
        for (id, length) in steps {
            let mut at = NOBODY;
            entities.look_up(&[name(id)], |_, found| at = found);
            prop_assert_eq!(entities.state(at), model.get(&id).map(Vec::as_slice));
            let state = length.map(|length| vec![id as u8; length.into()]);
            let before = model.len() as i64;
            match state.clone() {
                Some(state) => model.insert(id, state),
                None => model.remove(&id),
            };
            prop_assert_eq!(entities.store(at, State::of(state.as_deref())), model.len() as i64 - before);
            entities.tidy(at);
            entities.check_invariants();
            prop_assert_eq!(entities.present(), model.len() as u64);
            let found = entities.find(&name(id)).is_some();
            prop_assert_eq!(found, model.contains_key(&id));
        }
    }
}

#[test]
fn x1_x8_x9_turns_are_served_in_the_order_of_opening_and_an_entity_has_one_holder() {
    let (mut entities, mut turns) = (Entities::new(10, 8, 1, &crate::Budget::ALL), Turns::default());
    for (shard, wanted) in [(1, &[1, 1][..]), (2, &[2, 1]), (3, &[2])] {
        let turn = turns.begin(Slot(1), ShardId(shard));
        wanted.iter().for_each(|id| turns.join(turn, &[name(*id)], &mut entities));
        turns.opened(turn);
        turns.check_invariants(&entities);
    }
    // To whom, the row of each use, and the rows that it carries.
    let granted = |turns: &mut Turns, entities: &Entities| {
        turns.granting()?;
        let (claimant, grant) = turns.grant(true, entities, &mut Buffers::default());
        let grant = grant.open();
        Some((
            claimant.0,
            grant.uses().collect::<Vec<_>>(),
            grant.rows().map(|(row, _)| row).collect::<Vec<_>>(),
        ))
    };
    let is_over = |turns: &mut Turns, entities: &mut Entities, shard, row| {
        let mut buffers = Buffers::default();
        let mut rows = RowsWriter::new(&mut buffers, 1);
        rows.push(row, None);
        let (_, is_over) =
            turns.take_return(ShardId(shard), &rows.finish(Slot(1), Head::default()).open(), entities);
        turns.check_invariants(entities);
        is_over
    };
    assert_eq!(granted(&mut turns, &entities), Some((1, vec![0, 0], vec![0])), "a repeat is the same row");
    assert_eq!(
        granted(&mut turns, &entities),
        Some((2, vec![0, 1], vec![0])),
        "what is here waits for nothing"
    );
    assert_eq!(granted(&mut turns, &entities), Some((3, vec![0], vec![])), "nor does a first grant");
    assert_eq!(granted(&mut turns, &entities), None);
    assert!(is_over(&mut turns, &mut entities, 1, 0));
    assert_eq!(granted(&mut turns, &entities), Some((2, vec![], vec![1])));
    // The second has the other one still, and the third gets this one at once.
    assert!(!is_over(&mut turns, &mut entities, 2, 0));
    assert_eq!(granted(&mut turns, &entities), Some((3, vec![], vec![0])));
    assert!(is_over(&mut turns, &mut entities, 2, 1) && is_over(&mut turns, &mut entities, 3, 0));
    assert_eq!((turns.under_way(), entities.records()), (0, 0), "records of absent entities go");
}

#[test]
fn no_new_entity_pays_for_more_than_a_few_old_ones() {
    let mut entities = Entities::new(1 << 20, 8, 1, &crate::Budget::ALL);
    assert_eq!(entities.index.positions(), 1 << 15);
    for id in 0..70_000 {
        let (positions, used) = (entities.index.positions(), entities.index.used());
        let at = entities.find_or_add(&name(id));
        entities.store(at, State::of(Some(&[1])));
        let before = if entities.index.positions() == positions { used } else { 0 };
        assert!(entities.index.used() - before <= 5, "entity {id}");
    }
    assert!(entities.growth.old.is_some(), "some are still to be found in the old index");
    entities.check_invariants();
}
