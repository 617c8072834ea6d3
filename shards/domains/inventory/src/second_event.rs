//! The events that version 2 adds. They have layout version 2; all others keep layout version 1.

use alloc::vec::Vec;

use assize_domain::{EVENT_ENTITIES_MAX, EntityId, Payload};

use crate::event::{item, reservation};
use crate::reason::Malformed;

/// An event that only [`crate::SecondInventory`] reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecondEvent<'a> {
    /// Takes a part of a reservation's stock out and releases the rest. Returns what `Confirm` returns.
    ConfirmPart {
        /// The reservation's item.
        item: EntityId,
        /// The reservation.
        reservation: EntityId,
        /// From 0 to all that it holds.
        quantity: u64,
    },
    /// Removes those of the reservations that version 1 has settled. Returns how many.
    Forget {
        /// 1 to 16 ids, little-endian.
        reservations: &'a [[u8; 16]],
    },
}

impl<'a> SecondEvent<'a> {
    /// Its bytes and their version.
    #[must_use]
    pub fn payload(&self) -> Payload {
        let (kind, value) = match *self {
            SecondEvent::ConfirmPart { quantity, .. } => (CONFIRM_PART, quantity),
            SecondEvent::Forget { .. } => (FORGET, 0),
        };
        let head = u128::from(kind) | u128::from(value) << 64;
        let words = [head].into_iter().chain(self.entities().map(|id| id.0));
        Payload { version: SECOND_VERSION, bytes: words.flat_map(u128::to_le_bytes).collect::<Vec<u8>>() }
    }

    /// Reads a payload.
    ///
    /// # Errors
    /// [`Malformed`] when [`SecondEvent::payload`] writes no such bytes.
    pub fn parse(payload: &'a [u8]) -> Result<SecondEvent<'a>, Malformed> {
        let ([head, ids @ ..], []) = payload.as_chunks::<16>() else { return Err(Malformed::WrongLength) };
        let head = u128::from_le_bytes(*head);
        let (kind, zeros, value) = (head as u16, head as u64 >> 16, (head >> 64) as u64);
        match (kind, ids) {
            _ if zeros != 0 || kind == FORGET && value != 0 => Err(Malformed::ReservedNotZero),
            (CONFIRM_PART, [of, settled]) => Ok(SecondEvent::ConfirmPart {
                item: item(id(of))?,
                reservation: reservation(id(settled))?,
                quantity: value,
            }),
            (FORGET, [_, ..]) if ids.len() <= EVENT_ENTITIES_MAX => {
                ids.iter().try_for_each(|bytes| reservation(id(bytes)).map(drop))?;
                Ok(SecondEvent::Forget { reservations: ids })
            }
            (CONFIRM_PART | FORGET, _) => Err(Malformed::WrongLength),
            _ => Err(Malformed::UnknownKind),
        }
    }

    /// The entities that it names, in their order.
    pub fn entities(&self) -> impl Iterator<Item = EntityId> + 'a {
        let (pair, list) = match *self {
            SecondEvent::ConfirmPart { item, reservation, .. } => (Some([item, reservation]), &[][..]),
            SecondEvent::Forget { reservations } => (None, reservations),
        };
        pair.into_iter().flatten().chain(list.iter().map(id))
    }
}

fn id(bytes: &[u8; 16]) -> EntityId {
    EntityId(u128::from_le_bytes(*bytes))
}

/// The version of these layouts, and of the logic that reads them.
pub const SECOND_VERSION: u16 = 2;

pub(crate) const CONFIRM_PART: u16 = 9;
const FORGET: u16 = 10;
