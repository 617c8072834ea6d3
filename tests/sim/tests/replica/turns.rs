//! More clients than a replica can serve at once wait for their turn. None is told to come back.

use std::sync::atomic::{AtomicUsize, Ordering};

use assize_wire::message::RefusedCode;
use assize_wire::outcome::Status;

use assize_sim::bank::Op;
use assize_sim::frames::{Said, event, hello, parse_frames, submit};
use assize_sim::replica::Replica;
use assize_sim::seeds::{all_seeds, each_counted_seed, each_seed};
use assize_sim::shape::{EPOCH_NS, Shape};

const CLIENTS: usize = 60;

/// Nothing expires before it.
const HOUR_NS: u64 = 3_600_000_000_000;

/// Connections that have said who they are.
fn clients(replica: &mut Replica, shape: &Shape) -> Vec<usize> {
    let cores = shape.cores();
    let sockets: Vec<usize> = (0..CLIENTS).map(|client| replica.connect(client % cores)).collect();
    for socket in &sockets {
        replica.send(*socket, &hello());
    }
    replica.settle();
    for socket in &sockets {
        assert!(matches!(parse_frames(&mut replica.receive(*socket))[..], [Said::Welcome]));
    }
    sockets
}

fn request(client: usize, events: usize) -> Vec<u8> {
    let deadline = EPOCH_NS + HOUR_NS;
    let op = Op::Deposit { account: client as u128, amount: 1, extra: 0 };
    let events: Vec<_> = (0..events).map(|at| event((client * 1000 + at) as u128, deadline, &op)).collect();
    submit(7, &events)
}

/// RequestHeld, TurnGiven, PlacelessAdmitted: large requests and small ones on every shape, stripes of one event among
/// them. Each event is applied once, nobody is told busy, and who brings one event does not wait for those who bring
/// hundreds, but where a core is so fast that it takes them all at once.
#[test]
fn b12_b15_whoever_waits_is_served() {
    let waited = AtomicUsize::new(0);
    each_counted_seed("whoever_waits_is_served", 0..40, |seed| {
        let mut random = assize_wal::memory::Random(seed);
        let stripe_events = if seed % 2 == 0 { 1 } else { 20 };
        let shape = Shape {
            stripe_events,
            credit_events: 500,
            ttl_ns: 2 * HOUR_NS,
            warden_capacity: 1 << 16,
            ..Shape::random(&mut random)
        };
        let mut replica = Replica::serving(shape, seed);
        let sockets = clients(&mut replica, &shape);
        let wanted = |client: usize| if client.is_multiple_of(10) { 1 } else { 200 };
        for (client, socket) in sockets.iter().enumerate() {
            replica.send(*socket, &request(client, wanted(client)));
        }
        let mut answered = vec![0; CLIENTS];
        let mut served_before = None;
        while answered.iter().enumerate().any(|(client, answered)| *answered < wanted(client)) {
            replica.step();
            for (client, socket) in sockets.iter().enumerate() {
                for said in parse_frames(&mut replica.receive(*socket)) {
                    let Said::Answers { answers, .. } = said else { panic!("{said:?}") };
                    assert!(answers.iter().all(|(_, ended)| ended.status == Status::Applied), "{answers:?}");
                    answered[client] += answers.len();
                }
            }
            if served_before.is_none() && (0..CLIENTS).step_by(10).all(|client| answered[client] == 1) {
                served_before = Some(answered.iter().sum::<usize>());
            }
        }
        assert_eq!(answered, (0..CLIENTS).map(wanted).collect::<Vec<_>>());
        let before = served_before.expect("they were all answered");
        waited.fetch_add(usize::from(before >= 54 * 200 / 2), Ordering::Relaxed);
    });
    let waited = waited.into_inner();
    assert!(waited <= 4 || !all_seeds(), "in {waited} runs single events came after half of the others");
}

/// HeldAreRefused: a replica that stops tells everybody, also those who wait, and each event of a request is answered
/// or refused once.
#[test]
fn b17_whoever_waits_at_a_stop_is_told() {
    each_seed("whoever_waits_at_a_stop", 0..20, |seed| {
        let shape = Shape {
            credit_events: 500,
            ttl_ns: 2 * HOUR_NS,
            ..Shape::random(&mut assize_wal::memory::Random(seed))
        };
        let mut replica = Replica::serving(shape, seed);
        let sockets = clients(&mut replica, &shape);
        for (client, socket) in sockets.iter().enumerate() {
            replica.send(*socket, &request(client, 200));
        }
        let all_here = |replica: &Replica| sockets.iter().all(|socket| replica.has_arrived(*socket));
        replica.run_until("all requests have arrived", all_here);
        replica.stop();
        replica.run_until("it has halted", |replica| replica.halted.iter().all(|halted| *halted));
        let mut refused = 0;
        for socket in sockets {
            let mut told = [0; 200];
            for said in parse_frames(&mut replica.receive(socket)) {
                match said {
                    Said::Answers { answers, .. } => {
                        answers.iter().for_each(|(index, _)| told[*index as usize] += 1);
                    }
                    Said::Refused { code: RefusedCode::NotServing, .. } => {
                        told.iter_mut().for_each(|told| *told += 1);
                        refused += 1;
                    }
                    said => panic!("{said:?}"),
                }
            }
            assert_eq!(told, [1; 200]);
        }
        assert!(refused > 0, "nobody waited");
    });
}

/// A stalled disk makes the queued events of a request `busy`, while its rest still waits for a turn. A client sends
/// events that depend on each other in one request, so that rest must not find room when the disk goes on.
#[test]
fn n16_the_rest_of_a_request_does_not_overtake_what_heard_busy() {
    let shape = Shape {
        shards: 1,
        window: 2,
        stripe_events: 20,
        stripe_bytes: 1 << 16,
        credit_events: 500,
        connections_max: 64,
        ttl_ns: 2 * HOUR_NS,
        warden_capacity: 1 << 16,
        ..Shape::smallest()
    };
    let mut replica = Replica::serving(shape, 1);
    let sockets = clients(&mut replica, &shape);
    replica.disk.hung = true;
    for (client, events) in [(0, 19), (1, 200)] {
        replica.send(sockets[client], &request(client, events));
        replica.run_until("the request has arrived", |replica| replica.has_arrived(sockets[client]));
        replica.pass(1000);
    }
    replica.pass(1_100_000_000);
    replica.disk.hung = false;
    let mut statuses = std::collections::BTreeMap::new();
    while statuses.len() < 200 {
        replica.step();
        for said in parse_frames(&mut replica.receive(sockets[1])) {
            let Said::Answers { answers, .. } = said else { panic!("{said:?}") };
            statuses.extend(answers.iter().map(|(index, ended)| (*index, ended.status)));
        }
    }
    let mut statuses: Vec<Status> = statuses.into_values().collect();
    statuses.dedup();
    assert_eq!(statuses, [Status::Applied, Status::Busy]);
}
