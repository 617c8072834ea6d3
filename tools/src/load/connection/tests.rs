//! A connection that is handed times and frames: no clock, and no engine.

use std::net::TcpListener;
use std::time::Instant;

use assize_wire::frame::{FrameKind, FrameWriter};
use assize_wire::message::{Answers, Refused, Welcome};
use assize_wire::routing::Routing;
use assize_wire::{Position, ReplicaId, Slot, StreamTime};
use mio::Poll;

use super::super::generator::Generator;
use super::super::load_plan::LoadPlan;
use super::super::report::Gap;
use super::super::source::Source;
use super::super::stats::Stats;
use super::super::worker::Shared;
use super::super::workload::{Scene, Told};
use super::*;
use assize_client::{Finder, Options, SiteAction, StreamClock};

const SITE: SiteId = SiteId(0);

/// What a thread has for its connections, before it began.
fn context<'a>(plan: &'a LoadPlan, shared: &'a Shared) -> Context<'a> {
    let (scene, nothing) = (Scene::new(plan, 1, 1), Told::default());
    let (drawer, told) = (scene.drawer(plan, &nothing), scene.nothing_told(&nothing));
    let routing = Routing { seed: 3, shards: 1 };
    Context {
        plan,
        shared,
        depth: 1,
        source: Source::Drawn(Generator::new(plan, drawer, told, routing, 1)),
        finder: Finder::new(1, &Options::default()),
        clock: StreamClock::default(),
        ttl_ns: 1,
        stats: Stats::new(0),
        journal: Vec::new(),
        attention: false,
        to_flush: Vec::new(),
        closing: false,
        measure_from: 0,
        measure_to: u64::MAX,
    }
}

fn frame(kind: FrameKind, request: u64, write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    let writer = FrameWriter::begin(&mut bytes, kind, request);
    write(&mut bytes);
    writer.finish(&mut bytes);
    bytes
}

fn welcome() -> Vec<u8> {
    let welcome = Welcome {
        cluster: ClusterId(1),
        replica: ReplicaId(0),
        leader: Some(ReplicaId(0)),
        routing_seed: 3,
        stream_time: StreamTime(1),
        warden_ttl_ns: 1,
        credit_events: 4,
        replicas: 1,
        copies: 1,
        durable: true,
        ports: vec![7],
        next_slot: Slot(12),
    };
    frame(FrameKind::Welcome, 0, |out| welcome.encode(out))
}

/// The only replica is asked, and says that it leads.
fn adopt(finder: &mut Finder, now: u64) {
    finder.handle_timeout(Tick(now));
    assert_eq!(finder.poll_site(SITE, Tick(now)), SiteAction::Connect);
    finder.handle_connected(SITE);
    let bytes = welcome();
    finder.space(SITE)[..bytes.len()].copy_from_slice(&bytes);
    finder.handle_received(SITE, bytes.len(), Tick(now)).unwrap();
    finder.handle_lost(SITE, Tick(now));
}

/// A connection to a listener that never reads. It hears only what [`hears`] tells it.
fn welcomed(context: &mut Context<'_>, listener: &TcpListener, poll: &Poll) -> Connection {
    let mut connection = Connection::new(Token(0), ClusterId(1), vec![(0, 0)]);
    adopt(&mut context.finder, 0);
    let to = Some((SITE, listener.local_addr().unwrap()));
    connection.follow(context.finder.term(), to, context, 0);
    connection.attend(poll.registry(), &plain(), context, 0);
    hears(&mut connection, context, &welcome(), 0);
    assert!(connection.has_room(context));
    connection
}

fn hears(connection: &mut Connection, context: &mut Context<'_>, bytes: &[u8], now: u64) {
    let session = connection.session.as_mut().expect("it is connected");
    session.space()[..bytes.len()].copy_from_slice(bytes);
    session.handle_received(bytes.len());
    connection.read_events(context, now).unwrap();
}

/// An answer to the only event of a request.
fn answer(request: u64, status: Status) -> Vec<u8> {
    let answer = Answer {
        index: 0,
        status,
        first_status: status,
        reason: 0,
        position: Position::default(),
        retry_after_us: 0,
        is_another_caller: false,
        response: &[],
    };
    frame(FrameKind::Answers, request, |out| {
        out.extend_from_slice(&Answers::header(1, StreamTime(1)));
        answer.encode(out);
    })
}

