//! A sheet of a workbook (xlsx, xls, ods) as the text of a table. Its lines are the sheet's rows.

use std::io::{self, BufReader, Cursor, Read};

use calamine::{Data, Reader, SheetType, SheetVisible, Sheets, Xls, XlsError, XlsOptions};

use super::TableFlags;
use super::cells::{Decimal, value};
use super::header::Header;
use super::ods;
use super::rows::COLUMNS_MAX;
use super::spool::Spool;
use super::text::Text;
use crate::shown::shown;

type Book<'a> = Sheets<Cursor<&'a [u8]>>;

pub(super) fn is_workbook(head: &[u8]) -> bool {
    head.starts_with(b"PK\x03\x04") || head.starts_with(COMPOUND_FILE)
}

/// The sheet that was named, or the only one that has the columns.
pub(super) fn read(file: &Spool, flags: &TableFlags) -> Result<Text, String> {
    let mut bytes = Vec::new();
    file.read(0, BYTES_MAX + 1, &mut bytes)?;
    if bytes.len() > BYTES_MAX || unpacked_in_memory(&bytes) > BYTES_MAX as u64 {
        return Err("the workbook or its texts have more than 128 MiB: save the sheet as CSV".to_owned());
    }
    let mut book: Book<'_> = open(&bytes)?;
    let sheets = book.sheets_metadata().to_vec();
    let all: String = sheets.iter().map(|sheet| shown(&sheet.name)).collect::<Vec<String>>().join(", ");
    let wanted = sheets.iter().filter(|sheet| match &flags.sheet {
        Some(name) => name.trim().to_lowercase() == sheet.name.trim().to_lowercase(),
        None => sheet.visible == SheetVisible::Visible && sheet.typ == SheetType::WorkSheet,
    });
    let (mut found, mut misses): (Option<Text>, Vec<String>) = Default::default();
    for sheet in wanted {
        let about = |why: String| format!("sheet {}: {why}", shown(&sheet.name));
        let text: Text = text_of(&mut book, &sheet.name, flags.decimal).map_err(about)?;
        match Header::find(&text, &flags.wanted()) {
            Ok(_) if found.is_some() => {
                return Err(format!("several sheets fit: give --sheet with one of {all}"));
            }
            Ok(_) => found = Some(text),
            Err((_, why)) => misses.push(about(why)),
        }
    }
    found.ok_or_else(|| {
        if misses.is_empty() {
            format!("there is no such sheet: give --sheet with one of {all}")
        } else {
            misses.join("; ")
        }
    })
}

/// The readers of xls and ods hold each sheet whole, with all empty cells between its values.
fn open(bytes: &[u8]) -> Result<Book<'_>, &'static str> {
    const TOO_LARGE: &str =
        "its sheets span millions of cells: delete stray cells far from the table, or save the sheet as CSV";
    const DAMAGED: &str = "it is a zip archive, or a workbook that is damaged or has a password: unpack it, or save the sheet as CSV";
    if bytes.starts_with(COMPOUND_FILE) {
        let mut options: XlsOptions = XlsOptions::default();
        options.max_cells = SHEETS_BYTES_MAX / size_of::<Data>();
        return match Xls::new_with_options(Cursor::new(bytes), options) {
            Err(XlsError::CellLimitExceeded { .. }) => Err(TOO_LARGE),
            book => book.map(Sheets::Xls).map_err(|_| DAMAGED),
        };
    }
    if let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(bytes))
        && let Ok(content) = archive.by_name("content.xml")
        && ods::expanded_bytes(BufReader::new(content)) > SHEETS_BYTES_MAX as u64
    {
        return Err(TOO_LARGE);
    }
    calamine::open_workbook_auto_from_rs(Cursor::new(bytes)).map_err(|_| DAMAGED)
}

