//! Tables as people export them.

use std::io::Write;
use std::process::Stdio;

use serde_json::json;

use super::{Shop, says};

const COUNT: &str = "submit --each-row inventory/count --set item=sku:1:{SKU} --set quantity={Qty}";
const SELL: &str = "submit --each-row inventory/adjust --all-by Order --set item=sku:1:{SKU} --set delta=-{Qty} --set reason=0";

impl Shop {
    #[track_caller]
    fn load(&self, command: &str, table: impl AsRef<[u8]>, options: &str, code: i32) -> String {
        self.write("table", table);
        self.ctl(&format!("{command} table {options}"), code)
    }
}

#[test]
fn u9_one_run_names_all_bad_lines_and_their_file_can_be_corrected() {
    let (shop, table) = (Shop::open(), "SKU;Qty\nPOT;4\n;1\nPAN;-1\nWOK;\nYARN;0,8\n;2\n");
    let said = shop.load(COUNT, table, "", 2);
    says(&said, &["5 lines are bad", "2 lines: 3, 7", "line 4", "line 5", "line 6", "--skip-bad"]);
    assert!(!said.contains("hexadecimal"), "{said}");
    assert_eq!(shop.stock(["POT"]), json!([null]));
    says(&shop.load(COUNT, table, "--skip-bad --rejects bad.csv", 11), &["bad rows left out: 5"]);
    let bad = std::fs::read_to_string(shop.folder.path().join("bad.csv")).unwrap();
    let fixes = [(";;1", ";A;1"), (";;2", ";B;2"), ("PAN;-1", "PAN;0"), ("WOK;", "WOK;7")];
    shop.load(COUNT, fixes.iter().fold(bad, |bad, (from, to)| bad.replace(from, to)), "--round Qty", 0);
    assert_eq!(shop.stock(["POT", "A", "B", "PAN", "WOK", "YARN"]), json!([4, 1, 2, 0, 7, 1]));
    says(&shop.load(COUNT, "SKU,Quantity\nPOT,4\n", "", 2), &["lacks", "Qty", "Quantity"]);
    says(&shop.load(COUNT, table, "--rejects table", 2), &["no file of rejects"]);
}

#[test]
fn u10_u11_a_repeat_applies_nothing_twice_and_a_retry_only_what_was_rejected() {
    let (shop, sales) = (Shop::open(), "Order,SKU,Qty\nA1,POT,3\nA2,PAN,4\n");
    for key in ["", "--set key={Order}"] {
        shop.load(COUNT, "SKU,Qty\nPOT,20\nPAN,2\n", "--again", 0);
        let retry = format!("{key} --retry-rejected");
        for options in [key, key, &retry] {
            shop.load(SELL, sales, options, 11);
        }
        assert_eq!(shop.stock(["POT", "PAN"]), json!([17, 2]));
        shop.load(COUNT, "SKU,Qty\nPAN,9\n", "--again", 0);
        shop.load(SELL, sales, &retry, 0);
        assert_eq!(shop.stock(["POT", "PAN"]), json!([17, 5]));
    }
    shop.load(SELL, sales, "--set key={Order} --retry-rejected", 0);
    for options in ["", "--again"] {
        shop.load(SELL, "Order,SKU,Qty\nB1,POT,1\nB2,PAN,6\n", options, 11);
    }
    assert_eq!(shop.stock(["POT", "PAN"]), json!([15, 5]));
}

const ADJUST: &str =
    "submit --each-row inventory/adjust --set item=sku:1:{SKU} --set delta={Qty} --set reason=0";

#[test]
fn u10_no_row_takes_effect_twice_without_again() {
    let shop = Shop::open();
    shop.load(COUNT, "SKU,Qty\nPOT,10\nPAN,10\nWOK,10\n", "", 0);
    let stock = || shop.stock(["POT", "PAN", "WOK"]);
    let day = "SKU,Qty\nPOT,1\nPAN,2\nWOK,3\n";
    shop.load(ADJUST, day, "", 0);
    for (table, options) in [
        (day.to_owned(), ""),
        (day.to_owned(), "--decimal point"),
        (day.replace('\n', "\r\n"), ""),
        (day.replace("PAN,2", "PAN,4"), ""),
        (format!("{day}POT,7\n"), ""),
        (day.replace("Qty\n", "Qty\nWOK,9\n"), ""),
    ] {
        says(&shop.load(ADJUST, table, options, 2), &["--again", "Nothing was sent"]);
    }
    assert_eq!(stock(), json!([11, 12, 13]));
    shop.load(ADJUST, day, "--again", 0);
    let next_day = "SKU,Qty\nPOT,1\nPAN,-70\nWOK,5\n";
    shop.load(ADJUST, next_day, "--rejects bad.csv", 11);
    for corrected in [next_day.replace("-70", "-2"), "SKU,Qty\nPAN,-2\nWOK,5\n".to_owned()] {
        says(&shop.load(ADJUST, corrected, "", 2), &["may have applied", "--rejects", "--again"]);
    }
    assert_eq!(stock(), json!([13, 14, 21]));
    shop.write("fixed", next_day.replace("-70", "-2"));
    shop.ctl(&format!("{ADJUST} fixed"), 2);
    shop.load(ADJUST, "SKU,Qty\nPOT,100\nPAN,five\n", "--skip-bad", 11);
    shop.load(ADJUST, "SKU,Qty\nPOT,100\nPAN,5\n", "--skip-bad", 2);
    let long = |step: usize| {
        (0..1200)
            .fold("SKU,Qty\nPAN,-99\n".to_owned(), |all, row| all + &format!("POT,{}\n", row * step % 7 + 1))
    };
    shop.load(ADJUST, long(1), "--again", 11);
    shop.load(ADJUST, long(1).replace("PAN,-99\n", ""), "", 2);
    shop.load(ADJUST, long(3), "", 11);
}

