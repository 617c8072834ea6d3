//! Who votes: the newest list that this replica knows chosen (M2 to M9).
//!
//! The voters of one list decide the slot c that has the next, and the voters of that one decide all slots above c.
//! The two groups need not overlap.
//!
//! Why that is safe. Only ballots of the old list propose through c (M6), so that is plain multi-Paxos. If an old
//! ballot chose a slot above c, its majority had accepted its value at c (P4). That value is the list, and M3 forbade
//! the proposal. So only new ballots choose above c. They outrank what old ballots left there (M2), and such remains
//! do not chain to c.

use assize_wire::canary::{self, Canary};
use assize_wire::manifest::ChosenList;
use assize_wire::peer::{Chosen, DocketMessage};
use assize_wire::{Ballot, EngineVersion, Members, ReplicaId, Slot};

use crate::docket::{Docket, State};
use crate::effect::{Alarm, Effect};

impl Docket {
    /// What the newest list comes to.
    #[must_use]
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// The newest list, if the cluster has had a change.
    #[must_use]
    pub fn list(&self) -> Option<&ChosenList> {
        self.list.as_ref()
    }

    /// A replica tells of its newest list (M5). It need not be a member of the one here.
    pub fn handle_list(&mut self, from: ReplicaId, list: &ChosenList) {
        if canary::armed(Canary::AdoptedWhenExecuted) {
            return;
        }
        let told = list.ordered();
        match &self.list {
            Some(own) if own.number > list.number => return self.tell_list(from),
            Some(own) if own.number == list.number && own.ordered().hash != told.hash => {
                let (slot, held, told) = (told.manifest.slot, own.ordered().hash, told.hash);
                return self.effects.push_back(Effect::Alarm(Alarm::SplitLog { slot, held, told, from }));
            }
            Some(own) if own.number == list.number => return,
            _ => {}
        }
        // First, for adopting gives up what waits for its stripes and is not known chosen.
        self.learn(slot_of(list));
        self.adopt_list(list.clone(), from);
        self.advance();
    }

    /// The superblock is locked for this version ([`Effect::WriteLock`]).
    pub fn handle_lock_durable(&mut self, version: EngineVersion) {
        self.lock = self.lock.max(version);
        self.drain_intake();
        self.advance();
    }

    /// Whether older programs are locked out of what needs this version (V4). If not, that is asked for.
    pub fn is_locked_for(&mut self, version: EngineVersion) -> bool {
        if version > self.lock_written {
            self.lock_written = version;
            self.effects.push_back(Effect::WriteLock(version));
        }
        version <= self.lock
    }

    /// At a start: what the superblock's list says is chosen may not be here, and the log may show a newer one.
    pub(crate) fn take_up_list(&mut self) {
        if let Some(chosen) = self.list.as_ref().map(slot_of) {
            self.hear_chosen(self.config.replica, chosen, Ballot::opening(self.members.number));
        }
        self.adopt_chosen_list();
        if self.list.is_some() {
            self.advance();
        }
    }

    /// M4: goes by a list the moment that it is known chosen.
    pub(crate) fn adopt_chosen_list(&mut self) {
        let through = match () {
            () if canary::armed(Canary::AdoptedWhenExecuted) => self.published,
            () if canary::armed(Canary::AdoptedUnchosen) => self.accepted,
            () => self.known_tip().slot,
        };
        let mut newest = None;
        while self.searched < through {
            self.searched = self.searched.next();
            let held = self.chain.get(self.searched).map(|held| &held.ordered);
            let ordered = self.intake.get(self.searched).map(|pending| &pending.ordered).or(held);
            newest = ordered.and_then(ChosenList::of).or(newest);
        }
        let is_newer = |list: &ChosenList| list.number > self.members.number;
        if let Some(list) = newest.filter(is_newer) {
            self.adopt_list(list, self.config.replica);
        }
    }

    fn adopt_list(&mut self, list: ChosenList, from: ReplicaId) {
        let (own, members, chosen) = (self.config.replica, list.summary(), slot_of(&list));
        let opening = Ballot::opening(list.number);
        let heir = match &self.state {
            State::Leading(_) if members.voters.has(own) => Some(own),
            State::Leading(leading) => leading.furthest(members.voters & self.connected),
            _ => None,
        };
        self.adopt(opening);
        // Whoever had this replica's lease leads no more: its own count or a later leader's showed the list chosen.
        self.leases.end();
        (self.promise_written, self.lock_written) = (opening, self.lock_written.max(EngineVersion::OF_LISTS));
        (self.members, self.connected) = (members, self.connected & members.all);
        self.disks.adopt(own, &list);
        self.list = Some(list.clone());
        self.effects.push_back(Effect::Adopt(list));
        self.effects.push_back(Effect::ResetElectionTimer);
        self.connected.iter().for_each(|peer| self.tell_list(peer));
        // M7: nobody waits for a timeout.
        self.succeeds = heir == Some(own);
        if let Some(heir) = heir.filter(|heir| *heir != own) {
            self.send(heir, DocketMessage::Handover { ballot: opening });
        }
        self.fetch = self.fetch.filter(|fetch| self.connected.has(fetch.to));
        self.hear_chosen(from, chosen, opening);
        self.ask_to_be_told();
    }

    /// The leader that chose the list, or the voter that it named, stands as soon as it can (M7).
    pub(crate) fn succeed_when_able(&mut self) {
        if self.succeeds && self.may_begin_to_lead() && self.may_promise(Ballot::NONE) {
            self.start_preparing(Ballot::NONE);
        }
    }

    pub(crate) fn tell_list(&mut self, to: ReplicaId) {
        if let Some(list) = self.list.clone().filter(|_| !canary::armed(Canary::ListUntold)) {
            self.effects.push_back(Effect::SendList { to, list });
        }
    }

    /// Whether a message is to be taken. Whoever has the older list is helped to the newer one (M5).
    pub(crate) fn compare_lists(&mut self, from: ReplicaId, message: &DocketMessage) -> bool {
        let Some(number) = message.list() else { return true };
        if number < self.members.number {
            self.tell_list(from);
        } else if number > self.members.number && !matches!(message, DocketMessage::Refused { .. }) {
            // This shows the older number, and so brings the list.
            self.send(from, DocketMessage::Refused { ballot: Ballot::NONE, promised: self.promised });
        }
        number <= self.members.number
    }

    pub(crate) fn is_voter(&self) -> bool {
        self.members.voters.has(self.config.replica)
    }

    /// M6: only then may it propose anything, for the old voters have decided the slots through the list's.
    pub(crate) fn has_log_through_list(&self) -> bool {
        self.chosen >= self.list_slot() || canary::armed(Canary::StandsBelowList)
    }

    fn list_slot(&self) -> Slot {
        self.list.as_ref().map_or(Slot::ZERO, |list| slot_of(list).slot)
    }

    /// Whether the last slot that this leader has proposed is a list that is not chosen yet (M3).
    #[must_use]
    pub fn awaits_list(&self) -> bool {
        let slot = self.intake_tip().slot;
        let held = self.chain.get(slot).map(|held| &held.ordered);
        let last = self.intake.get(slot).map(|pending| &pending.ordered).or(held);
        last.and_then(|last| last.manifest.list()).is_some_and(|list| list.number > self.members.number)
    }
}

fn slot_of(list: &ChosenList) -> Chosen {
    Chosen { slot: list.ordered().manifest.slot, hash: list.ordered().hash }
}
