//! Version 3 of the logic. Items and reservations may have text names, and an item can be created or counted.
//!
//! The rules of stock are those of version 2. This version takes the names off the states, runs those rules, and puts
//! the names back.

use assize_domain::{
    Cell, Domain, DomainId, EVENT_ENTITIES_MAX, Entities, Event, InvalidEvent, Notation, Response, States,
    StreamTime, Sweep, Timers, Verdict,
};

use crate::evaluate::{FIRST, INVENTORY, SECOND, VERSION, load};
use crate::event::InventoryEvent;
use crate::ids::is_item;
use crate::inspected;
use crate::item::ItemState;
use crate::name::Named;
use crate::named_response::push_names;
use crate::named_state::{NamedHold, NamedItem, STATE_BYTES_MAX, is_unnamed, named_by};
use crate::quantities::push;
use crate::reason::{NameReason, Reason};
use crate::reservation::ReservationState;
use crate::second::{SecondInventory, apply_first, apply_second};
use crate::third_event::{Action, THIRD_VERSION, ThirdEvent};

/// Version 3 of [`crate::InventoryDomain`]. A cluster switches to it with `[logic] inventory = 3`.
#[derive(Clone, Copy, Debug, Default)]
pub struct ThirdInventory;

impl Domain for ThirdInventory {
    fn id(&self) -> DomainId {
        INVENTORY
    }

    fn name(&self) -> &'static str {
        SecondInventory.name()
    }

    fn version(&self) -> u16 {
        THIRD_VERSION
    }

    fn reads(&self, version: u16) -> bool {
        (VERSION..=THIRD_VERSION).contains(&version)
    }

    /// It includes version 2, which gives clients of version 1 other answers.
    fn is_opt_in(&self) -> bool {
        true
    }

    fn state_bytes_max(&self) -> usize {
        STATE_BYTES_MAX
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        match event.version() {
            THIRD_VERSION => ThirdEvent::parse(THIRD_VERSION, event.payload(), entities).map(drop),
            _ => SecondInventory.entities(event, entities),
        }
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        evaluate_by(THIRD_VERSION, event, now, states, out)
    }

    fn reason_name(&self, reason: u16) -> Option<&'static str> {
        // The registry finds the older reasons in version 1, which a later program may lack.
        crate::InventoryDomain
            .reason_name(reason)
            .or_else(|| NameReason::from_number(reason).map(NameReason::identifier))
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        SecondInventory.reason(reason).or_else(|| NameReason::from_number(reason).map(NameReason::words))
    }

    fn notation(&self) -> Option<&dyn Notation> {
        SecondInventory.notation()
    }

    /// A cluster may come here straight from version 1.
    fn sweep(&self) -> Option<&dyn Sweep> {
        SecondInventory.sweep()
    }

    fn timers(&self) -> Option<&dyn Timers> {
        Some(self)
    }
}

/// Evaluates an event by this version of the logic, or by the next.
#[inline]
pub(crate) fn evaluate_by(
    logic: u16,
    event: &Event<'_>,
    now: StreamTime,
    states: &mut States<'_>,
    out: &mut Response,
) -> Verdict {
    if event.version() < THIRD_VERSION && (0..states.len()).all(|at| states.get(at).is_none_or(is_unnamed)) {
        return SecondInventory.evaluate(event, now, states, out);
    }
    let mut entities = Entities::new();
    let read = ThirdEvent::parse(event.version(), event.payload(), &mut entities);
    let event = read.expect("its entities were read");
    match entities.as_slice().len() {
        ..=2 => evaluate::<2>(logic, &event, &entities, now, states, out),
        _ => evaluate::<EVENT_ENTITIES_MAX>(logic, &event, &entities, now, states, out),
    }
}

