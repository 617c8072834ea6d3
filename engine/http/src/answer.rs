//! What became of an event or a transaction, as JSON.

use assize_client::{AnswerOwned, NewEvent};
use assize_domain::DomainRegistry;
use assize_domain::notation::moment;
use assize_wire::outcome::Status;
use serde::Serialize;
use serde_json::Value;

use crate::Problem;
use crate::gateway::{Accepted, Submitted};
use crate::notation::base64;

/// What became of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EventAnswer {
    /// The key as the engine has it, in hexadecimal: of a text, the first half of its blake3.
    key: String,
    /// The deadline that it went with.
    deadline_ns: u64,
    /// The same as a text, to the nanosecond.
    deadline: String,
    /// How it ended; `unknown` if its deadline passed without an answer: it may have taken effect, and it may
    /// still.
    status: String,
    /// Whether it was there before: then all else is of the first submission.
    duplicate: bool,
    /// Of a transaction: the event that ended it, counted from 0. The reason and the response are that event's.
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<usize>,
    /// Why it was rejected, or is invalid: the domain's number for it, or the engine's.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<u16>,
    /// The same in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason_text: Option<&'static str>,
    /// The same for programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason_name: Option<String>,
    /// Where the log has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    slot: Option<u64>,
    /// What the domain returned, in its own words; `null` if it returned nothing, or has no form in JSON.
    response: Value,
    /// The same in bytes, in base64.
    response_bytes: String,
    /// Of a transaction that was applied: both for each of its events.
    #[serde(skip_serializing_if = "Option::is_none")]
    responses: Option<Vec<Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    responses_bytes: Option<Vec<String>>,
}

impl EventAnswer {
    pub(crate) fn of(domains: &DomainRegistry, event: &NewEvent, submitted: &Submitted) -> EventAnswer {
        let Submitted { accepted: Accepted { key, deadline }, answer } = submitted;
        let unknown = EventAnswer {
            key: format!("{:032x}", key.0),
            deadline_ns: deadline.0,
            deadline: moment::to_text(deadline.0),
            status: "unknown".to_owned(),
            duplicate: false,
            failed: None,
            reason: None,
            reason_text: None,
            reason_name: None,
            slot: None,
            response: Value::Null,
            response_bytes: String::new(),
            responses: None,
            responses_bytes: None,
        };
        let Some(answer) = answer else { return unknown };
        let (telling, has_all) = (event.telling(answer), event.is_transaction() && answer.took_effect());
        EventAnswer {
            status: answer.first_status.to_string(),
            duplicate: answer.status == Status::Duplicate,
            failed: telling.failed,
            reason: (answer.reason > 0).then_some(answer.reason),
            reason_text: telling.reason_text(domains),
            reason_name: telling.reason_name(domains),
            slot: (answer.position.slot.0 > 0).then_some(answer.position.slot.0),
            response: telling.response_json(domains).unwrap_or_default(),
            response_bytes: base64(telling.response),
            responses: has_all.then(|| {
                event.tellings(answer).map(|each| each.response_json(domains).unwrap_or_default()).collect()
            }),
            responses_bytes: has_all
                .then(|| answer.members().map(|each: AnswerOwned| base64(&each.response)).collect()),
            ..unknown
        }
    }
}

/// An event of an array that was not submitted.
#[derive(Serialize)]
struct Refusal<'a> {
    status: &'static str,
    detail: &'a str,
}

/// The answers with the refusals in their places. One after the other: of many, the text is all that there is at once.
pub(crate) fn array(mut answers: impl Iterator<Item = EventAnswer>, refused: &[(usize, Problem)]) -> Vec<u8> {
    let (mut text, mut refused) = (Vec::from(*b"["), refused.iter().peekable());
    for place in 0.. {
        let written = if let Some((_, problem)) = refused.next_if(|(at, _)| *at == place) {
            let status: &str = if problem.status == 403 { "denied" } else { "malformed" };
            serde_json::to_writer(&mut text, &Refusal { status, detail: &problem.detail })
        } else {
            let Some(answer) = answers.next() else { break };
            serde_json::to_writer(&mut text, &answer)
        };
        written.unwrap_or_else(|error| panic!("an answer cannot be written into memory: {error}"));
        text.push(b',');
    }
    text.pop_if(|last| *last == b',');
    text.push(b']');
    text
}
