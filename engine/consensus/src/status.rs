//! What a Docket says of itself.

use assize_wire::peer::Unfit;
use assize_wire::{Ballot, ReplicaId, ReplicaSet, Slot};

use crate::chain::LogTip;
use crate::docket::{Docket, Readiness, Role, State};
use crate::watermarks::Watermarks;

impl Docket {
    /// What this replica does at present.
    #[must_use]
    pub fn role(&self) -> Role {
        match self.state {
            State::Following => Role::Follower,
            State::PreVoting { .. } | State::Preparing(_) => Role::Candidate,
            State::Leading(_) => Role::Leader,
        }
    }

    /// The ballot under which this replica leads, or [`Ballot::NONE`].
    #[must_use]
    pub fn ballot(&self) -> Ballot {
        // While it leads, nothing higher was promised: it steps down before it promises.
        if matches!(self.state, State::Leading(_)) { self.promised } else { Ballot::NONE }
    }

    /// The ballot that it goes by.
    #[must_use]
    pub fn promised(&self) -> Ballot {
        self.promised
    }

    /// Who leads, as far as it is heard.
    #[must_use]
    pub fn leader(&self) -> Option<ReplicaId> {
        self.leader
    }

    /// The replicas whose disks messages reach.
    #[must_use]
    pub fn connected(&self) -> ReplicaSet {
        self.connected
    }

    /// Where the log stands: on a leader the last slot it proposed.
    #[must_use]
    pub fn tip(&self) -> LogTip {
        if matches!(self.state, State::Leading(_)) { self.intake_tip() } else { self.chain.tip() }
    }

    /// How far this replica is.
    #[must_use]
    pub fn watermarks(&self) -> Watermarks {
        Watermarks {
            formed: self.tip().slot,
            accepted: self.accepted,
            chosen: self.chosen,
            published: self.published,
        }
    }

    /// Whether this slot, which is not published yet, is chosen and asks for a checkpoint.
    #[must_use]
    pub fn is_chosen_with_flag(&self, slot: Slot) -> bool {
        slot <= self.chosen && self.chain.get(slot).is_some_and(|held| held.ordered.manifest.checkpoint)
    }

    /// Whether nothing is under way here: no offer waits, nothing is being written, everything chosen is published.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        !self.is_outstanding()
    }

    /// Whether something is under way that ought to move (P9): an own offer, a record that is being written, a slot
    /// that is not chosen or not published.
    #[must_use]
    pub fn is_outstanding(&self) -> bool {
        self.is_ordering() || self.published < self.chosen
    }

    /// The same without evaluation.
    pub(crate) fn is_ordering(&self) -> bool {
        !self.writing.is_empty()
            || !self.intake.is_empty()
            || !self.offers.is_empty()
            || self.chosen < self.written
    }

    /// Whether this replica has published what a leader that was elected or joined since the start knew chosen: only
    /// then its watermarks, and reads from it, mean anything (R2).
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.readiness == Readiness::Ready
    }

    /// Why this replica would be of no use as a voter now, as far as its log tells (M11).
    #[must_use]
    pub fn unfit(&self) -> Option<Unfit> {
        let causes = [
            (self.quarantined, Unfit::Quarantined),
            (self.is_damaged(), Unfit::Damaged),
            (!self.reports(), Unfit::Rejoins),
            (self.short_of_room || (self.accept_budget == 0 && !self.budget_to_come), Unfit::Ailing),
            (!self.is_ready() || !self.has_log_through_list() || self.is_far_behind(), Unfit::Behind),
        ];
        causes.into_iter().find_map(|(holds, unfit)| holds.then_some(unfit))
    }

    /// Whether something that was accepted here once, or may have been, can still not be read: until it is repaired the
    /// promises of this replica do not count there, or only where all count (P5), and one more log that loses the same
    /// slots may stop the cluster.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        !self.damaged.is_empty() || !self.doubtful.is_empty()
    }
}
