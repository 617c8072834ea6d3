//! The client's core without sockets: time and bytes are arguments, so every wait and every retry is exact.

use std::time::Duration;

use assize_client::{Core, LaneAction, LaneId, NewEvent, Options, Outcome, Sequence, SiteId, Tick};
use assize_wire::event::Event;
use assize_wire::frame::{Frame, FrameKind, FrameWriter, Parsed};
use assize_wire::message::{Answer, Answers, Submit, Welcome};
use assize_wire::outcome::Status;
use assize_wire::{ClusterId, DomainId, EventKey, Position, ReplicaId, Slot, StreamTime};

const ENTRY: LaneId = LaneId(0);
const MS: u64 = 1_000_000;
/// Where the log has what is answered.
const FIRST_SLOT: u64 = 50;

/// A core and the replica's side of its connections, with the time in milliseconds.
struct Pair {
    core: Core,
    /// What its clock shows beyond that of the test, in milliseconds.
    ahead_ms: i64,
    /// The slot that it names in its welcome.
    next_slot: u64,
}

impl Pair {
    /// Welcomed on the entry lane, which is closed then, and on the lane of the only shard.
    fn open(options: Options) -> Pair {
        let mut pair = Pair { core: Core::new(1, options), ahead_ms: 0, next_slot: 1 };
        pair.ask(0);
        pair.connect(0);
        pair
    }

    /// The replica is asked whether it leads, and says that it does.
    fn ask(&mut self, ms: u64) {
        self.core.handle_timeout(Tick(ms * MS));
        assert_eq!(self.core.poll_lane(ENTRY, Tick(ms * MS)), LaneAction::Connect(SiteId(0), None));
        self.welcome(ENTRY, ms);
        assert_eq!(self.core.poll_lane(ENTRY, Tick(ms * MS)), LaneAction::Close);
        self.core.handle_lost(ENTRY, Tick(ms * MS));
    }

    /// The lane of the only shard is made.
    fn connect(&mut self, ms: u64) {
        let connect = LaneAction::Connect(SiteId(0), Some(7));
        assert_eq!(self.core.poll_lane(LaneId(1), Tick(ms * MS)), connect);
        self.welcome(LaneId(1), ms);
    }

    fn welcome(&mut self, lane: LaneId, ms: u64) {
        self.core.handle_connected(lane, Tick(ms * MS));
        assert_eq!(self.sent(lane), [(FrameKind::Hello, 0, Vec::new())]);
        let welcome = Welcome {
            cluster: ClusterId(1),
            replica: ReplicaId(0),
            leader: Some(ReplicaId(0)),
            routing_seed: 3,
            stream_time: self.time(ms),
            warden_ttl_ns: 80_000 * MS,
            credit_events: 4,
            replicas: 1,
            copies: 1,
            durable: true,
            ports: vec![7],
            next_slot: Slot(self.next_slot),
        };
        let mut payload = Vec::new();
        welcome.encode(&mut payload);
        self.receive(lane, FrameKind::Welcome, 0, &payload, ms);
    }

    fn receive(&mut self, lane: LaneId, kind: FrameKind, request: u64, payload: &[u8], ms: u64) {
        let mut bytes = Vec::new();
        let writer = FrameWriter::begin(&mut bytes, kind, request);
        bytes.extend_from_slice(payload);
        writer.finish(&mut bytes);
        let space = self.core.space(lane);
        space[..bytes.len()].copy_from_slice(&bytes);
        self.core.handle_received(lane, bytes.len(), Tick(ms * MS)).unwrap();
    }

    fn time(&self, ms: u64) -> StreamTime {
        StreamTime((1_000_000 + ms).saturating_add_signed(self.ahead_ms) * MS)
    }