/// DecisionEndsGap, LongestGapKept, BusyProvesLife: `busy` and `not leader` prove life, but end no gap.
#[test]
fn only_an_answer_that_decides_an_event_ends_a_gap() {
    let (plan, shared) = (LoadPlan::new(Vec::new()), Shared::new(Instant::now(), 1));
    let (listener, poll) = (TcpListener::bind("127.0.0.1:0").unwrap(), Poll::new().unwrap());
    let mut context = context(&plan, &shared);
    let mut connection = welcomed(&mut context, &listener, &poll);
    connection.start(&mut context, 0, 0);
    hears(&mut connection, &mut context, &answer(1, Status::Busy), SECOND);
    assert_eq!((connection.answered_at, connection.progress_at), (SECOND, SECOND));
    assert_eq!((shared.last_leading(), shared.last_decided()), (SECOND, 0));

    // Sent again, and refused as a whole.
    connection.attend(poll.registry(), &plain(), &mut context, 2 * SECOND);
    let refused = Refused { code: RefusedCode::Busy, retry_after_us: 0, text: String::new() };
    let refused = frame(FrameKind::Refused, 2, |out| refused.encode(out));
    hears(&mut connection, &mut context, &refused, 3 * SECOND);
    assert_eq!((connection.answered_at, shared.last_decided()), (3 * SECOND, 0));

    connection.attend(poll.registry(), &plain(), &mut context, 4 * SECOND);
    hears(&mut connection, &mut context, &answer(3, Status::Rejected), 5 * SECOND);
    assert_eq!(shared.last_decided(), 5 * SECOND);
    assert_eq!(shared.longest_closed_gap(), Gap { began_s: 0.0, length_ms: 5000.0 });
    assert_eq!(shared.noted_gaps().len(), 1);

    connection.start(&mut context, 6 * SECOND, 6 * SECOND);
    hears(&mut connection, &mut context, &answer(4, Status::NotLeader), 7 * SECOND);
    assert_eq!((connection.answered_at, connection.progress_at), (7 * SECOND, 6 * SECOND));
    assert_eq!((shared.last_leading(), shared.last_decided()), (5 * SECOND, 5 * SECOND));
}

/// LatencyFromDue: the request waits for the connection, then in a socket that nobody reads, and is told to come back.
/// All of it counts.
#[test]
fn latency_counts_from_when_a_request_was_due_whatever_held_it_up() {
    let (plan, shared) = (LoadPlan::new(Vec::new()), Shared::new(Instant::now(), 1));
    let (listener, poll) = (TcpListener::bind("127.0.0.1:0").unwrap(), Poll::new().unwrap());
    let mut context = context(&plan, &shared);
    let mut connection = welcomed(&mut context, &listener, &poll);
    let (due, sent) = (SECOND, 3 * SECOND);
    connection.start(&mut context, due, sent);
    hears(&mut connection, &mut context, &answer(1, Status::Busy), 6 * SECOND);
    connection.attend(poll.registry(), &plain(), &mut context, 7 * SECOND);
    hears(&mut connection, &mut context, &answer(2, Status::Rejected), 9 * SECOND);
    let (_, second) = context.stats.end_interval(9 * SECOND);
    assert_eq!((second.latency_ns.len(), second.latency_ns.max() / 10_000_000), (1, 800));
}

/// Nobody asks who leads any more then: it must not wait for that.
#[test]
fn a_connection_lost_before_the_thread_follows_a_leader_that_leads_again_is_made_again() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let to = Some((SITE, listener.local_addr().unwrap()));
    let (plan, shared) = (LoadPlan::new(Vec::new()), Shared::new(Instant::now(), 1));
    let mut context = context(&plan, &shared);
    let poll = Poll::new().unwrap();
    let mut connection = Connection::new(Token(0), ClusterId(1), vec![(0, 0)]);
    adopt(&mut context.finder, 10);
    connection.follow(context.finder.term(), to, &mut context, 20);
    connection.attend(poll.registry(), &plain(), &mut context, 20);
    assert!(connection.stream.is_some());
    // It ceases to lead, which this thread takes in; it leads again, and the connection breaks, which it takes in
    // in this order, in one turn.
    context.finder.handle_not_leader(SITE, None, Tick(1_000_000_000));
    connection.follow(context.finder.term(), None, &mut context, 1_000_000_000);
    adopt(&mut context.finder, 2_000_000_000);
    connection.lose(&mut context, 2_000_000_001, "it broke".into());
    connection.follow(context.finder.term(), to, &mut context, 2_000_000_002);
    connection.attend(poll.registry(), &plain(), &mut context, 2_000_000_002);
    assert!(connection.stream.is_some(), "it waits for a leader that nobody asks");
}

const SECOND: u64 = 1_000_000_000;

/// A system call costs more than an event: requests of one turn leave in one.
#[test]
fn small_requests_of_one_turn_leave_together_at_its_end() {
    let (plan, shared) = (LoadPlan::new(Vec::new()), Shared::new(Instant::now(), 1));
    let (listener, poll) = (TcpListener::bind("127.0.0.1:0").unwrap(), Poll::new().unwrap());
    let mut context = context(&plan, &shared);
    context.depth = 2;
    let mut connection = welcomed(&mut context, &listener, &poll);
    connection.flush(&mut context, 0);
    let unsent = |connection: &Connection| connection.session.as_ref().map(|session| session.output().len());
    connection.start(&mut context, 0, 0);
    let one = unsent(&connection).unwrap();
    connection.start(&mut context, 0, 0);
    assert!(one > 0 && unsent(&connection) == Some(2 * one));
    assert_eq!(context.to_flush, [0]);
    connection.flush(&mut context, 0);
    assert_eq!(unsent(&connection), Some(0));
}

fn plain() -> Sites {
    Sites::new(&["127.0.0.1:0".to_owned()]).unwrap()
}
