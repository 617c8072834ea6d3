//! What follows when a disk was set back to an older copy; `meetings.rs` notices it (N11 to N13).
//!
//! * N11: The replica that was set back withdraws for good: it promises and accepts nothing. It comes back as one whose
//!   disk was lost (R3).
//! * N12: It may have voted with a replica that could not know, against what it had accepted here. So its peers *guard*
//!   the slots that they hold, until the leader's log has them or all others turn out to know. A replica that would
//!   have to give up a guarded slot withdraws instead, and so does one that meets a second log (P6, P7): it may hold
//!   the only copy.
//! * N13: The disk of a replica that has withdrawn stays as it is. `assize rebuild` refuses it.

use assize_consensus::Alarm;
use assize_wal::{Quarantine, QuarantineKind};
use assize_wire::ReplicaId;
use assize_wire::peer::{Chosen, ControlMessage, Meeting};

use super::Control;
use super::meetings::Step;
use super::superblock::Change;
use crate::notices::Notice;
use crate::outbox::{Outbox, To};
use crate::standing::Standing;

impl Control {
    pub(super) fn take_meeting(
        &mut self,
        from: ReplicaId,
        meeting: Meeting,
        at: &Standing,
        out: &mut Outbox,
    ) {
        if self.meetings.handle_told(from, meeting) {
            self.withdraw(QuarantineKind::SetBack, at, out);
        }
        if meeting.set_back && self.docket.members().all.has(from) {
            self.take_peer_set_back(from, meeting.may_have_voted, at, out);
        }
        // The peer's Docket may speak next.
        self.step_meetings(at, out);
    }

    /// A peer knows another disk of this replica. The Docket falls silent before it hears anything else (R8).
    pub(crate) fn handle_disk_refused(&mut self, peer: ReplicaId, at: &Standing, out: &mut Outbox) {
        self.meetings.handle_refused(peer);
        self.step_meetings(at, out);
    }

    fn take_peer_set_back(&mut self, peer: ReplicaId, may_have_voted: bool, at: &Standing, out: &mut Outbox) {
        let before = self.peers_set_back.insert(peer, may_have_voted);
        if before.is_none() {
            out.notify(Notice::PeerSetBack(peer));
        }
        if before.is_none() && may_have_voted {
            self.docket.guard();
            // Outcomes of another log may be what put this replica in doubt.
            if self.doubted {
                self.withdraw(QuarantineKind::OnlyCopy, at, out);
            }
        } else if self.peers_set_back.values().all(|may_have_voted| !may_have_voted) {
            self.docket.end_guard();
        }
    }

    /// The disk of this peer that was set back, if one was, is gone for good.
    pub(super) fn forget_set_back(&mut self, peer: ReplicaId, out: &mut Outbox) {
        if self.peers_set_back.remove(&peer).is_some() {
            out.notify(Notice::PeerReplaced(peer));
        }
    }

    /// A peer's checkpoint takes the place of guarded slots only if it comes of the log that is here.
    pub(super) fn guard_against_take_over(&mut self, at: &Standing, out: &mut Outbox) {
        if let Some(offer) = self.coordinator.taking_over()
            && self.docket.is_guarding()
            && !self.docket.holds(Chosen { slot: offer.slot, hash: offer.manifest })
        {
            self.withdraw(QuarantineKind::OnlyCopy, at, out);
        }
    }

    /// Tells peers the numbers, and lets the Docket talk to those whose numbers fit. True if there was anything.
    pub(super) fn step_meetings(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = false;
        while let Some(step) = self.meetings.poll(at.now.monotonic_ns) {
            any = true;
            match step {
                Step::Say(peer, meeting) => out.say_control(To::One(peer), ControlMessage::Meeting(meeting)),
                Step::Open(peer, disk) => {
                    self.forget_set_back(peer, out);
                    self.docket.handle_connected(peer, disk);
                    self.coordinator.handle_connected(peer);
                }
                Step::Close(peer) => self.part_from(peer),
            }
        }
        any
    }

    /// After the Docket's effects: a number belongs to a disk that the superblock knows by then.
    pub(super) fn write_meetings(&mut self, at: &Standing) {
        if self.docket.is_guarding() != self.superblock.latest().guards {
            self.superblock.write(Change::Guards(self.docket.is_guarding()));
        }
        if !at.stopping
            && let Some(numbers) = self.meetings.poll_write()
        {
            self.superblock.write(Change::Meetings(numbers));
        }
    }

    pub(super) fn take_alarm(&mut self, alarm: Alarm, at: &Standing, out: &mut Outbox) {
        let is_news = match alarm {
            Alarm::Unchained { .. } | Alarm::TimeAhead { .. } => true,
            Alarm::Conflict { .. } | Alarm::SplitLog { .. } | Alarm::Overruled { .. } => {
                self.withdraw(QuarantineKind::OnlyCopy, at, out)
            }
        };
        if is_news {
            out.notify(Notice::Alarm(alarm));
        }
    }

    /// This replica takes part in nothing any more, also after a start. False if that was so before.
    pub(super) fn withdraw(&mut self, kind: QuarantineKind, at: &Standing, out: &mut Outbox) -> bool {
        let is_news = self.meetings.withdraw();
        if is_news {
            self.coordinator.give_up_rebuilding();
            self.quarantine(
                Quarantine { kind, slot: self.docket.tip().slot, ..Quarantine::REBUILD },
                at,
                out,
            );
            self.step_meetings(at, out);
        }
        is_news
    }
}