    fn answer(&mut self, request: u64, statuses: &[Status], retry_after_us: u32, ms: u64) {
        let time = self.time(ms);
        let mut payload = Answers::header(statuses.len() as u32, time).to_vec();
        for (index, status) in statuses.iter().enumerate() {
            let answer = Answer {
                index: index as u32,
                status: *status,
                first_status: if *status == Status::Duplicate { Status::Applied } else { *status },
                reason: 0,
                position: Position { slot: Slot(FIRST_SLOT), ..Position::default() },
                retry_after_us,
                is_another_caller: false,
                response: &[],
            };
            answer.encode(&mut payload);
        }
        self.receive(LaneId(1), FrameKind::Answers, request, &payload, ms);
    }

    fn answer_one(&mut self, request: u64, index: u32, status: Status, ms: u64) {
        let mut payload = Answers::header(1, self.time(ms)).to_vec();
        let position = Position { slot: Slot(FIRST_SLOT), ..Position::default() };
        let (first_status, reason, retry_after_us, response) = (status, 0, 0, &[][..]);
        Answer {
            index,
            status,
            first_status,
            reason,
            position,
            retry_after_us,
            is_another_caller: false,
            response,
        }
        .encode(&mut payload);
        self.receive(LaneId(1), FrameKind::Answers, request, &payload, ms);
    }

    /// Takes the frames sent on a lane: kind, request, and the events of a submission.
    fn sent(&mut self, lane: LaneId) -> Vec<(FrameKind, u64, Vec<Vec<u8>>)> {
        let (mut frames, mut at) = (Vec::new(), 0);
        let output = self.core.output(lane).to_vec();
        while at < output.len() {
            let Parsed::Whole { frame, bytes } = Frame::parse(&output[at..]).unwrap() else {
                panic!("a frame is not whole");
            };
            let mut events = Vec::new();
            if frame.kind == FrameKind::Submit {
                let submit = Submit::parse(frame.payload).unwrap();
                let mut rest = submit.events;
                while events.len() < submit.count as usize {
                    let (event, after) = Event::parse(rest).unwrap();
                    events.push(event.bytes().to_vec());
                    rest = after;
                }
            }
            frames.push((frame.kind, frame.request, events));
            at += bytes;
        }
        self.core.handle_written(lane, at);
        frames
    }

    fn enqueue(&mut self, key: u128, ms: u64) {
        let event = NewEvent::new(DomainId(1), 1, vec![key as u8; 40]);
        self.core.enqueue(&event, EventKey(key), Tick(ms * MS)).unwrap();
    }

    fn turn(&mut self, ms: u64) -> Vec<(FrameKind, u64, Vec<Vec<u8>>)> {
        self.core.handle_timeout(Tick(ms * MS));
        self.sent(LaneId(1))
    }

    fn outcomes(&mut self) -> Vec<(u128, bool)> {
        std::iter::from_fn(|| self.core.poll_completion())
            .map(|done| (done.key.0, done.outcome != Outcome::Unknown))
            .collect()
    }
}

/// Keys live for ten seconds, and a silent connection is kept.
fn ten_seconds() -> Options {
    let (key_lifetime, long) = (Duration::from_secs(10), Duration::from_secs(3600));
    Options { key_lifetime, request_timeout: long, silence_timeout: long, ..Options::default() }
}

/// ComeBackLater, TakeTheDecision
#[test]
fn busy_goes_again_after_the_hint_with_the_same_bytes_and_later_each_time() {
    let mut pair = Pair::open(Options::default());
    pair.enqueue(1, 0);
    let first = pair.turn(0);
    pair.answer(first[0].1, &[Status::Busy], 5_000, 10);
    assert_eq!(pair.turn(14), []);
    assert_eq!(pair.core.next_timeout(Tick(0)), Tick(15 * MS));
    let second = pair.turn(15);
    assert_eq!(second[0].2, first[0].2);
    // Without a hint the wait is the library's own, twice the first.
    pair.answer(second[0].1, &[Status::Busy], 0, 20);
    assert_eq!(pair.turn(23), []);
    let third = pair.turn(24);
    assert_eq!(third[0].2, first[0].2);
    pair.answer(third[0].1, &[Status::Applied], 0, 30);
    assert_eq!(pair.outcomes(), [(1, true)]);
    assert_eq!((pair.core.unanswered(), pair.turn(1000)), (0, Vec::new()));
}

