//! Two passages over simulated queue pairs. `tests/lab/rdma.py` runs the real ones.

mod fabric;
mod link;

use assize_node::PeerNote;

use super::note::{Endpoint, Note};
use super::passage::ATTEMPT_NS;
use super::stream::{BUFFER_BYTES, CREDITS, Completion, PATIENCE_NS, Stream};
use fabric::{Fabric, Simulated};
use link::{Link, keys};

const SEEDS: u64 = 40;

fn moved(seed: u64) -> Link {
    let mut link = Link::new(seed, None);
    link.offer();
    link.until(|link| link.has_moved());
    link
}

/// Both ends talk all the time, so bytes are under way on TCP and on the queue pair at each stage.
fn talk_while_moving(mut link: Link) {
    link.offer();
    link.until(|link| {
        let side = link.below(40);
        link.ends.get_mut(side).into_iter().for_each(|end| end.say(1));
        link.has_moved()
    });
    // More than the credits cover: first one way, where only empty messages return them, and then both.
    for frames in [[900, 0], [900, 900]] {
        link.ends.iter_mut().zip(frames).for_each(|(end, frames)| end.say(frames));
        link.until(|link| link.has_delivered());
    }
    assert!(link.has_moved() && link.ends.iter().all(|end| end.sent_by_rdma > CREDITS * BUFFER_BYTES));
}

#[test]
fn every_byte_arrives_once_and_in_order_while_a_link_moves() {
    (0..SEEDS).for_each(|seed| talk_while_moving(Link::new(seed, None)));
}

#[test]
fn the_records_of_tls_go_on_where_tcp_has_left_them() {
    let keys = keys();
    (0..SEEDS).for_each(|seed| talk_while_moving(Link::new(seed, Some(&keys))));
}

#[test]
fn a_peer_without_rdma_makes_nobody_lock_memory() {
    let mut link = Link::new(1, None);
    link.ends[0].passage.offer();
    link.ends[1].listens = false;
    link.ends.iter_mut().for_each(|end| end.say(10));
    link.until(|link| link.has_delivered());
    [0, 2 * ATTEMPT_NS].into_iter().for_each(|now| link.ends[0].passage.handle_time(now));
    link.run(1000);
    assert!(link.fabric.0.borrow().is_empty());
    assert_eq!(link.ends[0].passage.poll_failure(), None);
}

#[test]
fn a_link_whose_probe_is_lost_stays_on_tcp_and_moves_later() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, None);
        link.is_cut = true;
        link.offer();
        link.until(|link| link.ends.iter().all(|end| end.passage.is_sending()));
        // One end runs out of time, or both, whose notes then cross.
        for end in &mut link.ends[..1 + seed as usize % 2] {
            [0, PATIENCE_NS].into_iter().for_each(|now| end.passage.handle_time(now));
            assert!(end.passage.poll_failure().is_some_and(|why| why.contains("acknowledged nothing")));
        }
        link.ends.iter_mut().for_each(|end| end.say(5));
        link.until(|link| link.has_delivered() && link.ends.iter().all(|end| end.passage.could_offer()));
        assert!(link.fabric.0.borrow().iter().all(|pair| pair.is_destroyed));
        link.is_cut = false;
        talk_while_moving(link);
    }
}

#[test]
fn a_link_whose_queue_pair_cannot_be_made_stays_on_tcp() {
    for seed in 0..SEEDS {
        let mut link = Link::new(seed, None);
        link.ends[0].refusal = Some("no memory".to_owned());
        link.offer();
        link.until(|link| link.ends[0].passage.poll_failure().is_some_and(|why| why == "no memory"));
        link.until(|link| link.ends[1].passage.could_offer());
        assert_eq!(link.ends[1].passage.poll_failure(), None, "only the end that failed says why");
        talk_while_moving(link);
    }
}

/// Whenever one end fails, either both stay and nothing is lost, or one ends the link.
#[test]
fn a_failure_at_any_moment_loses_no_byte_unnoticed() {
    let mut ended = 0;
    for seed in 0..10 * SEEDS {
        let mut link = Link::new(seed, None);
        link.offer();
        link.until(|link| link.ends[0].passage.is_sending());
        let steps = link.below(200);
        link.run(steps);
        link.ends[0].passage.handle_completion(Completion::Failed("broken".to_owned()));
        link.ends.iter_mut().for_each(|end| end.say(3));
        let has_ended = |link: &Link| link.ends.iter().any(|end| end.passage.has_ended());
        link.until(|link| has_ended(link) || (link.has_delivered() && link.ends[1].passage.could_offer()));
        ended += u64::from(has_ended(&link));
    }
    assert!(0 < ended && ended < 10 * SEEDS, "{ended} links ended, so one of the two ways was not tried");
}

