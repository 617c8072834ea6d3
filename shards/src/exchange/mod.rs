//! **Exchange**: what shards of one replica tell each other about entities and keys (X1, X7 to X9, X14, W9).
//!
//! For each slot in which a shard has a stripe it sends one [`Claim`] to each shard of the stripe's mask, empty ones
//! too, so that a home knows from the manifest alone which claims it has to wait for. A claim names an entity for each
//! use. The home numbers the different ones as *rows*. Its first grant has the row of each use, and the states that
//! are free. The other rows are *late*, and follow in further grants. A return brings rows back.
//! A stripe that travels sends a [`Parcel`] in place of each claim that would name anything.
//!
//! Whatever one step sets free goes in one grant for each claim, and in one return for each (slot, home). Between a
//! pair of shards messages arrive in the order in which they were sent; nothing else is promised or needed.

mod archive;

pub(crate) use archive::{Buffers, ClaimWriter, Head, ROW_BITS, RowsWriter};
pub use archive::{Claim, Columns, Lent, Rows};

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use assize_wire::{ShardId, Slot};

use crate::arbiter::{Parcel, Share};
use crate::warden::Ask;

/// A message from one shard to another.
#[derive(Clone, Debug)]
pub enum Exchange {
    /// What a stripe needs.
    Claim(Claim),
    /// Some of what it gets.
    Grant(Rows),
    /// Some of what it gives back.
    Return(Rows),
    /// In place of a claim: events that run at the receiver.
    Parcel(Box<Parcel>),
    /// What they came to.
    Pieces(Box<Parcel>),
    /// States for an event that runs at both.
    Share(Box<Share>),
    /// The keys of a stripe that the receiver owns.
    Ask(Box<Ask>),
    /// Which of them are live.
    Verdict(Box<Ask>),
    /// How the events of the new ones ended.
    Endings(Box<Ask>),
}

impl Exchange {
    /// The slot of the stripe it is about.
    #[must_use]
    pub fn slot(&self) -> Slot {
        match self {
            Exchange::Claim(claim) => claim.slot(),
            Exchange::Share(share) => share.position.slot,
            Exchange::Grant(rows) | Exchange::Return(rows) => rows.open().slot,
            Exchange::Parcel(parcel) | Exchange::Pieces(parcel) => parcel.slot(),
            Exchange::Ask(ask) | Exchange::Verdict(ask) | Exchange::Endings(ask) => ask.slot,
        }
    }
}

/// The messages that one step of a shard has written. The shard sends them when that step has ended, because one to
/// itself arrives at once, and would change what the step works on.
#[derive(Default)]
pub(crate) struct Outbox {
    unsent: VecDeque<(ShardId, Exchange)>,
    /// What claims, grants and returns are written into.
    pub(crate) buffers: Buffers,
}

impl Outbox {
    pub(crate) fn push(&mut self, to: ShardId, message: Exchange) {
        self.unsent.push_back((to, message));
    }

    pub(crate) fn pop(&mut self) -> Option<(ShardId, Exchange)> {
        self.unsent.pop_front()
    }

    /// The claim of a stripe that needs nothing of a home of its mask.
    pub(crate) fn empty_claim(&mut self, slot: Slot) -> Claim {
        ClaimWriter::new(&mut self.buffers).finish(slot)
    }
}