/// OnlyTheLogSaysNever. Keys live for 80 s here.
#[test]
fn n3_an_event_with_since_expires_only_while_its_key_would_be_remembered() {
    for (ago_ms, is_sure) in
        [(41_000, true), (59_000, true), (60_000, false), (500_000, false), (-90_000, false)]
    {
        let mut pair = Pair::open(Options::default());
        let since = StreamTime(pair.time(0).0.saturating_add_signed(-ago_ms * MS as i64));
        let event = NewEvent::new(DomainId(1), 1, vec![0; 40]).with_key(EventKey(1)).with_since(since);
        let domains = assize_domain::DomainRegistry::new();
        let tickets = pair.core.enqueue_prepared(&[event], &domains, Tick(0), || unreachable!()).unwrap();
        assert_eq!(pair.core.pending(tickets[0]), Some((EventKey(1), StreamTime(since.0 + 40_000 * MS))));
        let sent = pair.turn(0);
        pair.answer(sent[0].1, &[Status::Expired], 0, 1);
        assert_eq!(pair.outcomes(), [(1, is_sure)], "first sent {ago_ms} ms ago");
    }
}

/// SendWithinCredit, CreditIsNeverExceeded
#[test]
fn events_beyond_the_credit_wait_for_answers() {
    let mut pair = Pair::open(Options::default());
    (1..=6).for_each(|key| pair.enqueue(key, 0));
    let first = pair.turn(0);
    assert_eq!(first.iter().map(|(_, _, events)| events.len()).collect::<Vec<_>>(), [4]);
    assert_eq!(pair.turn(1), []);
    pair.answer(first[0].1, &[Status::Applied, Status::Rejected], 0, 2);
    let second = pair.turn(2);
    assert_eq!(second[0].2.len(), 2);
    assert_eq!(pair.outcomes(), [(1, true), (2, true)]);
}

/// ResubmitAfterLoss
#[test]
fn what_a_lost_connection_owes_goes_again_on_the_next() {
    let mut pair = Pair::open(Options::default());
    (1..=3).for_each(|key| pair.enqueue(key, 0));
    let first = pair.turn(0);
    pair.answer(first[0].1, &[Status::Applied], 0, 1);
    pair.core.handle_lost(LaneId(1), Tick(2 * MS));
    assert_eq!(pair.core.poll_lane(LaneId(1), Tick(2 * MS)), LaneAction::None);
    // The replica is asked first: it may be gone, or have been replaced.
    assert_eq!(pair.core.poll_lane(LaneId(1), Tick(10 * MS)), LaneAction::None);
    pair.ask(10);
    pair.connect(10);
    assert_eq!(pair.turn(10)[0].2, first[0].2[1..]);
}

#[test]
fn a_connection_that_owes_answers_and_says_nothing_is_closed() {
    let mut pair = Pair::open(Options::default());
    // One that owes nothing may be silent.
    assert_eq!(pair.core.poll_lane(LaneId(1), Tick(60_000 * MS)), LaneAction::None);
    pair.enqueue(1, 60_000);
    pair.turn(60_000);
    assert_eq!(pair.core.poll_lane(LaneId(1), Tick(64_999 * MS)), LaneAction::None);
    assert_eq!(pair.core.poll_lane(LaneId(1), Tick(65_000 * MS)), LaneAction::Close);
}

