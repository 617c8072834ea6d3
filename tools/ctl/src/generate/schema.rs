//! From the document of `/v1/domains/{domain}` to the model. JSON Schema names no type, so each gets the name of the
//! place where it first stands.

use std::cmp::Reverse;

use serde_json::{Value, json};

use super::model::{Body, Definition, Domain, Field, Form, Kind, Record, Response, Type};
use super::text::{Scope, pascal};

/// No definition gets one of the `reserved` names, which stand with spaces between them.
pub(super) fn read(document: &Value, reserved: &str) -> Result<Domain, String> {
    let (name, schema) = (document["name"].as_str().unwrap_or_default(), &document["schema"]);
    let events: Vec<(&str, &Value)> =
        alternatives(&schema["event"]).into_iter().filter_map(only_member).collect();
    if events.is_empty() {
        return Err("it has no schema of its events; submit them as plain JSON or as bytes".to_owned());
    }
    let states: Vec<(&String, &Value)> = schema["states"].as_object().into_iter().flatten().collect();
    let scope = Scope::of_types(reserved);
    let mut reader = Reader { scope, definitions: Vec::new(), known: Vec::new(), is_read: true };

    // What the domain's author has named gets its name first.
    let response_names = ["Response", "Inspected"].map(|name| reader.scope.claim(name));
    let state_names: Vec<String> =
        states.iter().map(|(kind, _)| reader.scope.claim_or(&pascal(kind), "State")).collect();
    let event_names: Vec<String> =
        events.iter().map(|(tag, _)| reader.scope.claim_or(&pascal(tag), "Event")).collect();

    let kinds =
        states.iter().zip(state_names).map(|((kind, state), name)| reader.kind(kind, state, name)).collect();
    let mut responses = reader.responses(&schema["response"], response_names);
    let of_inspect: usize = responses.len() - 1;
    for ((tag, body), name) in events.into_iter().zip(event_names) {
        let mut response: usize = if tag == "inspect" { of_inspect } else { 0 };
        if let Some(own) = body.get("x-response") {
            let name: String = reader.scope.claim(&format!("{name}Response"));
            (reader.is_read, response) = (true, responses.len());
            let applied: Type = reader.of(own, Name::Claimed(&name));
            responses.push(Response { name, of: applied.clone().or_null(), applied: Some(applied) });
        }
        reader.is_read = false;
        reader.tagged(tag, body, name, Some(response));
    }
    Ok(Domain {
        name: name.to_owned(),
        about: head(document),
        definitions: reader.definitions,
        kinds,
        responses,
    })
}

fn head(document: &Value) -> Vec<String> {
    let name: &str = document["name"].as_str().unwrap_or_default();
    let newest = items(&document["versions"]).filter_map(Value::as_u64).max();
    let version = newest.map(|newest| format!(", version {newest}")).unwrap_or_default();
    let mut lines = vec![format!("The types of the domain {name}{version}.")];
    let reasons = items(&document["schema"]["reason"]["anyOf"]);
    let reasons: Vec<String> =
        reasons.map(|reason| format!("{}: {}", reason["const"], about(reason))).collect();
    if !reasons.is_empty() {
        lines.extend([String::new(), "Its reasons:".to_owned()].into_iter().chain(reasons));
    }
    lines
}

struct Reader {
    scope: Scope,
    definitions: Vec<Definition>,
    /// Equal schemas share a definition, so that a part of a state fits into an event.
    known: Vec<(Value, usize)>,
    is_read: bool,
}

