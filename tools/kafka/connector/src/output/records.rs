//! From a line of the outcome stream to records (K20, K21). The same line always gives the same records.

use assize_domain::SourceReason;
use assize_setup::config::{KafkaInput, KafkaOutput};
use assize_wire::EventKey;
use assize_wire::source::SourceId;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::record::source_name;

/// What the writer must know of an outcome. The rest of its line goes into the record as it is.
#[derive(Deserialize)]
pub(crate) struct Line {
    #[serde(skip)]
    text: String,
    pub(crate) position: String,
    pub(crate) slot: u64,
    shard: u64,
    index: u64,
    pub(crate) time_ns: u64,
    key: String,
    domain: Option<String>,
    status: String,
    reason: Option<u16>,
    number: Option<u64>,
    entity: Option<String>,
    changes: Option<Vec<Value>>,
}

/// A record's place in the order of writing: slot, shard, index, and which of the event's changes it is.
pub(crate) type Place = [u64; 4];

/// One record.
pub(crate) struct Record {
    pub(crate) topic: String,
    pub(crate) key: String,
    /// None is a tombstone.
    pub(crate) value: Option<String>,
    pub(crate) place: Place,
}

/// Which topics there are.
pub(crate) struct Output<'a> {
    topics: &'a KafkaOutput,
    /// Each input, with the source of its partition 0.
    inputs: Vec<(SourceId, &'a KafkaInput)>,
}

impl Line {
    pub(crate) fn parse(text: String) -> Option<Line> {
        let line = serde_json::from_str(&text).ok()?;
        Some(Line { text, ..line })
    }

    /// Whether it changed entities, and the replica has not kept how.
    pub(crate) fn lacks_states(&self) -> bool {
        self.status == "applied" && self.domain.is_some() && self.changes.is_none()
    }
}

impl<'a> Output<'a> {
    pub(crate) fn new(topics: &'a KafkaOutput, inputs: &'a [KafkaInput]) -> Output<'a> {
        Output {
            topics,
            inputs: inputs.iter().map(|input| (SourceId::of(&source_name(&input.topic, 0)), input)).collect(),
        }
    }

    /// The outcome's record, then its states. None for a duplicate, a refusal or a skip.
    pub(crate) fn records(&self, line: &Line) -> Vec<Record> {
        let source = self.source_of(line);
        let (domain, text) = match (&line.domain, line.status.as_str(), source) {
            (Some(domain), "applied" | "rejected" | "fault", _) => (domain, line.text.clone()),
            (None, "rejected", Some((input, ..))) if line.reason == Some(SourceReason::Bad.number()) => {
                (&input.domain, line.text.replacen(r#""status":"rejected""#, r#""status":"invalid""#, 1))
            }
            _ => return Vec::new(),
        };
        let value = match (source, text.trim_end().strip_suffix('}')) {
            // The name of a topic needs no escaping.
            (Some((KafkaInput { topic, .. }, partition, offset)), Some(open)) => {
                format!(
                    r#"{open},"source":{{"topic":"{topic}","partition":{partition},"offset":{offset}}}}}"#
                )
            }
            _ => text,
        };
        let record = |topic: &str, key: &str, value, change| Record {
            topic: topic.replace("{domain}", domain),
            key: key.to_owned(),
            value,
            place: [line.slot, line.shard, line.index, change],
        };
        let mut records =
            vec![record(&self.topics.outcomes, line.entity.as_ref().unwrap_or(&line.key), Some(value), 0)];
        let Some(states) = &self.topics.states else { return records };
        for (at, change) in (1..).zip(line.changes.iter().flatten()) {
            let (entity, bytes) = (change["entity"].as_str().unwrap_or_default(), &change["state_bytes"]);
            let value = (!bytes.is_null()).then(|| {
                json!({"position": line.position, "state": change["state"], "state_bytes": bytes}).to_string()
            });
            // Two domains may name entities alike, and compaction would keep one of them.
            let key =
                if states.contains("{domain}") { entity.to_owned() } else { format!("{domain}/{entity}") };
            records.push(record(states, &key, value, at));
        }
        records
    }

    /// The topic, partition and offset that the event came from.
    fn source_of(&self, line: &Line) -> Option<(&'a KafkaInput, u32, u64)> {
        let offset = line.number?.checked_sub(1)?;
        let (id, _) = SourceId::in_key(EventKey(u128::from_str_radix(&line.key, 16).ok()?));
        self.inputs
            .iter()
            .find_map(|(first, input)| Some((*input, id.0.wrapping_sub(first.0).try_into().ok()?, offset)))
    }
}

/// The partition that Kafka's Java clients choose for a key, so that joins work: Austin Appleby's MurmurHash2.
pub(crate) fn partition_of(key: &[u8], partitions: usize) -> usize {
    let mix = |word: u32| word.wrapping_mul(0x5bd1_e995);
    let (words, rest) = key.as_chunks::<4>();
    let words = words.iter().map(|word| mix(u32::from_le_bytes(*word)));
    let mut hash =
        words.fold(0x9747_b28c ^ key.len() as u32, |hash, word| mix(hash) ^ mix(word ^ word >> 24));
    if !rest.is_empty() {
        hash = mix(hash ^ rest.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte)));
    }
    hash = mix(hash ^ hash >> 13);
    ((hash ^ hash >> 15) & 0x7fff_ffff) as usize % partitions
}
