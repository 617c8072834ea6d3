//! A follower that counts the leader's accepts with its own (P14).

use std::sync::Arc;

use assize_consensus::{CheckpointAfter, DocketStart};
use assize_wire::members::{Address, Member, Parameters, Wish};
use assize_wire::peer::{DocketMessage, Generation, Generations};
use assize_wire::{Ballot, Control, EngineVersion, List, ReplicaId, Slot, StreamTime};

use crate::bench::{Bench, NOTHING_CHOSEN, ballot, start, values};

fn accepted(ballot: Ballot, slot: u64) -> DocketMessage {
    DocketMessage::Accepted { ballot, slot: Slot(slot) }
}

/// Replica 1 proposes two slots under this ballot. They are not durable yet.
fn propose_two(bench: &mut Bench, under: Ballot) {
    let proposed = values(&[1, 2]);
    bench.store(&proposed);
    for value in &proposed {
        bench.accept(1, under, value, NOTHING_CHOSEN);
    }
}

/// A leader whose replica 1 has the newest program, and whose replica 2 has that of the release before.
fn leader_of_two_versions() -> Bench {
    let mut bench = Bench::of_three(DocketStart { lock: EngineVersion::V8, ..start() });
    bench.win(NOTHING_CHOSEN, Vec::new());
    bench.tell(|docket| docket.handle_peer_version(ReplicaId(1), EngineVersion::V9));
    bench.tell(|docket| docket.handle_peer_version(ReplicaId(2), EngineVersion::V8));
    bench
}

/// ChoiceCounted
#[test]
fn p14_a_follower_knows_chosen_what_it_and_the_leader_have_accepted() {
    let mut bench = Bench::of_three(start());
    let under = ballot(2, 1);
    propose_two(&mut bench, under);
    bench.hear(1, accepted(under, 1));
    assert!(bench.told().is_empty(), "it is not durable here");
    bench.sync();
    assert_eq!(bench.told(), [1], "the leader has not reported slot 2");
    bench.hear(1, accepted(under, 9));
    assert_eq!(bench.told(), [2]);
}

/// ChoiceCounted
#[test]
fn p14_only_the_leader_s_report_under_the_present_ballot_counts() {
    let mut bench = Bench::of_three(start());
    let old = ballot(1, 1);
    bench.heartbeat(1, old, NOTHING_CHOSEN, Slot(2));
    bench.hear(1, accepted(old, 2));
    let under = ballot(2, 1);
    propose_two(&mut bench, under);
    bench.sync();
    assert!(bench.told().is_empty(), "the report came before this ballot");
    for (from, ballot) in [(1, old), (1, ballot(3, 1)), (2, under)] {
        bench.hear(from, accepted(ballot, 2));
        assert!(bench.told().is_empty(), "a report of replica {from} under {ballot}");
    }
}

/// ChoiceCounted, LostDiskForgotten
#[test]
fn p14_the_report_of_a_lost_disk_counts_no_more() {
    let mut bench = Bench::of_three(start());
    let under = ballot(2, 1);
    propose_two(&mut bench, under);
    bench.hear(1, accepted(under, 2));
    let mut known = Generations::default();
    known.learn(ReplicaId(1), Generation::rejoined(7));
    bench.tell(|docket| docket.handle_generations(&known));
    bench.sync();
    assert!(bench.told().is_empty());
}

/// ChoiceCounted
#[test]
fn p14_a_follower_without_a_vote_and_one_of_five_do_not_count() {
    let rejoining = Bench::of_three(DocketStart { rejoins: true, ..start() });
    let mut of_five = Bench::new(0, 5, 8, start());
    of_five.tell(|docket| docket.handle_connected(ReplicaId(1), Generation::NONE));
    for mut bench in [rejoining, of_five] {
        let under = ballot(2, 1);
        propose_two(&mut bench, under);
        bench.sync();
        assert_eq!(bench.docket.watermarks().accepted, Slot(2));
        bench.hear(1, accepted(under, 2));
        assert!(bench.told().is_empty());
    }
}

/// LeaderReported
#[test]
fn p14_a_leader_reports_to_those_who_count_and_tells_the_others_the_choice() {
    let mut bench = leader_of_two_versions();
    let under = bench.docket.ballot();
    bench.offer(0, 1);
    assert!(bench.form(1));
    assert!(!bench.sent_to(1).contains(&accepted(under, 1)), "it is not durable yet");
    bench.effects.clear();
    bench.sync();
    assert_eq!(bench.sent_to(1), [accepted(under, 1)]);
    assert_eq!(bench.sent_to(2), []);
    bench.effects.clear();
    bench.hear(1, accepted(under, 1));
    assert_eq!(bench.sent_to(1), []);
    let sent = bench.sent_to(2);
    assert!(
        matches!(sent[..], [DocketMessage::Heartbeat { chosen, .. }] if chosen.slot == Slot(1)),
        "{sent:?}"
    );
}

/// LeaderReported
#[test]
fn p14_a_leader_does_not_report_a_list() {
    let mut bench = leader_of_two_versions();
    let member = |id: u8| Member {
        id: ReplicaId(id),
        votes: true,
        wish: Wish::Vote,
        address: Address { host: "h".into(), port: id.into() },
        joined: StreamTime(0),
        disk: Generation::NONE,
    };
    let list = Control::List(Arc::new(List {
        number: 1,
        next_id: 3,
        parameters: Parameters { copies: None, ttl_ns: 1, warden_capacity: 1, entity_capacity: 1 },
        keys_known_from: StreamTime(0),
        members: (0..3).map(member).collect(),
    }));
    assert!(bench.tell(|docket| docket.form(StreamTime(1), CheckpointAfter::NoSlot, &[list])));
    bench.effects.clear();
    bench.sync();
    assert_eq!(bench.docket.watermarks().accepted, Slot(1));
    assert_eq!(bench.sent_to(1), []);
}
