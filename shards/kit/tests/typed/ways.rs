//! One log by hand, run in each way: alone, borrowing, travelling, and in a held turn.

use std::sync::Arc;

use assize_domain::reach::{Excess, ReachReason};
use assize_domain::{Domain, DomainRegistry, Notation};
use assize_kit::drive::{Agreed, Guard, LogSlot, Replica, SlotDraft, StripeDraft};
use assize_kit::{Dice, Draft, Status};
use assize_shards::{AskedQuery, Counters, Piece, ReadEntity, ReadRequest};
use assize_typed::{Logic, Typed};
use assize_wire::event::encode_event;
use assize_wire::routing::Routing;
use assize_wire::stripe::{STRIPE_HEADER_BYTES, Stripe};
use assize_wire::submitters::{Submitter, SubmitterList};
use assize_wire::transaction::{Summary, encode_head};
use assize_wire::version::ENGINE;
use assize_wire::{EngineVersion, EntityId, EventKey, LogicVersion, ShardId, Slot, StreamTime};
use serde_json::{Value, json};

use crate::callers::Guestbook;
use crate::limits::{Forest, grow};
use crate::notes::{Cards, load, pay};
use crate::reach::{Shelves, domains};
use crate::{Bank, newest};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Alone,
    Borrows,
    Travels,
    Holds,
}

const WAYS: [Way; 4] = [Way::Alone, Way::Borrows, Way::Travels, Way::Holds];

/// A single event, or the members of a transaction.
enum Request {
    One(Draft),
    All(Vec<Draft>),
}

/// A replica whose shard 0 has one stripe in each slot.
struct World {
    routing: Routing,
    domains: Arc<DomainRegistry>,
    replica: Replica,
    log: Vec<LogSlot>,
    holds: bool,
    /// Who has submitted the next stripe's events.
    submitters: SubmitterList,
}

impl World {
    fn new(way: Way) -> World {
        World::of::<Shelves>(way, EngineVersion::FIRST)
    }

    /// Where turns are to be held, it has the domain `L`, too.
    fn of<L: Logic>(way: Way, engine: EngineVersion) -> World {
        let routing = Routing { seed: 5, shards: if way == Way::Alone { 1 } else { 3 } };
        let mut registry = if way == Way::Holds { domains::<L>() } else { DomainRegistry::new() };
        registry.register(newest::<Bank>()).unwrap();
        registry.register(newest::<Guestbook>()).unwrap();
        let domains = Arc::new(registry);
        let mut logic = domains.newest();
        logic.set(LogicVersion { domain: ENGINE, version: engine.0 });
        let agreed = Agreed { routing, ttl_ns: 1000, keys: 100, entities: 10_000, logic, keeps_pieces: true };
        let mut replica = Replica::new(agreed, &domains, &Guard::default());
        for shard in &mut replica.shards {
            shard.set_shipping(way != Way::Borrows);
        }
        World {
            routing,
            domains,
            replica,
            log: Vec::new(),
            holds: way == Way::Holds,
            submitters: SubmitterList::default(),
        }
    }

    /// The keys from 1 on that shard 0 has among three shards, and so also as the only one.
    fn key(&self, number: usize) -> EventKey {
        let routing = Routing { shards: 3, ..self.routing };
        (1..).map(EventKey).filter(|key| routing.shard_of_key(*key) == ShardId(0)).nth(number).unwrap()
    }

    /// The first ids that `event` names at this home among three shards.
    fn ids_at<L: Logic>(&self, home: u16, id: fn(u32) -> String, event: fn(&str) -> Value) -> Vec<String> {
        let routing = Routing { shards: 3, ..self.routing };
        let is_there = |id: &String| {
            let event = draft::<L>(event(id));
            self.domains.home_of(&routing, event.domain, first_entity::<L>(&event)) == ShardId(home)
        };
        (0..100).map(id).filter(is_there).collect()
    }

    fn accounts_at(&self, home: u16) -> Vec<String> {
        self.ids_at::<Bank>(home, |number| format!("account-{number}"), |id| json!({"open": {"account": id}}))
    }

    fn bins_at(&self, home: u16) -> Vec<String> {
        self.ids_at::<Shelves>(
            home,
            |shelf| format!("{shelf}:0"),
            |id| json!({"fill": {"first": id, "bins": 1}}),
        )
    }

