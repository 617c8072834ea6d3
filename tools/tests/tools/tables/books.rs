//! Writes small workbooks.

use std::io::{Cursor, Write};

/// Those of the styles from 3 on. Style 2 is the built-in format for accounting.
const FORMATS: [&str; 8] = [
    r#"""0.00" Dr""#,
    r#"0.00\ \C\r"#,
    r#"0.00" Cr";0.00" Dr""#,
    r#"#,##0.00\ [$€-407];[Red]\-#,##0.00\ [$€-407]"#,
    r#"_-"£"* #,##0.00_-;\-"£"* #,##0.00_-"#,
    r#"0" kg"_€"#,
    r#"0.00" Dr";0.00" Cr""#,
    r#"0.00;0.00" Cr""#,
];

/// An xlsx with these sheets, each a name and its XML. `more` stands at the end of the workbook's own part.
pub(super) fn xlsx(sheets: &[(&str, String)], more: &str) -> Vec<u8> {
    let link = |id: &str, kind: &str, to: &str| {
        let kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
        format!(r#"<Relationship Id="{id}" Type="{kinds}/{kind}" Target="{to}"/>"#)
    };
    let mut names = String::new();
    let mut links = String::new();
    let mut parts = Vec::new();
    for (at, (name, xml)) in sheets.iter().enumerate() {
        names += &format!(r#"<sheet name="{name}" r:id="s{at}"/>"#);
        links += &link(&format!("s{at}"), "worksheet", &format!("worksheets/{at}.xml"));
        parts.push((format!("xl/worksheets/{at}.xml"), xml.clone()));
    }
    let own = || (164..).zip(FORMATS.map(|code| code.replace('"', "&quot;")));
    let codes: String =
        own().map(|(id, code)| format!(r#"<numFmt numFmtId="{id}" formatCode="{code}"/>"#)).collect();
    let ids = [0, 22, 44].into_iter().chain(own().map(|(id, _)| id));
    let styles: String = ids.map(|id| format!(r#"<xf numFmtId="{id}"/>"#)).collect();
    let styles = format!("<styleSheet><numFmts>{codes}</numFmts><cellXfs>{styles}</cellXfs></styleSheet>");
    let book = link("w", "officeDocument", "xl/workbook.xml");
    parts.extend([
        ("_rels/.rels".to_owned(), format!("<Relationships>{book}</Relationships>")),
        ("xl/workbook.xml".to_owned(), format!("<workbook><sheets>{names}</sheets>{more}</workbook>")),
        ("xl/_rels/workbook.xml.rels".to_owned(), format!("<Relationships>{links}</Relationships>")),
        ("xl/styles.xml".to_owned(), styles),
    ]);
    zipped(parts)
}

/// A sheet of rows with `|` between their cells. A row that begins with `~` is hidden.
///
/// A cell is a number, one with a style as `5^3`, a date as `@46082.5`, an error as `#N/A`, a formula as `=` with its
/// stored result, or a text.
pub(super) fn sheet(rows: &[&str], merged: &[&str]) -> String {
    let mut xml = "<worksheet><sheetData>".to_owned();
    for (row, cells) in (1..).zip(rows) {
        xml += &format!(r#"<row r="{row}" hidden="{}">"#, u8::from(cells.starts_with('~')));
        for (letter, cell) in ('A'..).zip(cells.trim_start_matches('~').split('|')) {
            let rest = match cell.split_at_checked(1) {
                None => continue,
                Some(("@", serial)) => format!(r#" s="1"><v>{serial}</v>"#),
                Some(("#", _)) => format!(r#" t="e"><v>{cell}</v>"#),
                Some(("=", "\"\"")) => r#" t="str"><f>Z1</f><v></v>"#.to_owned(),
                Some(("=", result)) => format!("><f>Z1</f><v>{result}</v>"),
                _ if let Some((value, style)) = cell.split_once('^') => {
                    format!(r#" s="{style}"><v>{value}</v>"#)
                }
                _ if cell.parse::<f64>().is_ok() => format!("><v>{cell}</v>"),
                _ => format!(r#" t="inlineStr"><is><t>{cell}</t></is>"#),
            };
            xml += &format!(r#"<c r="{letter}{row}"{rest}</c>"#);
        }
        xml += "</row>";
    }
    let merges: String = merged.iter().map(|cells| format!(r#"<mergeCell ref="{cells}"/>"#)).collect();
    format!("{xml}</sheetData><mergeCells>{merges}</mergeCells></worksheet>")
}

/// An xlsx of one such sheet.
pub(super) fn book(rows: &[&str], merged: &[&str]) -> Vec<u8> {
    xlsx(&[("Stock", sheet(rows, merged))], "")
}

/// An ods whose only sheet has this XML.
pub(super) fn ods(rows: &str) -> Vec<u8> {
    let content = format!(
        r#"<office:spreadsheet><table:table table:name="Stock">{rows}</table:table></office:spreadsheet>"#
    );
    zipped(vec![
        ("mimetype".to_owned(), "application/vnd.oasis.opendocument.spreadsheet".to_owned()),
        ("META-INF/manifest.xml".to_owned(), "<manifest:manifest/>".to_owned()),
        ("content.xml".to_owned(), content),
    ])
}

/// A workbook of Excel 95 with these texts in its first column. Its last row is hidden.
pub(super) fn excel_95(texts: &[&[u8]], code_page: Option<u16>) -> Vec<u8> {
    let words = |words: &[u16]| words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<u8>>();
    let record = |kind: u16, data: &[u8]| [&words(&[kind, data.len() as u16]), data].concat();
    let mut stream = record(0x0809, &words(&[0x0500, 0x0005, 0, 0]));
    stream.extend(code_page.map(|page| record(0x0042, &words(&[page]))).unwrap_or_default());
    let entry = |offset: usize| record(0x0085, &[&words(&[offset as u16, 0, 0])[..], b"\x01S"].concat());
    let end = record(0x000a, &[]);
    stream.extend(entry(stream.len() + entry(0).len() + end.len()));
    stream.extend(&end);
    stream.extend(record(0x0809, &words(&[0x0500, 0x0010, 0, 0])));
    stream.extend(record(0x0208, &words(&[texts.len() as u16 - 1, 0, 1, 255, 0, 0, 0x0120, 0])));
    for (row, text) in (0..).zip(texts) {
        stream.extend(match *text {
            // A formula of one number, with an empty text as its result.
            b"=" => record(
                0x0006,
                &[&words(&[row, 0, 0, 3, 0, 0, 0xffff, 0, 0, 0, 3])[..], &[0x1e, 1, 0]].concat(),
            ),
            _ => record(0x0204, &[&words(&[row, 0, 0, text.len() as u16]), *text].concat()),
        });
    }
    stream.extend(&end);
    let mut file = cfb::CompoundFile::create_with_version(cfb::Version::V3, Cursor::new(Vec::new())).unwrap();
    file.create_stream("Book").unwrap().write_all(&stream).unwrap();
    file.into_inner().into_inner()
}

fn zipped(parts: Vec<(String, String)>) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, part) in parts {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        archive.write_all(part.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}
