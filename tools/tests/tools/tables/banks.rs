//! A bank's export loads as it is.

use assize_tools::events::{BadLines, Rejects};
use clap::Parser;
use serde_json::{Value, json};

use super::{Flags, column, is_refused, open, read, rows, rows_of};

#[test]
fn u18_an_amount_is_exact_however_a_bank_writes_it() {
    for (cell, cents) in [
        ("$67.00", "6700"),
        ("-$67.00", "-6700"),
        ("$-67.00", "-6700"),
        ("($67.00)", "-6700"),
        ("$ (67.00)", "-6700"),
        ("67.00-", "-6700"),
        ("+ £1,100.00", "110000"),
        ("1.234,50 EUR", "123450"),
        ("CHF 1'234.50", "123450"),
        ("R$ 0,99", "99"),
        ("$.50", "50"),
        ("Rs.1,00,000.50", "10000050"),
        ("12,- €", "1200"),
        ("67.00 CR", "6700"),
        ("67.00Dr", "-6700"),
        ("-67.00 DR", "-6700"),
    ] {
        assert_eq!(read("delta", cell, "--scale=Cell=100"), Ok(json!(cents)), "{cell}");
    }
    for cell in ["2 DOZ", "5 KGS", "5%", "$5k", "--5", "(5", "$1 $2"] {
        is_refused(&read("delta", cell, "--scale=Cell=100"), &["no number"]);
    }
    is_refused(&read("delta", "-5 CR", ""), &["either way"]);
    is_refused(&read("delta", "$1,000", ""), &["--decimal"]);
    is_refused(&rows("Sum\n$5\n€5\n", "--set=delta={Sum};--scale=Sum=1")[1], &["another currency"]);
    is_refused(&rows("Sum\n$5 USD\n$7 CAD\n", "--set=delta={Sum};--scale=Sum=1")[1], &["another currency"]);
    is_refused(&read("delta", "EUR 5 USD", "--scale=Cell=100"), &["no number"]);
    let most = "340282366920938463463.374607431768211455";
    for factor in ["1000000000000000000", "1e18", "10^18"] {
        assert_eq!(read("amount", most, &format!("--scale=Cell={factor}")), Ok(json!(u128::MAX.to_string())));
    }
    assert_eq!(read("amount", "1.5", "--scale=Cell=1e38"), Ok(json!(format!("15{}", "0".repeat(37)))));
    assert_eq!(read("amount", "99999999999999999999.5", "--round=Cell"), Ok(json!("100000000000000000000")));
    assert_eq!(read("delta", "-0.4", "--round=Cell"), Ok(json!("0")));
}

const SWAP: &str = "--set=debit=world;--set=credit=giro;--swap=amount=debit,credit";

/// The debit and the amount of each row.
fn payments(table: &str, options: &str) -> Vec<String> {
    let payment = |event: Value| format!("{} {}", event["debit"], event["amount"]).replace('"', "");
    rows(table, &format!("{SWAP};{options}")).into_iter().map(|row| payment(row.unwrap())).collect()
}

#[test]
fn money_that_leaves_swaps_debit_and_credit() {
    assert_eq!(
        payments("Sum\n5\n-7\n-0.00\n(2.0)\n", "--set=amount={Sum}"),
        ["world 5", "giro 7", "world 0", "giro 2"]
    );
    assert_eq!(payments("Sum\n5\n", "--set=amount=-{Sum}"), ["giro 5"]);
    let two_columns = "In,Out\n5.5,\n,7\n0.00,1.25\n3,0.5\n-,2\n,-1\n";
    let paid = payments(two_columns, "--set=amount={In}-{Out};--scale=In=100;--scale=Out=100");
    assert_eq!(paid, ["world 550", "giro 700", "giro 125", "world 250", "giro 200", "world 100"]);
    let signed = "In,Out\n5,\n,-7\n";
    is_refused(&rows(signed, "--set=delta={In}-{Out}")[0], &["{In}+{Out}"]);
    assert_eq!(payments(signed, "--set=amount={In}+{Out}"), ["world 5", "giro 7"]);
    is_refused(&rows(two_columns, "--set=delta={In}-{Out};--scale=In=100")[0], &["the same --scale"]);
    is_refused(&rows("In,Out,Text\n,,a\n", "--set=delta={In}-{Out}")[0], &["--empty In=0", "--skip In="]);
    let sides = "Sum,Side\n5,CR\n7,Af\n2,S\n";
    assert_eq!(payments(sides, "--set=amount={Sum} {Side}"), ["world 5", "giro 7", "giro 2"]);
    is_refused(&rows("Sum,Side\n5,X\n", "--set=delta={Sum} {Side}")[0], &["no side"]);
}

