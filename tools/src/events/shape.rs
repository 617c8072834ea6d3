//! Rows whose cells do not stand under their columns. Each of them would give a wrong event without a word.

use super::Mistake;
use super::header::Header;
use super::rows::Row;
use crate::shown::shown;

/// What the rows of a table look like, judged by its first ones.
pub(super) struct Shape {
    header: Row,
    separator: char,
    /// Cells that a row may have: the header's, or more where every row ends with a separator.
    width: usize,
    /// For each column whether it holds numbers, if the complete rows agree on that.
    numeric: Vec<Option<bool>>,
    /// The columns that events are made of.
    used: Vec<usize>,
    /// Some rows have another length than the header, so the length does not show a number that a comma has split.
    is_ragged: bool,
}

impl Shape {
    /// Refuses a row of data above the header, as in a sheet that was sorted together with its header.
    pub(super) fn of(header: &Header, used: Vec<usize>) -> Result<Shape, Mistake> {
        let (columns, rows) = (header.row().len(), header.below());
        let numeric = |at: usize| {
            let cells = rows.iter().filter(|row| row.len() >= columns).map(|row| row.cell(at));
            let mut kinds = cells.filter(|cell| !cell.is_empty()).map(is_number);
            kinds.next().filter(|first| kinds.all(|kind| kind == *first))
        };
        let shape = Shape {
            header: header.row().clone(),
            separator: header.separator,
            width: rows.iter().map(Row::len).min().unwrap_or(0).max(columns),
            numeric: (0..columns).map(numeric).collect(),
            used,
            is_ragged: rows.iter().any(|row| row.len() != columns),
        };
        match header.above().iter().find(|row| shape.is_data(row)) {
            Some(row) => {
                let why = format!(
                    "this row stands above the header in line {}: move it below, or delete it",
                    header.row().line
                );
                Err((row.line, why))
            }
            None => Ok(shape),
        }
    }

    /// Whether a row repeats the header, as in files that were joined.
    pub(super) fn is_header(&self, row: &Row) -> bool {
        // One column of names may well have its own title as a name.
        self.header.len() > 1 && row.cells().eq(self.header.cells())
    }

    /// Says why the cells of a row cannot be trusted.
    pub(super) fn check(&self, row: &Row) -> Result<(), String> {
        let (cells, columns) = (row.len(), self.header.len());
        if cells > self.width || (columns..cells).any(|at| !row.cell(at).is_empty()) {
            return Err(format!(
                "it has {cells} cells, and the header {columns}: the row is longer than the header and the other rows. \
                 Put a cell that holds a separator in quotes"
            ));
        }
        if cells < columns && !row.is_ended {
            return Err(format!(
                "the last row has {cells} of {columns} cells and no line end: the file seems cut off. If it is whole, end \
                 the line"
            ));
        }
        if cells < columns && self.has_slipped(row) {
            return Err(format!(
                "it has {cells} cells, and the header {columns}: a cell is missing in the middle"
            ));
        }
        if let Some(at) = self.used.iter().copied().find(|at| self.may_be_split(row, *at)) {
            let number = format!("{},{}", row.cell(at), row.cell(at + 1));
            return Err(format!(
                "{} may be one number or two cells: put it in quotes, or give every row as many cells as the header",
                shown(&number)
            ));
        }
        match row.inner_lines > 0 && self.has_swallowed_rows(row) {
            true => Err(format!(
                "a `\"` joins this line and the next {} into one cell, and they look like rows: write a quote inside a \
                 cell twice",
                row.inner_lines
            )),
            false => Ok(()),
        }
    }

    fn is_data(&self, row: &Row) -> bool {
        row.len() >= self.header.len()
            && self.used.iter().all(|at| !row.cell(*at).is_empty())
            && self.used.iter().any(|at| self.numeric[*at] == Some(true) && is_number(row.cell(*at)))
            && self.used.iter().all(|at| self.numeric[*at] != Some(true) || is_number(row.cell(*at)))
            && row.filled() * 2 > self.header.filled()
    }

    /// Programs leave out empty cells at a row's end. This row fits its columns only if one is missing earlier.
    fn has_slipped(&self, row: &Row) -> bool {
        let fits = |missing: usize| {
            row.cells().enumerate().all(|(at, cell)| {
                let numeric = self.numeric[at + usize::from(at >= missing)];
                cell.is_empty() || numeric.is_none_or(|numeric| numeric == is_number(cell))
            })
        };
        !fits(usize::MAX) && self.used.iter().any(|last| (0..=*last).any(fits))
    }

    /// Whether `1,200` without quotes would look like this cell and the next, in a row whose length does not tell.
    fn may_be_split(&self, row: &Row, at: usize) -> bool {
        let is_digits = |cell: &str| cell.bytes().all(|byte| byte.is_ascii_digit());
        let is_hidden = self.is_ragged || at + 1 < row.len() && self.header.cell(at + 1).is_empty();
        is_hidden && self.separator == ',' && !self.used.contains(&(at + 1)) && {
            let (before, after) = (row.cell(at).trim_start_matches('-'), row.cell(at + 1));
            (1..=3).contains(&before.len()) && after.len() == 3 && is_digits(before) && is_digits(after)
        }
    }

    /// Whether each line of a row has as many separators as a row of its own.
    fn has_swallowed_rows(&self, row: &Row) -> bool {
        let joined = row.cells().collect::<Vec<_>>().join(self.separator.encode_utf8(&mut [0; 4]));
        let mut lines = joined.lines().filter(|line| !line.trim().is_empty());
        self.header.len() > 1
            && lines.clone().count() > 1
            && lines.all(|line| line.matches(self.separator).count() + 1 == self.header.len())
    }
}

fn is_number(cell: &str) -> bool {
    cell.contains(|c: char| c.is_ascii_digit())
        && cell.chars().all(|c| c.is_ascii_digit() || "+-.,".contains(c))
}
