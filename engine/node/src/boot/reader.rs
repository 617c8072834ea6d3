//! Records of recovered slots and checkpoints, read back with the same checks as when recovery read them: the disk may
//! have changed its mind since.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use assize_shards::{RestoreError, StripeBytes};
use assize_wal::recovery::RecoveredSlot;
use assize_wal::{
    BLOCK_BYTES, Block, BlockBuffer, DeviceError, LogIdentity, OutcomeIndex, RecordLocation, SegmentReader,
};
use assize_wire::accept::Accept;
use assize_wire::manifest::Ordered;
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{Hash, ShardId, Slot};

use super::ahead::ReadAhead;
use crate::execution::StripePayload;
use crate::messages::ReplayedSlot;

/// Reads recovered slots, each with its stripes and the digests under which they were published.
pub struct SlotReader {
    /// Of any of the replica's logs.
    identity: LogIdentity,
    /// Stripes lie in the logs in the order of their slots, or nearly so.
    ahead: ReadAhead,
    outcomes: OutcomeIndex,
    /// For each shard the chunk of the outcome stream that was read last: where it lies, and its digests by slot.
    digests: BTreeMap<ShardId, (RecordLocation, BTreeMap<Slot, Hash>)>,
}

impl SlotReader {
    /// With what recovery knows of the outcome stream.
    #[must_use]
    pub fn new(identity: LogIdentity, outcomes: OutcomeIndex) -> SlotReader {
        SlotReader {
            identity,
            ahead: ReadAhead::new(identity.segment_bytes),
            outcomes,
            digests: BTreeMap::new(),
        }
    }

    /// A slot to be replayed.
    ///
    /// # Errors
    /// [`ReadError`]
    pub fn slot(
        &mut self,
        reader: &mut dyn SegmentReader,
        slot: &RecoveredSlot,
    ) -> Result<ReplayedSlot, ReadError> {
        let accept = Accept::parse(&slot.payload).map_err(|_| ReadError::Changed(slot.location))?;
        let mut stripes = Vec::with_capacity(slot.stripes.len());
        let mut digests = Vec::new();
        for (id, location) in &slot.stripes {
            let payload = accept.manifest.stripe_of(id.shard).map_or(0, |stripe| stripe.bytes as usize);
            let blocks = self.ahead.read(reader, *location).map_err(ReadError::Device)?;
            let buffer = checked_record(self.identity, *location, blocks)?.into_part(Some(id.shard));
            if buffer.payload_len() != payload {
                return Err(ReadError::Changed(*location));
            }
            stripes.push((id.shard, Arc::new(StripePayload(Arc::new(buffer))) as StripeBytes));
            if let Some(digest) = self.digest(reader, id.shard, slot.slot)? {
                digests.push((id.shard, digest));
            }
        }
        let ordered = Ordered { manifest: accept.manifest, hash: slot.manifest };
        Ok(ReplayedSlot { ordered, stripes, digests })
    }

    /// The digest that was published for a shard's stripe, if the outcome stream holds it.
    fn digest(
        &mut self,
        reader: &mut dyn SegmentReader,
        shard: ShardId,
        slot: Slot,
    ) -> Result<Option<Hash>, ReadError> {
        let Some(location) = self.outcomes.locate(shard, slot) else { return Ok(None) };
        if self.digests.get(&shard).is_none_or(|(read, _)| *read != location) {
            let buffer = record(reader, self.identity, location)?;
            let mut chunk = BTreeMap::new();
            let mut rest = buffer.payload();
            while !rest.is_empty() {
                let (stripe, after) =
                    PublishedStripe::parse(rest).map_err(|_| ReadError::Changed(location))?;
                chunk.insert(stripe.slot, stripe.digest);
                rest = after;
            }
            self.digests.insert(shard, (location, chunk));
        }
        Ok(self.digests.get(&shard).and_then(|(_, chunk)| chunk.get(&slot).copied()))
    }
}

pub(super) fn record(
    reader: &mut dyn SegmentReader,
    identity: LogIdentity,
    location: RecordLocation,
) -> Result<BlockBuffer, ReadError> {
    let mut blocks = vec![Block::ZERO; location.bytes as usize / BLOCK_BYTES];
    reader.read(location.log, location.segment, location.offset, &mut blocks).map_err(ReadError::Device)?;
    checked(identity, location, blocks)
}

/// The record that these blocks are, if they are.
pub(super) fn checked(
    identity: LogIdentity,
    location: RecordLocation,
    blocks: Vec<Block>,
) -> Result<BlockBuffer, ReadError> {
    checked_record(identity, location, blocks).map(|record| record.buffer)
}

fn checked_record(
    identity: LogIdentity,
    location: RecordLocation,
    blocks: Vec<Block>,
) -> Result<assize_wal::ReadRecord, ReadError> {
    let identity = LogIdentity { log: location.log, ..identity };
    let offset = identity.start_of(location.segment) + location.offset;
    let record = assize_wal::salvage::check_or_correct(&identity, offset, blocks);
    record.map_err(|_| ReadError::Changed(location))
}

/// Why what recovery found cannot be taken up.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The device failed.
    #[error(transparent)]
    Device(DeviceError),
    /// A record that recovery has read, or found in its segment's contents, is not whole.
    #[error(
        "the record at {0} is damaged: check the disk (dmesg, SMART). Then rebuild this replica with \
         `assize rebuild`, or restore a backup if it has no peers"
    )]
    Changed(RecordLocation),
    /// The checkpoint has no part of a shard: it was formatted with fewer.
    #[error("the checkpoint after slot {slot} has no part of shard {shard}")]
    NoPart {
        /// The checkpoint's slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
    },
    /// A shard's part is not what its head says.
    #[error(
        "shard {shard} cannot be taken up from the checkpoint after slot {slot}: {error}. Copy the data directory \
         away, then start the program version that wrote it or restore a backup"
    )]
    Restore {
        /// The checkpoint's slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
        /// What is wrong.
        error: RestoreError,
    },
}