    /// Appends a slot. Each request has the key of its number. Where turns are to be held, an event that reaches
    /// follows.
    fn submit(&mut self, requests: Vec<(usize, Request)>) {
        let mut stripe = StripeDraft { home_mask: (1 << self.routing.shards) - 1, ..StripeDraft::default() };
        let reaching = self.holds.then(|| {
            (
                50 + self.log.len(),
                Request::One(draft::<Shelves>(json!({"fill": {"first": "200:0", "bins": 1}}))),
            )
        });
        for (number, request) in requests.into_iter().chain(reaching) {
            stripe.events += 1;
            match request {
                Request::One(event) => stripe.body.extend(encoded(&event, self.key(number), DEADLINE)),
                Request::All(members) => {
                    encode_head(&mut stripe.body, self.key(number), DEADLINE, members.len() as u32);
                    for member in members {
                        stripe.events += 1;
                        stripe.body.extend(encoded(&member, EventKey(0), StreamTime(0)));
                    }
                }
            }
        }
        let mut stripes = vec![None; self.routing.shards.into()];
        stripes[0] = Some(stripe);
        let list = std::mem::take(&mut self.submitters).finish();
        SlotDraft { time: StreamTime(10), controls: Vec::new(), stripes }.append(
            &mut self.log,
            |_, bytes| {
                let head = Stripe::parse(bytes).unwrap().head.encode_with_submitters(list.len());
                bytes[..STRIPE_HEADER_BYTES].copy_from_slice(&head);
                bytes.extend(&list);
            },
        );
    }

    /// The last stripe asks every shard about its keys.
    fn ask_all(&mut self) {
        let ordered = Arc::make_mut(&mut self.log.last_mut().unwrap().ordered);
        ordered.manifest.stripes[0].slices = (1 << self.routing.shards) - 1;
    }

    fn declare_fault(&mut self, slot: u64, number: usize) {
        let declared = [(Slot(slot), self.key(number))];
        let shards = std::mem::take(&mut self.replica.shards);
        self.replica.shards = shards.into_iter().map(|shard| shard.with_declared_faults(&declared)).collect();
    }

    fn run(&mut self) {
        self.replica.run(&self.log, &mut Dice::new(1), 8, &[]);
    }

    /// The pieces of a slot's stripe, without that of the event which only makes it reach.
    fn pieces(&self, slot: usize) -> Vec<&[u8]> {
        let mut pieces: Vec<&[u8]> = self.replica.published[0][slot - 1].evaluated.pieces().collect();
        pieces.truncate(pieces.len() - usize::from(self.holds));
        pieces
    }

    fn outcomes(&self, slot: usize) -> Vec<assize_wire::outcome::Outcome<'_>> {
        self.pieces(slot).into_iter().map(|piece| Piece::parse(piece).unwrap().0.outcome).collect()
    }

    fn statuses(&self, slot: usize) -> Vec<Status> {
        self.outcomes(slot).iter().map(|outcome| outcome.status).collect()
    }

    fn counts(&self, count: fn(&Counters) -> u64) -> Vec<u64> {
        self.replica.shards.iter().map(|shard| count(shard.counters())).collect()
    }
}

const DEADLINE: StreamTime = StreamTime(500);

fn draft<L: Logic>(event: Value) -> Draft {
    Draft::from_json(&newest::<L>(), &event).unwrap()
}

fn encoded(draft: &Draft, key: EventKey, deadline: StreamTime) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_event(&mut bytes, key, deadline, draft.domain, draft.version, &draft.payload).unwrap();
    bytes
}

fn asked(query: &Draft) -> AskedQuery {
    AskedQuery { event: encoded(query, EventKey(1), DEADLINE), by: Submitter::default() }
}

fn first_entity<L: Logic>(draft: &Draft) -> EntityId {
    let bytes = encoded(draft, EventKey(1), DEADLINE);
    let (event, _) = assize_domain::Event::parse(&bytes).unwrap();
    let mut named = assize_domain::Entities::new();
    newest::<L>().entities(&event, &mut named).unwrap();
    named.as_slice()[0]
}

fn open(account: &str) -> Draft {
    draft::<Bank>(json!({"open": {"account": account}}))
}

fn deposit(account: &str, amount: u64) -> Draft {
    draft::<Bank>(json!({"deposit": {"account": account, "amount": amount}}))
}

fn transfer(from: &str, to: &str, amount: u64) -> Draft {
    draft::<Bank>(json!({"transfer": {"from": from, "to": to, "amount": amount}}))
}

