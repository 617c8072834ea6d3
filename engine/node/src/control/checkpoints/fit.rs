//! Whether a checkpoint would fit, here and at the peers, and how much of the log is kept beside it. What the cores do
//! for it is in `checkpoint/reservation.rs`.
//!
//! A slot that is formed for a flag alone takes of the log's reserve. On a disk that is full each such checkpoint
//! fails, and after some dozens of them no slot can be formed any more, however much space there is by then. So none is
//! formed
//! * until every core has what the next checkpoint takes, if the last one did not fit here;
//! * for a while that doubles each time, if too few peers could take theirs. One that has space again says so.

use alloc::collections::{BTreeMap, VecDeque};

use assize_wire::{ReplicaId, ReplicaSet, Slot};

use super::{Coordinator, Stage};
use crate::limits::SHORT_OF_ROOM_NS;
use crate::messages::SpaceFound;

/// What is known of space for checkpoints.
#[derive(Debug)]
pub(super) struct SpaceForAll {
    cores: usize,
    /// Cores that did not say yet that the next checkpoint would fit, after one that did not.
    lacking: usize,
    /// Checkpoints in a row that too few replicas reported, and until when none is taken for want of room.
    unreported: u32,
    put_off_until: u64,
    now: u64,
    /// The log above this slot is kept.
    log_from: Slot,
    /// Of peers that are away, or behind since, from where on they may need the log.
    away: BTreeMap<ReplicaId, Slot>,
    /// What the cores are to be told: the slot, whether there is space, and from where on the log is kept.
    answers: VecDeque<(Slot, bool, Slot)>,
}

impl SpaceForAll {
    pub(super) fn new(cores: usize, log_from: Slot) -> SpaceForAll {
        SpaceForAll {
            cores,
            lacking: 0,
            unreported: 0,
            put_off_until: 0,
            now: 0,
            log_from,
            away: BTreeMap::new(),
            answers: VecDeque::new(),
        }
    }

    /// Whether nothing says that the next checkpoint would come to nothing.
    pub(super) fn may_fit(&self) -> bool {
        self.lacking == 0 && self.now >= self.put_off_until
    }

    pub(super) fn handle_time(&mut self, now: u64) {
        self.now = now;
    }

    /// Too few replicas reported a checkpoint.
    pub(super) fn put_off(&mut self) {
        self.put_off_until = self.now + (SHORT_OF_ROOM_NS << self.unreported.min(PUT_OFF_DOUBLED_MAX));
        self.unreported += 1;
    }

    /// A peer is there again, or has space: it may report the next one.
    pub(super) fn handle_peer(&mut self) {
        (self.unreported, self.put_off_until) = (0, 0);
    }

    /// A peer is not heard any more. The log that is kept reaches back to what it has, as a rule.
    pub(super) fn handle_away(&mut self, peer: ReplicaId) {
        self.away.entry(peer).or_insert(self.log_from);
    }

    /// E4: a peer copies a checkpoint or replays, and needs the log above its own.
    pub(super) fn handle_behind(&mut self, peer: ReplicaId, its_checkpoint: Option<Slot>) {
        self.away.insert(peer, its_checkpoint.unwrap_or_default().max(self.log_from));
    }

    /// It takes the checkpoints again that are taken here.
    pub(super) fn forget_away(&mut self, peer: ReplicaId) {
        self.away.remove(&peer);
    }

    /// Only these can come back.
    pub(super) fn keep_away(&mut self, members: ReplicaSet) {
        self.away.retain(|peer, _| members.has(*peer));
    }

    /// A checkpoint is active, and the log above this slot is kept.
    pub(super) fn handle_active(&mut self, log_from: Slot) {
        self.log_from = log_from;
        self.handle_peer();
    }

    /// From where on the log is kept beside a checkpoint after this slot. With little room for nobody: a peer that is
    /// gone for ever must not fill the log, and one that comes back takes the checkpoint over.
    ///
    /// It is also kept above the checkpoints that are `offered` (G39). Such a peer may have fallen silent just now, and
    /// several checkpoints may pass before its link counts as lost.
    fn keep(&mut self, slot: Slot, roomy: bool, offered: impl Iterator<Item = Slot>) -> Slot {
        if !roomy {
            self.away.clear();
            return slot;
        }
        let offered = offered.map(|checkpoint| checkpoint.max(self.log_from));
        self.away.values().copied().chain(offered).fold(slot, Slot::min)
    }
}

impl Coordinator {
    /// At a start: the log has every slot above this one (E21).
    pub(crate) fn handle_kept_log(&mut self, above: Slot) {
        self.space.log_from = above;
    }

    /// A core says whether it has the space for its part. True if all have it again after a checkpoint that did not
    /// fit: then another one is wanted.
    pub(crate) fn handle_space(&mut self, found: SpaceFound) -> bool {
        let SpaceFound { slot, has, roomy } = found;
        let Some(slot) = slot else {
            let is_last = self.space.lacking == 1;
            self.space.lacking = self.space.lacking.saturating_sub(1);
            self.short_of_room |= is_last;
            return is_last;
        };
        let Stage::Taken(gathering) = &mut self.stage else { return false };
        if gathering.slot != slot {
            return false;
        }
        gathering.told_space += 1;
        gathering.has_space &= has;
        gathering.roomy &= roomy;
        if gathering.told_space == self.space.cores {
            let has = gathering.has_space;
            gathering.log_from = self.space.keep(slot, gathering.roomy, self.offers.slots());
            self.space.lacking = if has { 0 } else { self.space.cores };
            self.space.answers.push_back((slot, has, gathering.log_from));
        }
        false
    }

    /// Whether nothing says that the next checkpoint would not fit here.
    pub(crate) fn has_space(&self) -> bool {
        self.space.lacking == 0
    }

    /// A peer has no room for more events, and space for a checkpoint.
    pub(crate) fn handle_peer_short_of_room(&mut self) {
        self.short_of_room = true;
        self.space.handle_peer();
    }

    /// A peer cannot report the checkpoint after this slot. Where too few are left that can, what this replica would
    /// write of it would only take space from the next one.
    pub(super) fn give_up_alone(&mut self, slot: Slot) {
        let Stage::Taken(gathering) = &self.stage else { return };
        if gathering.slot == slot && !self.reports.may_agree(slot, self.connected.iter().copied()) {
            self.space.put_off();
            self.space.answers.push_back((slot, false, slot));
        }
    }

    /// What the cores are to be told of the checkpoint that they take.
    pub(crate) fn poll_space(&mut self) -> Option<(Slot, bool, Slot)> {
        self.space.answers.pop_front()
    }
}

/// The pause is doubled so often at most: ten minutes.
const PUT_OFF_DOUBLED_MAX: u32 = 7;
