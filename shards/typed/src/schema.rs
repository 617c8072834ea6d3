//! The JSON Schema of a typed domain.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_domain::notation::Schema;
use assize_domain::notation::schema::{
    any_of, boolean, entity, list, null, nullable, number, object, text, time, words,
};
use serde_json::{Value, json};

use crate::entity::Kind;
use crate::json::with_integer;
use crate::logic::kinds_of;
use crate::shape::{Part, Shape, of_version};
use crate::{Data, Logic};

/// What one version takes and gives. Timers' events are not in it, because only the leader sends them.
pub(crate) fn schema<L: Logic>(version: u16) -> Schema {
    let Shape::Enum(variants) = *L::SHAPE else { unreachable!("other events do not compile") };
    let kinds: Vec<Kind> = kinds_of::<L>(version);
    let mut events: Vec<(&str, Value)> = of_version(variants, version)
        .map(|variant| (variant.name, of_shape(variant.shape, version)))
        .collect();
    for query in L::REACHES.iter().filter(|it| it.is_query && it.since <= version) {
        events[usize::from(query.variant)].1["x-query"] = true.into();
    }
    let names = kinds.iter().map(|kind| {
        let mut name: Value = entity(kind.name, &format!("{}:", kind.name));
        kind.key.inspect(|_| name["x-key"] = of_shape(&Shape::Id(*kind), version)["x-key"].take());
        name
    });
    events.push(("inspect", object([("entity", any_of(names))])));
    let states: Vec<(&str, Value)> = kinds.iter().map(|kind| (kind.name, of_state(kind, version))).collect();
    let inspected: Value =
        object([("state", any_of(states.iter().map(|(_, state)| state.clone()).chain([null()])))]);
    Schema { events, states, response: any_of([of_shape(L::Response::SHAPE, version), inspected, null()]) }
}

fn of_state(kind: &Kind, version: u16) -> Value {
    let Shape::Struct(fields) = *(kind.stored)().shape else { unreachable!("other entities do not compile") };
    let mut state =
        object(members(fields, version).chain([("id".into(), of_shape(&Shape::Id(*kind), version))]));
    if kind.is_compact {
        state["x-compact"] = true.into();
    }
    state
}

fn of_shape(shape: &Shape, version: u16) -> Value {
    match *shape {
        Shape::Unit => null(),
        Shape::Bool => boolean(),
        Shape::Number(bytes, signed) => with_integer!(bytes, signed, number()),
        Shape::Time => time(),
        Shape::Uuid => json!({"type": "string", "format": "uuid"}),
        Shape::Decimal(scale) => {
            json!({"type": "string", "format": "decimal", "pattern": "^-?[0-9]+([.][0-9]*)?$", "x-scale": scale})
        }
        Shape::Array(item, count) => list(of_shape(item, version), count, count),
        Shape::Tuple(parts) => {
            let items: Vec<Value> = parts.iter().map(|part| of_shape(part.shape, version)).collect();
            // `items` is for tools that know no tuples.
            let mut schema: Value = list(any_of(items.clone()), parts.len(), parts.len());
            schema["prefixItems"] = items.into();
            schema
        }
        Shape::Id(Kind { name, key: Some(key), has_default, .. }) => {
            let mut fields: Value =
                crate::key::fields(key).iter().map(|field| of_shape(field, version)).collect();
            if has_default {
                fields[0]["default"] = 0.into();
            }
            json!({"type": "string", "x-entity": name, "x-key": fields})
        }
        Shape::Text(most) => text(most),
        // No `maxLength`: a UUID may be longer than any other text.
        Shape::Label(most) => json!({"type": "string", "minLength": 1, "x-bytes-max": most}),
        Shape::List(item, most) => list(of_shape(item, version), 0, most),
        Shape::Option(value) => nullable(of_shape(value, version)),
        // No `maxLength`: the raw form of an id may be longer than its text.
        Shape::Id(Kind { name, text_bytes_max: Some(most), .. }) => {
            json!({"type": "string", "minLength": 1, "x-entity": name, "x-bytes-max": most})
        }
        Shape::Id(Kind { name, .. }) => {
            json!({"type": ["integer", "string"], "minimum": 0, "x-entity": name})
        }
        Shape::Struct(fields) => object(members(fields, version)),
        Shape::Enum(variants) => any_of(of_version(variants, version).map(|variant| match variant.shape {
            Shape::Unit => words(&[variant.name]),
            shape => object([(variant.name, of_shape(shape, version))]),
        })),
    }
}

fn members(fields: &[Part], version: u16) -> impl Iterator<Item = (String, Value)> {
    of_version(fields, version).map(move |field| {
        let optional: &str = if matches!(field.shape, Shape::Option(_)) { "?" } else { "" };
        (format!("{}{optional}", field.name), of_shape(field.shape, version))
    })
}
