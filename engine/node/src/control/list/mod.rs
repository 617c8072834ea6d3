//! The list changes: a leader forms the next one (M10), and every replica goes by it (M4).
//!
//! | file | is |
//! |---|---|
//! | `wishes.rs` | what the next list says |
//! | `fitness.rs` | whether the members could go on under it |

mod fitness;
#[cfg(test)]
mod tests;
mod wishes;

use alloc::sync::Arc;

use assize_consensus::{CheckpointAfter, Role};
use assize_wire::manifest::ChosenList;
use assize_wire::members::Wish;
use assize_wire::{Control as ControlEvent, EngineVersion, List, StreamTime};

use fitness::Survey;
pub use wishes::{ListChange, ListOrder, ParameterChange, survives};

use super::Control;
use super::superblock::Change;
use crate::messages::CoreMessage;
use crate::notices::{ListEnd, ListRefused, ListWaits};
use crate::outbox::Outbox;
use crate::output::Output;
use crate::standing::Standing;

/// What the control core keeps for changes of the list.
#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) survey: Survey,
    order: Option<Ordered>,
    /// Whether the newest list has wishes that are not fulfilled.
    has_wishes: bool,
    /// Until then the leader forms no other slot, so that all are published and the list can follow.
    hold_until: Option<u64>,
    /// That came to nothing, and is not tried again before this time.
    pause_until: u64,
    waits: Option<ListWaits>,
}

/// An operator's order that is under way.
#[derive(Debug)]
struct Ordered {
    ask: u64,
    order: Arc<ListOrder>,
    since: u64,
    /// The list that has it, once that is in a slot.
    formed: Option<Arc<List>>,
}

impl Changes {
    /// `memory` is that of this host.
    pub(super) fn new(list: Option<&ChosenList>, memory: u64) -> Changes {
        let mut changes =
            Changes { has_wishes: list.is_some_and(|list| has_wishes(list)), ..Changes::default() };
        changes.survey.memory = memory;
        changes
    }

    /// Whether a leader has anything to do for the list.
    pub(super) fn is_busy(&self) -> bool {
        self.has_wishes || self.order.is_some()
    }
}

impl Control {
    /// Whether the list has open wishes, or an order is under way here.
    pub(crate) fn changes_list(&self) -> bool {
        self.changes.is_busy()
    }

    /// An operator wants other members or parameters.
    pub(super) fn take_order(&mut self, ask: u64, order: Arc<ListOrder>, at: &Standing, out: &mut Outbox) {
        let end = match self.docket.role() {
            Role::Leader if self.changes.order.is_some() => ListEnd::Refused(ListRefused::UnderWay),
            Role::Leader => {
                self.changes.order = Some(Ordered { ask, order, since: at.now.monotonic_ns, formed: None });
                return;
            }
            Role::Follower | Role::Candidate => ListEnd::NotLeading(self.docket.leader()),
        };
        out.tell(Output::ListOrdered { ask, end });
    }

    /// Decides whether the next slot is to be a list. True if there may be more to do.
    pub(super) fn step_list(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        if !self.changes.is_busy() {
            return false;
        }
        if self.docket.role() != Role::Leader {
            // Its Docket may have chosen the list just now, and be about to say so.
            let is_chosen = self.changes.order.as_ref().and_then(|order| order.formed.as_deref());
            if is_chosen.is_none_or(|formed| self.docket.list().is_none_or(|list| **list != *formed)) {
                self.end_order(ListEnd::Lost, out);
            }
            self.changes.hold_until = None;
            self.tell_waits(None, out);
            return false;
        }
        let (now, timeout_ns) = (at.now.monotonic_ns, self.election.timeout_ns());
        if self.changes.hold_until.take_if(|until| now >= *until).is_some() {
            self.changes.pause_until = now + PAUSE_TIMEOUTS * timeout_ns;
        }
        // The members' answers come no faster than they are asked for, so it looks once for each question.
        if self.docket.awaits_list() || !self.ask_for_fitness(at, out) {
            return false;
        }
        // Only a checkpoint's flag can form a slot that orders nothing.
        if self.is_idle_beside_doubt(at) {
            self.coordinator.handle_wish(now);
        }
        let is_due =
            self.next_list(self.docket.tip_time(), at, out).is_some() && now >= self.changes.pause_until;
        self.changes.hold_until = is_due.then(|| self.changes.hold_until.unwrap_or(now + timeout_ns));
        true
    }

    /// While a list is due: forms its slot, with this time, once all below it are published. Says whether it did.
    pub(super) fn form_list(
        &mut self,
        time: StreamTime,
        takes_flag: bool,
        at: &Standing,
        out: &mut Outbox,
    ) -> Option<bool> {
        self.changes.hold_until?;
        if !takes_flag || self.docket.watermarks().published < self.docket.tip().slot {
            return Some(false);
        }
        let Some((list, is_ordered)) = self.next_list(time, at, out) else {
            self.changes.hold_until = None;
            return None;
        };
        let list = Arc::new(list);
        let formed =
            self.docket.form(time, CheckpointAfter::NoSlot, &[ControlEvent::List(Arc::clone(&list))]);
        if formed {
            self.changes.hold_until = None;
            self.changes
                .order
                .iter_mut()
                .filter(|_| is_ordered)
                .for_each(|order| order.formed = Some(Arc::clone(&list)));
        }
        Some(formed)
    }

