//! What a member of an event is, by its domain's JSON Schema. That decides how a cell is read (U15).

use serde_json::Value;

/// How a member takes a cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// No schema says it, or it is an entity's number. What looks like a number is read as one.
    Unknown,
    Whole {
        is_signed: bool,
    },
    Decimal,
    Time,
    Flag,
    /// One of these words.
    Word(Vec<String>),
    /// A free text, such as a description.
    Text {
        bytes_max: usize,
    },
    /// A text that names an entity. A key has several fields, with colons between them.
    Name {
        bytes_max: Option<usize>,
        fields: Vec<Kind>,
        /// A text may leave out the first field, unless it begins with digits and a colon.
        has_default: bool,
    },
    Uuid,
    /// A list or an object, which a cell holds in JSON.
    Compound,
}

impl Kind {
    fn of(schema: &Value) -> Kind {
        let choices = choices(schema);
        let words = choices.iter().filter_map(|choice| choice["enum"].as_array()).flatten();
        let words: Vec<String> = words.filter_map(Value::as_str).map(str::to_owned).collect();
        if !words.is_empty() {
            return Kind::Word(words);
        }
        let Some(schema) = choices.first() else { return Kind::Unknown };
        let bytes_max =
            schema["maxLength"].as_u64().or(schema["x-bytes-max"].as_u64()).map(|most| most as usize);
        match schema["format"].as_str() {
            Some("date-time") => Kind::Time,
            Some("decimal") => Kind::Decimal,
            Some("uuid") => Kind::Uuid,
            _ if schema["x-entity"].is_string() => Kind::of_id(schema, bytes_max),
            _ if has_type(schema, "integer") => {
                Kind::Whole { is_signed: schema["minimum"].as_i64().is_none_or(|least| least < 0) }
            }
            _ if has_type(schema, "boolean") => Kind::Flag,
            // A label.
            _ if schema["x-bytes-max"].is_u64() => {
                Kind::Name { bytes_max, fields: Vec::new(), has_default: false }
            }
            _ if has_type(schema, "string") => Kind::Text { bytes_max: bytes_max.unwrap_or(usize::MAX) },
            _ if has_type(schema, "array") || has_type(schema, "object") => Kind::Compound,
            _ => Kind::Unknown,
        }
    }

    fn of_id(schema: &Value, bytes_max: Option<usize>) -> Kind {
        if has_type(schema, "integer") {
            return Kind::Unknown;
        }
        // Behind a prefix even a key of one number is a text.
        let fields = schema["x-key"].as_array().filter(|_| schema["x-prefix"].is_null());
        let has_default = schema["x-key"][0]["default"] == 0;
        let fields: Vec<Kind> = fields.into_iter().flatten().map(Kind::of).collect();
        match &fields[..] {
            [.., Kind::Text { bytes_max } | Kind::Name { bytes_max: Some(bytes_max), .. }] => {
                Kind::Name { bytes_max: Some(*bytes_max), fields, has_default }
            }
            [Kind::Whole { .. }] => Kind::Unknown,
            [only] => only.clone(),
            _ => Kind::Name { bytes_max, fields, has_default },
        }
    }
}

/// One step from an event to a nested member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    Member(String),
    Item(usize),
}

/// Where a member stands in an event, and what it is.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) path: Vec<Step>,
    pub(super) kind: Kind,
}

impl Target {
    /// Of a name such as `amount`, `address.city` or `lines.0.quantity`.
    pub(super) fn of(event: &Value, name: &str) -> Target {
        let flat = |kind: Kind| Target { path: vec![Step::Member(name.to_owned())], kind };
        // An event that is one list of lines may take the members of a single line.
        let of_line = || {
            let members = event["properties"].as_object().filter(|members| members.len() == 1)?;
            members.values().next()?["items"]["properties"].get(name)
        };
        Target::nested(event, name).unwrap_or_else(|| flat(of_line().map_or(Kind::Unknown, Kind::of)))
    }

    fn nested(mut schema: &Value, name: &str) -> Option<Target> {
        let mut path = Vec::new();
        for word in name.split('.') {
            let (step, inner) = choices(schema).into_iter().find_map(|choice| step_into(choice, word))?;
            path.push(step);
            schema = inner;
        }
        Some(Target { path, kind: Kind::of(schema) })
    }

    /// Whether the event itself is a list, and this is in one of its items.
    pub(super) fn is_item(&self) -> bool {
        matches!(self.path[0], Step::Item(_))
    }

    /// The item of a list that it is a member of.
    pub(super) fn item(&self) -> Option<&[Step]> {
        self.path.split_last().map(|(_, item)| item).filter(|item| matches!(item.last(), Some(Step::Item(_))))
    }

    /// Puts a value into an event. An empty cell makes nothing, so an optional object of empty cells is left out.
    pub(super) fn put(&self, value: Value, event: &mut Value) -> Option<()> {
        let steps = if value.is_null() { &self.path[..1] } else { &self.path[..] };
        let mut slot = event;
        for step in steps {
            slot = match step {
                Step::Member(name) if slot.is_null() || slot.is_object() => &mut slot[name],
                Step::Member(_) => return None,
                Step::Item(at) => {
                    let items = as_list(slot)?;
                    items.resize(items.len().max(at + 1), Value::Null);
                    &mut items[*at]
                }
            };
        }
        match value {
            Value::Null if matches!(self.path.get(1), Some(Step::Item(_))) => as_list(slot).map(drop),
            Value::Null => Some(()),
            value => slot.is_null().then(|| *slot = value),
        }
    }
}

/// Takes these items out of their lists.
pub(super) fn remove_items(event: &mut Value, mut items: Vec<&[Step]>) {
    items.sort_unstable();
    for item in items.into_iter().rev() {
        let Some((Step::Item(at), path)) = item.split_last() else { continue };
        let list = path.iter().try_fold(&mut *event, |json, step| match step {
            Step::Member(name) => json.get_mut(name),
            Step::Item(at) => json.get_mut(at),
        });
        if let Some(list) = list.and_then(Value::as_array_mut).filter(|list| *at < list.len()) {
            list.remove(*at);
        }
    }
}

/// The schema of what stands under an event's name, given that of all the domain's events.
pub(super) fn event_in<'a>(events: &'a Value, name: &str) -> Option<&'a Value> {
    choices(events).into_iter().find_map(|event| event["properties"].get(name))
}

fn step_into<'a>(schema: &'a Value, word: &str) -> Option<(Step, &'a Value)> {
    if let Some(member) = schema["properties"].get(word) {
        return Some((Step::Member(word.to_owned()), member));
    }
    let at = usize::from(word.parse::<u16>().ok()?);
    Some((Step::Item(at), schema["prefixItems"].get(at).or(schema.get("items"))?))
}

fn as_list(slot: &mut Value) -> Option<&mut Vec<Value>> {
    if slot.is_null() {
        *slot = Value::Array(Vec::new());
    }
    slot.as_array_mut()
}

/// The alternatives of a schema, without `null`.
fn choices(schema: &Value) -> Vec<&Value> {
    match schema["anyOf"].as_array() {
        Some(all) => all.iter().flat_map(choices).collect(),
        None if schema["type"] == "null" => Vec::new(),
        None => vec![schema],
    }
}

fn has_type(schema: &Value, name: &str) -> bool {
    schema["type"] == name || schema["type"].as_array().is_some_and(|all| all.iter().any(|one| one == name))
}
