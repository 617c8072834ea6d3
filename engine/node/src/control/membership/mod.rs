//! Membership: a leader forms the next list of members (M10), and every replica goes by it (M4).
//!
//! | file | is |
//! |---|---|
//! | `reconfiguration.rs` | what the next list says: who joins, is promoted or is removed |
//! | `fitness.rs` | whether the members could go on under it |
//!
//! Invariants: slots are held back only while a list is wanted, and an order is in no later list than the next one.

mod fitness;
mod reconfiguration;
#[cfg(test)]
mod tests;

use alloc::sync::Arc;

use assize_consensus::{Docket, Role};
use assize_wire::manifest::ChosenList;
use assize_wire::members::Wish;
use assize_wire::{List, ReplicaId, StreamTime};

use fitness::Survey;
pub(super) use fitness::View;
pub use reconfiguration::survives;

use crate::list_order::ListOrder;
use crate::notices::{ListEnd, ListRefused, ListWaits};
use crate::outbox::Outbox;
use crate::output::Output;

/// What the control core keeps for changes of the list.
#[derive(Debug, Default)]
pub(super) struct Membership {
    pub(super) survey: Survey,
    order: Option<Ordered>,
    /// Whether the newest list has wishes that are not fulfilled.
    has_wishes: bool,
    /// Until then the leader forms no other slot, so that all are published and the list can follow.
    hold_until: Option<u64>,
    /// That came to nothing, and is not tried again before this time. 0 until a try has failed.
    pause_until: u64,
    waits: Option<ListWaits>,
}

/// What a leader may put into its next slot.
pub(super) enum NextSlot {
    Events,
    Nothing,
    List(Arc<List>),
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

impl Membership {
    /// `memory` and `failure_domain` are those of this replica.
    pub(super) fn new(
        list: Option<&ChosenList>,
        memory: u64,
        failure_domain: (ReplicaId, u64),
    ) -> Membership {
        Membership {
            has_wishes: list.is_some_and(|list| has_wishes(list)),
            survey: Survey::new(memory, failure_domain),
            ..Membership::default()
        }
    }

    /// Whether a leader has anything to do for the list.
    pub(super) fn is_busy(&self) -> bool {
        self.has_wishes || self.order.is_some()
    }

    /// An operator wants other members or parameters.
    pub(super) fn handle_order(
        &mut self,
        ask: u64,
        order: Arc<ListOrder>,
        view: &View<'_>,
        out: &mut Outbox,
    ) {
        let end = match view.docket.role() {
            Role::Leader if self.order.is_some() => ListEnd::Refused(ListRefused::UnderWay),
            Role::Leader => {
                self.order = Some(Ordered { ask, order, since: view.at.now.monotonic_ns, formed: None });
                return;
            }
            Role::Follower | Role::Candidate => ListEnd::NotLeading(view.docket.leader()),
        };
        out.tell(Output::ListOrdered { ask, end });
    }

    /// Decides whether the next slot is to be a list. True if it has looked, and there may be more to do.
    pub(super) fn step(&mut self, view: &View<'_>, out: &mut Outbox) -> bool {
        if !self.is_busy() {
            return false;
        }
        if view.docket.role() != Role::Leader {
            // Its Docket may have chosen the list just now, and be about to say so.
            let is_chosen = self.order.as_ref().and_then(|order| order.formed.as_deref());
            if is_chosen.is_none_or(|formed| view.docket.list().is_none_or(|list| **list != *formed)) {
                self.end_order(ListEnd::Lost, out);
            }
            self.hold_until = None;
            self.tell_waits(None, out);
            return false;
        }
        let (now, timeout_ns) = (view.at.now.monotonic_ns, view.election.timeout_ns());
        if self.hold_until.take_if(|until| now >= *until).is_some() {
            self.pause_until = now + PAUSE_TIMEOUTS * timeout_ns;
        }
        // The members' answers come no faster than they are asked for, so it looks once for each question.
        if view.docket.awaits_list() || !self.survey.ask_for_fitness(view, out) {
            return false;
        }
        let is_due = self.next_list(view.docket.tip_time(), view, out).is_some() && now >= self.pause_until;
        let is_first_try = self.pause_until == 0;
        let hold_ns = if is_first_try { timeout_ns } else { LONG_HOLD_TIMEOUTS * timeout_ns };
        self.hold_until = is_due.then(|| self.hold_until.unwrap_or(now + hold_ns));
        true
    }

    /// What the next slot may be, which would have this time. A list waits until all slots below it are published.
    pub(super) fn next_slot(
        &mut self,
        time: StreamTime,
        takes_flag: bool,
        view: &View<'_>,
        out: &mut Outbox,
    ) -> NextSlot {
        if self.hold_until.is_none() {
            return NextSlot::Events;
        }
        if !takes_flag || view.docket.watermarks().published < view.docket.tip().slot {
            return NextSlot::Nothing;
        }
        // An order that is refused just now ends the hold, though an older wish may have a list.
        let Some(next) = self.next_list(time, view, out).filter(|_| self.hold_until.is_some()) else {
            self.hold_until = None;
            return NextSlot::Events;
        };
        if let Some(list) = view.docket.list() {
            reconfiguration::assert_follows(list, &next);
        }
        NextSlot::List(Arc::new(next))
    }

