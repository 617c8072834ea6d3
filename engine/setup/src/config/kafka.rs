//! `[kafka]`: what `assize-kafka` reads and writes. The engine only looks whether there is an `out`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use assize_wire::annex::Detail;
use serde::{Deserialize, Serialize};

use super::{Address, Config, ConfigError, ConfigFile};

/// `[kafka]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Kafka {
    /// Some brokers, to find the others by.
    pub brokers: Vec<Address>,
    /// The consumer group; by default `assize-` and the cluster's id.
    pub group: Option<String>,
    /// Who `assize-kafka` is to a cluster with TLS.
    pub identity: Option<String>,
    /// TLS to the brokers.
    pub tls: Option<KafkaTls>,
    /// A login at the brokers.
    pub sasl: Option<KafkaSasl>,
    /// The topic for records that are no events.
    pub bad_records: Option<String>,
    /// So many bad records in a row stop a partition; by default 100.
    pub bad_in_a_row_max: Option<u32>,
    /// Further settings of librdkafka.
    #[serde(default)]
    pub library: BTreeMap<String, LibrarySetting>,
    /// The topics that events come from.
    #[serde(default, rename = "in")]
    pub inputs: Vec<KafkaInput>,
    /// The topics that outcomes go to.
    pub out: Option<KafkaOutput>,
}

/// A value in `[kafka.library]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(untagged, expecting = "a text, a whole number, true or false; put a name with dots in quotes")]
pub enum LibrarySetting {
    /// A text.
    Text(String),
    /// A number.
    Number(i64),
    /// A switch.
    Switch(bool),
}

impl fmt::Display for LibrarySetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LibrarySetting::Text(text) => text.fmt(f),
            LibrarySetting::Number(number) => number.fmt(f),
            LibrarySetting::Switch(switch) => switch.fmt(f),
        }
    }
}

/// `kafka.tls`: files in PEM.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct KafkaTls {
    /// The brokers' authority; by default those of the system.
    pub ca_file: Option<PathBuf>,
    /// A client certificate, if the brokers ask for one.
    pub certificate_file: Option<PathBuf>,
    /// Its key.
    pub key_file: Option<PathBuf>,
}

/// `kafka.sasl`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct KafkaSasl {
    /// `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512` or `OAUTHBEARER`.
    pub mechanism: String,
    /// The user's name.
    pub user: String,
    /// A file with the password, or with the token.
    pub password_file: PathBuf,
}

/// `[[kafka.in]]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct KafkaInput {
    /// Its name.
    pub topic: String,
    /// The domain of its events.
    pub domain: String,
    /// How they are written.
    #[serde(default)]
    pub format: RecordFormat,
    /// The layout version of binary events.
    pub version: Option<u16>,
    /// What an event in JSON may be wrapped in.
    #[serde(default)]
    pub envelopes: Vec<Envelope>,
    /// Where a record has its idempotency key. Without this, only the offset identifies an event.
    pub key: Option<KeyPlace>,
}

/// What other programs wrap a record's value in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Envelope {
    /// A zero and the four bytes of a schema's id come first.
    SchemaRegistry,
    /// Kafka Connect's `schema` and `payload`.
    Connect,
    /// A CloudEvent in structured mode.
    Cloudevents,
}

/// Where a record has its idempotency key.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub enum KeyPlace {
    /// The member `key` of its value.
    Member,
    /// The record's own key.
    Record,
    /// The header of this name.
    Header(String),
}

impl TryFrom<String> for KeyPlace {
    type Error = String;

    fn try_from(text: String) -> Result<KeyPlace, String> {
        match (text.as_str(), text.strip_prefix("header:")) {
            ("member", _) => Ok(KeyPlace::Member),
            ("record", _) => Ok(KeyPlace::Record),
            (_, Some(name)) if !name.is_empty() => Ok(KeyPlace::Header(name.to_owned())),
            _ => Err(format!(
                "{text:?} is no place of a key; accepted is \"member\", \"record\" or \"header:NAME\""
            )),
        }
    }
}

impl From<KeyPlace> for String {
    fn from(place: KeyPlace) -> String {
        match place {
            KeyPlace::Member => "member".to_owned(),
            KeyPlace::Record => "record".to_owned(),
            KeyPlace::Header(name) => format!("header:{name}"),
        }
    }
}