#[test]
fn u17_a_date_is_read_as_banks_write_it_and_never_guessed() {
    let days = "31/12/2026|12/31/2026|31.12.26|20261231|31122026|31 Dec 2026|31-DEC-26|Dec 31, 2026|2026.12.31.|31. Dezember 2026|\
        Thursday, 31st December 2026|31DEC2026|2026/12/31 12:00 AM|2026-12-31 01:00:00 +0100|20261231000000";
    for cell in days.split('|') {
        assert_eq!(read("at", cell, "--time-zone=UTC"), Ok(json!("2026-12-31T00:00:00Z")), "{cell}");
    }
    for cell in ["01/02/26", "1.2.2026", "010226"] {
        is_refused(&read("at", cell, ""), &["--dates dmy"]);
        assert_eq!(read("at", cell, "--dates=dmy"), Ok(json!("2026-02-01T00:00:00")));
        assert_eq!(read("at", cell, "--dates=mdy"), Ok(json!("2026-01-02T00:00:00")));
    }
    assert_eq!(read("at", "01/02/26", "--dates=ymd"), Ok(json!("2001-02-26T00:00:00")));
    is_refused(&read("at", "12/31/2026", "--dates=dmy"), &["--dates"]);
    for cell in [
        "30 Feb 2026",
        "Pending",
        "46082",
        "31/12",
        "2026-12-31 25:00",
        "2026-12-31 08:00 noon",
        "3 jui 2026",
    ] {
        is_refused(&read("at", cell, ""), &["is not a time"]);
    }
    let joined =
        column("Day,Time\n31/12/2026,1:30:05.25 pm\n", "--set=at={Day} {Time};--time-zone=-05:00", "at");
    assert_eq!(joined, json!(["2026-12-31T18:30:05.25Z"]));
}

#[test]
fn a_date_with_an_offset_begins_its_day_there() {
    assert_eq!(read("at", "2026-12-31+01:00", "--time-zone=UTC"), Ok(json!("2026-12-30T23:00:00Z")));
    assert_eq!(read("at", "2026-12-31-05:00", "--time-zone=UTC"), Ok(json!("2026-12-31T05:00:00Z")));
}

#[test]
fn a_row_of_a_dated_table_does_not_lose_its_date_in_silence() {
    is_refused(&read("at", "", "--time-zone=UTC"), &["is empty", "--skip"]);
    assert_eq!(read("at", "", "--time-zone=UTC;--empty=Cell="), Ok(Value::Null));
    assert_eq!(read("at", "", ""), Ok(Value::Null));
}

#[test]
fn a_name_does_not_choose_a_partition_by_accident() {
    is_refused(&read("owner", "1000:Cash", ""), &["0:", "--text"]);
    assert_eq!(read("owner", "1000:Cash", "--text=Cell"), Ok(json!("1000:Cash")));
    assert_eq!(column("A\n1000:Cash\n", "--set=owner=0:{A}", "owner"), json!(["0:1000:Cash"]));
}

#[test]
fn a_label_is_read_as_a_name() {
    is_refused(&read("label", "Total", ""), &["--text"]);
    assert_eq!(read("label", "+4470000001", ""), Ok(json!("+4470000001")));
}

#[test]
fn a_local_time_is_in_the_zone_of_its_table() {
    let in_berlin = |cell: &str| read("at", cell, "--time-zone=Europe/Berlin");
    assert_eq!(in_berlin("2026-01-15 08:00"), Ok(json!("2026-01-15T07:00:00Z")));
    assert_eq!(in_berlin("2026-07-15 08:00"), Ok(json!("2026-07-15T06:00:00Z")));
    assert_eq!(in_berlin("2026-10-25T02:30:00+01:00"), Ok(json!("2026-10-25T01:30:00Z")));
    is_refused(&in_berlin("2026-10-25 02:30"), &["occurs twice", "--time-zone +02", "--time-zone +01"]);
    is_refused(&in_berlin("2026-03-29 02:30"), &["does not exist"]);
    // That day began at one o'clock.
    assert_eq!(read("at", "2018-11-04", "--time-zone=America/Sao_Paulo"), Ok(json!("2018-11-04T03:00:00Z")));
    is_refused(&read("note", "a", "--time-zone=UTC"), &["no effect"]);
}

const MARCH: &str = "Date,Text,Sum\n30.03.26,Rent,-9\n31.03.26,Bus,-2\n31.03.26,Bus,-2\n";

