//! A mark or `--encoding` decides how a table is decoded. A cell that is used must be decoded whole.

use serde_json::json;

use super::workbooks::rejects;
use super::{column, is_refused, rows};

/// In Windows-1252.
const TABLE: &[u8] = b"Id;Text;Sum;Day;Gr\xf6\xdfe\n1;\xdcbertrag;1\xa0005;1. M\xe4rz 2026;7\n";

#[test]
fn u15_a_cell_that_cannot_be_decoded_is_refused_wherever_it_is_used() {
    assert_eq!(column(TABLE, "--set=name={Id};--skip=Text=Total", "name"), json!(["1"]));
    for options in [
        "--set=name={Text}",
        "--set=note={Text};--text=Text",
        "--set=name={Id};--set=key={Text}",
        "--set=transfer=uuid({Text})",
        "--set=transfer=rowid()",
        "--set=amount={Sum}",
        "--set=at={Day}",
        "--set=amount={Größe}",
        "--set=name={Id};--order-by=Day",
        "--set=name={Id};--skip=Text=Übertrag",
        "--set=name={Id};--skip=Größe=7",
        "",
    ] {
        is_refused(&rows(TABLE, options)[0], &["cannot be decoded", "--encoding"]);
        if !options.is_empty() {
            let named = rows(TABLE, &format!("{options};--encoding=windows-1252"));
            assert!(named.iter().all(Result::is_ok), "{options}: {named:?}");
        }
    }
}

#[test]
fn a_mark_outranks_the_option_and_utf_16_needs_one_of_them() {
    let wide = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let marked = "\u{feff}name\nKäse\n";
    assert_eq!(column(marked, "--encoding=windows-1252", "name"), json!(["Käse"]));
    assert_eq!(column(wide(marked), "--encoding=windows-1252", "name"), json!(["Käse"]));
    assert_eq!(column(wide("name\nKäse\n"), "--encoding=utf-16le", "name"), json!(["Käse"]));
    is_refused(&rows(wide("name\nKäse\n"), "")[0], &["UTF-16 without a byte order mark", "--encoding"]);
}

#[test]
fn u19_a_reject_that_cannot_be_decoded_has_the_right_id_once_it_is_mended() {
    let table = b"Text;Sum\nK\xe4se;5\n";
    let options = "--set=transfer=rowid();--set=amount={Sum}";
    let written = String::from_utf8(rejects(table, options, 2)).unwrap();
    is_refused(&rows(&written, options)[0], &["cannot be decoded"]);
    let right = column(table, &format!("{options};--encoding=windows-1252"), "transfer");
    assert_eq!(column(written.replace('\u{fffd}', "ä"), options, "transfer"), right);
}
