//! From a record's value to an event, or to the reason why it is none.

use assize_domain::notation::DomainName;
use assize_domain::{Domain, DomainId, DomainRegistry, Entities, EntityId, Event, Payload, StreamTime};
use assize_setup::config::{KafkaInput, KeyPlace};
use assize_tools::events::EVENT_MEMBERS;
use assize_wire::event::encode_event;
use assize_wire::source::{NAME_BYTES_MAX, fingerprint};
use assize_wire::{EventKey, Hash};
use base64::Engine as _;
use serde::Deserialize;
use serde_json::Value;

use super::envelope;
use crate::native::Fetched;

/// How the records of one topic are read.
pub(crate) struct Reading<'a> {
    input: &'a KafkaInput,
    pub(crate) domain: DomainId,
    domains: &'a DomainRegistry,
    /// Kept between records, to spare allocations.
    scratch: (Vec<u8>, Entities),
}

/// What a good record says.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Said {
    pub(crate) payload: Payload,
    pub(crate) entities: Vec<EntityId>,
    pub(crate) key: Option<EventKey>,
    /// Only beside a key.
    pub(crate) deadline_ns: Option<u64>,
}

/// The ordered source of a partition. A long topic name is cut, and ends with its hash.
pub(crate) fn source_name(topic: &str, partition: i32) -> String {
    match topic.get(..NAME_BYTES_MAX - 36).filter(|_| topic.len() > NAME_BYTES_MAX - 20) {
        Some(begin) => format!("kafka:{begin}{:016x}/{partition}", fingerprint(topic.as_bytes())),
        None => format!("kafka:{topic}/{partition}"),
    }
}

/// The topic and the partition that a source reads. `Err` if the name may be cut.
pub(crate) fn partition_named(name: &str) -> Option<Result<(&str, u32), &str>> {
    let (topic, partition) = name.strip_prefix("kafka:")?.rsplit_once('/')?;
    let is_name = topic.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    let partition = partition.parse().ok().filter(|_| is_name)?;
    Some(if topic.len() < NAME_BYTES_MAX - 20 { Ok((topic, partition)) } else { Err(topic) })
}

