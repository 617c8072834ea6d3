//! What items and reservations are called: by numbers, or by text (O1 to O3).

use alloc::format;
use alloc::string::String;
use core::fmt;

use assize_domain::notation::number_from_text;
use assize_domain::{EntityId, NotationError, text_id};

use crate::ids::{is_item, item_id, reservation_id};

/// An item or a reservation, with its name if it has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Named<'a> {
    /// Its id.
    pub id: EntityId,
    /// `WAREHOUSE:SKU`, or a hold's name. Empty if numbers name it.
    pub name: &'a str,
}

impl<'a> Named<'a> {
    /// Reads `sku:WAREHOUSE:SKU`, `hold:NAME`, `item:WAREHOUSE:SKU` or `reservation:NUMBER`.
    ///
    /// # Errors
    /// [`NotationError`] says what to write instead.
    pub fn parse(text: &'a str) -> Result<Named<'a>, NotationError> {
        match text.split_once(':') {
            Some(("sku", name)) => Named::of(true, name),
            Some(("hold", name)) => Named::of(false, name),
            Some(("item", numbers)) if numbers.contains(':') => {
                numbered_item(numbers).map(Named::from).map_err(|error| with_advice(&error, "sku", numbers))
            }
            Some(("reservation", number)) => numbered_reservation(number)
                .map(Named::from)
                .map_err(|error| with_advice(&error, "hold", number)),
            Some(("id", both)) if let Some(named) = Named::mismatched(both) => Ok(named),
            _ => Err(NotationError::new(format!(
                "'{}' names no entity of the inventory; expected {ITEM_FORM} or {RESERVATION_FORM}",
                shortened(text)
            ))),
        }
    }

    /// The item or the hold of this name. Plain decimals are the numbers that they spell (O2).
    fn of(item: bool, name: &'a str) -> Result<Named<'a>, NotationError> {
        match (as_number(item, name), fault_of(item, name)) {
            (Some(id), _) => Ok(id.into()),
            (None, None) => Ok(Named::hashed(item, name)),
            (None, Some(fault)) => Err(NotationError::new(format!("'{}' {fault}", shortened(name)))),
        }
    }

    /// An id beside a name that is not its own, as a faulty sender may have put them into the log.
    fn mismatched(both: &'a str) -> Option<Named<'a>> {
        let (id, name) = both.split_once(':').filter(|(id, name)| id.len() == 32 && !name.is_empty())?;
        Some(Named { id: EntityId(u128::from_str_radix(id, 16).ok()?), name }).filter(Named::is_well_formed)
    }

    /// The entity of a name that [`Named::is_well_formed`].
    pub(crate) fn hashed(item: bool, name: &'a str) -> Named<'a> {
        Named { id: text_id::hashed(if item { ITEM_TAG } else { HOLD_TAG }, name), name }
    }

    /// Whether [`Named::parse`] could have given this name to an entity of this kind. It does not hash.
    #[inline]
    pub(crate) fn is_well_formed(&self) -> bool {
        let item = is_item(self.id);
        self.name.is_empty() || as_number(item, self.name).is_none() && fault_of(item, self.name).is_none()
    }

    /// Whether it has a name, and its id is the hash of that.
    pub(crate) fn is_hashed(&self) -> bool {
        let is_tagged = matches!(text_id::tag_of(self.id), ITEM_TAG | HOLD_TAG);
        is_tagged && !self.name.is_empty() && Named::hashed(is_item(self.id), self.name).id == self.id
    }
}

impl From<EntityId> for Named<'_> {
    fn from(id: EntityId) -> Self {
        Named { id, name: "" }
    }
}

impl fmt::Display for Named<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Named { id: EntityId(number), name } = *self;
        match (is_item(self.id), name) {
            (true, "") => write!(f, "item:{}:{}", (number >> 64) as u64, number as u64),
            (false, "") => write!(f, "reservation:{}", number & !(1 << 127)),
            _ if !self.is_hashed() => write!(f, "id:{number:032x}:{name}"),
            (true, _) => write!(f, "sku:{name}"),
            (false, _) => write!(f, "hold:{name}"),
        }
    }
}

/// The id that a name spells, if it has only plain decimals that fit.
#[inline]
fn as_number(item: bool, name: &str) -> Option<EntityId> {
    if !item {
        return plain::<u128>(name).filter(|number| *number < 1 << 127).map(reservation_id);
    }
    let (warehouse, sku) = halves(name)?;
    let sku = plain(sku)?;
    Some(item_id(plain::<u64>(warehouse).filter(|number| *number < 1 << 63)?, sku))
}

#[inline]
fn plain<T: core::str::FromStr>(text: &str) -> Option<T> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit()) && (text == "0" || !text.starts_with('0'));
    is_plain.then(|| text.parse().ok())?
}

