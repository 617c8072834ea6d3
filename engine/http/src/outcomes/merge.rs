//! The shards' streams, merged in order: it says which chunk of which shard it lacks, is given it, and gives the next
//! stripe in the order of slots and shards. No files, no clock.
//!
//! Invariants: stripes come in ascending (slot, shard), each once; none at a slot above the one through which all
//! shards are complete, so that nothing that comes later belongs before one that was given.

use std::sync::Arc;

use assize_wire::annex::{Tag, Touched};
use assize_wire::outcome::Outcome;
use assize_wire::published_stripe::{PUBLISHED_HEADER_BYTES, PublishedError, PublishedStripe};
use assize_wire::submitters::{self, Submitter};
use assize_wire::transaction::{Part, Parts};
use assize_wire::{Position, ShardId, Slot, StreamTime};

use super::After;
use super::filter::{Filtering, Shown};

/// The stream from a place on, through a slot.
#[derive(Debug)]
pub(super) struct Merge {
    /// All outcomes of all shards of slots through this one can be had.
    through: Slot,
    /// By shard.
    lanes: Vec<Lane>,
}

/// What is known of a shard.
#[derive(Clone, Debug)]
enum Lane {
    /// Nothing: its first stripe at or behind this slot is wanted.
    Unknown(Slot),
    /// Its next stripe is this one.
    Next(Found),
    /// It has no more stripes through the slot.
    Over,
}

/// A stripe, in its chunk.
#[derive(Clone, Debug)]
pub(super) struct Found {
    pub(super) shard: ShardId,
    slot: Slot,
    chunk: Arc<[u8]>,
    /// Where it begins.
    at: usize,
}

/// One outcome, with all that the stream has about it.
pub(super) struct Merged<'a> {
    pub(super) time: StreamTime,
    pub(super) position: Position,
    pub(super) outcome: Outcome<'a>,
    pub(super) part: Option<Part>,
    pub(super) touched: Touched<'a>,
    pub(super) tag: Tag,
    pub(super) by: Submitter,
    pub(super) shown: Shown,
}

/// What is next.
#[derive(Debug)]
pub(super) enum Step {
    /// The chunk of this shard that holds its first stripe at or behind this slot is to be given.
    Want(ShardId, Slot),
    /// The next stripe.
    Stripe(Found),
    /// That was everything.
    Over,
}

impl Merge {
    /// Of so many shards what lies behind `after`, through a slot.
    pub(super) fn new(shards: u16, after: After, through: Slot) -> Merge {
        let lanes = (0..shards).map(|shard| Lane::Unknown(after.first_slot(ShardId(shard))));
        Merge { through, lanes: lanes.collect() }
    }

    /// What is next.
    ///
    /// # Errors
    /// [`ChunkError`]: a chunk is not one.
    pub(super) fn poll(&mut self) -> Result<Step, ChunkError> {
        let mut first: Option<&Found> = None;
        for (shard, lane) in self.lanes.iter().enumerate() {
            match lane {
                Lane::Unknown(slot) if *slot <= self.through => {
                    return Ok(Step::Want(ShardId(shard as u16), *slot));
                }
                Lane::Next(found) if first.is_none_or(|first| found.slot < first.slot) => first = Some(found),
                Lane::Unknown(_) | Lane::Next(_) | Lane::Over => {}
            }
        }
        let Some(found) = first.cloned() else { return Ok(Step::Over) };
        let behind = Slot(found.slot.0 + 1);
        self.lanes[usize::from(found.shard.0)] = self.lane(found.shard, behind, &found.chunk, found.at)?;
        Ok(Step::Stripe(found))
    }

    /// The chunk that was wanted; none if the shard has no stripe there and through the slot.
    ///
    /// # Errors
    /// [`ChunkError`]: it is not one, or holds nothing that was wanted.
    pub(super) fn supply(&mut self, shard: ShardId, chunk: Option<&Arc<[u8]>>) -> Result<(), ChunkError> {
        let at = usize::from(shard.0);
        let Lane::Unknown(slot) = self.lanes[at] else { panic!("nothing of shard {shard} was wanted") };
        self.lanes[at] = match chunk {
            None => Lane::Over,
            Some(chunk) => match self.lane(shard, slot, chunk, 0)? {
                Lane::Unknown(_) => return Err(ChunkError::NotThere { shard, slot }),
                lane => lane,
            },
        };
        Ok(())
    }

