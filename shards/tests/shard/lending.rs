//! Lending between two shards, message by message.

use assize_kit::drive::LogSlot;
use assize_shards::exchange::Lent;
use assize_shards::{Exchange, Name, Shard, Work};
use assize_wire::routing::Routing;
use assize_wire::{EntityId, EventKey, ShardId, Slot};

use super::bank::{BANK, Op};
use super::log::{Agreed, Draft, Drafts};

const TWO: Agreed = Agreed { routing: Routing { seed: 3, shards: 2 }, ttl: 1000, keys: 100, entities: 100 };

/// One that borrows for every stripe.
fn replica(agreed: Agreed) -> assize_kit::drive::Replica {
    let mut replica = super::replica::replica(agreed);
    replica.shards.iter_mut().for_each(|shard| shard.set_shipping(false));
    replica
}

/// The first account at home in a shard.
fn account(home: u16) -> u128 {
    let mut ids = 0..;
    ids.find(|id| TWO.routing.home_of(BANK, EntityId(*id)) == ShardId(home)).unwrap()
}

/// An event under the n-th key of a shard that adds 1 to each account.
fn spread(shard: u16, n: usize, accounts: &[u128]) -> Draft {
    let mut keys = (0..).filter(|key| TWO.routing.shard_of_key(EventKey(*key)) == ShardId(shard));
    Draft::new(keys.nth(n).unwrap(), 500, Op::Spread, 0, accounts)
}

fn slots(drafts: Vec<Drafts>) -> Vec<LogSlot> {
    let mut log = Vec::new();
    for drafts in drafts {
        drafts.append(&mut log, &TWO.routing, |_, _| {});
    }
    log
}

fn choose(shard: &mut Shard, at: usize, slot: &LogSlot) {
    shard.handle_chosen(slot.ordered.clone(), slot.stripe(at), false);
    shard.run();
    shard.check_invariants();
}

fn tell(shard: &mut Shard, from: u16, message: Exchange) {
    shard.handle_exchange(ShardId(from), message);
    shard.run();
}

#[test]
fn x1_x7_a_stripe_that_names_only_its_own_home_never_waits_for_anyone() {
    let (a, b) = (account(0), account(1));
    let drafts = Drafts::new(10, 2).stripe(0, vec![spread(0, 0, &[a])]).stripe(1, vec![spread(1, 0, &[b])]);
    let log = slots(vec![drafts]);
    let mut replica = replica(TWO);
    for (at, shard) in replica.shards.iter_mut().enumerate() {
        choose(shard, at, &log[0]);
        assert!(shard.poll_published().is_some() && shard.poll_exchange().is_none());
        assert_eq!((shard.executed(), shard.counters().stripes_divided), (Slot(1), 0));
    }
}

#[test]
fn x1_an_entity_is_lent_in_slot_order_and_c8_a_read_waits_for_its_return() {
    let (a, b) = (account(0), account(1));
    let log = slots(vec![
        Drafts::new(10, 2).stripe(0, vec![spread(0, 0, &[a, b])]),
        Drafts::new(11, 2).stripe(1, vec![spread(1, 0, &[b])]),
    ]);
    let mut replica = replica(TWO);
    let [zero, one] = &mut replica.shards[..] else {
        panic!("two shards");
    };
    choose(one, 1, &log[0]);
    choose(one, 1, &log[1]);
    assert!(one.poll_published().is_none(), "the claim of slot 1 is not known yet");
    choose(zero, 0, &log[0]);
    choose(zero, 0, &log[1]);
    let claim = zero.poll_exchange().unwrap().1;
    assert!(matches!(&claim, Exchange::Claim(claim) if claim.names() == [Name::new(BANK, EntityId(b))]));
    tell(one, 0, claim);
    one.check_invariants();
    assert!(one.poll_published().is_none(), "slot 1 has the account");
    assert_eq!(one.executed(), Slot(0));
    let read = assize_shards::ReadEntity { index: 4, domain: BANK, entity: EntityId(b) };
    let read = assize_shards::ReadRequest { token: 6, entities: vec![read] };
    one.handle_read(read);
    assert!(one.poll_read().is_none(), "C8: it is away");
    let grant = one.poll_exchange().unwrap().1;
    assert!(zero.poll_published().is_none());
    tell(zero, 1, grant);
    assert!(zero.poll_published().is_some() && zero.executed() == Slot(2));
    let returned = zero.poll_exchange().unwrap().1;
    tell(one, 0, returned);
    one.check_invariants();
    assert!(one.poll_published().is_some() && one.executed() == Slot(2));
    let answer = one.poll_read().unwrap();
    assert_eq!((answer.token, answer.slot), (6, Slot(2)));
    assert_eq!(answer.states[0].1.as_ref().unwrap()[0], 2, "both stripes added 1");
}

