//! Files that are refused, each with its cause.

use assize_module::{Candidate, MODULE_BYTES_MAX, Runtime};
use assize_test_modules::{Tally, assemble};
use serde_json::json;

use crate::with_custom;

fn assert_refused(file: &[u8], cause: &str) {
    let why = Candidate::of(file, Runtime::Interpreter).err().expect(cause);
    assert!(why.contains(cause), "{why}");
}

#[test]
fn z5_bad_code_is_refused_with_its_cause() {
    let with = |items: &str| Tally { items: items.into(), ..Tally::times(1) }.file();
    let bare = |memory: u32, init: &str| {
        let exports = r#"(export "init") (export "describe") (export "apply")"#;
        assemble(&format!("(module (memory {memory}) (func {exports} (param i32 i64) (result i64) {init}))"))
    };
    for (file, cause) in [
        (vec![0; MODULE_BYTES_MAX + 1], "the limit is 4194304"),
        (Vec::new(), "`.wasm`"),
        (Tally::times(1).file()[..200].to_vec(), "malformed"),
        (assemble("(module)"), "lacks the export `init`"),
        (
            with(r#"(import "wasi_snapshot_preview1" "clock_time_get" (func))"#),
            "`wasi_snapshot_preview1.clock_time_get`",
        ),
        (with(r#"(import "assize" "scan" (func))"#), "four i32"),
        (with("(memory 1)"), "multiple memories"),
        (with("(func $begin) (start $begin)"), "start function"),
        (with(r#"(func (export "overflow") (param i32 i64) (result i64) i64.const 1)"#), "overflow checks"),
        (with_custom("(table.set (i32.const 0) (ref.null func)) i64.const 0").file(), "TableSet"),
        (with_custom("(return_call $custom (i64.const 0))").file(), "tail calls"),
        (with_custom("(global.set 1 (i32.const 9)) i64.const 0").file(), "unknown global"),
        (with_custom("(local.set 3 (i32.const 0)) i64.const 0").file(), "unknown local"),
        (with(&format!("(func {})", "f64.const 0 drop ".repeat(27_000))), "the limit is 262144"),
        (bare(257, "i64.const 0"), "257 pages"),
        (bare(1, "i64.const 0"), "must return room"),
        (bare(1, "(loop (br 0)) i64.const 0"), "fuel"),
    ] {
        assert_refused(&file, cause);
    }
}

#[test]
fn z5_a_bad_description_is_refused_with_its_cause() {
    let total = "/kinds/0/fields/0/holds";
    for (path, value, cause) in [
        ("/interface", json!(2), "interface 2"),
        ("/name", json!("../x"), "lower-case"),
        ("/fuel", json!(10_000_001), "`FUEL`"),
        ("/events/1/name", json!("add"), "two variants"),
        ("/events/1/name", json!("inspect"), "every typed domain"),
        ("/events/1/holds", json!("bool"), "touches no entity"),
        ("/reasons/0", json!("<b>"), "letters, digits"),
        ("/kinds/0/number", json!(128), "between 1 and 127"),
        ("/kinds/0/id", json!({"key": {"text": 60}}), "47 bytes"),
        ("/kinds/0/indexes/0/order/0/at", json!(1), "lacks"),
        (total, json!({"unsigned": 24}), "not 24"),
        (total, json!({"id": 9}), "the kind 9"),
        (total, json!({"list": ["bool", 2]}), "cannot have a list"),
        (total, json!({"array": [{"array": ["unit", 60_000]}, 60_000]}), "more than 16384 values"),
    ] {
        let mut tally = Tally::times(1).indexed();
        *tally.description.pointer_mut(path).unwrap() = value;
        assert_refused(&tally.file(), cause);
    }
}

#[test]
fn z5_a_file_that_ends_anywhere_too_soon_is_refused() {
    let file = Tally::times(1).file();
    let description_at = file.windows(2).position(|bytes| bytes == b"{\"").unwrap();
    for length in 0..description_at + 100 {
        assert!(Candidate::of(&file[..length], Runtime::Interpreter).is_err(), "{length}");
    }
}
