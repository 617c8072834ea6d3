//! The events that move a call on, as bytes and as JSON.

use alloc::vec::Vec;

use assize_domain::calls::CALL_TAG;
use assize_domain::notation::{Members, text_from_json};
use assize_domain::{EVENT_ENTITIES_MAX, Entities, EntityId, Notation, NotationError, Payload};
use serde_json::{Value, json};

use super::progress::Record;
use super::stored::Shapes;
use crate::data::{Reader, Writer, emit};
use crate::described::walk::is_whole;
use crate::entity::Kind;
use crate::envelope::own_event;
use crate::json::{decode_whole, encode};
use crate::{Data, List, Uuid};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Data)]
#[expect(clippy::large_enum_variant, reason = "a step is never stored in this form")]
pub(super) enum Step {
    Attempt {
        timeout_ms: u32,
    },
    Postpone {
        millis: u32,
    },
    Report {
        key: Uuid,
        attempt: u16,
        status: u16,
        ending: Ending,
    },
    /// An operator has a parked call go out again.
    Retry,
    /// An operator knows how a call has ended.
    Answer,
    /// The call's timer has its hook run.
    Finish {
        kept: List<u128, KEPT_IDS_MAX>,
    },
    /// An undo says how far the call is.
    Amend {
        record: Record,
    },
}

/// What the end of an attempt means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Data)]
pub(super) enum Ending {
    /// It has had no effect, and a later one may succeed.
    NotTaken,
    /// It may have had one.
    Unknown,
    /// It may have had one, and a later attempt would hear the same.
    Unreadable,
    Accepted,
    Refused,
}

/// A step of one call.
pub(super) struct CallEvent<'a> {
    pub(super) kind: &'a Kind,
    pub(super) entity: EntityId,
    pub(super) step: Step,
    /// The bytes of an [`Answer`](super::Answer), if the step brings one.
    pub(super) answer: &'a [u8],
}

impl Step {
    pub(super) fn payload(&self, entity: EntityId, answer: &[u8]) -> Payload {
        let mut payload = own_event(CALL_TAG, entity);
        emit(self, u16::MAX, |piece| payload.bytes.extend_from_slice(piece));
        payload.bytes.extend_from_slice(answer);
        payload
    }

    fn has_answer(&self) -> bool {
        matches!(self, Step::Answer | Step::Report { ending: Ending::Accepted | Ending::Refused, .. })
    }
}

impl<'a> CallEvent<'a> {
    /// None unless the bytes are a step for one of these kinds.
    pub(super) fn parse(kinds: &'a [Kind], bytes: &'a [u8]) -> Option<CallEvent<'a>> {
        let (id, rest) = bytes.strip_prefix(&[CALL_TAG])?.split_first_chunk()?;
        let entity = EntityId(u128::from_le_bytes(*id));
        let kind = call_kind(kinds, entity)?;
        let mut reader = Reader::stored(rest);
        let step = Step::read(&mut reader)?;
        let answer = reader.rest();
        let fits =
            if step.has_answer() { is_whole(Shapes::of(kind)?.answer, reader) } else { answer.is_empty() };
        fits.then_some(CallEvent { kind, entity, step, answer })
    }
}

pub(super) fn call_kind(kinds: &[Kind], entity: EntityId) -> Option<&Kind> {
    kinds.iter().find(|kind| kind.has(entity)).filter(|kind| kind.stored().call.is_some())
}

/// Names the entities of a step, each once.
pub(crate) fn list_step(called: &[Kind], bytes: &[u8], entities: &mut Entities) -> Option<()> {
    let CallEvent { entity, step, .. } = CallEvent::parse(called, bytes)?;
    entities.push(entity);
    if let Step::Finish { kept } = step {
        for entity in kept.into_iter().map(EntityId) {
            if !entities.as_slice().contains(&entity) {
                entities.push(entity);
            }
        }
    }
    Some(())
}

/// Whether any of these is a call.
pub(crate) fn has_calls(kinds: &[Kind]) -> bool {
    kinds.iter().any(|kind| kind.stored().call.is_some())
}

pub(crate) fn step_to_json(kinds: &[Kind], notation: &dyn Notation, bytes: &[u8]) -> Option<Value> {
    let CallEvent { kind, entity, step, answer } = CallEvent::parse(kinds, bytes)?;
    let mut step_bytes = Vec::new();
    emit(&step, u16::MAX, |piece| step_bytes.extend_from_slice(piece));
    let step_json = decode_whole(Step::SHAPE, Reader::stored(&step_bytes))?;
    let mut call = json!({"entity": notation.entity_to_text(entity), "step": step_json});
    if step.has_answer() {
        call["answer"] = decode_whole(Shapes::of(kind)?.answer, Reader::stored(answer))?;
    }
    Some(json!({"call": call}))
}

/// `json` is what the member `call` holds.
pub(crate) fn step_from_json(
    kinds: &[Kind],
    notation: &dyn Notation,
    json: &Value,
) -> Result<Vec<u8>, NotationError> {
    let names: &[&str] =
        if json.get("answer").is_some() { &["entity", "step", "answer"] } else { &["entity", "step"] };
    let members = Members::of(json, names)?;
    let entity = members.read("entity", |json| notation.entity_from_text(text_from_json(json)?))?;
    let shapes = call_kind(kinds, entity).and_then(Shapes::of);
    let shapes = shapes.ok_or_else(|| NotationError::new("this is no call").within("entity"))?;
    if json["answer"]["refused"]["status"].as_u64().is_some_and(|status| !(400..500).contains(&status)) {
        return Err(NotationError::new("a refusal has a status from 400 to 499").within("answer"));
    }
    let mut bytes = own_event(CALL_TAG, entity).bytes;
    for (name, shape) in names[1..].iter().zip([Step::SHAPE, shapes.answer]) {
        let mut writer = Writer::stored(u16::MAX, |piece: &[u8]| bytes.extend_from_slice(piece));
        encode(shape, &json[*name], &mut writer).map_err(|error| error.within(name))?;
    }
    CallEvent::parse(kinds, &bytes).ok_or_else(|| {
        NotationError::new("the step `answer` needs the member `answer`, and `retry` has none")
    })?;
    Ok(bytes)
}

/// With the call itself, those are the entities of one event.
pub(super) const KEPT_IDS_MAX: usize = EVENT_ENTITIES_MAX - 1;