#[test]
fn c8_an_entity_that_was_only_read_goes_home_unchanged() {
    let b = account(1);
    let inspect = Draft { op: Op::Inspect, ..spread(0, 0, &[b]) };
    let log = slots(vec![Drafts::new(10, 2).stripe(0, vec![inspect])]);
    let mut replica = replica(TWO);
    let [zero, one] = &mut replica.shards[..] else {
        panic!("two shards");
    };
    choose(one, 1, &log[0]);
    choose(zero, 0, &log[0]);
    tell(one, 0, zero.poll_exchange().unwrap().1);
    tell(zero, 1, one.poll_exchange().unwrap().1);
    let published = zero.poll_published().unwrap();
    assert_eq!(published.outcomes.iter().next().unwrap().response, [0]);
    let returned = zero.poll_exchange().unwrap().1;
    let Exchange::Return(states) = &returned else { panic!("not a return: {returned:?}") };
    assert!(states.open().rows().eq([(0, Lent::Unchanged)]));
    tell(one, 0, returned);
    one.check_invariants();
    assert_eq!((one.executed(), one.counters().entities), (Slot(1), 0));
}

#[test]
fn x1_a_claim_goes_to_every_home_of_the_mask_even_if_it_is_empty() {
    let mut drafts = Drafts::new(10, 2).stripe(0, vec![spread(0, 0, &[account(0)])]);
    drafts.stripes[0].as_mut().unwrap().1 = !0;
    let log = slots(vec![drafts]);
    let mut replica = replica(TWO);
    let [zero, one] = &mut replica.shards[..] else {
        panic!("two shards");
    };
    choose(one, 1, &log[0]);
    assert_eq!(one.executed(), Slot(0));
    choose(zero, 0, &log[0]);
    assert!(zero.poll_published().is_some());
    let (to, claim) = zero.poll_exchange().unwrap();
    assert!(to == ShardId(1) && matches!(&claim, Exchange::Claim(claim) if claim.names().is_empty()));
    assert!(zero.poll_exchange().is_none());
    tell(one, 0, claim);
    assert_eq!(one.executed(), Slot(1));
    assert!(one.poll_exchange().is_none(), "an empty claim is not answered");
}

const THREE: Agreed = Agreed { routing: Routing { seed: 3, shards: 3 }, ..TWO };

/// The n-th account at home in a shard of three.
fn of_three(home: u16, n: usize) -> u128 {
    let at_home = |id: &u128| THREE.routing.home_of(BANK, EntityId(*id)) == ShardId(home);
    (0..).filter(at_home).nth(n).unwrap()
}

/// An event under the n-th key of a shard of three that adds 1 to each account.
fn spread_three(shard: u16, n: usize, accounts: &[u128]) -> Draft {
    let mut keys = (0..).filter(|key| THREE.routing.shard_of_key(EventKey(*key)) == ShardId(shard));
    Draft::new(keys.nth(n).unwrap(), 500, Op::Spread, 0, accounts)
}

fn slots_three(drafts: Vec<Drafts>) -> Vec<LogSlot> {
    let mut log = Vec::new();
    for drafts in drafts {
        drafts.append(&mut log, &THREE.routing, |_, _| {});
    }
    log
}

fn sent(shard: &mut Shard) -> Vec<(u16, Exchange)> {
    shard.check_invariants();
    core::iter::from_fn(|| shard.poll_exchange()).map(|(to, message)| (to.0, message)).collect()
}

fn read_balance(shard: &mut Shard, account: u128) -> Option<u8> {
    let read = assize_shards::ReadEntity { index: 0, domain: BANK, entity: EntityId(account) };
    shard.handle_read(assize_shards::ReadRequest { token: 1, entities: vec![read] });
    let answer = shard.poll_read()?;
    answer.states[0].1.as_ref().map(|state| state[0])
}

/// Rows of a grant.
fn granted(message: &Exchange) -> Vec<u32> {
    let Exchange::Grant(grant) = message else { panic!("not a grant: {message:?}") };
    grant.open().rows().map(|(row, _)| row).collect()
}

/// Rows of a return.
fn returned(message: &Exchange) -> Vec<u32> {
    let Exchange::Return(returned) = message else { panic!("not a return: {message:?}") };
    returned.open().rows().map(|(row, _)| row).collect()
}

