//! The domain's JSON as JSON Schema.

use alloc::vec;
use alloc::vec::Vec;

use assize_domain::EVENT_ENTITIES_MAX;
use assize_domain::notation::Schema;
use assize_domain::notation::schema::{any_of, boolean, entity, list, null, nullable, number, object, words};
use serde_json::{Value, json};

use crate::event::LINES_MAX;

pub(super) fn schema() -> Schema {
    let states: Vec<(&str, Value)> = vec![("item", item_state()), ("reservation", reservation_state())];
    let mut events: Vec<(&str, Value)> = events();
    events.iter_mut().for_each(|(kind, event)| event["x-response"] = response_to(kind));
    Schema { events, states, response: response() }
}

fn events() -> Vec<(&'static str, Value)> {
    let of_item = |more: &[(&'static str, Value)]| object([("item", item())].iter().chain(more).cloned());
    let line = [("source", item()), ("destination", item()), ("quantity", units())];
    let held = ("reservation", reservation());
    vec![
        ("adjust", of_item(&[("delta", number::<i64>()), ("reason", number::<u16>())])),
        ("set_limits", of_item(&[("floor", units()), ("ceiling", nullable(units()))])),
        ("transfer", object(line.iter().cloned().chain([("create?", boolean())]))),
        ("transfer_lines", object([("lines", list(object(line), 1, LINES_MAX))])),
        ("reserve", of_item(&[held.clone(), ("quantity", units()), ("expires_in_s?", nullable(seconds()))])),
        ("confirm", of_item(&[held.clone(), ("quantity?", units())])),
        ("release", of_item(core::slice::from_ref(&held))),
        ("expire", of_item(&[held])),
        ("inspect", object([("entity", any_of([item(), reservation()]))])),
        ("forget", object([("reservations", list(reservation(), 1, EVENT_ENTITIES_MAX))])),
        ("create", of_item(&[])),
        ("remove", of_item(&[])),
        ("count", of_item(&[("quantity", units())])),
    ]
}

fn item_state() -> Value {
    let quantities = ["quantity", "reserved", "available", "floor"].map(|name| (name, units()));
    object(quantities.into_iter().chain([("ceiling", nullable(units())), ("shortfall?", units())]))
}

fn reservation_state() -> Value {
    object([
        ("item", item()),
        ("quantity", units()),
        ("status", words(&["open", "confirmed", "released"])),
        ("expires?", json!({"type": "string"})),
    ])
}

/// The response in the answer to one kind of event.
fn response_to(kind: &str) -> Value {
    let members: &[&str] = match kind {
        "adjust" | "set_limits" | "create" => &["quantity"],
        "transfer" => &["source", "destination"],
        "transfer_lines" => &["lines?", "line?"],
        "inspect" => &["state"],
        "forget" | "remove" => &["removed"],
        "count" => &["previous", "quantity", "shortfall?"],
        _ => &["quantity", "reserved"],
    };
    let all: Value = response();
    object(
        members.iter().map(|name| (name, all["anyOf"][0]["properties"][name.trim_end_matches('?')].clone())),
    )
}

/// Which members there are depends on the event, and on whether it is at hand.
fn response() -> Value {
    let numbers =
        ["quantity?", "reserved?", "previous?", "source?", "destination?", "removed?", "shortfall?", "line?"];
    let others = [
        ("quantities?", list(units(), 0, 2 * LINES_MAX)),
        ("lines?", list(object([("source", units()), ("destination", units())]), 1, LINES_MAX)),
        ("state?", any_of([item_state(), reservation_state(), null()])),
        ("item?", json!({"type": "string"})),
        ("reservation?", json!({"type": "string"})),
    ];
    nullable(object(numbers.map(|name| (name, units())).into_iter().chain(others)))
}

fn item() -> Value {
    entity("item", "item:1:")
}

fn reservation() -> Value {
    entity("reservation", "reservation:")
}

fn seconds() -> Value {
    json!({"type": "integer", "minimum": 1, "maximum": u32::MAX})
}

fn units() -> Value {
    number::<u64>()
}
