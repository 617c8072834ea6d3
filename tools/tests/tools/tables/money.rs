//! An amount has the unit, the currency and the sign that its row shows, or the row is refused.

use assize_domain::notation::schema::{any_of, nullable, number, object, text};
use assize_tools::events::EventFile;
use serde_json::{Value, json};

use super::books::book;
use super::{column, flags, is_refused, read, rows, rows_of};

/// Of an event that has a currency beside its amount.
fn payments(table: impl AsRef<[u8]>, options: &str) -> Vec<Result<Value, String>> {
    let flags = flags("books/pay", &format!("--set=amount={{Sum}};{options}"));
    let mut file = EventFile::of("f", table.as_ref().to_vec(), &flags).unwrap();
    let members = [("amount", number::<i64>()), ("currency?", nullable(text(8))), ("note?", text(9))];
    file.use_schema(&any_of([object([("pay", object(members))])]));
    rows_of(&file)
}

fn paid(table: impl AsRef<[u8]>, options: &str) -> Vec<String> {
    let line = |event: Value| format!("{} {}", event["amount"], event["currency"]).replace('"', "");
    payments(table, options).into_iter().map(|row| line(row.unwrap())).collect()
}

#[test]
fn u37_money_is_not_counted_in_whole_units_unasked() {
    for table in ["Sum\n€850\n", "Sum\n850.00\n\"2,400.00\"\n", "Sum\n\"850,00 EUR\"\n"] {
        is_refused(&rows(table, "--set=amount={Sum}")[0], &["--scale Sum=100", "--scale Sum=1 "]);
        assert_eq!(column(table, "--set=amount={Sum};--scale=Sum=1", "amount")[0], "850");
    }
    assert_eq!(column("Sum\n3.00\n4\n", "--set=amount={Sum}", "amount"), json!(["3", "4"]));
    assert_eq!(read("price", "€8.50", ""), Ok(json!("8.5")));
    is_refused(&read("price", "n/a", ""), &["\"n/a\" is no number"]);
}

#[test]
fn u37_an_amount_keeps_its_currency() {
    let euros = "--scale=Sum=100;--set=currency=EUR";
    for table in ["Sum\n12.50 USD\n", "Sum\n$12.50\n", "Sum,Currency\n12.50,usd\n"] {
        is_refused(&payments(table, euros)[0], &["the amount is in", "EUR"]);
    }
    assert_eq!(paid("Sum\n€12.50\n", euros), ["1250 EUR"]);
    assert_eq!(paid("Sum\n12.50 USD\n1\n", "--scale=Sum=100"), ["1250 USD", "100 null"]);
    let two = "Sum,Currency\n1,EUR\n2,USD\n";
    is_refused(&payments(two, "--scale=Sum=100")[1], &["another currency", "--text"]);
    assert_eq!(paid(two, &format!("{euros};--text=Currency")), ["100 EUR", "200 EUR"]);
    is_refused(&payments("Sum,Currency\n$1,EUR\n", "--scale=Sum=100")[0], &["the amount is in"]);
}

#[test]
fn u37_an_event_without_a_currency_gets_that_of_its_row() {
    for (table, right) in [
        ("Sum\n£1\n", "100 GBP"),
        ("Sum\n1 BTC\n", "100 BTC"),
        ("Sum,Ccy\n1,USD\n", "100 USD"),
        ("Sum;Währung\n1;CHF\n", "100 CHF"),
    ] {
        assert_eq!(paid(table, "--scale=Sum=100"), [right]);
    }
    is_refused(&payments("Sum\n$1\n", "--scale=Sum=100")[0], &["--set currency=USD"]);
    assert_eq!(paid("Sum\n$1\n", "--scale=Sum=100;--set=currency=CAD"), ["100 CAD"]);
}

