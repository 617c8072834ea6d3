//! Which line of a table is its header, and what separates its cells.

use std::cmp::Reverse;

use super::Mistake;
use super::rows::{Row, Rows, named_separator};
use super::table_flags::Setting;
use super::text::Text;
use crate::shown::shown;

/// The header, with the first rows of the table around it.
pub(super) struct Header {
    pub(super) separator: char,
    rows: Vec<Row>,
    /// Which of them it is.
    at: usize,
}

impl Header {
    /// Finds the header, which may stand below a title.
    pub(super) fn find(text: &Text, settings: &[Setting]) -> Result<Header, Mistake> {
        let mut window = text.window();
        window.fill().map_err(|why| (0, why))?;
        if window.has_end() && window.rest().trim().is_empty() {
            return Err((0, "there is no row in it".to_owned()));
        }
        let named: Option<char> =
            text.sheet.map(|_| ',').or(named_separator(window.rest()).map(|(named, _)| named));
        let candidates: Vec<char> = named.map_or(SEPARATORS.to_vec(), |named| vec![named]);
        let mut found: Vec<Header> =
            candidates.iter().filter_map(|separator| Header::with(text, *separator, settings)).collect();
        found.sort_by_key(|header| Reverse(header.rank()));
        if let [first, second, ..] = &found[..]
            && first.rank() == second.rank()
            && first.row().len() > 1
        {
            let why = format!(
                "cells may be separated by {:?} or by {:?}: begin the file with a line sep={}",
                first.separator, second.separator, first.separator
            );
            return Err((first.row().line, why));
        }
        found.into_iter().next().ok_or_else(|| no_header(text, &candidates, settings))
    }

    pub(super) fn row(&self) -> &Row {
        &self.rows[self.at]
    }

    /// The rows that are passed over as a title.
    pub(super) fn above(&self) -> &[Row] {
        &self.rows[..self.at]
    }

    /// The first rows of data.
    pub(super) fn below(&self) -> &[Row] {
        &self.rows[self.at + 1..]
    }

    /// Where a column is.
    pub(super) fn place(&self, wanted: &str) -> Result<usize, String> {
        let exact = self.row().cells().filter(|column| *column == wanted).count() == 1;
        let is_it = |column: &str| if exact { column == wanted } else { is_column(column, wanted) };
        let mut places = self.row().cells().enumerate().filter(|(_, column)| is_it(column));
        match (places.next(), places.next()) {
            (Some((place, _)), None) => Ok(place),
            (None, _) => Err(format!(
                "there is no column {}; the header has {}",
                shown(wanted),
                listed(self.row().cells())
            )),
            (Some(_), Some(_)) => Err(format!("the column {} is there twice", shown(wanted))),
        }
    }

    /// The first row with all the columns that are wanted, if this separates cells. If none are named, the first with
    /// more than one cell, or the first one of a table with one column.
    fn with(text: &Text, separator: char, settings: &[Setting]) -> Option<Header> {
        let (rows, _) = first_rows(text, separator);
        let wanted: Vec<&str> = settings.iter().flat_map(Setting::columns).collect();
        let has = |row: &Row, column: &str| row.cells().any(|cell| is_column(cell, column));
        let at = match wanted.is_empty() {
            false => rows.iter().position(|row| wanted.iter().all(|column| has(row, column)))?,
            true => rows.iter().position(|row| row.filled() > 1).unwrap_or(0),
        };
        (at < rows.len()).then_some(Header { separator, rows, at })
    }

    /// Of several the greatest is right.
    fn rank(&self) -> (bool, bool, Reverse<u64>, usize) {
        let count = self.row().len();
        (count > 1, self.below().iter().all(|row| row.len() == count), Reverse(self.row().line), count)
    }
}

fn is_column(column: &str, wanted: &str) -> bool {
    column.to_lowercase() == wanted.to_lowercase()
}

/// The rows among which the header is looked for, and what ended them early.
fn first_rows(text: &Text, separator: char) -> (Vec<Row>, Option<Mistake>) {
    let (mut rows, mut row, mut bytes) = (Vec::new(), Row::default(), 0);
    let read = Rows::new(text, separator).and_then(|mut reader| {
        while rows.len() < ROWS_LOOKED_AT && bytes < BYTES_LOOKED_AT && reader.read(&mut row)? {
            bytes += row.cells().map(str::len).sum::<usize>();
            rows.push(row.clone());
        }
        Ok(())
    });
    (rows, read.err())
}

fn listed<'a>(cells: impl Iterator<Item = &'a str>) -> String {
    cells.filter(|cell| !cell.is_empty()).take(100).map(shown).collect::<Vec<String>>().join(", ")
}

/// Shows the row that comes nearest, and what that lacks.
fn no_header(text: &Text, separators: &[char], settings: &[Setting]) -> Mistake {
    let (rows, mistakes): (Vec<Vec<Row>>, Vec<Option<Mistake>>) =
        separators.iter().map(|separator| first_rows(text, *separator)).unzip();
    let wanted = || settings.iter().flat_map(Setting::columns);
    let lacking = |row: &Row| {
        wanted().filter(|column| !row.cells().any(|cell| is_column(cell, column))).collect::<Vec<&str>>()
    };
    let nearest =
        rows.iter().flatten().min_by_key(|row| (lacking(row).len(), Reverse(row.filled()), row.line));
    let row: &Row = match (nearest, mistakes.into_iter().flatten().next()) {
        (_, Some(mistake)) if nearest.is_none_or(|row| row.len() == 1) => return mistake,
        (Some(row), _) => row,
        _ => return (0, "there is no row in it".to_owned()),
    };
    let (all, lacks) = (listed(wanted()), listed(lacking(row).into_iter()));
    let missing = format!(
        "no line has all of the columns {all}. Line {} lacks {lacks}, and has {}",
        row.line,
        listed(row.cells())
    );
    match text.guessed_from.filter(|_| !lacks.is_ascii()) {
        Some(_) => (0, format!("{missing}. The file is not UTF-8: {}", super::CODE_PAGE_ADVICE)),
        None => (0, missing),
    }
}

const SEPARATORS: [char; 4] = [';', '\t', ',', '|'];

/// The header is looked for among them, and the separator by them.
const ROWS_LOOKED_AT: usize = 100;
const BYTES_LOOKED_AT: usize = 4 << 20;