/// The balance with which the bank has answered.
fn balance(outcome: &assize_wire::outcome::Outcome<'_>) -> u64 {
    u64::from_le_bytes(*outcome.response.last_chunk().unwrap())
}

#[test]
fn x14_o11_o12_a_transaction_is_all_or_none_and_leaves_the_same_pieces_in_every_way() {
    use Status::{Applied, Duplicate, Rejected};
    let mut pieces_alone = Vec::new();
    for way in WAYS {
        let mut world = World::new(way);
        let accounts = world.accounts_at(1);
        let one = &accounts[0];
        let other = &accounts[1];
        let whole = || Request::All(vec![open(one), open(other), deposit(one, 70), transfer(one, other, 30)]);
        let broken = Request::All(vec![deposit(other, 5), transfer(one, other, 41), deposit(one, 1000)]);
        world.submit(vec![(0, whole()), (1, broken), (0, whole())]);
        world.submit(vec![(2, Request::One(deposit(one, 0))), (3, Request::One(deposit(other, 0)))]);
        world.run();

        assert_eq!(
            world.statuses(1),
            [[Applied; 5].as_slice(), &[Rejected; 4], &[Duplicate; 5]].concat(),
            "{way:?}"
        );
        assert!(world.outcomes(1).iter().map(|outcome| outcome.index).eq(0..14), "{way:?}");
        assert_eq!(Summary::of(&world.outcomes(1)[5]).unwrap().failed, Some(1), "{way:?}");
        assert_eq!(world.outcomes(2).iter().map(balance).collect::<Vec<_>>(), [40, 30], "{way:?}");
        let stripes = [world.counts(|of| of.stripes_borrowing)[0], world.counts(|of| of.stripes_shipped)[0]];
        let expected = match way {
            Way::Alone => [0, 0],
            Way::Borrows => [2, 0],
            Way::Travels | Way::Holds => [0, 2],
        };
        assert_eq!(stripes, expected, "{way:?}");
        let pieces = [world.pieces(1).concat(), world.pieces(2).concat()].concat();
        if way == Way::Alone {
            pieces_alone = pieces.clone();
        }
        assert_eq!(pieces, pieces_alone, "{way:?}");
    }
}

#[test]
fn d4_a_transaction_that_is_declared_a_fault_runs_nowhere_and_its_retry_hears_so() {
    for way in WAYS {
        let mut world = World::new(way);
        let account = &world.accounts_at(2)[0];
        let both = || Request::All(vec![open(account), deposit(account, 70)]);
        world.submit(vec![(0, both())]);
        world.submit(vec![(0, both()), (1, Request::One(open(account)))]);
        world.declare_fault(1, 0);
        world.run();

        assert_eq!(world.statuses(1), [Status::Fault; 3], "{way:?}");
        let [head, .., opened] = world.outcomes(2)[..] else { panic!("the second stripe has four events") };
        assert_eq!((head.status, head.first_status), (Status::Duplicate, Status::Fault), "{way:?}");
        assert_eq!(head.response, world.outcomes(1)[0].response, "{way:?}");
        assert_eq!(opened.status, Status::Applied, "{way:?}");
    }
}

#[test]
fn a2_an_event_of_a_held_turn_counts_as_hosted_at_each_of_its_homes() {
    let mut world = World::new(Way::Holds);
    world.holds = false;
    let from = world.bins_at(1).remove(0);
    let to = world.bins_at(2).remove(0);
    let fill = draft::<Shelves>(json!({"fill": {"first": from, "bins": 3}}));
    let pass = draft::<Shelves>(json!({"pass": {"from": from, "to": to}}));
    world.submit(vec![(0, Request::One(fill)), (1, Request::One(pass))]);
    world.run();

    assert_eq!(world.statuses(1), [Status::Applied; 2]);
    assert_eq!(world.counts(|of| of.events_hosted), [0, 2, 1]);
}

#[test]
fn o14_a_transaction_whose_members_have_different_homes_is_one_event_with_several() {
    for way in [Way::Travels, Way::Holds] {
        let mut world = World::new(way);
        let one = &world.accounts_at(1)[0];
        let other = &world.accounts_at(2)[0];
        let whole = Request::All(vec![open(one), open(other), deposit(one, 7), deposit(other, 8)]);
        let broken = Request::All(vec![deposit(one, 100), deposit(other, 100), open(one)]);
        world.submit(vec![(0, whole), (1, broken)]);
        world.submit(vec![(2, Request::One(deposit(one, 0))), (3, Request::One(deposit(other, 0)))]);
        world.run();

        assert_eq!(world.statuses(1), [[Status::Applied; 5].as_slice(), &[Status::Rejected; 4]].concat());
        assert_eq!(world.outcomes(2).iter().map(balance).collect::<Vec<_>>(), [7, 8], "{way:?}");
        assert_eq!(world.counts(|of| of.stripes_borrowing)[0], u64::from(way == Way::Travels), "{way:?}");
    }
}