    /// That list is in a slot. While an order is under way, no other list is formed than the one that records it.
    pub(super) fn handle_formed(&mut self, list: Arc<List>) {
        assert!(self.hold_until.take().is_some(), "list {} was not due", list.number);
        if let Some(order) = &mut self.order {
            order.formed = Some(list);
        }
    }

    /// The replica goes by a newer list, which ends the order that is under way.
    pub(super) fn handle_list(&mut self, list: ChosenList, out: &mut Outbox) {
        (self.has_wishes, self.hold_until, self.pause_until) = (has_wishes(&list), None, 0);
        let formed = self.order.as_ref().and_then(|order| order.formed.as_deref());
        let end = if formed == Some(&*list) { ListEnd::Listed(Some(list)) } else { ListEnd::Lost };
        self.tell_waits(None, out);
        self.end_order(end, out);
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self, docket: &Docket) {
        assert!(self.is_busy() || self.hold_until.is_none(), "slots are held back, and no list is wanted");
        if let Some(formed) = self.order.as_ref().and_then(|order| order.formed.as_ref()) {
            assert!(formed.number <= docket.members().number + 1, "list {} skips one", formed.number);
        }
        self.survey.check_invariants();
    }

    /// The list that may be formed now. What stands against one is told.
    fn next_list(&mut self, time: StreamTime, view: &View<'_>, out: &mut Outbox) -> Option<List> {
        match self.ordered_list(time, view) {
            Ok(Some(list)) => return Some(list),
            Ok(None) if self.order.is_some() => return None,
            Ok(None) => {}
            Err(end) => self.end_order(end, out),
        }
        let step = view
            .docket
            .list()
            .map_or(Ok(None), |list| reconfiguration::promote_or_remove(list, &view.docket.generations()));
        let next = step.and_then(|next| {
            next.map(|next| self.survey.judge(&next.summary(), view).map(|()| next)).transpose()
        });
        let is_paused = view.at.now.monotonic_ns < self.pause_until;
        self.tell_waits(next.as_ref().err().copied().or(is_paused.then_some(ListWaits::Unpublished)), out);
        next.ok().flatten().filter(|_| view.docket.is_ready_to_serve() && !view.at.stopping)
    }

    /// The list that has the operator's order. None while there is no order, or it is too early to say.
    fn ordered_list(&self, time: StreamTime, view: &View<'_>) -> Result<Option<List>, ListEnd> {
        let Some(Ordered { order, since, .. }) = &self.order else { return Ok(None) };
        let (waited, timeout_ns) = (view.at.now.monotonic_ns - since, view.election.timeout_ns());
        let refused = |why| Err(ListEnd::Refused(why));
        let is_late = waited >= ORDER_TIMEOUTS * timeout_ns;
        // A new leader has not executed all switches yet, and that of a new cluster is about to order its first.
        if !view.docket.is_ready_to_serve() || view.logic.is_switching() {
            return if is_late { refused(ListRefused::Waits(ListWaits::Unpublished)) } else { Ok(None) };
        }
        let list: &List = view.docket.list().map_or(&order.first, |list| list);
        let Some(next) = reconfiguration::record(list, order, time).map_err(ListEnd::Refused)? else {
            return Err(ListEnd::Listed(view.docket.list().cloned()));
        };
        let has_told =
            view.docket.connected().iter().all(|peer| self.survey.fitness_of(peer, view).is_some());
        if !has_told && waited < 2 * timeout_ns {
            return Ok(None);
        }
        for member in &next.members {
            let (of, needs, told) = (member.id, order.memory, self.survey.fitness_of(member.id, view));
            if let Some(has) = told.map(|told| told.memory).filter(|has| (1..needs).contains(has)) {
                return refused(ListRefused::Memory { of, has, needs });
            }
            let goes =
                member.wish == Wish::Go && list.member(of).is_some_and(|before| before.wish != Wish::Go);
            if goes && !order.confirmed && view.meetings.has_withdrawn(of) {
                return refused(ListRefused::OnlyCopy(of));
            }
        }
        match self.survey.judge(&next.summary(), view) {
            // A member that lags for a moment under load is no reason.
            Err(_) if waited < PAUSE_TIMEOUTS * timeout_ns => Ok(None),
            Err(waits) => refused(ListRefused::Waits(waits)),
            Ok(()) if is_late => refused(ListRefused::Waits(ListWaits::Unpublished)),
            Ok(()) => Ok(Some(next)),
        }
    }

    fn end_order(&mut self, end: ListEnd, out: &mut Outbox) {
        if let Some(Ordered { ask, .. }) = self.order.take() {
            self.hold_until = None;
            out.tell(Output::ListOrdered { ask, end });
        }
    }

    fn tell_waits(&mut self, waits: Option<ListWaits>, out: &mut Outbox) {
        if core::mem::replace(&mut self.waits, waits) != waits {
            out.tell(Output::ListWaits(waits));
        }
    }
}

fn has_wishes(list: &List) -> bool {
    list.members.iter().any(|member| member.wish == Wish::Go || member.votes != (member.wish == Wish::Vote))
}

/// Election timeouts between two tries to have all slots published. Clients wait during each try.
const PAUSE_TIMEOUTS: u64 = 6;

/// Election timeouts that each try but the first may take (M20). New events would wait for the same slots anyway.
const LONG_HOLD_TIMEOUTS: u64 = 24;

/// Election timeouts after which an order is refused that could not be formed.
const ORDER_TIMEOUTS: u64 = 32;
