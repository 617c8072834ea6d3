//! What the control core tells the others: which slots are chosen, who leads, and how a checkpoint goes.

use alloc::sync::Arc;

use assize_consensus::RejoinStatus;
use assize_wire::canary::{self, Canary};
use assize_wire::manifest::Manifest;
use assize_wire::peer::{CheckpointOffer, CheckpointTold, Chosen, ControlMessage};
use assize_wire::{Ballot, ReplicaId, ShardId, Slot};

use super::Control;
use super::checkpoints::{Say, TakeOver};
use super::effects::log_bytes;
use super::replay::Brought;
use crate::limits::CHECKPOINT_AWAITED_NS;
use crate::messages::{CoreMessage, Resumption};
use crate::notices::{Notice, RejoinNotice};
use crate::outbox::{Outbox, To};
use crate::output::Output;
use crate::standing::{Now, Standing};

/// What was told last, so that only news is told.
pub(crate) struct Told {
    /// The slot up to which cores were told of choices.
    pub(super) chosen: Chosen,
    /// The last of those since this start that the archive needs without an event (Y18).
    pub(crate) switch: Option<Chosen>,
    /// The published slot, to the boot thread and to watchers.
    pub(super) published: Slot,
    /// That there is room for more slots.
    pub(super) open: bool,
    /// The ballot under which the cores admit events.
    pub(super) lead: Ballot,
    pub(super) leader: Option<ReplicaId>,
    /// That this replica stands where the cluster does (R2).
    pub(super) ready: bool,
    /// How far the clock that clients are told is ahead of this replica's own.
    pub(super) clock_ahead_ns: i64,
    /// When an operator heard that a peer's log does not reach back to what is missing here.
    pub(super) checkpoint_needed: Option<u64>,
    /// The last checkpoint for which a flagged slot has waited (E18).
    awaited: Slot,
    /// From this time on none waits for it any more.
    awaited_until: u64,
    /// How far this replica was in rejoining (R3).
    pub(crate) rejoin: Option<RejoinStatus>,
}

impl Told {
    /// At a start: all is chosen and published through `tip`.
    pub(super) fn through(tip: Chosen) -> Told {
        Told {
            chosen: tip,
            switch: None,
            published: tip.slot,
            open: false,
            lead: Ballot::NONE,
            leader: None,
            ready: false,
            clock_ahead_ns: 0,
            checkpoint_needed: None,
            awaited: Slot::ZERO,
            awaited_until: 0,
            rejoin: None,
        }
    }
}

impl Control {
    /// Tells whatever is new. True if there was anything.
    pub(crate) fn tell(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = self.leadership.step_hand_over(&mut self.docket, at, out);
        any |= self.switch.step(&self.docket, &mut self.logic, out);
        any |= self.tell_chosen_slots(at, out);
        self.publishing.step(self.docket.ballot(), self.logic.in_force(), at, out);
        any |= self.tell_published(out);
        any |= self.step_checkpoints(at, out);
        self.write_meetings(at);
        any |= self.tell_rejoin(out);
        any |= self.tell_clock(at, out);
        any | self.tell_leading(at, out)
    }

    /// Tells the cores how far the clock that clients are told is ahead of this replica's own, whenever that has
    /// changed by more than clocks may differ: as a rule never. A leader has no difference, and tells that exactly.
    /// Its clock gives slots their times, so the rest of an old difference would shorten every deadline.
    fn tell_clock(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let Now { wall_ns, monotonic_ns } = at.now;
        let ahead = self.clocks.ahead_ns(self.docket.leader(), wall_ns, monotonic_ns);
        let leeway_ns: u64 = if ahead == 0 { 0 } else { self.clocks.skew_ns() };
        let changed = ahead.abs_diff(self.told.clock_ahead_ns) > leeway_ns;
        if changed {
            self.told.clock_ahead_ns = ahead;
            out.send_all(at, || CoreMessage::ClockAhead(ahead));
        }
        changed
    }

