//! A fetch against peers that answer well, badly or not at all (E7).

use alloc::vec;

use assize_wal::salvage;
use assize_wire::annex::Annex;
use assize_wire::peer::PeerMessage;
use assize_wire::{CoreId, Hash, Slot, StreamTime};
use proptest::prelude::*;

use super::*;

const SHARD: ShardId = ShardId(0);

/// A fetch of replica 0, whose peers are 1 and 2.
struct Asker {
    fetch: Fetch,
    out: Outbox,
    now: u64,
}

impl Asker {
    fn of(entry: Entry) -> Option<Asker> {
        let layout = Layout::new(&[vec![SHARD]], CoreId(0));
        Some(Asker { fetch: Fetch::of(entry, &layout)?, out: Outbox::new(CoreId(0)), now: 1 })
    }

    fn of_keys(first: u64, next: u64) -> Asker {
        Asker::of(Entry::Keys { shard: SHARD, first, next }).expect("peers have keys")
    }

    fn of_outcomes(first: u64, last: u64) -> Asker {
        let entry =
            Entry::Outcomes { shard: SHARD, first: Slot(first), last: Slot(last), time: StreamTime(0) };
        Asker::of(entry).expect("peers have outcomes")
    }

    fn step(&mut self) -> Option<Fetched> {
        let fetched = self.fetch.step(ReplicaSet::first(3).without(ReplicaId(0)), self.now, &mut self.out);
        self.fetch.check_invariants();
        fetched
    }

    /// Takes a step that must not end the fetch. Returns whom it has asked for what.
    fn question(&mut self) -> Option<(u8, Datum)> {
        assert!(self.step().is_none(), "the fetch has ended");
        match self.out.next_to_peers()? {
            (To::One(peer), _, PeerMessage::Shard(ShardMessage::RecordWanted(datum))) => {
                Some((peer.0, datum))
            }
            other => panic!("{other:?} is no question"),
        }
    }

    fn answer(&mut self, peer: u8, of: Datum, bytes: &[u8], is_guess: bool) {
        self.fetch.handle_copy(
            ReplicaId(peer),
            SHARD,
            &RecordCopy { of, is_guess, bytes: salvage::copy(bytes) },
        );
        self.fetch.check_invariants();
    }

    fn payload(&mut self) -> (Vec<u8>, bool) {
        match self.step() {
            Some(Fetched::Payload { bytes, is_guess }) => (bytes, is_guess),
            _ => panic!("there is no payload"),
        }
    }
}

fn keys(numbers: core::ops::Range<u8>) -> Vec<u8> {
    numbers.flat_map(|number| [number; SAVED_KEY_BYTES]).collect()
}

fn stripes(slots: &[u64]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for slot in slots {
        let stripe = PublishedStripe {
            slot: Slot(*slot),
            time: StreamTime(0),
            digest: Hash::ZERO,
            events: 0,
            outcomes: &[],
            annex: Annex { touched: &[], submitters: &[] },
        };
        stripe.encode(&mut bytes);
    }
    bytes
}

#[test]
fn e7_keys_come_in_pieces_from_peers_that_cut_their_records_elsewhere() {
    let mut asker = Asker::of_keys(10, 15);
    assert_eq!(asker.question(), Some((1, Datum::Key(10))));
    asker.answer(1, Datum::Key(10), &keys(10..12), true);
    assert_eq!(asker.question(), Some((1, Datum::Key(12))));
    asker.answer(2, Datum::Key(10), &keys(10..20), false);
    assert_eq!(asker.question(), None, "that answers an earlier question");
    asker.answer(1, Datum::Key(12), &[], false);
    assert_eq!(asker.question(), Some((2, Datum::Key(12))));
    asker.answer(2, Datum::Key(12), &keys(12..20), false);
    assert_eq!(asker.payload(), (keys(10..15), true), "one piece was a guess");
}

#[test]
fn e7_outcomes_end_with_the_last_slot_of_the_record() {
    let mut asker = Asker::of_outcomes(4, 9);
    assert_eq!(asker.question(), Some((1, Datum::Outcomes(Slot(4)))));
    asker.answer(1, Datum::Outcomes(Slot(4)), &stripes(&[4, 6]), false);
    assert_eq!(asker.question(), Some((1, Datum::Outcomes(Slot(7)))));
    asker.answer(1, Datum::Outcomes(Slot(7)), &stripes(&[8, 9, 10]), false);
    assert_eq!(asker.payload(), (stripes(&[4, 6, 8, 9]), false));
}

#[test]
fn e7_each_peer_gives_one_whole_payload_before_the_fetch_gives_up() {
    let mut asker = Asker::of_keys(0, 2);
    for peer in [1, 2] {
        assert_eq!(asker.question(), Some((peer, Datum::Key(0))));
        asker.answer(peer, Datum::Key(0), &keys(0..2), peer == 1);
        assert_eq!(asker.payload(), (keys(0..2), peer == 1));
    }
    assert!(matches!(asker.step(), Some(Fetched::Nothing)));
}

#[test]
fn e7_a_fetch_pauses_after_each_round_of_refusals_and_then_gives_up() {
    let mut asker = Asker::of_keys(0, 2);
    for _ in 0..ROUNDS {
        for peer in [1, 2] {
            assert_eq!(asker.question(), Some((peer, Datum::Key(0))));
            asker.answer(peer, Datum::Key(0), &[], false);
        }
        asker.now += ANSWER_NS - 1;
        assert_eq!(asker.question(), None);
        asker.now += 1;
    }
    assert!(matches!(asker.step(), Some(Fetched::Nothing)));
}

#[test]
fn e7_a_silent_peer_is_passed_over_and_its_late_answer_counts() {
    let mut asker = Asker::of_keys(0, 2);
    assert_eq!(asker.question(), Some((1, Datum::Key(0))));
    asker.answer(2, Datum::Key(0), &[], false);
    asker.now += ANSWER_NS - 1;
    assert_eq!(asker.question(), None, "the peer that was asked may still answer");
    asker.now += 1;
    assert_eq!(asker.question(), Some((2, Datum::Key(0))));
    asker.answer(1, Datum::Key(0), &keys(0..2), false);
    assert_eq!(asker.payload(), (keys(0..2), false));
}

#[test]
fn e7_nobody_is_asked_for_what_peers_cannot_have() {
    assert!(Asker::of(Entry::Keys { shard: SHARD, first: 3, next: 3 }).is_none());
    assert!(Asker::of(Entry::Run { shard: SHARD, run: 1, number: 0 }).is_none());
}

proptest! {
    /// The header may be damaged, and answers may be out of order, cut short or of the wrong kind.
    #[test]
    fn e7_no_header_and_no_answer_breaks_an_invariant(
        is_of_keys: bool,
        first in 0..6_u64,
        last in 0..12_u64,
        answers in prop::collection::vec((prop::collection::vec(0..14_u64, 0..5), 0..3_usize, any::<bool>()), 0..20),
    ) {
        let mut asker = match is_of_keys {
            true => Asker::of_keys(first, first + last + 1),
            false => Asker::of_outcomes(first, last),
        };
        for (slots, lost_bytes, is_guess) in answers {
            asker.step();
            let bytes = stripes(&slots);
            asker.answer(1, asker.fetch.next, &bytes[..bytes.len().saturating_sub(lost_bytes)], is_guess);
            asker.now += ANSWER_NS / 2;
        }
    }
}
