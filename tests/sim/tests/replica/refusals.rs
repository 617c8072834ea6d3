//! N17: nothing of a request runs after an event of it that the log refused. A retry of that event would overtake it.

use std::collections::BTreeMap;

use assize_sim::bank::Op;
use assize_sim::frames::{Said, event, hello, parse_frames, submit};
use assize_sim::replica::Replica;
use assize_sim::shape::{EPOCH_NS, Shape};
use assize_wire::outcome::Status;

const SECOND: u64 = 1_000_000_000;
const TTL_NS: u64 = 100 * SECOND;
const STRIPE: usize = 20;

/// A single client's second stripe gets its slot when the first is published. Clients come in at the last core.
fn serving(warden_capacity: u32, cores: u16, clients: usize) -> (Replica, Vec<usize>) {
    let shape = Shape {
        shards: cores,
        cores,
        window: clients.min(8),
        stripe_events: STRIPE as u32,
        stripe_bytes: 1 << 16,
        credit_events: 500,
        connections_max: 64,
        ttl_ns: TTL_NS,
        warden_capacity,
        ..Shape::smallest()
    };
    let mut replica = Replica::serving(shape, 1);
    let sockets: Vec<usize> = (0..clients).map(|_| replica.connect(shape.cores() - 1)).collect();
    sockets.iter().for_each(|socket| replica.send(*socket, &hello()));
    replica.settle();
    sockets.iter().for_each(|socket| drop(replica.receive(*socket)));
    (replica, sockets)
}

/// Deposits to one account, under keys of shard 0.
fn send(replica: &mut Replica, socket: usize, first_key: u128, events: usize, deadline: u64) {
    let routing = replica.shape.routing();
    let keys = (first_key..).filter(|key| routing.shard_of_key(assize_wire::EventKey(*key)).0 == 0);
    let op = Op::Deposit { account: 1, amount: 1, extra: 0 };
    let events: Vec<_> = keys.take(events).map(|key| event(key, deadline, &op)).collect();
    replica.send(socket, &submit(7, &events));
}

/// How a request's events ended, with equal neighbours counted.
fn endings(replica: &mut Replica, socket: usize, events: usize) -> Vec<(Status, usize)> {
    let mut statuses = BTreeMap::new();
    while statuses.len() < events {
        replica.step();
        for said in parse_frames(&mut replica.receive(socket)) {
            let Said::Answers { answers, .. } = said else { panic!("{said:?}") };
            statuses.extend(answers.iter().map(|(index, ended)| (*index, ended.status)));
        }
    }
    let statuses: Vec<Status> = statuses.into_values().collect();
    statuses.chunk_by(|one, next| one == next).map(|alike| (alike[0], alike.len())).collect()
}

/// A request of many stripes. The first gets its slot just before `turn_ns`, and on one core the second just after.
fn across(replica: &mut Replica, socket: usize, turn_ns: u64, deadline: u64) -> Vec<(Status, usize)> {
    replica.pass(turn_ns - SECOND / 4 - replica.now().wall_ns);
    // Beside another core a stripe gets no slot while the disk hangs.
    let stalls = replica.shape.cores() == 1;
    replica.disk.hung = stalls;
    send(replica, socket, 1 << 20, 10 * STRIPE, deadline);
    replica.run_until("the request has arrived", |replica| replica.has_arrived(socket));
    if stalls {
        replica.pass(SECOND / 100);
        replica.pass(SECOND / 2);
    }
    replica.disk.hung = false;
    endings(replica, socket, 10 * STRIPE)
}

#[test]
fn n17_nothing_follows_events_that_found_the_table_full() {
    for cores in [1, 2] {
        let (mut replica, sockets) = serving(STRIPE as u32, cores, 1);
        send(&mut replica, sockets[0], 0, STRIPE, EPOCH_NS + TTL_NS / 2);
        assert_eq!(endings(&mut replica, sockets[0], STRIPE), [(Status::Applied, STRIPE)]);
        let keys_expire = replica.now().wall_ns + TTL_NS;
        let ended = across(&mut replica, sockets[0], keys_expire, EPOCH_NS + TTL_NS * 3 / 2);
        assert_eq!(ended, [(Status::Full, STRIPE), (Status::Busy, 9 * STRIPE)], "on {cores} cores");
    }
}

#[test]
fn n17_nothing_follows_events_whose_deadline_lay_too_far_ahead() {
    for cores in [1, 2] {
        let (mut replica, sockets) = serving(1 << 16, cores, 1);
        let ended = across(&mut replica, sockets[0], EPOCH_NS + 10 * SECOND, EPOCH_NS + 10 * SECOND + TTL_NS);
        assert_eq!(ended, [(Status::Expired, STRIPE), (Status::Busy, 9 * STRIPE)], "on {cores} cores");
    }
}

/// After a long rest the last slot is no measure of the time, and at first a table of ten stripes
/// looks as if it might fill.
#[test]
fn n17_the_rest_of_a_request_goes_on_where_nothing_was_refused() {
    for (capacity, cores) in [(1 << 16, 1), (1 << 16, 2), (10 * STRIPE as u32, 1)] {
        let (mut replica, sockets) = serving(capacity, cores, 1);
        let ended = across(&mut replica, sockets[0], EPOCH_NS + 3 * TTL_NS, EPOCH_NS + TTL_NS * 7 / 2);
        assert_eq!(ended, [(Status::Applied, 10 * STRIPE)], "{capacity} keys on {cores} cores");
    }
}

#[test]
fn n17_a_refusal_of_another_request_makes_nobody_busy() {
    let (mut replica, sockets) = serving(10 * STRIPE as u32, 1, 2);
    replica.disk.hung = true;
    // Its deadline has passed. It counts as a key until it is published, so the table looks as if it might fill.
    send(&mut replica, sockets[1], 0, 1, 1);
    replica.run_until("the request has arrived", |replica| replica.has_arrived(sockets[1]));
    send(&mut replica, sockets[0], 1 << 20, 10 * STRIPE, EPOCH_NS + TTL_NS / 2);
    replica.run_until("the request has arrived", |replica| replica.has_arrived(sockets[0]));
    replica.pass(SECOND / 100);
    replica.disk.hung = false;
    assert_eq!(endings(&mut replica, sockets[1], 1), [(Status::Expired, 1)]);
    assert_eq!(endings(&mut replica, sockets[0], 10 * STRIPE), [(Status::Applied, 10 * STRIPE)]);
}

/// No turn and no stripe cuts them, though so many clients take turns.
#[test]
fn n17_requests_that_fit_a_stripe_hear_full_and_not_busy() {
    let (mut replica, sockets) = serving(STRIPE as u32, 1, 30);
    send(&mut replica, sockets[0], 0, STRIPE, EPOCH_NS + TTL_NS / 2);
    assert_eq!(endings(&mut replica, sockets[0], STRIPE), [(Status::Applied, STRIPE)]);
    for (client, socket) in sockets.iter().enumerate() {
        send(&mut replica, *socket, 1000 * (client as u128 + 1), 17, EPOCH_NS + TTL_NS / 2);
    }
    for socket in sockets {
        assert_eq!(endings(&mut replica, socket, 17), [(Status::Full, 17)]);
    }
}
