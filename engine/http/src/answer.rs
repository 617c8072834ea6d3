//! What became of an event or a transaction, as JSON.

use assize_api::{EventAnswer, Refusal};
use assize_client::{AnswerOwned, NewEvent};
use assize_domain::DomainRegistry;
use assize_domain::notation::moment;
use assize_wire::outcome::Status;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::Problem;
use crate::gateway::{Accepted, Submitted};
use crate::notation::{base64, push_key, status_name};

/// The texts that one answer after the other borrows.
#[derive(Default)]
pub(crate) struct Texts {
    key: String,
    deadline: String,
    response_bytes: String,
}

impl Texts {
    pub(crate) fn answer(
        &mut self,
        domains: &DomainRegistry,
        event: &NewEvent,
        submitted: &Submitted,
    ) -> EventAnswer<'_> {
        let Submitted { accepted: Accepted { key, deadline }, answer } = submitted;
        [&mut self.key, &mut self.deadline, &mut self.response_bytes].into_iter().for_each(String::clear);
        push_key(*key, &mut self.key);
        moment::push_text(deadline.0, &mut self.deadline);
        let (key, deadline_ns, deadline) =
            (self.key.as_str().into(), deadline.0, self.deadline.as_str().into());
        let Some(answer) = answer else {
            return EventAnswer {
                key,
                deadline_ns,
                deadline,
                status: "unknown".into(),
                ..EventAnswer::default()
            };
        };
        let (telling, has_all) = (event.telling(answer), event.is_transaction() && answer.took_effect());
        STANDARD.encode_string(telling.response, &mut self.response_bytes);
        EventAnswer {
            key,
            deadline_ns,
            deadline,
            status: status_name(answer.first_status),
            duplicate: answer.status == Status::Duplicate,
            failed: telling.failed,
            reason: (answer.reason > 0).then_some(answer.reason),
            reason_text: telling.explanation(domains),
            reason_name: telling.reason_name(domains),
            slot: (answer.position.slot.0 > 0).then_some(answer.position.slot.0),
            response: telling.response_json(domains).unwrap_or_default(),
            response_bytes: self.response_bytes.as_str().into(),
            responses: has_all.then(|| {
                event.tellings(answer).map(|each| each.response_json(domains).unwrap_or_default()).collect()
            }),
            responses_bytes: has_all
                .then(|| answer.members().map(|each: AnswerOwned| base64(&each.response)).collect()),
        }
    }
}

/// The answers with the refusals in their places. One after the other: of many, the text is all that there is at once.
pub(crate) fn array(
    domains: &DomainRegistry,
    events: &[NewEvent],
    submitted: &[Submitted],
    refused: &[(usize, Problem)],
) -> Vec<u8> {
    let (mut text, mut texts) = (Vec::with_capacity(ANSWER_BYTES * (events.len() + 1)), Texts::default());
    let (mut answered, mut refused) = (events.iter().zip(submitted), refused.iter().peekable());
    text.push(b'[');
    for place in 0.. {
        let written = if let Some((_, problem)) = refused.next_if(|(at, _)| *at == place) {
            let status: &str = if problem.status == 403 { "denied" } else { "malformed" };
            serde_json::to_writer(
                &mut text,
                &Refusal { status: status.into(), detail: problem.detail.as_str().into() },
            )
        } else {
            let Some((event, one)) = answered.next() else { break };
            write(&texts.answer(domains, event, one), &mut text)
        };
        written.unwrap_or_else(|error| panic!("an answer cannot be written into memory: {error}"));
        text.push(b',');
    }
    text.pop_if(|last| *last == b',');
    text.push(b']');
    text
}

pub(crate) fn one(domains: &DomainRegistry, event: &NewEvent, submitted: &Submitted) -> Vec<u8> {
    let mut text: Vec<u8> = Vec::with_capacity(ANSWER_BYTES);
    write(&Texts::default().answer(domains, event, submitted), &mut text).expect("memory takes an answer");
    text
}

/// The same bytes as serde writes. The usual answer takes a short way, because its texts are digits, letters and
/// punctuation: looking for escapes in them and in the names took a tenth of an event's time.
fn write(answer: &EventAnswer<'_>, text: &mut Vec<u8>) -> serde_json::Result<()> {
    let EventAnswer {
        key,
        deadline_ns,
        deadline,
        status,
        duplicate: false,
        failed: None,
        reason: None,
        reason_text: None,
        reason_name: None,
        slot: Some(slot),
        response,
        response_bytes,
        responses: None,
        responses_bytes: None,
    } = answer
    else {
        return serde_json::to_writer(text, answer);
    };
    let mut digits = itoa::Buffer::new();
    let mut member = |before: &str, value: &str| {
        text.extend_from_slice(before.as_bytes());
        text.extend_from_slice(value.as_bytes());
    };
    member(r#"{"key":""#, key);
    member(r#"","deadline_ns":"#, digits.format(*deadline_ns));
    member(r#","deadline":""#, deadline);
    member(r#"","status":""#, status);
    member(r#"","duplicate":false,"slot":"#, digits.format(*slot));
    text.extend_from_slice(br#","response":"#);
    serde_json::to_writer(&mut *text, response)?;
    text.extend_from_slice(br#","response_bytes":""#);
    text.extend_from_slice(response_bytes.as_bytes());
    text.extend_from_slice(br#""}"#);
    Ok(())
}

/// Most answers are shorter, so the text seldom has to move.
const ANSWER_BYTES: usize = 320;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_short_way_writes_what_serde_does() {
        let usual = EventAnswer {
            key: "0f".into(),
            deadline_ns: u64::MAX,
            deadline: moment::to_text(7).into(),
            status: "applied".into(),
            slot: Some(3),
            response: serde_json::json!({"name": "a \"b\""}),
            response_bytes: "+/8=".into(),
            ..EventAnswer::default()
        };
        for answer in [EventAnswer { duplicate: true, ..usual.clone() }, usual] {
            let mut text = Vec::new();
            write(&answer, &mut text).expect("memory");
            assert_eq!(String::from_utf8(text).ok(), serde_json::to_string(&answer).ok());
        }
    }
}
