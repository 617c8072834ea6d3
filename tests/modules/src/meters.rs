//! A module whose types can change in every way. It writes its code from those types.
//!
//! Its domain `meters` has one kind. A state has some numbers, of which one is the *amount*, and then a `note`.
//! The first event raises the amount and returns it, and creates the entity if need be. The second one removes it.

use std::fmt::Write;

use serde_json::{Value, json};

use crate::assemble;

/// One version of the module.
#[derive(Clone, Debug)]
pub struct Meters {
    /// The name of the kind, and its former one.
    pub kind: Name,
    /// Its states.
    pub state: Layout,
    /// The layout before, if there is a function from that.
    pub former: Option<Former>,
    /// The limit of `note`.
    pub note_bytes: u16,
    /// Each has a name, and sorts by the number at this place.
    pub indexes: Vec<(String, usize)>,
    /// The name of the first event.
    pub event: Name,
    /// Its layouts, the oldest first. Each has one number.
    pub amounts: Vec<Amount>,
    /// Without them, the earlier layouts that need one are retired.
    pub has_event_functions: bool,
    /// The width of its own response, if it has one.
    pub response_bytes: Option<usize>,
    /// Whether the second event is retired.
    pub is_drop_retired: bool,
}

/// A name that may have changed.
#[derive(Clone, Debug)]
pub struct Name {
    /// The present one.
    pub now: String,
    /// The one before.
    pub was: Option<String>,
}

/// The numbers of a state.
#[derive(Clone, Debug)]
pub struct Layout {
    /// From 1.
    pub number: u8,
    /// In the order of their bytes.
    pub fields: Vec<Number>,
    /// The place of the amount.
    pub amount_at: usize,
}

/// A field. Its values fit 64 bits.
#[derive(Clone, Debug)]
pub struct Number {
    /// What JSON calls it.
    pub name: Name,
    /// 1, 2, 4, 8 or 16.
    pub bytes: usize,
    /// Its value in a new entity. A migration gives it the same, unless the old state has a field of that name.
    pub first: u8,
    /// It only keeps its place.
    pub is_retired: bool,
}

/// A migration.
#[derive(Clone, Debug)]
pub struct Former {
    /// What it takes.
    pub state: Layout,
    /// It multiplies the amount by this.
    pub factor: u64,
    /// It fails for this amount.
    pub fails_at: u64,
}

/// One layout of the first event.
#[derive(Clone, Debug)]
pub struct Amount {
    /// The name of its number.
    pub name: String,
    /// 4, 8 or 16.
    pub bytes: usize,
    /// What one of its units is in the last layout.
    pub factor: u64,
}

impl Name {
    /// One that has not changed.
    #[must_use]
    pub fn of(name: &str) -> Name {
        Name { now: name.into(), was: None }
    }

    /// Changes it.
    pub fn change(&mut self, name: &str) {
        self.was = Some(std::mem::replace(&mut self.now, name.into()));
    }
}

impl Number {
    /// One that is not retired.
    #[must_use]
    pub fn of(name: &str, bytes: usize, first: u8) -> Number {
        Number { name: Name::of(name), bytes, first, is_retired: false }
    }
}

impl Layout {
    /// Where a field begins. The note begins behind the last.
    fn offset(&self, at: usize) -> usize {
        self.fields[..at].iter().map(|field| field.bytes).sum()
    }

    /// The place of the field whose value a migration keeps for this new one.
    #[must_use]
    pub fn source_of(&self, new: &Number) -> Option<usize> {
        self.fields.iter().position(|old| old.name.now == new.name.now && !old.is_retired)
    }

    fn describe(&self, note_bytes: u16) -> Value {
        let numbers = self.fields.iter().map(|field| {
            json!({"name": field.name.now, "was": field.name.was, "holds": unsigned(field.bytes), "retired": field.is_retired})
        });
        numbers.chain([json!({"name": "note", "holds": {"text": note_bytes}})]).collect()
    }
}

impl Meters {
    /// The first one: a `meter` has a `total` of 64 bits and a `tier` of 7, and the event `add` has an `amount`.
    #[must_use]
    pub fn first() -> Meters {
        Meters {
            kind: Name::of("meter"),
            state: Layout {
                number: 1,
                fields: vec![Number::of("total", 8, 0), Number::of("tier", 2, 7)],
                amount_at: 0,
            },
            former: None,
            note_bytes: 8,
            indexes: Vec::new(),
            event: Name::of("add"),
            amounts: vec![Amount { name: "amount".into(), bytes: 4, factor: 1 }],
            has_event_functions: true,
            response_bytes: None,
            is_drop_retired: false,
        }
    }

    /// The next layout of the state, with a function from this one.
    #[must_use]
    pub fn migrated(mut self, fields: Vec<Number>, amount_at: usize, factor: u64) -> Meters {
        let next = Layout { number: self.state.number + 1, fields, amount_at };
        let state = std::mem::replace(&mut self.state, next);
        self.former = Some(Former { state, factor, fails_at: u64::MAX });
        self
    }

