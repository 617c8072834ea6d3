//! A stripe that takes events, and the part of a request that goes to one shard.
//!
//! Invariants of a batch that has its own bytes:
//! 1. Its indexes ascend, and each has an end. The ends ascend to the end of the bytes.
//! 2. Its transactions follow each other within it, and their indexes have no gap (O9).
//!
//! Invariants of an open stripe:
//! 1. It has events, and its bytes are exactly those. Each transaction has all its members here (O9).
//! 2. Its runs answer each event once.
//! 3. It has at most as many events as its widest one allows (B24), unless it is one transaction.

use alloc::vec::Vec;

use assize_wal::BlockBuffer;
use assize_wire::StreamTime;
use assize_wire::event::Event;
use assize_wire::message::Order;
use assize_wire::stripe::STRIPE_HEADER_BYTES;
use assize_wire::submitters::{Submitter, SubmitterList};
use assize_wire::transaction::Transaction;

use crate::messages::{ConnectionRef, Reach, Widest};

/// Events of one request that follow each other in a stripe: who is to be answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    /// The client.
    pub connection: ConnectionRef,
    /// Its request.
    pub request: u64,
    /// Index in the request of the run's first event; the others follow it.
    pub first: u32,
    /// Events in the run.
    pub events: u32,
}

/// Events of one request that go to one shard, validated, in the request's order.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    /// Their index in the request.
    pub(crate) indexes: Vec<u32>,
    /// Where each ends in `bytes`.
    pub(crate) ends: Vec<u32>,
    /// Their bytes. Empty while the whole request goes to this shard: then the frame's own bytes are taken.
    pub(crate) bytes: Vec<u8>,
    /// Where each transaction lies among them, from its head to its last member. None is ever cut (O9).
    pub(crate) transactions: Vec<core::ops::Range<usize>>,
    pub(crate) reach: Reach,
    pub(crate) order: Order,
    pub(crate) widest: Widest,
    /// Who submitted them.
    pub(crate) by: Submitter,
    /// The request's number among those of the core that took it.
    pub(crate) serial: u64,
    /// The latest deadline. Events of ordered sources have none.
    pub(crate) deadline: Option<StreamTime>,
}

impl Batch {
    /// Adds an event, and its bytes if it `copies`.
    #[inline(always)]
    pub(super) fn push(&mut self, index: u32, event: &[u8], copies: bool) {
        self.indexes.push(index);
        self.ends.push(self.ends.last().copied().unwrap_or(0) + event.len() as u32);
        if copies {
            self.bytes.extend_from_slice(event);
        }
    }

    /// Counts the deadline of an event or of a transaction's head.
    #[inline(always)]
    pub(super) fn note_deadline(&mut self, event: &Event<'_>) {
        self.deadline = self.deadline.max(event.number().is_none().then(|| event.deadline()));
    }

    /// Adds the members of the head that was added last, which has this index.
    pub(super) fn push_members(&mut self, head: u32, transaction: &Transaction<'_>, copies: bool) {
        let from: usize = self.indexes.len() - 1;
        (head + 1..)
            .zip(transaction.members())
            .for_each(|(index, member)| self.push(index, member.bytes(), copies));
        self.transactions.push(from..self.indexes.len());
    }

    /// Where the events end that follow each other from `from` and are alike, and whether they are a transaction.
    pub(super) fn stretch(&self, from: usize) -> (usize, bool) {
        let next: usize = self.transactions.partition_point(|transaction| transaction.start < from);
        match self.transactions.get(next) {
            Some(transaction) if transaction.start == from => (transaction.end, true),
            Some(transaction) => (transaction.start, false),
            None => (self.indexes.len(), false),
        }
    }

    pub(crate) fn clear(&mut self) {
        self.indexes.clear();
        self.ends.clear();
        self.bytes.clear();
        self.transactions.clear();
        (self.reach, self.deadline) = (Reach::default(), None);
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        let Batch { indexes, ends, .. } = self;
        assert!(indexes.is_sorted_by(|one, next| one < next), "indexes {indexes:?}");
        assert!(ends.is_sorted_by(|one, next| one < next), "ends {ends:?}");
        assert_eq!(ends.len(), indexes.len(), "a batch's ends and indexes");
        assert_eq!(ends.last().map(|end| *end as usize), Some(self.bytes.len()), "a batch's end and bytes");
        let mut free_from = 0;
        for transaction in &self.transactions {
            let is_in_place = free_from <= transaction.start && transaction.end <= indexes.len();
            assert!(is_in_place, "O9: transactions {:?} in {} events", self.transactions, indexes.len());
            let span = indexes[transaction.end - 1] - indexes[transaction.start] + 1;
            assert_eq!(span as usize, transaction.len(), "O9: transaction {transaction:?} in {indexes:?}");
            free_from = transaction.end;
        }
    }
}

