//! Random events from a [`Schema`](super::Schema), for tests and for load.

use alloc::format;
use alloc::string::String;

use serde_json::{Map, Value};

use super::moment;
use crate::StreamTime;

/// Draws JSON that fits a schema. Values are mostly small, so that events meet and rules have something to decide.
pub struct Draw<'a> {
    /// Gives a random number below its argument.
    pub below: &'a mut dyn FnMut(u64) -> u64,
    /// Gives the number of an entity.
    pub entity: &'a mut dyn FnMut() -> u64,
    /// Times lie around this one.
    pub now: StreamTime,
}

impl Draw<'_> {
    /// One of these [events](super::Schema::events).
    ///
    /// # Panics
    /// When there are none.
    pub fn event(&mut self, events: &[(&'static str, Value)]) -> Value {
        let (name, schema) = self.one_of(events);
        Value::Object(Map::from_iter([(String::from(*name), self.value(schema))]))
    }

    fn value(&mut self, schema: &Value) -> Value {
        if let Some(choices) = schema["anyOf"].as_array() {
            let choice: &Value = self.one_of(choices);
            return self.value(choice);
        }
        if let Some(words) = schema["enum"].as_array() {
            return self.one_of(words).clone();
        }
        if schema.get("x-entity").is_some() {
            return self.name(schema);
        }
        match schema["type"].as_str().or(schema["type"][0].as_str()) {
            Some("integer") => self.number(schema),
            Some("boolean") => ((self.below)(2) == 1).into(),
            Some("string") if schema["format"] == "date-time" => {
                let earliest: u64 = self.now.0.saturating_sub(60 * SECOND_NS);
                moment::to_text(earliest.saturating_add((self.below)(3600) * SECOND_NS)).into()
            }
            Some("string") if schema["format"] == "uuid" => format!("{:032x}", (self.entity)()).into(),
            Some("string") if schema["format"] == "decimal" => match schema["x-scale"].as_u64() {
                Some(1..13) => format!("{}.{}", self.number(schema), (self.below)(10)).into(),
                _ => format!("{}", (self.below)(10)).into(),
            },
            Some("array") if let Some(items) = schema["prefixItems"].as_array() => {
                items.iter().map(|item| self.value(item)).collect()
            }
            Some("string") => {
                let most: usize = schema["maxLength"].as_u64().map_or(8, |most| most as usize);
                let letter: &str = ["a", "b", "c"][(self.below)(3) as usize];
                letter.repeat(most.min(*self.one_of(&[0, 1, 1, 1, usize::MAX]))).into()
            }
            Some("array") => {
                let least: u64 = schema["minItems"].as_u64().unwrap_or(0);
                let most: u64 = schema["maxItems"].as_u64().unwrap_or(least);
                let most: u64 = most.min(*self.one_of(&[least + 2, least + 2, most]));
                let count: u64 = least + (self.below)(most.saturating_sub(least) + 1);
                (0..count).map(|_| self.value(&schema["items"])).collect()
            }
            Some("object") => {
                let members = schema["properties"].as_object().into_iter().flatten();
                Value::Object(members.map(|(name, member)| (name.clone(), self.value(member))).collect())
            }
            _ => Value::Null,
        }
    }

    fn number(&mut self, schema: &Value) -> Value {
        let most: u64 = *self.one_of(&[3, 10, 10, 100, 100, 100, 100, 10_000, 1_000_000]);
        let number: u64 = (self.below)(most.min(schema["maximum"].as_u64().unwrap_or(most)) + 1);
        match schema["minimum"] != 0 && (self.below)(3) == 0 {
            true => (-number.cast_signed()).into(),
            false => number.into(),
        }
    }

    fn name(&mut self, schema: &Value) -> Value {
        let number: u64 = (self.entity)();
        if let Some((last, others)) = schema["x-key"].as_array().and_then(|fields| fields.split_last()) {
            // The first fields are mostly equal, so that the ids of one event fit together.
            let others: String = others
                .iter()
                .map(|field| key_field(field, 1 + (self.below)(8) / 7).replace(':', "%3A") + ":")
                .collect();
            return format!(
                "{}{others}{}",
                schema["x-prefix"].as_str().unwrap_or_default(),
                key_field(last, number)
            )
            .into();
        }
        if let Some(prefix) = schema["x-prefix"].as_str() {
            return format!("{prefix}{number}").into();
        }
        let Some(most) = schema["x-bytes-max"].as_u64().map(|most| most as usize) else {
            return number.into();
        };
        // Every fourth text is as long as it may be: long ones are stored in another way.
        let text: String = if number % 4 == 3 { format!("{number:0most$}") } else { format!("{number}") };
        text[text.len().saturating_sub(most)..].into()
    }

    fn one_of<'b, T>(&mut self, choices: &'b [T]) -> &'b T {
        &choices[(self.below)(choices.len() as u64) as usize]
    }
}

fn key_field(schema: &Value, number: u64) -> String {
    match (schema["format"].as_str(), schema["maxLength"].as_u64()) {
        (Some("uuid"), _) => format!("{number:032x}"),
        (Some(_), _) => moment::to_text(number),
        (_, Some(most)) => format!("{number}").chars().take(most as usize).collect(),
        _ => format!("{}", number % schema["maximum"].as_u64().unwrap_or(u64::MAX)),
    }
}

const SECOND_NS: u64 = 1_000_000_000;
