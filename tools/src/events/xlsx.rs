//! The layout of a sheet of an xlsx.

use std::io::{BufReader, Cursor};

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::layout::{Layout, Position, place_of_letters};

type Archive<'a> = ZipArchive<Cursor<&'a [u8]>>;

/// None if the parts are not where they should be. The workbook's reader then names the damage.
pub(super) fn layout(bytes: &[u8], sheet: &str) -> Option<Layout> {
    let mut archive = ZipArchive::new(Cursor::new(bytes)).ok()?;
    let is_book =
        |link: &BytesStart<'_>| attribute(link, "Type").is_some_and(|it| it.ends_with("/officeDocument"));
    let book = linked(&mut archive, "", is_book).unwrap_or_else(|| "xl/workbook.xml".to_owned());
    let mut layout = Layout::default();
    let mut id = None;
    each_tag(&mut archive, &book, |name, tag| match name {
        "sheet" if attribute(tag, "name").is_some_and(|name| name == sheet) => id = attribute(tag, "id"),
        "calcPr" => layout.has_stale_results = is_set(tag, "fullCalcOnLoad"),
        _ => {}
    })?;
    let part = linked(&mut archive, &book, |link| id.is_some() && attribute(link, "Id") == id)?;
    let mut row: u32 = 0;
    each_tag(&mut archive, &part, |name, tag| match name {
        "row" => {
            row = attribute(tag, "r").and_then(|number| number.parse().ok()).unwrap_or(row.saturating_add(1));
            if is_set(tag, "hidden") {
                layout.hide(row.saturating_sub(1)..row);
            }
        }
        "mergeCell" => {
            let cells = attribute(tag, "ref").unwrap_or_default();
            if let Some((first, last)) = cells.split_once(':')
                && let Some((first, last)) = position(first).zip(position(last))
            {
                layout.merge(first, last.0);
            }
        }
        _ => {}
    })?;
    Some(layout)
}

/// The name of the part that a link of the part `from` leads to.
fn linked(archive: &mut Archive<'_>, from: &str, is_it: impl Fn(&BytesStart<'_>) -> bool) -> Option<String> {
    let (folder, file) = from.split_at(from.rfind('/').map_or(0, |slash| slash + 1));
    let mut target = None;
    each_tag(archive, &format!("{folder}_rels/{file}.rels"), |_, link| {
        if is_it(link) {
            target = attribute(link, "Target");
        }
    })?;
    let target = target?;
    Some(target.strip_prefix('/').map_or_else(|| format!("{folder}{target}"), str::to_owned))
}

fn each_tag(
    archive: &mut Archive<'_>,
    part: &str,
    mut visit: impl FnMut(&str, &BytesStart<'_>),
) -> Option<()> {
    // Some programs write names in another case, or with backslashes.
    let is_it = |name: &[u8]| String::from_utf8_lossy(name).replace('\\', "/").eq_ignore_ascii_case(part);
    let at =
        (0..archive.len()).find(|at| archive.by_index_raw(*at).is_ok_and(|file| is_it(file.name_raw())))?;
    let mut xml = Reader::from_reader(BufReader::new(archive.by_index(at).ok()?));
    xml.config_mut().check_end_names = false;
    let mut buffer = Vec::new();
    loop {
        buffer.clear();
        match xml.read_event_into(&mut buffer).ok()? {
            Event::Start(tag) | Event::Empty(tag) => visit(without_prefix(tag.name().0), &tag),
            Event::Eof => return Some(()),
            _ => {}
        }
    }
}

pub(super) fn attribute(tag: &BytesStart<'_>, name: &str) -> Option<String> {
    let found = tag.attributes().with_checks(false).flatten().find(|it| without_prefix(it.key.0) == name)?;
    quick_xml::escape::unescape(&found.value).ok().map(String::from)
}

fn is_set(tag: &BytesStart<'_>, name: &str) -> bool {
    matches!(attribute(tag, name).as_deref(), Some("1" | "true"))
}

fn without_prefix(name: &str) -> &str {
    name.rsplit(':').next().unwrap_or(name)
}

/// Of a cell such as `B7`.
fn position(cell: &str) -> Option<Position> {
    let (letters, row) = cell.split_at(cell.find(|c: char| c.is_ascii_digit())?);
    Some((row.parse::<u32>().ok()?.checked_sub(1)?, place_of_letters(letters)? as u32))
}