/// AskAtSilence
#[test]
fn a_connection_that_answers_pings_but_no_request_is_kept_for_a_while_and_the_replica_is_asked_who_leads() {
    let mut pair = Pair::open(Options::default());
    pair.enqueue(1, 0);
    pair.turn(0);
    assert_eq!(pair.turn(999), []);
    assert_eq!(pair.core.poll_lane(ENTRY, Tick(999 * MS)), LaneAction::None);
    for round in 1..10 {
        let ms = round * 1000;
        let ping = pair.turn(ms);
        assert_eq!(ping.len(), 1);
        assert_eq!(ping[0].0, FrameKind::Ping);
        pair.ask(ms);
        pair.receive(LaneId(1), FrameKind::Pong, ping[0].1, &[], ms + 1);
        assert_eq!(pair.core.poll_lane(LaneId(1), Tick((ms + 1) * MS)), LaneAction::None);
    }
    // What is under way may have been lost.
    assert_eq!(pair.core.poll_lane(LaneId(1), Tick(9_999 * MS)), LaneAction::None);
    assert_eq!(pair.core.poll_lane(LaneId(1), Tick(10_000 * MS)), LaneAction::Close);
    pair.core.handle_lost(LaneId(1), Tick(10_000 * MS));
    pair.ask(10_000);
    pair.connect(10_010);
    assert_eq!(pair.turn(10_010)[0].2.len(), 1);
    pair.answer(1, &[Status::Applied], 0, 20_000);
    assert_eq!(pair.outcomes(), [(1, true)]);
    // Nothing is left to do but to forget the deadline of what is answered.
    assert_eq!(pair.core.next_timeout(Tick(20_000 * MS)), Tick(80_000 * MS));
}

/// GiveUpAsking, DeadlineIsSetOnce
#[test]
fn after_its_deadline_an_event_is_asked_about_for_a_while_and_then_its_fate_is_unknown() {
    let mut pair = Pair::open(ten_seconds());
    pair.enqueue(1, 0);
    let sent = pair.turn(0);
    let (event, _) = Event::parse(&sent[0].2[0]).unwrap();
    assert_eq!(event.deadline(), StreamTime(1_010_000 * MS));
    pair.answer(sent[0].1, &[Status::Busy], 12_000_000, 1);
    pair.enqueue(2, 5_000);
    pair.turn(5_000);
    // The deadline has passed, and the log is asked.
    assert_eq!(pair.turn(12_001)[0].2, sent[0].2);
    pair.core.handle_timeout(Tick(19_999 * MS));
    assert_eq!(pair.outcomes(), []);
    assert_eq!(pair.turn(20_000), []);
    assert_eq!(pair.outcomes(), [(1, false)]);
    pair.core.handle_timeout(Tick(25_000 * MS));
    assert_eq!(pair.outcomes(), [(2, false)]);
    // An answer that comes too late changes nothing.
    pair.answer(2, &[Status::Applied], 0, 25_001);
    assert_eq!((pair.outcomes(), pair.core.unanswered()), (Vec::new(), 0));
}

/// OnlyTheLogSaysNever
#[test]
fn an_event_will_never_take_effect_only_where_the_log_proves_it() {
    // How often it is sent, its deadline and the time of the slot that found it expired, in seconds; whether that is
    // proof.
    let cases = [
        (1, 10, 11, true),
        (2, 10, 11, true),
        // Its deadline lay more than a TTL ahead: the other copy may run once it does not.
        (2, 100, 11, false),
        // There is no other copy.
        (1, 100, 11, true),
        // It may have taken effect a TTL ago.
        (2, 10, 90, false),
        (1, 10, 90, true),
    ];
    for (copies, deadline, decided, proof) in cases {
        let mut pair = Pair::open(Options { answer_timeout: Duration::from_secs(3600), ..ten_seconds() });
        let deadline = StreamTime((1_000 + deadline) * 1_000 * MS);
        let event = NewEvent::new(DomainId(1), 1, vec![0; 40]).with_deadline(deadline);
        pair.core.enqueue(&event, EventKey(1), Tick(0)).unwrap();
        let mut sent = pair.turn(0);
        if copies == 2 {
            pair.answer(sent[0].1, &[Status::Busy], 0, 1);
            sent = pair.turn(100);
        }
        pair.ahead_ms = decided * 1_000 - 200;
        pair.answer(sent[0].1, &[Status::Expired], 0, 200);
        assert_eq!(pair.outcomes(), [(1, proof)], "{copies} copies, {deadline:?}, {decided} s");
    }
}

