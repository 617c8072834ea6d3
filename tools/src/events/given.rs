//! One event of a file, with what its file says of it.

use assize_client::NewEvent;
use assize_domain::notation::{DomainName, WholeNumber, number_from_json};
use assize_domain::{DomainId, DomainRegistry, Payload};
use assize_wire::limits::{EVENT_PAYLOAD_BYTES_MAX, TRANSACTION_EVENTS_MAX};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

use super::origin::Origin;
use crate::shown::shown;

/// The transaction of a row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// Counted from 0, in the order of their first rows.
    pub number: u32,
    /// `COLUMN=CELL`.
    pub name: String,
}

/// An event as a file has it.
#[derive(Clone, Debug, PartialEq)]
pub struct GivenEvent {
    /// The line on which it begins, from 1.
    pub line: u64,
    /// How many events of the file begin on this line before it.
    pub before_on_line: u64,
    /// When it is sent in a replay, in milliseconds since the file begins.
    pub at_ms: Option<f64>,
    /// Its idempotency key.
    pub key: Option<String>,
    /// Until when it may be evaluated, in nanoseconds of stream time.
    pub deadline_ns: Option<u64>,
    /// The domain that evaluates it.
    pub domain: DomainName,
    /// What is to happen.
    pub what: What,
    /// What is expected to become of it.
    pub expect: Option<String>,
    /// For which reason.
    pub reason: Option<u16>,
    /// Of a row that is gathered with others, and of what they come to.
    pub group: Option<Group>,
    /// Of a line that `assizectl backup events` wrote.
    pub origin: Option<Origin>,
}

/// An event in its domain's words, or in its bytes.
#[derive(Clone, Debug, PartialEq)]
pub enum What {
    /// In JSON.
    Event(Value),
    /// In base64, and the version of the layout.
    Payload(u16, String),
    /// A transaction of these, whose own domain says nothing.
    All(Vec<GivenEvent>),
}

/// What the members of an event are called.
pub const EVENT_MEMBERS: [&str; 9] =
    ["at_ms", "key", "domain", "event", "version", "payload", "deadline_ns", "expect", "reason"];

impl GivenEvent {
    /// From the members of an object; the error says what is wrong, and what is accepted.
    pub(super) fn of(line: u64, mut members: Map<String, Value>) -> Result<GivenEvent, String> {
        let has_origin: bool = members.get("origin").is_some_and(Value::is_object);
        let origin: Option<Value> = if has_origin { members.remove("origin") } else { None };
        let all: Option<Value> = members.remove(ALL).filter(|all| !all.is_null());
        if let Some(unknown) = members.keys().find(|name| !EVENT_MEMBERS.contains(&name.as_str())) {
            let accepted = format!("{}, {ALL}", EVENT_MEMBERS.join(", "));
            return Err(format!("the member {} is not known here; expected {accepted}", shown(unknown)));
        }
        // `null` says nothing, as in what is sent by HTTP.
        let mut take = |name: &str| members.remove(name).filter(|value| !value.is_null());
        let domain = match take("domain") {
            None if all.is_some() => DomainName::Number(0),
            Some(_) if all.is_some() => {
                return Err("beside \"all\" there is no \"domain\": each of its events has one".to_owned());
            }
            None => return Err(format!("\"domain\" is missing; an event looks like {EXAMPLE}")),
            Some(Value::String(name)) => DomainName::Name(name),
            Some(other) => DomainName::Number(whole("domain", &other)?),
        };
        let version = take("version").map(|value| whole("version", &value)).transpose()?;
        let payload = text("payload", take("payload"))?;
        let what = match (take("event"), version, payload) {
            (None, None, None) if all.is_some() => What::All(members_of(line, all.unwrap_or_default())?),
            _ if all.is_some() => return Err("it has either \"all\" or one event".to_owned()),
            (Some(event), None, None) => What::Event(event),
            (None, Some(version), Some(payload)) => What::Payload(version, payload),
            (None, None, None) => return Err(format!("\"event\" is missing; an event looks like {EXAMPLE}")),
            _ => return Err("it has either \"event\", or \"version\" and \"payload\" in base64".to_owned()),
        };
        let key = text("key", take("key"))?;
        if key.as_deref() == Some("") {
            return Err("\"key\" is empty: give it a text of its own, or leave it out".to_owned());
        }
        Ok(GivenEvent {
            line,
            before_on_line: 0,
            at_ms: take("at_ms").map(at_ms).transpose()?,
            key,
            deadline_ns: take("deadline_ns").map(|value| whole("deadline_ns", &value)).transpose()?,
            domain,
            what,
            expect: text("expect", take("expect"))?,
            reason: take("reason").map(|value| whole("reason", &value)).transpose()?,
            group: None,
            origin: origin.as_ref().and_then(Origin::of),
        })
    }

