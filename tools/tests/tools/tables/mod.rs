//! Tables as events, without a replica.
//!
//! | file | asks |
//! |---|---|
//! | `members.rs` | that the domain's schema decides what a cell is |
//! | `banks.rs` | amounts, dates, ids and the order of a bank's export |
//! | `money.rs` | that an amount keeps the unit, the currency and the sign that its row shows |
//! | `workbooks.rs` | types, code pages, headers, merged cells and hidden rows |
//! | `encodings.rs` | that no event is made of a cell that cannot be decoded |
//! | `books.rs` | nothing: it writes those workbooks |

mod banks;
mod books;
mod encodings;
mod members;
mod money;
mod workbooks;

use assize_domain::notation::schema::{any_of, boolean, list, nullable, number, object, text, time, words};
use assize_tools::events::{EventFile, TableFlags};
use clap::Parser;
use serde_json::{Value, json};

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    table: TableFlags,
}

/// The events of a domain with every kind of member, as a replica describes them.
fn schema() -> Value {
    let key = |kind: &str, fields: Value| json!({"type": "string", "x-entity": kind, "x-key": fields});
    let account = key("account", json!([number::<u32>(), {"type": "string", "x-bytes-max": 42}]));
    let uuid = json!({"type": "string", "format": "uuid"});
    let members = [
        ("name?", json!({"type": "string", "minLength": 1, "x-entity": "customer", "x-bytes-max": 40})),
        ("label?", json!({"type": "string", "minLength": 1, "x-bytes-max": 40})),
        (
            "owner?",
            key("owner", json!([{"type": "integer", "default": 0}, {"type": "string", "x-bytes-max": 44}])),
        ),
        ("numbered?", json!({"type": ["integer", "string"], "minimum": 0, "x-entity": "ticket"})),
        ("transfer?", key("transfer", json!([uuid]))),
        ("day?", key("day", json!([number::<u32>(), time()]))),
        ("debit?", account.clone()),
        ("credit?", account),
        ("amount?", number::<u128>()),
        ("delta?", number::<i64>()),
        ("price?", json!({"type": "string", "format": "decimal", "x-scale": 4})),
        ("at?", nullable(time())),
        ("urgent?", boolean()),
        ("note?", nullable(text(12))),
        ("limit?", any_of([words(&["none"]), words(&["no_debts"]), object([("at_most", number::<u32>())])])),
        ("address?", nullable(object([("zip", text(10)), ("floor?", nullable(number::<u8>()))]))),
        ("tags?", list(text(8), 0, 4)),
    ];
    any_of([object([("close", object([("name", boolean())]))]), object([("pay", object(members))])])
}

/// `options` has a `;` between two words.
fn flags(event: &str, options: &str) -> TableFlags {
    let words =
        ["test", "--each-row", event].into_iter().chain(options.split(';').filter(|word| !word.is_empty()));
    Flags::try_parse_from(words).unwrap_or_else(|error| panic!("{error}")).table
}

fn open(table: impl AsRef<[u8]>, options: &str) -> Result<EventFile, String> {
    let file = EventFile::of("f", table.as_ref().to_vec(), &flags("books/pay", options));
    let mut file = file.map_err(|error| error.why)?;
    file.use_schema(&schema());
    Ok(file)
}

/// Each row's event, or why it is refused.
fn rows(table: impl AsRef<[u8]>, options: &str) -> Vec<Result<Value, String>> {
    open(table, options).map_or_else(|why| vec![Err(why)], |file| rows_of(&file))
}

fn rows_of(file: &EventFile) -> Vec<Result<Value, String>> {
    let mut reader = match file.rows() {
        Ok(reader) => reader,
        Err(error) => return vec![Err(error.why)],
    };
    let mut rows = Vec::new();
    while let Some(row) = reader.read().transpose() {
        rows.push(row.map(|event| event.body(None)["event"]["pay"].take()).map_err(|error| error.why));
    }
    rows
}

/// One member of each row. No row may be refused.
#[track_caller]
fn column(table: impl AsRef<[u8]>, options: &str, member: &str) -> Value {
    rows(table, options).into_iter().map(|row| row.unwrap()[member].take()).collect()
}

/// What a member makes of one cell.
fn read(member: &str, cell: &str, options: &str) -> Result<Value, String> {
    let table = format!("Cell\tOther\n{cell}\tx\n");
    rows(table, &format!("--set={member}={{Cell}};{options}")).remove(0).map(|mut event| event[member].take())
}

#[track_caller]
fn is_refused(row: &Result<Value, String>, words: &[&str]) {
    let why = row.as_ref().expect_err("a refusal");
    assert!(words.iter().all(|word| why.contains(word)), "{why}");
}
