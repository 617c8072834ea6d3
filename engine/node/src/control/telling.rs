//! What the control core tells the others: which slots are chosen, who leads, and how a checkpoint goes.

use alloc::sync::Arc;

use assize_wire::Ballot;
use assize_wire::ShardId;
use assize_wire::canary::{self, Canary};
use assize_wire::manifest::Manifest;
use assize_wire::peer::{CheckpointOffer, CheckpointTold, Chosen, Lane, PeerMessage};

use super::Control;
use super::checkpoint_reports::Say;
use super::checkpoint_schedule::TakeOver;
use super::effects::log_bytes;
use super::replay::Brought;
use crate::messages::CoreMessage;
use crate::notices::Output;
use crate::outbox::{Outbox, To};
use crate::standing::{Now, Standing};

impl Control {
    /// Tells whatever is new. True if there was anything.
    pub(crate) fn tell(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = self.step_hand_over(at, out) | self.step_switch(out);
        any |= self.tell_chosen_slots(at, out);
        any |= self.tell_published(out);
        any |= self.step_checkpoints(at, out);
        self.write_meetings(at);
        any |= self.tell_rejoin(out);
        any |= self.tell_clock(at, out);
        any | self.tell_leading(at, out)
    }

    /// Tells the cores how far the clock that clients are told is ahead of this replica's own, whenever that has
    /// changed by more than clocks may differ: as a rule never.
    fn tell_clock(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let Now { wall_ns, monotonic_ns } = at.now;
        let ahead = self.clocks.ahead_ns(self.docket.leader(), wall_ns, monotonic_ns);
        let changed = ahead.abs_diff(self.told_clock_ahead_ns) > self.clocks.skew_ns();
        if changed {
            self.told_clock_ahead_ns = ahead;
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
            let next = self.told_chosen.slot.next();
            if !self.replay.is_ready(next) || !self.logic.is_complete() {
                break;
            }
            let Some(ordered) = self.docket.poll_chosen() else { break };
            assert_eq!(ordered.manifest.slot, next, "slots are told chosen in order");
            self.told_chosen = Chosen { slot: next, hash: ordered.hash };
            let Manifest { time, checkpoint: flagged, .. } = ordered.manifest;
            let missing = self.logic.handle_chosen(&ordered.manifest);
            if self.replay.brings(next) {
                self.coordinator.handle_formed(next, log_bytes(&ordered.manifest), flagged);
            }
            let Brought { stripes, digests } = self.replay.take(next, ordered.hash);
            let (hash, mark) = (ordered.hash, self.mark);
            let checkpoint = self.coordinator.handle_chosen(next, flagged, time, hash, mark.ballot);
            for core in at.layout.cores() {
                let of_core = |shard: &ShardId| at.layout.owner(*shard) == core;
                let stripes = stripes.iter().filter(|(shard, _)| of_core(shard)).cloned().collect();
                let digests = digests.iter().filter(|(shard, _)| of_core(shard)).copied().collect();
                let ordered = Arc::clone(&ordered);
                out.send(core, CoreMessage::Chosen { ordered, stripes, digests, checkpoint, mark });
            }
            if let Some(logic) = missing {
                out.tell(Output::LogicMissing { slot: next, logic });
            }
            any = true;
        }
        while let Some(below) = self.next_release() {
            out.send_all(at, || CoreMessage::Release { below });
        }
        any
    }

    /// The next ballot below which stripes that no slot names may go.
    fn next_release(&mut self) -> Option<Ballot> {
        let told = self.told_chosen.slot;
        self.releases.pop_front_if(|(chosen, _)| *chosen <= told).map(|(_, below)| below)
    }

    fn tell_published(&mut self, out: &mut Outbox) -> bool {
        if self.doubted {
            // What the Docket counts as published was not.
            return false;
        }
        let published = self.docket.watermarks().published;
        let advanced = published > self.told_published;
        self.told_published = published;
        if advanced && !self.replay.is_over() {
            out.tell(Output::Replayed(published));
        }
        advanced | self.allow_reads(published, out)
    }

    /// What comparing checkpoints wants said, and how they ended.
    fn step_checkpoints(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = false;
        self.coordinator.handle_time(self.docket.watermarks().published, at.now.monotonic_ns);
        self.guard_against_take_over(at, out);
        if let Some(TakeOver { from, offer, anew }) = self.coordinator.poll_take_over() {
            any = true;
            let CheckpointOffer { slot, time, .. } = offer;
            out.tell(Output::TakingOver { from, slot });
            out.send_all(at, || CoreMessage::TakeOver { from, slot, time, anew });
        }
        while let Some((slot, has, log_from)) = self.coordinator.poll_space() {
            any = true;
            out.send_all(at, || CoreMessage::CheckpointSpace { slot, has, log_from });
        }
        while let Some(say) = self.coordinator.poll_say() {
            any = true;
            let (to, message) = match say {
                Say::Told(to, told) => {
                    if let (None, CheckpointTold { slot, digest: Some(digest), active }) = (to, told)
                        && active.is_none_or(|active| active.slot < slot)
                    {
                        out.tell(Output::CheckpointReported { slot, digest });
                    }
                    (to.map_or(To::All, To::One), PeerMessage::Checkpoint(told))
                }
                Say::Wanted(to, slot) => (To::One(to), PeerMessage::CheckpointWanted(slot)),
            };
            out.say(to, Lane::Control, message);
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
        if leader != self.told_leader {
            self.told_leader = leader;
            if at.greeting.replicas > 1 {
                out.tell(Output::LeaderChanged { leader, ballot: self.docket.promised() });
            }
            out.send_all(at, || CoreMessage::Leader(leader));
            any = true;
        }
        if self.doubted {
            return any;
        }
        if leads && self.told_lead != ballot && !at.stopping {
            self.told_lead = ballot;
            out.send_all(at, || CoreMessage::Lead(ballot));
            any = true;
        }
        // A leader tells that it serves when it admits.
        let follows = leader.is_some_and(|leader| leader != at.greeting.replica);
        if !self.told_ready && follows && self.docket.is_ready() {
            self.told_ready = true;
            out.send_all(at, || CoreMessage::Ready);
            any = true;
        }
        any
    }

    /// Tells every core when the room for accept records falls short, and when it is there again.
    pub(crate) fn tell_open(&mut self, open: bool, at: &Standing, out: &mut Outbox) -> bool {
        if at.ballot == Ballot::NONE || open == self.told_open {
            return false;
        }
        self.told_open = open;
        out.send_all(at, || CoreMessage::DocketOpen(open));
        true
    }
}
