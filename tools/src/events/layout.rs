//! What a sheet says beside the values of its cells, and the letters of its columns.

use std::collections::HashMap;
use std::ops::Range;

/// A row and a column, from 0.
pub(super) type Position = (u32, u32);

#[derive(Debug, Default)]
pub(super) struct Layout {
    /// The rows that a filter or a person has hidden, in their order.
    pub(super) hidden: Vec<Range<u32>>,
    /// For each cell that is merged with cells below it: the last of their rows.
    pub(super) merged: HashMap<Position, u32>,
    /// The formulas without a result that the sheet's reader passes over, in their order.
    pub(super) uncomputed: Vec<Position>,
    /// The workbook asks to compute all its formulas. A program that cannot compute them then stores 0 for each.
    pub(super) has_stale_results: bool,
}

impl Layout {
    pub(super) fn hide(&mut self, rows: Range<u32>) {
        let has_room = self.hidden.len() < ENTRIES_MAX;
        match self.hidden.last_mut() {
            Some(last) if rows.start <= last.end => last.end = last.end.max(rows.end),
            _ if has_room => self.hidden.push(rows),
            _ => {}
        }
    }

    pub(super) fn merge(&mut self, first: Position, last_row: u32) {
        if last_row > first.0 && self.merged.len() < ENTRIES_MAX {
            self.merged.insert(first, last_row);
        }
    }
}

/// `A` is 0, and `AA` is 26.
pub(super) fn place_of_letters(letters: &str) -> Option<usize> {
    let is_valid =
        (1..=3).contains(&letters.len()) && letters.bytes().all(|letter| letter.is_ascii_uppercase());
    is_valid
        .then(|| letters.bytes().fold(0, |number, letter| number * 26 + usize::from(letter - b'A') + 1) - 1)
}

pub(super) fn letters_of(place: usize) -> String {
    let mut letters = (place / 26).checked_sub(1).map_or_else(String::new, letters_of);
    letters.push(char::from(b'A' + (place % 26) as u8));
    letters
}

/// A few bytes of an archive can hold any number. Cells of later merges stay empty, and are refused as such.
pub(super) const ENTRIES_MAX: usize = 1 << 22;