#[test]
fn d4_w9_an_event_that_is_declared_a_fault_does_not_run_in_a_stripe_that_asks() {
    let mut world = World::new(Way::Travels);
    let account = &world.accounts_at(1)[0];
    world.submit(vec![(0, Request::One(open(account))), (1, Request::One(open(account)))]);
    world.ask_all();
    world.declare_fault(1, 0);
    world.run();

    assert_eq!(world.statuses(1), [Status::Fault, Status::Applied]);
    assert_eq!(world.counts(|of| of.stripes_asking), [1, 0, 0]);
}

#[test]
fn x14_a_stripe_in_which_nothing_runs_ships_nothing() {
    let mut world = World::new(Way::Travels);
    let account = &world.accounts_at(1)[0];
    world.submit(vec![(0, Request::One(open(account)))]);
    world.submit(vec![(0, Request::One(open(account)))]);
    world.run();

    assert_eq!(world.statuses(2), [Status::Duplicate]);
    assert_eq!((world.counts(|of| of.stripes)[0], world.counts(|of| of.stripes_shipped)[0]), (2, 1));
}

#[test]
fn a6_x12_a_query_counts_as_work_by_the_entities_that_it_uses() {
    let mut world = World::new(Way::Holds);
    let first = world.bins_at(1).remove(0);
    world.submit(vec![(0, Request::One(draft::<Shelves>(json!({"fill": {"first": first, "bins": 3}}))))]);
    world.run();
    let query = draft::<Shelves>(json!({"count": {"first": first, "bins": 40}}));
    let entities =
        vec![ReadEntity { index: 0, domain: query.domain, entity: first_entity::<Shelves>(&query) }];
    let home = &mut world.replica.shards[1];
    home.handle_query(&ReadRequest { token: 9, entities }, asked(&query), DEADLINE);

    // The run counts 4 and each bin 1, and a step does four such units in the time of a whole event.
    assert_eq!(home.step(100), 11);
    let answer = home.poll_read().unwrap();
    assert_eq!((answer.token, answer.slot), (9, Slot(1)));
}

#[test]
fn a6_fewer_large_queries_than_small_ones_go_before_the_next_slot() {
    for (bins, expected) in [(3, 3), (100, 2), (250, 1)] {
        let mut world = World::new(Way::Holds);
        world.holds = false;
        let first = world.bins_at(0).remove(0);
        let fill =
            |number| (number, Request::One(draft::<Shelves>(json!({"fill": {"first": first, "bins": 1}}))));
        world.submit((0..32).map(fill).collect());
        world.run();
        world.submit(vec![fill(32)]);
        let query = draft::<Shelves>(json!({"count": {"first": first, "bins": bins}}));
        let named = ReadEntity { index: 0, domain: query.domain, entity: first_entity::<Shelves>(&query) };
        let home = &mut world.replica.shards[0];
        for token in 0..5 {
            home.handle_query(&ReadRequest { token, entities: vec![named] }, asked(&query), DEADLINE);
        }
        home.handle_chosen(world.log[1].ordered.clone(), world.log[1].stripe(0), false);
        home.run();

        let slots: Vec<Slot> = std::iter::from_fn(|| home.poll_read()).map(|answer| answer.slot).collect();
        assert_eq!(slots, [vec![Slot(1); expected], vec![Slot(2); 5 - expected]].concat(), "{bins} bins");
    }
}

/// The states that the piece of one event has, without pages.
fn changed_cards(piece: &[u8]) -> Vec<Value> {
    let changes = Piece::parse(piece).unwrap().0.changes;
    let states = changes.iter().filter_map(|(_, id, state)| newest::<Cards>().state_to_json(*id, (*state)?));
    states.map(|state| json!([state["balance"], state["wrong_tries"]])).collect()
}

