//! How the outcome of an event that is evaluated again differs from its first one (Y22).
//!
//! Without an import nearly every response has other figures, such as the stock that is left. Those are named, but they
//! must not bury the few events that end otherwise.

use assize_domain::notation::moment;
use assize_domain::{DomainId, DomainRegistry};
use assize_tools::events::to_hex;
use assize_wire::outcome::Status;
use serde::Serialize;
use serde_json::Value;

/// What differs, the gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// The status, or more of the response than its figures. It sets the exit code.
    Outcome,
    /// Only numbers and times in the response, of which its domain says that they tell how things stand.
    Figures,
    /// A timer's event comes at its first time, and finds nothing due: what was due came of an undone event.
    Timer,
}

/// The member `differs` of an answer.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Difference {
    #[serde(rename = "in")]
    pub(crate) kind: Kind,
    /// For people.
    pub(crate) text: String,
    /// Of a transaction: the event whose responses follow.
    #[serde(skip_serializing_if = "Option::is_none")]
    member: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    first_response: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    response: Option<Value>,
}

/// An event that was applied twice, or one event of such a transaction.
pub(crate) struct Twice<'a> {
    pub(crate) domain: DomainId,
    /// The version and the payload, if this program can encode the event.
    pub(crate) event: Option<(u16, &'a [u8])>,
    pub(crate) first: &'a [u8],
    pub(crate) now: &'a [u8],
}

impl Difference {
    /// One that no response shows.
    pub(crate) fn new(kind: Kind, text: impl Into<String>) -> Difference {
        Difference { kind, text: text.into(), member: None, first_response: None, response: None }
    }

    /// The gravest one among the responses of an event or a transaction.
    pub(crate) fn of_responses(events: &[Twice<'_>], domains: &DomainRegistry) -> Option<Difference> {
        let differences = events.iter().enumerate().filter_map(|(member, event)| {
            let in_words = |response: &[u8]| {
                let words =
                    domains.response_to_json(event.domain, (Status::Applied, 0), event.event, response);
                words.unwrap_or_else(|| format!("0x{}", to_hex(response)).into())
            };
            if event.first == event.now {
                return None;
            }
            let member = (events.len() > 1).then_some(member);
            let mut difference = Difference::between(in_words(event.first), in_words(event.now), member)?;
            let notation = domains.notation(event.domain);
            if notation.is_none_or(|it| it.tells_effect(event.first) || it.tells_effect(event.now)) {
                difference.kind = Kind::Outcome;
            }
            Some(difference)
        });
        differences.min_by_key(|difference| difference.kind)
    }

    fn between(first: Value, now: Value, member: Option<usize>) -> Option<Difference> {
        if first == now {
            return None;
        }
        let kind: Kind = if is_alike(&first, &now) { Kind::Figures } else { Kind::Outcome };
        let text: String = match member {
            Some(member) => format!("all[{member}] answers {now}, and at first {first}"),
            None => format!("at first it answered {first}"),
        };
        Some(Difference { kind, text, member, first_response: Some(first), response: Some(now) })
    }

    /// Today's response of an event that is no transaction. The text has only its first one.
    pub(crate) fn response_alone(&self) -> Option<&Value> {
        self.response.as_ref().filter(|_| self.member.is_none())
    }

    /// What follows the answer on its line.
    pub(crate) fn remark(&self) -> String {
        let mark: &str = match self.kind {
            Kind::Outcome => "DIFFERS",
            Kind::Figures => "other figures",
            Kind::Timer => "not due",
        };
        format!("  {mark}: {}", self.text)
    }
}

/// Whether two responses say the same, apart from their numbers and times.
fn is_alike(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_alike(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.len() == other.len()
                && one.iter().all(|(name, one)| other.get(name).is_some_and(|other| is_alike(one, other)))
        }
        _ => one == other || is_figure(one) && is_figure(other),
    }
}

/// Large numbers and decimals are texts in JSON.
fn is_figure(value: &Value) -> bool {
    let Some(text) = value.as_str() else { return value.is_number() };
    let digits: &str = text.strip_prefix('-').unwrap_or(text);
    let is_number: bool =
        !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    is_number || moment::from_text(text).is_some()
}

/// How many events differ in which way.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Tally {
    outcome: u64,
    figures: u64,
    timer: u64,
    /// Where the first events are that differ in their outcomes.
    #[serde(skip)]
    places: Vec<String>,
}

impl Tally {
    pub(crate) fn note(&mut self, kind: Kind, place: impl FnOnce() -> String) {
        match kind {
            Kind::Outcome => self.outcome += 1,
            Kind::Figures => self.figures += 1,
            Kind::Timer => self.timer += 1,
        }
        if kind == Kind::Outcome && self.places.len() < PLACES_MAX {
            self.places.push(place());
        }
    }

    pub(crate) fn has_other_outcomes(&self) -> bool {
        self.outcome > 0
    }

    /// A sentence for each kind that has come up, the gravest last.
    pub(crate) fn sentences(&self) -> Vec<String> {
        let mut sentences: Vec<String> = Vec::new();
        if self.timer > 0 {
            sentences.push(format!("events of timers that find nothing due any more: {}", self.timer));
        }
        if self.figures > 0 {
            sentences
                .push(format!("events whose responses have other figures than at first: {}", self.figures));
        }
        if self.outcome > 0 {
            let more: &str = if self.outcome > PLACES_MAX as u64 { " and others" } else { "" };
            sentences.push(format!(
                "events whose outcome DIFFERS from their first one: {} ({}{more})",
                self.outcome,
                self.places.join(", ")
            ));
        }
        sentences
    }
}

const PLACES_MAX: usize = 20;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn y22_only_numbers_and_times_are_figures() {
        for (first, now, kind) in [
            (json!({"quantity": 5}), json!({"quantity": 5}), None),
            (json!({"quantity": 505}), json!({"quantity": 5}), Some(Kind::Figures)),
            (json!(["-1.50", 7]), json!(["2", "18446744073709551616"]), Some(Kind::Figures)),
            (json!("2026-03-02T09:14:00Z"), json!("2026-03-03T09:14:00Z"), Some(Kind::Figures)),
            (json!({"failed": {"reason": "exceeds_limit"}}), json!("done"), Some(Kind::Outcome)),
            (
                json!({"reading": 7, "alarm": true}),
                json!({"reading": 8, "alarm": false}),
                Some(Kind::Outcome),
            ),
            (json!({"last": null}), json!({"last": 7}), Some(Kind::Outcome)),
            (json!({"taken": 1}), json!({"refused": 1}), Some(Kind::Outcome)),
            (json!([1]), json!([1, 2]), Some(Kind::Outcome)),
            (json!("0x01"), json!("0x02"), Some(Kind::Outcome)),
        ] {
            let found: Option<Difference> = Difference::between(first.clone(), now.clone(), None);
            assert_eq!(found.map(|difference| difference.kind), kind, "{first} and {now}");
        }
    }
}
