//! From an order to the lists that fulfil it.

use alloc::vec;
use alloc::vec::Vec;

use assize_wire::members::{Address, Wish};
use assize_wire::peer::{Generation, Generations};
use assize_wire::{List, ReplicaId, StreamTime};

use super::reconfiguration::{promote_or_remove, record};
use crate::agreed::Agreed;
use crate::agreed::tests::agreed;
use crate::list_order::{ListChange, ListOrder, ParameterChange};
use crate::notices::{ListRefused, ListWaits};

fn at(port: u16) -> Address {
    Address { host: "h".into(), port }
}

fn three() -> List {
    Agreed { replicas: 3, copies: 2, ..agreed() }.first_list([0, 1, 2].map(at))
}

fn order(change: ListChange) -> ListOrder {
    ListOrder { change, seen: None, confirmed: false, first: three(), memory: 0 }
}

fn ids(list: &List) -> (Vec<u8>, Vec<u8>) {
    let members = list.summary();
    (members.voters.iter().map(|id| id.0).collect(), members.all.iter().map(|id| id.0).collect())
}

/// The list that records an order, and each step after it.
fn lists(list: &List, order: &ListOrder) -> Vec<List> {
    let mut disks = Generations::default();
    disks.learn(ReplicaId(3), Generation::rejoined(7));
    let recorded = record(list, order, StreamTime(50)).unwrap();
    core::iter::successors(recorded, |list| promote_or_remove(list, &disks).unwrap()).collect()
}

#[test]
fn m8_m9_a_voter_is_replaced_in_three_lists_and_the_order_may_be_repeated_at_each() {
    let replace = order(ListChange::Replace(ReplicaId(1), at(3)));
    let lists = lists(&three(), &replace);
    let expected = [
        (vec![0, 1, 2], vec![0, 1, 2, 3]),
        (vec![0, 2, 3], vec![0, 1, 2, 3]),
        (vec![0, 2, 3], vec![0, 2, 3]),
    ];
    assert_eq!(lists.iter().map(ids).collect::<Vec<_>>(), expected);
    for (number, list) in (1..).zip(&lists) {
        assert!(list.is_valid() && list.number == number);
        assert_eq!(record(list, &ListOrder { seen: Some(0), ..replace.clone() }, StreamTime(60)), Ok(None));
    }
    let gives = |disk| lists[1].gives_vote_to(ReplicaId(3), Generation::rejoined(disk));
    assert_eq!((gives(7), gives(8)), (true, false));
}

#[test]
fn m1_an_id_is_given_out_once_and_an_even_wish_waits() {
    let add = |vote| order(ListChange::Add { addresses: vec![at(3)], vote });
    let added = record(&three(), &add(true), StreamTime(1)).unwrap().unwrap();
    assert_eq!(promote_or_remove(&added, &Generations::default()), Err(ListWaits::Even(4)));
    let removed = lists(&added, &order(ListChange::Remove(vec![ReplicaId(3)]))).pop().unwrap();
    let again = lists(&removed, &add(false)).pop().unwrap();
    assert_eq!((ids(&again).1, again.members[3].wish), (vec![0, 1, 2, 4], Wish::Learn));
    assert_eq!(
        record(&List { next_id: 255, ..three() }, &add(false), StreamTime(1)),
        Err(ListRefused::UsedUp)
    );
}

#[test]
fn m10_m12_v10_what_is_stale_weaker_or_smaller_is_refused() {
    let refused = |order: ListOrder| record(&three(), &order, StreamTime(1)).unwrap_err();
    let remove = order(ListChange::Remove(vec![ReplicaId(1), ReplicaId(2)]));
    assert_eq!(refused(remove.clone()), ListRefused::Weaker { before: 1, after: 0 });
    assert_eq!(
        refused(ListOrder { seen: Some(4), confirmed: true, ..remove.clone() }),
        ListRefused::Changed(0)
    );
    assert_eq!(ids(&lists(&three(), &ListOrder { confirmed: true, ..remove })[2]), (vec![0], vec![0]));
    let set = |change| refused(order(ListChange::Set(change)));
    let nothing = ParameterChange::default();
    assert_eq!(
        set(ParameterChange { copies: Some(Some(3)), ..nothing }),
        ListRefused::Weaker { before: 1, after: 0 }
    );
    assert_eq!(
        set(ParameterChange { copies: Some(Some(4)), ..nothing }),
        ListRefused::Copies { copies: 4, voters: 3 }
    );
    assert!(matches!(
        set(ParameterChange { entity_capacity: Some(0), ..nothing }),
        ListRefused::CapacityFalls(_)
    ));
    let many = |count, vote| {
        refused(order(ListChange::Add { addresses: (3..).take(count).map(at).collect(), vote }))
    };
    assert_eq!((many(3, true), many(7, false)), (ListRefused::Voters(6), ListRefused::TooManyMembers));
}

#[test]
fn v12_a_longer_ttl_says_from_when_on_all_keys_are_known() {
    let before = three().parameters.ttl_ns;
    let set = |ttl_ns| {
        order(ListChange::Set(ParameterChange { ttl_ns: Some(ttl_ns), ..ParameterChange::default() }))
    };
    let known_from =
        |ttl_ns| record(&three(), &set(ttl_ns), StreamTime(before + 5)).unwrap().unwrap().keys_known_from;
    assert_eq!([before + 1, before - 1].map(known_from), [StreamTime(5), StreamTime(0)]);
}

#[test]
fn u3_removing_a_successor_that_never_came_takes_the_replacement_back() {
    let wished = lists(&three(), &order(ListChange::Replace(ReplicaId(2), at(3)))).remove(0);
    let back = lists(&wished, &order(ListChange::Remove(vec![ReplicaId(3)]))).pop().unwrap();
    assert_eq!(back.members, three().members);
}