#[test]
fn a16_o12_the_note_of_a_transaction_stays_at_each_of_its_homes_and_in_its_piece() {
    let mut world = World::of::<Cards>(Way::Holds, EngineVersion::V9);
    world.holds = false;
    let card_at =
        |home| world.ids_at::<Cards>(home, |branch| format!("{branch}:0"), |id| load(id, 0)).remove(0);
    let one = card_at(1);
    let other = card_at(2);
    let loads =
        |amount| Request::All(vec![draft::<Cards>(load(&one, amount)), draft::<Cards>(load(&other, amount))]);
    let declined = [load(&one, 5), load(&other, 5), pay(&one, &other, 1), load(&one, 9)].map(draft::<Cards>);
    world.submit(vec![(0, loads(70))]);
    world.submit(vec![(1, Request::All(declined.to_vec())), (1, Request::All(declined.to_vec()))]);
    world.submit(vec![(2, loads(0))]);
    world.run();

    assert_eq!(world.statuses(2), [[Status::Rejected; 5], [Status::Duplicate; 5]].concat());
    let noted = vec![json!([70, 1]); 2];
    let changed: Vec<Vec<Value>> = world.pieces(2)[1..5].iter().map(|piece| changed_cards(piece)).collect();
    assert_eq!(changed, [vec![], vec![], noted.clone(), vec![]]);
    assert_eq!(world.pieces(3)[1..].iter().flat_map(|piece| changed_cards(piece)).collect::<Vec<_>>(), noted);
}

#[test]
fn a16_v3_no_note_is_stored_before_version_9() {
    let mut world = World::of::<Cards>(Way::Holds, EngineVersion::V8);
    world.holds = false;
    let events = [load("1:1", 70), pay("1:1", "1:1", 1), load("1:1", 0)].map(draft::<Cards>);
    world.submit(events.into_iter().map(Request::One).enumerate().collect());
    world.run();

    assert_eq!(world.outcomes(1)[1].reason, ReachReason::NoteNeedsUpgrade.number());
    assert_eq!(changed_cards(world.pieces(1)[2]), [json!([70, 0])]);
}

#[test]
fn a14_v3_pages_count_in_slots_of_version_8_and_later_a_digest_stands_for_them() {
    let run = |engine: EngineVersion| {
        let mut world = World::of::<Forest>(Way::Holds, engine);
        world.holds = false;
        let events = [grow(0, 125), grow(1, 126), grow(2, 251)].map(draft::<Forest>);
        world.submit(events.into_iter().map(Request::One).enumerate().collect());
        world.run();
        world
    };
    let old = run(EngineVersion::V8);
    let new = run(EngineVersion::V9);
    assert_eq!(old.statuses(1), [Status::Applied, Status::Rejected, Status::Rejected]);
    assert_eq!(new.statuses(1), [Status::Applied, Status::Applied, Status::Rejected]);
    assert_eq!(old.pieces(1)[0], new.pieces(1)[0], "what fitted keeps its bytes");
    assert_eq!(Piece::parse(new.pieces(1)[1]).unwrap().0.changes.len(), 126 + 1);
    assert!(old.outcomes(1)[2].response.is_empty());
    assert_eq!(Excess::of(new.outcomes(1)[2].reason, new.outcomes(1)[2].response).unwrap().needed, 251);
}

#[test]
fn s36_each_event_and_each_member_sees_its_own_caller_in_every_way() {
    let longest = "z".repeat(32);
    let callers = ["", "till", &longest, "assize", "till", "", "a"];
    for way in WAYS {
        let mut world = World::new(way);
        let sign = |page: usize| draft::<Guestbook>(json!({"sign": {"page": page}}));
        let mut requests = Vec::new();
        for (at, name) in callers.iter().enumerate() {
            // A transaction with two homes would make the stripe borrow.
            requests.push((2 * at, Request::One(sign(at))));
            requests.push((2 * at + 1, Request::All(vec![sign(100 + at)])));
            world.submitters.push(Submitter::named(name).unwrap().with_private_keys(at % 2 == 0), 3);
        }
        world.submit(requests);
        world.run();
        let of_members = world.outcomes(1).into_iter().filter(|outcome| outcome.domain != ENGINE);
        let seen: Vec<_> = of_members.map(|it| Typed::<Guestbook>::decode(it.response).unwrap()).collect();
        let seen: Vec<&str> = seen.iter().map(|name| name.as_deref().unwrap_or("none")).collect();
        let expected = ["none", "till", &longest, "none", "till", "none", "a"].map(|name| [name; 2]).concat();
        assert_eq!(seen, expected, "{way:?}");
    }
}