/// Evaluates an event of at most `N` entities. Most events have two, and should not pay for clearing sixteen cells.
fn evaluate<const N: usize>(
    logic: u16,
    event: &ThirdEvent<'_>,
    entities: &Entities,
    now: StreamTime,
    states: &mut States<'_>,
    out: &mut Response,
) -> Verdict {
    let mut named = [Named::from(entities.as_slice()[FIRST]); N];
    named.iter_mut().zip(event.named(entities.as_slice())).for_each(|(place, one)| *place = one);
    let named = &named[..states.len()];
    if let Action::First(InventoryEvent::Inspect { .. }) = event.action {
        inspect(named[FIRST], states.get(FIRST), out);
        return Verdict::Applied;
    }
    let mut cells: [Cell; N] = core::array::from_fn(|_| Cell::absent());
    let cells = &mut cells[..named.len()];
    let is_early = || {
        let due = || ThirdInventory.due(named[SECOND].id, states.get(SECOND)?);
        matches!(event.action, Action::Expire { .. }) && due().is_none_or(|due| now < due)
    };
    let applied = match (0..named.len()).all(|at| unname(named[at], states.get(at), &mut cells[at])) {
        true if is_early() => Err(NameReason::NotDue.number()),
        true if logic > THIRD_VERSION => crate::fourth::apply(&event.action, &mut States::new(cells), out),
        true => apply(&event.action, &mut States::new(cells), out).map_err(Reason::number),
        false => Err(NameReason::OtherName.number()),
    };
    let hold = named.get(SECOND).filter(|second| !is_item(second.id)).map_or("", |hold| hold.name);
    if !named[FIRST].name.is_empty() || !hold.is_empty() {
        push_names(out, named[FIRST].name, hold, false);
    }
    if let Err(reason) = applied {
        return Verdict::Rejected(reason);
    }
    for (at, cell) in cells.iter().enumerate().filter(|(_, cell)| cell.is_changed()) {
        let Named { id, name } = named[at];
        match cell.get() {
            None => states.remove(at),
            Some(state) if is_item(id) => {
                let stock = ItemState::parse(state).expect("the rules wrote an item");
                states.set(at, NamedItem { name, stock }.encode().as_slice());
            }
            Some(state) => {
                let reservation = ReservationState::parse(state).expect("the rules wrote a reservation");
                // Only a reservation writes a hold: all else removes it.
                let expires: Option<StreamTime> = match event.action {
                    Action::ReserveExpiring { seconds, .. } => {
                        Some(StreamTime(now.0.saturating_add(u64::from(seconds) * 1_000_000_000)))
                    }
                    _ => None,
                };
                states.set(
                    at,
                    NamedHold { name, item_name: named[FIRST].name, reservation, expires }
                        .encode()
                        .as_slice(),
                );
            }
        }
    }
    Verdict::Applied
}

/// Loads a state into `cell` in the form of version 2. False if the entity is not the one that the event names (O4).
#[inline]
fn unname(named: Named<'_>, state: Option<&[u8]>, cell: &mut Cell) -> bool {
    let (name, unnamed) = match state {
        None => return named.name.is_empty() || named.is_hashed(),
        Some(state) if is_item(named.id) => {
            let NamedItem { name, stock } = NamedItem::parse(state).expect("the state is an item's");
            (name, stock.encode())
        }
        Some(state) => {
            let NamedHold { name, reservation, .. } =
                NamedHold::parse(state).expect("the state is a reservation's");
            (name, reservation.encode())
        }
    };
    cell.load(Some(&unnamed));
    name == named.name
}

/// An inspection asks by id, so it skips the comparison of names and returns the one that is there.
fn inspect(asked: Named<'_>, state: Option<&[u8]>, out: &mut Response) {
    inspected::push(out, asked.id, state);
    let Named { id, name } = state.and_then(|state| named_by(asked.id, state)).unwrap_or(asked);
    match is_item(id) {
        true => push_names(out, name, "", true),
        false => push_names(out, "", name, true),
    }
}

/// Applies an action to states without names.
#[inline]
pub(crate) fn apply(action: &Action<'_>, states: &mut States<'_>, out: &mut Response) -> Result<(), Reason> {
    match *action {
        Action::First(event) => return apply_first(&event, states, out),
        Action::Second(event) => return apply_second(&event, states, out),
        Action::ReserveExpiring { item, reservation, quantity, .. } => {
            return apply_first(&InventoryEvent::Reserve { item, reservation, quantity }, states, out);
        }
        Action::Expire { item, reservation } => {
            return apply_first(&InventoryEvent::Release { item, reservation }, states, out);
        }
        Action::Remove { .. } => unreachable!("version 3 does not read it"),
        Action::Create { .. } => push(out, create(states, FIRST).quantity),
        Action::Count { quantity, .. } => {
            let before = load(states, FIRST).unwrap_or(ItemState::EMPTY);
            states.set(FIRST, &before.counted(quantity)?.encode());
            push(out, before.quantity);
            push(out, quantity);
        }
        Action::TransferCreating { source, destination, quantity } => {
            if source != destination {
                create(states, SECOND);
            }
            return apply_first(&InventoryEvent::Transfer { source, destination, quantity }, states, out);
        }
    }
    Ok(())
}

/// The item at `index`, which is created empty if it is absent.
fn create(states: &mut States<'_>, index: usize) -> ItemState {
    load(states, index).unwrap_or_else(|| {
        states.set(index, &ItemState::EMPTY.encode());
        ItemState::EMPTY
    })
}
