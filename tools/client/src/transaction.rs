//! Transactions. One is a [`NewEvent`] that holds its members, and its answer holds theirs. So it has one ticket, is
//! sent again whole (W4), and may stand wherever an event may.

use assize_domain::TransactionReason;
use assize_wire::event::{Event, EventError, encode_event};
use assize_wire::limits::{EVENT_PAYLOAD_BYTES_MAX, TRANSACTION_BYTES_MAX, TRANSACTION_EVENTS_MAX};
use assize_wire::message::Answer;
use assize_wire::outcome::Status;
use assize_wire::transaction::{HEAD_BYTES, encode_head, events_in};
use assize_wire::version::ENGINE;
use assize_wire::{EventKey, Position, StreamTime};

use crate::event::{AnswerOwned, NewEvent};

/// Why events are no transaction. Nothing was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TransactionError {
    /// There is no event.
    #[error("a transaction needs at least one event")]
    Empty,
    /// There are more than 2,048.
    #[error("a transaction has at most {TRANSACTION_EVENTS_MAX} events")]
    TooMany,
    /// They have more than 1 MiB.
    #[error("a transaction has at most {TRANSACTION_BYTES_MAX} bytes")]
    TooLarge,
    /// This one, counted from 0, has a key or a deadline of its own, or is a transaction.
    #[error("event {0} has a key or a deadline, or is a transaction: only the whole transaction has those")]
    NotPlain(usize),
    /// This one cannot be encoded.
    #[error("event {0}: {1}")]
    Event(usize, EventError),
}

impl NewEvent {
    /// A transaction: these events take effect in their order, all or none. Give the key and the deadline to the
    /// result. [`AnswerOwned::members`] has their answers.
    ///
    /// # Errors
    /// [`TransactionError`]
    pub fn all<'a>(events: impl IntoIterator<Item = &'a NewEvent>) -> Result<NewEvent, TransactionError> {
        let mut payload: Vec<u8> = Vec::new();
        for (at, event) in events.into_iter().enumerate() {
            if at == TRANSACTION_EVENTS_MAX {
                return Err(TransactionError::TooMany);
            }
            if event.key.is_some() || event.deadline.is_some() || event.is_transaction() {
                return Err(TransactionError::NotPlain(at));
            }
            encode_event(
                &mut payload,
                EventKey(0),
                StreamTime(0),
                event.domain,
                event.version,
                &event.payload,
            )
            .map_err(|error| TransactionError::Event(at, error))?;
        }
        match payload.len() {
            0 => Err(TransactionError::Empty),
            bytes if HEAD_BYTES + bytes > TRANSACTION_BYTES_MAX => Err(TransactionError::TooLarge),
            _ => Ok(NewEvent::new(ENGINE, HOLDS_MEMBERS, payload)),
        }
    }

    /// Whether it came of [`NewEvent::all`].
    #[must_use]
    pub fn is_transaction(&self) -> bool {
        (self.domain, self.version) == (ENGINE, HOLDS_MEMBERS)
    }

    /// The events of a transaction; none of any other event.
    pub fn members(&self) -> impl Iterator<Item = Event<'_>> {
        events_in(if self.is_transaction() { &self.payload } else { &[] })
    }

    /// How many events it counts as in a request: a transaction has a head beside its members.
    #[must_use]
    pub fn weight(&self) -> usize {
        1 + self.members().count()
    }

    /// Whether it can be sent.
    ///
    /// # Errors
    /// [`EventError`]
    pub fn check(&self) -> Result<(), EventError> {
        let bytes: usize = self.payload.len();
        // The fields are public, so the members may not be those that `all` has written.
        let is_whole = || {
            let plain = self
                .members()
                .filter(|event| event.is_plain() && (event.key().0, event.deadline().0) == (0, 0));
            let (count, length) =
                plain.fold((0, 0), |(count, length), event| (count + 1, length + event.bytes().len()));
            (1..=TRANSACTION_EVENTS_MAX).contains(&count)
                && length == bytes
                && HEAD_BYTES + bytes <= TRANSACTION_BYTES_MAX
        };
        let fits: bool = if self.is_transaction() { is_whole() } else { bytes <= EVENT_PAYLOAD_BYTES_MAX };
        if fits { Ok(()) } else { Err(EventError::PayloadTooLong { bytes }) }
    }

    /// Appends its bytes as a request has them, and says how many members follow its head.
    pub(crate) fn encode(
        &self,
        key: EventKey,
        deadline: StreamTime,
        out: &mut Vec<u8>,
    ) -> Result<u32, EventError> {
        if !self.is_transaction() {
            return encode_event(out, key, deadline, self.domain, self.version, &self.payload).map(|()| 0);
        }
        self.check()?;
        let members = self.members().count() as u32;
        encode_head(out, key, deadline, members);
        out.extend_from_slice(&self.payload);
        Ok(members)
    }
}

