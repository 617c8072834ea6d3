//! Ordered sources (K1 to K7): senders whose events are known by a number, and need no key each.
//!
//! An event of a source has the usual header. Its key is the source's id above the sender's, and its number stands in
//! the deadline's place. Events of domain 0 are [`Command`]s.

use alloc::vec::Vec;

use crate::event::Event;
use crate::limits::ENTITY_STATE_BYTES_MAX;
use crate::version::ENGINE;
use crate::{EventKey, Hash, ShardId};

/// Names a source within a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceId(pub u64);

impl SourceId {
    /// The id of a name. `orders/3` is that of `orders` plus 3, so a topic's partitions spread evenly (K5).
    #[must_use]
    pub fn of(name: &str) -> SourceId {
        let numbered = name.rsplit_once('/').and_then(|(stem, part)| Some((stem, part.parse::<u32>().ok()?)));
        let (stem, part) = numbered.unwrap_or((name, 0));
        SourceId(fingerprint(stem.as_bytes()).wrapping_add(part.into()))
    }

    /// The source and the sender that a key names.
    #[must_use]
    pub fn in_key(key: EventKey) -> (SourceId, u64) {
        (SourceId((key.0 >> 64) as u64), key.0 as u64)
    }

    /// The key of a sender's events. The sender picks its id so that [`SourceId::shard`] owns that key.
    #[must_use]
    pub fn key(self, sender: u64) -> EventKey {
        EventKey(u128::from(self.0) << 64 | u128::from(sender))
    }

    /// The shard that keeps the source.
    #[must_use]
    pub fn shard(self, shards: u16) -> ShardId {
        ShardId((self.0 % u64::from(shards)) as u16)
    }
}

/// The first eight bytes of the blake3 hash, little-endian.
#[must_use]
pub fn fingerprint(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(Hash::of(bytes).0.as_chunks().0[0])
}

/// What a sender asks of the engine itself: a kind and two values, of 8 bytes each, and for `Open` a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command<'a> {
    /// Creates the source or takes it over (K4). The answer is a [`Progress`], applied or not.
    Open {
        /// The present sender; 0 for a new source. So a late copy cannot take the source back.
        replaces: u64,
        /// What the numbers count; 0 accepts whatever they counted before.
        origin: u64,
        /// The source's name.
        name: &'a str,
    },
    /// Takes the numbers from the event's own through this one, without effect (K3).
    Skip {
        /// The last of them.
        through: u64,
    },
    /// Takes the event's number for an input that was no event. Its outcome is `rejected`.
    Bad,
    /// Sets the number that is taken, and forgets the origin and the last event.
    Move {
        /// The new number.
        taken: u64,
    },
    /// Forgets the source.
    Remove,
}

impl<'a> Command<'a> {
    /// The event's payload.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let (words, name) = match *self {
            Command::Open { replaces, origin, name } => ([1, replaces, origin], name),
            Command::Skip { through } => ([2, through, 0], ""),
            Command::Bad => ([3, 0, 0], ""),
            Command::Move { taken } => ([4, taken, 0], ""),
            Command::Remove => ([5, 0, 0], ""),
        };
        [words.map(u64::to_le_bytes).as_flattened(), name.as_bytes()].concat()
    }

    /// Reads a payload.
    #[must_use]
    pub fn parse(payload: &'a [u8]) -> Option<Command<'a>> {
        Some(match words(payload)? {
            ([1, replaces, origin], name) if (1..=NAME_BYTES_MAX).contains(&name.len()) => {
                Command::Open { replaces, origin, name: str::from_utf8(name).ok()? }
            }
            ([2, through, 0], []) => Command::Skip { through },
            ([3, 0, 0], []) => Command::Bad,
            ([4, taken, 0], []) => Command::Move { taken },
            ([5, 0, 0], []) => Command::Remove,
            _ => return None,
        })
    }
}

/// The event that a *carrier* has as its payload (K34). It has a key of its own, or the carrier's key and number.
#[inline]
#[must_use]
pub fn carried<'a>(carrier: &Event<'a>) -> Option<Event<'a>> {
    let number: u64 =
        carrier.number().filter(|_| (carrier.domain(), carrier.version()) == (ENGINE, CARRIER_VERSION))?;
    let (event, rest) = Event::parse(carrier.payload()).ok()?;
    let is_same: bool =
        (event.key(), event.number(), event.is_head()) == (carrier.key(), Some(number), false);
    (rest.is_empty() && event.domain() != ENGINE && (event.is_plain() || is_same)).then_some(event)
}

/// Where a source stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Who may send.
    pub sender: u64,
    /// The log has decided this number and all below it.
    pub taken: u64,
    /// The number of the last event that was no command; 0 if there is none.
    pub last: u64,
}

impl Progress {
    /// Its three numbers, little-endian.
    #[must_use]
    pub fn encode(&self) -> [u8; 24] {
        zerocopy::transmute!([self.sender, self.taken, self.last].map(u64::to_le_bytes))
    }

    /// Reads them from the front of `bytes`.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Progress> {
        words(bytes).map(|([sender, taken, last], _)| Progress { sender, taken, last })
    }
}

/// Splits `N` little-endian numbers off the front.
#[must_use]
pub fn words<const N: usize>(bytes: &[u8]) -> Option<([u64; N], &[u8])> {
    let (front, rest) = bytes.split_at_checked(8 * N)?;
    Some((core::array::from_fn(|at| u64::from_le_bytes(front.as_chunks().0[at])), rest))
}

/// The layout version of commands.
pub const COMMAND_VERSION: u16 = 1;

/// That of carriers.
pub const CARRIER_VERSION: u16 = 2;

/// A checkpoint stores a source like an entity: five numbers and the name.
pub const NAME_BYTES_MAX: usize = ENTITY_STATE_BYTES_MAX - 40;

/// Sources that one shard keeps.
pub const SOURCES_MAX: usize = 1024;