/// A stripe before it is sealed. Its bytes stand where they will be written from.
#[derive(Debug)]
pub(crate) struct OpenStripe {
    /// Header space, then events.
    pub(crate) buffer: BlockBuffer,
    pub(crate) events: u32,
    pub(crate) reach: Reach,
    pub(crate) runs: Vec<Run>,
    pub(crate) submitters: SubmitterList,
    /// When its first event came.
    pub(crate) accepted: u64,
    /// It takes no more events, though it has room.
    pub(crate) is_closed: bool,
    /// What its widest event allows.
    pub(crate) events_max: u32,
}

impl OpenStripe {
    pub(crate) fn new(mut buffer: BlockBuffer, now: u64) -> OpenStripe {
        buffer.extend_from_slice(&[0; STRIPE_HEADER_BYTES]);
        OpenStripe {
            buffer,
            events: 0,
            reach: Reach::default(),
            runs: Vec::new(),
            submitters: SubmitterList::default(),
            accepted: now,
            is_closed: false,
            events_max: u32::MAX,
        }
    }

    /// How many of the events that end at `ends` (from `start` in their bytes) still fit.
    pub(crate) fn fitting(&self, ends: &[u32], start: u32, bytes_max: usize, events_max: u32) -> usize {
        let room_bytes = bytes_max.saturating_sub(self.buffer.payload_len());
        let room_events = events_max.min(self.events_max).saturating_sub(self.events) as usize;
        let by_bytes = ends.partition_point(|end| (end - start) as usize <= room_bytes);
        by_bytes.min(room_events)
    }

    /// Appends the events of `bytes`, which have these indexes in their request.
    pub(crate) fn append(
        &mut self,
        connection: ConnectionRef,
        request: u64,
        indexes: &[u32],
        bytes: &[u8],
        reach: Reach,
    ) {
        self.buffer.extend_from_slice(bytes);
        self.events += indexes.len() as u32;
        self.reach.homes |= reach.homes;
        self.reach.slices |= reach.slices;
        self.reach.is_cross = reach.is_cross;
        match *indexes {
            // They ascend, so these have no gap.
            [first, .., last] if (last - first) as usize == indexes.len() - 1 => {
                add_to_runs(&mut self.runs, connection, request, first);
                self.runs.last_mut().into_iter().for_each(|run| run.events += last - first);
            }
            _ => indexes.iter().for_each(|index| add_to_runs(&mut self.runs, connection, request, *index)),
        }
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        let mut rest = &self.buffer.payload()[STRIPE_HEADER_BYTES..];
        let mut events = 0;
        // A transaction is one submission.
        let mut submissions = 0;
        while !rest.is_empty() {
            let (event, mut after) = Event::parse(rest).expect("an open stripe has whole events");
            if event.is_head() {
                let transaction;
                (transaction, after) = Transaction::parse(rest, u32::MAX).expect("O9: no transaction is cut");
                events += u32::from(transaction.count());
            }
            events += 1;
            submissions += 1;
            rest = after;
        }
        assert!(events > 0 && events == self.events, "an open stripe has {events} of {} events", self.events);
        assert_eq!(events_of(&self.runs), events, "who is to be answered: {:?}", self.runs);
        let is_bounded = events <= self.events_max || submissions == 1;
        assert!(is_bounded, "B24: {events} events where {} fit", self.events_max);
    }
}

/// How many events these answer.
pub(super) fn events_of(runs: &[Run]) -> u32 {
    runs.iter().map(|run| run.events).sum()
}

/// The next event to be answered.
pub(super) fn add_to_runs(runs: &mut Vec<Run>, connection: ConnectionRef, request: u64, index: u32) {
    match runs.last_mut() {
        Some(run)
            if run.connection == connection && run.request == request && run.first + run.events == index =>
        {
            run.events += 1;
        }
        _ => runs.push(Run { connection, request, first: index, events: 1 }),
    }
}
