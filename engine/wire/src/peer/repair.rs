//! What shards tell each other beside stripes and copies: copies of damaged records, and how they get on.

use crate::Slot;

/// Something that all replicas store, each in records of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Datum {
    /// The key of this number.
    Key(u64),
    /// The first outcomes at or after this slot.
    Outcomes(Slot),
}

/// The sender's record that has a datum (E7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordCopy<B> {
    /// What was asked for.
    pub of: Datum,
    /// The sender's record is damaged too, and this is its likeliest repair. Only the receiver's checksum can tell.
    pub is_guess: bool,
    /// The payload from that datum on. Empty if the sender has none.
    pub bytes: B,
}

/// A hint. Nothing that is answered depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShardNews {
    /// The sender's slots wait for its disk, and that gets on (E15).
    Working,
    /// The sender keeps changes, and has room for those of so many events in one stripe.
    StripeEvents(u32),
    /// How far the receiver is with the sender's part of a checkpoint, in bytes of the sender's disk.
    Sent {
        /// Sent or skipped.
        done: u64,
        /// The whole part.
        total: u64,
    },
}