    /// The events of a transaction; none of any other.
    #[must_use]
    pub fn members(&self) -> &[GivenEvent] {
        if let What::All(members) = &self.what { members } else { &[] }
    }

    /// As [`GivenEvent::encode`], and a transaction as the client library takes it.
    pub fn encode_any(&self, domains: &DomainRegistry) -> Option<(DomainId, Payload)> {
        let What::All(members) = &self.what else {
            return self
                .encode(domains)
                .ok()
                .filter(|(_, payload)| payload.bytes.len() <= EVENT_PAYLOAD_BYTES_MAX);
        };
        let encode = |member: &GivenEvent| {
            member
                .encode(domains)
                .ok()
                .map(|(domain, payload)| NewEvent::new(domain, payload.version, payload.bytes))
        };
        let whole: NewEvent =
            NewEvent::all(&members.iter().map(encode).collect::<Option<Vec<NewEvent>>>()?).ok()?;
        Some((whole.domain, Payload { version: whole.version, bytes: whole.payload }))
    }

    /// Its domain and its bytes, as a replica with these domains writes them.
    ///
    /// # Errors
    /// What is wrong with it, and what is accepted.
    pub fn encode(&self, domains: &DomainRegistry) -> Result<(DomainId, Payload), String> {
        let domain = self.domain.find(domains).map_err(|error| format!("\"domain\": {error}"));
        let payload = match &self.what {
            What::All(_) => return Err("this is a transaction, which `assizectl submit` sends".to_owned()),
            What::Event(event) => match domains.event_from_json(domain.clone()?, event) {
                Some(read) => read.map_err(|error| format!("event: {error}")),
                None => Err(format!(
                    "\"domain\": events of {} have no form in JSON: give \"version\" and \"payload\", in base64",
                    domain.clone()?
                )),
            },
            What::Payload(version, payload) => match STANDARD.decode(payload) {
                Ok(bytes) => Ok(Payload { version: *version, bytes }),
                Err(error) => Err(format!("\"payload\" is not base64: {error}")),
            },
        };
        Ok((domain?, payload?))
    }

    /// As `POST /v1/events` takes it, with this key if it has none.
    #[must_use]
    pub fn body(&self, key: Option<&str>) -> Value {
        let mut body = Map::new();
        let mut member = |name: &str, value: Value| drop(body.insert(name.to_owned(), value));
        if let Some(key) = self.key.as_deref().or(key) {
            member("key", key.into());
        }
        if let Some(deadline_ns) = self.deadline_ns {
            member("deadline_ns", deadline_ns.into());
        }
        match &self.domain {
            _ if matches!(self.what, What::All(_)) => {}
            DomainName::Name(name) => member("domain", name.as_str().into()),
            DomainName::Number(number) => member("domain", (*number).into()),
        }
        match &self.what {
            What::Event(event) => member("event", event.clone()),
            What::All(members) => member(ALL, members.iter().map(|each| each.body(None)).collect()),
            What::Payload(version, payload) => {
                member("version", (*version).into());
                member("payload", payload.as_str().into());
            }
        }
        Value::Object(body)
    }
}

