//! Published stripes for readers who do not wait for the disk (L10).

use alloc::vec::Vec;

use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{ShardId, Slot};

/// All that a shard has published after one slot and through another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fresh {
    /// The shard.
    pub shard: ShardId,
    /// The one slot.
    pub after: Slot,
    /// The other.
    pub through: Slot,
    /// The slot of the last stripe.
    pub last: Slot,
    /// The stripes, as a chunk holds them; perhaps none.
    pub stripes: Vec<u8>,
}

impl Fresh {
    /// Nothing yet after a slot.
    pub(super) fn after(shard: ShardId, after: Slot) -> Fresh {
        Fresh { shard, after, through: after, last: after, stripes: Vec::new() }
    }

    pub(super) fn push(&mut self, stripe: &PublishedStripe<'_>) {
        stripe.encode(&mut self.stripes);
        (self.through, self.last) = (stripe.slot, stripe.slot);
    }

    /// Hands out what there is, if the shard has moved on. The next piece begins where this one ends.
    pub(super) fn take(&mut self, published: Slot) -> Option<Fresh> {
        self.through = self.through.max(published);
        let next = Fresh::after(self.shard, self.through);
        (self.through > self.after).then(|| core::mem::replace(self, next))
    }
}
