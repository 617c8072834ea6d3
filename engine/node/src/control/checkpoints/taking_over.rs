//! When a peer's checkpoint is taken over, from whom, and what comes of it.

use crate::control::superblock::Change;
use crate::messages::{PartFailure, Resumption};
use alloc::format;

use assize_wal::Quarantine;
use assize_wire::canary::{self, Canary};
use assize_wire::peer::CheckpointOffer;
use assize_wire::{ReplicaId, Slot};

use super::{Coordinator, Gathering, Stage};

impl Coordinator {
    /// Every part of a peer's checkpoint is here. C7: it is the one that was reported only if its digest, from the
    /// bytes at rest here, is.
    pub(super) fn fetched(
        &mut self,
        gathering: Gathering,
        offer: CheckpointOffer,
        from: ReplicaId,
        now_ns: u64,
    ) {
        let wrong = || {
            let (came, offered) = (gathering.digest(), offer.digest);
            let reason = format!("what came has digest {came}, and {offered} was offered");
            (came != offered).then_some(PartFailure { reason, sent_wrong: true, no_space: false })
        };
        if let Some(failed) = gathering.failed.clone().or_else(wrong) {
            self.not_taken_over(gathering.slot, from, failed, now_ns);
            return;
        }
        // P7: whatever leads under this ballot or a higher one has no other value at the slot.
        self.activate(gathering, offer.digest, Some(offer.ballot));
    }

    /// A peer has not given a record of what is taken over from it. True at the second refusal of that checkpoint:
    /// the first mostly means that the peer is about to offer a newer one.
    pub(crate) fn handle_part_gone(&mut self, peer: ReplicaId, slot: Slot, now_ns: u64) -> bool {
        let Stage::Fetching { gathering, from, again_at, sender, refusals, .. } = &mut self.stage else {
            return false;
        };
        if (*from, gathering.slot) != (peer, slot) {
            return false;
        }
        self.offers.refused = Some(peer);
        // It says what it has instead when that is active; not at once again and again.
        *again_at = (*again_at).min(now_ns + FETCH_AGAIN_NS / 8);
        if *sender != Sender::Sends {
            return false;
        }
        *sender = Sender::HasRefused;
        *refusals += 1;
        *refusals == 2
    }

    /// Whether a peer's checkpoint must be taken over, or be taken from another peer.
    pub(super) fn look_at_offers(&mut self, now_ns: u64) {
        let stranded = match &self.stage {
            _ if self.start_over => None,
            Stage::Fetching { again_at, .. } if now_ns < *again_at => None,
            Stage::None
                if self.rebuilds && self.offers.put_off_until().is_some_and(|until| now_ns < until) =>
            {
                None
            }
            Stage::None | Stage::Fetching { .. } if self.rebuilds => {
                self.offers.best().filter(|(_, offer)| self.may_rebuild_from(offer))
            }
            Stage::Fetching { .. } => self.offers.best(),
            Stage::None | Stage::Gathered { .. } | Stage::Taken(_) if !self.ended => {
                self.offers.stranded(now_ns)
            }
            _ => None,
        };
        let Some((peer, found)) = stranded else { return };
        if self.is_frozen {
            self.changes.push_back(Change::Quarantine(Quarantine::REBUILD));
            (self.ended, self.start_over) = (true, true);
            return;
        }
        let next = now_ns + FETCH_AGAIN_NS;
        self.give_way();
        match &mut self.stage {
            // E1: the sender keeps what it sends. A copy that takes longer than two checkpoints would else never end.
            Stage::Fetching { offer, again_at, sender: Sender::Sends, .. }
                if offer.slot == found.slot || !canary::armed(Canary::CopyReplaced) =>
            {
                *again_at = next;
                return;
            }
            // The rest comes from whoever has the same.
            Stage::Fetching { offer, from, again_at, sender, .. } if offer.digest == found.digest => {
                let is_same_sender = *from == peer && *sender == Sender::HasRefused;
                let resumes =
                    if is_same_sender { Resumption::AtRefusal } else { Resumption::AfterWholeParts };
                (*from, *again_at, *sender) = (peer, next, Sender::Sends);
                self.take_over = Some(TakeOver { from: peer, offer: found, resumes });
                return;
            }
            Stage::Fetching { offer, again_at, .. } if offer.slot >= found.slot => {
                *again_at = next;
                return;
            }
            stage => {
                let CheckpointOffer { slot, time, manifest, ballot, .. } = found;
                let gathering = Gathering::new(slot, time, manifest, ballot);
                *stage = Stage::Fetching {
                    gathering,
                    offer: found,
                    from: peer,
                    again_at: next,
                    sender: Sender::Sends,
                    refusals: 0,
                };
            }
        }
        self.has_fetched = true;
        self.take_over = Some(TakeOver { from: peer, offer: found, resumes: Resumption::Anew });
    }

    /// Whether to ask the leader for a checkpoint now: this replica is to be rebuilt, and no peer has a useful one.
    /// A quiet cluster would take none for long. It asks less and less often, since a checkpoint may take a while.
    pub(crate) fn poll_need(&mut self, now_ns: u64) -> bool {
        let lacks = self.rebuilds && matches!(self.stage, Stage::None) && !self.start_over;
        if !lacks || self.offers.best().is_some_and(|(_, offer)| self.may_rebuild_from(&offer)) {
            return false;
        }
        let (at, pause) = self.need.get_or_insert((now_ns + NEED_TOLD_AFTER_NS, NEED_TOLD_AFTER_NS));
        let is_due = now_ns >= *at;
        if is_due {
            *pause = (*pause * 4).min(NEED_TOLD_EVERY_NS);
            *at = now_ns + *pause;
        }
        is_due
    }

    /// E9: a peer offers only what `copies` replicas have reported (C7), so one peer is enough. This replica's log must
    /// reach back to it, so that what was accepted here goes on from there (R3).
    pub(super) fn may_rebuild_from(&self, offer: &CheckpointOffer) -> bool {
        offer.slot >= self.active_slot()
    }

    /// What the cores are to take over, and from whom.
    pub(crate) fn poll_take_over(&mut self) -> Option<TakeOver> {
        self.take_over.take()
    }
}

/// What is to be taken over.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TakeOver {
    /// From whom.
    pub(crate) from: ReplicaId,
    pub(crate) offer: CheckpointOffer,
    pub(crate) resumes: Resumption,
}

/// How it stands with the peer from which a checkpoint is taken over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sender {
    Sends,
    /// It has not given a record. It still numbers its records as it did.
    HasRefused,
    /// It may have started again since, and cut its records otherwise.
    WasAway,
}

/// Whether there is another peer to take a checkpoint from, or a newer one, is looked at this often, in nanoseconds.
const FETCH_AGAIN_NS: u64 = 2_000_000_000;

/// Peers say what they have within this time.
const NEED_TOLD_AFTER_NS: u64 = 1_000_000_000;
const NEED_TOLD_EVERY_NS: u64 = 120_000_000_000;