    /// Every core learns every slot, in slot order: homes follow the order of claims by it.
    fn tell_chosen_slots(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        if self.doubted {
            return false;
        }
        let mut any = false;
        loop {
            let next = self.told.chosen.slot.next();
            if !self.replay.is_ready(next) || !self.logic.is_complete() || self.holds_back(next, at, out) {
                break;
            }
            let Some(ordered) = self.loading.poll_slot(self.logic.in_force(), || self.docket.poll_chosen())
            else {
                break;
            };
            assert_eq!(ordered.manifest.slot, next, "slots are told chosen in order");
            self.told.chosen = Chosen { slot: next, hash: ordered.hash };
            if crate::archive::is_switch(&ordered.manifest) {
                self.told.switch = Some(self.told.chosen);
            }
            let Manifest { time, checkpoint: flagged, .. } = ordered.manifest;
            let missing = self.logic.handle_chosen(&ordered.manifest);
            if self.replay.brings(next) {
                self.coordinator.handle_formed(next, log_bytes(&ordered.manifest), flagged);
            }
            let Brought { stripes, digests } = self.replay.take(next, ordered.hash);
            let (hash, mark) = (ordered.hash, self.marks.newest);
            let checkpoint = self.coordinator.handle_chosen(next, flagged, time, hash, mark.ballot);
            for core in at.layout.cores() {
                let of_core = |shard: &ShardId| at.layout.owner(*shard) == core;
                let stripes = stripes.iter().filter(|(shard, _)| of_core(shard)).cloned().collect();
                let digests = digests.iter().filter(|(shard, _)| of_core(shard)).copied().collect();
                let ordered = Arc::clone(&ordered);
                out.send(core, CoreMessage::Chosen { ordered, stripes, digests, checkpoint, mark });
            }
            if canary::armed(Canary::OlderListReplayed)
                && ordered.manifest.list().is_some_and(|it| it.member(self.own).is_none())
            {
                out.tell(Output::Removed);
            }
            self.publishing.handle_told(&ordered.manifest, at, out);
            if let Some(logic) = missing {
                out.tell(Output::LogicMissing { slot: next, logic });
            }
            any = true;
        }
        self.loading.step(self.docket.watermarks().published, out);
        while let Some(below) = self.next_release() {
            out.send_all(at, || CoreMessage::Release { below });
        }
        any
    }

    /// Whether this slot is flagged, and waits for the checkpoint before it (E18). The cores then hurry with that one.
    fn holds_back(&mut self, slot: Slot, at: &Standing, out: &mut Outbox) -> bool {
        let Some(awaited) = self.coordinator.awaited_by(slot) else { return false };
        if at.stopping || at.members.is_alone() || !self.docket.is_chosen_with_flag(slot) {
            return false;
        }
        let now: u64 = at.now.monotonic_ns;
        if self.told.awaited != awaited {
            self.told.awaited = awaited;
            self.told.awaited_until = now + CHECKPOINT_AWAITED_NS;
            out.send_all(at, || CoreMessage::CheckpointAwaited(awaited));
        }
        // This needs no deadline of its own, since heartbeats or election timeouts come more often.
        now < self.told.awaited_until
    }

    /// The next ballot below which stripes that no slot names may go.
    fn next_release(&mut self) -> Option<Ballot> {
        let told = self.told.chosen.slot;
        self.releases.pop_front_if(|(chosen, _)| *chosen <= told).map(|(_, below)| below)
    }

    fn tell_published(&mut self, out: &mut Outbox) -> bool {
        if self.doubted {
            // What the Docket counts as published was not.
            return false;
        }
        let published = self.docket.watermarks().published;
        let advanced = published > self.told.published;
        self.told.published = published;
        if advanced && !self.replay.is_over() {
            out.tell(Output::Replayed(published));
        }
        advanced | self.leadership.allow_reads(published, &mut self.docket, out)
    }

