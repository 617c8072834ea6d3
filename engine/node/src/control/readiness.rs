//! Whether a replica that has begun to serve still can (R6). A load balancer goes by that.
//!
//! Each cause must last for [`Watch::patience_ns`](crate::health::Watch), many election timeouts, so an ordinary
//! election changes nothing.

use alloc::collections::BTreeMap;

use assize_consensus::{Docket, Role};
use assize_wire::peer::DocketMessage;
use assize_wire::{Ballot, CoreId, ReplicaId, Slot};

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

/// What the other parts of the control core have found.
#[derive(Clone, Copy)]
pub(super) struct Signs {
    pub(super) clocks_apart: bool,
    /// A voter that knows another disk of this replica (R8).
    pub(super) refused_by: Option<ReplicaId>,
    pub(super) quarantined: bool,
}

/// How a leader that cannot serve makes room for another one.
pub(super) enum GiveWay {
    Abdicate,
    HandOver,
}

impl Readiness {
    pub(super) fn handle_core(&mut self, core: CoreId, ailment: Option<Ailment>) {
        self.of_cores.remove(&core);
        self.of_cores.extend(ailment.map(|ailment| (core, ailment)));
    }

    /// The leader's last slot, as far as it has said.
    pub(super) fn formed(&self) -> Slot {
        self.goal
    }

    /// Whether any other replica had better lead. Logs fill everywhere at once.
    pub(super) fn is_unfit(&self) -> bool {
        self.bad_certificate || self.of_cores.values().any(|ailment| !matches!(ailment, Ailment::Full(_)))
    }

    /// E15: a replica that works on the slots under way is slow, and not behind.
    pub(super) fn handle_working(&mut self, docket: &Docket, at: &Standing) {
        if self.told.is_none()
            && self.goal.0 <= docket.watermarks().published.0 + assize_shards::limits::WINDOW_SLOTS_MAX
        {
            self.sample.1 = at.watch.watched_ns;
        }
    }

    /// What a peer's message says of the leader and its majority.
    pub(super) fn handle_message(
        &mut self,
        from: ReplicaId,
        message: &DocketMessage,
        promised: Ballot,
        at: &Standing,
    ) {
        match message {
            DocketMessage::Heartbeat { ballot, formed, .. } if *ballot >= promised => self.goal = *formed,
            DocketMessage::Accept { ballot, chosen, .. } if *ballot >= promised => {
                self.goal = self.goal.max(chosen.slot);
            }
            DocketMessage::HeartbeatAnswer { .. } => {
                self.answered.insert(from, at.watch.watched_ns);
            }
            _ => {}
        }
    }

    /// Tells the cores and the operator when the replica stops being ready, and when it is again.
    pub(super) fn step(&mut self, docket: &Docket, signs: Signs, at: &Standing, out: &mut Outbox) -> bool {
        let ailment = self.find_ailment(docket, signs.clocks_apart, at).filter(|_| at.told_serving);
        let ailment = signs
            .refused_by
            .map(Ailment::OtherDisk)
            .or(ailment)
            .filter(|_| !signs.quarantined && !at.stopping);
        if core::mem::replace(&mut self.told, ailment) == ailment {
            return false;
        }
        if !signs.quarantined && !at.stopping {
            out.notify(ailment.map_or(Notice::ReadyAgain, Notice::NotReady));
        }
        out.send_all(at, || CoreMessage::Ailing(ailment));
        true
    }

    /// A leader that is idle has nothing that could stand still (P9), so it would go on leading for ever.
    pub(super) fn poll_give_way(&mut self, docket: &Docket, at: &Standing) -> Option<GiveWay> {
        let (now, patience, voters) = (at.watch.watched_ns, at.watch.patience_ns, docket.members().voters);
        if docket.role() != Role::Leader || (docket.connected() & voters).count() >= voters.count() / 2 {
            self.connected_at = now;
        } else if now >= self.connected_at + patience / 3 {
            return Some(GiveWay::Abdicate);
        }
        let due = self.is_unfit() && now >= self.handed_at + patience / 8;
        if due && voters.count() > 1 && docket.role() == Role::Leader {
            self.handed_at = now;
            return Some(GiveWay::HandOver);
        }
        None
    }

    fn find_ailment(&mut self, docket: &Docket, clocks_apart: bool, at: &Standing) -> Option<Ailment> {
        let (watch, now, marks) = (&at.watch, at.watch.watched_ns, docket.watermarks());
        if docket.role() == Role::Leader {
            self.goal = marks.formed;
            let voters = docket.members().voters;
            let lately = self
                .answered
                .iter()
                .filter(|(id, at)| voters.has(**id) && now < **at + watch.patience_ns / 8);
            if lately.count() >= voters.count() / 2 {
                self.led_at = now;
            }
        } else if docket.leader().is_some() {
            self.led_at = now;
        }
        if !clocks_apart {
            self.clocks_at = now;
        }
        let causes = [
            self.of_cores.values().min().copied(),
            self.bad_certificate.then_some(Ailment::Certificate),
            watch.is_over(self.clocks_at).then_some(Ailment::Clocks),
            watch.is_over(self.led_at).then_some(Ailment::NoLeader),
        ];
        let cause = causes.into_iter().flatten().min();
        if core::mem::replace(&mut self.blind, cause.is_some()) || cause.is_some() || !at.told_serving {
            self.sample = (self.goal, now);
        }
        if cause.is_some() {
            return cause;
        }
        // A later leader may have dropped the sampled slot.
        let (reached, since) = (marks.published >= self.sample.0.min(self.goal), self.sample.1);
        if !reached {
            return watch.is_over(since).then_some(Ailment::Behind).or(self.told);
        }
        self.sample = (self.goal, now);
        // It has caught up once it reaches a goal soon after it heard of it.
        self.told.filter(|_| !watch.is_recent(since))
    }
}