    /// What `describe` returns. The index `all` is in every version, so a restore looks for pages that have leaked.
    #[must_use]
    pub fn description(&self) -> Value {
        let by = |(name, at): &(String, usize)| json!({"name": name, "order": [{"name": self.state.fields[*at].name.now, "at": at}]});
        let former = self.former.iter().map(|Former { state, .. }| {
            json!({"number": state.number, "holds": {"struct": state.describe(self.note_bytes)}})
        });
        let id = json!({"name": "meter", "holds": {"id": 1}});
        let holds =
            |amount: &Amount| json!({"struct": [id, {"name": amount.name, "holds": unsigned(amount.bytes)}]});
        let functions =
            self.functions().map(|(number, amount)| json!({"number": number, "holds": holds(amount)}));
        json!({
            "interface": 1, "name": "meters", "id": 702, "fuel": 100_000, "response": unsigned(8), "reasons": [],
            "kinds": [{
                "number": 1, "name": self.kind.now, "was": self.kind.was, "id": "number",
                "fields": self.state.describe(self.note_bytes), "layout": self.state.number, "formers": Value::from_iter(former),
                "indexes": Value::from_iter(self.indexes.iter().map(by).chain([json!({"name": "all"})])),
            }],
            "events": [
                {
                    "name": self.event.now, "was": self.event.was.as_slice(), "holds": holds(self.amount()),
                    "layout": self.amounts.len(), "formers": Value::from_iter(functions),
                    "response": self.response_bytes.map(unsigned),
                },
                {
                    "name": "drop",
                    "holds": if self.is_drop_retired { json!("unit") } else { json!({"struct": [id]}) },
                    "retired": self.is_drop_retired,
                },
            ],
        })
    }

    /// The present layout of the first event.
    #[must_use]
    pub fn amount(&self) -> &Amount {
        &self.amounts[self.amounts.len() - 1]
    }

    /// The layouts of the first event that need a function. Any other one widens to the next.
    fn functions(&self) -> impl Iterator<Item = (usize, &Amount)> {
        (1..)
            .zip(self.amounts.windows(2))
            .filter(|(_, pair)| self.has_event_functions && pair[0].name != pair[1].name)
            .map(|(number, pair)| (number, &pair[0]))
    }

    /// Its `.wasm` file.
    #[must_use]
    pub fn file(&self) -> Vec<u8> {
        let description = self.description().to_string();
        let Layout { fields, amount_at, .. } = &self.state;
        let (mut create, mut clear) = (String::new(), String::new());
        for (at, field) in fields.iter().enumerate() {
            let place = STATE + self.state.offset(at);
            let code = if field.is_retired { &mut clear } else { &mut create };
            code.push_str(&store(
                field.bytes,
                place,
                &format!("(i64.const {})", if field.is_retired { 0 } else { field.first }),
            ));
        }
        let amount = STATE + self.state.offset(*amount_at);
        let sum = format!(
            "(i64.add {} {})",
            load(fields[*amount_at].bytes, amount),
            load(self.amount().bytes, AMOUNT)
        );
        let text = include_str!("meters.wat")
            .replace("ON_CREATE", &create)
            .replace("ON_WRITE", &(clear + &store(fields[*amount_at].bytes, amount, "(local.get $sum)")))
            .replace("SUM", &sum)
            .replace("NOTE_AT", &self.state.offset(fields.len()).to_string())
            .replace("RESPONSE_BYTES", &self.response_bytes.unwrap_or(8).to_string())
            .replace(
                "MIGRATE_STATE",
                &self.former.as_ref().map(|former| self.migrate_state(former)).unwrap_or_default(),
            )
            .replace("MIGRATE_EVENT", &self.migrate_event())
            .replace("DESCRIPTION_BYTES", &description.len().to_string())
            .replace("DESCRIPTION", &description.replace('"', "\\\""));
        assemble(&text)
    }

    fn migrate_state(&self, Former { state: old, factor, fails_at }: &Former) -> String {
        let value = |at: usize| load(old.fields[at].bytes, INPUT + 1 + old.offset(at));
        let mut code =
            format!("(if (i64.eq {} (i64.const {fails_at})) (then unreachable))", value(old.amount_at));
        for (at, field) in self.state.fields.iter().enumerate().filter(|(_, field)| !field.is_retired) {
            let new = match old.source_of(field) {
                _ if at == self.state.amount_at => {
                    format!("(i64.mul {} (i64.const {factor}))", value(old.amount_at))
                }
                Some(at) => value(at),
                None => format!("(i64.const {})", field.first),
            };
            code += &store(field.bytes, STATE + self.state.offset(at), &new);
        }
        let [from, to] = [old, &self.state].map(|layout| layout.offset(layout.fields.len()));
        let note = format!("(i32.sub (local.get $bytes) (i32.const {}))", 1 + from);
        format!(
            "{code} (memory.copy (i32.const {}) (i32.const {}) {note}) \
             (return (call $output {STATE_AT} (i32.add {note} (i32.const {to}))))",
            STATE + to,
            INPUT + 1 + from,
        )
    }

    fn migrate_event(&self) -> String {
        let mut code = String::new();
        for (number, old) in self.functions() {
            let new = format!("(i64.mul {} (i64.const {}))", load(old.bytes, AMOUNT + 1), old.factor);
            let set = store(self.amount().bytes, STATE + AMOUNT - INPUT, &new);
            let output =
                format!("(call $output {STATE_AT} (i32.const {}))", AMOUNT - INPUT + self.amount().bytes);
            write!(
                code,
                "(if (i64.eq (local.get $from) (i64.const {number})) (then {set} (return {output})))"
            )
            .expect("it is a string");
        }
        code
    }
}

fn unsigned(bytes: usize) -> Value {
    json!({"unsigned": 8 * bytes})
}

fn load(bytes: usize, address: usize) -> String {
    let width = if bytes < 8 { format!("{}_u", 8 * bytes) } else { String::new() };
    format!("(i64.load{width} (i32.const {address}))")
}

/// The upper half of 16 bytes stays zero.
fn store(bytes: usize, address: usize, value: &str) -> String {
    let width = if bytes < 8 { (8 * bytes).to_string() } else { String::new() };
    format!("(i64.store{width} (i32.const {address}) {value})")
}

// Addresses.
const STATE: usize = 64;
const STATE_AT: &str = "(i32.const 64)";
const INPUT: usize = 1024;
const AMOUNT: usize = INPUT + 17;
