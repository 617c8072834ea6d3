//! A module whose sweep shows how often it has met an entity.
//!
//! An `item` has the key `shop:n`, a `quantity` and a `twin`. `open` creates one, `drop` removes it, and `add` raises
//! its quantity unless that is [`FROZEN`]. Each returns the quantity. The sweep adds 5.

use assize_test_modules::assemble;
use serde_json::{Value, json};

use super::{new_key, put};
use crate::ctl::ctl_json;
use crate::engine::Engine;
use crate::faces::{ask_until, post};

pub(super) const FROZEN: u64 = 666;

/// One version of it.
pub(super) struct Shop {
    pub(super) description: Value,
    /// What its export `effect` returns.
    pub(super) effect: u8,
}

impl Shop {
    /// Without an index or a sweep. It says that its figures only show how things stand.
    pub(super) fn plain() -> Shop {
        let field = |name: &str, holds: Value| json!({"name": name, "holds": holds});
        let number = || json!({"unsigned": 64});
        let id = |name: &str| field(name, json!({"id": 1}));
        let key = [json!({"unsigned": 16}), json!({"unsigned": 16})];
        let holds = json!({"struct": [id("item"), field("amount", number()), id("twin")]});
        let description = json!({
            "interface": 1, "name": "shop", "id": 701, "fuel": 100_000,
            "kinds": [{
                "number": 1, "name": "item", "id": {"key": {"tuple": key}}, "partitioned": true,
                "fields": [field("quantity", number()), id("twin"), id("own")], "indexes": [],
            }],
            "events": (["open", "drop", "add"].map(|name| field(name, holds.clone()))),
            "response": number(), "reasons": ["frozen"],
        });
        Shop { description, effect: 2 }
    }

    /// With the index `stock`, of each shop's items.
    pub(super) fn indexed(self) -> Shop {
        let shop = json!({"name": "shop", "of_key": true, "at": 0});
        self.with_index(json!({"name": "stock", "equal": [shop], "order": [{"name": "quantity", "at": 0}]}))
    }

    /// With the index `of_twin`. It has no place for an item whose twin is of another shop.
    pub(super) fn indexed_by_twin(self) -> Shop {
        self.with_index(json!({"name": "of_twin", "equal": [{"name": "twin", "at": 1}]}))
    }

    fn with_index(mut self, index: Value) -> Shop {
        self.description["kinds"][0]["indexes"].as_array_mut().unwrap().push(index);
        self
    }

    pub(super) fn sweeping(mut self) -> Shop {
        self.description["kinds"][0]["sweeps"] = json!([2]);
        self
    }

    /// The same rules as another module. Its publish waits for the sweep of the one before.
    pub(super) fn again(mut self) -> Shop {
        self.description["fuel"] = 200_000.into();
        self
    }

    pub(super) fn file(&self) -> Vec<u8> {
        let description = self.description.to_string();
        let text = include_str!("items.wat")
            .replace("FROZEN", &FROZEN.to_string())
            .replace("EFFECT", &self.effect.to_string())
            .replace("DESCRIPTION_BYTES", &description.len().to_string())
            .replace("DESCRIPTION", &description.replace('"', "\\\""));
        assemble(&text)
    }

    /// Returns once it is in force.
    pub(super) fn publish(&self, engine: &Engine) {
        loop {
            let answer = put(engine, "shop", &self.file());
            assert!([200, 202].contains(&answer.status), "{}", answer.json());
            if answer.status == 200 {
                return;
            }
            ask_until(engine, "/v1/status", |status| status.json()["sweeps"][0].is_null());
        }
    }
}

/// Has an event applied, and returns its slot.
pub(super) fn apply(engine: &Engine, kind: &str, item: &str, amount: u64, twin: &str) -> u64 {
    let event = json!({"domain": "shop", "event": {kind: {"item": item, "amount": amount, "twin": twin}}});
    let answer = post(engine, Some(&new_key()), &event).json();
    assert_eq!(answer["status"], "applied", "{answer}");
    answer["slot"].as_u64().unwrap()
}

/// The quantities of the items that a list with these options has, ascending.
pub(super) fn quantities(engine: &Engine, options: &[&str]) -> Vec<u64> {
    let items = ctl_json(&[&["list", "shop", "--http", &engine.http()], options].concat(), 0);
    let mut all: Vec<u64> = items.iter().map(|item| item["state"]["quantity"].as_u64().unwrap()).collect();
    all.sort_unstable();
    all
}