#[test]
fn a_cut_cable_ends_a_link_that_has_moved() {
    let mut link = moved(1);
    link.is_cut = true;
    link.ends[0].say(1);
    link.until(|link| link.ends[0].passage.is_sending());
    let passage = &mut link.ends[0].passage;
    // The second counts from the first look, however late that is.
    [7 * PATIENCE_NS, 8 * PATIENCE_NS - 1].into_iter().for_each(|now| passage.handle_time(now));
    assert!(!passage.has_ended());
    passage.handle_time(8 * PATIENCE_NS);
    assert!(passage.has_ended() && passage.poll_failure().is_some());
    assert!(link.fabric.0.borrow()[link.ends[0].pair.unwrap()].is_destroyed);
}

#[test]
fn q2_a_link_through_a_switch_with_a_smaller_mtu_stays_on_tcp() {
    let mut link = Link::new(1, None);
    link.offer();
    link.until(|link| link.fabric.0.borrow().len() == 2);
    link.fabric.0.borrow_mut().iter_mut().for_each(|pair| pair.mtu = Some(1024));
    link.run(20_000);
    let passage = &mut link.ends[0].passage;
    [0, PATIENCE_NS].into_iter().for_each(|now| passage.handle_time(now));
    assert!(passage.poll_failure().is_some() && passage.could_offer());
}

#[test]
fn an_attempt_that_the_peer_does_not_finish_runs_out_of_time() {
    let mut link = Link::new(1, None);
    link.ends[1].listens = false;
    link.offer();
    link.until(|link| link.ends[0].pair.is_some());
    [0, ATTEMPT_NS].into_iter().for_each(|now| link.ends[0].passage.handle_time(now));
    assert!(link.ends[0].passage.poll_failure().is_some() && link.ends[0].passage.could_offer());
    assert!(link.fabric.0.borrow()[0].is_destroyed);
}

fn streams() -> (Fabric, [Stream<Simulated>; 2]) {
    let fabric = Fabric::default();
    let streams = [fabric.make(), fabric.make()].map(Stream::new);
    fabric.0.borrow_mut().iter_mut().zip([1, 0]).for_each(|(pair, peer)| pair.peer = Some(peer));
    (fabric, streams)
}

/// The probe, all credits' messages and two returns of credits arrive while the receiver takes no completion.
#[test]
fn the_most_that_can_be_under_way_finds_its_receives() {
    let (fabric, [mut a, mut b]) = streams();
    let all = vec![7; (CREDITS + 1) * BUFFER_BYTES];
    assert_eq!(b.write(&all), Ok(CREDITS * BUFFER_BYTES));
    a.probe(false).unwrap();
    assert_eq!(a.write(&all), Ok(CREDITS * BUFFER_BYTES));
    for _ in 0..CREDITS {
        fabric.deliver(1);
        a.handle_completion(fabric.poll(0).unwrap()).unwrap();
        assert_eq!(a.read(&mut vec![0; BUFFER_BYTES]), Ok(BUFFER_BYTES));
        a.return_credits().unwrap();
    }
    (0..2 * CREDITS).for_each(|_| fabric.deliver(0));
    assert_eq!(fabric.0.borrow()[1].completions.len(), CREDITS + 3);
}

#[test]
fn a_peer_that_breaks_the_rules_of_credits_fails_the_stream() {
    let (_, [mut a, mut b]) = streams();
    assert!(a.handle_completion(Completion::Received { buffer: 0, bytes: 0, credits: 1 }).is_err());
    let taken = (0..=CREDITS)
        .map(|buffer| b.handle_completion(Completion::Received { buffer, bytes: 1, credits: 0 }));
    assert_eq!(taken.take_while(Result::is_ok).count(), CREDITS);
}

#[test]
fn notes_keep_their_bytes_and_unknown_ones_are_passed_over() {
    let payload = |note: Note| {
        let mut frame = Vec::new();
        note.write(&mut frame);
        PeerNote::try_from(&frame[32..]).unwrap()
    };
    let at = Note::At(Endpoint { gid: [9; 16], lid: 0x0102, pair: 0x03_0405, sequence: 0x06_0708, mtu: 5 });
    assert_eq!(payload(at), *[&b"RDMA\x02\x05\x02\x01\x05\x04\x03\0\x08\x07\x06\0"[..], &[9; 16]].concat());
    for (kind, note) in
        (1..).zip([Note::Willing, at, Note::Ready { takes_full_probe: true }, Note::Moved, Note::Stays])
    {
        assert_eq!((payload(note)[4], Note::parse(&payload(note))), (kind, Some(note)));
    }
    // Another magic, a later kind, MTUs that there are not, and numbers of more than 24 bits.
    for (place, byte) in [(0, b'r'), (4, 6), (5, 0), (5, 6), (11, 1), (15, 1)] {
        let mut bytes = payload(at);
        bytes[place] = byte;
        assert_eq!(Note::parse(&bytes), None, "{byte} at {place}");
    }
}
