//! Chosen slots on their way to the shards: the bytes of their stripes are in memory, or are read back first.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_shards::StripeBytes;
use assize_wal::BlockBuffer;
use assize_wire::manifest::Ordered;
use assize_wire::stripe::Stripe;
use assize_wire::{Hash, ShardId, Slot, StripeId};

/// A stripe's bytes, in the buffer that was written to the log.
#[derive(Clone, Debug)]
pub struct StripePayload(pub Arc<BlockBuffer>);

impl AsRef<[u8]> for StripePayload {
    fn as_ref(&self) -> &[u8] {
        self.0.payload()
    }
}

/// Chosen slots that this core's shards were not given yet, in slot order.
///
/// Invariants: slots ascend without a gap; the shards get a slot only when all of its stripes here have their bytes,
/// and when the outcome stream has room for what they may come to.
#[derive(Default)]
pub(super) struct Pending {
    slots: VecDeque<PendingSlot>,
}

/// A slot that waits.
pub(crate) struct PendingSlot {
    pub(crate) ordered: Arc<Ordered>,
    /// A checkpoint is taken after it.
    pub(crate) checkpoint: bool,
    /// Of this core's shards, in their order.
    pub(crate) stripes: Vec<PendingStripe>,
}

/// A stripe that waits.
pub(crate) struct PendingStripe {
    pub(crate) shard: ShardId,
    pub(crate) events: u32,
    /// None while they are read back.
    pub(crate) bytes: Option<StripeBytes>,
    /// The digest published before a restart, to be compared (C4).
    pub(crate) expected: Option<Hash>,
}

impl PendingStripe {
    /// The bytes that say who submitted its events (S7). A stripe that is none has no outcomes to put them beside.
    pub(super) fn names_bytes(&self) -> usize {
        let stripe = self.bytes.as_ref().and_then(|bytes| Stripe::parse((**bytes).as_ref()).ok());
        stripe.map_or(0, |stripe| stripe.submitters.len())
    }
}

impl Pending {
    /// A slot is chosen.
    pub(super) fn push(&mut self, slot: PendingSlot) {
        self.slots.push_back(slot);
    }

    /// The next slot.
    pub(super) fn first(&self) -> Option<&PendingSlot> {
        self.slots.front()
    }

    /// The next slot: the shards are being given it.
    pub(super) fn take_first(&mut self) -> Option<PendingSlot> {
        self.slots.pop_front()
    }

    /// Whether nothing waits here.
    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Nothing of what waits here is run any more.
    pub(super) fn give_up(&mut self) {
        self.slots.clear();
    }

    /// No checkpoint is taken after a slot that waits here: a peer's is taken over.
    pub(super) fn give_up_checkpoints(&mut self) {
        self.slots.iter_mut().for_each(|slot| slot.checkpoint = false);
    }

    /// The stripe that a waiting slot names of this shard.
    pub(super) fn named(&self, slot: Slot, shard: ShardId) -> Option<StripeId> {
        let pending = self.slots.iter().find(|pending| pending.ordered.manifest.slot == slot)?;
        pending.ordered.manifest.stripe_of(shard).map(|stripe| stripe.id)
    }

    /// A stripe's bytes were read back for the slot that waits for them.
    pub(super) fn bring(&mut self, slot: Slot, shard: ShardId, buffer: BlockBuffer) {
        let waiting = self.slots.iter_mut().filter(|pending| pending.ordered.manifest.slot == slot);
        let mut stripes = waiting.flat_map(|pending| &mut pending.stripes);
        if let Some(stripe) = stripes.find(|stripe| stripe.shard == shard) {
            stripe.bytes = Some(payload(Arc::new(buffer)));
        }
    }

    /// A stripe is durable here once more, after it had decayed: the slot that waits for its bytes gets them.
    pub(super) fn bring_repaired(&mut self, id: StripeId, buffer: &Arc<BlockBuffer>) {
        for pending in &mut self.slots {
            let named = pending.ordered.manifest.stripe_of(id.shard).is_some_and(|named| named.id == id);
            let waiting = pending.stripes.iter_mut().find(|stripe| stripe.shard == id.shard);
            if let Some(stripe) = waiting.filter(|stripe| named && stripe.bytes.is_none()) {
                stripe.bytes = Some(payload(Arc::clone(buffer)));
            }
        }
    }
}

impl PendingSlot {
    /// Whether the shards can be given it.
    pub(super) fn is_complete(&self) -> bool {
        self.stripes.iter().all(|stripe| stripe.bytes.is_some())
    }
}

/// A shard reads its stripe from the buffer that was written.
pub(crate) fn payload(buffer: Arc<BlockBuffer>) -> StripeBytes {
    Arc::new(StripePayload(buffer))
}
