//! Writes the cells of a sheet as the text of a table. A mark before a cell keeps its type (U16).

use std::collections::BTreeMap;

use calamine::Data;

use super::cells::{Decimal, number};
use super::layout::{Layout, Position};
use super::rows::{COLUMNS_MAX, CellType, MERGED};
use super::spool::Spool;
use super::text::{Sheet, Text};

pub(super) struct Writer {
    spool: Spool,
    /// What the spool has not got yet, and how much it has.
    text: String,
    bytes: usize,
    /// The row, and the column after its last cell.
    next: Position,
    decimal: Option<Decimal>,
    /// A text such as `1.000` leaves the decimal mark open.
    is_ambiguous: bool,
    layout: Layout,
    /// By column: the last row of a merged cell that has begun, and what its further rows get.
    merged: BTreeMap<u32, (u32, String)>,
}

impl Writer {
    pub(super) fn new(layout: Layout, decimal: Option<Decimal>) -> Writer {
        Writer {
            spool: Spool::new(),
            text: String::new(),
            bytes: 0,
            next: (0, 0),
            decimal,
            is_ambiguous: false,
            layout,
            merged: BTreeMap::new(),
        }
    }

    /// The next cell, row by row. `words` are what its format adds to a number.
    pub(super) fn push(&mut self, at: Position, cell: &Data, words: &str) -> Result<(), String> {
        let (of_type, text) = match cell {
            Data::Empty => return Ok(()),
            Data::String(text) if text.is_empty() => return Ok(()),
            Data::String(text) => {
                self.is_ambiguous |=
                    text.contains(['.', ',']) && number(text, None) != number(text, Some(Decimal::Point));
                (CellType::Text, text.clone())
            }
            Data::Float(number) if self.decimal == Some(Decimal::Comma) => {
                (CellType::Number, as_shown(*number).replace('.', ","))
            }
            Data::Float(number) => (CellType::Number, as_shown(*number)),
            Data::Int(number) => (CellType::Number, number.to_string()),
            Data::DateTime(time) if time.is_datetime() => {
                let (year, month, day, hour, minute, second, ms) = time.to_ymd_hms_milli();
                let fraction = if ms == 0 { String::new() } else { format!(".{ms:03}") };
                (
                    CellType::Date,
                    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}{fraction}Z"),
                )
            }
            Data::DateTime(_) | Data::DateTimeIso(_) | Data::DurationIso(_) => {
                (CellType::Date, cell.to_string())
            }
            Data::Bool(_) => (CellType::Flag, cell.to_string()),
            Data::Error(_) => (CellType::Error, cell.to_string()),
        };
        self.push_typed(at, of_type, &(text + words))
    }

    /// The same for a formula without a result. In a file of rejects it reads as an error.
    pub(super) fn push_uncomputed(&mut self, at: Position) -> Result<(), String> {
        self.push_typed(at, CellType::Uncomputed, "#UNCOMPUTED!")
    }

    pub(super) fn finish(mut self) -> Result<Text, String> {
        self.fill_merged(u32::MAX)?;
        self.spool.append((self.text + "\n").as_bytes())?;
        Ok(Text::of_sheet(self.spool, Sheet { has_points: !self.is_ambiguous, hidden: self.layout.hidden }))
    }

    fn push_typed(&mut self, at: Position, of_type: CellType, text: &str) -> Result<(), String> {
        let (row, column) = at;
        if at < self.next || row >= ROWS_MAX || column as usize >= COLUMNS_MAX {
            return Err(format!("a cell of row {} is out of its place", u64::from(row) + 1));
        }
        // A row without a cell of its own stays empty: it only makes the row above it higher.
        if row > self.next.0 {
            self.fill_merged(u32::MAX)?;
            self.text.extend((self.next.0..row).map(|_| '\n'));
            self.next = (row, 0);
            self.merged.retain(|_, (last_row, _)| *last_row >= row);
        }
        self.fill_merged(column)?;
        // A line feed would shift the numbers of all later rows.
        let marked = of_type.marked(&text.replace('\n', "\r"));
        if let Some(last_row) = self.layout.merged.get(&at) {
            self.merged.insert(column, (*last_row, format!("{MERGED}{marked}")));
        }
        self.write(column, &marked)
    }

    /// Writes the merged cells that reach into this row before a column.
    fn fill_merged(&mut self, before: u32) -> Result<(), String> {
        while let Some((column, (_, cell))) = self.merged.range(self.next.1..before).next() {
            self.write(*column, &cell.clone())?;
        }
        Ok(())
    }

    fn write(&mut self, column: u32, cell: &str) -> Result<(), String> {
        self.text.extend((self.next.1.saturating_sub(1)..column).map(|_| ','));
        self.next.1 = column + 1;
        match cell.contains([',', '"', '\r']) {
            true => self.text.extend(["\"", &cell.replace('"', "\"\""), "\""]),
            false => self.text.push_str(cell),
        }
        if self.text.len() > 1 << 17 {
            self.bytes += self.text.len();
            self.spool.append(self.text.as_bytes())?;
            self.text.clear();
        }
        match self.bytes > TEXT_BYTES_MAX {
            true => Err("it has more than 512 MiB of text: save it as CSV".to_owned()),
            false => Ok(()),
        }
    }
}

/// A spreadsheet keeps 15 digits. A longer number gets an exponent, which tells the reader that digits are lost.
fn as_shown(number: f64) -> String {
    match number.abs() {
        1e15.. => format!("{number:.14E}").replace('E', "E+"),
        _ if number.fract() == 0.0 => (number as i64).to_string(),
        _ => format!("{number:.14e}").parse::<f64>().unwrap_or(number).to_string(),
    }
}

const TEXT_BYTES_MAX: usize = 512 << 20;
const ROWS_MAX: u32 = 1 << 24;
