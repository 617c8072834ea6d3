//! A typed domain's [`Notation`]. Every version reads and writes the JSON of all versions.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_domain::notation::{Members, Schema, text_from_json};
use assize_domain::{EntityId, Mention, Notation, NotationError, Payload, Verdict, text_id};
use serde_json::{Value, json};

use crate::data::{Reader, Writer};
use crate::entity::{Kind, split_state};
use crate::envelope::{ANSWER, INSPECT, LAYOUT, PAGE, TIMER, Wrapped, inspected, own_event};
use crate::json::{decode_whole, encode, id_to_json};
use crate::{Data, Logic, Typed, id, key, schema};

impl<L: Logic> Notation for Typed<L> {
    fn event_from_json(&self, json: &Value) -> Result<Payload, NotationError> {
        let entity = |json: &Value| self.entity_from_text(text_from_json(json)?);
        let only =
            json.as_object().filter(|members| members.len() == 1).and_then(|members| members.iter().next());
        let mut payload = Payload { version: LAYOUT, bytes: Vec::new() };
        let event: &Value = match only {
            Some((name, json)) if name == "inspect" => {
                let entity =
                    Members::of(json, &["entity"]).and_then(|members| members.read("entity", entity));
                return Ok(own_event(INSPECT, entity.map_err(|error| error.within(name))?));
            }
            Some((name, json)) if name == "timer" => {
                let entity = Members::of(json, &["entity", "event"])
                    .and_then(|members| members.read("entity", entity));
                payload = own_event(TIMER, entity.map_err(|error| error.within(name))?);
                &json["event"]
            }
            _ => json,
        };
        encode(
            L::SHAPE,
            event,
            &mut Writer::event(u16::MAX, |piece| payload.bytes.extend_from_slice(piece)),
        )?;
        Ok(payload)
    }

    fn event_to_json(&self, version: u16, payload: &[u8]) -> Option<Value> {
        match Some(Wrapped::of(payload)).filter(|_| version == LAYOUT)? {
            Wrapped::Inspect(entity) => Some(json!({"inspect": {"entity": self.name(entity, "")}})),
            Wrapped::Event(timer, bytes) => {
                let event: Value = decode_whole(L::SHAPE, Reader::event(bytes, u16::MAX, |_, _: &[u8]| {}))?;
                let Some(entity) = timer else { return Some(event) };
                Some(json!({"timer": {"entity": self.name(entity, ""), "event": event}}))
            }
        }
    }

    fn entity_from_text(&self, text: &str) -> Result<EntityId, NotationError> {
        self.parse(text).map(|(entity, _)| entity)
    }

    fn entity_to_text(&self, entity: EntityId) -> String {
        let name: String = self.name(entity, "");
        let stands_in_a_path =
            |byte: u8| byte.is_ascii_alphanumeric() || b"-._~!$&'()*+,;=:@".contains(&byte);
        match self.kind(entity) {
            _ if name.bytes().all(stands_in_a_path) => name,
            Some(kind) if kind.name.is_ascii() => format!("{}:{}", kind.name, id::to_raw(entity)),
            _ => id::to_raw(entity),
        }
    }

    fn name_in(&self, entity: EntityId, mention: Mention<'_>) -> Option<String> {
        if let Some(kind @ Kind { key: Some(shape), .. }) = self.kind(entity).filter(|_| id::is_long(entity))
        {
            let text: String = match mention {
                Mention::Text(text) => {
                    let key =
                        key::from_json(kind, shape, &text.strip_prefix(kind.name)?.strip_prefix(':')?.into())
                            .ok()?;
                    key::to_text(kind, &mut Reader::stored(&key))
                        .filter(|_| key::name(kind, &key) == entity)?
                }
                Mention::Response(response) => key::text_of(kind, entity, self.inspected(response)??)?,
                _ => return None,
            };
            return Some(format!("{}:{text}", kind.name));
        }
        let text: &str = match mention {
            _ if !id::is_long(entity) => return Some(self.name(entity, "")),
            // Not from a state: a removal has none, and a reader of changes needs one name for both.
            Mention::Text(text) => self.parse(text).ok()?.1,
            Mention::Response(response) => text_id::split(self.inspected(response)??)?.0,
            _ => return None,
        };
        id::is_hash_of(self.kinds.iter().find(|kind| kind.has(entity))?, entity, text)
            .then(|| self.name(entity, text))
    }

