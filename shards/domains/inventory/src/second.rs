//! Version 2 of the logic. A reservation goes away when it is settled, and a part of one can be confirmed.

use alloc::vec::Vec;

use assize_domain::{
    Domain, DomainId, EVENT_ENTITIES_MAX, Entities, EntityId, Event, InvalidEvent, Notation, Payload,
    Response, States, StreamTime, Sweep, Verdict,
};

use crate::evaluate::{FIRST, INVENTORY, InventoryDomain, SECOND, VERSION, apply, open_reservation, read};
use crate::event::InventoryEvent;
use crate::ids::is_item;
use crate::quantities::push;
use crate::reason::Reason;
use crate::reservation::{ReservationState, Settlement};
use crate::second_event::{SECOND_VERSION, SecondEvent};

/// Version 2 of [`InventoryDomain`]. A cluster switches to it with `[logic] inventory = 2`.
#[derive(Clone, Copy, Debug, Default)]
pub struct SecondInventory;

impl Domain for SecondInventory {
    fn id(&self) -> DomainId {
        INVENTORY
    }

    fn name(&self) -> &'static str {
        InventoryDomain.name()
    }

    fn version(&self) -> u16 {
        SECOND_VERSION
    }

    fn reads(&self, version: u16) -> bool {
        matches!(version, VERSION | SECOND_VERSION)
    }

    /// A client of version 1 may read a settled reservation, or count on its number being taken.
    fn is_opt_in(&self) -> bool {
        true
    }

    fn state_bytes_max(&self) -> usize {
        InventoryDomain.state_bytes_max()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        if event.version() != SECOND_VERSION {
            return InventoryDomain.entities(event, entities);
        }
        SecondEvent::parse(event.payload())?.entities().for_each(|id| entities.push(id));
        Ok(())
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        _: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        let applied = if event.version() == SECOND_VERSION {
            apply_second(&SecondEvent::parse(event.payload()).expect("its entities were read"), states, out)
        } else {
            apply_first(&read(event).expect("its entities were read"), states, out)
        };
        applied.map_or_else(|reason| Verdict::Rejected(reason.number()), |()| Verdict::Applied)
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        InventoryDomain.reason(reason)
    }

    fn notation(&self) -> Option<&dyn Notation> {
        InventoryDomain.notation()
    }

    fn sweep(&self) -> Option<&dyn Sweep> {
        Some(self)
    }
}

impl Sweep for SecondInventory {
    fn is_left_over(&self, entity: EntityId, state: &[u8]) -> bool {
        !is_item(entity) && is_settled(state)
    }

    fn removal(&self, entities: &[EntityId]) -> Payload {
        assert!(entities.len() <= EVENT_ENTITIES_MAX, "{} entities in one event", entities.len());
        let ids: Vec<[u8; 16]> = entities.iter().map(|id| id.0.to_le_bytes()).collect();
        SecondEvent::Forget { reservations: &ids }.payload()
    }
}

/// An event of layout 1, by the rules of version 2.
#[inline]
pub(crate) fn apply_first(
    event: &InventoryEvent<'_>,
    states: &mut States<'_>,
    out: &mut Response,
) -> Result<(), Reason> {
    match *event {
        InventoryEvent::Confirm { item, .. } => settle(item, None, states, out),
        InventoryEvent::Release { item, .. } => settle(item, Some(0), states, out),
        _ => apply(event, states, out),
    }
}

/// An event of layout 2.
pub(crate) fn apply_second(
    event: &SecondEvent<'_>,
    states: &mut States<'_>,
    out: &mut Response,
) -> Result<(), Reason> {
    match *event {
        SecondEvent::ConfirmPart { item, quantity, .. } => settle(item, Some(quantity), states, out),
        SecondEvent::Forget { .. } => {
            forget(states, out);
            Ok(())
        }
    }
}

/// Takes `part` of a reservation out, or all of it, and releases the rest.
fn settle(
    item: EntityId,
    part: Option<u64>,
    states: &mut States<'_>,
    out: &mut Response,
) -> Result<(), Reason> {
    let (stock, reservation) = open_reservation(item, states)?;
    let taken = part.unwrap_or(reservation.quantity);
    let rest = reservation.quantity.checked_sub(taken).ok_or(Reason::InsufficientStock)?;
    // A count may have found fewer pieces than are reserved.
    if taken > stock.quantity {
        return Err(Reason::InsufficientStock);
    }
    let stock = stock.confirm(taken).release(rest);
    states.set(FIRST, &stock.encode());
    states.remove(SECOND);
    push(out, stock.quantity);
    push(out, stock.reserved);
    Ok(())
}

/// An open reservation stays: its number may have been used again since somebody saw it settled.
fn forget(states: &mut States<'_>, out: &mut Response) {
    let mut removed = 0;
    for index in 0..states.len() {
        if states.get(index).is_some_and(is_settled) {
            states.remove(index);
            removed += 1;
        }
    }
    push(out, removed);
}

fn is_settled(state: &[u8]) -> bool {
    ReservationState::parse(state).is_some_and(|reservation| reservation.settlement != Settlement::Open)
}
