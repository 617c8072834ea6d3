//! Whether a replica that has begun to serve still can (R6). A load balancer goes by that.
//!
//! Each cause must last for [`Watch::patience_ns`](crate::health::Watch), many election timeouts, so an ordinary
//! election changes nothing.

use alloc::collections::BTreeMap;

use assize_consensus::{Heir, Role};
use assize_wire::peer::DocketMessage;
use assize_wire::{CoreId, ReplicaId, Slot};

use super::Control;
use crate::messages::CoreMessage;
use crate::notices::{Ailment, Notice};
use crate::outbox::Outbox;
use crate::standing::Standing;

/// Times are those of the core's watch.
#[derive(Default)]
pub(super) struct Readiness {
    of_cores: BTreeMap<CoreId, Ailment>,
    pub(super) bad_certificate: bool,
    /// When each peer last answered a heartbeat.
    answered: BTreeMap<ReplicaId, u64>,
    /// When it last followed a leader, or led a majority.
    led_at: u64,
    /// When it last was connected to a majority.
    connected_at: u64,
    /// When clocks last agreed.
    clocks_at: u64,
    /// The last slot that the leader has formed, as far as it has said.
    goal: Slot,
    /// A goal that it has not reached yet, and since when it is known.
    sample: (Slot, u64),
    /// At the last look something else was wrong, so `goal` may have been old.
    blind: bool,
    /// When it last tried to have another replica lead.
    handed_at: u64,
    told: Option<Ailment>,
}

impl Readiness {
    pub(super) fn handle_core(&mut self, core: CoreId, ailment: Option<Ailment>) {
        self.of_cores.remove(&core);
        self.of_cores.extend(ailment.map(|ailment| (core, ailment)));
    }

    /// Whether any other replica had better lead.
    pub(super) fn is_unfit(&self) -> bool {
        self.bad_certificate || !self.of_cores.is_empty()
    }
}

impl Control {
    /// What a peer's message says of the leader and its majority.
    pub(super) fn note_for_readiness(&mut self, from: ReplicaId, message: &DocketMessage, at: &Standing) {
        let promised = self.docket.promised();
        match message {
            DocketMessage::Heartbeat { ballot, formed, .. } if *ballot >= promised => {
                self.readiness.goal = *formed
            }
            DocketMessage::Accept { ballot, chosen, .. } if *ballot >= promised => {
                self.readiness.goal = self.readiness.goal.max(chosen.slot);
            }
            DocketMessage::HeartbeatAnswer { .. } => {
                self.readiness.answered.insert(from, at.watch.watched_ns);
            }
            _ => {}
        }
    }

    /// Tells the cores and the operator when the replica stops being ready, and when it is again.
    pub(super) fn watch_readiness(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let gave_way = self.give_way(at);
        let ailment = self.find_ailment(at).filter(|_| at.told_serving);
        let ailment = self
            .meetings
            .refused_by()
            .map(Ailment::OtherDisk)
            .or(ailment)
            .filter(|_| !self.doubted && !at.stopping);
        if core::mem::replace(&mut self.readiness.told, ailment) == ailment {
            return gave_way;
        }
        if !self.doubted && !at.stopping {
            out.notify(ailment.map_or(Notice::ReadyAgain, Notice::NotReady));
        }
        out.send_all(at, || CoreMessage::Ailing(ailment));
        true
    }

    /// A leader that is idle has nothing that could stand still (P9), so it would go on leading for ever.
    fn give_way(&mut self, at: &Standing) -> bool {
        let (now, patience, voters) =
            (at.watch.watched_ns, at.watch.patience_ns, self.docket.members().voters);
        if self.docket.role() != Role::Leader
            || (self.docket.connected() & voters).count() >= voters.count() / 2
        {
            self.readiness.connected_at = now;
        } else if now >= self.readiness.connected_at + patience / 3 {
            self.docket.handle_stalled();
            return true;
        }
        let due = self.readiness.is_unfit() && now >= self.readiness.handed_at + patience / 8;
        if due && voters.count() > 1 && self.docket.role() == Role::Leader {
            self.readiness.handed_at = now;
            return self.begin_hand_over(Heir::Anybody, None, at).is_ok();
        }
        false
    }

    fn find_ailment(&mut self, at: &Standing) -> Option<Ailment> {
        let Control { readiness: it, docket, .. } = self;
        let (watch, now, marks) = (&at.watch, at.watch.watched_ns, docket.watermarks());
        if docket.role() == Role::Leader {
            it.goal = marks.formed;
            let voters = docket.members().voters;
            let lately =
                it.answered.iter().filter(|(id, at)| voters.has(**id) && now < **at + watch.patience_ns / 8);
            if lately.count() >= voters.count() / 2 {
                it.led_at = now;
            }
        } else if docket.leader().is_some() {
            it.led_at = now;
        }
        if !self.clock_alarms.are_apart() {
            it.clocks_at = now;
        }
        let causes = [
            it.of_cores.values().min().copied(),
            it.bad_certificate.then_some(Ailment::Certificate),
            watch.is_over(it.clocks_at).then_some(Ailment::Clocks),
            watch.is_over(it.led_at).then_some(Ailment::NoLeader),
        ];
        let cause = causes.into_iter().flatten().min();
        if core::mem::replace(&mut it.blind, cause.is_some()) || cause.is_some() || !at.told_serving {
            it.sample = (it.goal, now);
        }
        if cause.is_some() {
            return cause;
        }
        // A later leader may have dropped the sampled slot.
        let (reached, since) = (marks.published >= it.sample.0.min(it.goal), it.sample.1);
        if !reached {
            return watch.is_over(since).then_some(Ailment::Behind).or(it.told);
        }
        it.sample = (it.goal, now);
        // It has caught up once it reaches a goal soon after it heard of it.
        it.told.filter(|_| now > since + watch.patience_ns / 8)
    }
}