    fn state_to_json(&self, entity: EntityId, state: &[u8]) -> Option<Value> {
        let kind: &Kind = self.kind(entity)?;
        let mut json: Value =
            decode_whole((kind.stored)().shape, Reader::state(kind, split_state(entity, state)?.1))?;
        json["id"] = match kind.key {
            Some(_) => key::text_of(kind, entity, state)?.into(),
            None if id::is_long(entity) => text_id::split(state)?.0.into(),
            None => id_to_json(kind, entity, ""),
        };
        Some(json)
    }

    fn response_to_json(&self, _: Verdict, _: Option<(u16, &[u8])>, response: &[u8]) -> Option<Value> {
        match response {
            [] | [PAGE, ..] => Some(Value::Null),
            [ANSWER, answer @ ..] => decode_whole(L::Response::SHAPE, Reader::stored(answer)),
            _ => match inspected(response)? {
                Some((entity, state)) => Some(json!({"state": self.state_to_json(entity, state)?})),
                None => Some(json!({"state": null})),
            },
        }
    }

    fn tells_effect(&self, response: &[u8]) -> bool {
        Self::decode(response).is_some_and(|response| L::tells_effect(&response))
    }

    fn owner(&self, entity: EntityId, state: &[u8]) -> Option<EntityId> {
        ((self.kind(entity)?.stored)().owner)(entity, state)
    }

    fn kind_of(&self, entity: EntityId) -> Option<&'static str> {
        self.kind(entity).map(|kind| kind.name)
    }

    fn event_kind(&self, first: u8) -> Option<&'static str> {
        match L::SHAPE {
            _ if first == INSPECT => Some("inspect"),
            crate::shape::Shape::Enum(variants) => {
                variants.get(usize::from(first)).map(|variant| variant.name)
            }
            _ => None,
        }
    }

    fn schema(&self) -> Option<Schema> {
        Some(schema::schema::<L>(self.version))
    }

    fn inspection(&self, entity: EntityId) -> Option<Payload> {
        Some(own_event(INSPECT, entity))
    }

    fn inspected<'a>(&self, response: &'a [u8]) -> Option<Option<&'a [u8]>> {
        inspected(response).map(|found| found.map(|(_, state)| state))
    }
}

impl<L: Logic> Typed<L> {
    fn kind(&self, entity: EntityId) -> Option<&Kind> {
        self.kinds.iter().find(|kind| kind.has(entity))
    }

    /// `KIND:ID`. `text` is that of a long id, or empty.
    fn name(&self, entity: EntityId, text: &str) -> String {
        let named =
            self.kind(entity).map(|kind| format!("{}:{}", kind.name, id::to_text(kind, entity, text)));
        named.unwrap_or_else(|| id::to_raw(entity))
    }

    fn parse<'a>(&self, name: &'a str) -> Result<(EntityId, &'a str), NotationError> {
        let (prefix, text) = name.split_once(':').unwrap_or(("", name));
        if let Some(kind) = self.kinds.iter().find(|kind| kind.name == prefix) {
            return id::from_text(kind, text);
        }
        id::from_raw(name).map(|entity| (entity, "")).ok_or_else(|| {
            let forms: Vec<String> = self.kinds.iter().map(|kind| format!("{}:ID", kind.name)).collect();
            NotationError::new(format!(
                "this names no entity of {}; expected {}",
                L::NAME,
                forms.join(" or ")
            ))
        })
    }
}