#[test]
fn u11_a_rejected_row_takes_effect_once_by_its_file_and_by_a_retry() {
    let shop = Shop::open();
    shop.load(COUNT, "SKU,Qty\nPOT,10\nPAN,0\n", "", 0);
    let sales = "SKU,Qty\nPOT,-1\nPAN,-3\n";
    shop.load(ADJUST, sales, "--rejects bad.csv", 11);
    shop.load(COUNT, "SKU,Qty\nPAN,9\n", "", 0);
    for _ in 0..2 {
        shop.ctl(&format!("{ADJUST} bad.csv"), 0);
        shop.load(ADJUST, sales, "--retry-rejected", 0);
    }
    assert_eq!(shop.stock(["POT", "PAN"]), json!([9, 6]));
}

#[test]
fn u10_of_commands_that_overlap_only_one_sends_the_file() {
    let shop = Shop::open();
    shop.load(COUNT, "SKU,Qty\nPOT,0\n", "", 0);
    shop.write("table", format!("SKU,Qty\n{}", "POT,1\n".repeat(3000)));
    let start = |_| {
        let mut command = crate::site::assizectl();
        command.current_dir(&shop.folder).env("XDG_STATE_HOME", shop.folder.path());
        command.args(ADJUST.split(' ')).args(["table", "--http", &shop.engine.http()]);
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
    };
    let mut codes = [0; 3].map(start).map(|mut command| command.wait().unwrap().code().unwrap());
    codes.sort_unstable();
    assert_eq!((codes, shop.stock(["POT"])), ([0, 2, 2], json!([3000])));
}

#[test]
fn u38_two_names_that_look_equal_are_refused() {
    let shop = Shop::open();
    let table = "SKU,Qty\nRen\u{e9}e,1\nRene\u{301}e,2\nAlder\u{a0}Works,3\nAlder Works,4\nZoe\u{308},5\n";
    says(&shop.load(COUNT, table, "", 2), &["line 3", "in line 2", "u{301}", "2 lines are bad", "--text"]);
    shop.load(COUNT, table, "--text SKU", 0);
}

#[test]
fn an_order_is_neither_split_nor_merged_nor_sent_in_part() {
    let shop = Shop::open();
    shop.load(COUNT, "SKU,Qty\nPOT,20\nPAN,20\n", "", 0);
    for (one, other) in [("88", "88.0"), ("4.00123E+12", "4.00123E+12"), ("NULL", "NULL")] {
        says(
            &shop.load(SELL, format!("Order,SKU,Qty\n{one},POT,1\n{other},PAN,1\n"), "", 2),
            &[other, "Nothing was sent"],
        );
    }
    shop.load(SELL, "Order,SKU,Qty\n1,POT,1\n2,PAN,1\n1,PAN,some\n", "--skip-bad", 11);
    assert_eq!(shop.stock(["POT", "PAN"]), json!([20, 19]));
}

#[test]
fn u13_an_item_that_is_counted_twice_is_named_added_up_or_refused() {
    let (shop, table) = (Shop::open(), "SKU,Qty\nPOT,5\nPAN,1\nPOT,6\n");
    says(&shop.load(COUNT, table, "", 2), &["POT", "2 lines: 2, 4", "--repeated sum"]);
    shop.load(COUNT, table, "--repeated last", 0);
    assert_eq!(shop.stock(["POT"]), json!([6]));
    shop.load(COUNT, table, "--repeated sum", 0);
    shop.load(COUNT, table, "--repeated refuse", 2);
    assert_eq!(shop.stock(["POT"]), json!([11]));
}

