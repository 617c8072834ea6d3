//! Events that were taken from clients and find no place at their shard: its stripes are full, or its log is short of
//! room for a moment. They wait here, first come, first served (B15), unless nothing moves: then their clients are told
//! `busy`, and so are those who come next, until there is a place again (B16).
//!
//! Invariants:
//! 1. Each part has events that wait, and what it has placed does not end within a transaction (O9).
//! 2. Only the first part has placed events: nobody passes it (B15).

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::open_stripe::Batch;
use crate::limits::PLACELESS_NS;
use crate::messages::ConnectionRef;

/// The events of one shard that wait for a place.
#[derive(Debug, Default)]
pub(super) struct Queue {
    events: VecDeque<Queued>,
    /// When the last event got a place, or the first one began to wait.
    moved_at: u64,
    /// Nothing moved for too long, and nothing has since.
    stuck: bool,
}

/// A part of a request that waits.
#[derive(Debug)]
pub(super) struct Queued {
    pub(super) connection: ConnectionRef,
    pub(super) request: u64,
    pub(super) batch: Batch,
    /// Events at its begin that have their place.
    pub(super) placed: usize,
}

impl Queued {
    /// Of the events that wait, their index in the request.
    pub(super) fn indexes(&self) -> &[u32] {
        &self.batch.indexes[self.placed..]
    }

    /// Panics when the first invariant at the head of this file is broken, or one of the batch.
    pub(super) fn check_invariants(&self) {
        let Queued { request, batch, placed, .. } = self;
        batch.check_invariants();
        assert!(*placed < batch.indexes.len(), "request {request} waits with all {placed} events placed");
        for transaction in &batch.transactions {
            let is_cut = transaction.start < *placed && *placed < transaction.end;
            assert!(!is_cut, "O9: {placed} events are placed, and a transaction is {transaction:?}");
        }
    }
}

impl Queue {
    pub(super) fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Queued> {
        self.events.iter()
    }

    /// Whether it makes no sense to wait here.
    pub(super) fn is_stuck(&self) -> bool {
        self.stuck
    }

    pub(super) fn push(&mut self, queued: Queued, now: u64) {
        if self.events.is_empty() {
            self.moved_at = now;
        }
        self.events.push_back(queued);
    }

    /// The first ones, to be placed.
    pub(super) fn take_first(&mut self) -> Option<Queued> {
        self.events.pop_front()
    }

    /// What is left of them goes first the next time.
    pub(super) fn give_back(&mut self, queued: Queued) {
        self.events.push_front(queued);
    }

    /// An event got a place.
    pub(super) fn note_moved(&mut self, now: u64) {
        (self.moved_at, self.stuck) = (now, false);
    }

    /// When those who wait are to be told `busy`, unless something moves.
    pub(super) fn gives_up_at(&self) -> Option<u64> {
        (!self.events.is_empty()).then_some(self.moved_at + PLACELESS_NS)
    }

    /// All that waits, if nothing has moved for too long.
    pub(super) fn take_stuck(&mut self, now: u64) -> Vec<Queued> {
        if self.gives_up_at().is_none_or(|at| now < at) {
            return Vec::new();
        }
        self.stuck = true;
        self.take_all()
    }

    pub(super) fn take_all(&mut self) -> Vec<Queued> {
        self.events.drain(..).collect()
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        for (place, part) in self.events.iter().enumerate() {
            part.check_invariants();
            assert!(
                place == 0 || part.placed == 0,
                "B15: request {} has passed {place} others",
                part.request
            );
        }
    }
}
