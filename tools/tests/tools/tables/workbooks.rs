//! A workbook's cell keeps its type and its code page.

use assize_tools::events::{BadLines, Rejects};
use serde_json::json;

use super::books::{book, excel_95, ods, sheet, xlsx};
use super::{column, is_refused, open, rows, rows_of};

const COUNT: &str = "--set=name=sku:{SKU};--set=delta={Qty}";

#[test]
fn u16_a_date_an_error_and_a_formula_without_a_result_are_no_names() {
    let stock = book(
        &[
            "SKU|Qty|Note",
            "MUG|3|#N/A",
            "@46082|4",
            "#DIV/0!|5",
            "Leeds Total|12",
            "=|=",
            "POT|=",
            "||=",
            "=\"\"",
        ],
        &[],
    );
    let read = rows(&stock, COUNT);
    assert_eq!(read[0], Ok(json!({"name": "sku:MUG", "delta": "3"})));
    is_refused(&read[1], &["is a date", "--text"]);
    is_refused(&read[2], &["#DIV/0!", "--text"]);
    is_refused(&read[3], &["row of totals", "--text"]);
    is_refused(&read[4], &["without a stored result"]);
    is_refused(&read[5], &["\"Qty\"", "without a stored result"]);
    assert_eq!(read.len(), 6);
    assert_eq!(rows(&stock, "--set=name={SKU};--text=SKU")[1], Ok(json!({"name": "2026-03-01T00:00:00Z"})));
    is_refused(&rows(book(&["SKU", "4100.1"], &[]), "--set=name={SKU}")[0], &["is a number", "--text"]);
}