impl<'a> Reading<'a> {
    /// Refuses a configuration under which every record would be bad.
    pub(crate) fn of(input: &'a KafkaInput, domains: &'a DomainRegistry) -> Result<Reading<'a>, String> {
        let KafkaInput { topic, domain: name, version, .. } = input;
        let domain = DomainName::Name(name.clone())
            .find(domains)
            .map_err(|error| format!("topic {topic}: {error}"))?;
        let reading = Reading { input, domain, domains, scratch: (Vec::new(), Entities::new()) };
        match version {
            Some(version) => reading.logic_for(*version).map(|_| reading),
            None => domains
                .notation(domain)
                .map(|_| reading)
                .ok_or(format!("{name} has no JSON form: set format = \"binary\"")),
        }
    }

    /// None for a tombstone.
    pub(crate) fn record(&mut self, record: &Fetched) -> Option<Result<Said, String>> {
        let key = match &self.input.key {
            Some(KeyPlace::Record) => record.key(),
            Some(KeyPlace::Header(name)) => record.header(name),
            Some(KeyPlace::Member) | None => None,
        };
        Some(self.event(record.value()?, key))
    }

    fn event(&mut self, value: &[u8], key: Option<&[u8]>) -> Result<Said, String> {
        let (payload, line) = match self.input.version {
            Some(version) => (Payload { version, bytes: value.to_vec() }, Value::Null),
            None => self.of_json(value)?,
        };
        let key = match (&self.input.key, &line["key"]) {
            (Some(KeyPlace::Member), Value::String(text)) => Some(text.as_bytes()),
            (Some(KeyPlace::Member), other) if !other.is_null() => {
                return Err("its key is no text".to_owned());
            }
            _ => key,
        };
        let key = key.map(key_of).transpose()?;
        let deadline = Some(&line["deadline_ns"]).filter(|deadline| key.is_some() && !deadline.is_null());
        let deadline_ns = deadline
            .map(|deadline| deadline.as_u64().ok_or("its deadline_ns is no whole number"))
            .transpose()?;
        Ok(Said { entities: self.entities(&payload)?, payload, key, deadline_ns })
    }

    fn entities(&mut self, payload: &Payload) -> Result<Vec<EntityId>, String> {
        let logic = self.logic_for(payload.version);
        let (bytes, entities) = &mut self.scratch;
        bytes.clear();
        entities.clear();
        let encoded =
            encode_event(bytes, EventKey(0), StreamTime(0), self.domain, payload.version, &payload.bytes);
        let (event, _) = encoded.and_then(|()| Event::parse(bytes)).map_err(|error| error.to_string())?;
        let logic = logic?;
        logic
            .entities(&event, entities)
            .map_err(|invalid| logic.reason(invalid.reason).unwrap_or("its domain cannot read it"))?;
        entities
            .is_valid_for(logic)
            .then(|| entities.as_slice().to_vec())
            .ok_or_else(|| format!("it names no entity, one twice, or more than {}", logic.entities_max()))
    }

    /// The event alone, or a line as `assizectl submit` reads it. That line is returned, too.
    fn of_json(&self, value: &[u8]) -> Result<(Payload, Value), String> {
        let json = envelope::unwrap(value, &self.input.envelopes)?;
        let read = |event: &Value| match self.domains.event_from_json(self.domain, event) {
            Some(read) => read.map_err(|error| error.to_string()),
            None => Err("its domain has no JSON form".to_owned()),
        };
        let Some(line) =
            json.as_object().filter(|line| line.contains_key("event") || line.contains_key("payload"))
        else {
            return Ok((read(&json)?, Value::Null));
        };
        if let Some(unknown) = line.keys().find(|member| !EVENT_MEMBERS.contains(&member.as_str())) {
            return Err(format!("it has the unknown member {unknown:?}"));
        }
        let named =
            line.get("domain").map(|name| DomainName::deserialize(name).ok()?.find(self.domains).ok());
        if named.is_some_and(|named| named != Some(self.domain)) {
            return Err("it names another domain than its topic has".to_owned());
        }
        let payload = match line.contains_key("payload") {
            true => in_base64(&json).ok_or("give `event`, or `version` and `payload` in base64")?,
            false => read(&json["event"])?,
        };
        Ok((payload, json))
    }

    fn versions(&self) -> impl Iterator<Item = &'a dyn Domain> + use<'a> {
        let domain = self.domain;
        self.domains.iter().filter(move |logic| logic.id() == domain)
    }

    fn logic_for(&self, version: u16) -> Result<&'a dyn Domain, String> {
        self.versions()
            .filter(|logic| logic.reads(version))
            .last()
            .ok_or_else(|| format!("the domain has no layout version {version}"))
    }
}

/// For a text this is [`EventKey::of_text`], so that `submit` and HTTP mean the same key.
fn key_of(bytes: &[u8]) -> Result<EventKey, &'static str> {
    match bytes {
        [] => Err("its key is empty"),
        bytes => Ok(EventKey(u128::from_le_bytes(Hash::of(bytes).0.as_chunks().0[0]))),
    }
}

