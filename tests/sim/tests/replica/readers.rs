//! Clients that send reads without waiting, and do not read or leave.

use assize_node::ReadLimits;
use assize_sim::frames::{Said, hello, parse_frames, query_at, read};
use assize_sim::queries_run;
use assize_sim::replica::Replica;
use assize_sim::shape::Shape;
use assize_wire::EngineVersion;
use assize_wire::message::{Consistency, RefusedCode};

const SECOND_NS: u64 = 1_000_000_000;

const READS: u64 = 300;

fn connect(replica: &mut Replica) -> usize {
    let socket = replica.connect(0);
    replica.send(socket, &hello());
    replica.run_until("it is welcomed", |replica| replica.has_received(socket));
    assert!(matches!(parse_frames(&mut replica.receive(socket))[..], [Said::Welcome]));
    socket
}

/// A replica, and a client that has sent more than it may leave unread.
fn beside_a_deaf_client() -> (Replica, usize) {
    let reads = ReadLimits {
        connection_bytes: 20 << 10,
        unsent_bytes: 64 << 10,
        least_bytes: 8 << 10,
        ..ReadLimits::default()
    };
    let mut replica = Replica::serving(Shape { shards: 1, cores: 1, reads, ..Shape::smallest() }, 1);
    let deaf = connect(&mut replica);
    replica.set_deaf(deaf, true);
    let accounts: Vec<u128> = (0..30).collect();
    for request in 0..READS {
        replica.send(deaf, &read(request, &accounts));
    }
    replica.run_until("its answers pile up", |replica| replica.unsent() > 64 << 10);
    replica.pass(SECOND_NS / 10);
    (replica, deaf)
}

/// Says how many reads were answered, and how many heard `busy`.
fn listen(replica: &mut Replica, socket: usize) -> (u64, u64) {
    replica.set_deaf(socket, false);
    let mut ends = Vec::new();
    while ends.len() < READS as usize {
        replica.run_until("more is said", |replica| replica.has_received(socket));
        ends.extend(parse_frames(&mut replica.receive(socket)).into_iter().map(|said| match said {
            Said::States { request, .. } => (request, true),
            Said::Refused { request, code: RefusedCode::Busy } => (request, false),
            said => panic!("{said:?}"),
        }));
    }
    ends.sort_unstable();
    assert!(ends.iter().map(|(request, _)| *request).eq(0..READS), "each ends once: {ends:?}");
    let answered = ends.iter().filter(|(_, is_answered)| *is_answered).count() as u64;
    (answered, READS - answered)
}

#[test]
fn b27_reads_wait_while_their_client_does_not_read_and_others_are_served() {
    let (mut replica, deaf) = beside_a_deaf_client();
    assert!(replica.unsent() <= (64 + 20) << 10, "{} bytes are unsent", replica.unsent());
    let polite = connect(&mut replica);
    replica.send(polite, &read(1, &[1, 2]));
    replica.run_until("the polite one is answered", |replica| replica.has_received(polite));
    assert!(matches!(parse_frames(&mut replica.receive(polite))[..], [Said::States { .. }]));
    assert_eq!(listen(&mut replica, deaf), (READS, 0));
}

/// A client that reads only after it has sent everything would otherwise wait for ever.
#[test]
fn b27_after_some_seconds_its_reads_are_refused_so_that_it_can_finish_sending() {
    let (mut replica, deaf) = beside_a_deaf_client();
    replica.pass(5 * SECOND_NS);
    replica.run_until("all is taken from it", |replica| replica.has_arrived(deaf));
    let (answered, busy) = listen(&mut replica, deaf);
    assert!(answered > 100 && busy > 100, "{answered} answered, {busy} busy");
}

#[test]
fn b27_after_half_a_minute_its_connection_is_closed_and_its_answers_are_dropped() {
    let (mut replica, deaf) = beside_a_deaf_client();
    replica.pass(25 * SECOND_NS);
    assert!(replica.is_open(deaf));
    replica.pass(10 * SECOND_NS);
    assert!(!replica.is_open(deaf));
    assert_eq!(replica.unsent(), 0);
}

#[test]
fn b28_the_queries_of_a_client_that_has_left_do_not_run() {
    const QUERIES: u64 = 30;
    let shape = Shape {
        shards: 2,
        cores: 2,
        reaches: true,
        has_next_logic: true,
        lock: EngineVersion::NEWEST,
        ..Shape::smallest()
    };
    let mut replica = Replica::serving(shape, 1);
    replica.pass(5 * SECOND_NS);
    replica.settle();
    let mut ask = |leaves: bool| {
        let before = queries_run();
        let socket = connect(&mut replica);
        for request in 0..QUERIES {
            replica.send(socket, &query_at(Consistency::Local, request, request.into()));
        }
        replica.run_until("all are taken", |replica| replica.has_arrived(socket));
        if leaves {
            replica.close(socket);
        }
        replica.settle();
        queries_run() - before
    };
    assert_eq!(ask(false), QUERIES);
    let run: u64 = (0..20).map(|_| ask(true)).sum();
    assert!(run < 20 * QUERIES, "all {run} ran");
}
