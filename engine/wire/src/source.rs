//! Ordered sources (K1 to K7): senders whose events are known by a number, and need no key each.
//!
//! An event of a source has the usual header. Its key is the source's id above the sender's, and its number stands in
//! the deadline's place. Events of domain 0 are [`Command`]s.

use alloc::vec::Vec;

use zerocopy::little_endian::U16;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::event::Event;
use crate::limits::ENTITY_STATE_BYTES_MAX;
use crate::routing::Routing;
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

    /// Whether it has one of the names that sweeps use.
    #[must_use]
    pub fn is_of_sweep(self) -> bool {
        self.0.wrapping_sub(FIRST_OF_SWEEPS.0) <= u32::MAX.into()
    }

    /// The key of the first sender from `random` on whose key belongs to the source's shard (K5).
    #[must_use]
    pub fn key_from(self, random: u64, routing: Routing) -> EventKey {
        let mut sender = random;
        while sender == 0 || routing.shard_of_key(self.key(sender)) != self.shard(routing.shards) {
            sender = sender.wrapping_add(1);
        }
        self.key(sender)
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
    let number: u64 = carrier.number().filter(|_| carrier.domain() == ENGINE)?;
    let (event, rest) = Event::parse(carrier.payload()).ok()?;
    let is_same: bool =
        (event.key(), event.number(), event.is_head()) == (carrier.key(), Some(number), false);
    let is_whole: bool = match carrier.version() {
        CARRIER_VERSION => rest.is_empty() && (event.is_plain() || is_same),
        SWEEP_CARRIER_VERSION => rest.len() == size_of::<SweepNote>() && is_same,
        _ => false,
    };
    (is_whole && event.domain() != ENGINE).then_some(event)
}

/// Where a sweep stands once an event is applied. Only the sweeper reads these bytes.
pub type SweptPlace = [u8; 24];

/// What stands behind the event in a sweep's carrier (A21).
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub struct SweepNote {
    /// The source keeps this if the event is applied.
    pub place: SweptPlace,
    /// The version of the domain whose sweep has made the event. No other one runs it.
    pub version: U16,
}

impl SweepNote {
    /// That of an event, if it is a sweep's carrier.
    #[must_use]
    pub fn of(carrier: &Event<'_>) -> Option<SweepNote> {
        carried(carrier).filter(|_| carrier.version() == SWEEP_CARRIER_VERSION)?;
        SweepNote::read_from_suffix(carrier.payload()).ok().map(|(_, note)| note)
    }
}

/// A source, as scans and checkpoints have it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceState<'a> {
    /// Where it stands.
    pub progress: Progress,
    /// What its numbers count.
    pub origin: u64,
    /// The hash of the last event's body (K7).
    pub last_body: u64,
    /// Its name, in UTF-8.
    pub name: &'a [u8],
    /// That of the last applied event, if the source is a sweep's.
    pub place: Option<SweptPlace>,
}

impl<'a> SourceState<'a> {
    /// Five numbers, the name, and perhaps a byte that no name has and the place.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let numbers = [self.origin, self.last_body].map(u64::to_le_bytes);
        let mut bytes = [&self.progress.encode()[..], numbers.as_flattened(), self.name].concat();
        if let Some(place) = self.place {
            bytes.push(BEFORE_PLACE);
            bytes.extend(place);
        }
        bytes
    }

    /// Reads those bytes.
    #[must_use]
    pub fn parse(bytes: &'a [u8]) -> Option<SourceState<'a>> {
        let ([sender, taken, last, origin, last_body], rest) = words(bytes)?;
        let mut parts = rest.splitn(2, |byte| *byte == BEFORE_PLACE);
        let name = parts.next()?;
        let place = parts.next().map(SweptPlace::try_from).transpose().ok()?;
        Some(SourceState { progress: Progress { sender, taken, last }, origin, last_body, name, place })
    }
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

/// That of the carriers of sweeps, from version 10 of the engine.
pub const SWEEP_CARRIER_VERSION: u16 = 3;

/// The sources of sweeps have this name, a slash and a number.
pub const SWEEP_SOURCES: &str = "assize-sweep";

/// The id of that name.
const FIRST_OF_SWEEPS: SourceId = SourceId(0xe488_a28d_d253_91db);

/// No text in UTF-8 has this byte.
const BEFORE_PLACE: u8 = 0xff;

/// A checkpoint stores a source like an entity: five numbers and the name.
pub const NAME_BYTES_MAX: usize = ENTITY_STATE_BYTES_MAX - 40;

/// The most that a name may have beside a [`SweptPlace`].
pub const NAME_BYTES_BESIDE_PLACE: usize = NAME_BYTES_MAX - 1 - size_of::<SweptPlace>();

/// Sources that one shard keeps.
pub const SOURCES_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a24_the_sources_of_sweeps_are_known_by_their_ids() {
        let names = ["assize-sweep/0", "assize-sweep/4294967295", "assize-sweep/4294967296", "till/0"];
        assert_eq!(names.map(|name| SourceId::of(name).is_of_sweep()), [true, true, false, false]);
    }

    #[test]
    fn a21_a_state_without_a_place_has_the_released_bytes() {
        let progress = Progress { sender: 1, taken: 2, last: 3 };
        let plain = SourceState { progress, origin: 4, last_body: 5, name: b"till", place: None };
        assert_eq!(plain.encode(), [[1, 2, 3, 4, 5].map(u64::to_le_bytes).as_flattened(), b"till"].concat());
        for state in [plain, SourceState { place: Some([BEFORE_PLACE; 24]), ..plain }] {
            assert_eq!(SourceState::parse(&state.encode()), Some(state));
        }
    }
}