/// RenewDeadline, LeaderTellsTheTime
#[test]
fn a_deadline_that_a_wrong_clock_set_is_set_again_if_the_caller_does_not_know_it() {
    for ahead_s in [-90_000, -30, 100, 90_000] {
        for known in [false, true] {
            let mut pair = Pair::open(ten_seconds());
            let event = NewEvent::new(DomainId(1), 1, vec![7; 40]);
            let ticket = pair.core.enqueue(&event, EventKey(1), Tick(0)).unwrap();
            assert!(!known || pair.core.pending(ticket).is_some());
            let sent = pair.turn(0);
            pair.ahead_ms = ahead_s * 1_000;
            pair.answer(sent[0].1, &[Status::Expired], 0, 5);
            if known {
                assert_eq!(pair.outcomes(), [(1, true)]);
                continue;
            }
            let again = pair.turn(10);
            let (event, _) = Event::parse(&again[0].2[0]).unwrap();
            assert_eq!((event.key(), event.payload()), (EventKey(1), &[7; 40][..]));
            let ahead = event.deadline().0 - pair.time(10).0;
            assert!((9_900 * MS..=10_000 * MS).contains(&ahead), "{ahead} ns ahead");
            pair.answer(again[0].1, &[Status::Applied], 0, 15);
            assert_eq!(pair.outcomes(), [(1, true)]);
        }
    }
}

/// FirstIsToldSo
#[test]
fn who_submits_for_the_first_time_is_told_so_however_often_the_event_was_sent() {
    // The next slot as a replica tells it, whether the caller chose the key, how often it was sent.
    for (next_slot, chosen, copies, status) in [
        (1, true, 2, Status::Applied),
        (FIRST_SLOT + 1, true, 2, Status::Duplicate),
        (1, true, 1, Status::Duplicate),
        (FIRST_SLOT + 1, false, 1, Status::Applied),
    ] {
        let mut pair = Pair::open(Options::default());
        pair.next_slot = next_slot;
        pair.core.handle_lost(LaneId(1), Tick(0));
        pair.ask(10);
        pair.connect(10);
        let mut event = NewEvent::new(DomainId(1), 1, vec![0; 40]);
        event.key = chosen.then_some(EventKey(1));
        pair.core.enqueue(&event, EventKey(1), Tick(10 * MS)).unwrap();
        let mut sent = pair.turn(10);
        if copies == 2 {
            pair.answer(sent[0].1, &[Status::Busy], 0, 11);
            sent = pair.turn(100);
        }
        pair.answer(sent[0].1, &[Status::Duplicate], 0, 200);
        let Outcome::Answered(answer) = pair.core.poll_completion().unwrap().outcome else { panic!() };
        assert_eq!((answer.status, answer.first_status), (status, Status::Applied));
    }
}

/// FirstIsToldSo
#[test]
fn of_two_that_submit_the_same_key_one_is_the_first() {
    let mut pair = Pair::open(Options::default());
    let event = NewEvent::new(DomainId(1), 1, vec![0; 40]).with_key(EventKey(1));
    for _ in 0..2 {
        pair.core.enqueue(&event, EventKey(1), Tick(0)).unwrap();
    }
    let first = pair.turn(0);
    pair.answer(first[0].1, &[Status::Busy, Status::Busy], 0, 1);
    let second = pair.turn(100);
    pair.answer(second[0].1, &[Status::Duplicate, Status::Duplicate], 0, 200);
    let statuses = std::iter::from_fn(|| pair.core.poll_completion()).map(|done| match done.outcome {
        Outcome::Answered(answer) => answer.status,
        Outcome::Unknown => panic!("both are answered"),
    });
    assert_eq!(statuses.collect::<Vec<_>>(), [Status::Applied, Status::Duplicate]);
}

