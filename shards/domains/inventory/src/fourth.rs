//! Version 4 of the logic. A count is recorded whatever it finds, and an empty item can be removed (U4, U5).

use assize_domain::{
    Domain, DomainId, Entities, Event, InvalidEvent, Notation, Response, States, StreamTime, Sweep, Timers,
    Verdict,
};

use crate::evaluate::{FIRST, load};
use crate::quantities::push;
use crate::{Action, INVENTORY, ItemState, Reason, ThirdEvent, ThirdInventory, VERSION, third};

/// Version 4 of [`crate::InventoryDomain`]. A cluster switches to it with `[logic] inventory = 4`.
#[derive(Clone, Copy, Debug, Default)]
pub struct FourthInventory;

impl Domain for FourthInventory {
    fn id(&self) -> DomainId {
        INVENTORY
    }

    fn name(&self) -> &'static str {
        ThirdInventory.name()
    }

    fn version(&self) -> u16 {
        FOURTH_VERSION
    }

    fn reads(&self, version: u16) -> bool {
        (VERSION..=FOURTH_VERSION).contains(&version)
    }

    /// A client of version 3 may count on every hold being covered.
    fn is_opt_in(&self) -> bool {
        true
    }

    fn state_bytes_max(&self) -> usize {
        ThirdInventory.state_bytes_max()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        match event.version() {
            FOURTH_VERSION => ThirdEvent::parse(FOURTH_VERSION, event.payload(), entities).map(drop),
            _ => ThirdInventory.entities(event, entities),
        }
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        third::evaluate_by(FOURTH_VERSION, event, now, states, out)
    }

    fn reason_name(&self, reason: u16) -> Option<&'static str> {
        if reason == NOT_EMPTY { Some("NotEmpty") } else { ThirdInventory.reason_name(reason) }
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        if reason == NOT_EMPTY {
            Some("the item still has stock or reservations")
        } else {
            ThirdInventory.reason(reason)
        }
    }

    fn notation(&self) -> Option<&dyn Notation> {
        ThirdInventory.notation()
    }

    fn sweep(&self) -> Option<&dyn Sweep> {
        ThirdInventory.sweep()
    }

    fn timers(&self) -> Option<&dyn Timers> {
        ThirdInventory.timers()
    }
}

/// Applies an action to states without names.
#[inline]
pub(crate) fn apply(action: &Action<'_>, states: &mut States<'_>, out: &mut Response) -> Result<(), u16> {
    match *action {
        Action::Count { quantity, .. } => {
            let before: ItemState = load(states, FIRST).unwrap_or(ItemState::EMPTY);
            let after = ItemState { quantity, ..before };
            states.set(FIRST, &after.encode());
            push(out, before.quantity);
            push(out, quantity);
            if after.shortfall() > 0 {
                push(out, after.shortfall());
            }
        }
        Action::Remove { .. } => match load(states, FIRST).ok_or(Reason::UnknownItem.number())? {
            ItemState { quantity: 0, reserved: 0, .. } => {
                states.remove(FIRST);
                push(out, 1);
            }
            _ => return Err(NOT_EMPTY),
        },
        _ => return third::apply(action, states, out).map_err(Reason::number),
    }
    Ok(())
}

/// The version of this logic, and of the layout of `remove`.
pub const FOURTH_VERSION: u16 = 4;

/// The reason for which `remove` is rejected.
pub const NOT_EMPTY: u16 = 15;