#[test]
fn u37_a_number_has_the_side_and_the_currency_that_its_format_shows() {
    let sides = book(&["Sum", "1.5^3", "2^4"], &[]);
    assert_eq!(paid(&sides, "--scale=Sum=100"), ["-150 null", "200 null"]);
    let as_stored = book(&["Sum", "1^5", "-2^5", "3^2", "4^8"], &[]);
    assert_eq!(paid(as_stored, "--scale=Sum=100"), ["100 null", "-200 null", "300 null", "400 null"]);
    for row in payments(book(&["Sum", "5^9", "-5^9", "-5^10"], &[]), "--scale=Sum=100") {
        is_refused(&row, &["other side than its stored sign"]);
    }
    let two = payments(book(&["Sum", "-1.125^6", "2^7"], &[]), "--scale=Sum=1000;--text=Sum");
    assert_eq!(two[0], Ok(json!({"amount": "-1125", "currency": "EUR"})));
    is_refused(&two[1], &["another currency"]);
    let ids = |table: &[u8]| rows(table, "--set=name=rowid(giro)");
    assert_eq!(ids(&sides), ids(&book(&["Sum", "1.5", "2"], &[])));
    assert!(ids(&sides)[1].is_ok());
}

#[test]
fn u37_the_factor_can_follow_the_currency() {
    let wallets = "Sum,Currency\n1500,JPY\n12.50,EUR\n7.250,KWD\n";
    let right = ["1500 JPY", "1250 EUR", "7250 KWD"];
    assert_eq!(paid(wallets, "--decimal=point;--scale=Sum={Currency}"), right);
    assert_eq!(paid("Sum\n1500 JPY\n12.50 EUR\n7.250 KWD\n", "--decimal=point;--scale=Sum={Sum}"), right);
    let with_one = payments(wallets, "--decimal=point;--scale=Sum=100;--set=note={Currency}");
    is_refused(&with_one[0], &["JPY", "--scale 'Sum={Currency}'"]);
    is_refused(&with_one[2], &["KWD", "--scale 'Sum={Currency}'"]);
    assert_eq!(paid(wallets, "--decimal=point;--scale=Sum=1e6;--set=note={Currency}")[0], "1500000000 JPY");
    for table in ["Sum,Currency\n500,JPY\n", "Sum\n500 jpy\n"] {
        is_refused(&payments(table, "--scale=Sum=100")[0], &["is 1, and not 100"]);
        assert_eq!(paid(table, "--scale=Sum=100;--text=Sum"), ["50000 JPY"]);
    }
    is_refused(&payments("Sum,Currency\n1,\n", "--scale=Sum={Currency}")[0], &["no code"]);
}

#[test]
fn u37_amounts_without_a_sign_beside_some_with_a_plus_are_not_guessed() {
    let cents = |table: &str, more: &str| rows(table, &format!("--set=delta={{Sum}};--scale=Sum=100;{more}"));
    for table in ["Sum\n£18.90\n+ £60.00\n", "Sum\n18.90\n60.00 CR\n"] {
        cents(table, "").iter().for_each(|row| is_refused(row, &["--no-sign minus"]));
        assert_eq!(cents(table, "--no-sign=minus"), ["-1890", "6000"].map(|it| Ok(json!({"delta": it}))));
    }
    assert!(cents("Sum\n1\n+2\n-3\n", "").iter().all(Result::is_ok));
    assert_eq!(column("Sum\n1\n+2\n", "--set=delta={Sum}", "delta"), json!(["1", "2"]));
}

#[test]
fn an_option_names_the_words_for_both_sides() {
    let table = "Sum,Side\n5,K\n7,d\n9,C\n";
    is_refused(&rows(table, "--set=delta={Sum} {Side}")[0], &["--sides"]);
    let read = rows(table, "--set=delta={Sum} {Side};--sides=K,D");
    assert_eq!(read[..2], ["5", "-7"].map(|it| Ok(json!({"delta": it}))));
    is_refused(&read[2], &["no side"]);
}