/// AskAfterDeadline
#[test]
fn who_submits_after_the_deadline_is_told_what_became_of_the_key() {
    let mut pair = Pair::open(ten_seconds());
    for key in [1, 2] {
        let event = NewEvent::new(DomainId(1), 1, vec![0; 40]).with_deadline(StreamTime(900_000 * MS));
        pair.core.enqueue(&event, EventKey(key), Tick(0)).expect("an event that fits");
    }
    let sent = pair.turn(0);
    let (event, _) = Event::parse(&sent[0].2[0]).unwrap();
    assert_eq!(event.deadline(), StreamTime(900_000 * MS), "the log must see the deadline that the key has");
    pair.answer(sent[0].1, &[Status::Duplicate, Status::Busy], 0, 1);
    assert_eq!(pair.outcomes(), [(1, true)]);
    // Not for ever either.
    pair.core.handle_timeout(Tick(19_999 * MS));
    assert_eq!(pair.outcomes(), []);
    pair.core.handle_timeout(Tick(20_000 * MS));
    assert_eq!(pair.outcomes(), [(2, false)]);
}

/// SendInOrder
#[test]
fn an_event_goes_behind_the_one_that_it_must_follow_or_waits_for_it() {
    let event =
        |ms: u64| NewEvent::new(DomainId(1), 1, vec![0; 40]).with_deadline(StreamTime((1_000_000 + ms) * MS));
    for same_deadline in [true, false] {
        let mut pair = Pair::open(Options::default());
        let first = pair.core.enqueue(&event(400), EventKey(1), Tick(0)).unwrap();
        // The first deadline is so near that it may pass alone.
        let second = event(if same_deadline { 400 } else { 401 });
        pair.core.enqueue_after(&second, EventKey(2), &[first], Tick(0)).unwrap();
        let sent = pair.turn(0);
        if same_deadline {
            assert_eq!(sent[0].2.len(), 2);
            // Both come back, and only the second is due.
            pair.answer(sent[0].1, &[Status::Busy, Status::Busy], 5_000, 1);
            pair.core.handle_timeout(Tick(6 * MS));
            assert_eq!(pair.turn(6)[0].2, sent[0].2);
            continue;
        }
        assert_eq!(sent[0].2.len(), 1);
        assert_eq!(pair.turn(10), []);
        pair.answer(sent[0].1, &[Status::Rejected], 0, 11);
        assert_eq!(pair.turn(11)[0].2.len(), 1);
        pair.answer(2, &[Status::Applied], 0, 12);
        assert_eq!(pair.outcomes(), [(1, true), (2, true)]);
    }
}

/// SendInOrder
#[test]
fn an_invalid_event_in_between_does_not_let_the_next_one_pass() {
    let mut pair = Pair::open(Options::default());
    let event = NewEvent::new(DomainId(1), 1, vec![0; 40]);
    let first = pair.core.enqueue(&event, EventKey(1), Tick(0)).unwrap();
    let second = pair.core.enqueue_after(&event, EventKey(2), &[first], Tick(0)).unwrap();
    // No slot has shown yet that the longer deadlines before it are within the TTL.
    let later = event.clone().with_deadline(StreamTime(1_009_000 * MS));
    pair.core.enqueue_after(&later, EventKey(3), &[second], Tick(0)).unwrap();
    let sent = pair.turn(0);
    assert_eq!(sent[0].2.len(), 2);
    // It is answered before the log has decided the first.
    pair.answer_one(sent[0].1, 1, Status::Invalid, 1);
    assert_eq!(pair.turn(1), []);
    pair.answer_one(sent[0].1, 0, Status::Applied, 2);
    assert_eq!(pair.turn(2)[0].2.len(), 1);
}

/// Enqueues events that each follow the one before, with deadlines so many milliseconds ahead or without any.
fn chain(pair: &mut Pair, deadlines: &[Option<u64>]) {
    let mut before = Vec::new();
    for (key, deadline) in (1..).zip(deadlines) {
        let mut event = NewEvent::new(DomainId(1), 1, vec![0; 40]);
        event.deadline = deadline.map(|ms| StreamTime((1_000_000 + ms) * MS));
        before = vec![pair.core.enqueue_after(&event, EventKey(key), &before, Tick(0)).unwrap()];
    }
}