/// How much the reader would hold. Only the sheets of xlsx are read cell by cell. An archive may lie about its sizes.
fn unpacked_in_memory(bytes: &[u8]) -> u64 {
    let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(bytes)) else { return 0 };
    (0..archive.len()).fold(0, |sum: u64, at: usize| {
        let part = archive.by_index(at).ok().filter(|part| {
            !(part.name_raw().starts_with(b"xl/worksheets/") && part.name_raw().ends_with(b".xml"))
        });
        sum + part
            .and_then(|part| {
                io::copy(&mut part.take((BYTES_MAX as u64 + 1).saturating_sub(sum)), &mut io::sink()).ok()
            })
            .unwrap_or(0)
    })
}

fn text_of(book: &mut Book<'_>, sheet: &str, decimal: Option<Decimal>) -> Result<Text, String> {
    let damaged = |error: &dyn std::fmt::Display| format!("it is damaged: {error}");
    let mut table = Writer {
        spool: Spool::new(),
        text: String::new(),
        bytes: 0,
        next: (0, 0),
        decimal,
        is_ambiguous: false,
    };
    if let Sheets::Xlsx(book) = book {
        let mut cells = book.worksheet_cells_reader(sheet).map_err(|error| damaged(&error))?;
        while let Some(cell) = cells.next_cell().map_err(|error| damaged(&error))? {
            table.push(cell.get_position(), &cell.get_value().clone().into())?;
        }
    } else {
        let cells = book.worksheet_range(sheet).map_err(|error| damaged(&error))?;
        let (top, left) = cells.start().unwrap_or_default();
        cells
            .used_cells()
            .try_for_each(|(row, column, cell)| table.push((top + row as u32, left + column as u32), cell))?;
    }
    table.spool.append((table.text + "\n").as_bytes())?;
    Ok(Text::of_sheet(table.spool, !table.is_ambiguous))
}

struct Writer {
    spool: Spool,
    /// What the spool has not got yet, and how much it has.
    text: String,
    bytes: usize,
    /// The row, and the column after its last cell.
    next: (u32, u32),
    decimal: Option<Decimal>,
    /// A text such as `1.000` leaves the decimal mark open.
    is_ambiguous: bool,
}

impl Writer {
    fn push(&mut self, (row, column): (u32, u32), cell: &Data) -> Result<(), String> {
        if *cell == Data::Empty {
            return Ok(());
        }
        if (row, column) < self.next || row >= ROWS_MAX || column as usize >= COLUMNS_MAX {
            return Err(format!("a cell of row {} is out of its place", u64::from(row) + 1));
        }
        let commas: u32 = if row == self.next.0 { column - self.next.1.saturating_sub(1) } else { column };
        self.text.extend((self.next.0..row).map(|_| '\n').chain((0..commas).map(|_| ',')));
        self.next = (row, column + 1);
        let text: String = match cell {
            Data::Float(number) if self.decimal == Some(Decimal::Comma) => {
                as_shown(*number).replace('.', ",")
            }
            Data::Float(number) => as_shown(*number),
            Data::DateTime(time) if time.is_datetime() => {
                let (year, month, day, hour, minute, second, ms) = time.to_ymd_hms_milli();
                let fraction: String = if ms == 0 { String::new() } else { format!(".{ms:03}") };
                format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}{fraction}Z")
            }
            Data::String(text) => {
                self.is_ambiguous |=
                    text.contains(['.', ',']) && value(text, None, 1) != value(text, Some(Decimal::Point), 1);
                // A line feed would shift the numbers of all later rows.
                text.replace('\n', "\r")
            }
            other => other.to_string(),
        };
        match text.contains([',', '"', '\r']) {
            true => self.text.extend(["\"", &text.replace('"', "\"\""), "\""]),
            false => self.text.push_str(&text),
        }
        if self.text.len() > 1 << 17 {
            self.bytes += self.text.len();
            self.spool.append(self.text.as_bytes())?;
            self.text.clear();
        }
        if self.bytes > 4 * BYTES_MAX {
            Err("it has more than 512 MiB of text: save it as CSV".to_owned())
        } else {
            Ok(())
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

const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";
const BYTES_MAX: usize = 128 << 20;
const SHEETS_BYTES_MAX: usize = 256 << 20;
const ROWS_MAX: u32 = 1 << 24;