#[test]
fn u12_a_list_as_csv_reads_back() {
    let shop = Shop::open();
    for item in ["sku:1:=1+1", "sku:1:a,\"b\" ", "sku:1:007", "item:1:5", "sku:2:other"] {
        shop.send("inventory", json!({"count": {"item": item, "quantity": 3}}));
    }
    let table = shop.ctl("list inventory --prefix 1: --csv", 0);
    let command =
        "submit --each-row inventory/adjust --set item={entity} --set delta={quantity} --set reason=0";
    shop.load(command, table, "", 0);
    assert_eq!(shop.stock(["=1+1", "a,%22b%22%20", "007", "5"]), json!([6, 6, 6, 6]));
    assert_eq!(shop.state("inventory/sku:2:other")["quantity"], 3);
    assert_eq!(shop.ctl("list inventory --limit 2", 0).lines().count(), 2);
}

#[test]
fn a_workbook_loads_from_the_sheet_that_has_the_columns() {
    let text = |at: &str, text: &str| format!(r#"<c r="{at}" t="inlineStr"><is><t>{text}</t></is></c>"#);
    let sheet = |rows: &[String]| {
        format!("<worksheet><sheetData><row>{}</row></sheetData></worksheet>", rows.join("</row><row>"))
    };
    let rows = [
        text("A1", "Stock in May"),
        text("B3", "SKU") + &text("C3", "Qty"),
        text("B4", "007") + r#"<c r="C4"><f>0.1*30</f><v>3.0000000000000004</v></c>"#,
        r#"<c r="B5"><v>4006381333931</v></c><c r="C5"><v>1200</v></c>"#.to_owned(),
    ];
    let link = |id, kind, to| {
        format!(
            r#"<Relationship Id="{id}" Type="http://schemas.openxmlformats.org/officeDocument/2006/relationships/{kind}" Target="{to}"/>"#
        )
    };
    let links = link("a", "worksheet", "worksheets/a.xml") + &link("b", "worksheet", "worksheets/b.xml");
    let sheets = r#"<sheet name="Notes" r:id="a"/><sheet name="May" r:id="b"/>"#;
    let mut book = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for (name, part) in [
        (
            "_rels/.rels",
            format!("<Relationships>{}</Relationships>", link("w", "officeDocument", "xl/workbook.xml")),
        ),
        ("xl/workbook.xml", format!("<workbook><sheets>{sheets}</sheets></workbook>")),
        ("xl/_rels/workbook.xml.rels", format!("<Relationships>{links}</Relationships>")),
        ("xl/worksheets/a.xml", sheet(&rows[..1])),
        ("xl/worksheets/b.xml", sheet(&rows)),
    ] {
        book.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        book.write_all(part.as_bytes()).unwrap();
    }
    let (shop, book) = (Shop::open(), book.finish().unwrap().into_inner());
    shop.load(COUNT, &book, "", 0);
    assert_eq!(shop.stock(["007", "4006381333931"]), json!([3, 1200]));
    says(&shop.load(COUNT, &book, "--sheet June", 2), &["no such sheet", "Notes", "May"]);
    says(&shop.load(COUNT, &book[..book.len() / 2], "", 2), &["damaged"]);
}

#[test]
fn past_a_limit_a_table_is_refused_by_that_limit() {
    let shop = Shop::open();
    says(&shop.load(COUNT, format!("SKU,Qty\nPOT,1{}\n", ",".repeat(20_000)), "", 2), &["16384 columns"]);
    says(&shop.load(COUNT, format!("SKU,Qty,{}\nPOT,1,1\n", "x".repeat(2 << 20)), "", 2), &["MiB"]);
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    packer.write_all(&vec![b'\n'; 1 << 20]).unwrap();
    says(&shop.load(COUNT, packer.finish().unwrap().repeat(300), "", 2), &["200 times its size"]);
    let mut book = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    book.start_file("content.xml", zip::write::SimpleFileOptions::default()).unwrap();
    let cell = r#"<table:table-cell table:number-columns-repeated="9000" office:value="1"/>"#;
    write!(book, r#"<table:table-row table:number-rows-repeated="9000">{cell}</table:table-row>"#).unwrap();
    says(&shop.load(COUNT, book.finish().unwrap().into_inner(), "", 2), &["millions of cells"]);
}

#[test]
fn a_line_end_in_a_name_is_escaped() {
    let Shop { engine, site, .. } = Shop::open();
    let absent = crate::ctl::ctl(&["get", "inventory", "sku:1:a\nb", "--http", &engine.http()], 11);
    engine.stop();
    let history =
        crate::ctl::ctl(&["history", "inventory/sku:1:a\nb", "--data", site.data().to_str().unwrap()], 0);
    for said in [&absent, &history].map(crate::site::text) {
        assert!(said.contains("sku:1:a\\") && !said.contains("a\nb"), "{said}");
    }
}