#[test]
fn n18_events_with_deadlines_of_their_own_go_together_where_the_log_cannot_part_them() {
    // The TTL is 80 s. Until a slot has told its time, only a rising deadline is safe from being too early alone.
    for (deadlines, requests) in [
        ([9_000, 9_001, 20_000, 90_000].map(Some), vec![4]),
        ([30_000, 20_000, 25_000, 9_000].map(Some), vec![1, 3]),
        ([Some(9_000), None, Some(9_000), None], vec![2, 2]),
        ([400, 401, 9_000, 9_001].map(Some), vec![1, 1, 2]),
        ([30_000, 20_000, 90_000, 20_000].map(Some), vec![1, 2, 1]),
    ] {
        let mut pair = Pair::open(Options::default());
        chain(&mut pair, &deadlines);
        let mut sizes = Vec::new();
        while let [(_, request, events)] = &pair.turn(1)[..] {
            sizes.push(events.len());
            pair.answer(*request, &vec![Status::Applied; events.len()], 0, 1);
        }
        assert_eq!(sizes, requests, "{deadlines:?}");
    }
}

#[test]
fn n18_a_deadline_is_not_set_anew_once_an_event_with_its_own_went_behind_it() {
    let mut pair = Pair::open(Options::default());
    chain(&mut pair, &[None, None, Some(79_000)]);
    let sent = pair.turn(0);
    assert_eq!(sent[0].2.len(), 3);
    pair.ahead_ms = 75_000;
    pair.answer(sent[0].1, &[Status::Expired, Status::Expired, Status::Applied], 0, 1);
    pair.core.handle_timeout(Tick(50 * MS));
    assert_eq!(pair.turn(50), [], "they would take effect after the third");
    assert_eq!(pair.core.unanswered(), 0);
}

/// StrandFollowers
#[test]
fn what_must_follow_an_event_that_may_still_take_effect_is_not_sent() {
    for status in [Status::Full, Status::Expired] {
        let mut pair = Pair::open(Options::default());
        let event = |ms: u64| {
            NewEvent::new(DomainId(1), 1, vec![0; 40]).with_deadline(StreamTime((1_000_000 + ms) * MS))
        };
        let first = pair.core.enqueue(&event(400), EventKey(1), Tick(0)).unwrap();
        let second = pair.core.enqueue_after(&event(401), EventKey(2), &[first], Tick(0)).unwrap();
        pair.core.enqueue_after(&event(402), EventKey(3), &[second], Tick(0)).unwrap();
        let sent = pair.turn(0);
        pair.answer(sent[0].1, &[status], 0, 1);
        assert_eq!(pair.turn(1), []);
        assert_eq!(pair.outcomes(), [(1, true), (2, false), (3, false)]);
        assert_eq!(pair.core.unanswered(), 0);
    }
}

/// StrandFollowers, N17. The caller may have sent a key of its own before, and a lost copy may have run.
#[test]
fn what_the_leader_cut_off_behind_a_full_ends_as_full_if_it_cannot_have_run() {
    for (is_drawn, loses_a_copy, ends) in
        [(true, false, Some(Status::Full)), (false, false, None), (true, true, None)]
    {
        let mut pair = Pair::open(Options::default());
        let event = NewEvent::new(DomainId(77), 1, vec![0]);
        let event = |key| if is_drawn { event.clone() } else { event.clone().with_key(EventKey(key)) };
        let (events, mut keys) = ([1, 2, 3].map(event), (1..).map(EventKey));
        let (domains, mut sequence) = (assize_client::bundled_domains(), Sequence::default());
        pair.core
            .enqueue_in_sequence(&mut sequence, &events, &domains, Tick(0), || Ok(keys.next().unwrap()))
            .unwrap();
        let mut sent = pair.turn(0);
        if loses_a_copy {
            pair.core.handle_lost(LaneId(1), Tick(0));
            pair.ask(200);
            pair.connect(200);
            sent = pair.turn(200);
        }
        pair.answer(sent[0].1, &[Status::Full, Status::Busy, Status::Busy], 0, 201);
        assert_eq!(pair.turn(220), []);
        let statuses: Vec<_> = std::iter::from_fn(|| pair.core.poll_completion())
            .map(|done| match done.outcome {
                Outcome::Answered(answer) => Some(answer.status),
                Outcome::Unknown => None,
            })
            .collect();
        assert_eq!(statuses, [Some(Status::Full), ends, ends], "drawn: {is_drawn}, lost: {loses_a_copy}");
    }
}

