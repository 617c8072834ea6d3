//! Transactions: several events that take effect all or none, under one key (O8 to O17).
//!
//! A *head* comes first. It is an event of domain 0 with bit 30 of its length set, and it has the key and the deadline.
//! Its payload is the number of its *members* (4 bytes). They follow as ordinary events with key 0 and deadline 0.
//! The head and each member have a place, an outcome and an answer of their own.

use alloc::vec::Vec;

use crate::event::{BODY_OFFSET, EVENT_HEADER_BYTES, Event, HEAD, encode_event};
use crate::limits::{ALIGN_BYTES, TRANSACTION_EVENTS_MAX};
use crate::outcome::Outcome;
use crate::version::ENGINE;
use crate::{EventKey, StreamTime};

/// A head and its members, read in place.
#[derive(Clone, Copy, Debug)]
pub struct Transaction<'a> {
    head: Event<'a>,
    count: u16,
    bytes: &'a [u8],
}

impl<'a> Transaction<'a> {
    /// Reads the transaction whose head is at the front of `bytes`, and returns it with what follows it. At most `room`
    /// members may follow.
    ///
    /// # Errors
    /// [`Malformed`]
    pub fn parse(bytes: &'a [u8], room: u32) -> Result<(Transaction<'a>, &'a [u8]), Malformed> {
        let (head, mut rest) = Event::parse(bytes).map_err(|_| Malformed::Head)?;
        let is_head: bool = head.is_head() && head.number().is_none();
        let count = <[u8; 4]>::try_from(head.payload()).map(u32::from_le_bytes);
        let count: u32 = count.ok().filter(|_| is_head).ok_or(Malformed::Head)?;
        if (head.domain(), head.version()) != (ENGINE, HEAD_VERSION) || count == 0 {
            return Err(Malformed::Head);
        }
        let count: u16 = u16::try_from(count).ok().filter(|_| count <= room).ok_or(Malformed::Count)?;
        for member in 0..count {
            let (event, after) = Event::parse(rest).map_err(|_| Malformed::Member(member))?;
            let is_plain: bool = !event.is_head() && event.number().is_none();
            if !is_plain || (event.key(), event.deadline()) != (EventKey(0), StreamTime(0)) {
                return Err(Malformed::Member(member));
            }
            rest = after;
        }
        Ok((Transaction { head, count, bytes: &bytes[..bytes.len() - rest.len()] }, rest))
    }

    /// The event that has its key and its deadline.
    #[must_use]
    pub fn head(&self) -> Event<'a> {
        self.head
    }

    /// How many members it has.
    #[must_use]
    pub fn count(&self) -> u16 {
        self.count
    }

    /// Its members, in their order.
    pub fn members(&self) -> impl Iterator<Item = Event<'a>> + use<'a> {
        events_in(&self.bytes[HEAD_BYTES..])
    }

    /// The head and all members.
    #[must_use]
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// What must be the same under a reused key: all but the key and the deadline (O10).
    #[must_use]
    pub fn body(&self) -> &'a [u8] {
        &self.bytes[BODY_OFFSET..]
    }
}

/// The events that `bytes` begin with.
pub fn events_in(mut bytes: &[u8]) -> impl Iterator<Item = Event<'_>> {
    core::iter::from_fn(move || {
        let (event, rest) = Event::parse(bytes).ok()?;
        bytes = rest;
        Some(event)
    })
}

/// Appends the head of so many members.
pub fn encode_head(out: &mut Vec<u8>, key: EventKey, deadline: StreamTime, members: u32) {
    let last_of_header: usize = out.len() + EVENT_HEADER_BYTES - 1;
    let written = encode_event(out, key, deadline, ENGINE, HEAD_VERSION, &members.to_le_bytes());
    written.expect("four bytes are a payload");
    out[last_of_header] |= (HEAD >> 24) as u8;
}

/// Why bytes are no transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The head has another form.
    #[error("a transaction's head must have domain 0, version 1 and a count above 0")]
    Head,
    /// Fewer events follow than the head says.
    #[error("fewer events follow a transaction's head than it says")]
    Count,
    /// This member, counted from 0, has another form.
    #[error("event {0} of the transaction must be a plain event with key 0 and deadline 0")]
    Member(u16),
}

/// The response of a head: the count (2 bytes), the failed member or 65535 (2), and the check (8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// How many members follow.
    pub count: u16,
    /// The member that ended it, counted from 0.
    pub failed: Option<u16>,
    /// The start of the blake3 of its members' outcomes; 0 if its key was not recorded.
    pub check: u64,
}

impl Summary {
    /// Its bytes.
    #[must_use]
    pub fn encode(&self) -> [u8; SUMMARY_BYTES] {
        let mut bytes = [0; SUMMARY_BYTES];
        bytes[..2].copy_from_slice(&self.count.to_le_bytes());
        bytes[2..4].copy_from_slice(&self.failed.unwrap_or(u16::MAX).to_le_bytes());
        bytes[4..].copy_from_slice(&self.check.to_le_bytes());
        bytes
    }

