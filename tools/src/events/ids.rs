//! Ids that follow from cells: `uuid(…)` and `rowid(…)` in `--set` (U19).
//!
//! A ledger keeps these ids for years, and they alone stop a later export from paying again. So what is hashed here
//! must never change.

use std::collections::HashMap;
use std::fmt::Write as _;

use super::rows::{CellType, Row};

/// The UUID of a text.
pub(super) fn uuid_of(text: &str) -> u128 {
    as_uuid(blake3::Hasher::new_derive_key("assize table uuid").update(text.as_bytes()))
}

pub(super) fn push_uuid(id: u128, out: &mut String) {
    let digits = format!("{id:032x}");
    // Writing to a string cannot fail.
    let _ = write!(
        out,
        "{}-{}-{}-{}-{}",
        &digits[..8],
        &digits[8..12],
        &digits[12..16],
        &digits[16..20],
        &digits[20..]
    );
}

/// With the bits of version 8, which RFC 9562 keeps for other hashes than its own.
fn as_uuid(hasher: &blake3::Hasher) -> u128 {
    let mut bytes = [0; 16];
    hasher.finalize_xof().fill(&mut bytes);
    bytes[6] = bytes[6] & 0x0f | 0x80;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    u128::from_be_bytes(bytes)
}

/// One `rowid(…)` during one pass. It must see every row in the file's order, also the bad ones: else an id would
/// depend on what was left out.
pub(super) struct RowId {
    /// Its fixed text, which keeps the exports of two accounts apart.
    label: String,
    pub(super) places: Vec<usize>,
    /// How many rows have had these cells.
    seen: HashMap<u128, u32, ahash::RandomState>,
}

impl RowId {
    pub(super) fn new(label: String, places: Vec<usize>) -> RowId {
        RowId { label, places, seen: HashMap::default() }
    }

    pub(super) fn next(&mut self, row: &Row) -> u128 {
        let mut hasher = blake3::Hasher::new_derive_key("assize table rowid");
        hasher.update(self.label.as_bytes());
        // A bank may add an empty column at the end.
        let filled =
            self.places.iter().rposition(|place| !row.cell(*place).is_empty()).map_or(0, |last| last + 1);
        for place in &self.places[..filled] {
            let cell = row.typed(*place);
            // UTF-8 never has these bytes.
            hasher.update(&[0xff]);
            match cell.of_type {
                // `--decimal` decides how a sheet's number is written. The words of its format do not count.
                CellType::Number => {
                    let number = cell.text.split(' ').next().unwrap_or_default();
                    hasher.update(number.replace(',', ".").as_bytes())
                }
                _ => hasher.update(cell.text.as_bytes()),
            };
        }
        let count = self.seen.entry(as_uuid(&hasher)).or_default();
        *count += 1;
        as_uuid(hasher.update(&[0xfe]).update(&count.to_le_bytes()))
    }
}

/// The ids of a row as a file of rejects keeps them. That file lacks the equal rows before it, and its cells change.
pub(super) fn to_cell(ids: &[u128]) -> String {
    let mut cell = String::new();
    for id in ids {
        push_uuid(*id, &mut cell);
        cell.push(' ');
    }
    cell.trim_end().to_owned()
}

pub(super) fn from_cell(cell: &str) -> Option<Vec<u128>> {
    let id = |text: &str| u128::from_str_radix(&text.replace('-', ""), 16).ok().filter(|_| text.len() == 36);
    cell.split_whitespace().map(id).collect()
}