    /// The first stripe at or behind a slot, from somewhere in a chunk on.
    fn lane(&self, shard: ShardId, slot: Slot, chunk: &Arc<[u8]>, mut at: usize) -> Result<Lane, ChunkError> {
        while at < chunk.len() {
            let error = |error| ChunkError::Malformed { shard, error };
            let (stripe, _) = PublishedStripe::parse(&chunk[at..]).map_err(error)?;
            if stripe.slot > self.through {
                return Ok(Lane::Over);
            }
            if stripe.slot >= slot {
                return Ok(Lane::Next(Found { shard, slot: stripe.slot, chunk: Arc::clone(chunk), at }));
            }
            at += PUBLISHED_HEADER_BYTES + stripe.body_bytes();
        }
        Ok(Lane::Unknown(slot))
    }
}

impl Found {
    /// Appends it whole, after its length and shard. Returns the position of its last outcome and how many it has,
    /// unless none lies behind `after`.
    ///
    /// # Errors
    /// [`ChunkError`]: its bytes are not those of a stripe.
    pub(super) fn copy(
        &self,
        after: After,
        out: &mut Vec<u8>,
    ) -> Result<Option<(Position, u32)>, ChunkError> {
        let (shard, slot) = (self.shard, self.slot);
        let (stripe, _) = PublishedStripe::parse(&self.chunk[self.at..])
            .map_err(|error| ChunkError::Malformed { shard, error })?;
        let last = stripe.events.checked_sub(1).map(|index| Position { slot, shard, index });
        let Some(last) = last.filter(|last| after.is_before(*last)) else { return Ok(None) };
        out.extend_from_slice(&((PUBLISHED_HEADER_BYTES + stripe.body_bytes()) as u32).to_le_bytes());
        out.extend_from_slice(&shard.0.to_le_bytes());
        stripe.encode(out);
        Ok(Some((last, stripe.events)))
    }

    /// Calls `give` with each outcome of it that lies behind `after`, as long as that is true.
    ///
    /// # Errors
    /// [`ChunkError`]: its bytes are not those of outcomes.
    pub(super) fn outcomes(
        &self,
        after: After,
        mut filtering: Filtering<'_>,
        mut give: impl FnMut(Merged<'_>) -> bool,
    ) -> Result<(), ChunkError> {
        let (shard, slot) = (self.shard, self.slot);
        let malformed = |error| ChunkError::Malformed { shard, error };
        let (stripe, _) = PublishedStripe::parse(&self.chunk[self.at..]).map_err(malformed)?;
        let (mut rest, mut annex) = (stripe.outcomes, stripe.annex);
        let mut tags = annex.tags(stripe.events);
        let (mut submitters, mut parts) = (submitters::each(annex.submitters), Parts::default());
        while !rest.is_empty() {
            let (outcome, behind) =
                Outcome::parse(rest).map_err(|error| malformed(PublishedError::Outcome(error)))?;
            let position = Position { slot, shard, index: outcome.index };
            let touched = Touched::take(&mut annex.touched).unwrap_or_default();
            let tag = tags.next().unwrap_or_default();
            let by = submitters.next().unwrap_or_default();
            let part: Option<Part> = parts.of_next(&outcome);
            let shown = filtering.of_next(&outcome, part, &touched, by, behind);
            let merged = Merged { time: stripe.time, position, outcome, part, touched, tag, by, shown };
            if after.is_before(position) && !give(merged) {
                break;
            }
            rest = behind;
        }
        Ok(())
    }
}

/// A chunk whose checksum is right, and which is not what this program writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ChunkError {
    /// It is not made of stripes and their outcomes.
    #[error("a chunk of shard {shard}: {error}")]
    Malformed {
        /// Whose it is.
        shard: ShardId,
        /// What is wrong.
        error: PublishedError,
    },
    /// It was to hold a stripe at or behind a slot.
    #[error("a chunk of shard {shard} lacks what it says that it has from slot {slot} on")]
    NotThere {
        /// Whose it is.
        shard: ShardId,
        /// The slot.
        slot: Slot,
    },
}
