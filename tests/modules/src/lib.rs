//! A small module in the text format, so that tests need no compiler for WebAssembly.
//!
//! Its domain `tally` has one kind: a `counter` with a number as its id, and a `total`. Each event has a `counter` and
//! an `amount`, and returns a number.
//!
//! | event | does |
//! |---|---|
//! | `add` | adds the amount times [`Tally::factor`], and returns the total. It rejects 0 as `nothing`. |
//! | `drop` | removes the counter |
//! | `count` | adds 1 to a global and to a place in its memory, and returns their product |
//! | `spin` | takes so many turns of a loop; 0 never ends |
//! | `recur`, `hoard` | call themselves, or ask for memory, without end |
//! | `custom` | runs [`Tally::custom`] |
//!
//! If the description gives the kind a `timer`, a counter with a total of [`DOOMED`] is dropped at once. A sweep drops
//! each counter with an odd total.
//!
//! [`meters`] is a second module, for changes of types.

pub mod meters;

use serde_json::{Value, json};

/// The number of the domain.
pub const DOMAIN: u16 = 700;

/// See the head of this file.
pub const DOOMED: u64 = 666;

/// One version of the module.
#[derive(Clone, Debug)]
pub struct Tally {
    /// `add` multiplies its amount by this, and loops for ever if it is 0.
    pub factor: u64,
    /// Without this, `drop` is a fault, so a sweep gets stuck.
    pub drops: bool,
    /// What `describe` returns.
    pub description: Value,
    /// Instructions that leave an `i64`. They have `$amount`, the spare locals `$a` and `$b`, and the id at 1025.
    pub custom: String,
    /// Further items. They stand behind the imports.
    pub items: String,
}

impl Tally {
    /// That with this factor. It does not reach.
    #[must_use]
    pub fn times(factor: u64) -> Tally {
        let number = json!({"unsigned": 64});
        let holds =
            json!({"struct": [{"name": "counter", "holds": {"id": 1}}, {"name": "amount", "holds": number}]});
        let events = ["add", "drop", "count", "spin", "recur", "hoard", "custom"]
            .map(|name| json!({"name": name, "holds": holds}));
        let description = json!({
            "interface": 1, "name": "tally", "id": DOMAIN, "fuel": 1_000_000,
            "kinds": [{"number": 1, "name": "counter", "id": "number", "fields": [{"name": "total", "holds": number}]}],
            "events": events, "response": number, "reasons": ["nothing"],
        });
        Tally { factor, drops: true, description, custom: "i64.const 0".into(), items: String::new() }
    }

    /// The same with the index `by_total`, so it reaches.
    #[must_use]
    pub fn indexed(mut self) -> Tally {
        self.description["kinds"][0]["indexes"] =
            json!([{"name": "by_total", "order": [{"name": "total", "at": 0}]}]);
        self
    }

    /// The same, in which `drop` is internal, and `custom` returns the first 8 bytes of its caller's name.
    #[must_use]
    pub fn with_callers(mut self) -> Tally {
        self.description["events"][1]["internal"] = true.into();
        self.items = r#"(import "assize" "caller" (func $caller (type $import)))"#.into();
        self.custom = "(drop (call $caller (i32.const 128) (i32.const 0) (i32.const 0) (i32.const 0))) \
                       (i64.load (i32.const 128))"
            .into();
        self
    }

    /// Its `.wasm` file.
    #[must_use]
    pub fn file(&self) -> Vec<u8> {
        let description = self.description.to_string();
        let escaped: String = description.bytes().map(|byte| format!("\\{byte:02x}")).collect();
        let text = include_str!("tally.wat")
            .replace("FACTOR", &self.factor.to_string())
            .replace("BEFORE_DROP", if self.drops { "" } else { "unreachable" })
            .replace("DOOMED", &DOOMED.to_string())
            .replace("DESCRIPTION_BYTES", &description.len().to_string())
            .replace("DESCRIPTION", &escaped)
            .replace("CUSTOM", &self.custom)
            .replace("ITEMS", &self.items);
        assemble(&text)
    }
}

/// The `.wasm` file of a module in the text format.
#[must_use]
pub fn assemble(text: &str) -> Vec<u8> {
    wat::parse_str(text).unwrap_or_else(|error| panic!("{error}"))
}