/// The events in the `all` of a transaction that begins on this line.
fn members_of(line: u64, all: Value) -> Result<Vec<GivenEvent>, String> {
    let members: Vec<Value> = match all {
        Value::Array(members) if (1..=TRANSACTION_EVENTS_MAX).contains(&members.len()) => members,
        _ => return Err(format!("\"all\" must be a list of 1 to {TRANSACTION_EVENTS_MAX} events")),
    };
    let read = |member: Value| {
        let Value::Object(member) = member else { return Err(format!("an event looks like {EXAMPLE}")) };
        let is_own = |name: &&String| !["domain", "event", "version", "payload"].contains(&name.as_str());
        match member.keys().filter(is_own).find(|name| !member[*name].is_null()) {
            Some(name) => Err(format!("an event of a transaction has no {}", shown(name))),
            None => GivenEvent::of(line, member),
        }
    };
    members
        .into_iter()
        .enumerate()
        .map(|(at, member)| read(member).map_err(|why| format!("all[{at}]: {why}")))
        .collect()
}

/// The member that makes an event a transaction.
const ALL: &str = "all";

fn whole<T: WholeNumber>(name: &str, value: &Value) -> Result<T, String> {
    number_from_json(value).map_err(|error| format!("\"{name}\": {error}"))
}

pub(super) fn text(name: &str, value: Option<Value>) -> Result<Option<String>, String> {
    match value {
        None => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(other) => Err(format!("\"{name}\" is {}; expected a text in quotes", shown(&other.to_string()))),
    }
}

pub(super) fn at_ms(value: Value) -> Result<f64, String> {
    let number = value.as_f64().or_else(|| value.as_str()?.trim().parse().ok());
    number.filter(|number| (0.0..=AT_MS_MAX).contains(number)).ok_or_else(|| {
        format!("\"at_ms\" is {}; expected 0 to {AT_MS_MAX} milliseconds", shown(&value.to_string()))
    })
}

/// A leap year.
const AT_MS_MAX: f64 = 366.0 * 24.0 * 3600.0 * 1000.0;

/// What an event looks like.
const EXAMPLE: &str = "{\"key\": \"order-1\", \"domain\": \"inventory\", \"event\": {...}}";

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn given(value: Value) -> Result<GivenEvent, String> {
        let Value::Object(members) = value else { panic!("{value}") };
        GivenEvent::of(7, members)
    }

    #[test]
    fn an_event_goes_as_it_was_written_under_its_key_or_the_one_that_it_is_given() {
        let event = json!({"adjust": {"item": "item:1:7"}});
        let all =
            json!({"at_ms": 1.5, "key": "a", "domain": "inventory", "event": event, "expect": "applied"});
        let read = given(all).expect("an event");
        assert_eq!((read.line, read.at_ms, read.expect.as_deref()), (7, Some(1.5), Some("applied")));
        assert_eq!(read.body(Some("b")), json!({"key": "a", "domain": "inventory", "event": event}));
        let bytes = json!({"domain": 1.0, "version": 1, "payload": "AA==", "key": null, "deadline_ns": "77"});
        let sent = json!({"key": "b", "domain": 1, "version": 1, "payload": "AA==", "deadline_ns": 77});
        assert_eq!(given(bytes).expect("an event").body(Some("b")), sent);
    }

    #[test]
    fn what_is_no_event_is_refused_by_its_member() {
        for (value, words) in [
            (json!({"event": {}}), "\"domain\" is missing"),
            (json!({"domain": 1}), "\"event\" is missing"),
            (json!({"domain": 1, "event": {}, "payload": ""}), "it has either \"event\", or"),
            (
                json!({"domain": 1, "event": {}, "kye": 1}),
                "the member \"kye\" is not known here; expected at_ms",
            ),
            (json!({"domain": [], "event": {}}), "\"domain\": [] is not a whole number"),
            (json!({"domain": 1, "event": {}, "key": 7}), "\"key\" is \"7\"; expected a text in quotes"),
            (json!({"domain": 1, "event": {}, "key": ""}), "\"key\" is empty"),
            (json!({"domain": 1, "event": {}, "at_ms": -1}), "\"at_ms\" is \"-1\"; expected 0 to"),
        ] {
            let said = given(value.clone()).expect_err("refused");
            assert!(said.starts_with(words), "{value}: {said}");
        }
    }
}
