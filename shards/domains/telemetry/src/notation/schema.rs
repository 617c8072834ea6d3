//! The domain's JSON as JSON Schema.

use alloc::vec;
use alloc::vec::Vec;

use assize_domain::notation::Schema;
use assize_domain::notation::schema::{
    any_of, boolean, entity, list, null, nullable, number, object, time, words,
};
use serde_json::{Value, json};

use crate::event::LINES_MAX;

pub(super) fn schema() -> Schema {
    let states: Vec<(&str, Value)> = vec![("sensor", sensor_state()), ("command", command_state())];
    Schema { events: events(), states, response: response() }
}

fn events() -> Vec<(&'static str, Value)> {
    let both = |more: &[(&'static str, Value)]| {
        object([("sensor", sensor()), ("command", command())].iter().chain(more).cloned())
    };
    let line = object([("sensor", sensor()), ("sequence", count()), ("reading", reading()), ("at?", time())]);
    vec![
        ("configure", object([("sensor", sensor())].into_iter().chain(settings()))),
        ("report", object([("lines", list(line, 1, LINES_MAX))])),
        ("issue", both(&[("instruction", count()), ("time_to_live_ns", count())])),
        ("deliver", object([("command", command())])),
        ("acknowledge", both(&[("result", number::<u16>())])),
        ("collect", both(&[])),
        ("check_silence", object([("sensor", sensor())])),
        ("inspect", object([("entity", any_of([sensor(), command()]))])),
    ]
}

fn settings() -> [(&'static str, Value); 4] {
    [
        ("window_ns", count()),
        ("silence_ns", nullable(count())),
        ("raise_at", reading()),
        ("clear_at", reading()),
    ]
}

fn sensor_state() -> Value {
    let bound = nullable(reading());
    let tally =
        object([("count", count()), ("sum", number::<i64>()), ("min", bound.clone()), ("max", bound)]);
    object(settings().into_iter().chain([
        ("latest", nullable(object([("sequence", count()), ("reading", reading())]))),
        ("heard_at", count()),
        ("read_at?", count()),
        ("silent", boolean()),
        ("windows", object([("current", tally.clone()), ("last", tally), ("empty", count())])),
        ("alarm", object([("raised", boolean()), ("raises", count()), ("changed_at", count())])),
        ("commands_open", count()),
    ]))
}

fn command_state() -> Value {
    let numbers =
        ["instruction", "issued_at", "expires_at", "changed_at", "result"].map(|name| (name, count()));
    object(numbers.into_iter().chain([
        ("sensor", sensor()),
        ("status", status()),
        ("name?", json!({"type": "string"})),
    ]))
}

fn response() -> Value {
    let flags = ["alarm_raised", "alarm_changed", "silence_ended", "window_began"];
    let effect = object(flags.map(|name| (name, boolean())));
    let refused = object([("refused", number::<u16>()), ("reason", json!({"type": "string"}))]);
    any_of([
        object([("configured", effect.clone())]),
        object([("lines", list(any_of([effect, refused]), 1, LINES_MAX))]),
        object([("expires_at", count())]),
        object([("instruction", count())]),
        object([("commands_open", count()), ("ended?", status())]),
        object([("silence_ns", count())]),
        object([("state", any_of([sensor_state(), command_state(), null()]))]),
        null(),
    ])
}

fn status() -> Value {
    words(&["pending", "delivered", "acknowledged"])
}

fn sensor() -> Value {
    entity("sensor", "sensor:1:")
}

fn command() -> Value {
    entity("command", "command:")
}

fn count() -> Value {
    number::<u64>()
}

fn reading() -> Value {
    number::<i32>()
}
