//! The currency and the side that only the format of a number shows in an xlsx, as in `0.00" Dr"` (U37).

use std::io::{Read, Seek};

use calamine::{DataRef, NumberFormat, Xlsx, XlsxError};

use super::layout::Position;
use super::money::{REVERSED, is_currency, is_debit, is_symbol};

/// Those of one sheet.
#[derive(Default)]
pub(super) struct Formats {
    /// By style: each word behind a space.
    words: Vec<String>,
    /// The numbers that have words, in their order, with their styles.
    cells: Vec<(Position, usize)>,
}

impl Formats {
    /// None for a sheet with too many such numbers.
    pub(super) fn of(book: &mut Xlsx<impl Read + Seek>, sheet: &str) -> Result<Option<Formats>, XlsxError> {
        let mut reader = book.worksheet_cells_reader(sheet)?;
        let of_styles = reader.styles().iter().map(|style| style.number_format.as_ref());
        let words: Vec<String> = of_styles.map(|format| format.map(words_of).unwrap_or_default()).collect();
        if words.iter().all(String::is_empty) {
            return Ok(Some(Formats::default()));
        }
        let mut cells = Vec::new();
        while let Some((cell, style)) = reader.next_cell_with_style_id()? {
            let is_number = matches!(cell.get_value(), DataRef::Float(_) | DataRef::Int(_));
            if is_number && words.get(style).is_some_and(|words| !words.is_empty()) {
                cells.push((cell.get_position(), style));
            }
            if cells.len() > CELLS_MAX {
                return Ok(None);
            }
        }
        Ok(Some(Formats { words, cells }))
    }

    /// What stands behind the number of this cell.
    pub(super) fn words_at(&self, at: Position) -> &str {
        let found = self.cells.binary_search_by_key(&at, |(position, _)| *position);
        found.map_or("", |found| &self.words[self.cells[found].1])
    }
}

fn words_of(format: &NumberFormat) -> String {
    let shown = literals(&format.format_code);
    let (positive, negative) = shown.split_once(';').unwrap_or((&shown, ""));
    // A format with a part for negative numbers shows the stored sign.
    let has_one_part = !shown.contains(';');
    let has_side = |part: &str, debit: bool| words_in(part).any(|word| is_debit(word) == Some(debit));
    if !has_one_part && (has_side(positive, true) || has_side(negative, false)) {
        return format!(" {REVERSED}");
    }
    // The `$` of a built-in format stands for the currency of whoever opens the workbook.
    let is_built_in = format.format_id.is_some_and(|id| id < FIRST_OWN_FORMAT);
    let counts = |word: &&str| match is_debit(word) {
        Some(_) => has_one_part,
        None => is_currency(word) && !(is_built_in && *word == "$"),
    };
    words_in(positive).filter(counts).flat_map(|word| [" ", word]).collect()
}

fn words_in(part: &str) -> impl Iterator<Item = &str> {
    part.split(|c: char| !c.is_alphabetic() && !is_symbol(c))
}

/// A format's code without its quotes, colours, conditions and padding.
fn literals(code: &str) -> String {
    let mut shown = String::new();
    let mut chars = code.chars();
    while let Some(next) = chars.next() {
        match next {
            // As in `[$€-407]` and `[Red]`.
            '[' => {
                let inner: String = chars.by_ref().take_while(|c| *c != ']').collect();
                let currency = inner.strip_prefix('$').and_then(|rest| rest.split('-').next());
                shown.extend([" ", currency.unwrap_or_default(), " "]);
            }
            // The next character only gives a width.
            '_' | '*' => shown.extend(chars.next().map(|_| ' ')),
            '"' | '\\' => {}
            other => shown.push(other),
        }
    }
    shown
}

const FIRST_OWN_FORMAT: u32 = 164;
const CELLS_MAX: usize = 1 << 24;
