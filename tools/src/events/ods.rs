//! The layout of the sheets of an ods, and what they take in memory. Rows and cells say how often they repeat, so a few
//! bytes can mean many.

use std::io::BufRead;

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use super::layout::{ENTRIES_MAX, Layout};
use super::xlsx::attribute;

/// About so many bytes, given `content.xml`. It stops at damage, which the workbook's reader then names.
pub(super) fn expanded_bytes(content: impl BufRead) -> u64 {
    let (mut xml, mut buffer) = (Reader::from_reader(content), Vec::new());
    xml.config_mut().expand_empty_elements = true;
    xml.config_mut().check_end_names = false;
    // Repeats of this row, further copies of this cell, and where the row and the cell end.
    let (mut rows, mut copies, mut row, mut column): (u64, u64, u64, u64) = (1, 0, 0, 0);
    // Empty cells after the last value cost nothing, and most files have millions of them.
    let (mut height, mut width, mut bytes): (u64, u64, u64) = (0, 0, 0);
    loop {
        let from: u64 = xml.buffer_position();
        buffer.clear();
        match xml.read_event_into(&mut buffer) {
            Ok(Event::Start(tag)) => match tag.name().0 {
                "table:table" => (row, height, width) = (0, 0, 0),
                "table:table-row" => {
                    rows = repeats(&tag, "table:number-rows-repeated");
                    (row, column) = (row.saturating_add(rows), 0);
                }
                "table:table-cell" | "table:covered-table-cell" => {
                    let columns: u64 = repeats(&tag, "table:number-columns-repeated");
                    (column, copies) = (column.saturating_add(columns), 0);
                    if has_value(&tag) {
                        let before: u64 = height.saturating_mul(width);
                        (height, width, copies) = (row, width.max(column), rows.saturating_mul(columns) - 1);
                        let added: u64 = height.saturating_mul(width) - before;
                        bytes = bytes.saturating_add(added.saturating_mul(CELL_BYTES));
                    }
                }
                _ => {}
            },
            Ok(Event::End(tag)) if tag.name().0.ends_with("table-cell") => copies = 0,
            Ok(Event::Eof) | Err(_) => return bytes,
            Ok(_) => {}
        }
        bytes = bytes.saturating_add(copies.saturating_mul(xml.buffer_position() - from));
    }
}

/// That of the sheet with this name, given `content.xml`.
pub(super) fn layout(content: impl BufRead, sheet: &str) -> Layout {
    let mut xml = Reader::from_reader(content);
    xml.config_mut().expand_empty_elements = true;
    xml.config_mut().check_end_names = false;
    let mut buffer = Vec::new();
    let mut layout = Layout::default();
    let mut is_in_sheet = false;
    // What the current row and the current cell stand for.
    let mut rows = 0..0;
    let mut columns = 0..0;
    let mut is_uncomputed = false;
    let after = |end: u32, tag: &BytesStart<'_>, name: &str| {
        end..end.saturating_add(u32::try_from(repeats(tag, name)).unwrap_or(u32::MAX))
    };
    loop {
        buffer.clear();
        match xml.read_event_into(&mut buffer) {
            Ok(Event::Start(tag)) => match tag.name().0 {
                "table:table" => is_in_sheet = attribute(&tag, "name").is_some_and(|name| name == sheet),
                _ if !is_in_sheet => {}
                "table:table-row" => {
                    rows = after(rows.end, &tag, "table:number-rows-repeated");
                    columns = 0..0;
                    if attribute(&tag, "visibility").is_some_and(|it| it != "visible") {
                        layout.hide(rows.clone());
                    }
                }
                "table:table-cell" | "table:covered-table-cell" => {
                    columns = after(columns.end, &tag, "table:number-columns-repeated");
                    let spanned = after(rows.start, &tag, "table:number-rows-spanned");
                    layout.merge((rows.start, columns.start), spanned.end - 1);
                    let has = |name: &str| attribute(&tag, name).is_some();
                    is_uncomputed =
                        !columns.is_empty() && has("formula") && !has("value") && !has("value-type");
                }
                // A formula whose result is an empty text has only this.
                "text:p" => is_uncomputed = false,
                _ => {}
            },
            Ok(Event::End(tag)) if is_uncomputed && tag.name().0.ends_with("table-cell") => {
                is_uncomputed = false;
                let cells = rows.clone().flat_map(|row| columns.clone().map(move |column| (row, column)));
                layout.uncomputed.extend(cells.take(ENTRIES_MAX - layout.uncomputed.len()));
            }
            Ok(Event::Eof) | Err(_) => break,
            Ok(_) => {}
        }
    }
    layout.uncomputed.sort_unstable();
    layout
}

fn repeats(tag: &BytesStart<'_>, name: &str) -> u64 {
    let given = tag.attributes().with_checks(false).flatten().find(|it| it.key.0 == name);
    given.map_or(1, |it| it.value.parse().unwrap_or(u64::MAX)).max(1)
}

fn has_value(cell: &BytesStart<'_>) -> bool {
    cell.attributes()
        .with_checks(false)
        .flatten()
        .any(|it| it.key.0.contains("value") || it.key.0 == "table:formula")
}

const CELL_BYTES: u64 = size_of::<calamine::Data>() as u64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeats_count_up_to_the_last_value() {
        let row = |rows: u64, columns: u64, value: &str| {
            format!(
                r#"<table:table-row table:number-rows-repeated="{rows}">
                <table:table-cell table:number-columns-repeated="{columns}" {value}/></table:table-row>"#
            )
        };
        let bytes = |rows: &[&str]| expanded_bytes(format!("<table:table>{}", rows.concat()).as_bytes());
        let (one, filler) = (row(1, 1, r#"office:value="1""#), row(1_000_000, 16_384, ""));
        assert_eq!(bytes(&[&one, &one, &filler]), 2 * CELL_BYTES);
        assert_eq!(bytes(&[&one, &filler, &one]), 1_000_002 * CELL_BYTES);
        let long = format!(r#"office:string-value="{}""#, "x".repeat(10_000));
        assert!((99_000_000..102_000_000).contains(&bytes(&[&row(100, 100, &long)])));
        assert_eq!(bytes(&[&row(u64::MAX, u64::MAX, &long)]), u64::MAX);
    }
}
