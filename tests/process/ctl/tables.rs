//! Tables that a replica gets.

use std::fs;

use super::ctl;
use crate::site::{Settings, Site, text};

#[test]
fn u15_a_table_is_read_by_the_schema_that_a_replica_serves() {
    let site = Site::new(Settings::small());
    site.application.set(Some("ledger"));
    site.format(&[]);
    let engine = site.start();
    let folder = tempfile::tempdir().unwrap();
    let table = folder.path().join("payees.csv");
    fs::write(&table, "Payee,Currency,Limit\nAnn,9.50,None\nBob,9.50,None\nAnn,9.50,None\n").unwrap();
    let http = engine.http();
    let mut command = vec!["submit", table.to_str().unwrap(), "--http", &http, "--each-row", "ledger/open"];
    command.extend([
        "--set",
        "account=uuid({Payee})",
        "--set",
        "currency={Currency}",
        "--set",
        "limit={Limit}",
    ]);
    command.extend(["--set", "key=open-{Payee}", "--distinct"]);
    // Without the schema 9.50 is a number, and None no word of the domain.
    let said = text(&ctl(&command, 0));
    assert!(said.contains("2 events: 2 applied; rows passed over by --distinct: 1"), "{said}");
    engine.stop();
}

#[test]
fn u9_skip_bad_sends_no_part_of_a_table_that_only_lacks_its_encoding() {
    let site = Site::new(Settings::small());
    site.more.replace("[logic]\ninventory = 4\n".to_owned());
    site.format(&[]);
    let engine = site.start();
    let folder = tempfile::tempdir().unwrap();
    let table = folder.path().join("stock.csv");
    fs::write(&table, b"SKU,Qty\nM\xfcsli,5\nRice,7\nSalt,1\n").unwrap();
    let http = engine.http();
    let submit = |more: &[&str], code: i32| {
        let mut command = vec!["submit", table.to_str().unwrap(), "--http", &http, "--skip-bad"];
        command.extend(["--each-row", "inventory/adjust", "--set", "item=sku:1:{SKU}"]);
        command.extend(["--set", "delta={Qty}", "--set", "reason=0"]);
        command.extend(more);
        text(&ctl(&command, code))
    };
    let said = submit(&[], 2);
    assert!(said.contains("line 2") && said.contains("Nothing was sent"), "{said}");
    let said = submit(&["--encoding", "utf-8"], 11);
    assert!(said.contains("2 applied"), "{said}");
    engine.stop();
}