/// The name for a definition, should one be needed.
#[derive(Clone, Copy)]
enum Name<'a> {
    Claimed(&'a str),
    Wished(&'a str),
}

impl Reader {
    fn kind(&mut self, kind: &str, state: &Value, name: String) -> Kind {
        // A typed domain's events hold the bare id. Those of other domains hold the whole name.
        let id: &Value = &state["properties"]["id"];
        let (id, prefix) = match id["x-entity"] == kind && id["x-prefix"].is_null() {
            true => (if has_type(id, "integer") { integer(id) } else { Type::Text }, format!("{kind}:")),
            false => (Type::Text, String::new()),
        };
        Kind { name: kind.to_owned(), state: self.of(state, Name::Claimed(&name)), id, prefix }
    }

    /// The schema has one response for all events. That of `inspect` stands last, and would burden all others.
    fn responses(&mut self, schema: &Value, [usual, inspected]: [String; 2]) -> Vec<Response> {
        let mut all: Vec<&Value> =
            alternatives(schema).into_iter().filter(|each| !has_type(each, "null")).collect();
        let of_inspect = all.pop_if(|last| only_member(last).is_some_and(|(name, _)| name == "state"));
        let of: Type = self.of(&json!({"anyOf": all}), Name::Claimed(&usual)).or_null();
        let mut responses = vec![Response { name: "Response".to_owned(), of, applied: None }];
        if let Some(schema) = of_inspect {
            responses.push(Response {
                name: "Inspected".to_owned(),
                of: self.of(schema, Name::Claimed(&inspected)).or_null(),
                applied: None,
            });
        }
        responses
    }

    fn of(&mut self, schema: &Value, name: Name<'_>) -> Type {
        let (nulls, all): (Vec<&Value>, Vec<&Value>) =
            alternatives(schema).into_iter().partition(|each| has_type(each, "null"));
        let is_text = |each: &&Value| each["type"] == "string";
        let of: Type = match all[..] {
            [] => Type::Any,
            _ if all.iter().all(|each| words(each).is_some() || is_record(each)) => self.defined(&all, name),
            _ if all.iter().all(is_text) => Type::Text,
            [one] if has_type(one, "integer") => integer(one),
            [one] if has_type(one, "boolean") => Type::Bool,
            [one] if one.get("prefixItems").is_some() => Type::List(Box::new(Type::Any)),
            [one] if has_type(one, "array") => {
                let (Name::Claimed(list) | Name::Wished(list)) = name;
                Type::List(Box::new(self.of(&one["items"], Name::Wished(&format!("{list}Item")))))
            }
            _ => Type::Any,
        };
        if nulls.is_empty() { of } else { of.or_null() }
    }

    fn defined(&mut self, all: &[&Value], name: Name<'_>) -> Type {
        let key = json!(all);
        let name: String = match (name, self.find(&key)) {
            (Name::Claimed(name), _) => name.to_owned(),
            (Name::Wished(_), Some(at)) => return Type::Defined(at),
            (Name::Wished(name), None) => self.scope.claim(name),
        };
        let texts: Vec<String> = all.iter().filter_map(|each| words(each)).flatten().collect();
        let records: Vec<&Value> = all.iter().copied().filter(|each| words(each).is_none()).collect();
        let form: Form = match records[..] {
            [] => Form::Words(texts),
            [one] if texts.is_empty() => Form::Record(Record {
                tag: None,
                body: Body::Members,
                fields: self.fields(one, &name),
                response: None,
            }),
            _ => Form::Choice(self.choice(texts, &records, &name)),
        };
        let at: usize = self.define(name, if all.len() == 1 { all[0] } else { &Value::Null }, form);
        self.known.push((key, at));
        Type::Defined(at)
    }

    fn choice(&mut self, texts: Vec<String>, records: &[&Value], name: &str) -> Vec<usize> {
        let mut choice: Vec<usize> = Vec::new();
        if !texts.is_empty() {
            let name: String = self.scope.claim(&format!("{name}Word"));
            choice.push(self.define(name, &Value::Null, Form::Words(texts)));
        }
        let are_variants: bool = records.iter().all(|each| only_member(each).is_some());
        for record in records {
            let first: &str = record["required"][0].as_str().unwrap_or("other");
            let wish: String = format!("{name}{}", pascal(first));
            let known = self.find(&json!([record])).filter(|at| !are_variants || self.is_state(*at));
            let at: usize = match (known, only_member(record)) {
                (Some(at), _) => at,
                (None, Some((tag, body))) if are_variants => {
                    let name: String = self.scope.claim(&wish);
                    self.tagged(tag, body, name, None)
                }
                (None, _) => match self.defined(&[record], Name::Wished(&wish)) {
                    Type::Defined(at) => at,
                    other => unreachable!("a record is no {other:?}"),
                },
            };
            if !choice.contains(&at) {
                choice.push(at);
            }
        }
        // One record's members may be a part of another's.
        choice.sort_by_key(|at| match &self.definitions[*at].form {
            Form::Record(record) => Reverse(record.marks().len()),
            _ => Reverse(usize::MAX),
        });
        choice
    }

    /// The state of an entity without fields has only its id, and so looks like a variant.
    fn is_state(&self, at: usize) -> bool {
        matches!(&self.definitions[at].form, Form::Record(record) if record.marks() == ["id"])
    }

    fn tagged(&mut self, tag: &str, schema: &Value, name: String, response: Option<usize>) -> usize {
        let (body, fields) = if is_record(schema) {
            (Body::Members, self.fields(schema, &name))
        } else if has_type(schema, "null") {
            (Body::Nothing, Vec::new())
        } else {
            let of: Type = self.of(schema, Name::Wished(&format!("{name}Value")));
            (
                Body::Value,
                vec![Field { name: "value".to_owned(), about: String::new(), of, is_optional: false }],
            )
        };
        self.define(name, schema, Form::Record(Record { tag: Some(tag.to_owned()), body, fields, response }))
    }

    fn fields(&mut self, schema: &Value, record: &str) -> Vec<Field> {
        let required: Vec<&str> = items(&schema["required"]).filter_map(Value::as_str).collect();
        let place = |name: &str| required.iter().position(|each| *each == name);
        let mut members: Vec<(&String, &Value)> =
            schema["properties"].as_object().into_iter().flatten().collect();
        members.sort_by_key(|(name, _)| (place(name).unwrap_or(usize::MAX), *name));
        let field = |(name, schema): (&String, &Value)| {
            let of: Type = self.of(schema, Name::Wished(&format!("{record}{}", pascal(name))));
            let is_optional: bool = place(name).is_none();
            let of: Type = if is_optional { of.or_null() } else { of };
            Field { name: name.clone(), about: about(schema), of, is_optional }
        };
        members.into_iter().map(field).collect()
    }

    fn find(&self, key: &Value) -> Option<usize> {
        self.known.iter().find(|(known, _)| known == key).map(|(_, at)| *at)
    }

    fn define(&mut self, name: String, schema: &Value, form: Form) -> usize {
        self.definitions.push(Definition { name, about: about(schema), is_read: self.is_read, form });
        self.definitions.len() - 1
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn alternatives(schema: &Value) -> Vec<&Value> {
    match schema["anyOf"].as_array() {
        Some(all) => all.iter().flat_map(alternatives).collect(),
        None => vec![schema],
    }
}

fn has_type(schema: &Value, name: &str) -> bool {
    schema["type"] == name || items(&schema["type"]).any(|each| each == name)
}

fn is_record(schema: &Value) -> bool {
    schema["type"] == "object" && schema["properties"].is_object()
}

fn only_member(schema: &Value) -> Option<(&str, &Value)> {
    let members = schema["properties"].as_object().filter(|members| members.len() == 1)?;
    let (name, member) = members.iter().next()?;
    (schema["required"][0] == *name).then_some((name, member))
}

fn words(schema: &Value) -> Option<Vec<String>> {
    let all: &Vec<Value> = schema["enum"].as_array().filter(|all| !all.is_empty())?;
    all.iter().map(|word| word.as_str().map(str::to_owned)).collect()
}

fn about(schema: &Value) -> String {
    schema["description"].as_str().unwrap_or_default().to_owned()
}

/// The narrowest usual width that holds the range. A schema leaves out a bound that needs more than 64 bits.
fn integer(schema: &Value) -> Type {
    let least: i128 = schema["minimum"].as_i64().map_or(i128::MIN, i128::from);
    let of_id: Option<u64> = schema["x-entity"].is_string().then_some(u64::MAX);
    let most: i128 = schema["maximum"].as_u64().or(of_id).map_or(i128::MAX, i128::from);
    let signed: bool = least < 0;
    let holds = |bits: &u32| {
        let end: i128 = 1 << (bits - u32::from(signed));
        -end <= least && most < end
    };
    Type::Integer { bits: [8, 16, 32, 64].into_iter().find(holds).unwrap_or(128), signed }
}

#[cfg(test)]
mod tests {
    use assize_domain::notation::schema::{any_of, null, number, object, text, words};

    use super::*;

    fn domain(events: &[(&str, Value)], states: Value, response: Value) -> Domain {
        let event: Value = any_of(events.iter().map(|(tag, body)| object([(*tag, body.clone())])));
        let schema = json!({"event": event, "states": states, "response": response});
        read(&json!({"name": "shop", "schema": schema}), "String").expect("it has events")
    }

    fn names(domain: &Domain) -> Vec<&str> {
        domain.definitions.iter().map(|definition| definition.name.as_str()).collect()
    }

    #[test]
    fn each_integer_keeps_its_width_and_sign() {
        let id = json!({"type": ["integer", "string"], "minimum": 0, "x-entity": "parcel"});
        let schemas = [number::<u8>(), number::<i8>(), number::<u32>(), number::<i64>(), number::<u64>(), id];
        let schemas = schemas.into_iter().chain([number::<u128>(), number::<i128>()]);
        let widths = [
            (8, false),
            (8, true),
            (32, false),
            (64, true),
            (64, false),
            (64, false),
            (128, false),
            (128, true),
        ];
        for (schema, (bits, signed)) in schemas.zip(widths) {
            assert_eq!(integer(&schema), Type::Integer { bits, signed }, "{schema}");
        }
    }

    #[test]
    fn names_that_collide_are_told_apart() {
        let events = ["order", "string", "response", "a_b", "ab"].map(|tag| (tag, null()));
        let domain = domain(&events, json!({"order": object([("note", text(8))])}), null());
        assert_eq!(names(&domain), ["Order", "OrderEvent", "StringEvent", "ResponseEvent", "AB", "AbEvent"]);
    }

    #[test]
    fn an_event_shares_the_types_of_a_state() {
        let pay: Value = any_of([words(&["cash"]), object([("card", object([("number", text(19))]))])]);
        let holder: Value = object([("pay", pay)]);
        let domain = domain(&[("buy", holder.clone())], json!({"order": holder}), null());
        assert_eq!(names(&domain), ["OrderPayWord", "OrderPayCard", "OrderPay", "Order", "Buy"]);
    }

    #[test]
    fn only_inspect_gets_the_response_with_a_state() {
        let response: Value = any_of([number::<u64>(), object([("state", null())]), null()]);
        let domain = domain(&[("add", null()), ("inspect", null())], json!({}), response);
        assert_eq!(domain.responses[0].of, Type::Integer { bits: 64, signed: false }.or_null());
        let places = domain.definitions.iter().filter_map(|definition| match &definition.form {
            Form::Record(record) => record.response,
            _ => None,
        });
        assert_eq!(places.collect::<Vec<usize>>(), [0, 1]);
    }
}