    /// The list that may be formed now, and whether an order asks for it. What stands against one is told.
    fn next_list(&mut self, time: StreamTime, at: &Standing, out: &mut Outbox) -> Option<(List, bool)> {
        match self.ordered_list(time, at) {
            Ok(Some(list)) => return Some((list, true)),
            Ok(None) if self.changes.order.is_some() => return None,
            Ok(None) => {}
            Err(end) => self.end_order(end, out),
        }
        let step = self.docket.list().map_or(Ok(None), |list| wishes::step(list, &self.docket.generations()));
        let next =
            step.and_then(|next| next.map(|next| self.judge(&next.summary(), at).map(|()| next)).transpose());
        let is_paused = at.now.monotonic_ns < self.changes.pause_until;
        self.tell_waits(next.as_ref().err().copied().or(is_paused.then_some(ListWaits::Unpublished)), out);
        next.ok()
            .flatten()
            .filter(|_| self.docket.is_ready_to_serve() && !at.stopping)
            .map(|list| (list, false))
    }

    /// The list that has the operator's order. None while there is no order, or it is too early to say.
    fn ordered_list(&self, time: StreamTime, at: &Standing) -> Result<Option<List>, ListEnd> {
        let Some(Ordered { order, since, .. }) = &self.changes.order else { return Ok(None) };
        let (waited, timeout_ns) = (at.now.monotonic_ns - since, self.election.timeout_ns());
        let refused = |why| Err(ListEnd::Refused(why));
        let is_late = waited >= ORDER_TIMEOUTS * timeout_ns;
        // A new leader has not executed all switches yet, and that of a new cluster is about to order its first.
        if !self.docket.is_ready_to_serve() || self.logic.is_switching() {
            return if is_late { refused(ListRefused::Waits(ListWaits::Unpublished)) } else { Ok(None) };
        }
        if self.logic.engine() < EngineVersion::V7 {
            return refused(ListRefused::OldEngine(self.logic.engine()));
        }
        let list: &List = self.docket.list().map_or(&order.first, |list| list);
        let Some(next) = wishes::record(list, order, time).map_err(ListEnd::Refused)? else {
            return Err(ListEnd::Listed(self.docket.list().cloned()));
        };
        let has_told = self.docket.connected().iter().all(|peer| self.fitness_of(peer, at).is_some());
        if !has_told && waited < 2 * timeout_ns {
            return Ok(None);
        }
        for member in &next.members {
            let (of, needs, told) = (member.id, order.memory, self.fitness_of(member.id, at));
            if let Some(has) = told.map(|told| told.memory).filter(|has| (1..needs).contains(has)) {
                return refused(ListRefused::Memory { of, has, needs });
            }
            let goes =
                member.wish == Wish::Go && list.member(of).is_some_and(|before| before.wish != Wish::Go);
            if goes && !order.confirmed && self.meetings.has_withdrawn(of) {
                return refused(ListRefused::OnlyCopy(of));
            }
        }
        match self.judge(&next.summary(), at) {
            // A member that lags for a moment under load is no reason.
            Err(_) if waited < PAUSE_TIMEOUTS * timeout_ns => Ok(None),
            Err(waits) => refused(ListRefused::Waits(waits)),
            Ok(()) if is_late => refused(ListRefused::Waits(ListWaits::Unpublished)),
            Ok(()) => Ok(Some(next)),
        }
    }

    /// The Docket goes by a newer list: so does everything else.
    pub(super) fn adopt(&mut self, list: ChosenList, at: &Standing, out: &mut Outbox) {
        let (own, members) = (at.greeting.replica, list.summary());
        self.superblock.write(Change::List(list.clone()));
        for gone in self.meetings.handle_members(&members).iter() {
            self.logic.handle_disconnected(gone);
            self.part_from(gone);
            self.failure_domains.remove(&gone);
            self.forget_set_back(gone, out);
        }
        self.election.handle_list(members.is_sole_voter(own));
        self.clocks.voters = members.voters;
        self.lease.majority = members.majority();
        self.logic.others = members.all.without(own);
        self.coordinator.handle_members(&members);
        self.write_checkpoint();
        (self.changes.has_wishes, self.changes.hold_until, self.changes.pause_until) =
            (has_wishes(&list), None, 0);
        let formed = self.changes.order.as_ref().and_then(|order| order.formed.as_deref());
        let end = if formed == Some(&*list) { ListEnd::Listed(Some(list.clone())) } else { ListEnd::Lost };
        out.send_all(at, || CoreMessage::List(list.clone()));
        out.tell(Output::List(list));
        self.tell_waits(None, out);
        self.end_order(end, out);
    }

    fn end_order(&mut self, end: ListEnd, out: &mut Outbox) {
        if let Some(Ordered { ask, .. }) = self.changes.order.take() {
            self.changes.hold_until = None;
            out.tell(Output::ListOrdered { ask, end });
        }
    }

    fn tell_waits(&mut self, waits: Option<ListWaits>, out: &mut Outbox) {
        if core::mem::replace(&mut self.changes.waits, waits) != waits {
            out.tell(Output::ListWaits(waits));
        }
    }
}

fn has_wishes(list: &List) -> bool {
    list.members.iter().any(|member| member.wish == Wish::Go || member.votes != (member.wish == Wish::Vote))
}

/// Election timeouts between two tries to have all slots published. Clients wait during each try.
const PAUSE_TIMEOUTS: u64 = 6;

/// Election timeouts after which an order is refused that could not be formed.
const ORDER_TIMEOUTS: u64 = 32;