    /// Reads a head's response.
    #[must_use]
    pub fn parse(response: &[u8]) -> Option<Summary> {
        let [a, b, c, d, check @ ..] = <[u8; SUMMARY_BYTES]>::try_from(response).ok()?;
        let failed: Option<u16> = Some(u16::from_le_bytes([c, d])).filter(|failed| *failed != u16::MAX);
        Some(Summary { count: u16::from_le_bytes([a, b]), failed, check: u64::from_le_bytes(check) })
    }

    /// That of an outcome, if it is a head's. No other outcome of domain 0 has a response of this length.
    #[must_use]
    #[inline]
    pub fn of(outcome: &Outcome<'_>) -> Option<Summary> {
        if outcome.domain == ENGINE { Summary::parse(outcome.response) } else { None }
    }
}

/// Where an outcome stands in its transaction (O17).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    /// Which member it is of, counted from 0; none for the head.
    pub member: Option<u16>,
    /// What the head says.
    pub summary: Summary,
}

impl Part {
    /// Whether no more of its transaction follows.
    #[must_use]
    pub fn is_last(&self) -> bool {
        self.member.is_some_and(|member| member + 1 == self.summary.count)
    }
}

/// Tells the [`Part`] of each outcome of a stripe. It must see them all, from the first.
#[derive(Clone, Copy, Debug, Default)]
pub struct Parts(Option<Part>);

impl Parts {
    /// That of the next outcome; none if its event stands alone.
    #[inline]
    pub fn of_next(&mut self, outcome: &Outcome<'_>) -> Option<Part> {
        self.0 = match self.0.filter(|before| !before.is_last()) {
            Some(before) => Some(Part { member: Some(before.member.map_or(0, |at| at + 1)), ..before }),
            None => Summary::of(outcome).map(|summary| Part { member: None, summary }),
        };
        self.0
    }
}

/// The version of a head's layout.
pub const HEAD_VERSION: u16 = 1;

/// Bytes of a head.
pub const HEAD_BYTES: usize = EVENT_HEADER_BYTES + ALIGN_BYTES;

/// Bytes of a [`Summary`]. They fit a key's entry also beside a reason (O10).
pub const SUMMARY_BYTES: usize = 12;

const _: () = assert!(TRANSACTION_EVENTS_MAX < u16::MAX as usize, "a summary counts in two bytes");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::encode_numbered;
    use crate::outcome::Status;
    use crate::{DomainId, Slot};

    fn of_two(second: impl Fn(&mut Vec<u8>)) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode_head(&mut bytes, EventKey(7), StreamTime(9), 2);
        member(&mut bytes, 0, 0);
        second(&mut bytes);
        bytes
    }

    fn member(out: &mut Vec<u8>, key: u128, deadline: u64) {
        encode_event(out, EventKey(key), StreamTime(deadline), DomainId(1), 1, &[5]).unwrap();
    }

    /// A released replica takes the length for one above its limit, and refuses the whole request.
    #[test]
    fn o8_the_bytes_of_a_head_are_frozen() {
        let mut expected = [0; HEAD_BYTES];
        (expected[0], expected[16], expected[26], expected[28], expected[31], expected[32]) =
            (7, 9, 1, 4, 0x40, 2);
        assert_eq!(of_two(|_| {})[..HEAD_BYTES], expected);
        let summary = Summary { count: 0x102, failed: None, check: 3 };
        assert_eq!(summary.encode(), [2, 1, 255, 255, 3, 0, 0, 0, 0, 0, 0, 0]);
        assert_eq!(Summary::parse(&summary.encode()), Some(summary));
    }

    #[test]
    fn o8_members_are_plain_events_without_key_or_deadline() {
        let whole = of_two(|out| member(out, 0, 0));
        let (read, rest) = Transaction::parse(&whole, 2).unwrap();
        assert_eq!((read.count(), read.members().count(), read.bytes(), rest), (2, 2, &whole[..], &[][..]));
        assert_eq!(Transaction::parse(&whole, 1).unwrap_err(), Malformed::Count);
        assert_eq!(Transaction::parse(&whole[HEAD_BYTES..], 2).unwrap_err(), Malformed::Head);
        let others = [
            of_two(|_| {}),
            of_two(|out| member(out, 1, 0)),
            of_two(|out| member(out, 0, 1)),
            of_two(|out| encode_head(out, EventKey(0), StreamTime(0), 1)),
            of_two(|out| encode_numbered(out, EventKey(0), 0, DomainId(1), 1, &[]).unwrap()),
        ];
        for bytes in others {
            assert_eq!(Transaction::parse(&bytes, 9).unwrap_err(), Malformed::Member(1));
        }
    }

    #[test]
    fn o17_outcomes_tell_their_part() {
        let summary = Summary { count: 2, failed: None, check: 0 }.encode();
        let outcome = |domain: u16| Outcome {
            key: EventKey(1),
            domain: DomainId(domain),
            status: Status::Applied,
            first_status: Status::Applied,
            reason: 0,
            index: 0,
            original_slot: Slot(1),
            original_index: 0,
            origin: Default::default(),
            number: 0,
            response: &summary,
        };
        let mut parts = Parts::default();
        let told = [1, 0, 1, 0, 1, 0].map(|domain| parts.of_next(&outcome(domain)).map(|part| part.member));
        assert_eq!(told, [None, Some(None), Some(Some(0)), Some(Some(1)), None, Some(None)]);
    }
}
