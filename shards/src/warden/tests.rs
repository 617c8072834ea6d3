//! The Warden against a map, and its size.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;
use assize_lanes::PieceHasher;
use assize_wire::Hash;
use assize_wire::checkpoint::ListDigest;

use crate::FirstResponse;
use crate::lsm::disk::{Damage, Disk};

const TTL: u64 = 10;

/// What the rules say, with a map.
#[derive(Default)]
struct Model {
    keys: BTreeMap<u128, (u64, u64, First)>,
}

#[derive(Clone, Debug)]
enum Step {
    /// Time moves on by this much and a stripe begins.
    Stripe(u64),
    /// Key, body, deadline counted from now less one TTL.
    Submit(u128, u64, u64),
    /// A list raises the capacity by this much (V11).
    Raise(u32),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let stripe = prop_oneof![0u64..4, Just(TTL - 1), Just(TTL), Just(TTL + 1)].prop_map(Step::Stripe);
    let submit = (0u128..12, 0u64..2, 0u64..=2 * TTL + 2);
    let submit = submit.prop_map(|(key, body, deadline)| Step::Submit(key, body, deadline));
    proptest::collection::vec(
        prop_oneof![10 => stripe, 30 => submit, 1 => (0u32..3).prop_map(Step::Raise)],
        0..300,
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    // KeyExpires, DuplicateAnswered, ConflictReported, DeadlineRefused, FullRefused, KeyAdmitted, OneLiveRecordPerKey,
    // CapacityHolds.
    #[test]
    fn w1_w2_w3_it_does_what_a_map_does(mut capacity in 1u32..9, reserve in 0usize..4, steps in steps()) {
        let mut warden = Warden::with_ring(capacity, 8 + reserve, TTL, 5, Grain::USUAL);
        let mut model = Model::default();
        let (mut slot, mut now, mut index) = (1, 100, 0);
        warden.begin(Slot(slot), StreamTime(now));
        for step in steps {
            match step {
                Step::Stripe(after) => {
                    slot += 1;
                    now += after;
                    index = 0;
                    warden.begin(Slot(slot), StreamTime(now));
                    model.keys.retain(|_, (time, ..)| now - *time < TTL);
                }
                Step::Raise(by) => {
                    capacity = (capacity + by).min(8);
                    warden.raise_capacity(capacity);
                }
                Step::Submit(key, body, deadline) => {
                    let deadline = now - TTL + deadline;
                    submit(&mut warden, &mut model, capacity, (slot, now, index), (key, body, deadline));
                    index += 1;
                }
            }
            prop_assert_eq!(warden.live_keys(), model.keys.len() as u64);
            warden.check_invariants();
        }
    }
}

fn submit(
    warden: &mut Warden,
    model: &mut Model,
    capacity: u32,
    (slot, now, index): (u64, u64, u32),
    (key, body, deadline): (u128, u64, u64),
) {
    let hash = warden.hash(EventKey(key));
    let vacancy = match (warden.look(hash, EventKey(key), body), model.keys.get(&key)) {
        (Look::Duplicate(seen), Some((_, known, first))) => {
            assert_eq!((body, warden.first(seen)), (*known, *first));
            return;
        }
        (Look::Conflict, Some((_, known, _))) => {
            assert_ne!(body, *known);
            return;
        }
        (Look::Absent(vacancy), None) => vacancy,
        (look, known) => panic!("{look:?} of {known:?}"),
    };
    let wanted = if deadline <= now || deadline > now + TTL {
        Err(Refusal::Expired)
    } else if model.keys.len() >= capacity as usize {
        Err(Refusal::Full)
    } else {
        Ok(())
    };
    let admitted = warden.admit(vacancy, hash, EventKey(key), body, StreamTime(deadline), index);
    assert_eq!(admitted.map(|_| ()), wanted);
    let Ok(seen) = admitted else { return };
    let response = alloc::vec![key as u8; index as usize % 20];
    let (status, reason, most) = match key % 3 {
        0 => (Status::Applied, 0, 16),
        1 => (Status::Fault, 0, 16),
        _ => (Status::Rejected, 0xfe00 + key as u16, 14),
    };
    warden.decide(seen, status, reason, &response, true);
    let mut bytes = [0; 16];
    let first = First {
        slot: Slot(slot),
        index,
        status,
        reason,
        response: if response.len() <= most {
            bytes[..response.len()].copy_from_slice(&response);
            FirstResponse::Inline { bytes, length: response.len() as u8 }
        } else {
            FirstResponse::InStream { slot: Slot(slot), index, check: FirstResponse::check_of(&response) }
        },
    };
    model.keys.insert(key, (now, body, first));
}

#[test]
fn v12_keys_keep_a_longer_ttl_until_its_last_deadline_has_passed() {
    let shorter = KeyLifetime::of(100).changed_to(10, StreamTime(1_000));
    assert_eq!((shorter.ttl_ns, [1_099, 1_100].map(|now| shorter.at(StreamTime(now)))), (10, [100, 10]));
    let between = shorter.changed_to(50, StreamTime(1_095));
    assert_eq!([1_104, 1_105].map(|now| between.at(StreamTime(now))), [100, 50]);
    assert_eq!(shorter.changed_to(200, StreamTime(1_050)), KeyLifetime::of(200));
}

#[test]
fn an_entry_takes_at_most_66_bytes_all_in_and_the_table_never_grows_by_itself() {
    let mut warden = Warden::new(1000, TTL, 1);
    let bytes = warden.table_bytes();
    assert!(bytes <= 66 * (1000 + warden_reserve(1000)), "{bytes} bytes");
    let mut key = 0;
    for slot in 1..=100 {
        warden.begin(Slot(slot), StreamTime(slot * TTL));
        for index in 0..1000 {
            key += 1;
            let hash = warden.hash(EventKey(key));
            let Look::Absent(vacancy) = warden.look(hash, EventKey(key), 0) else {
                panic!("key {key} is new");
            };
            let deadline = StreamTime(slot * TTL + 1);
            let seen = warden.admit(vacancy, hash, EventKey(key), 0, deadline, index);
            warden.decide(seen.unwrap(), Status::Applied, 0, &[], true);
        }
    }
    assert_eq!(warden.table_bytes(), bytes);
}

// OutcomeDecided.
#[test]
fn w3_seen_is_apart_from_decided_and_survives_whatever_is_checked_before_it_runs() {
    let capacity = 4;
    let mut warden = Warden::new(capacity, TTL, 1);
    warden.begin(Slot(1), StreamTime(100));
    let hash = warden.hash(EventKey(1));
    let Look::Absent(vacancy) = warden.look(hash, EventKey(1), 0) else {
        panic!("the table is empty");
    };
    let seen = warden.admit(vacancy, hash, EventKey(1), 0, StreamTime(101), 0).unwrap();
    assert!(matches!(warden.look(hash, EventKey(1), 0), Look::Duplicate(found) if found == seen));
    for slot in 2..=8 {
        warden.begin(Slot(slot), StreamTime(slot * 100));
        for key in 0..u128::from(capacity) {
            let key = EventKey(100 * u128::from(slot) + key);
            let hash = warden.hash(key);
            if let Look::Absent(vacancy) = warden.look(hash, key, 0) {
                let deadline = StreamTime(slot * 100 + 1);
                warden.admit(vacancy, hash, key, 0, deadline, 0).unwrap();
            }
        }
    }
    warden.decide(seen, Status::Rejected, 9, &[3], true);
    assert_eq!(warden.first(seen).reason, 9);
}

/// Admits keys `from .. to` in one stripe and decides them.
fn stripe(warden: &mut Warden, slot: u64, now: u64, keys: core::ops::Range<u128>) {
    warden.begin(Slot(slot), StreamTime(now));
    for (index, key) in keys.enumerate() {
        let (key, body) = (EventKey(key), key as u64);
        let hash = warden.hash(key);
        let Look::Absent(vacancy) = warden.look(hash, key, body) else { panic!("{key} is live") };
        let seen = warden.admit(vacancy, hash, key, body, StreamTime(now + TTL), index as u32).unwrap();
        warden.decide(seen, Status::Applied, 0, &[key.0 as u8; 20][..usize::from(key.0 as u8 % 20)], true);
    }
}

/// What a checkpoint gets: records of up to so many keys, and the digest.
fn save(warden: &mut Warden, together: u64) -> (Vec<(u64, u64, Vec<u8>)>, Hash) {
    let (mut digest, mut records) = (PieceHasher::default(), Vec::new());
    let mut payload = Vec::new();
    while let Some(SavedKeys { first, next }) =
        warden.write_rest(together, &mut payload, &mut Disk::default())
    {
        records.push((first, next, core::mem::take(&mut payload)));
    }
    while warden.digest_next(together, &mut digest, &mut Disk::default()) == Some(true) {}
    (records, Hash(digest.hash()))
}

fn digest_of(payload: &[u8]) -> Hash {
    let mut digest = ListDigest::default();
    digest.add(payload);
    digest.hash()
}

// KeyKeptAside, KeyWritten.
#[test]
fn w5_keys_that_leave_the_ring_while_a_checkpoint_is_taken_are_in_it() {
    for ahead in 0..=4 {
        let mut warden = Warden::with_ring(4, 5, TTL, 5, Grain::USUAL);
        stripe(&mut warden, 1, 100, 0..4);
        let firsts: Vec<First> = (0..4).map(|number| warden.first(Seen(number))).collect();
        let mut payload = Vec::new();
        let mut records: Vec<(u64, u64, Vec<u8>)> = Vec::new();
        if ahead > 0 {
            let saved = warden.write_ahead(ahead, &mut payload, &mut Disk::default()).unwrap();
            assert_eq!(saved, SavedKeys { first: 0, next: ahead });
            records.push((0, ahead, payload));
        }
        assert_eq!(warden.begin_saving(StreamTime(101)), KeyNumbers { live: 0, next: 4, digested_from: 0 });
        // They expire, and others take their places in the ring, twice over.
        stripe(&mut warden, 2, 100 + TTL, 10..14);
        stripe(&mut warden, 3, 100 + 2 * TTL, 20..24);
        let (rest, digest) = save(&mut warden, 3);
        let numbers: Vec<(u64, u64)> = rest.iter().map(|(first, next, _)| (*first, *next)).collect();
        let expected: &[(u64, u64)] = match ahead {
            0 => &[(0, 3), (3, 4)],
            4 => &[],
            _ => &[(ahead, 4)],
        };
        assert_eq!(numbers, expected);
        records.extend(rest);
        assert_eq!(
            digest,
            digest_of(
                &records.iter().flat_map(|(_, _, payload)| payload.iter().copied()).collect::<Vec<u8>>()
            ),
            "{ahead} written ahead"
        );

        let mut restored = Warden::with_ring(4, 5, TTL, 6, Grain::USUAL);
        restored.restore(Slot(1), StreamTime(101), 0);
        for (first, next, payload) in &records {
            restored.restore_keys(*first, *next, payload, false).unwrap();
            restored.check_invariants();
        }
        assert_eq!((0..4).map(|number| restored.first(Seen(number))).collect::<Vec<_>>(), firsts);
        // The checkpoint after it writes what is new and live, and not what is written already or gone.
        restored.confirm_saved(0, 4);
        stripe(&mut restored, 2, 103, 4..4);
        let keys = restored.begin_saving(StreamTime(103));
        assert_eq!(keys, KeyNumbers { live: 0, next: 4, digested_from: 4 });
        assert_eq!(save(&mut restored, 3), (Vec::new(), digest_of(&[])));
        // One of everything writes all that is live, and digests it.
        let keys = restored.begin_saving_all(StreamTime(103));
        assert_eq!(keys, KeyNumbers { live: 0, next: 4, digested_from: 0 });
        let (all, digest) = save(&mut restored, 9);
        assert_eq!((all.len(), all[0].0, all[0].1, all[0].2.len()), (1, 0, 4, 4 * 56));
        assert_eq!(digest, digest_of(&all[0].2));
    }
}

// KeyWrittenAhead.
#[test]
fn w5_keys_are_written_ahead_once_they_are_decided_and_while_they_live() {
    let mut warden = Warden::with_ring(9, 12, TTL, 5, Grain::USUAL);
    let mut payload = Vec::new();
    stripe(&mut warden, 1, 100, 0..4);
    let hash = warden.hash(EventKey(9));
    let Look::Absent(vacancy) = warden.look(hash, EventKey(9), 9) else { panic!("it is new") };
    let seen = warden.admit(vacancy, hash, EventKey(9), 9, StreamTime(101), 4).unwrap();
    assert_eq!(warden.unwritten(), 5);
    assert_eq!(warden.write_ahead(5, &mut payload, &mut Disk::default()), None, "the last one runs");
    assert_eq!(
        warden.write_ahead(3, &mut payload, &mut Disk::default()),
        Some(SavedKeys { first: 0, next: 3 })
    );
    warden.decide(seen, Status::Applied, 0, &[], true);
    assert_eq!(warden.write_ahead(3, &mut payload, &mut Disk::default()), None, "there are two");
    // A checkpoint gets its own before any that come after it.
    let _ = warden.begin_saving(StreamTime(100));
    stripe(&mut warden, 2, 103, 10..13);
    assert_eq!(warden.write_ahead(1, &mut payload, &mut Disk::default()), None);
    assert_eq!(
        warden.write_rest(9, &mut payload, &mut Disk::default()),
        Some(SavedKeys { first: 3, next: 5 })
    );
    assert_eq!(
        warden.write_ahead(2, &mut payload, &mut Disk::default()),
        Some(SavedKeys { first: 5, next: 7 })
    );
    assert_eq!(save(&mut warden, 9).0, []);
    // What was written is lost, and what has expired is not missed.
    warden.write_again(0);
    assert_eq!(warden.unwritten(), 8);
    stripe(&mut warden, 3, 100 + TTL, 13..14);
    assert_eq!(warden.unwritten(), 4);
    assert_eq!(
        warden.write_ahead(4, &mut payload, &mut Disk::default()),
        Some(SavedKeys { first: 5, next: 9 })
    );
}

/// C7: one replica took the checkpoint at the flagged slot before, another did not; one had keys written ahead.
#[test]
fn c7_what_is_digested_follows_from_the_flagged_slots_and_not_from_what_is_written() {
    let digest_after = |taken: bool, ahead: u64| {
        let mut warden = Warden::with_ring(9, 12, TTL, 5, Grain::USUAL);
        stripe(&mut warden, 1, 100, 0..4);
        if taken {
            let keys = warden.begin_saving(StreamTime(100));
            let _ = save(&mut warden, 9);
            warden.confirm_saved(0, keys.next);
        }
        warden.note_flagged();
        stripe(&mut warden, 2, 103, 4..7);
        let _ = warden.write_ahead(ahead, &mut Vec::new(), &mut Disk::default());
        let keys = warden.begin_saving(StreamTime(103));
        assert_eq!(keys, KeyNumbers { live: 0, next: 7, digested_from: 4 });
        let (records, digest) = save(&mut warden, 9);
        (digest, records.iter().map(|(first, next, _)| next - first).sum::<u64>())
    };
    let (taken, few) = digest_after(true, 0);
    assert_eq!(few, 3, "keys written");
    for (at_slot_before, ahead, written) in [(true, 2, 1), (false, 0, 7), (false, 5, 2), (false, 7, 0)] {
        assert_eq!(digest_after(at_slot_before, ahead), (taken, written));
    }
}

#[test]
fn w6_a_key_with_any_wrong_bit_is_not_written() {
    for bit in 0..ENTRY_WORDS * 64 {
        let (mut warden, mut disk) = (Warden::with_ring(4, 5, TTL, 5, Grain::USUAL), Disk::default());
        stripe(&mut warden, 1, 100, 0..3);
        let _ = warden.begin_saving(StreamTime(100));
        warden.ring[1][bit / 64] ^= 1 << (bit % 64);
        let mut payload = vec![7];
        assert_eq!(warden.write_rest(9, &mut payload, &mut disk), None, "bit {bit}");
        assert_eq!((payload, disk.damage, warden.unwritten()), (vec![7], Some(Damage::Key), 3), "bit {bit}");
    }
}

/// The checkpoint that would have digested it has failed, and the next one digests only later keys.
#[test]
fn w6_a_key_that_was_damaged_since_it_was_written_is_not_written_again() {
    let (mut warden, mut disk) = (Warden::with_ring(4, 5, TTL, 5, Grain::USUAL), Disk::default());
    stripe(&mut warden, 1, 100, 0..3);
    assert!(warden.write_ahead(3, &mut Vec::new(), &mut disk).is_some() && disk.damage.is_none());
    assert!(warden.flip_response());
    warden.note_flagged();
    warden.write_again(0);
    assert_eq!((warden.write_ahead(3, &mut Vec::new(), &mut disk), disk.damage), (None, Some(Damage::Key)));
}

#[test]
fn w6_a_damaged_key_that_has_left_the_ring_is_not_written_either() {
    let (mut warden, mut disk) = (Warden::with_ring(4, 5, TTL, 5, Grain::USUAL), Disk::default());
    stripe(&mut warden, 1, 100, 0..3);
    assert!(warden.flip_response());
    let _ = warden.begin_saving(StreamTime(100));
    stripe(&mut warden, 2, 100 + TTL, 3..7);
    stripe(&mut warden, 3, 100 + 2 * TTL, 7..11);
    assert!(warden.first > 2);
    assert_eq!((warden.write_rest(9, &mut Vec::new(), &mut disk), disk.damage), (None, Some(Damage::Key)));
}

/// Neither takes a checkpoint at the flagged slot behind the key that differs. It has expired by the next one.
#[test]
fn w7_a_key_that_was_recorded_wrong_shows_in_every_later_checkpoint() {
    let saved = |first: u128| {
        let mut warden = Warden::with_ring(4, 5, TTL, 5, Grain::USUAL);
        stripe(&mut warden, 1, 100, first..first + 1);
        warden.note_flagged();
        stripe(&mut warden, 2, 100 + TTL, 4..7);
        let _ = warden.begin_saving(StreamTime(100 + TTL));
        (save(&mut warden, 9), warden.saved_sum())
    };
    let (sound, wrong) = (saved(0), saved(1));
    assert_eq!(sound.0, wrong.0);
    assert_ne!(sound.1, wrong.1);
}

/// Stripes are examined ahead of those that run, so a key may be decided after a checkpoint or the sum has begun.
#[test]
fn w7_the_sum_has_the_keys_from_its_beginning_to_the_checkpoint_whenever_they_are_decided() {
    let sum = |is_late: bool, is_restored: bool| {
        let mut warden = Warden::with_ring(9, 12, TTL, 5, Grain::USUAL);
        warden.begin(Slot(1), StreamTime(100));
        let mut open = Vec::new();
        for number in 0..4 {
            let (key, hash) = (EventKey(number), warden.hash(EventKey(number)));
            let Look::Absent(vacancy) = warden.look(hash, key, 0) else { panic!("it is new") };
            open.push(warden.admit(vacancy, hash, key, 0, StreamTime(101), 0).unwrap());
            if !is_late {
                open.drain(..).for_each(|seen| warden.decide(seen, Status::Applied, 0, &[], true));
            }
            match number {
                0 => warden.sum_from_here(0),
                1 if is_restored => {
                    let _ = (warden.begin_saving(StreamTime(100)), save(&mut warden, 9));
                    warden.sum_from_here(warden.saved_sum());
                }
                2 => _ = warden.begin_saving(StreamTime(100)),
                _ => {}
            }
        }
        open.drain(..).for_each(|seen| warden.decide(seen, Status::Applied, 0, &[], true));
        let hash = |number| assize_wire::routing::hash_of_body(&warden.entry(number).to_bytes(), 0);
        assert_eq!(warden.saved_sum(), hash(1).wrapping_add(hash(2)), "{is_late}, {is_restored}");
    };
    [(false, false), (true, false), (false, true)]
        .into_iter()
        .for_each(|(late, restored)| sum(late, restored));
}

#[test]
fn w5_keys_that_no_warden_wrote_are_refused() {
    let mut warden = Warden::with_ring(4, 5, TTL, 5, Grain::USUAL);
    stripe(&mut warden, 1, 100, 0..2);
    stripe(&mut warden, 2, 104, 2..4);
    let _ = warden.begin_saving(StreamTime(104));
    let (records, _) = save(&mut warden, 9);
    let payload = &records[0].2;
    let take = |at: u64, first: u64, payload: &[u8]| {
        let mut warden = Warden::with_ring(4, 5, TTL, 6, Grain::USUAL);
        warden.restore(Slot(2), StreamTime(at), 0);
        warden.restore_keys(first, 4, payload, false)
    };
    assert_eq!(take(104, 0, payload), Ok(()));
    assert!(matches!(take(104, 1, payload), Err(KeysError::Shape { first: 1, wanted: 0, .. })));
    assert!(matches!(take(104, 0, &payload[..57]), Err(KeysError::Shape { bytes: 57, .. })));
    assert!(matches!(take(103, 0, payload), Err(KeysError::Entry { number: 2 })), "recorded in the future");
    assert!(matches!(take(100 + TTL, 0, payload), Err(KeysError::Entry { number: 0 })), "expired");
    let twice = [&payload[..56], &payload[..56]].concat();
    assert!(matches!(take(104, 0, &twice), Err(KeysError::Entry { number: 1 })), "there twice");
    let backwards = [&payload[112..168], &payload[..56]].concat();
    assert!(matches!(take(104, 0, &backwards), Err(KeysError::Entry { number: 1 })), "out of order");
}
