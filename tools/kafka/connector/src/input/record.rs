//! From a record's value to an event, or to the reason why it is none.

use assize_domain::notation::{DomainName, ExactJson};
use assize_domain::{Domain, DomainId, DomainRegistry, Entities, Event, Payload, StreamTime};
use assize_setup::config::KafkaInput;
use assize_tools::events::EVENT_MEMBERS;
use assize_wire::EventKey;
use assize_wire::event::encode_event;
use assize_wire::source::{NAME_BYTES_MAX, fingerprint};
use base64::Engine as _;
use serde::Deserialize;
use serde_json::Value;

/// How the records of one topic are read.
pub(crate) struct Reading<'a> {
    pub(crate) domain: DomainId,
    domains: &'a DomainRegistry,
    /// The layout version of binary records; none for JSON.
    binary: Option<u16>,
}

/// The ordered source of a partition. A long topic name is cut, and ends with its hash.
pub(crate) fn source_name(topic: &str, partition: i32) -> String {
    match topic.get(..NAME_BYTES_MAX - 36).filter(|_| topic.len() > NAME_BYTES_MAX - 20) {
        Some(begin) => format!("kafka:{begin}{:016x}/{partition}", fingerprint(topic.as_bytes())),
        None => format!("kafka:{topic}/{partition}"),
    }
}

impl<'a> Reading<'a> {
    /// Refuses a configuration under which every record would be bad.
    pub(crate) fn of(input: &KafkaInput, domains: &'a DomainRegistry) -> Result<Reading<'a>, String> {
        let KafkaInput { topic, domain: name, version, .. } = input;
        let domain = DomainName::Name(name.clone())
            .find(domains)
            .map_err(|error| format!("topic {topic}: {error}"))?;
        let reading = Reading { domain, domains, binary: *version };
        match version {
            Some(version) => reading.logic_for(*version).map(|_| reading),
            None => domains
                .notation(domain)
                .map(|_| reading)
                .ok_or(format!("{name} has no JSON form: set format = \"binary\"")),
        }
    }

    pub(crate) fn event(&self, value: &[u8]) -> Result<Payload, String> {
        let payload = match self.binary {
            Some(version) => Payload { version, bytes: value.to_vec() },
            None => self.of_json(value)?,
        };
        let mut bytes = Vec::new();
        let encoded = encode_event(
            &mut bytes,
            EventKey(0),
            StreamTime(0),
            self.domain,
            payload.version,
            &payload.bytes,
        );
        let (event, _) = encoded.and_then(|()| Event::parse(&bytes)).map_err(|error| error.to_string())?;
        let (logic, mut entities) = (self.logic_for(payload.version)?, Entities::new());
        logic
            .entities(&event, &mut entities)
            .map_err(|invalid| logic.reason(invalid.reason).unwrap_or("its domain cannot read it"))?;
        entities
            .is_valid()
            .then_some(payload)
            .ok_or_else(|| "it names no entity, one twice, or more than 16".to_owned())
    }

    /// The event alone, or a line as `assizectl submit` reads it.
    fn of_json(&self, value: &[u8]) -> Result<Payload, String> {
        let text = match value {
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [b'{', 0, ..] | [0, b'{', ..] => {
                return Err("it is UTF-16: write UTF-8".to_owned());
            }
            [0, ..] => return Err("it begins like a schema registry's record: write plain JSON".to_owned()),
            [0xef, 0xbb, 0xbf, text @ ..] | text => text,
        };
        let ExactJson(json) =
            serde_json::from_slice(text).map_err(|error| format!("it is no valid JSON: {error}"))?;
        let line = json.as_object().filter(|line| line.contains_key("event") || line.contains_key("payload"));
        if let Some(line) = line {
            if let Some(unknown) = line.keys().find(|member| !EVENT_MEMBERS.contains(&member.as_str())) {
                return Err(format!("it has the unknown member {unknown:?}"));
            }
            let named =
                line.get("domain").map(|name| DomainName::deserialize(name).ok()?.find(self.domains).ok());
            if named.is_some_and(|named| named != Some(self.domain)) {
                return Err("it names another domain than its topic has".to_owned());
            }
            if line.contains_key("payload") {
                return in_base64(&json)
                    .ok_or_else(|| "give `event`, or `version` and `payload` in base64".to_owned());
            }
        }
        // The oldest notation: every later logic reads its bytes, and they stay the same across upgrades (K11).
        let notation = self.versions().find_map(Domain::notation).ok_or("its domain has no JSON form")?;
        notation.event_from_json(line.map_or(&json, |_| &json["event"])).map_err(|error| error.to_string())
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

fn in_base64(line: &Value) -> Option<Payload> {
    let bytes = base64::engine::general_purpose::STANDARD.decode(line["payload"].as_str()?).ok()?;
    line["event"].is_null().then_some(Payload { version: line["version"].as_u64()?.try_into().ok()?, bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVENT: &str = r#"{"adjust": {"item": "item:1:1", "delta": 5, "reason": 0}}"#;

    fn read(binary: Option<u16>, value: impl AsRef<[u8]>) -> Result<Payload, String> {
        Reading { domain: DomainId(1), domains: &assize_client::bundled_domains(), binary }
            .event(value.as_ref())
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
