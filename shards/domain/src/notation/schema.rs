//! A domain's JSON as JSON Schema (2020-12), and the pieces to write one from.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde_json::{Map, Value, json};

use super::WholeNumber;
use crate::{Domain, ENGINE_REASONS};

/// What [`Notation::schema`](super::Notation::schema) returns.
#[derive(Clone, Debug, PartialEq)]
pub struct Schema {
    /// Each event's name, and the schema of what stands under that name.
    pub events: Vec<(&'static str, Value)>,
    /// Each kind of entity, and the schema of its states.
    pub states: Vec<(&'static str, Value)>,
    /// The schema of every response.
    pub response: Value,
}

impl Schema {
    /// An object with the schemas `event`, `response` and `reason`, and under `states` one for each kind. The reasons
    /// are those that `domain` has words for.
    #[must_use]
    pub fn to_json(&self, domain: &dyn Domain) -> Value {
        let events = self.events.iter().map(|(name, event)| object([(*name, event.clone())]));
        let reasons = (1..ENGINE_REASONS)
            .filter_map(|number| Some(json!({"const": number, "description": domain.reason(number)?})));
        let states: Map<String, Value> =
            self.states.iter().map(|(kind, state)| (kind.to_string(), state.clone())).collect();
        json!({"event": any_of(events), "states": states, "response": self.response, "reason": any_of(reasons)})
    }
}

/// A whole number of this type: a JSON number, or a text of digits.
#[must_use]
pub fn number<T: WholeNumber>() -> Value {
    let (least, most) = T::RANGE;
    let mut schema = json!({"type": ["integer", "string"], "pattern": "^-?([0-9]+|0x[0-9a-fA-F]+)$"});
    if let Ok(least) = i64::try_from(least) {
        schema["minimum"] = least.into();
    }
    if let Ok(most) = u64::try_from(most) {
        schema["maximum"] = most.into();
    }
    schema
}

/// `true` or `false`.
#[must_use]
pub fn boolean() -> Value {
    json!({"type": "boolean"})
}

/// A text of at most so many bytes. JSON Schema counts characters, so it lets some longer texts pass.
#[must_use]
pub fn text(bytes_max: usize) -> Value {
    json!({"type": "string", "maxLength": bytes_max})
}

/// One of these texts.
#[must_use]
pub fn words(words: &[&str]) -> Value {
    json!({"enum": words})
}

/// A point in time, as [`moment`](super::moment) writes it.
#[must_use]
pub fn time() -> Value {
    json!({"type": "string", "format": "date-time"})
}

/// The name of an entity of this kind. `prefix` and a number make one such name.
#[must_use]
pub fn entity(kind: &str, prefix: &str) -> Value {
    json!({"type": "string", "x-entity": kind, "x-prefix": prefix})
}

/// A list of `least` to `most` items.
#[must_use]
pub fn list(item: Value, least: usize, most: usize) -> Value {
    json!({"type": "array", "items": item, "minItems": least, "maxItems": most})
}

/// An object with exactly these members. A name that ends with `?` is that of an optional member.
#[must_use]
pub fn object<Name: AsRef<str>>(members: impl IntoIterator<Item = (Name, Value)>) -> Value {
    let (mut properties, mut required): (Map<String, Value>, Vec<String>) = Default::default();
    for (name, schema) in members {
        let name: &str = name.as_ref();
        required.extend((!name.ends_with('?')).then(|| name.to_string()));
        properties.insert(name.trim_end_matches('?').to_string(), schema);
    }
    json!({"type": "object", "properties": properties, "required": required, "additionalProperties": false})
}

/// Only `null`.
#[must_use]
pub fn null() -> Value {
    json!({"type": "null"})
}

/// The same, or `null`.
#[must_use]
pub fn nullable(schema: Value) -> Value {
    any_of([schema, null()])
}

/// Any of these.
#[must_use]
pub fn any_of(schemas: impl IntoIterator<Item = Value>) -> Value {
    json!({"anyOf": schemas.into_iter().collect::<Vec<Value>>()})
}

/// Whether `json` has the members, types and lengths that `schema` gives it. It knows the schemas of this module only,
/// and does not look into texts.
#[must_use]
pub fn fits(schema: &Value, json: &Value) -> bool {
    if let Some(choices) = schema["anyOf"].as_array() {
        return choices.iter().any(|choice| fits(choice, json));
    }
    if let Some(words) = schema["enum"].as_array() {
        return words.contains(json);
    }
    let is = |name: &str| {
        schema["type"] == name || schema["type"].as_array().is_some_and(|all| all.contains(&name.into()))
    };
    let within = |length: usize, bound: &str| schema[bound].as_u64().is_none_or(|most| length as u64 <= most);
    match json {
        Value::Null => is("null"),
        Value::Bool(_) => is("boolean"),
        Value::Number(_) => is("integer"),
        Value::String(text) => is("string") && within(text.chars().count(), "maxLength"),
        Value::Array(items) => {
            is("array")
                && within(items.len(), "maxItems")
                && items.iter().all(|item| fits(&schema["items"], item))
        }
        Value::Object(members) => {
            let mut required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            is("object")
                && required.all(|name| members.contains_key(name))
                && members.iter().all(|(name, member)| fits(&schema["properties"][name], member))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schema_refuses_other_members_types_and_lengths() {
        let schema = object([("a", list(nullable(number::<u8>()), 0, 2)), ("b?", text(2))]);
        for json in [json!({"a": [1, null]}), json!({"a": ["0xff"], "b": "äö"})] {
            assert!(fits(&schema, &json), "{json}");
        }
        let others = [json!({}), json!({"a": [1, 2, 3]}), json!({"a": [true]}), json!({"a": [], "b": "abc"})];
        for json in others.into_iter().chain([json!({"a": [], "c": 1}), json!([])]) {
            assert!(!fits(&schema, &json), "{json}");
        }
    }
}
