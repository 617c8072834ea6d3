//! The domain's schema decides what a cell is.

use assize_tools::events::EventFile;
use serde_json::json;

use super::{column, flags, is_refused, open, read, rows};

#[test]
fn u15_a_name_keeps_its_characters_or_is_refused() {
    for member in ["name", "debit"] {
        for cell in [
            "4100",
            "4100.10",
            "+4470000001",
            "007",
            "-5",
            "(12)",
            "12-",
            "1e5",
            "Total Gas & Power",
            "Dim Sum",
        ] {
            assert_eq!(read(member, cell, ""), Ok(json!(cell)));
        }
        let odd =
            ["4100.00", "1.200.300", "1,000", "#N/A", "#DIV/0!", "#NV", "Total", "Leeds Total", "4.1E+12"];
        for cell in odd {
            is_refused(&read(member, cell, ""), &[cell, "--text \"Cell\""]);
            assert_eq!(read(member, cell, "--text=Cell"), Ok(json!(cell)));
        }
    }
    assert_eq!(read("numbered", "4,100.00", ""), Ok(json!("4100")));
}

#[test]
fn a_free_text_keeps_its_characters_and_is_cut_between_two() {
    for cell in ["4100.00", "1.000", "12,5", "+44 20", "Total", "n/a"] {
        assert_eq!(read("note", cell, ""), Ok(json!(cell)));
    }
    is_refused(&read("note", "#REF!", ""), &["--text"]);
    assert_eq!(read("note", "", ""), Ok(json!(null)));
    assert_eq!(read("note", "Miete für März", "--cut=note"), Ok(json!("Miete für M")));
    assert_eq!(read("note", "Rent for Märch", "--cut=note"), Ok(json!("Rent for Mä")));
    assert_eq!(read("note", "Miete fuer ä", "--cut=note"), Ok(json!("Miete fuer ")));
    assert_eq!(column("Ref,Memo\n1.0,\n", "--set=note={Ref}/{Memo}", "note"), json!(["1.0/"]));
    is_refused(&read("name", "a", "--cut=name"), &["uuid("]);
}

#[test]
fn decimals_flags_and_words_are_what_their_members_take() {
    assert_eq!(read("price", "1.234,5678 €", ""), Ok(json!("1234.5678")));
    assert_eq!(read("price", "(12345678901234.0001)", ""), Ok(json!("-12345678901234.0001")));
    assert_eq!(read("price", "12.500", "--text=Cell"), Ok(json!("12.500")));
    for (cell, is) in [("TRUE", true), ("Yes", true), ("1", true), ("FALSCH", false), ("0", false)] {
        assert_eq!(read("urgent", cell, ""), Ok(json!(is)));
    }
    assert_eq!(read("urgent", "maybe", ""), Ok(json!("maybe")));
    assert_eq!(read("limit", "No debts", ""), Ok(json!("no_debts")));
    let days = column("Shop,Day\n7,31.12.2026\n", "--set=day={Shop}:{Day};--time-zone=UTC", "day");
    assert_eq!(days, json!(["7:2026-12-31T00:00:00Z"]));
}

#[test]
fn a_nested_member_is_read_by_its_own_kind() {
    let table = "address.zip;address.floor;limit;limit.at_most;tags.0;tags.1\n01.000;3,0;;1 000;1.0;b\n;;none;;;\n;;none;5;;\n";
    let rows = rows(table, "");
    let address = json!({"zip": "01.000", "floor": "3"});
    assert_eq!(rows[0], Ok(json!({"address": address, "limit": {"at_most": "1000"}, "tags": ["1.0", "b"]})));
    assert_eq!(rows[1], Ok(json!({"address": null, "limit": "none", "tags": []})));
    is_refused(&rows[2], &["limit.at_most", "another column"]);
    assert_eq!(read("tags", "[\"a\"]", ""), Ok(json!(["a"])));
}

#[test]
fn the_bundled_domains_bring_their_schemas() {
    let options = flags("telemetry/report", "--set=at={at};--set=reading={r};--time-zone=Asia/Kolkata");
    let mut file = EventFile::of("f", "at,r\n2026-03-02 08:00,4\n".into(), &options).unwrap();
    assert_eq!(file.use_schema_in(&assize_client::bundled_domains()), None);
    let event = file.events().next().unwrap().unwrap().body(None);
    assert_eq!(event["event"]["report"]["at"], "2026-03-02T02:30:00Z");
    let mut other = open("name\na\n", "").unwrap();
    assert_eq!(other.use_schema_in(&assize_client::bundled_domains()), Some("books"));
}

#[test]
fn a_refusal_of_the_domain_names_the_option_that_cures_it() {
    for (member, cell, advice) in [
        ("transfer", "TX-1", "--set 'transfer=uuid({Cell})'"),
        ("debit", &"a".repeat(43), "--set 'debit=uuid({Cell})'"),
        ("amount", "-5", "--swap amount=credit,debit"),
        ("amount", "0.000000000000000001", "--scale Cell=1000000000000000000"),
        ("amount", "5.5", "--scale Cell=100"),
        ("amount", "", "--empty Cell=0"),
        ("note", "thirteen byte", "--cut note"),
        ("at", "31/12/2026", "--time-zone UTC"),
    ] {
        let file = open(format!("Cell;Other\n{cell};x\n"), &format!("--set={member}={{Cell}}")).unwrap();
        let event = file.events().next().unwrap().unwrap();
        let said = file.with_advice(&event, &format!("event: pay.{member}: no"));
        assert!(said.contains(advice), "{said}");
        assert_eq!(file.with_advice(&event, "event: pay.other: no"), "event: pay.other: no");
    }
    let file = open(format!("Payee\n{}\n", "a".repeat(43)), "--set=debit=7:{Payee}").unwrap();
    let said = file.with_advice(&file.events().next().unwrap().unwrap(), "event: pay.debit: no");
    assert!(said.ends_with("--set 'debit=7:uuid({Payee})'"), "{said}");
}

/// An unfinished run is found by it, also after an upgrade.
#[test]
fn only_a_new_option_changes_the_fingerprint() {
    let options = "--set=delta={Qty};--scale=Qty=1200;--round=Qty";
    let print = |more: &str| open("Qty\n1\n", &format!("{options};{more}")).unwrap().fingerprint();
    assert!(print("").ends_with("\neach-row books/pay\nround Qty\nscale Qty=1200\nset delta={Qty}"));
    let new = [
        "--empty=a=",
        "--skip=a=",
        "--cut=a",
        "--swap=a=b,c",
        "--dates=dmy",
        "--dates=mdy",
        "--time-zone=UTC",
    ];
    let all = new.into_iter().chain(["", "--order-by=a", "--order-by=a:newest-first", "--distinct"]);
    assert_eq!(all.map(print).collect::<std::collections::BTreeSet<String>>().len(), new.len() + 4);
}
