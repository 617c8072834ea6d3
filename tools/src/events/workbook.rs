//! A sheet of a workbook (xlsx, xls, ods) as the text of a table. Its lines are the sheet's rows.

use std::io::{self, BufReader, Cursor, Read};

use calamine::{Data, Reader, SheetType, SheetVisible, Sheets, Xls, XlsError, XlsOptions};
use encoding_rs::UTF_8;

use super::cells::Decimal;
use super::formats::Formats;
use super::header::Header;
use super::layout::Layout;
use super::sheet::Writer;
use super::spool::Spool;
use super::text::Text;
use super::xls::{Records, Texts};
use super::{TableFlags, ods, xlsx};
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
    let records = Records::of(&bytes);
    let texts = records.as_ref().map_or(Texts::Unicode, Records::texts);
    let encoding = match texts {
        Texts::Unicode => None,
        Texts::InNamedCodePage => flags.encoding,
        Texts::InUnknownCodePage => Some(flags.encoding.unwrap_or(UTF_8)),
    };
    let mut book = open(&bytes, encoding.and_then(codepage::from_encoding))?;
    let sheets = book.sheets_metadata().to_vec();
    let wanted = sheets.iter().enumerate().filter(|(_, sheet)| match &flags.sheet {
        Some(name) => name.trim().to_lowercase() == sheet.name.trim().to_lowercase(),
        None => sheet.visible == SheetVisible::Visible && sheet.typ == SheetType::WorkSheet,
    });
    let mut best = None;
    let mut fitting = Vec::new();
    let mut misses = Vec::new();
    for (number, sheet) in wanted {
        let about = |why: String| format!("sheet {}: {why}", shown(&sheet.name));
        let layout =
            layout_of(&book, &bytes, &sheet.name, records.as_ref().and_then(|all| all.layout(number)));
        let text = text_of(&mut book, &sheet.name, layout, flags.decimal).map_err(about)?;
        match Header::find(&text, &flags.wanted()).map(|header| header.naming) {
            Ok(naming) if best.as_ref().is_none_or(|(other, _)| naming > *other) => {
                best = Some((naming, text));
                fitting = vec![shown(&sheet.name)];
            }
            Ok(naming) if best.as_ref().is_some_and(|(other, _)| naming == *other) => {
                fitting.push(shown(&sheet.name))
            }
            Ok(_) => {}
            Err((_, why)) => misses.push(about(why)),
        }
    }
    match best {
        Some(_) if fitting.len() > 1 => {
            Err(format!("several sheets fit: give --sheet with one of {}", fitting.join(", ")))
        }
        Some((_, text)) => Ok(text),
        None if misses.is_empty() => {
            let all: Vec<String> = sheets.iter().map(|sheet| shown(&sheet.name)).collect();
            Err(format!("there is no such sheet: give --sheet with one of {}", all.join(", ")))
        }
        None => Err(misses.join("; ")),
    }
}

/// `of_records` has the hidden rows of an xls.
fn layout_of(book: &Book<'_>, bytes: &[u8], sheet: &str, of_records: Option<Layout>) -> Layout {
    match book {
        Sheets::Xlsx(_) => xlsx::layout(bytes, sheet).unwrap_or_default(),
        Sheets::Xls(book) => {
            let mut layout = of_records.unwrap_or_default();
            for cells in book.merge_cells_by_sheet_name(sheet).unwrap_or_default() {
                layout.merge(cells.start, cells.end.0);
            }
            layout
        }
        _ => {
            let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(bytes)) else { return Layout::default() };
            let content = archive.by_name("content.xml");
            content.map(|content| ods::layout(BufReader::new(content), sheet)).unwrap_or_default()
        }
    }
}

/// The readers of xls and ods hold each sheet whole, with all empty cells between its values.
fn open(bytes: &[u8], code_page: Option<u16>) -> Result<Book<'_>, &'static str> {
    const TOO_LARGE: &str =
        "its sheets span millions of cells: delete stray cells far from the table, or save the sheet as CSV";
    const DAMAGED: &str = "it is a zip archive, or a workbook that is damaged or has a password: unpack it, or save the sheet as CSV";
    if bytes.starts_with(COMPOUND_FILE) {
        let mut options: XlsOptions = XlsOptions::default();
        options.force_codepage = code_page;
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

fn text_of(
    book: &mut Book<'_>,
    sheet: &str,
    mut layout: Layout,
    decimal: Option<Decimal>,
) -> Result<Text, String> {
    let damaged = |error: &dyn std::fmt::Display| format!("it is damaged: {error}");
    let mut uncomputed = std::mem::take(&mut layout.uncomputed).into_iter().peekable();
    let has_stale_results = layout.has_stale_results;
    let mut table = Writer::new(layout, decimal);
    if let Sheets::Xlsx(book) = book {
        let formats = Formats::of(book, sheet).map_err(|error| damaged(&error))?;
        let formats = formats.ok_or("it has more than 16 million amounts: save it as CSV")?;
        let mut cells = book.worksheet_cells_reader(sheet).map_err(|error| damaged(&error))?;
        while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(|error| damaged(&error))? {
            let value = Data::from(cell.value);
            let has_no_result = value == Data::Empty || has_stale_results && value == Data::Float(0.0);
            match cell.formula.is_some() && has_no_result {
                true => table.push_uncomputed(cell.pos)?,
                false => table.push(cell.pos, &value, formats.words_at(cell.pos))?,
            }
        }
        return table.finish();
    }
    let cells = book.worksheet_range(sheet).map_err(|error| damaged(&error))?;
    let (top, left) = cells.start().unwrap_or_default();
    for (row, column, cell) in cells.used_cells() {
        let at = (top + row as u32, left + column as u32);
        while let Some(earlier) = uncomputed.next_if(|earlier| *earlier < at) {
            table.push_uncomputed(earlier)?;
        }
        match uncomputed.next_if_eq(&at) {
            Some(_) if *cell == "" => table.push_uncomputed(at)?,
            _ => table.push(at, cell, "")?,
        }
    }
    uncomputed.try_for_each(|at| table.push_uncomputed(at))?;
    table.finish()
}

const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";
const BYTES_MAX: usize = 128 << 20;
const SHEETS_BYTES_MAX: usize = 256 << 20;
