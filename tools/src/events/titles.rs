//! What the rows of a header call its columns. In a header of several rows, an upper title may span several columns.

use super::csv_out::PROBLEM;
use super::rows::Row;

/// For each column its titles, from the top down.
pub(super) struct Titles(Vec<Vec<String>>);

impl Titles {
    pub(super) fn of(levels: &[Row]) -> Titles {
        let width = levels.iter().map(Row::len).max().unwrap_or(0);
        let mut columns: Vec<Vec<String>> = vec![Vec::new(); width];
        for (depth, level) in levels.iter().enumerate() {
            let is_divided = |at: usize| {
                levels[depth + 1..].iter().any(|lower| !["", level.cell(at)].contains(&lower.cell(at)))
            };
            let mut spanning = "";
            for (at, titles) in columns.iter_mut().enumerate() {
                let title =
                    if level.cell(at).is_empty() && is_divided(at) { spanning } else { level.cell(at) };
                spanning = if is_divided(at) { title } else { "" };
                // A title that is merged downwards stands in each of its rows.
                if !title.is_empty() && titles.last().is_none_or(|last| last != title) {
                    titles.push(title.to_owned());
                }
            }
        }
        Titles(columns)
    }

    /// One name for each column.
    pub(super) fn joined(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|titles| titles.join(" "))
    }

    /// The columns that have this title, or whose titles together are this name.
    pub(super) fn places(&self, wanted: &str) -> Vec<usize> {
        let wanted = plain(wanted);
        let is_it = |titles: &[String]| {
            titles.iter().any(|title| plain(title) == wanted)
                || [" ", "/", " / ", "."].iter().any(|mark| plain(&titles.join(mark)) == wanted)
        };
        (0..self.0.len()).filter(|at| is_it(&self.0[*at])).collect()
    }
}

/// Whether the first of the rows `below` a header's row still belongs to the header.
pub(super) fn goes_on(upper: &Row, below: &[Row]) -> bool {
    let Some((lower, data)) = below.split_first() else { return false };
    if lower.cell(0) == PROBLEM {
        return true;
    }
    let columns = || 0..upper.len().max(lower.len());
    let is_own = |at: usize| !lower.cell(at).is_empty() && !lower.typed(at).is_merged;
    let is_above_figures = |at: usize| data.iter().any(|row| is_figure(row.cell(at)));
    // A note beside the table may be merged from the header down, too. So that alone does not make a header.
    if columns().any(|at| lower.typed(at).is_merged) {
        let is_subtitle = |at: usize| is_own(at) && (upper.cell(at).is_empty() || is_above_figures(at));
        return !has_values(lower) && columns().any(is_subtitle);
    }
    let is_undivided =
        |at: usize| !upper.cell(at).is_empty() && ["", upper.cell(at)].contains(&lower.cell(at));
    let is_subtitle = |at: usize| {
        ["", upper.cell(at - 1)].contains(&upper.cell(at))
            && is_own(at)
            && is_own(at - 1)
            && is_above_figures(at)
    };
    !has_values(lower) && columns().any(is_undivided) && columns().skip(1).any(is_subtitle)
}

/// Whether a row has a figure that is no title. Two years side by side are titles.
pub(super) fn has_values(row: &Row) -> bool {
    let years =
        row.cells().filter(|cell| cell.parse().is_ok_and(|year: u16| (1990..2100).contains(&year))).count();
    row.cells().filter(|cell| is_figure(cell)).count() > if years > 1 { years } else { 0 }
}

/// Whether a cell is mostly digits, as amounts and dates are and titles are not.
pub(super) fn is_figure(cell: &str) -> bool {
    cell.matches(|c: char| c.is_ascii_digit()).count() > cell.matches(char::is_alphabetic).count()
}

/// A title without its case and its line breaks.
fn plain(title: &str) -> String {
    title.split_whitespace().collect::<Vec<&str>>().join(" ").to_lowercase()
}
