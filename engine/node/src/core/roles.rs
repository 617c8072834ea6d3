//! What this replica is to others: it leads, follows, has other members, or is in doubt.

use assize_shards::Finding;
use assize_shards::disk::Damage;
use assize_wal::Quarantine;
use assize_wire::canary::{self, Canary};
use assize_wire::manifest::ChosenList;
use assize_wire::{Ballot, ShardId, StripeId};

use super::Core;
use crate::messages::ToControl;
use crate::notices::Notice;
use crate::output::Output;
use crate::quarantine::doubt;

impl Core {
    /// This replica leads, and has executed all that it inherited (R2): events are admitted.
    pub(super) fn lead(&mut self, ballot: Ballot) {
        self.standing.ballot = ballot;
        self.admission.lead(ballot);
        for (seat, shard) in self.execution.shards.iter().enumerate() {
            self.admission.note_shard(seat, shard);
        }
        if !self.standing.listening {
            self.standing.listening = true;
            self.out.tell(Output::Listen);
        }
        self.serve();
    }

    /// Says once that this core serves.
    pub(super) fn serve(&mut self) {
        if !core::mem::replace(&mut self.standing.told_serving, true) {
            self.out.tell(Output::Serving);
        }
    }

    /// It does not lead any more (P10). Slots held here still name some of the stripes that were sealed.
    pub(super) fn unlead(&mut self, named: &[StripeId]) {
        self.standing.ballot = Ballot::NONE;
        if canary::armed(Canary::StripesDroppedEarly) {
            let _gone = self.storage.stripes.release(Ballot::from_raw(u64::MAX));
        }
        self.storage.room.set_docket_open(false);
        self.admission.unlead(named, &self.standing, &mut self.out);
        self.execution.unlead(&self.standing, &mut self.out);
    }

    /// The replica goes by a newer list (M4).
    pub(super) fn take_list(&mut self, list: ChosenList) {
        let Core { standing: at, out, .. } = self;
        if list.parameters.ttl_ns < at.ttl_ns() {
            // Clients set deadlines, and prove that an event never took effect, by the TTL that they were told (V12).
            self.clients.drop_all();
        } else if list.summary().voters != at.members.voters {
            // A client learns the members when it connects, and must do so while one that it knows is still there.
            self.clients.close_all();
        }
        (at.members, at.list) = (list.summary(), Some(list.clone()));
        self.execution.shards.iter_mut().for_each(|shard| shard.handle_members(at.members));
        self.health.count_lanes(at);
        self.health.tell_lanes(at, out);
        if !at.members.is_alone() && !core::mem::replace(&mut at.listening, true) {
            out.tell(Output::Listen);
        }
        self.federation.handle_list(list, at.now.monotonic_ns);
    }

    /// Comparing the outcomes of a shard with others showed something, or comparing whole checkpoints.
    pub(super) fn take_finding(&mut self, finding: Finding, shard: Option<ShardId>) {
        if let Some(quarantine) = doubt(finding, shard, &mut self.out) {
            self.doubt(quarantine);
        }
    }

    /// The shards' chores. Damage that they meet ends a single replica, and quarantines any other (G19).
    pub(super) fn tend(&mut self) -> bool {
        let Core { standing: at, out, storage, execution, .. } = self;
        let any: bool = at.quarantine.is_none() && execution.tend(storage, at, out);
        let Some((shard, damage)) = execution.poll_damage().filter(|_| at.quarantine.is_none()) else {
            return any;
        };
        if at.is_sole_voter() {
            out.tell(Output::Damaged { shard, damage });
            return false;
        }
        out.notify(Notice::StateDamaged { shard, damage });
        let (slot, logic) = (execution.shard(shard).executed(), execution.shard(shard).logic());
        let quarantine = Quarantine::of_damage(slot, shard, logic.engine());
        self.doubt(if matches!(damage, Damage::Disk(_)) { quarantine.on_disk() } else { quarantine });
        true
    }

    /// This core found something: it stops at once, and the control core stops the others.
    pub(super) fn doubt(&mut self, quarantine: Quarantine) {
        if self.standing.quarantine.is_none() {
            self.enter_quarantine(quarantine);
            self.execution.tell_events(&quarantine, &mut self.out);
            self.out.send_control(&self.standing, ToControl::Doubt(quarantine));
        }
    }

    /// From now on this core executes, publishes and answers nothing.
    pub(super) fn enter_quarantine(&mut self, quarantine: Quarantine) {
        if self.standing.quarantine.is_some() {
            return;
        }
        self.standing.quarantine = Some(quarantine);
        self.standing.ballot = Ballot::NONE;
        self.storage.room.set_docket_open(false);
        // The same keys at the next leader get the agreed answer.
        self.clients.drop_all();
        self.admission.forget();
        self.execution.stop();
    }
}
