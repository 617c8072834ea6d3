//! States that begin with a name (O4). Only the states of versions 1 and 2 have 32 bytes, so the length tells the two
//! kinds apart.

use assize_domain::{ENTITY_STATE_BYTES_MAX, EntityId, StreamTime, text_id};

use crate::ids::is_item;
use crate::item::{ITEM_STATE_BYTES, ItemState};
use crate::name::{HOLD_BYTES_MAX, ITEM_NAME_BYTES_MAX, Named};
use crate::reservation::{RESERVATION_STATE_BYTES, ReservationState, Settlement};

/// The state of any item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedItem<'a> {
    /// `WAREHOUSE:SKU`; empty if numbers name it.
    pub name: &'a str,
    /// Its stock and limits.
    pub stock: ItemState,
}

impl<'a> NamedItem<'a> {
    /// Reads what a read of an item returns. `None` if the bytes are no such state.
    #[must_use]
    #[inline]
    pub fn parse(state: &'a [u8]) -> Option<NamedItem<'a>> {
        let (name, stock) = if is_unnamed(state) { ("", state) } else { text_id::split(state)? };
        Some(NamedItem { name, stock: ItemState::parse(stock)? })
    }

    pub(crate) fn encode(&self) -> StateBytes {
        let mut bytes = StateBytes::new();
        if !self.name.is_empty() {
            bytes.push_text(self.name);
        }
        bytes.push(&self.stock.encode());
        bytes
    }
}

/// The state of any reservation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedHold<'a> {
    /// Its own name; empty if a number names it.
    pub name: &'a str,
    /// Its item's name; empty if numbers name that.
    pub item_name: &'a str,
    /// Its item, its quantity and how it stands.
    pub reservation: ReservationState,
    /// When it is released by itself.
    pub expires: Option<StreamTime>,
}

impl<'a> NamedHold<'a> {
    /// Reads what a read of a reservation returns. `None` if the bytes are no such state.
    #[must_use]
    pub fn parse(state: &'a [u8]) -> Option<NamedHold<'a>> {
        if is_unnamed(state) {
            return Some(NamedHold {
                name: "",
                item_name: "",
                reservation: ReservationState::parse(state)?,
                expires: None,
            });
        }
        let (name, rest) = text_id::split(state)?;
        let (item_name, rest) = text_id::split(rest)?;
        let (item, rest) = match item_name {
            "" => rest.split_first_chunk().map(|(id, rest)| (EntityId(u128::from_le_bytes(*id)), rest))?,
            _ => (Named::hashed(true, item_name).id, rest),
        };
        let (quantity, rest) = rest.split_first_chunk()?;
        let (expires, rest) = rest.split_first_chunk::<EXPIRY_BYTES>()?;
        let expires: Option<StreamTime> =
            Some(StreamTime(u64::from_le_bytes(*expires))).filter(|time| time.0 > 0);
        let zeros: usize = (state.len() - rest.len() == UNNAMED_BYTES).into();
        let reservation =
            ReservationState { item, quantity: u64::from_le_bytes(*quantity), settlement: Settlement::Open };
        (rest == &[0][..zeros]).then_some(NamedHold { name, item_name, reservation, expires })
    }

    /// The item that it holds stock of.
    #[must_use]
    pub fn item(&self) -> Named<'a> {
        Named { id: self.reservation.item, name: self.item_name }
    }

    pub(crate) fn encode(&self) -> StateBytes {
        let mut bytes = StateBytes::new();
        if self.name.is_empty() && self.item_name.is_empty() && self.expires.is_none() {
            bytes.push(&self.reservation.encode());
            return bytes;
        }
        assert_eq!(self.reservation.settlement, Settlement::Open, "version 3 removes what it settles");
        bytes.push_text(self.name);
        bytes.push_text(self.item_name);
        if self.item_name.is_empty() {
            bytes.push(&self.reservation.item.0.to_le_bytes());
        }
        bytes.push(&self.reservation.quantity.to_le_bytes());
        bytes.push(&self.expires.map_or(0, |time| time.0).to_le_bytes());
        if is_unnamed(bytes.as_slice()) {
            bytes.push(&[0]);
        }
        bytes
    }
}

/// Whether a state has the form of versions 1 and 2.
#[inline]
pub(crate) fn is_unnamed(state: &[u8]) -> bool {
    state.len() == UNNAMED_BYTES
}

/// An entity with the name that its state has.
pub(crate) fn named_by(id: EntityId, state: &[u8]) -> Option<Named<'_>> {
    let name = if is_item(id) { NamedItem::parse(state)?.name } else { NamedHold::parse(state)?.name };
    Some(Named { id, name })
}

/// A state on the stack: evaluation allocates nothing.
pub(crate) struct StateBytes {
    bytes: [u8; ENTITY_STATE_BYTES_MAX],
    length: usize,
}

impl StateBytes {
    fn new() -> StateBytes {
        StateBytes { bytes: [0; ENTITY_STATE_BYTES_MAX], length: 0 }
    }

    pub(crate) fn as_slice(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    fn push(&mut self, bytes: &[u8]) {
        self.bytes[self.length..][..bytes.len()].copy_from_slice(bytes);
        self.length += bytes.len();
    }

    fn push_text(&mut self, text: &str) {
        self.push(&[text.len() as u8]);
        self.push(text.as_bytes());
    }
}

/// The longest state: a hold with both names at their limits.
pub(crate) const STATE_BYTES_MAX: usize = 1 + HOLD_BYTES_MAX + 1 + ITEM_NAME_BYTES_MAX + 8 + EXPIRY_BYTES;

/// The time at which a hold expires. All zeros mean never.
const EXPIRY_BYTES: usize = 8;

const UNNAMED_BYTES: usize = ITEM_STATE_BYTES;

const _: () = assert!(RESERVATION_STATE_BYTES == UNNAMED_BYTES && STATE_BYTES_MAX <= ENTITY_STATE_BYTES_MAX);
