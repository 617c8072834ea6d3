//! Responses that end with names (O5). The outcome stream does not keep events, so only the response can tell its
//! readers what a rejected event named, or which hold is gone.

use assize_domain::{RESPONSE_BYTES_MAX, Response};

use crate::inspected::Inspected;
use crate::item::ITEM_STATE_BYTES;
use crate::name::{HOLD_BYTES_MAX, ITEM_NAME_BYTES_MAX};
use crate::named_state::STATE_BYTES_MAX;

/// Any response of the inventory, split into its values and its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedResponse<'a> {
    /// What an event without names returns: [`crate::Quantities`], or an inspection's byte and state.
    pub values: &'a [u8],
    /// Whether the values are an inspection's.
    pub is_inspection: bool,
    /// The name of the event's first item; empty if it has none.
    pub item: &'a str,
    /// The name of its hold; empty if it has none.
    pub hold: &'a str,
}

impl<'a> NamedResponse<'a> {
    /// Reads a response. `None` if it is not one of the inventory's.
    #[must_use]
    pub fn parse(response: &'a [u8]) -> Option<NamedResponse<'a>> {
        if is_unnamed(response.len()) {
            let is_inspection = Inspected::parse(response).is_some();
            return Some(NamedResponse { values: response, is_inspection, item: "", hold: "" });
        }
        let (rest, &[item, hold, flags]) = response.split_last_chunk()?;
        let split = |bytes: &'a [u8], last: u8| bytes.split_at_checked(bytes.len().checked_sub(last.into())?);
        let (rest, zeros) = split(rest, flags & !INSPECTION).filter(|(_, zeros)| zeros.len() <= ZEROS_MAX)?;
        let (rest, hold) = split(rest, hold)?;
        let (values, item) = split(rest, item)?;
        let (item, hold) = (str::from_utf8(item).ok()?, str::from_utf8(hold).ok()?);
        let is_inspection = flags & INSPECTION != 0;
        let is_whole =
            (is_inspection || !item.is_empty() || !hold.is_empty()) && zeros.iter().all(|byte| *byte == 0);
        is_whole.then_some(NamedResponse { values, is_inspection, item, hold })
    }
}

/// Appends the names to the values that `response` has.
pub(crate) fn push_names(response: &mut Response, item: &str, hold: &str, is_inspection: bool) {
    response.extend_from_slice(item.as_bytes());
    response.extend_from_slice(hold.as_bytes());
    let mut zeros = 0;
    while is_unnamed(response.as_slice().len() + TAIL_BYTES) {
        response.extend_from_slice(&[0]);
        zeros += 1;
    }
    let flags = zeros | if is_inspection { INSPECTION } else { 0 };
    response.extend_from_slice(&[item.len() as u8, hold.len() as u8, flags]);
}

/// Whether responses without names have this length: quantities, or an inspection.
fn is_unnamed(length: usize) -> bool {
    length.is_multiple_of(8) || length == 1 || length == 1 + ITEM_STATE_BYTES
}

/// The two lengths, and the number of zeros before them together with [`INSPECTION`].
const TAIL_BYTES: usize = 3;
const INSPECTION: u8 = 0x80;

/// Only 32 and 33 are lengths in a row that belong to responses without names.
const ZEROS_MAX: usize = 2;

const _: () = assert!(
    1 + STATE_BYTES_MAX + ITEM_NAME_BYTES_MAX + HOLD_BYTES_MAX + ZEROS_MAX + TAIL_BYTES <= RESPONSE_BYTES_MAX,
    "the longest values, an inspection's or those of eight lines, fit beside both names"
);
