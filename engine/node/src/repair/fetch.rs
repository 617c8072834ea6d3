//! The payload of a record of keys or outcomes, put together from the records of peers (E7).
//!
//! Each replica cuts its records elsewhere, and each may have damage of its own. So every piece comes from the first
//! peer that has it.
//!
//! Invariants, whatever peers answer:
//! 1. `next` has not moved, or lies above `first` and at most at `end`.
//! 2. The payload has exactly what lies from `first` to `next`: whole keys, or whole stripes in the order of slots.
//! 3. Only a payload with bytes is a guess.
//! 4. A peer counts as asked only after a question for `next`.

use alloc::vec::Vec;

use assize_wal::{BlockBuffer, Entry};
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::peer::{Datum, RecordCopy, ShardMessage, former};
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{ReplicaId, ReplicaSet, ShardId};

use crate::layout::Layout;
use crate::outbox::{Outbox, To};

pub(super) struct Fetch {
    shard: ShardId,
    /// The record has `first .. end`, and `payload` has `first .. next`.
    first: Datum,
    next: Datum,
    end: Datum,
    payload: Vec<u8>,
    is_guess: bool,
    /// Who was asked for `next`, and when another peer is.
    asked: Option<ReplicaId>,
    pub(super) asks_at: u64,
    /// Questions for `next` so far, and whole payloads that were of no use.
    questions: usize,
    payloads: usize,
}

pub(super) enum Fetched {
    /// If it is of no use, further steps bring that of another peer.
    Payload {
        bytes: Vec<u8>,
        is_guess: bool,
    },
    Nothing,
}

impl Fetch {
    /// None for what peers do not have.
    pub(super) fn of(entry: Entry, layout: &Layout) -> Option<Fetch> {
        let (shard, first, end) = match entry {
            Entry::Keys { shard, first, next } if first < next => {
                (shard, Datum::Key(first), Datum::Key(next))
            }
            Entry::Outcomes { shard, first, last, .. } => {
                let named = |slot| Datum::Outcomes(former::name(layout.keeper(shard), shard, slot));
                (layout.keeper(shard), named(first), named(assize_wire::Slot(last.0.checked_add(1)?)))
            }
            _ => return None,
        };
        Some(Fetch {
            shard,
            first,
            next: first,
            end,
            payload: Vec::new(),
            is_guess: false,
            asked: None,
            asks_at: 0,
            questions: 0,
            payloads: 0,
        })
    }

    /// Asks for the next piece. None while it waits.
    pub(super) fn step(&mut self, peers: ReplicaSet, now: u64, out: &mut Outbox) -> Option<Fetched> {
        if self.payloads >= peers.count() || self.payload.len() > assize_wal::limits::PAYLOAD_BYTES_MAX {
            return Some(Fetched::Nothing);
        }
        if self.next == self.end {
            self.check_invariants();
            (self.next, self.payloads) = (self.first, self.payloads + 1);
            return Some(Fetched::Payload {
                bytes: core::mem::take(&mut self.payload),
                is_guess: core::mem::take(&mut self.is_guess),
            });
        }
        // After a round of refusals it pauses: a peer may be repairing its own copy, or not have written it yet.
        let pauses = self.questions > 0 && self.questions.is_multiple_of(peers.count());
        if now < self.asks_at && (self.asked.is_some() || pauses) {
            return None;
        }
        if self.questions >= ROUNDS * peers.count() {
            return Some(Fetched::Nothing);
        }
        let peer = peers.iter().nth((self.payloads + self.questions) % peers.count())?;
        (self.asked, self.asks_at, self.questions) = (Some(peer), now + ANSWER_NS, self.questions + 1);
        out.say_shard(To::One(peer), self.shard, ShardMessage::RecordWanted(self.next));
        None
    }

    pub(super) fn handle_copy(&mut self, from: ReplicaId, shard: ShardId, copy: &RecordCopy<BlockBuffer>) {
        if (shard, copy.of) != (self.shard, self.next) {
            return;
        }
        self.asked.take_if(|asked| *asked == from);
        let (bytes, mut length) = (copy.bytes.payload(), 0);
        match (&mut self.next, self.end) {
            (Datum::Key(next), Datum::Key(end)) => {
                let keys = (end - *next).min((bytes.len() / SAVED_KEY_BYTES) as u64);
                (*next, length) = (*next + keys, keys as usize * SAVED_KEY_BYTES);
            }
            (Datum::Outcomes(next), Datum::Outcomes(end)) => {
                let (of, _) = former::split(shard, end);
                while let Ok((stripe, after)) = PublishedStripe::parse(&bytes[length..])
                    && let slot = former::name(shard, of, stripe.slot)
                    && (*next..end).contains(&slot)
                {
                    (*next, length) = (slot.next(), bytes.len() - after.len());
                }
            }
            _ => unreachable!("both ends are of one kind"),
        }
        if length > 0 {
            self.payload.extend_from_slice(&bytes[..length]);
            (self.is_guess, self.asked, self.questions) = (self.is_guess || copy.is_guess, None, 0);
        }
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        let first = number_of(self.first);
        let next = number_of(self.next);
        let end = number_of(self.end);
        // A damaged header may name an end below its beginning.
        assert!(next == first || first < next && next <= end, "E7: {next} is outside {first} to {end}");
        let reached = match self.end {
            Datum::Key(_) => {
                let bytes = self.payload.len();
                assert!(bytes.is_multiple_of(SAVED_KEY_BYTES), "E7: {bytes} bytes are no whole keys");
                first + (bytes / SAVED_KEY_BYTES) as u64
            }
            Datum::Outcomes(end) => self.check_stripes(former::split(self.shard, end).0),
        };
        assert_eq!(reached, next, "E7: the end of the payload from {first} on, and what is asked for next");
        assert!(!self.is_guess || !self.payload.is_empty(), "an empty payload is a guess");
        assert!(self.asked.is_none() || self.questions > 0, "{:?} was asked no question", self.asked);
    }

    /// Returns the name of the slot behind the payload's last stripe. `of` is the shard whose outcomes they are.
    fn check_stripes(&self, of: ShardId) -> u64 {
        let mut reached = number_of(self.first);
        let mut rest = &self.payload[..];
        while !rest.is_empty() {
            let (stripe, after) = PublishedStripe::parse(rest).expect("E7: only whole stripes are taken");
            let slot = former::name(self.shard, of, stripe.slot).0;
            assert!(slot >= reached, "E7: the payload has slot {slot} where {reached} was due");
            reached = slot + 1;
            rest = after;
        }
        reached
    }
}

fn number_of(datum: Datum) -> u64 {
    match datum {
        Datum::Key(number) => number,
        Datum::Outcomes(slot) => slot.0,
    }
}

/// A late answer counts all the same.
const ANSWER_NS: u64 = 250_000_000;

/// So often each peer is asked for one piece.
const ROUNDS: usize = 6;

#[cfg(test)]
mod tests;
