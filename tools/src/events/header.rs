//! Which line of a table is its header, and what separates its cells.

use std::cmp::Reverse;
use std::ops::Range;

use super::csv_out::{ADDED, ENTITY};
use super::layout::{letters_of, place_of_letters};
use super::rows::{Row, Rows, named_separator};
use super::table_flags::Setting;
use super::text::{Text, is_undecoded};
use super::titles::{Titles, goes_on, has_values, is_figure};
use super::{CODE_PAGE_ADVICE, Mistake};
use crate::shown::shown;

/// The header, with the first rows of the table around it.
pub(super) struct Header {
    pub(super) separator: char,
    rows: Vec<Row>,
    /// Which of them it is. A table whose columns go by their letters may have none.
    levels: Range<usize>,
    /// One name for each column, and the last line of the header.
    row: Row,
    titles: Titles,
    pub(super) naming: Naming,
}

/// How `--set` names the columns. Of several ways that fit a table, the last is right.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Naming {
    OnlyLetters,
    TitlesAndLetters,
    SeveralRows,
    OneRow,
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
            text.sheet.as_ref().map(|_| ',').or(named_separator(window.rest()).map(|(named, _)| named));
        let candidates: Vec<char> = named.map_or(SEPARATORS.to_vec(), |named| vec![named]);
        let mut found: Vec<Header> =
            candidates.iter().filter_map(|separator| Header::with(text, *separator, settings)).collect();
        found.sort_by_key(|header| Reverse((header.naming, header.rank())));
        if let [first, second, ..] = &found[..]
            && (first.naming, first.rank()) == (second.naming, second.rank())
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
        &self.row
    }

    /// The header as the file has it.
    pub(super) fn levels(&self) -> &[Row] {
        &self.rows[self.levels.clone()]
    }

    /// The rows that are passed over as a title.
    pub(super) fn above(&self) -> &[Row] {
        &self.rows[..self.levels.start]
    }

    /// The first rows of data.
    pub(super) fn below(&self) -> &[Row] {
        &self.rows[self.levels.end..]
    }

    /// How many columns a file of rejects has before the table's own.
    pub(super) fn added(&self) -> usize {
        self.row.cells().take_while(|cell| ADDED.contains(cell)).count()
    }

    /// Whether `assizectl list` wrote it.
    pub(super) fn is_of_a_list(&self) -> bool {
        self.row.cell(0) == ENTITY
    }

    /// Where a column is, by its name, one of its titles, or its letter.
    pub(super) fn place(&self, wanted: &str) -> Result<usize, String> {
        let named = |is_it: &dyn Fn(&str) -> bool| {
            (0..self.row.len()).filter(|at| is_it(self.row.cell(*at))).collect()
        };
        let mut places: Vec<usize> = named(&|column| column == wanted);
        if places.len() != 1 {
            places = named(&|column| is_column(column, wanted));
        }
        if places.is_empty() {
            places = self.titles.places(wanted);
        }
        match places[..] {
            [place] => Ok(place),
            [] => lettered(wanted).map(|at| at + self.added()).filter(|at| *at < self.row.len()).ok_or_else(
                || {
                    let missing = format!(
                        "there is no column {}; the header has {}",
                        shown(wanted),
                        listed(self.row.cells())
                    );
                    with_advice(missing, &self.row)
                },
            ),
            _ => {
                let names: Vec<String> = places.iter().take(10).map(|at| self.clear_name(*at)).collect();
                Err(format!("the column {} is there twice: name one of {}", shown(wanted), names.join(", ")))
            }
        }
    }

    /// A name that only this column has.
    fn clear_name(&self, place: usize) -> String {
        let name = self.row.cell(place);
        match self.row.cells().filter(|other| is_column(other, name)).count() {
            1 => shown(name),
            _ => shown(&letters_of(place.saturating_sub(self.added()))),
        }
    }

    /// The header, if this separates cells.
    fn with(text: &Text, separator: char, settings: &[Setting]) -> Option<Header> {
        let (rows, _) = first_rows(text, separator);
        let wanted: Vec<&str> = settings.iter().flat_map(Setting::columns).collect();
        let (mut levels, naming) = levels_in(&rows, &wanted)?;
        while naming != Naming::OnlyLetters
            && levels.len() < LEVELS_MAX
            && goes_on(&rows[levels.end - 1], &rows[levels.end..])
        {
            levels.end += 1;
        }
        let titles = Titles::of(&rows[levels.clone()]);
        let line = rows[levels.clone()].last().map_or(0, |last| last.line);
        let row = match naming {
            Naming::OnlyLetters => {
                let width = width_of(&rows[levels.end..], &wanted, text.sheet.is_some())?;
                Row::of(line, (0..width).map(letters_of))
            }
            _ if levels.len() == 1 => rows[levels.start].clone(),
            _ => Row::of(line, titles.joined()),
        };
        let has_place =
            |name: &&str| !titles.places(name).is_empty() || lettered(name).is_some_and(|at| at < row.len());
        let fits = naming != Naming::TitlesAndLetters || wanted.iter().all(has_place);
        fits.then_some(Header { separator, rows, levels, row, titles, naming })
    }

    /// Of several the greatest is right.
    fn rank(&self) -> (bool, bool, Reverse<u64>, usize) {
        let count = self.row().len();
        // Where no title is looked for, the wrong separator finds a figure in an earlier line.
        let line = if self.naming == Naming::OnlyLetters { 0 } else { self.row().line };
        (count > 1, self.below().iter().all(|row| row.len() == count), Reverse(line), count)
    }
}

