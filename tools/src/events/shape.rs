//! Rows whose cells do not stand under their columns. Each of them would give a wrong event without a word.

use super::Mistake;
use super::header::Header;
use super::rows::Row;
use crate::shown::shown;

/// What the rows of a table look like, judged by its first ones.
pub(super) struct Shape {
    pub(super) header: Row,
    /// The rows that the file has for it.
    levels: Vec<Row>,
    pub(super) separator: char,
    /// Cells that a row has as a rule: the header's, or more where every row ends with a separator.
    width: usize,
    /// For each column whether it holds numbers, if the complete rows agree on that.
    numeric: Vec<Option<bool>>,
    /// The columns that events are made of.
    pub(super) used: Vec<usize>,
    /// The cells of the shortest row that surely has no split number. A row of that length has none either.
    shortest: usize,
    /// Rows leave out their empty cells at the end.
    has_short_rows: bool,
    /// A row may end with an empty cell, which a stray separator pushes beyond the header.
    may_end_empty: bool,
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
        let mut shape = Shape {
            header: header.row().clone(),
            levels: header.levels().to_vec(),
            separator: header.separator,
            width: rows.iter().map(Row::len).min().unwrap_or(0).max(columns),
            numeric: (0..columns).map(numeric).collect(),
            shortest: columns,
            has_short_rows: rows.iter().any(|row| row.len() < columns && row.is_ended),
            may_end_empty: rows.iter().any(|row| row.cell(columns - 1).is_empty()),
            used,
        };
        let unsplit = rows.iter().filter(|row| !shape.used.iter().any(|at| shape.looks_split(row, *at)));
        shape.shortest = unsplit.map(Row::len).min().unwrap_or(columns);
        match header.above().iter().find(|row| shape.is_data(row, rows.first())) {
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
        let repeats =
            |level: &Row| row.len() >= level.len() && (0..row.len()).all(|at| row.cell(at) == level.cell(at));
        self.header.len() > 1 && self.levels.iter().any(repeats)
    }

    /// Says why the cells of a row cannot be trusted.
    pub(super) fn check(&self, row: &Row) -> Result<(), String> {
        let (cells, columns) = (row.len(), self.header.len());
        if cells > self.width && self.may_be_pushed(row)
            || (columns..cells).any(|at| !row.cell(at).is_empty())
        {
            return Err(format!(
                "it has {cells} cells, and the header {columns}: the row is longer than the header and the other rows. \
                 Put a cell that holds a separator in quotes. If only the last column goes on, give --long-rows"
            ));
        }
        // A cut within a column that no event uses changes nothing in this row.
        if cells < columns
            && !row.is_ended
            && !self.has_short_rows
            && self.used.iter().any(|at| at + 1 >= cells)
        {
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

    fn is_data(&self, row: &Row, first: Option<&Row>) -> bool {
        row.len() >= self.header.len()
            && self.used.iter().all(|at| !row.cell(*at).is_empty())
            && self
                .used
                .iter()
                .all(|at| !is_date(row.cell(*at)) || first.is_some_and(|it| is_date(it.cell(*at))))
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

    /// Whether a row with a separator too many also fits its columns if that separator belongs into a cell.
    fn may_be_pushed(&self, row: &Row) -> bool {
        let fits = |split: usize| {
            let joined = format!("{}{}{}", row.cell(split), self.separator, row.cell(split + 1));
            !row.cell(split + 1).is_empty()
                && (split..self.header.len()).all(|at| {
                    match if at == split { &joined } else { row.cell(at + 1) } {
                        "" => !self.used.contains(&at),
                        cell => self.numeric[at] != Some(true) || is_number(cell),
                    }
                })
        };
        self.may_end_empty && self.used.iter().any(|last| (0..=*last).any(fits))
    }

    /// Whether this cell and the next may be one number, in a row whose length does not tell.
    fn may_be_split(&self, row: &Row, at: usize) -> bool {
        let is_hidden = row.len() != self.shortest
            && (row.len() != self.header.len() || self.shortest < row.len())
            || at + 1 < row.len() && self.header.cell(at + 1).is_empty();
        is_hidden && self.looks_split(row, at)
    }

    /// Whether `1,200` without quotes would look like this cell and the next.
    fn looks_split(&self, row: &Row, at: usize) -> bool {
        let is_digits = |cell: &str| cell.bytes().all(|byte| byte.is_ascii_digit());
        self.separator == ',' && !self.used.contains(&(at + 1)) && {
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

/// Such as `2026-06-30`, `30.06.2026` or `6/2026`, as titles have them.
fn is_date(cell: &str) -> bool {
    let lengths: Vec<usize> = cell.split(['-', '.', '/']).map(str::len).collect();
    let is_month = matches!(lengths[..], [4, 2] | [1..=2, 4]) && !cell.contains('.');
    cell.chars().all(|c| c.is_ascii_digit() || "-./".contains(c))
        && (is_month || matches!(lengths[..], [4, 1..=2, 1..=2] | [1..=2, 1..=2, 2 | 4]))
}
