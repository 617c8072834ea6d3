//! Records of the log of stripes that are read back, and what for.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use assize_wal::{BlockBuffer, OperationId, ReadFault, RecordLocation};
use assize_wire::canary::{self, Canary};
use assize_wire::{ReplicaId, ShardId, Slot, StripeId};

use super::Storage;

/// Records that are being read.
#[derive(Debug, Default)]
pub(super) struct Reading(BTreeMap<OperationId, ReadFor>);

/// Why a record is read back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadFor {
    /// To run a stripe.
    Run(Slot, ShardId),
    /// To send a stripe to a peer that lacks it.
    Peer(ReplicaId, StripeId),
    /// To send a manifest to a peer that lacks it.
    Fetch(ReplicaId, Slot),
}

impl<T: Copy> Storage<T> {
    /// Reads a record of the log of stripes.
    pub(crate) fn read_back(&mut self, location: RecordLocation, what: ReadFor) {
        let read = self.log.read(location);
        self.reading.0.insert(read, what);
    }

    /// Whether something is read back for this already.
    pub(crate) fn is_reading(&self, what: ReadFor) -> bool {
        self.reading.0.values().any(|reading| *reading == what)
    }

    /// The next record that was read back, or what is wrong with it.
    pub(crate) fn poll_read_back(&mut self) -> Option<(ReadFor, Result<BlockBuffer, ReadFault>)> {
        let (id, read) = self.log.poll_read()?;
        let Some(what) = self.reading.0.remove(&id) else { panic!("{id:?} was read for nobody") };
        let shard: Option<ShardId> = match what {
            ReadFor::Run(_, shard) | ReadFor::Peer(_, StripeId { shard, .. }) => Some(shard),
            ReadFor::Fetch(..) => None,
        };
        Some((what, read.map(|record| record.into_part(shard))))
    }

    /// A chosen slot names this stripe. Returns its bytes; none if they were `brought`, or are read back first.
    pub(crate) fn name_stripe(
        &mut self,
        mut id: StripeId,
        slot: Slot,
        brought: bool,
    ) -> Option<Arc<BlockBuffer>> {
        if canary::armed(Canary::StripeByPosition) {
            id = self.stripes.any_unnamed(id.shard).unwrap_or(id);
        }
        let stripe = self.stripes.handle_chosen(id, slot);
        if let Some(location) = stripe.location
            && location.log == self.log.identity().log
        {
            self.retention.note_slot(location.segment, slot);
        }
        match (&stripe.buffer, stripe.location) {
            _ if brought => None,
            (Some(buffer), _) => Some(Arc::clone(buffer)),
            (None, Some(location)) => {
                self.read_back(location, ReadFor::Run(slot, id.shard));
                None
            }
            (None, None) => panic!("slot {slot} is chosen and stripe {id:?} is not durable here (P2)"),
        }
    }
}