#[test]
fn u19_a_row_has_the_same_id_in_every_export_and_equal_rows_have_two() {
    let ids = |table: &str, options: &str| {
        column(table, &format!("--set=transfer=rowid(giro);{options}"), "transfer")
    };
    let march = ids(MARCH, "");
    assert_ne!(march[1], march[2]);
    let overlap = "Date;Text;Sum;\r\n30.04.26;Bus;-2;\r\n31.03.26; Bus ;-2;\r\n31.03.26;\"Bus\";-2;\r\n";
    let april = ids(overlap, "");
    assert_eq!([&april[1], &april[2]], [&march[1], &march[2]]);
    assert!(!march.as_array().unwrap().contains(&april[0]));
    assert_eq!(ids(overlap, "--order-by=Date"), json!([april[2], april[1], april[0]]));
    assert_ne!(column(MARCH, "--set=transfer=rowid(savings)", "transfer")[0], march[0]);
    let by_number = |table: &str| rows(table, "--set=transfer=rowid({No})");
    assert_eq!(by_number("No,Balance\n7,1\n7,2\n"), by_number("No,Balance\n7,3\n7,4\n"));
    is_refused(&by_number("No,Balance\n,1\n")[0], &["is empty"]);
    // Ledgers keep these ids, so no version may derive others.
    assert_eq!(
        [&march[0], &march[2]],
        ["34e5c60c-904e-8c8b-8518-b390b2ada800", "0596bd34-be2b-8f8c-a282-8fbe24f36685"]
    );
}

#[test]
fn a_uuid_follows_from_its_text_alone() {
    let event = |table: &str, options: &str| rows(table, options).remove(0);
    let ids = event("Payee\ngiro\n", "--set=debit=7:uuid({Payee});--set=credit=7:uuid(giro)").unwrap();
    assert_eq!([&ids["debit"], &ids["credit"]], ["7:de84db71-f3a1-810c-b9e9-69ef0fff124f"; 2]);
    let of_two = |table: &str| event(table, "--set=transfer=uuid({Branch}{No (new)})").unwrap();
    assert_ne!(of_two("Branch,No (new)\n1,23\n"), of_two("Branch,No (new)\n12,3\n"));
    is_refused(&event("Payee\n#N/A\n", "--set=debit=uuid({Payee})"), &["--text"]);
}

#[test]
fn a_rejected_row_keeps_its_id_and_its_letters_in_the_file_of_rejects() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("bad.csv");
    let without_header = MARCH.split_once('\n').unwrap().1;
    for (table, line, text) in [(MARCH, 4, "{Text}"), (without_header, 3, "{B}")] {
        let options = format!("--set=transfer=rowid(giro);--set=delta={{C}};--set=note={text}");
        let file = open(table, &options).unwrap();
        let mut bad = BadLines::default();
        bad.add(line, "rejected");
        Rejects::create(&path).unwrap().write(&file, &bad).unwrap();
        assert_eq!(rows(std::fs::read(&path).unwrap(), &options), rows_of(&file)[2..]);
        assert_eq!(std::os::unix::fs::MetadataExt::mode(&path.metadata().unwrap()) & 0o777, 0o600);
    }
}

#[test]
fn u20_rows_go_by_their_dates_and_those_of_one_day_in_their_true_order() {
    let notes =
        |table: &str, by: &str| column(table, &format!("--set=note={{Text}};--order-by={by}"), "note");
    let newest_first = "Date,Text\n13/01/2027,d\n31/12/2026,\"c\n\"\n31/12/2026,b\n30/12/2026,a";
    assert_eq!(notes(newest_first, "Date"), json!(["a", "b", "c", "d"]));
    assert_eq!(notes(newest_first, "Date:oldest-first"), json!(["a", "c", "b", "d"]));
    let one_late = "Date,Text\r2026-12-29,a\r2026-12-31,c\r2026-12-31,d\r2026-12-30,b\r2027-01-01,e\r";
    assert_eq!(notes(one_late, "Date"), json!(["a", "b", "c", "d", "e"]));
    let one_day = "Date,Text\n2026-12-31,b\n2026-12-31,a\n";
    assert_eq!(notes(one_day, "Date:newest-first"), json!(["a", "b"]));
    let file = open(one_day, "--set=note={Text};--order-by=Date").unwrap();
    assert_eq!(rows_of(&file).len(), 2);
    assert!(file.remarks()[0].contains("newest-first"));
    is_refused(
        &rows("Date,Text\n2026-12-31,a\n01/02/2026,b\n", "--set=note={Text};--order-by=Date")[0],
        &["--dates"],
    );
}

