//! The request of a call, and what a response to it means (I3, I4).

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use assize_domain::calls::{Amendment, Calls, Heard, Request};
use assize_domain::notation::ExactJson;
use assize_domain::{EntityId, Payload};
use serde_json::Value;

use super::Answer;
use super::progress::{Phase, Record};
use super::step::{CallEvent, Ending, Step, call_kind};
use super::stored::{Shapes, StoredCall};
use crate::data::{Reader, Writer, emit};
use crate::domain::Rules;
use crate::envelope::inspected;
use crate::json::{decode_whole, encode};
use crate::shape::Shape;
use crate::{Text, Typed, Uuid};

impl<L: Rules> Calls for Typed<L> {
    fn destination(&self, entity: EntityId) -> Option<&'static str> {
        Some(call_kind(&self.called, entity)?.stored().call?.to)
    }

    fn attempt(&self, entity: EntityId, timeout_ms: u32) -> Payload {
        Step::Attempt { timeout_ms }.payload(entity, &[])
    }

    fn postpone(&self, entity: EntityId, millis: u32) -> Payload {
        Step::Postpone { millis }.payload(entity, &[])
    }

    fn request(&self, entity: EntityId, state: &[u8]) -> Option<Request> {
        let kind = call_kind(&self.called, entity)?;
        let state = self.stored(kind, entity, state).current().ok()?;
        let call = StoredCall::of(kind, entity, &state)?;
        let record = call.record.filter(|record| matches!(record.phase, Phase::Waiting | Phase::Sending))?;
        let body = decode_whole(call.shapes.body, Reader::stored(call.body))?.to_string();
        Some(Request {
            entity,
            key: record.key.0,
            attempt: record.attempts,
            path: kind.stored().call?.path,
            body,
        })
    }

    fn report(&self, request: &Request, heard: &Heard<'_>) -> Payload {
        let shapes = call_kind(&self.called, request.entity).and_then(Shapes::of);
        let (status, body) = match *heard {
            Heard::Response { status, body } => (status, body),
            Heard::Unsent | Heard::Silence => (0, &[][..]),
        };
        let (ending, answer) = match status {
            _ if *heard == Heard::Unsent => (Ending::NotTaken, Vec::new()),
            200..300 => match shapes.and_then(|shapes| accepted(shapes.reply, body)) {
                Some(answer) => (Ending::Accepted, answer),
                None => (Ending::Unreadable, Vec::new()),
            },
            300..400 => (Ending::Unreadable, Vec::new()),
            // The fault is the operator's or the moment's, and not the call's.
            401 | 403 | 407 | 408 | 421 | 425 | 429 => (Ending::NotTaken, Vec::new()),
            // 409 commonly says that a request with this key is still under way.
            409 => (Ending::Unknown, Vec::new()),
            400..500 => (Ending::Refused, refused(status, body)),
            _ => (Ending::Unknown, Vec::new()),
        };
        Step::Report { key: Uuid(request.key), attempt: request.attempt, status, ending }
            .payload(request.entity, &answer)
    }

    fn amend(&self, payload: &[u8], first: &[u8], now: &[u8]) -> Option<Amendment> {
        let CallEvent { kind, entity, step, .. } = CallEvent::parse(&self.called, payload)?;
        let Step::Attempt { .. } = step else { return None };
        let first = self.stored(kind, entity, inspected(first)??.1).current().ok()?;
        let now = self.stored(kind, entity, inspected(now)??.1).current().ok()?;
        let left = StoredCall::of(kind, entity, &first)?;
        let call = StoredCall::of(kind, entity, &now)?;
        let record = call.record.filter(|record| record.phase == Phase::Sending)?;
        let amend = |record: Record| Step::Amend { record }.payload(entity, &[]);
        if call.body != left.body {
            let parked = Record { phase: Phase::Parked, attempts: 0, status: 0, in_doubt: true, ..record };
            return Some(Amendment::Park(amend(parked)));
        }
        left.record.filter(|first| *first != record).map(amend).map(Amendment::KeepKey)
    }
}

/// The bytes of [`Answer::Ok`], if the body has such a reply.
fn accepted(reply: &Shape, body: &[u8]) -> Option<Vec<u8>> {
    let mut answer = Vec::new();
    emit(&Answer::Ok(()), u16::MAX, |piece| answer.extend_from_slice(piece));
    if !matches!(reply, Shape::Unit | Shape::Struct([])) {
        let ExactJson(mut json) = serde_json::from_slice(body).ok()?;
        drop_unknown_members(reply, &mut json);
        encode(reply, &json, &mut Writer::stored(u16::MAX, |piece: &[u8]| answer.extend_from_slice(piece)))
            .ok()?;
    }
    Some(answer)
}

fn refused(status: u16, body: &[u8]) -> Vec<u8> {
    let text = Text::truncated(String::from_utf8_lossy(body).replace('\0', ""));
    let mut answer = Vec::new();
    emit(&Answer::<()>::Refused { status, text }, u16::MAX, |piece| answer.extend_from_slice(piece));
    answer
}

fn drop_unknown_members(shape: &Shape, json: &mut Value) {
    match (*shape, json) {
        (Shape::Option(value), json) => drop_unknown_members(value, json),
        (Shape::List(item, _) | Shape::Array(item, _), Value::Array(items)) => {
            items.iter_mut().for_each(|json| drop_unknown_members(item, json));
        }
        (Shape::Tuple(parts), Value::Array(items)) => {
            parts.iter().zip(items).for_each(|(part, json)| drop_unknown_members(part.shape, json));
        }
        (Shape::Struct(parts) | Shape::Enum(parts), Value::Object(members)) => {
            members.retain(|name, json| {
                let known = parts.iter().find(|part| part.is_named(name));
                known.inspect(|part| drop_unknown_members(part.shape, json)).is_some()
            })
        }
        _ => {}
    }
}
