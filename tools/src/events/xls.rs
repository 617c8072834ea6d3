//! What the records of an xls say of its code page, its hidden rows and its formulas.

use std::io::{Cursor, Read};

use super::layout::Layout;

/// How a workbook stores its texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Texts {
    /// Since Excel 97.
    Unicode,
    InNamedCodePage,
    /// Accounting programs write Excel 95 in the code page of their machine, and do not name it.
    InUnknownCodePage,
}

/// The stream of records.
pub(super) struct Records(Vec<u8>);

impl Records {
    /// None if the file is damaged.
    pub(super) fn of(bytes: &[u8]) -> Option<Records> {
        let mut file = cfb::CompoundFile::open(Cursor::new(bytes)).ok()?;
        let name = ["Workbook", "Book"].into_iter().find(|name| file.is_stream(name))?;
        let mut stream = Vec::new();
        file.open_stream(name).ok()?.take(bytes.len() as u64).read_to_end(&mut stream).ok()?;
        Some(Records(stream))
    }

    pub(super) fn texts(&self) -> Texts {
        let first =
            |kind: u16| self.from(0).find(|(found, _)| *found == kind).and_then(|(_, data)| word(data, 0));
        match (first(BEGIN), first(CODE_PAGE)) {
            (Some(EXCEL_97), _) => Texts::Unicode,
            (_, None | Some(ASCII | UTF_16)) => Texts::InUnknownCodePage,
            _ => Texts::InNamedCodePage,
        }
    }

    /// The hidden rows of the sheet with this number, and its formulas without a result.
    pub(super) fn layout(&self, sheet: usize) -> Option<Layout> {
        let (_, entry) = self.from(0).filter(|(kind, _)| *kind == SHEET).nth(sheet)?;
        let mut layout = Layout::default();
        let mut is_computed = false;
        for (kind, data) in self.from(u32::from_le_bytes(*entry.first_chunk()?) as usize) {
            if kind == ROW && word(data, 12)? & IS_HIDDEN != 0 {
                let row = u32::from(word(data, 0)?);
                layout.hide(row..row + 1);
            }
            let is_blank =
                kind == FORMULA && data.get(6) == Some(&BLANK) && word(data, 12) == Some(NO_NUMBER);
            if is_blank {
                layout.uncomputed.push((word(data, 0)?.into(), word(data, 2)?.into()));
            }
            // A script stores an empty text as the result of each formula, and writes no index.
            is_computed |= kind == INDEX || kind == FORMULA && !is_blank;
        }
        if is_computed {
            layout.uncomputed.clear();
        }
        layout.uncomputed.sort_unstable();
        Some(layout)
    }

    /// The kind and the data of each record from an offset to the end of that part.
    fn from(&self, offset: usize) -> impl Iterator<Item = (u16, &[u8])> {
        let mut rest = self.0.get(offset..).unwrap_or_default();
        std::iter::from_fn(move || {
            let kind = word(rest, 0).filter(|kind| *kind != END)?;
            let (record, after) = rest.split_at_checked(4 + usize::from(word(rest, 2)?))?;
            rest = after;
            Some((kind, &record[4..]))
        })
    }
}

fn word(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

// Kinds of records, and values in them, as [MS-XLS] numbers them.
const BEGIN: u16 = 0x0809;
const END: u16 = 0x000a;
const CODE_PAGE: u16 = 0x0042;
const SHEET: u16 = 0x0085;
const ROW: u16 = 0x0208;
const FORMULA: u16 = 0x0006;
const INDEX: u16 = 0x020b;
const BLANK: u8 = 3;
const NO_NUMBER: u16 = 0xffff;
const EXCEL_97: u16 = 0x0600;
const ASCII: u16 = 367;
const UTF_16: u16 = 1200;
const IS_HIDDEN: u16 = 0x20;
