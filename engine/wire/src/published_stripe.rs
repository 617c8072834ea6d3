//! The payload of an outcome-stream record: for each of a shard's published stripes, in slot order, a 64-byte entry and
//! then its outcomes and its annex.

use alloc::vec::Vec;

use zerocopy::little_endian::{U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::annex::Annex;
use crate::outcome::{Outcome, OutcomeError};
use crate::{Hash, Slot, StreamTime};

/// One published stripe of the outcome stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublishedStripe<'a> {
    /// Its slot.
    pub slot: Slot,
    /// Stream time of the slot.
    pub time: StreamTime,
    /// The digest that `copies` replicas agreed on.
    pub digest: Hash,
    /// How many outcomes follow.
    pub events: u32,
    /// The outcomes, one after the other (see [`crate::outcome`]).
    pub outcomes: &'a [u8],
    /// What else is kept about its events.
    pub annex: Annex<'a>,
}

impl<'a> PublishedStripe<'a> {
    /// Appends the whole entry.
    pub fn encode(&self, out: &mut Vec<u8>) {
        self.encode_by_parts(|part| out.extend_from_slice(part));
    }

    /// Gives `append` the same bytes, one part after the other.
    pub fn encode_by_parts(&self, mut append: impl FnMut(&[u8])) {
        for part in [&self.header(), self.outcomes, self.annex.touched, self.annex.submitters] {
            append(part);
        }
    }

    /// Its bytes after the header.
    #[must_use]
    pub fn body_bytes(&self) -> usize {
        self.outcomes.len() + self.annex.touched.len() + self.annex.submitters.len()
    }

    /// Leaves out the touched states if the body has more than so many bytes. The submitters always stay (S7).
    pub fn shrink_to(&mut self, bytes: usize) {
        if self.body_bytes() > bytes {
            self.annex.touched = &[];
        }
    }

    /// The entry's header, to be followed by the outcomes' bytes.
    #[must_use]
    pub fn header(&self) -> [u8; PUBLISHED_HEADER_BYTES] {
        let header = Header {
            slot: U64::new(self.slot.0),
            time: U64::new(self.time.0),
            digest: self.digest.0,
            events: U32::new(self.events),
            outcomes_bytes: U32::new(self.outcomes.len() as u32),
            touched_bytes: U32::new(self.annex.touched.len() as u32),
            submitters_bytes: U32::new(self.annex.submitters.len() as u32),
        };
        let mut bytes = [0; PUBLISHED_HEADER_BYTES];
        bytes.copy_from_slice(header.as_bytes());
        bytes
    }

    /// Reads the entry at the front of `bytes` and returns it with what follows it.
    ///
    /// # Errors
    /// [`PublishedError`]
    pub fn parse(bytes: &'a [u8]) -> Result<(PublishedStripe<'a>, &'a [u8]), PublishedError> {
        let (header, rest) = Header::ref_from_prefix(bytes).map_err(|_| PublishedError::Truncated)?;
        let mut after = rest;
        let mut take =
            |length: U32| after.split_off(..length.get() as usize).ok_or(PublishedError::Truncated);
        let entry = PublishedStripe {
            slot: Slot(header.slot.get()),
            time: StreamTime(header.time.get()),
            digest: Hash(header.digest),
            events: header.events.get(),
            outcomes: take(header.outcomes_bytes)?,
            annex: Annex { touched: take(header.touched_bytes)?, submitters: take(header.submitters_bytes)? },
        };
        Ok((entry, after))
    }

    /// The outcome at `index`.
    ///
    /// # Errors
    /// [`PublishedError`] when there is none or the bytes are not outcomes.
    pub fn outcome(&self, index: u32) -> Result<Outcome<'a>, PublishedError> {
        let mut rest = self.outcomes;
        loop {
            let (outcome, after) = Outcome::parse(rest).map_err(PublishedError::Outcome)?;
            if outcome.index == index {
                return Ok(outcome);
            }
            rest = after;
        }
    }
}

/// What is wrong with an outcome-stream record's payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublishedError {
    /// It ends before what it names does.
    #[error("an entry of the outcome stream ends early")]
    Truncated,
    /// An outcome in it is not one, or the one asked for is not there.
    #[error("in the outcome stream: {0}")]
    Outcome(OutcomeError),
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct Header {
    slot: U64,
    time: U64,
    digest: [u8; 32],
    events: U32,
    outcomes_bytes: U32,
    touched_bytes: U32,
    submitters_bytes: U32,
}

/// Bytes of an entry before its outcomes.
pub const PUBLISHED_HEADER_BYTES: usize = size_of::<Header>();

const _: () = assert!(PUBLISHED_HEADER_BYTES == 64);