/// Shard 0 with its stripe in slot 2. Slot 1 of shard 1 has `late`, and what gives that back is returned.
fn behind_a_loan(late: u128, events: Vec<Draft>, later: Vec<Drafts>) -> (Shard, Exchange, Vec<LogSlot>) {
    let first = Drafts::new(10, 3).stripe(1, vec![spread_three(1, 0, &[late])]);
    let log = slots_three([first, Drafts::new(11, 3).stripe(0, events)].into_iter().chain(later).collect());
    let mut shards = replica(THREE).shards.into_iter();
    let (mut zero, mut one) = (shards.next().unwrap(), shards.next().unwrap());
    choose(&mut zero, 0, &log[0]);
    choose(&mut one, 1, &log[0]);
    tell(&mut zero, 1, sent(&mut one).remove(0).1);
    tell(&mut one, 0, sent(&mut zero).remove(0).1);
    zero.handle_chosen(log[1].ordered.clone(), log[1].stripe(0), false);
    (zero, sent(&mut one).remove(0).1, log)
}

// GroupHeld, GroupsAreComponents, GroupRuns.
#[test]
fn x10_a_group_that_lacks_nothing_runs_and_passes_its_entities_on_though_a_row_is_late() {
    let [free, held, late, other] = [0, 1, 2, 3].map(|n| of_three(0, n));
    let events = [&[held, late][..], &[free], &[held], &[free]];
    let events = events.iter().enumerate().map(|(n, accounts)| spread_three(0, n, accounts)).collect();
    let later = Drafts::new(12, 3).stripe(0, vec![spread_three(0, 4, &[other, free])]);
    let (mut zero, back, log) = behind_a_loan(late, events, vec![later]);
    zero.run();
    assert_eq!(read_balance(&mut zero, free), Some(2), "both its events ran");
    assert_eq!(read_balance(&mut zero, held), None, "its group waits, though it is here");
    choose(&mut zero, 0, &log[2]);
    assert_eq!(read_balance(&mut zero, free), Some(3), "a later stripe runs before an earlier one");
    assert!(zero.poll_published().is_none() && zero.executed() == Slot(0), "and is published after it");
    tell(&mut zero, 1, back);
    assert_eq!(zero.poll_read().unwrap().states[0].1.as_ref().unwrap()[0], 2, "C8: the read of `held`");
    assert_eq!((zero.executed(), read_balance(&mut zero, late)), (Slot(3), Some(2)));
}

// StripeRunsWhole.
#[test]
fn x11_a_stripe_is_divided_last_of_all_and_not_at_all_if_its_rows_come_first() {
    let [free, late] = [0, 1].map(|n| of_three(0, n));
    let (mut zero, back, _) =
        behind_a_loan(late, vec![spread_three(0, 0, &[late]), spread_three(0, 1, &[free])], vec![]);
    for work in [Work::Examine, Work::Turn] {
        assert_eq!(zero.due(), Some(work));
        zero.step(8);
    }
    assert_eq!(zero.due(), Some(Work::Divide));
    zero.handle_exchange(ShardId(1), back);
    assert!(zero.poll_exchange().is_none() && zero.due() == Some(Work::Run));
    zero.run();
    assert_eq!((zero.executed(), zero.counters().stripes_divided), (Slot(2), 0));
}

#[test]
fn x11_a_stripe_is_not_divided_if_its_events_link_its_rows_so_often_that_one_group_has_most() {
    let accounts: Vec<u128> = (0..12).map(|n| of_three(0, n)).collect();
    // Six separate pairs, and a chain through all twelve.
    for (apart, due) in [(2, Some(Work::Divide)), (1, None)] {
        let pairs = accounts.windows(2).step_by(apart).enumerate();
        let events = pairs.map(|(n, pair)| spread_three(0, n, pair)).collect();
        let (mut zero, _, _) = behind_a_loan(accounts[0], events, vec![]);
        zero.step(100);
        zero.step(100);
        assert_eq!(zero.due(), due, "pairs that begin {apart} apart");
    }
}