impl AnswerOwned {
    /// Of the answer to a transaction: the answer to each of its events. If one failed, it has the transaction's status
    /// and reason, and the others say that another one did. Means nothing for any other answer.
    pub fn members(&self) -> impl Iterator<Item = AnswerOwned> {
        let has_place: bool = self.position.slot.0 > 0;
        (1..).zip(packed(&self.response)).map(move |(behind, (first_status, reason, response))| AnswerOwned {
            status: if self.status == Status::Duplicate { Status::Duplicate } else { first_status },
            first_status,
            reason,
            position: Position {
                index: self.position.index + if has_place { behind } else { 0 },
                ..self.position
            },
            response: response.to_vec(),
        })
    }

    /// Of the answer to a transaction: the event that ended it, counted from 0. None if it was applied, or if no single
    /// event is to blame.
    #[must_use]
    pub fn failed(&self) -> Option<usize> {
        let another: u16 = TransactionReason::AnotherFailed.number();
        if !matches!(self.first_status, Status::Rejected | Status::Fault | Status::Invalid) {
            return None;
        }
        let mut blamed = packed(&self.response).enumerate().filter(|(_, (_, reason, _))| *reason != another);
        let is_of_all: bool = TransactionReason::from_number(self.reason).is_some();
        blamed.next().filter(|_| blamed.next().is_none() && !is_of_all).map(|(at, _)| at)
    }
}

/// Appends a member's answer to the response of its transaction: first status, reason, length, response.
pub(crate) fn pack(member: &Answer<'_>, out: &mut Vec<u8>) {
    out.push(member.first_status as u8);
    out.extend_from_slice(&member.reason.to_le_bytes());
    out.extend_from_slice(&(member.response.len() as u16).to_le_bytes());
    out.extend_from_slice(member.response);
}

/// Reads what [`pack`] wrote.
pub(crate) fn packed(mut rest: &[u8]) -> impl Iterator<Item = (Status, u16, &[u8])> {
    std::iter::from_fn(move || {
        let ([status, low, high, length @ ..], after) = rest.split_first_chunk::<MEMBER_HEAD_BYTES>()?;
        let response: &[u8];
        (response, rest) = after.split_at_checked(u16::from_le_bytes(*length).into())?;
        Some((Status::from_number(*status)?, u16::from_le_bytes([*low, *high]), response))
    })
}

/// The answer to an event, or to a transaction of so many `members`, that has no place in the log.
pub(crate) fn unlogged(status: Status, reason: u16, members: u32) -> AnswerOwned {
    let position = Position::default();
    let each = Answer {
        index: 0,
        status,
        first_status: status,
        reason,
        position,
        retry_after_us: 0,
        is_another_caller: false,
        response: &[],
    };
    let mut answer = AnswerOwned::from_wire(&each);
    (0..members).for_each(|_| pack(&each, &mut answer.response));
    answer
}

/// In place of a version: the payload is members. It never leaves the library.
const HOLDS_MEMBERS: u16 = u16::MAX;

const MEMBER_HEAD_BYTES: usize = 5;

#[cfg(test)]
mod tests {
    use assize_wire::DomainId;

    use super::*;

    fn event(bytes: usize) -> NewEvent {
        NewEvent::new(DomainId(1), 1, vec![7; bytes])
    }

    #[test]
    fn o9_what_is_no_transaction_is_refused_before_anything_is_sent() {
        let whole = NewEvent::all(&vec![event(1); 2048]).unwrap();
        assert_eq!((whole.weight(), whole.check()), (2049, Ok(())));
        let cases = [
            (Vec::new(), TransactionError::Empty),
            (vec![event(1); 2049], TransactionError::TooMany),
            (vec![event(4064); 256], TransactionError::TooLarge),
            (vec![event(1), event(1).with_key(EventKey(1))], TransactionError::NotPlain(1)),
            (vec![whole.clone()], TransactionError::NotPlain(0)),
            (vec![event(4097)], TransactionError::Event(0, EventError::PayloadTooLong { bytes: 4097 })),
        ];
        for (events, error) in cases {
            assert_eq!(NewEvent::all(&events), Err(error));
        }
        let mut cut = whole;
        cut.payload.pop();
        assert!(cut.check().is_err());
    }
}
