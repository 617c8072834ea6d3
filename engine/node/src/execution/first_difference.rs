//! Where replicas differ (C6): the one that finds itself outside tells the others the digest of each event of that
//! stripe; they answer with the first one that differs, and each names it to its operator.
//!
//! 1. Replica 2 is outside in slot 9. It sends the digests of the events of its stripe to the same shard of its peers.
//! 2. Replica 0, which still has what slot 9 came to, sends back the first event that differs, as it evaluated it.
//! 3. Replica 2 compares it with its own, says in what they differ, and sends its own back.
//! 4. Replica 0 does the same. It is not outside, so it sends nothing more.
//!
//! A peer that has published many stripes since does not have that one any more, and is silent: then there are only the
//! digests of the whole stripe.

use alloc::vec::Vec;

use assize_shards::Piece;
use assize_wal::{Quarantine, QuarantineKind};
use assize_wire::peer::ShardMessage;
use assize_wire::{Hash, ReplicaId, ShardId, Slot};

use super::Execution;
use crate::notices::{DivergenceReport, Notice, PeerNotice};
use crate::outbox::{Outbox, To};
use crate::output::Output;
use crate::standing::Standing;

impl Execution {
    /// This replica is outside: the peers are told what each event of that stripe came to here.
    pub(crate) fn tell_events(&self, quarantine: &Quarantine, out: &mut Outbox) {
        let (Some(shard), QuarantineKind::Outcomes) = (quarantine.shard, quarantine.kind) else { return };
        let (seat, slot) = (self.seat_of(shard), quarantine.slot);
        let Some(evaluated) = self.shards[seat].clerk().evaluated(slot) else { return };
        let message = ShardMessage::EventDigests { slot, digests: evaluated.digests() };
        out.say_shard(To::All, shard, message);
    }

    /// A peer that is outside tells what each event of a stripe came to there.
    pub(crate) fn take_event_digests(
        &self,
        from: ReplicaId,
        shard: ShardId,
        slot: Slot,
        digests: &[Hash],
        at: &Standing,
        out: &mut Outbox,
    ) {
        let seat = self.seat_of(shard);
        if at.quarantine.is_some() {
            return;
        }
        let Some(evaluated) = self.shards[seat].clerk().evaluated(slot) else { return };
        let own: Vec<&[u8]> = evaluated.pieces().collect();
        // Both have the same stripe, so one digest for each of its events.
        let differing = own.iter().zip(digests).position(|(piece, digest)| Hash::of(piece) != *digest);
        if let Some(index) = differing {
            let message =
                ShardMessage::EventDiffers { slot, index: index as u32, piece: own[index].to_vec() };
            out.say_shard(To::One(from), shard, message);
        }
    }

    /// The first event of a stripe that differs, as a peer evaluated it.
    pub(crate) fn take_event_differs(
        &self,
        from: ReplicaId,
        shard: ShardId,
        (slot, index): (Slot, u32),
        theirs: &[u8],
        at: &Standing,
        out: &mut Outbox,
    ) {
        let (seat, own) = (self.seat_of(shard), at.greeting.replica);
        let evaluated = self.shards[seat].clerk().evaluated(slot);
        let Some(ours) = evaluated.and_then(|evaluated| evaluated.pieces().nth(index as usize)) else {
            return;
        };
        let Ok((their_piece, [])) = Piece::parse(theirs) else {
            out.tell(Output::Peer(PeerNotice::BadEvent { peer: from, shard }));
            return;
        };
        let (our_piece, _) = Piece::parse(ours).expect("it was encoded here");
        let is_outside = at.quarantine.is_some();
        let (outside, compared_with) = if is_outside { (own, from) } else { (from, own) };
        let difference = match is_outside {
            true => their_piece.difference(&our_piece),
            false => our_piece.difference(&their_piece),
        };
        let message = ShardMessage::EventDiffers { slot, index, piece: ours.to_vec() };
        let core = at.id;
        if let Some(difference) = difference {
            let report = DivergenceReport { slot, shard, index, outside, compared_with, core, difference };
            out.notify(Notice::DivergenceReport(report));
        }
        if is_outside {
            out.say_shard(To::One(from), shard, message);
        }
    }
}
