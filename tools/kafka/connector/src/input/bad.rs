//! Copies bad records to `bad_records` (K13), cut to what that topic accepts (K28).

use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _};

use crate::brokers::{self, Producer};
use crate::native::Fetched;
use crate::topics::{Admin, BATCH_BYTES_MAX};
use crate::{Bridge, Failure};

pub(super) struct BadRecords<'a> {
    bridge: &'a Bridge,
    /// Made at the first bad record, with the size of its batches.
    producer: Option<(Producer, usize)>,
    /// Halved whenever the topic refuses a batch, for a user who may not see its settings.
    bytes_max: usize,
}

impl<'a> BadRecords<'a> {
    pub(super) fn new(bridge: &'a Bridge) -> BadRecords<'a> {
        BadRecords { bridge, producer: None, bytes_max: BATCH_BYTES_MAX }
    }

    /// Returns when the brokers have the copies of these records, each with its reason.
    pub(super) fn copy(&mut self, from: &str, records: &[(&Fetched, &str)]) -> Result<(), Failure> {
        if records.is_empty() {
            return Ok(());
        }
        let Bridge { config, brokers, .. } = self.bridge;
        let to = config.bad_records.as_deref().unwrap_or_default();
        let (producer, bytes) = match self.producer.take() {
            Some(made) => made,
            None => {
                let bytes = Admin::new(brokers)?.batch_bytes(to, self.bytes_max);
                (brokers.producer(None, bytes)?, bytes)
            }
        };
        let sent = records.iter().try_for_each(|(record, reason)| {
            brokers::send(&producer, copy_of(record, [from, to, reason], bytes))
        });
        let sent = sent.and_then(|()| brokers::deliver(&producer));
        if sent.is_ok() {
            self.producer = Some((producer, bytes));
        } else if producer.context().was_too_large() && bytes > 2 * OWN_BYTES {
            self.bytes_max = bytes / 2;
            return self.copy(from, records);
        }
        sent
    }

    /// Lets the producer renew its token.
    pub(super) fn tend(&self) {
        self.producer.iter().for_each(|(producer, _)| producer.poll(std::time::Duration::ZERO));
    }
}

/// Headers that fit come whole and first, since they say what the record was. Key and value share the rest.
fn copy_of<'a>(
    record: &'a Fetched,
    [from, to, reason]: [&'a str; 3],
    bytes_max: usize,
) -> BaseRecord<'a, [u8], [u8]> {
    let mut left = bytes_max.saturating_sub(OWN_BYTES + reason.len());
    let mut headers = OwnedHeaders::new();
    for (name, value) in record.headers() {
        let bytes = name.len() + value.map_or(0, <[u8]>::len) + 10;
        if bytes <= left / 2 {
            (headers, left) = (headers.insert(Header { key: &name, value }), left - bytes);
        }
    }
    let key = record.key().map(|key| &key[..key.len().min(COPIED_BYTES).min(left / 2)]);
    left -= key.map_or(0, <[u8]>::len);
    let payload = record.value().map(|value| &value[..value.len().min(COPIED_BYTES).min(left)]);
    let (partition, offset) = (record.partition().to_string(), record.offset().to_string());
    let whole = record
        .value()
        .filter(|value| payload.map(<[u8]>::len) < Some(value.len()))
        .map(|value| value.len().to_string());
    let said = [("topic", from), ("partition", &partition), ("offset", &offset), ("reason", reason)];
    let said = said.into_iter().chain(whole.as_deref().map(|bytes| ("cut-from", bytes)));
    let headers = said.fold(headers, |all, (key, value)| all.insert(Header { key, value: Some(value) }));
    BaseRecord { key, payload, ..BaseRecord::to(to).headers(headers) }
}

/// Of a bad record's key, and of its value. The whole may be too large for any topic.
const COPIED_BYTES: usize = 256 << 10;
/// The most that a copy's framing and own headers take, without the reason.
const OWN_BYTES: usize = 512;
