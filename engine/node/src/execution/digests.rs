//! Copies between the same shards of all replicas: digests out as stripes run, digests in for the Clerk, and questions
//! for those that did not come (C4).

use alloc::vec::Vec;

use assize_shards::CopyFate;
use assize_wire::peer::ShardMessage;
use assize_wire::{ByReplica, Hash, ReplicaId, ShardId, Slot};

use super::Execution;
use super::old_digests::Question;
use crate::limits::COPIES_ASK_NS;
use crate::messages::ToControl;
use crate::notices::Notice;
use crate::outbox::{Outbox, To};
use crate::standing::Standing;
use crate::storage::OutcomeStream;

/// When a shard's oldest stripe that has run and is not published was last asked about.
#[derive(Clone, Debug, Default)]
pub(crate) struct CopiesAsked {
    slot: Slot,
    /// Since when that slot waits, and when to ask.
    since: u64,
    due: u64,
    alarmed: bool,
    gone_told: bool,
    /// By replica: it keeps no digests of slots below this one.
    gone: ByReplica<Slot>,
    /// By replica: the last slot for which it was told, unasked, what was published, since it connected.
    ///
    /// 1. A replica that is far behind sends its digest of slot 5 and is told what was published. 2. When that comes
    ///    it is itself far beyond slot 5. Were it to tell in return what it published, neither would ever stop.
    told: ByReplica<Slot>,
}

impl Execution {
    /// Sends what a shard's stripes came to, to the same shard of every peer.
    pub(super) fn send_copies(&mut self, seat: usize, out: &mut Outbox) {
        let mut copies = Vec::new();
        while let Some((slot, digest)) = self.shards[seat].poll_copy() {
            // The time that this core knows is that from before it ran.
            self.just_ran.push((seat, slot));
            copies.push((slot, digest));
        }
        if !copies.is_empty() {
            // Who does not get it now asks for it.
            out.say_shard(To::All, self.shards[seat].id(), ShardMessage::Copies(copies));
        }
    }

    /// A peer is connected, perhaps since it has started anew: it may have to be told everything again.
    pub(crate) fn handle_connected(&mut self, peer: ReplicaId, shard: ShardId, failure_domain: u64) {
        let seat = self.seat_of(shard);
        self.shards[seat].handle_failure_domain(peer, failure_domain);
        let asked = &mut self.copies_asked[seat];
        asked.told[peer] = Slot::ZERO;
        asked.gone[peer] = Slot::ZERO;
    }

    /// Copies of a peer.
    pub(crate) fn take_copies<T: Copy>(
        &mut self,
        from: ReplicaId,
        shard: ShardId,
        copies: &[(Slot, Hash)],
        outcomes: &mut OutcomeStream<T>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        if at.quarantine.is_some() {
            return;
        }
        let seat = self.seat_of(shard);
        for (slot, digest) in copies {
            if self.shards[seat].handle_copy(from, *slot, *digest) == CopyFate::Late {
                // Who is far behind is told at once; whoever is only a little late has it from its other peers.
                let far = slot.0 + self.window <= self.shards[seat].clerk().published().0;
                let told = &mut self.copies_asked[seat].told[from];
                let tell = far && *slot > *told;
                if tell {
                    *told = *slot;
                }
                self.old_digests[seat].ask(from, *slot, Question { found: Some(*digest), tell });
            }
        }
        self.old_digests[seat].answer(&mut self.shards[seat], outcomes, at, out);
    }

    /// A peer lacks copies of ours.
    pub(crate) fn take_copies_wanted<T: Copy>(
        &mut self,
        from: ReplicaId,
        shard: ShardId,
        (first, through): (Slot, Slot),
        outcomes: &mut OutcomeStream<T>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        // E19: a peer that lags needs them to reach the checkpoint from which this replica is to be rebuilt.
        if at.quarantine.is_some_and(|quarantine| !quarantine.is_of_disk()) {
            return;
        }
        let seat = self.seat_of(shard);
        let through = Slot(through.0.min(first.0 + COPIES_ANSWERED_MAX));
        let published = self.shards[seat].clerk().published();
        let mut copies: Vec<(Slot, Hash)> = Vec::new();
        for slot in (first.0..=through.0).map(Slot) {
            // A start that has met damage has published nothing, but an earlier one has.
            if slot <= published || at.quarantine.is_some() && outcomes.stores(shard, slot) {
                self.old_digests[seat].ask(from, slot, Question { found: None, tell: true });
            } else if let Some(digest) = self.shards[seat].clerk().own_digest(slot)
                && at.quarantine.is_none()
            {
                copies.push((slot, digest));
            }
        }
        if !copies.is_empty() {
            out.say_shard(To::One(from), shard, ShardMessage::Copies(copies));
        }
        self.old_digests[seat].answer(&mut self.shards[seat], outcomes, at, out);
    }

