//! Events as version 3 reads them. Layout 3 is layout 1 or 2, or one of five new kinds, followed by the name of each
//! entity. An event that an older layout can express keeps that layout (O1).

use alloc::vec::Vec;

use assize_domain::{Entities, EntityId, InvalidEvent, Payload, text_id};

use crate::FOURTH_VERSION;
use crate::evaluate::VERSION;
use crate::event::{
    ADJUST, INSPECT, InventoryEvent, LINES_MAX, Line, RELEASE, SET_LIMITS, TRANSFER, TRANSFER_LINES, item,
};
use crate::ids::is_item;
use crate::name::Named;
use crate::reason::{Malformed, NameReason};
use crate::second_event::{CONFIRM_PART, SECOND_VERSION, SecondEvent};

/// What an event does, by the ids of its entities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action<'a> {
    /// An event of version 1.
    First(InventoryEvent<'a>),
    /// One that version 2 adds.
    Second(SecondEvent<'a>),
    /// Creates an empty item, and leaves an existing one alone. Returns the quantity.
    Create {
        /// The item.
        item: EntityId,
    },
    /// Sets the quantity, and creates the item if it is absent. Returns the old quantity, then the new one.
    Count {
        /// The item.
        item: EntityId,
        /// What is there, reserved stock included.
        quantity: u64,
    },
    /// Removes an item that is empty. It needs version 4.
    Remove {
        /// The item.
        item: EntityId,
    },
    /// A transfer that creates its destination if that is absent.
    TransferCreating {
        /// From here.
        source: EntityId,
        /// To here.
        destination: EntityId,
        /// How much.
        quantity: u64,
    },
    /// A reservation that is released by itself unless it is settled in time.
    ReserveExpiring {
        /// The item.
        item: EntityId,
        /// The reservation.
        reservation: EntityId,
        /// How much.
        quantity: u64,
        /// After how long; above 0.
        seconds: u32,
    },
    /// Releases a reservation if its time has come. The leader submits it.
    Expire {
        /// The item.
        item: EntityId,
        /// The reservation.
        reservation: EntityId,
    },
}

impl Action<'_> {
    /// The event's bytes, in the lowest layout that can express it. `names` has those of its entities that have a name.
    ///
    /// # Panics
    /// As [`InventoryEvent::encode_payload`].
    #[must_use]
    pub fn payload(&self, names: &[Named<'_>]) -> Payload {
        let mut bytes = Vec::with_capacity(64);
        let seconds: u32 = if let Action::ReserveExpiring { seconds, .. } = *self { seconds } else { 0 };
        let mut write = |kind: u16, value: u64, ids: &[EntityId]| {
            let head: u128 = u128::from(kind) | u128::from(seconds) << 32 | u128::from(value) << 64;
            bytes.extend_from_slice(&head.to_le_bytes());
            ids.iter().for_each(|id| bytes.extend_from_slice(&id.0.to_le_bytes()));
        };
        let is_named = names.iter().any(|named| !named.name.is_empty());
        match *self {
            Action::First(event) => {
                event.encode_payload(&mut bytes);
                if !is_named {
                    return Payload { version: VERSION, bytes };
                }
            }
            // Nothing that has a name is left to forget.
            Action::Second(event @ SecondEvent::Forget { .. }) => return event.payload(),
            Action::Second(event) if !is_named => return event.payload(),
            Action::Second(event) => bytes = event.payload().bytes,
            Action::Create { item } => write(CREATE, 0, &[item]),
            Action::Remove { item } => write(REMOVE, 0, &[item]),
            Action::Count { item, quantity } => write(COUNT, quantity, &[item]),
            Action::TransferCreating { source, destination, quantity } => {
                write(TRANSFER_CREATING, quantity, &[source, destination]);
            }
            Action::ReserveExpiring { item, reservation, quantity, .. } => {
                write(RESERVE_EXPIRING, quantity, &[item, reservation])
            }
            Action::Expire { item, reservation } => write(EXPIRE, 0, &[item, reservation]),
        }
        let mut entities = Entities::new();
        self.entities(&mut entities);
        for id in entities.as_slice() {
            let name =
                names.iter().filter(|named| named.id == *id).map(|named| named.name).max().unwrap_or("");
            bytes.push(name.len() as u8);
            bytes.extend_from_slice(name.as_bytes());
        }
        Payload {
            version: if matches!(self, Action::Remove { .. }) { FOURTH_VERSION } else { THIRD_VERSION },
            bytes,
        }
    }

    /// Adds the entities that it touches, each once, in the order of their first appearance.
    #[inline]
    pub fn entities(&self, entities: &mut Entities) {
        match *self {
            Action::First(event) => event.entities(entities),
            Action::Second(event) => event.entities().for_each(|id| entities.push(id)),
            Action::Remove { item } | Action::Create { item } | Action::Count { item, .. } => {
                entities.push(item)
            }
            Action::TransferCreating { source, destination, quantity } => {
                InventoryEvent::Transfer { source, destination, quantity }.entities(entities);
            }
            Action::ReserveExpiring { item, reservation, .. } | Action::Expire { item, reservation } => {
                [item, reservation].into_iter().for_each(|id| entities.push(id));
            }
        }
    }
}

/// An event of any layout, read in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThirdEvent<'a> {
    /// What it does.
    pub action: Action<'a>,
    /// One text for each entity; no bytes in layouts 1 and 2.
    names: &'a [u8],
}

