//! Who has accepted what, and what is chosen by that.
//!
//! A leader counts all voters. Of three voters, the leader and one follower are a majority. So there the leader reports
//! its own accepts, and each follower counts them with its own (P14). It then evaluates a slot without waiting for the
//! leader's word, and its digest reaches the leader together with its accept.

use assize_wire::peer::DocketMessage;
use assize_wire::{Ballot, EngineVersion, ReplicaId, Slot};

use crate::docket::{Docket, State};
use crate::quorum::reached_by_majority;

impl Docket {
    /// The highest version of the engine that a peer's program speaks. An older program does not count.
    pub fn handle_peer_version(&mut self, peer: ReplicaId, highest: EngineVersion) {
        if highest.counts_accepts() {
            self.counting.insert(peer);
        } else {
            self.counting.remove(peer);
        }
    }

    pub(crate) fn take_accepted(&mut self, from: ReplicaId, ballot: Ballot, slot: Slot) {
        if ballot != self.promised {
            return;
        }
        let proposed = self.intake_tip().slot;
        if let State::Leading(leading) = &mut self.state {
            let peer = &mut leading.peers[from];
            peer.acked = peer.acked.max(slot.min(proposed));
        } else if from == ballot.replica() {
            self.leader_accepted = self.leader_accepted.max(slot);
        }
    }

    /// What a majority has accepted is chosen.
    pub(crate) fn count_accepted(&mut self) {
        let by_majority = match &self.state {
            State::Leading(leading) => {
                let own = self.config.replica;
                let accepted =
                    |voter| if voter == own { self.accepted } else { leading.peers[voter].acked }.0;
                Slot(reached_by_majority(self.members.voters, accepted))
            }
            _ if self.has_vote() && self.members.majority() == 2 => self.leader_accepted,
            _ => return,
        };
        // Not before it is accepted here, too: nothing is executed that is not durable on this replica.
        let chosen = by_majority.min(self.accepted);
        if chosen > self.fact {
            self.raise_fact(chosen);
        }
    }

    /// Tells those who count how far this replica has accepted.
    pub(crate) fn flush_report(&mut self) {
        if !self.reports() || !core::mem::take(&mut self.report_due) {
            return;
        }
        let leader = self.promised.replica();
        if leader == self.config.replica {
            self.report_to_followers();
        } else {
            // Whether it is heard or not: what it waits for may be just this.
            self.send(leader, DocketMessage::Accepted { ballot: self.promised, slot: self.accepted });
        }
    }

    /// The report takes the place of the heartbeat that would tell a follower of the choice.
    fn report_to_followers(&mut self) {
        // Leases rely on a leader being the first to know that a list is chosen.
        if self.members.majority() != 2 || self.awaits_list() {
            return;
        }
        for follower in (self.counting & self.connected & self.members.voters).iter() {
            let State::Leading(leading) = &mut self.state else { return };
            leading.peers[follower].note_told(self.accepted);
            self.send(follower, DocketMessage::Accepted { ballot: self.promised, slot: self.accepted });
        }
    }
}