#[test]
fn u20_rows_go_by_the_whole_time_that_they_send() {
    let table =
        "Date,Time,Text\n2026-03-02,09:00,a\n2026-03-02,17:00,c\n2026-03-02,11:00,b\n2026-03-03,08:00,d\n";
    let options = "--set=note={Text};--set=at={Date} {Time};--time-zone=UTC;--order-by=Date";
    assert_eq!(column(table, options, "note"), json!(["a", "b", "c", "d"]));
}

#[test]
fn u17_a_time_may_name_its_zone() {
    let west = "--time-zone=America/Los_Angeles";
    for (cell, options, utc) in [
        ("2026-03-02 07:45:51 America/Los_Angeles", "", "2026-03-02T15:45:51Z"),
        ("2026-03-02 7:45 AM America/Los_Angeles", "--time-zone=UTC", "2026-03-02T15:45:00Z"),
        ("1767225600", "--dates=unix", "2026-01-01T00:00:00Z"),
        ("2026-06-09 07:19:50 CET", "--time-zone=CET", "2026-06-09T05:19:50Z"),
        ("2026-06-09 07:19:50 PDT", west, "2026-06-09T14:19:50Z"),
        ("2026-11-01 01:30 PDT", west, "2026-11-01T08:30:00Z"),
        ("2026-11-01 01:30 PST", west, "2026-11-01T09:30:00Z"),
    ] {
        assert_eq!(read("at", cell, options), Ok(json!(utc)), "{cell}");
    }
    is_refused(&read("at", "2026-03-02 07:45 PST", ""), &["--time-zone"]);
    is_refused(&read("at", "2026-06-09 07:19 PST", west), &["has not at that time"]);
    is_refused(&read("at", "2026-03-08 02:30 PST", west), &["has not at that time"]);
}

#[test]
fn a_row_of_totals_is_no_payment() {
    let table = "Date,Text,Sum\n2026-01-01,Total,1\n,Total,1\nTotal:,,1\n";
    let read = rows(table, "--set=delta={Sum}");
    assert!(read[0].is_ok());
    is_refused(&read[1], &["row of totals", "--skip Text=Total"]);
    is_refused(&read[2], &["--skip Date=Total:"]);
    assert_eq!(column(table, "--set=delta={Sum};--text=Text;--text=Date", "delta"), json!(["1", "1", "1"]));
}

#[test]
fn a_last_column_may_go_on_in_further_cells() {
    let table = "Sum;Text\n5;Rent;May;2026\n7;Tea\n";
    is_refused(&rows(table, "--set=delta={Sum}")[0], &["--long-rows"]);
    assert_eq!(column(table, "--set=name={Text};--long-rows", "name"), json!(["Rent;May;2026", "Tea"]));
}

#[test]
fn u19_a_misspelt_function_is_refused() {
    let parses = |setting: &str| Flags::try_parse_from(["test", "--each-row=a/b", "--set", setting]).is_ok();
    for wrong in ["UUID(giro/{No})", "ROWID(giro)", "7:guid_of({No})", "uuid ({No})", "uuid(rowid(giro))"] {
        assert!(!parses(&format!("transfer={wrong}")), "{wrong}");
    }
    assert!(parses("note=Rent (May) {No}") && parses("transfer=7:uuid({No})") && parses("note={A}({B})"));
}

#[test]
fn rows_that_are_passed_over_are_counted() {
    let table = "Payee,State,Sum\nAnn,done,1\nBob,PENDING,2\nAnn,done,3\nCy,done,\n,,6\n";
    let file = open(table, "--set=name={Payee};--distinct;--skip=State=Pending;--skip=Payee=").unwrap();
    assert_eq!(rows_of(&file), [Ok(json!({"name": "Ann"})), Ok(json!({"name": "Cy"}))]);
    assert_eq!(file.remarks(), ["rows passed over by --skip: 2", "rows passed over by --distinct: 1"]);
    assert_eq!(
        column(table, "--set=delta=-{Sum};--empty=Sum=0", "delta"),
        json!(["-1", "-2", "-3", "-0", "-6"])
    );
}

#[test]
fn columns_go_by_their_letters_where_an_export_has_no_header() {
    let bare = "18.09.2017;C;-33,87;EUR\n19.09.2017;D;5,00;EUR\n";
    let options = "--set=note={B};--set=delta={C};--scale=C=100";
    assert_eq!(column(bare, options, "delta"), json!(["-3387", "500"]));
    let file = open(format!("Account;12\nDay;Side;Sum;Currency\n{bare}"), "--set=price={C}").unwrap();
    assert_eq!(rows_of(&file), [Ok(json!({"price": "-33.87"})), Ok(json!({"price": "5"}))]);
    assert_eq!(file.remarks(), ["rows passed over as a header: 2"]);
    is_refused(&rows(bare, "--set=note={E}")[0], &["no line has"]);
}
