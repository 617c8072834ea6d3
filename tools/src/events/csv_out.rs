//! Rows that this program writes. A spreadsheet runs none of their cells as a formula, and they read back unchanged.

use std::borrow::Cow;

/// One row, without its line end.
pub fn csv_row<'a>(cells: impl IntoIterator<Item = &'a str>, separator: char) -> String {
    let quoted = cells.into_iter().map(|cell| {
        let cell: Cow<'_, str> = guarded(cell);
        // A spreadsheet may split at another separator than ours, and so find a formula within a cell.
        match cell.contains([separator, ',', ';', '\t', '|', '"', '\n', '\r']) {
            true => format!("\"{}\"", cell.replace('"', "\"\"")).into(),
            false => cell,
        }
    });
    quoted.collect::<Vec<Cow<'_, str>>>().join(separator.encode_utf8(&mut [0; 4]))
}

/// An apostrophe stands before a formula, and around space that a reader would drop.
fn guarded(cell: &str) -> Cow<'_, str> {
    let is_number: bool =
        cell.strip_prefix('-').is_some_and(|rest| rest.bytes().all(|byte| b"0123456789.,".contains(&byte)));
    match [begins_oddly(cell) && !is_number, ends_oddly(cell)].map(|odd| if odd { "'" } else { "" }) {
        ["", ""] => cell.into(),
        [before, after] => [before, cell, after].concat().into(),
    }
}

/// The reverse.
pub(super) fn unguarded(cell: &str) -> &str {
    let cell: &str = cell.strip_prefix('\'').filter(|rest| begins_oddly(rest)).unwrap_or(cell);
    cell.strip_suffix('\'').filter(|rest| ends_oddly(rest)).unwrap_or(cell)
}

fn begins_oddly(cell: &str) -> bool {
    cell.trim_start_matches('\'').starts_with(|c: char| "=+-@".contains(c) || c.is_whitespace())
}

fn ends_oddly(cell: &str) -> bool {
    cell.trim_end_matches('\'').ends_with(char::is_whitespace)
}

/// The first column of a list of entities. It, or the column of problems, marks a table as written here.
pub const ENTITY: &str = "entity";
/// The first columns of a file of rejects: why a row is there, and how often which key was rejected.
pub(super) const PROBLEM: &str = "assize_problem";
pub(super) const RETRY: &str = "assize_retry";
/// The third one, if `--set` has a `rowid(…)`.
pub(super) const ROW_IDS: &str = "assize_rowid";
pub(super) const ADDED: [&str; 3] = [PROBLEM, RETRY, ROW_IDS];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn u12_every_cell_reads_back_and_none_is_a_formula() {
        let letters = ["", "'", "=", "-", " ", "1", "a"];
        for number in 0..7usize.pow(4) {
            let cell: String = (0..4).map(|at| letters[number / 7usize.pow(at) % 7]).collect();
            let written = guarded(&cell);
            assert_eq!(unguarded(written.trim()), cell);
            assert!(
                !written.starts_with(['=', '-'])
                    || written[1..].bytes().all(|byte| byte == b'1') && written.starts_with('-'),
                "{written}"
            );
        }
    }
}