#[test]
fn x12_a_step_does_no_more_than_it_was_given_and_c8_a_read_sees_no_half_of_a_stripe() {
    for agreed in [Agreed { routing: Routing { seed: 3, shards: 1 }, ..TWO }, TWO] {
        let ours = |key: &u128| agreed.routing.shard_of_key(EventKey(*key)) == ShardId(0);
        let events =
            (0..).filter(ours).take(80).map(|key| Draft::new(key, 500, Op::Spread, 0, &[account(0)]));
        let mut log = Vec::new();
        let drafts = Drafts::new(10, agreed.routing.shards).stripe(0, events.collect());
        drafts.append(&mut log, &agreed.routing, |_, _| {});
        let mut shard = replica(agreed).shards.remove(0);
        shard.handle_chosen(log[0].ordered.clone(), log[0].stripe(0), false);
        let (mut steps, mut seen) = (0, std::collections::BTreeSet::new());
        while let spent @ 1.. = shard.step(2) {
            assert!(spent <= 2);
            steps += 1;
            let read = assize_shards::ReadEntity { index: 0, domain: BANK, entity: EntityId(account(0)) };
            shard.handle_read(assize_shards::ReadRequest { token: 1, entities: vec![read] });
        }
        while let Some(answer) = shard.poll_read() {
            seen.insert(answer.states[0].1.as_ref().map(|state| state[0]));
        }
        seen.remove(&None);
        assert!(steps >= 40 && seen == [Some(80)].into(), "{steps} steps, and reads saw {seen:?}");
    }
}

// GroupRuns, EntityReturned.
#[test]
fn x10_an_entity_returns_after_its_last_use_while_the_stripe_waits_for_another() {
    let (soon, late) = (of_three(2, 0), of_three(0, 0));
    let events = vec![spread_three(0, 0, &[late]), spread_three(0, 1, &[soon]), spread_three(0, 2, &[soon])];
    let (mut zero, back, log) = behind_a_loan(late, events, vec![]);
    let mut two = replica(THREE).shards.remove(2);
    log.iter().for_each(|slot| choose(&mut two, 2, slot));
    zero.run();
    let [(2, claim)] = &sent(&mut zero)[..] else { panic!("one claim") };
    assert!(matches!(claim, Exchange::Claim(claim) if claim.names().len() == 2), "X7: a name for each use");
    tell(&mut two, 0, claim.clone());
    tell(&mut zero, 2, sent(&mut two).remove(0).1);
    let [(2, rows)] = &sent(&mut zero)[..] else { panic!("one return") };
    assert_eq!(returned(rows), [0]);
    assert!(zero.poll_published().is_none(), "it waits for the other");
    tell(&mut two, 0, rows.clone());
    assert_eq!((two.executed(), read_balance(&mut two, soon)), (Slot(2), Some(2)));
    tell(&mut zero, 1, back);
    assert!(zero.poll_published().is_some());
}

// EntityTaken, GrantSent, EntityReturned.
#[test]
fn x1_x9_grants_carry_what_is_free_and_are_coalesced_as_returns_are() {
    let accounts: Vec<u128> = (0..4).map(|n| of_three(1, n)).collect();
    let events = |shard| accounts.iter().enumerate().map(move |(n, id)| spread_three(shard, n, &[*id]));
    let log = slots_three(vec![
        Drafts::new(10, 3).stripe(0, events(0).take(2).collect()),
        Drafts::new(11, 3).stripe(2, events(2).collect()),
    ]);
    let mut replica = replica(THREE);
    let [zero, one, two] = &mut replica.shards[..] else {
        panic!("three shards");
    };
    for slot in &log {
        choose(zero, 0, slot);
        choose(one, 1, slot);
        choose(two, 2, slot);
    }
    let (first, second) = (sent(zero), sent(two));
    tell(one, 2, second[0].1.clone());
    assert!(sent(one).is_empty(), "slot 1 comes first, and its claim is not here");
    tell(one, 0, first[0].1.clone());
    let grants = sent(one);
    assert_eq!(grants.iter().map(|(to, _)| *to).collect::<Vec<_>>(), [0, 2], "one for each claim");
    assert_eq!((granted(&grants[0].1), granted(&grants[1].1)), (vec![0, 1], vec![2, 3]));
    tell(two, 1, grants[1].1.clone());
    let back = sent(two);
    assert_eq!(back.len(), 1, "one return for what ran in one round");
    tell(one, 2, back[0].1.clone());
    assert!(sent(one).is_empty() && two.poll_published().is_none());
    tell(zero, 1, grants[0].1.clone());
    let back = sent(zero);
    assert_eq!((back.len(), returned(&back[0].1)), (1, vec![0, 1]));
    tell(one, 0, back[0].1.clone());
    let rest = sent(one);
    assert_eq!((rest.len(), granted(&rest[0].1)), (1, vec![0, 1]), "what came free follows");
    tell(two, 1, rest[0].1.clone());
    assert!(two.poll_published().is_some());
    let back = sent(two);
    tell(one, 2, back[0].1.clone());
    assert_eq!(one.executed(), Slot(2));
    assert!(accounts.iter().take(2).all(|id| read_balance(one, *id) == Some(2)));
}