#[test]
fn a_zero_that_stands_in_for_a_result_is_refused() {
    let sheets = [("Stock", sheet(&["SKU|Qty", "MUG|=0", "POT|0"], &[]))];
    assert_eq!(column(xlsx(&sheets, ""), COUNT, "delta"), json!(["0", "0"]));
    let read = rows(xlsx(&sheets, r#"<calcPr fullCalcOnLoad="1"/>"#), COUNT);
    is_refused(&read[0], &["without a stored result"]);
    assert!(read[1].is_ok());
}

#[test]
fn the_times_of_a_sheet_are_in_utc_or_in_the_zone_that_is_named() {
    let times = book(&["Day|Time", "@46082|@0.75"], &[]);
    assert_eq!(column(&times, "--set=at={Day}", "at"), json!(["2026-03-01T00:00:00Z"]));
    let options = "--set=at={Day} {Time};--time-zone=Europe/Berlin";
    assert_eq!(column(&times, options, "at"), json!(["2026-03-01T17:00:00Z"]));
    assert_eq!(column(rejects(&times, options, 2), options, "at"), json!(["2026-03-01T17:00:00Z"]));
}

/// The file of rejects that has one line of a table.
pub(super) fn rejects(table: &[u8], options: &str, line: u64) -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("bad.csv");
    let mut bad = BadLines::default();
    bad.add(line, "rejected");
    Rejects::create(&path).unwrap().write(&open(table, options).unwrap(), &bad).unwrap();
    std::fs::read(path).unwrap()
}

#[test]
fn an_old_workbook_is_read_in_its_code_page_or_refused() {
    let texts: [&[u8]; 3] = [b"name", b"MUG", b"\xd7\xe0\xf8\xea\xe0-1"];
    let right = json!(["MUG", "Чашка-1"]);
    assert_eq!(column(excel_95(&texts, Some(1251)), "--hidden=send", "name"), right);
    for declared in [None, Some(1252)] {
        assert_eq!(
            column(excel_95(&texts, declared), "--hidden=send;--encoding=windows-1251", "name"),
            right
        );
    }
    let read = rows(excel_95(&texts, None), "--hidden=send");
    assert!(read[0].is_ok());
    is_refused(&read[1], &["old code page", "--encoding"]);
}

#[test]
fn a_column_under_two_rows_is_named_by_both_or_by_its_letter() {
    let lines = ["SKU|Opening||Closing|", "|Value|Qty|Value|Qty", "A|250|10|100|4", "E|90|3|60|2"];
    let merged = book(&lines, &["B1:C1", "D1:E1", "A1:A2"]);
    for table in [merged.clone(), book(&lines, &[]), lines.join("\n").into_bytes()] {
        for (name, quantity) in [("SKU", "Closing Qty"), ("SKU", "closing/qty"), ("SKU", "E"), ("A", "E")] {
            let options = format!("--set=name={{{name}}};--set=delta={{{quantity}}}");
            assert_eq!(column(&table, &options, "delta"), json!(["4", "2"]), "{options}");
            assert_eq!(
                rows(rejects(&table, &options, 4), &options),
                [Ok(json!({"name": "E", "delta": "2"}))]
            );
        }
        is_refused(
            &rows(&table, "--set=name={SKU};--set=delta={Closing}")[0],
            &["\"Closing Value\", \"Closing Qty\""],
        );
        is_refused(&rows(&table, COUNT)[0], &["there twice"]);
        assert_eq!(column(&table, "--set=name={SKU}", "name"), json!(["A", "E"]));
    }
}

#[test]
fn no_row_of_data_passes_for_a_part_of_the_header() {
    let with_note = book(&["SKU|Qty|Counted in May", "MUG|3", "POT|4"], &["C1:C3"]);
    assert_eq!(column(&with_note, COUNT, "delta"), json!(["3", "4"]));
    is_refused(&rows("SKU,Count\nQty,3\nPOT,4\n", COUNT)[0], &["no line has"]);
}

#[test]
fn a_merged_name_fills_its_rows_and_a_merged_amount_is_not_counted_twice() {
    let lines = ["Shop|SKU|Qty|Note", "Leeds|MUG|3", "|POT|4", "|PAN", "York|WOK|5|a", "|||b", "", "|CUP|6"];
    let stock = book(&lines, &["A2:A4", "C3:C4", "A5:A7", "B5:B7", "C5:C7"]);
    let options = "--set=name={Shop}/{SKU};--set=delta={Qty}";
    let read = rows(&stock, options);
    assert_eq!(read[1], Ok(json!({"name": "Leeds/POT", "delta": "4"})));
    is_refused(&read[2], &["merged", "--empty", "--text"]);
    assert_eq!(read[3], Ok(json!({"name": "York/WOK", "delta": "5"})));
    is_refused(&read[4], &["\"Shop\" is empty"]);
    for (cure, delta) in [("--empty=Qty=0", "0"), ("--text=Qty;--scale=Qty=10", "40")] {
        assert_eq!(
            rows(&stock, &format!("{options};{cure}"))[2],
            Ok(json!({"name": "Leeds/PAN", "delta": delta}))
        );
    }
}

#[test]
fn u16_hidden_rows_are_sent_or_passed_over_as_an_option_says() {
    let filtered = book(&["~Stock", "SKU|Qty", "~MUG|3", "~POT|4", "PAN|5", "~", "~WOK|6"], &[]);
    let old = excel_95(&[b"SKU", b"MUG", b"POT"], None);
    for (table, sent, remark) in
        [(filtered, 4, "hidden rows included: 3"), (old, 2, "hidden rows included: 1")]
    {
        is_refused(
            rows(&table, "--set=name={SKU}").iter().find(|row| row.is_err()).unwrap(),
            &["--hidden skip"],
        );
        assert_eq!(rows(&table, "--set=name={SKU};--hidden=skip").iter().flatten().count(), 1);
        let file = open(table, "--set=name={SKU};--hidden=send").unwrap();
        assert_eq!(rows_of(&file).iter().flatten().count(), sent);
        assert_eq!(file.remarks(), [remark]);
    }
}

#[test]
fn u16_a_formula_that_a_script_has_written_into_an_xls_is_no_empty_cell() {
    let read =
        rows(excel_95(&[b"SKU", b"=", b"MUG"], None), "--set=name={SKU};--hidden=send;--empty=SKU=none");
    is_refused(&read[0], &["without a stored result"]);
    assert_eq!(read[1], Ok(json!({"name": "MUG"})));
}

#[test]
fn an_ods_has_merged_cells_hidden_rows_and_formulas_too() {
    let text = |text: &str, more: &str| {
        format!(
            r#"<table:table-cell office:value-type="string" {more}><text:p>{text}</text:p></table:table-cell>"#
        )
    };
    let row =
        |more: &str, cells: &[&str]| format!("<table:table-row {more}>{}</table:table-row>", cells.concat());
    let formula = r#"<table:table-cell table:formula="of:=[.Z1]"/>"#;
    let lines = [
        row("", &[&text("SKU", ""), &text("Qty", "")]),
        row("", &[&text("MUG", r#"table:number-rows-spanned="2""#), &text("3", "")]),
        row(r#"table:visibility="filter""#, &["<table:covered-table-cell/>", &text("4", "")]),
        row("", &[r#"<table:table-cell table:formula="of:=[.Z1]"><text:p/></table:table-cell>"#]),
        row("", &[formula, formula]),
    ];
    let file = open(ods(&lines.concat()), &format!("{COUNT};--hidden=send")).unwrap();
    let read = rows_of(&file);
    assert_eq!(read[1], Ok(json!({"name": "sku:MUG", "delta": "4"})));
    is_refused(&read[2], &["without a stored result"]);
    assert_eq!(read.len(), 3);
    assert_eq!(file.remarks(), ["hidden rows included: 1"]);
}

#[test]
fn only_the_sheets_that_fit_are_offered() {
    let stock = sheet(&["SKU|Qty", "MUG|3"], &[]);
    let sheets =
        [("May", stock.clone()), ("Notes", sheet(&["Hello"], &[])), ("June", stock.clone()), ("July", stock)];
    let said = open(xlsx(&sheets, ""), COUNT).unwrap_err();
    assert_eq!(said, "several sheets fit: give --sheet with one of \"May\", \"June\", \"July\"");
}
