//! A table for a domain that only the cluster has.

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
