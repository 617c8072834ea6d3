//! A `Read` that carries a query (A6), and its answer, which is the one entry of a `States`.

use alloc::vec::Vec;

use super::Consistency;
use crate::event::Event;
use crate::outcome::Status;

/// The header of a `Read` with 2 added to its consistency, and then one event. Its key and deadline mean nothing.
#[derive(Clone, Copy, Debug)]
pub struct Query<'a> {
    /// How fresh the answer must be.
    pub consistency: Consistency,
    /// What is asked.
    pub event: Event<'a>,
}

impl<'a> Query<'a> {
    /// Appends the payload.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&header(self.consistency));
        out.extend_from_slice(self.event.bytes());
    }

    /// Reads the payload of a `Read`, if it is a query.
    #[must_use]
    pub fn parse(payload: &'a [u8]) -> Option<Query<'a>> {
        [Consistency::Local, Consistency::Linearizable].into_iter().find_map(|consistency| {
            let (event, rest) = Event::parse(payload.strip_prefix(&header(consistency))?).ok()?;
            (rest.is_empty() && event.is_plain()).then_some(Query { consistency, event })
        })
    }
}

fn header(consistency: Consistency) -> [u8; 16] {
    (1 | (consistency as u128 + 2) << 32).to_le_bytes()
}

/// A status (1 byte), a reason (2), and the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueryAnswer {
    /// `Applied` if there is a result. Otherwise `Rejected`, `Invalid` or `Fault`.
    pub status: Status,
    /// Why it was rejected or is invalid.
    pub reason: u16,
    /// The result.
    pub response: Vec<u8>,
}

impl QueryAnswer {
    /// The bytes of the entry.
    #[must_use]
    pub fn encode((status, reason): (Status, u16), response: &[u8]) -> Vec<u8> {
        [&[status as u8], &reason.to_le_bytes()[..], response].concat()
    }

    /// Reads them.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<QueryAnswer> {
        let ([status, reason @ ..], response) = bytes.split_first_chunk::<3>()?;
        Some(QueryAnswer {
            status: Status::from_number(*status)?,
            reason: u16::from_le_bytes(*reason),
            response: response.to_vec(),
        })
    }
}