impl<'a> ThirdEvent<'a> {
    /// Reads a payload, and adds its entities to the empty list `entities`.
    ///
    /// # Errors
    /// [`InvalidEvent`] when [`Action::payload`] writes no such bytes.
    #[inline]
    pub fn parse(
        version: u16,
        payload: &'a [u8],
        entities: &mut Entities,
    ) -> Result<ThirdEvent<'a>, InvalidEvent> {
        let event = match version {
            VERSION => ThirdEvent { action: Action::First(InventoryEvent::parse(payload)?), names: &[] },
            SECOND_VERSION => ThirdEvent { action: Action::Second(SecondEvent::parse(payload)?), names: &[] },
            THIRD_VERSION | FOURTH_VERSION => split(version, payload)?,
            _ => return Err(Malformed::UnknownVersion.into()),
        };
        event.action.entities(entities);
        if version >= THIRD_VERSION {
            event.check_names(entities.as_slice())?;
        }
        Ok(event)
    }

    /// Its entities, as [`ThirdEvent::parse`] listed them, with their names.
    #[inline]
    pub fn named(&self, entities: &[EntityId]) -> impl Iterator<Item = Named<'a>> {
        entities.iter().scan(self.names, |rest, id| {
            let name;
            (name, *rest) = text_id::split(rest).unwrap_or_default();
            Some(Named { id: *id, name })
        })
    }

    #[inline]
    fn check_names(&self, entities: &[EntityId]) -> Result<(), InvalidEvent> {
        let mut rest = self.names;
        for id in entities {
            let name;
            (name, rest) = text_id::split(rest).ok_or(NameReason::BadName)?;
            if !(Named { id: *id, name }).is_well_formed() {
                return Err(NameReason::BadName.into());
            }
        }
        let is_older = matches!(self.action, Action::First(_) | Action::Second(_));
        match rest {
            [_, ..] => Err(Malformed::WrongLength.into()),
            // An older layout is the one encoding of this event.
            [] if is_older && self.names.len() == entities.len() => Err(NameReason::BadName.into()),
            [] => Ok(()),
        }
    }
}

/// Splits a payload of layout 3 or 4 into its action and its names.
#[inline]
fn split(version: u16, payload: &[u8]) -> Result<ThirdEvent<'_>, Malformed> {
    let head = u128::from_le_bytes(*payload.first_chunk().ok_or(Malformed::WrongLength)?);
    let (kind, detail, value) = (head as u16, (head >> 16) as u16, (head >> 64) as u64);
    let length = match kind {
        _ if (kind == REMOVE) != (version == FOURTH_VERSION) => return Err(Malformed::UnknownKind),
        ADJUST | INSPECT | CREATE | COUNT | REMOVE => 32,
        TRANSFER_LINES if !(1..=LINES_MAX).contains(&detail.into()) => return Err(Malformed::BadLineCount),
        TRANSFER_LINES => 16 + usize::from(detail) * size_of::<Line>(),
        SET_LIMITS | TRANSFER..=RELEASE | CONFIRM_PART | TRANSFER_CREATING..=EXPIRE => 48,
        _ => return Err(Malformed::UnknownKind),
    };
    let (fixed, names) = payload.split_at_checked(length).ok_or(Malformed::WrongLength)?;
    let id = |at: usize| EntityId(u128::from_le_bytes(fixed.as_chunks().0[at]));
    let item = |at: usize| item(id(at));
    let reservation = || Some(id(2)).filter(|id| !is_item(*id)).ok_or(Malformed::NotAReservation);
    let seconds = (head >> 32) as u32;
    let action = match kind {
        ..=INSPECT => Action::First(InventoryEvent::parse(fixed)?),
        CONFIRM_PART => Action::Second(SecondEvent::parse(fixed)?),
        // Without a time it is a reservation of an older layout.
        RESERVE_EXPIRING if detail == 0 && seconds > 0 => {
            Action::ReserveExpiring { item: item(1)?, reservation: reservation()?, quantity: value, seconds }
        }
        RESERVE_EXPIRING if detail == 0 => return Err(Malformed::UnknownKind),
        _ if head as u64 >> 16 != 0 || matches!(kind, CREATE | EXPIRE | REMOVE) && value != 0 => {
            return Err(Malformed::ReservedNotZero);
        }
        EXPIRE => Action::Expire { item: item(1)?, reservation: reservation()? },
        CREATE => Action::Create { item: item(1)? },
        REMOVE => Action::Remove { item: item(1)? },
        COUNT => Action::Count { item: item(1)?, quantity: value },
        _ => Action::TransferCreating { source: item(1)?, destination: item(2)?, quantity: value },
    };
    Ok(ThirdEvent { action, names })
}

/// The version of this layout, and of the logic that reads it.
pub const THIRD_VERSION: u16 = 3;

const CREATE: u16 = 11;
const COUNT: u16 = 12;
const TRANSFER_CREATING: u16 = 13;
const RESERVE_EXPIRING: u16 = 14;
const EXPIRE: u16 = 15;
const REMOVE: u16 = 16;