    /// A chunk of the outcome stream was read.
    pub(crate) fn take_old_digests<T: Copy>(
        &mut self,
        shard: ShardId,
        chunk: Vec<(Slot, Hash)>,
        outcomes: &mut OutcomeStream<T>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        let seat = self.seat_of(shard);
        self.old_digests[seat].handle_chunk(chunk);
        self.old_digests[seat].answer(&mut self.shards[seat], outcomes, at, out);
    }

    /// A peer has given up the digests of this shard's slots below `below`. If too few others have that of the oldest
    /// stripe that waits here, it waits in vain.
    pub(crate) fn take_copies_gone(
        &mut self,
        from: ReplicaId,
        shard: ShardId,
        below: Slot,
        at: &Standing,
        out: &mut Outbox,
    ) {
        if at.quarantine.is_some() {
            return;
        }
        let seat = self.seat_of(shard);
        let clerk = self.shards[seat].clerk();
        let asked = &mut self.copies_asked[seat];
        let gone = &mut asked.gone[from];
        *gone = below.max(*gone);
        let Some((slot, _)) = clerk.unpublished() else { return };
        let seen = clerk.seen(slot);
        // This replica's own copy is among those seen.
        let has = |voter: &ReplicaId| asked.gone[*voter] <= slot || seen.iter().any(|(who, _)| who == voter);
        let left = at.members.voters.iter().filter(has).count();
        if left < usize::from(at.members.copies) && !core::mem::replace(&mut asked.gone_told, true) {
            out.notify(Notice::CopiesGone { slot, shard });
            out.send_control(at, ToControl::CopiesGone);
        }
    }

    /// Asks for copies that have not come for a while, and says so when they do not come at all.
    pub(crate) fn ask_copies(&mut self, at: &Standing, out: &mut Outbox) {
        if at.quarantine.is_some() {
            return;
        }
        let now = at.now.monotonic_ns;
        for seat in 0..self.shards.len() {
            let shard = self.shards[seat].id();
            let asked = &mut self.copies_asked[seat];
            if asked.alarmed && self.shards[seat].clerk().published() >= asked.slot {
                asked.alarmed = false;
                out.notify(Notice::CopiesArrived { slot: asked.slot, shard });
            }
            let Some((slot, last)) = self.shards[seat].clerk().unpublished() else { continue };
            if asked.slot != slot {
                (asked.slot, asked.since, asked.due) = (slot, now, now + COPIES_ASK_NS);
                asked.gone_told = false;
            }
            if now < asked.due {
                continue;
            }
            asked.due = now + COPIES_ASK_NS;
            if !asked.alarmed && now >= asked.since + COPIES_ALARM_NS {
                asked.alarmed = true;
                let seen = self.shards[seat].clerk().seen(slot);
                out.notify(Notice::CopiesMissing { slot, shard, seen });
            }
            let message = ShardMessage::CopiesWanted { from: slot, through: last };
            out.say_shard(To::All, shard, message);
        }
    }

    /// When [`Execution::ask_copies`] has something to do.
    pub(crate) fn copies_due(&self, at: &Standing) -> Option<u64> {
        if at.members.is_alone() || at.quarantine.is_some() {
            return None;
        }
        let seats = self.shards.iter().zip(&self.copies_asked);
        if seats.clone().any(|(shard, asked)| asked.alarmed && shard.clerk().published() >= asked.slot) {
            return Some(at.now.monotonic_ns);
        }
        let waiting = seats.filter_map(|(shard, asked)| Some((shard.clerk().unpublished()?.0, asked)));
        waiting.map(|(slot, asked)| if asked.slot == slot { asked.due } else { at.now.monotonic_ns }).min()
    }
}

/// Copies that one question is answered with.
const COPIES_ANSWERED_MAX: u64 = 256;

/// A stripe that waits this long for copies is told to the operator, in nanoseconds.
const COPIES_ALARM_NS: u64 = 1_000_000_000;
