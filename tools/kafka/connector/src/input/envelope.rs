//! Takes an event in JSON out of what other programs wrap it in.

use assize_domain::notation::ExactJson;
use assize_setup::config::Envelope;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

/// What a record's value holds. An envelope that is not `accepted` is named, with the setting that reads it.
pub(super) fn unwrap(value: &[u8], accepted: &[Envelope]) -> Result<Value, String> {
    let need = |envelope: Envelope, what: &str, name: &str| match accepted.contains(&envelope) {
        true => Ok(()),
        false => Err(format!("it {what}: add \"{name}\" to `envelopes` of its [[kafka.in]]")),
    };
    let mut json = match value {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [b'{', 0, ..] | [0, b'{', ..] => {
            return Err("it is UTF-16: write UTF-8".to_owned());
        }
        [0, _, _, _, _, text @ ..] => {
            let json = parse(text)
                .map_err(|_| "it is a schema registry's record in Avro or Protobuf: write JSON")?;
            need(Envelope::SchemaRegistry, "begins like a schema registry's record", "schema-registry")?;
            json
        }
        text => parse(text)?,
    };
    if json.get("specversion").is_some() && json.get("id").is_some() {
        need(Envelope::Cloudevents, "is a CloudEvent", "cloudevents")?;
        json = match json["data_base64"].as_str() {
            Some(text) => parse(&STANDARD.decode(text).map_err(|_| "its data_base64 is not base64")?)?,
            None => content(json.get_mut("data").ok_or("it is a CloudEvent without data")?)?,
        };
    }
    if json.get("schema").is_some() && json.get("payload").is_some() {
        need(Envelope::Connect, "has Kafka Connect's schema and payload", "connect")?;
        json = content(&mut json["payload"])?;
    }
    Ok(json)
}

/// An outbox table often has its JSON in a column of text.
fn content(member: &mut Value) -> Result<Value, String> {
    match member.take() {
        Value::String(text) => parse(text.as_bytes()),
        json => Ok(json),
    }
}

fn parse(text: &[u8]) -> Result<Value, String> {
    let parsed = serde_json::from_slice(text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text));
    parsed.map(|ExactJson(json)| json).map_err(|error| format!("it is no valid JSON: {error}"))
}