fn in_base64(line: &Value) -> Option<Payload> {
    let bytes = base64::engine::general_purpose::STANDARD.decode(line["payload"].as_str()?).ok()?;
    line["event"].is_null().then_some(Payload { version: line["version"].as_u64()?.try_into().ok()?, bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVENT: &str = r#"{"adjust": {"item": "item:1:1", "delta": 5, "reason": 0}}"#;

    fn said(settings: &str, value: impl AsRef<[u8]>, key: Option<&str>) -> Result<Said, String> {
        let input =
            serde_json::from_str(&format!(r#"{{"topic": "t", "domain": "inventory"{settings}}}"#)).unwrap();
        Reading::of(&input, &assize_client::bundled_domains())?.event(value.as_ref(), key.map(str::as_bytes))
    }

    fn read(binary: Option<u16>, value: impl AsRef<[u8]>) -> Result<Payload, String> {
        let settings = binary.map(|version| format!(r#", "version": {version}"#)).unwrap_or_default();
        said(&settings, value, None).map(|said| said.payload)
    }

    #[test]
    fn an_envelope_is_read_with_its_setting_and_named_without() {
        let (text, base64) = (Value::from(EVENT), base64::engine::general_purpose::STANDARD.encode(EVENT));
        for (name, value) in [
            ("schema-registry", format!("\0\0\0\0\x07{EVENT}")),
            ("connect", format!(r#"{{"schema": null, "payload": {EVENT}}}"#)),
            ("connect", format!(r#"{{"schema": {{"type": "string"}}, "payload": {text}}}"#)),
            ("cloudevents", format!(r#"{{"specversion": "1.0", "id": "1", "data": {EVENT}}}"#)),
            ("cloudevents", format!(r#"{{"specversion": "1.0", "id": "1", "data_base64": "{base64}"}}"#)),
        ] {
            let with = said(&format!(r#", "envelopes": ["{name}"]"#), &value, None);
            assert_eq!(with.unwrap().payload, read(None, EVENT).unwrap(), "{value}");
            assert!(read(None, &value).unwrap_err().contains(&format!("add \"{name}\"")), "{value}");
        }
        assert!(read(None, "\0\0\0\0\x07\x02avro").unwrap_err().contains("Avro"));
    }

    #[test]
    fn k26_a_key_is_that_of_submit_and_counts_only_with_its_setting() {
        let line = format!(r#"{{"key": "order-1", "deadline_ns": 7, "event": {EVENT}}}"#);
        let keyed =
            |settings, value: &str, key| said(settings, value, key).map(|said| (said.key, said.deadline_ns));
        let (member, key) = (r#", "key": "member""#, Some(EventKey::of_text("order-1")));
        assert_eq!(keyed("", &line, None), Ok((None, None)));
        assert_eq!(keyed(member, &line, None), Ok((key, Some(7))));
        assert_eq!(keyed(member, EVENT, None), Ok((None, None)));
        assert_eq!(keyed(r#", "key": "record""#, EVENT, Some("order-1")), Ok((key, None)));
        for wrong in ["1", "\"\""] {
            assert!(
                keyed(member, &line.replace("\"order-1\"", wrong), None).unwrap_err().contains("its key is")
            );
        }
    }

    #[test]
    fn each_way_to_write_an_event_gives_the_same_bytes() {
        let event = read(None, EVENT).unwrap();
        let base64 = base64::engine::general_purpose::STANDARD.encode(&event.bytes);
        for value in [
            format!("\u{feff}{EVENT}\r\n"),
            EVENT.replace('5', "5.0"),
            format!(r#"{{"key": "a", "domain": "inventory", "event": {EVENT}}}"#),
            format!(r#"{{"domain": 1, "version": 1, "payload": "{base64}"}}"#),
        ] {
            assert_eq!(read(None, &value).as_ref(), Ok(&event), "{value}");
        }
        assert_eq!(read(Some(1), &event.bytes).as_ref(), Ok(&event));
    }

    #[test]
    fn k13_a_bad_record_has_its_reason() {
        for (binary, value, reason) in [
            (None, String::new(), "no valid JSON"),
            (None, format!("\0\0\0\0\x07{EVENT}"), "schema registry"),
            (None, EVENT.replace("reason", "delta"), "twice"),
            (None, format!(r#"{{"domain": "telemetry", "event": {EVENT}}}"#), "another domain"),
            (Some(1), "x".to_owned(), "length"),
            (Some(1), "x".repeat(5000), "over the limit"),
        ] {
            let said = read(binary, value).unwrap_err();
            assert!(said.contains(reason), "{said}");
        }
    }

    #[test]
    fn every_topic_has_a_source_of_its_own() {
        let names = (1..250).map(|length| source_name(&"t".repeat(length), i32::MAX));
        let fitting: std::collections::BTreeSet<String> =
            names.filter(|name| name.len() <= NAME_BYTES_MAX).collect();
        assert_eq!(fitting.len(), 249);
    }
}