/// Adds events of an unknown domain, each of which follows the one before it.
fn append(pair: &mut Pair, sequence: &mut Sequence, keys: &[u128], ms: u64) {
    let events: Vec<NewEvent> =
        keys.iter().map(|key| NewEvent::new(DomainId(77), 1, vec![0]).with_key(EventKey(*key))).collect();
    let domains = assize_client::bundled_domains();
    pair.core.enqueue_in_sequence(sequence, &events, &domains, Tick(ms * MS), || unreachable!()).unwrap();
}

/// SendInOrder
#[test]
fn a_later_call_of_a_sequence_waits_once_and_then_goes_in_one_request() {
    let (mut pair, mut sequence) = (Pair::open(Options::default()), Sequence::default());
    append(&mut pair, &mut sequence, &[1], 0);
    let first = pair.turn(0);
    append(&mut pair, &mut sequence, &[2, 3, 4], 1);
    assert_eq!(pair.turn(1), []);
    pair.answer(first[0].1, &[Status::Applied], 0, 2);
    assert_eq!(pair.turn(2)[0].2.len(), 3);
}

/// SendInOrder
#[test]
fn a_later_call_does_not_pass_the_event_before_an_invalid_one() {
    let (mut pair, mut sequence) = (Pair::open(Options::default()), Sequence::default());
    append(&mut pair, &mut sequence, &[1, 2], 0);
    let sent = pair.turn(0);
    pair.answer_one(sent[0].1, 1, Status::Invalid, 1);
    append(&mut pair, &mut sequence, &[3], 1);
    assert_eq!(pair.turn(1), []);
    pair.answer_one(sent[0].1, 0, Status::Applied, 2);
    assert_eq!(pair.turn(2)[0].2.len(), 1);
}

/// StrandFollowers
#[test]
fn a_sequence_sends_nothing_after_an_event_without_a_decision() {
    let (mut pair, mut sequence) = (Pair::open(Options::default()), Sequence::default());
    append(&mut pair, &mut sequence, &[1], 0);
    let sent = pair.turn(0);
    pair.answer(sent[0].1, &[Status::Full], 0, 1);
    append(&mut pair, &mut sequence, &[2], 1);
    assert_eq!((pair.turn(1), pair.outcomes()), (vec![], vec![(1, true), (2, false)]));
    append(&mut pair, &mut Sequence::default(), &[3], 2);
    assert_eq!(pair.turn(2)[0].2.len(), 1, "another sequence is not held up");
}

#[test]
fn followers_wait_briefly_for_the_rest_of_their_round() {
    for (other_is_answered, goes_at) in [(true, 2), (false, 6)] {
        let (mut pair, mut sequence) = (Pair::open(Options::default()), Sequence::default());
        append(&mut pair, &mut sequence, &[1], 0);
        pair.enqueue(9, 0);
        let sent = pair.turn(0);
        append(&mut pair, &mut sequence, &[2], 1);
        assert_eq!(pair.turn(1), []);
        pair.answer_one(sent[0].1, 0, Status::Applied, 1);
        assert_eq!((pair.turn(1), pair.core.next_timeout(Tick(MS))), (vec![], Tick(6 * MS)));
        if other_is_answered {
            pair.answer_one(sent[0].1, 1, Status::Applied, 2);
        }
        assert_eq!(pair.turn(goes_at)[0].2.len(), 1);
    }
}
