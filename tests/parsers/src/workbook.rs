//! Workbooks. The input is one part of a sound workbook, because a checksum would refuse a changed archive.

use std::io::{Cursor, Write};

use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use crate::files::files;
use crate::input;

/// `parser` selects the part: one of an xlsx, the content of an ods, the records of an xls, or else the whole file.
pub(crate) fn workbook(parser: u8, data: &[u8]) -> Option<()> {
    let book: Vec<u8> = match usize::from(parser % 9) {
        part @ 0..6 => {
            let mut parts = XLSX.map(|(name, text)| (name, text.as_bytes()));
            parts[part].1 = data;
            archive(&parts)
        }
        6 => archive(&[("mimetype", ODS_TYPE), ("META-INF/manifest.xml", b"<a/>"), ("content.xml", data)]),
        7 => compound(data),
        _ => data.to_vec(),
    };
    files(SALES, &book)
}

fn archive(parts: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in parts {
        let stored = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
        archive.start_file(name, stored).unwrap();
        archive.write_all(bytes).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

fn compound(records: &[u8]) -> Vec<u8> {
    let mut file = cfb::CompoundFile::create_with_version(cfb::Version::V3, Cursor::new(Vec::new())).unwrap();
    file.create_stream("Workbook").unwrap().write_all(records).unwrap();
    file.into_inner().into_inner()
}

/// One sheet with two rows, in BIFF8.
fn records() -> Vec<u8> {
    let record = |kind: u16, parts: &[&[u8]]| {
        let body: Vec<u8> = parts.concat();
        [&kind.to_le_bytes()[..], &(body.len() as u16).to_le_bytes(), &body].concat()
    };
    let (begin, end) = (|of: u8| record(0x809, &[&[0, 6, of, 0], &[0; 12]]), record(0xa, &[]));
    let texts = record(0xfc, &[&[2, 0, 0, 0, 2, 0, 0, 0], b"\x03\0\0SKU", b"\x08\0\0Quantity"]);
    let globals = |sheet_at: usize| {
        let sheet = record(0x85, &[&(sheet_at as u32).to_le_bytes(), b"\0\0\x03\0May"]);
        [begin(5), sheet, texts.clone(), end.clone()].concat()
    };
    let cell =
        |kind: u16, row: u8, column: u8, value: &[u8]| record(kind, &[&[row, 0, column, 0, 0, 0], value]);
    let cells = [
        cell(0xfd, 0, 0, &[0; 4]),
        cell(0xfd, 0, 1, &[1, 0, 0, 0]),
        cell(0x204, 1, 0, b"\x01\0\0a"),
        cell(0x203, 1, 1, &2f64.to_le_bytes()),
    ];
    [globals(globals(0).len()), begin(16), cells.concat(), end].concat()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let (xlsx, records) = (XLSX.map(|(name, text)| (name, text.as_bytes())), records());
    let wholes: [Vec<u8>; 2] = [archive(&xlsx), compound(&records)];
    let parts = (0..).zip(xlsx.map(|(_, bytes)| bytes).into_iter().chain([ODS.as_bytes(), &records]));
    parts
        .chain(wholes.iter().map(|whole| (8, &whole[..])))
        .map(|(parser, bytes)| input(parser, &[bytes]))
        .collect()
}

/// The options of `files` that make an event of each row's SKU and quantity.
const SALES: u8 = 2;

const XLSX: [(&str, &str); 6] = [
    (
        "_rels/.rels",
        r#"<Relationships><Relationship Id="w" Target="xl/workbook.xml"
        Type="http://schemas.openxmlformats.org/officeDocument/2006/relationships/officeDocument"/></Relationships>"#,
    ),
    (
        "xl/workbook.xml",
        r#"<workbook><workbookPr date1904="0"/><sheets><sheet name="May" state="visible" r:id="a"/></sheets></workbook>"#,
    ),
    (
        "xl/_rels/workbook.xml.rels",
        r#"<Relationships><Relationship Id="a" Target="worksheets/a.xml"
        Type="http://schemas.openxmlformats.org/officeDocument/2006/relationships/worksheet"/></Relationships>"#,
    ),
    (
        "xl/sharedStrings.xml",
        r#"<sst uniqueCount="2"><si><t>SKU</t></si><si><r><t>Quantity</t></r></si></sst>"#,
    ),
    (
        "xl/styles.xml",
        r#"<styleSheet><numFmts><numFmt numFmtId="164" formatCode="yyyy\-mm"/></numFmts>
        <cellXfs><xf numFmtId="0"/><xf numFmtId="164"/></cellXfs></styleSheet>"#,
    ),
    (
        "xl/worksheets/a.xml",
        r#"<worksheet><dimension ref="A1:D2"/><sheetData><row r="1"><c r="A1" t="s"><v>0</v></c><c t="s"><v>1</v></c>
        <c t="inlineStr"><is><t>Day</t></is></c><c t="str"><v>Paid</v></c></row><row><c r="A2"><v>7</v></c>
        <c><f>1+1</f><v>2</v></c><c s="1"><v>46000.5</v></c><c t="b"><v>1</v></c></row></sheetData></worksheet>"#,
    ),
];

const ODS_TYPE: &[u8] = b"application/vnd.oasis.opendocument.spreadsheet";
const ODS: &str = concat!(
    r#"<table:table table:name="May"><table:table-row>"#,
    r#"<table:table-cell office:value-type="string"><text:p>SKU</text:p></table:table-cell>"#,
    r#"<table:table-cell office:value-type="string"><text:p>Quantity</text:p></table:table-cell>"#,
    r#"</table:table-row><table:table-row table:number-rows-repeated="2">"#,
    r#"<table:table-cell table:number-columns-repeated="2" office:value-type="float" office:value="2"/>"#,
    r#"</table:table-row></table:table>"#,
);
