//! Handing leadership over while this replica goes on: an operator asks for it, or this replica's disk is full. The
//! Docket, which has no clock, does it; here it has its bounds, and its end is told.
//!
//! While the Docket waits for the successor it forms no slot. That lasts for an election timeout at most, as long as
//! clients would wait for a leader that died; then this replica goes on leading. Once the successor is told, this
//! replica leads no more, and waits to hear who does.

use assize_consensus::{Docket, HandOverRefused, Heir, Role};
use assize_wire::ReplicaId;

use super::Leadership;
use crate::limits::{HAND_OVER_NS, TAKEN_OVER_TIMEOUTS};
use crate::notices::HandOverEnd;
use crate::outbox::Outbox;
use crate::output::Output;
use crate::standing::Standing;

/// On the control core, what is under way.
#[derive(Debug)]
pub(crate) struct Handing {
    /// Who is told of its end; none of what this replica began by itself.
    ask: Option<u64>,
    /// Who was told to take over.
    told: Option<ReplicaId>,
    /// What is waited for must come until then.
    until: u64,
}

impl Handing {
    pub(crate) fn until(&self) -> u64 {
        self.until
    }
}

impl Leadership {
    /// An operator wants another replica to lead.
    pub(crate) fn take_hand_over(
        &mut self,
        ask: u64,
        to: Option<ReplicaId>,
        docket: &mut Docket,
        at: &Standing,
        out: &mut Outbox,
    ) {
        let heir = to.map_or(Heir::Anybody, Heir::This);
        if let Err(end) = self.begin_hand_over(heir, Some(ask), docket, at) {
            out.tell(Output::HandOver { ask: Some(ask), end });
        }
    }

    /// Begins to hand over; what becomes of it is told later.
    pub(crate) fn begin_hand_over(
        &mut self,
        heir: Heir,
        ask: Option<u64>,
        docket: &mut Docket,
        at: &Standing,
    ) -> Result<(), HandOverEnd> {
        if at.stopping {
            return Err(HandOverEnd::Stopping);
        }
        if self.handing.is_some() {
            return Err(HandOverEnd::UnderWay);
        }
        docket.hand_over(heir).map_err(HandOverEnd::Refused)?;
        let until = at.now.monotonic_ns + self.election.timeout_ns();
        self.handing = Some(Handing { ask, told: None, until });
        Ok(())
    }

    /// The successor is being told to take over: this replica leads no more.
    pub(crate) fn handed_over(&mut self, to: ReplicaId, at: &Standing) {
        // A replica that stops does not wait to hear more.
        if let Some(handing) = &mut self.handing {
            handing.told = Some(to);
            handing.until = at.now.monotonic_ns + TAKEN_OVER_TIMEOUTS * self.election.timeout_ns();
        }
    }

    /// Looks whether it is over. After what the Docket wants done was carried out: who was told is known by then.
    pub(crate) fn step_hand_over(&mut self, docket: &mut Docket, at: &Standing, out: &mut Outbox) -> bool {
        let Some(handing) = &mut self.handing else { return false };
        let in_time = at.now.monotonic_ns < handing.until;
        let end = match (handing.told, docket.leader()) {
            (Some(to), Some(by)) => HandOverEnd::Led { to, by },
            (Some(to), None) if !in_time => HandOverEnd::Unheard { to },
            (None, _) if docket.role() != Role::Leader => HandOverEnd::Lost,
            (None, _) if !docket.is_handing_over() => HandOverEnd::Kept { late: false },
            (None, _) if !in_time => {
                docket.keep_leading();
                HandOverEnd::Kept { late: true }
            }
            _ => return false,
        };
        self.end_hand_over(end, out);
        true
    }

    /// This replica is to stop: its events are ordered first, then it hands over once more.
    pub(crate) fn handle_stop(&mut self, docket: &mut Docket, out: &mut Outbox) {
        if self.handing.as_ref().is_some_and(|handing| handing.told.is_none()) {
            docket.keep_leading();
            self.end_hand_over(HandOverEnd::Stopping, out);
        }
    }

    /// While this replica stops: hands leadership over if it leads, once all cores have drained. It is over once it
    /// does not lead any more, or nobody took it in time.
    pub(crate) fn hand_over_to_stop(
        &mut self,
        docket: &mut Docket,
        at: &Standing,
        out: &mut Outbox,
    ) -> HandingToStop {
        if self.drained_cores.len() < at.layout.cores().count() {
            return HandingToStop::Waiting;
        }
        let (now, alone) = (at.now.monotonic_ns, at.is_sole_voter());
        if !alone
            && docket.role() == Role::Leader
            && now < *self.hand_over_until.get_or_insert(now + HAND_OVER_NS)
        {
            if docket.is_handing_over() {
                return HandingToStop::Waiting;
            }
            match docket.hand_over(Heir::Anybody) {
                Ok(()) => return HandingToStop::Begun,
                Err(HandOverRefused::Alone) => {}
                // Somebody may be able to in a moment.
                Err(_) => return HandingToStop::Waiting,
            }
        }
        self.drained_cores.clear();
        // This replica halts, and hears nobody any more.
        if let Some(Handing { told: Some(to), .. }) = self.handing {
            self.end_hand_over(HandOverEnd::Unheard { to }, out);
        }
        HandingToStop::Over
    }

    fn end_hand_over(&mut self, end: HandOverEnd, out: &mut Outbox) {
        if let Some(Handing { ask, .. }) = self.handing.take() {
            out.tell(Output::HandOver { ask, end });
        }
    }
}

/// How far a replica that stops is with handing over.
pub(crate) enum HandingToStop {
    /// The Docket has something to do for it.
    Begun,
    Waiting,
    /// Every core may halt.
    Over,
}
