//! Failed events: those that have ended as `fault`, and that their shard keeps for an operator (I10 to I15).
//!
//! Each has an id, and [a key made of that id](crate::routing::Routing::rerun_key). A rerun is the same event under
//! that key, and a drop is an [`Order`] under it. So the table of keys lets only one of them take effect, once.

use alloc::string::String;
use alloc::vec::Vec;

use zerocopy::little_endian::{U16, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::event::Event;
use crate::submitters::Submitter;
use crate::transaction::events_in;
use crate::version::ENGINE;
use crate::{Position, ShardId, Slot, StreamTime};

/// An event or a transaction that is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedEvent {
    /// A rerun that fails again is kept under a new one.
    pub id: u64,
    /// Where it has failed first.
    pub position: Position,
    /// When.
    pub time: StreamTime,
    /// Who has submitted it.
    pub by: Submitter,
    /// The member of a transaction that has failed, from 0.
    pub member: Option<u16>,
    /// The reruns that have failed, too.
    pub reruns: u16,
    /// Why it has failed last. It is empty until a leader has logged it.
    pub cause: String,
    /// The event as it was submitted, or a head and its members.
    pub bytes: Vec<u8>,
}

/// What a checkpoint stores before the caller's name, the cause and the event.
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct Header {
    slot: U64,
    time: U64,
    index: U32,
    shard: U16,
    /// Its number plus 1, or 0.
    member: U16,
    reruns: U16,
    cause_bytes: U16,
    name_bytes: u8,
}

impl FailedEvent {
    /// The event that has its first key: itself, or the head of its transaction.
    #[must_use]
    pub fn head(&self) -> Event<'_> {
        events_in(&self.bytes).next().expect("a failed event has one")
    }

    /// What its domains evaluate: the event itself, or the members of its transaction.
    pub fn members(&self) -> impl Iterator<Item = Event<'_>> {
        events_in(&self.bytes).filter(|event| !event.is_head())
    }

    /// All but its id.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let name = self.by.name().unwrap_or_default();
        let header = Header {
            slot: self.position.slot.0.into(),
            time: self.time.0.into(),
            index: self.position.index.into(),
            shard: self.position.shard.0.into(),
            member: self.member.map_or(0, |member| member + 1).into(),
            reruns: self.reruns.into(),
            cause_bytes: (self.cause.len() as u16).into(),
            name_bytes: name.len() as u8,
        };
        [header.as_bytes(), name.as_bytes(), self.cause.as_bytes(), &self.bytes].concat()
    }

    /// Reads those bytes.
    #[must_use]
    pub fn parse(id: u64, bytes: &[u8]) -> Option<FailedEvent> {
        let (header, mut rest) = Header::ref_from_prefix(bytes).ok()?;
        let name = str::from_utf8(rest.split_off(..header.name_bytes.into())?).ok()?;
        let cause = str::from_utf8(rest.split_off(..header.cause_bytes.get().into())?).ok()?;
        Event::parse(rest).ok()?;
        Some(FailedEvent {
            id,
            position: Position {
                slot: Slot(header.slot.get()),
                shard: ShardId(header.shard.get()),
                index: header.index.get(),
            },
            time: StreamTime(header.time.get()),
            by: Submitter::named(name)?,
            member: header.member.get().checked_sub(1),
            reruns: header.reruns.get(),
            cause: cause.into(),
            bytes: rest.into(),
        })
    }
}

/// A plain event of domain 0 with the version [`ORDER_VERSION`]. It is applied, and no domain sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order<'a> {
    /// Forgets the failed event under whose key it comes. It has no payload.
    Drop,
    /// Stores a cause. Replicas may word that differently, so the leader's words go through the log (I12).
    Cause {
        /// Whose.
        id: u64,
        /// At most [`CAUSE_BYTES_MAX`].
        text: &'a str,
    },
}

impl<'a> Order<'a> {
    /// The order that an event is.
    #[must_use]
    pub fn of(event: &Event<'a>) -> Option<Order<'a>> {
        if (event.domain(), event.version()) != (ENGINE, ORDER_VERSION) || !event.is_plain() {
            return None;
        }
        if event.payload().is_empty() {
            return Some(Order::Drop);
        }
        let (id, text) = event.payload().split_first_chunk()?;
        let text = str::from_utf8(text).ok().filter(|text| text.len() <= CAUSE_BYTES_MAX)?;
        Some(Order::Cause { id: u64::from_le_bytes(*id), text })
    }

    /// The event's payload.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Order::Drop => Vec::new(),
            Order::Cause { id, text } => [&id.to_le_bytes(), text.as_bytes()].concat(),
        }
    }
}

/// The layout version of orders.
pub const ORDER_VERSION: u16 = 4;

/// A longer cause is cut.
pub const CAUSE_BYTES_MAX: usize = 512;

/// The failed events that one shard keeps (I11).
pub const FAILED_EVENTS_MAX: usize = 10_000;

/// A shard takes no more once its failed events have so many bytes, without their causes.
pub const FAILED_BYTES_MAX: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::encode_event;
    use crate::{DomainId, EventKey};

    #[test]
    fn i10_a_failed_event_reads_back_and_no_beginning_of_it_does() {
        let mut bytes = Vec::new();
        encode_event(&mut bytes, EventKey(7), StreamTime(9), DomainId(3), 1, &[5; 20]).unwrap();
        let failed = FailedEvent {
            id: 4,
            position: Position { slot: Slot(1), shard: ShardId(2), index: 3 },
            time: StreamTime(8),
            by: Submitter::named("shop").unwrap(),
            member: Some(0),
            reruns: 6,
            cause: "zu groß".into(),
            bytes,
        };
        let stored = failed.encode();
        assert_eq!(FailedEvent::parse(4, &stored), Some(failed));
        assert!((0..stored.len()).all(|length| FailedEvent::parse(4, &stored[..length]).is_none()));
    }
}