/// How a record holds an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum RecordFormat {
    /// In the domain's JSON form.
    #[default]
    Json,
    /// In the domain's own bytes.
    Binary,
}

/// `[kafka.out]`. `{domain}` in the first two gives each domain its own topic.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct KafkaOutput {
    /// One record for each decided event.
    pub outcomes: String,
    /// One record for each changed entity.
    pub states: Option<String>,
    /// How far both are written.
    pub positions: String,
    /// What a record of `outcomes` holds.
    #[serde(default)]
    pub form: OutcomeForm,
}

/// What a record of `outcomes` holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum OutcomeForm {
    /// The whole line of `/v1/outcomes`.
    #[default]
    Full,
    /// Each fact once.
    Compact,
}

impl Config {
    /// What the outcome stream must hold for `[outcomes]` and `[kafka.out]`.
    #[must_use]
    pub fn detail(&self) -> Detail {
        match self.kafka.as_ref().and_then(|kafka| kafka.out.as_ref()) {
            _ if self.outcomes.changes => Detail::States,
            None => Detail::None,
            Some(KafkaOutput { states: None, .. }) => Detail::Entity,
            Some(_) => Detail::States,
        }
    }
}

impl ConfigFile {
    /// The rules of `[kafka]`.
    ///
    /// # Errors
    /// The first that is broken.
    pub fn check_kafka(&self) -> Result<(), ConfigError> {
        let Some(kafka) = &self.config.kafka else { return Ok(()) };
        let refuse = |key: &str, found: &str, accepted: &str| {
            Err(self.source.refuse(key, found.into(), accepted.into()))
        };
        if self.config.listen.http.as_ref().is_none_or(|http| http.port == 0) {
            return refuse(
                "listen.http",
                "no fixed port",
                "\"host:port\": assize-kafka finds the cluster there",
            );
        }
        if kafka.brokers.is_empty() {
            return refuse("kafka.brokers", "none", "at least one \"host:port\"");
        }
        if kafka.inputs.is_empty() && kafka.out.is_none() {
            return refuse("kafka", "nothing to do", "a [[kafka.in]], a [kafka.out], or both");
        }
        if !kafka.inputs.is_empty() && kafka.bad_records.is_none() {
            return refuse("kafka.bad_records", "none", "the topic for records that are no events");
        }
        if let Some(sasl) = kafka.sasl.as_ref().filter(|sasl| !MECHANISMS.contains(&sasl.mechanism.as_str()))
        {
            return refuse("kafka.sasl.mechanism", &sasl.mechanism, &MECHANISMS.join(", "));
        }
        if kafka.bad_in_a_row_max == Some(0) {
            return refuse("kafka.bad_in_a_row_max", "0", "1 or more");
        }
        let mut topics = vec![("kafka.bad_records".to_owned(), kafka.bad_records.clone())];
        for (at, input) in kafka.inputs.iter().enumerate() {
            if input.version.is_some() != (input.format == RecordFormat::Binary) {
                return refuse(
                    &format!("kafka.in[{at}]"),
                    "a format and a version that do not fit",
                    "a version with \"binary\" only",
                );
            }
            let needs_json = !input.envelopes.is_empty() || input.key == Some(KeyPlace::Member);
            if needs_json && input.format == RecordFormat::Binary {
                let found = "binary records with envelopes, or with the key in a member";
                return refuse(&format!("kafka.in[{at}]"), found, "these with \"json\" only");
            }
            topics.push((format!("kafka.in[{at}].topic"), Some(input.topic.clone())));
        }
        if let Some(KafkaOutput { outcomes, states, positions, .. }) = &kafka.out {
            let filled = |topic: &String| topic.replace("{domain}", "domain");
            let named = [
                ("outcomes", Some(filled(outcomes))),
                ("states", states.as_ref().map(filled)),
                ("positions", Some(positions.clone())),
            ];
            topics.extend(named.map(|(key, topic)| (format!("kafka.out.{key}"), topic)));
        }
        for (at, (key, topic)) in topics.iter().enumerate() {
            let Some(name) = topic else { continue };
            let is_name = (1..250).contains(&name.len())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
            if !is_name || topics[..at].iter().any(|(_, other)| other == topic) {
                return refuse(
                    key,
                    name,
                    "a topic that is named only here, in letters, digits, '.', '_' and '-'",
                );
            }
        }
        Ok(())
    }
}

const MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];