    /// Tells the operator when a rejoin begins, when a replica has told, and when it is over.
    fn tell_rejoin(&mut self, out: &mut Outbox) -> bool {
        let status = self.docket.rejoining();
        let told = |status: &Option<RejoinStatus>| status.as_ref().map(|status| status.told.clone());
        if told(&status) == told(&self.told.rejoin) {
            return false;
        }
        self.told.rejoin.clone_from(&status);
        // One that has lost its vote meanwhile waits for nothing, and has gained nothing.
        if status.is_some() || self.docket.members().voters.has(self.own) {
            out.notify(Notice::Rejoin(status.map_or(RejoinNotice::Ended, RejoinNotice::Waits)));
        }
        true
    }

    /// What comparing checkpoints wants said, and how they ended.
    fn step_checkpoints(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = false;
        self.coordinator.handle_leader(self.docket.leader().filter(|_| !at.members.voters.has(self.own)));
        self.coordinator.handle_time(self.docket.watermarks().published, at.now.monotonic_ns);
        self.guard_against_take_over(at, out);
        self.write_checkpoint();
        if self.docket.leader().is_some() && self.coordinator.poll_need(at.now.monotonic_ns) {
            self.ask_for_checkpoint(at, out);
        }
        if let Some(TakeOver { from, offer, resumes }) = self.coordinator.poll_take_over() {
            any = true;
            let CheckpointOffer { slot, time, .. } = offer;
            out.tell(Output::GiveUpOutcomes);
            if resumes != Resumption::AtRefusal {
                out.notify(Notice::TakingOver { from, slot });
            }
            out.send_all(at, || CoreMessage::TakeOver { from, slot, time, resumes });
        }
        while let Some((slot, has, log_from)) = self.coordinator.poll_space() {
            any = true;
            out.send_all(at, || CoreMessage::CheckpointSpace { slot, has, log_from });
        }
        while let Some(say) = self.coordinator.poll_say(self.superblock.latest().promised) {
            any = true;
            let (to, message) = match say {
                Say::Told(to, told) => {
                    if let (None, CheckpointTold { slot, digest: Some(digest), active }) = (to, told)
                        && active.is_none_or(|active| active.slot < slot)
                    {
                        out.notify(Notice::CheckpointReported { slot, digest });
                    }
                    (to.map_or(To::All, To::One), ControlMessage::Checkpoint(told))
                }
                Say::Wanted(to, slot) => (To::One(to), ControlMessage::CheckpointWanted(slot)),
            };
            out.say_control(to, message);
        }
        while let Some(end) = self.coordinator.poll_end() {
            out.tell_checkpoint(end);
        }
        any
    }

    /// Tells the cores who leads; and once this replica does and has executed all it inherited, to admit events (R2).
    fn tell_leading(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let (leader, ballot) = (self.docket.leader(), self.docket.ballot());
        let ready = self.docket.is_ready_to_serve() || canary::armed(Canary::ServeUnready);
        let leads = ballot != Ballot::NONE && ready;
        let mut any = false;
        if leader != self.told.leader {
            self.told.leader = leader;
            if !at.members.is_alone() {
                out.notify(Notice::LeaderChanged { leader, ballot: self.docket.promised() });
            }
            out.send_all(at, || CoreMessage::Leader(leader));
            any = true;
        }
        if self.doubted || !self.loading.is_done() || !self.logic.is_complete() {
            return any;
        }
        if leads && self.told.lead != ballot && !at.stopping {
            self.told.lead = ballot;
            out.send_all(at, || CoreMessage::Lead(ballot));
            any = true;
        }
        // A leader tells that it serves when it admits.
        let follows = leader.is_some_and(|leader| leader != at.greeting.replica);
        if self.told.ready || !follows {
            return any;
        }
        let published: Slot = self.docket.watermarks().published;
        if self.catching_up.poll_near(published, self.readiness.formed(), &at.watch) && self.docket.is_ready()
        {
            self.told.ready = true;
            out.send_all(at, || CoreMessage::Ready);
            any = true;
        }
        any
    }

    /// Tells every core when the room for accept records falls short, and when it is there again.
    pub(crate) fn tell_open(&mut self, open: bool, at: &Standing, out: &mut Outbox) -> bool {
        if at.ballot == Ballot::NONE || open == self.told.open {
            return false;
        }
        self.told.open = open;
        out.send_all(at, || CoreMessage::DocketOpen(open));
        true
    }
}
