//! `Books`: the module of the runs that sweep. It takes the name and the number of `Tally`.
//!
//! A `counter` has a number as its id. A `line` has a book and a number as its key, and lies in its book's partition.
//! Both have a `total`. Each event has an id and an amount, and returns a number.
//!
//! | event | does |
//! |---|---|
//! | `add`, `drop` | as in `Tally` |
//! | `bonus`, `stamp` | add 16 times the amount to a counter, or to a line. Only sweeps send them, with their number. |
//! | `count_counters` | counts the entries of the index `by_total` |
//! | `append` | adds a line to a book. The numbered index `by_book` gives its number. |
//! | `trim` | removes the line so many behind the first of its book. Any but the first is a fault (A29). |
//! | `count_lines` | counts a book's entries in `by_book`, or with an amount in `by_size` |
//!
//! The editions 1 and 2 have sweep 1, the next two have sweep 2, and so on. The first of each pair rejects the bonus of
//! a *frozen* counter, so its sweep gets stuck. It may also bring a new index.

use assize_test_modules::{DOMAIN, DOOMED, assemble};
use assize_wal::memory::Random;
use assize_wire::Hash;
use serde_json::{Value, json};

use super::edition::{ADD, DROP, Edition, counter_id, payload};

// The first bytes of its other events.
pub(crate) const BONUS: u8 = 2;
pub(super) const COUNT_COUNTERS: u8 = 3;
pub(super) const APPEND: u8 = 4;
pub(super) const TRIM: u8 = 5;
pub(crate) const STAMP: u8 = 6;
pub(super) const COUNT_LINES: u8 = 7;

// Its kinds.
pub(crate) const COUNTER: u8 = 1;
pub(crate) const LINE: u8 = 2;

/// A counter is frozen if its total leaves this rest when it is divided by 16.
pub(super) const FROZEN: u64 = 13;

/// A book begins just below a milestone of its series.
pub(super) const FIRST_LINE: u64 = 62;

const COUNTERS: u64 = 24;
const BOOKS: u64 = 3;

/// The number of an entity's kind, or 0 for the page of an index.
pub(crate) fn kind_of(entity: u128) -> u8 {
    (entity >> 120) as u8 & 0x7f
}

pub(super) fn line_key(book: u64, number: u64) -> u128 {
    u128::from(number) << 64 | u128::from(book)
}

/// The entity of a key: its partition, its hash, and its kind with the mark of a hashed key.
pub(crate) fn line_id(key: u128) -> u128 {
    let hash = Hash::of(&key.to_le_bytes());
    let id = [&(key as u32).to_le_bytes()[..], &hash.0[..11], &[LINE | 0x80]].concat();
    u128::from_le_bytes(id.try_into().unwrap())
}

/// The events that fill an empty cluster. None of them freezes a counter.
pub(crate) fn first_events() -> Vec<Vec<u8>> {
    let counters = (0..COUNTERS * 2 / 3).map(|number| payload(ADD, counter_id(number), 2 * number));
    let lines = (0..3 * BOOKS).map(|line| payload(APPEND, line_key(line % BOOKS, 0), line));
    counters.chain(lines).collect()
}

/// An event that ends a counter's frost.
pub(crate) fn draw_thaw(counter: u128, random: &mut Random) -> Vec<u8> {
    payload([ADD, ADD, DROP][random.below(3) as usize], counter, 1)
}

impl Edition {
    pub(super) fn is_strict(self) -> bool {
        self.number % 2 == 1
    }

    /// The event that creates a frozen counter, which no drawn event touches. The factor must be odd.
    pub(crate) fn freezing_event(self) -> Vec<u8> {
        let amount = (0..16).find(|amount| amount * self.factor() % 16 == FROZEN);
        payload(ADD, counter_id(COUNTERS), amount.expect("the factor is odd"))
    }

    pub(super) fn books_file(self) -> Vec<u8> {
        let description = self.books_description().to_string();
        let escaped: String = description.bytes().map(|byte| format!("\\{byte:02x}")).collect();
        let text = include_str!("books.wat")
            .replace("FACTOR", &self.factor().to_string())
            .replace("IS_STRICT", &u8::from(self.is_strict()).to_string())
            .replace("FROZEN", &FROZEN.to_string())
            .replace("FIRST_LINE", &FIRST_LINE.to_string())
            .replace("DOOMED", &DOOMED.to_string())
            .replace("LABEL", &self.label())
            .replace("DESCRIPTION_BYTES", &description.len().to_string())
            .replace("DESCRIPTION", &escaped);
        assemble(&text)
    }

    /// Its names are short, because each 128 bytes are one more entity to publish.
    fn books_description(self) -> Value {
        let number = json!({"unsigned": 64});
        let event = |name: &str, kind: u8, reach: Option<u8>| {
            let holds = json!({"tuple": [{"id": kind}, number]});
            json!({"name": name, "holds": holds, "reach": reach})
        };
        let fields = json!([{"name": "total", "holds": number}]);
        let total = json!({"name": "total", "at": 0});
        let book = json!([{"name": "book", "of_key": true, "at": 0}]);
        let [by_total_since, by_size_since] = [[1, 1], [1, 3], [0, 1], [3, 1]][self.draw(1, 4) as usize];
        let mut of_counters = Vec::new();
        if self.number >= by_total_since {
            // Six of these entries fill a page, so that few counters make a tree.
            of_counters.push(json!({"name": "by_total", "order": vec![&total; 7]}));
        }
        let order = json!([{"name": "number", "of_key": true, "at": 1}]);
        let mut of_lines = vec![json!({"name": "by_book", "equal": book, "order": order, "numbered": true})];
        if self.number >= by_size_since {
            of_lines.push(json!({"name": "by_size", "equal": book, "order": [total]}));
        }
        let sweeps = Vec::from_iter((self.number > 0).then_some(self.number.div_ceil(2)));
        let sweeps_of_lines = if self.draw(0, 2) == 0 { &sweeps[..] } else { &[] };
        json!({
            "interface": 1, "name": "tally", "id": DOMAIN, "fuel": 50_000, "response": number, "reasons": ["frozen"],
            "kinds": [
                {
                    "number": COUNTER, "name": "counter", "fields": fields, "timer": self.has_timer(),
                    "indexes": of_counters, "sweeps": sweeps,
                },
                {
                    "number": LINE, "name": "line", "fields": fields, "id": {"key": {"tuple": [number, number]}},
                    "partitioned": true, "indexes": of_lines, "sweeps": sweeps_of_lines,
                },
            ],
            "events": [
                event("add", COUNTER, None), event("drop", COUNTER, None), event("bonus", COUNTER, None),
                event("count_counters", COUNTER, Some(1)), event("append", LINE, Some(1)), event("trim", LINE, Some(1)),
                event("stamp", LINE, None), event("count_lines", LINE, Some(1)),
            ],
        })
    }

    pub(super) fn draw_books_event(self, random: &mut Random) -> Vec<u8> {
        let counter = counter_id(random.below(COUNTERS));
        let book = line_key(random.below(BOOKS), 0);
        match random.below(16) {
            0 | 1 => payload(DROP, counter, 0),
            2 => payload(COUNT_COUNTERS, counter, 0),
            3 => payload(COUNT_LINES, book, random.below(2)),
            4..7 => payload(APPEND, book, random.below(20)),
            7..10 => payload(TRIM, book, random.below(4) / 3),
            10 => payload(ADD, counter_id(COUNTERS + 1 + random.below(2)), DOOMED / self.factor()),
            _ => payload(ADD, counter, random.below(20)),
        }
    }
}