/// The first rows with all the columns that are wanted. If none are named, the first row with more than one cell, or
/// the first one of a table with one column.
fn levels_in(rows: &[Row], wanted: &[&str]) -> Option<(Range<usize>, Naming)> {
    let first = rows.iter().position(|row| row.filled() > 1).or((!rows.is_empty()).then_some(0))?;
    if wanted.is_empty() {
        return Some((first..first + 1, Naming::OneRow));
    }
    let titles: Vec<&str> = wanted.iter().copied().filter(|name| lettered(name).is_none()).collect();
    let has_all = |row: &Row| wanted.iter().all(|name| row.cells().any(|cell| is_column(cell, name)));
    // A row of data may well have a cell `C`.
    let is_data = |at: usize| titles.is_empty() && at != first && rows[at].cells().any(is_figure);
    if let Some(at) = (0..rows.len()).find(|at| has_all(&rows[*at]) && !is_data(*at)) {
        return Some((at..at + 1, Naming::OneRow));
    }
    if titles.is_empty() {
        return Some((above_the_data(rows, wanted).unwrap_or(first..first + 1), Naming::OnlyLetters));
    }
    let mut all = (1..=LEVELS_MAX).flat_map(|depth| (depth..=rows.len()).map(move |end| end - depth..end));
    let levels = all.find(|levels| {
        let found = Titles::of(&rows[levels.clone()]);
        !rows[levels.clone()][1..].iter().any(has_values)
            && titles.iter().all(|name| !found.places(name).is_empty())
    })?;
    Some((levels, if titles.len() == wanted.len() { Naming::SeveralRows } else { Naming::TitlesAndLetters }))
}

/// The row before the first one with a number or a date, if there is any.
fn above_the_data(rows: &[Row], letters: &[&str]) -> Option<Range<usize>> {
    let is_data = |row: &Row| {
        let used = || letters.iter().filter_map(|name| lettered(name)).map(|at| row.cell(at));
        used().any(is_figure) || row.cells().any(is_figure) && used().all(|cell| !cell.is_empty())
    };
    rows.iter().position(is_data).map(|first| first.saturating_sub(1)..first)
}

/// The cells of most rows, so that a row with a stray separator stands out. None if no row has all these letters.
fn width_of(rows: &[Row], letters: &[&str], is_sheet: bool) -> Option<usize> {
    let needed = letters.iter().filter_map(|name| lettered(name)).max()? + 1;
    let lengths = rows.iter().map(Row::len).filter(|length| *length >= needed);
    match is_sheet {
        true => lengths.max(),
        false => lengths
            .max_by_key(|length| (rows.iter().filter(|row| row.len() == *length).count(), Reverse(*length))),
    }
}

/// The column that a name of one or two capitals stands for. `SKU` is a title, and no letter.
fn lettered(name: &str) -> Option<usize> {
    place_of_letters(name).filter(|_| name.len() <= 2)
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
    (0, with_advice(missing, row))
}

/// A column may be missing because its title cannot be decoded.
fn with_advice(missing: String, header: &Row) -> String {
    match header.cells().any(is_undecoded) {
        true => format!("{missing}. Some characters cannot be decoded: {CODE_PAGE_ADVICE}"),
        false => missing,
    }
}

const SEPARATORS: [char; 4] = [';', '\t', ',', '|'];

const LEVELS_MAX: usize = 3;

/// The header is looked for among them, and the separator by them.
const ROWS_LOOKED_AT: usize = 100;
const BYTES_LOOKED_AT: usize = 4 << 20;