/// Warehouse and SKU.
#[inline]
fn halves(name: &str) -> Option<(&str, &str)> {
    let colon = name.bytes().position(|byte| byte == b':')?;
    Some((&name[..colon], &name[colon + 1..]))
}

/// Why a text is no name.
#[inline]
fn fault_of(item: bool, name: &str) -> Option<&'static str> {
    match item {
        _ if name.bytes().any(|byte| byte == 0) => Some("has a NUL character"),
        true if halves(name).is_none_or(|(warehouse, sku)| warehouse.is_empty() || sku.is_empty()) => {
            Some("lacks its warehouse or its SKU: write sku:WAREHOUSE:SKU, such as sku:1:85123A")
        }
        true if name.len() > ITEM_NAME_BYTES_MAX => Some("is too long: warehouse and SKU share 72 bytes"),
        false if name.is_empty() => Some("is empty: write hold:NAME, such as hold:536365/1"),
        false if name.len() > HOLD_BYTES_MAX => Some("is too long: a hold's name has at most 36 bytes"),
        _ => None,
    }
}

fn numbered_item(numbers: &str) -> Result<EntityId, NotationError> {
    let (warehouse, sku) = halves(numbers).unwrap_or_default();
    let warehouse: u64 = number_from_text(warehouse).map_err(|error| error.within("warehouse"))?;
    let sku = number_from_text(sku).map_err(|error| error.within("sku"))?;
    if warehouse >= 1 << 63 {
        return Err(NotationError::new(format!("{warehouse} is not below 2^63")).within("warehouse"));
    }
    Ok(item_id(warehouse, sku))
}

fn numbered_reservation(number: &str) -> Result<EntityId, NotationError> {
    let number: u128 = number_from_text(number).map_err(|error| error.within("number"))?;
    if number >= 1 << 127 {
        return Err(NotationError::new(format!("{number} is not below 2^127")).within("number"));
    }
    Ok(reservation_id(number))
}

fn with_advice(error: &NotationError, prefix: &str, name: &str) -> NotationError {
    error.clone().with_advice(&format!("For a name that is text, write {prefix}:{}", shortened(name)))
}

fn shortened(text: &str) -> String {
    text.chars().take(SHOWN_CHARACTERS_MAX).collect()
}

/// Bytes of an item's name: 72 for warehouse and SKU, so that each may be a UUID, and the colon.
pub const ITEM_NAME_BYTES_MAX: usize = 73;

/// Bytes of a hold's name: a UUID.
pub const HOLD_BYTES_MAX: usize = 36;

pub(crate) const ITEM_FORM: &str = "item:WAREHOUSE:SKU, such as item:1:1001 (with text: sku:1:85123A)";
pub(crate) const RESERVATION_FORM: &str =
    "reservation:NUMBER, such as reservation:77 (with text: hold:536365/1)";

/// The top bytes of hashed ids. Their highest bit tells items from reservations, as in numbered ones.
const ITEM_TAG: u8 = 0x7f;
const HOLD_TAG: u8 = 0xff;

/// Characters of a foreign name in a message.
const SHOWN_CHARACTERS_MAX: usize = 60;
