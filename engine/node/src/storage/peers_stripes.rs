//! Stripes between replicas: which of those that peers send are kept, which are asked for, and which are given.

use alloc::sync::Arc;

use assize_wal::{BlockBuffer, Entry, LogFull};
use assize_wire::peer::ShardMessage;
use assize_wire::stripe::Stripe;
use assize_wire::{Ballot, Hash, ReplicaId, ShardId, StripeId};

use super::{ReadFor, Storage};
use crate::limits::STRIPE_PUSH_NS;
use crate::messages::ToControl;
use crate::notices::PeerNotice;
use crate::outbox::{Outbox, To};
use crate::output::Output;
use crate::standing::Standing;

impl<T: Copy> Storage<T> {
    /// Writes a stripe that was sealed under this ballot.
    pub(crate) fn append_stripe(
        &mut self,
        id: StripeId,
        ballot: Ballot,
        buffer: BlockBuffer,
        now: u64,
    ) -> Result<(), LogFull> {
        self.log.append(Entry::Stripe(id), buffer)?;
        self.log_busy_since = Some(now);
        self.stripes.handle_appended(id, ballot);
        Ok(())
    }

    /// Whether what a peer sent is a stripe that is to be kept: which one, and under which ballot it was sealed.
    pub(crate) fn wants(
        &mut self,
        from: ReplicaId,
        shard: ShardId,
        buffer: &BlockBuffer,
        out: &mut Outbox,
    ) -> Option<(StripeId, Ballot)> {
        let ballot = match Stripe::parse(buffer.payload()) {
            Ok(stripe) if stripe.head.shard == shard => stripe.head.ballot,
            _ => {
                out.tell(Output::Peer(PeerNotice::BadStripe { peer: from, shard }));
                return None;
            }
        };
        let id = StripeId { shard, hash: Hash(assize_lanes::hash(buffer.payload())) };
        if self.stripes.is_too_late(ballot) {
            self.stripes.wanted.forget(id);
            return None;
        }
        let taken = self.stripes.wanted.contains(id) || self.stripes.takes_unasked(shard);
        (taken && !self.stripes.contains(id)).then_some((id, ballot))
    }

    /// A peer wants a stripe. Returns its bytes if it can be sent at once; else it is when they were read, or written.
    pub(crate) fn give(&mut self, to: ReplicaId, id: StripeId, out: &mut Outbox) -> Option<Arc<BlockBuffer>> {
        let Some(stripe) = self.stripes.get(id) else {
            out.say_shard(To::One(to), id.shard, ShardMessage::StripeMissing(id.hash));
            return None;
        };
        match (&stripe.buffer, stripe.location) {
            (Some(buffer), _) => return Some(Arc::clone(buffer)),
            // It asks again before it has come, if the disk is slow.
            (None, Some(_)) if self.is_reading(ReadFor::Peer(to, id)) => {}
            (None, Some(location)) => self.read_back(location, ReadFor::Peer(to, id)),
            (None, None) => self.stripes.send_when_durable(id, to),
        }
        None
    }

    /// The Docket lacks a stripe.
    pub(crate) fn want(
        &mut self,
        id: StripeId,
        bytes: u32,
        from: ReplicaId,
        at: &Standing,
        out: &mut Outbox,
    ) {
        match self.stripes.get(id) {
            None => self.stripes.wanted.want(id, bytes, from, at.now.monotonic_ns + STRIPE_PUSH_NS),
            Some(stripe) if stripe.location.is_some() => out.send_control(at, ToControl::StripeStored(id)),
            // It is being written, and told when it is durable.
            Some(_) => {}
        }
    }

    /// Asks peers for stripes that are due.
    pub(crate) fn ask_stripes(&mut self, at: &Standing, out: &mut Outbox) {
        let now = at.now.monotonic_ns;
        let due = self.stripes.wanted.next_due().is_some_and(|due| due <= now);
        if due && !self.room.takes_stripe(&self.log) {
            // What cannot be kept would be read and sent for nothing, again and again, and keep a peer's disk from
            // better.
            self.room.want();
            self.stripes.wanted.ask_later(now);
            return;
        }
        while due && let Some((id, from)) = self.stripes.wanted.poll(at.peers(), now) {
            out.say_shard(To::One(from), id.shard, ShardMessage::StripeWanted(id.hash));
        }
    }
}
