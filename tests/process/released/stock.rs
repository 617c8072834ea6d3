//! The items of the inventory that a release has stored, and those that a test adds.

use std::collections::BTreeMap;

use serde_json::json;

use super::{Model, Stored, apply, by_name, number};
use crate::ctl::ctl_json;
use crate::engine::Engine;

pub(super) struct Stock {
    /// By the item's name. Of items that a load has moved stock between, only the total is known.
    quantities: BTreeMap<String, u64>,
    total: u64,
}

impl Stock {
    pub(super) fn of(stored: &Stored) -> Stock {
        let quantities = serde_json::from_value(stored.expected["items"].clone()).unwrap();
        Stock { quantities, total: number(&stored.expected["total"]) }
    }
}

impl Model for Stock {
    const ENTITY: &str = "inventory/item:6:0";

    fn check(&self, engine: &Engine) {
        let listed = ctl_json(&["list", "inventory", "--prefix", "item:", "--http", &engine.http()], 0);
        let found = by_name(&listed, "/entity", "quantity");
        for (item, quantity) in &self.quantities {
            assert_eq!(found.get(item), Some(quantity), "{item}");
        }
        assert_eq!(found.values().sum::<u64>(), self.total);
    }

    fn write_more(&mut self, engine: &Engine) {
        // `expected.json` has the whole state of the items in warehouses 1 and 3.
        let may_change = |item: &&String| !item.starts_with("item:1:") && !item.starts_with("item:3:");
        let step = self.quantities.len() / 200 + 1;
        let mut items: Vec<String> =
            self.quantities.keys().filter(may_change).step_by(step).cloned().collect();
        items.extend((0..50).map(|sku| format!("item:6:{sku}")));
        let adjust = |item| {
            let event = json!({"adjust": {"item": item, "delta": 3, "reason": 1}});
            json!({"domain": "inventory", "event": event})
        };
        apply(engine, items.iter().map(adjust).collect());
        for item in items {
            *self.quantities.entry(item).or_default() += 3;
            self.total += 3;
        }
    }
}
