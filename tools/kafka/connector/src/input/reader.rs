//! The reader of one partition (K9 to K14). Offset `o` has number `o + 1`, so the number taken is the next offset.

use std::time::{Duration, Instant};

use assize_client::{Source, SourceError};
use assize_domain::{EngineReason, Payload, SourceReason};
use assize_setup::config::KafkaInput;
use assize_tools::shown::shortened;
use assize_wire::outcome::Status;
use assize_wire::source::fingerprint;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::message::{BorrowedMessage, Header, OwnedHeaders};
use rdkafka::producer::BaseRecord;
use rdkafka::{Message, Offset, TopicPartitionList};

use crate::brokers::{self, Consumer, PATIENCE, Producer};
use crate::record::{Reading, source_name};
use crate::task::Task;
use crate::{Bridge, Failure};

struct Reader<'a> {
    bridge: &'a Bridge,
    topic: &'a str,
    partition: i32,
    reading: Reading<'a>,
    task: &'a Task,
    /// For bad records; made at the first.
    producer: Option<Producer>,
    /// The number of an event that only the cluster knew to be over its limits.
    too_large: u64,
}

/// Reads until the task is over, or something fails.
pub(crate) fn read(bridge: &Bridge, input: &KafkaInput, partition: i32, task: &Task) -> Result<(), Failure> {
    let reading = Reading::of(input, &bridge.domains)?;
    let mut reader =
        Reader { bridge, topic: &input.topic, partition, reading, task, producer: None, too_large: 0 };
    let consumer = bridge.brokers.consumer(&bridge.group()?, &[])?;
    let origin = consumer.client().fetch_cluster_id(PATIENCE).ok_or(RDKafkaErrorCode::AllBrokersDown)?;
    let client = bridge.replicas.client()?;
    while task.goes_on() {
        let source =
            client.source_from(&source_name(&input.topic, partition), fingerprint(origin.as_bytes()));
        let mut source = source.map_err(|error| reader.explain(error))?;
        reader.seek(&consumer, &mut source)?;
        reader.follow(&consumer, &mut source)?;
    }
    Ok(())
}

/// The offset after the last record or marker that a consumer of one partition has handed out.
pub(crate) fn position(consumer: &Consumer) -> Result<Option<i64>, Failure> {
    Ok(consumer
        .position()?
        .elements()
        .first()
        .and_then(|of| of.offset().to_raw())
        .filter(|offset| *offset >= 0))
}

impl Reader<'_> {
    /// Goes to where the log has taken the partition. It never jumps (K12), except to a new topic's oldest record.
    fn seek(&self, consumer: &Consumer, source: &mut Source) -> Result<(), Failure> {
        let (low, high) = self.ends(consumer, source.numbered())?;
        let opened = source.sender().opened().unwrap_or_default();
        let taken = opened.taken;
        if taken > high {
            return Err(self.stuck(&format!(
                "the partition ends at offset {high}, and was read to {taken}: it has another history"
            )));
        }
        if (1..low).contains(&taken) {
            return Err(self.stuck(&format!("Kafka has deleted the offsets {taken} to {} unread", low - 1)));
        }
        let from = if opened.last > low { opened.last - 1 } else { taken.max(low) };
        let mut assigned = TopicPartitionList::new();
        assigned.add_partition_offset(self.topic, self.partition, Offset::Offset(from.cast_signed()))?;
        Ok(consumer.assign(&assigned)?)
    }

    /// The first offset and the last stable one. Notes the lag.
    fn ends(&self, consumer: &Consumer, taken: u64) -> Result<(u64, u64), Failure> {
        let (low, high) = consumer.fetch_watermarks(self.topic, self.partition, PATIENCE)?;
        self.task.figures().lag = high.cast_unsigned().saturating_sub(taken);
        Ok((low.cast_unsigned(), high.cast_unsigned()))
    }

    /// Sends one batch at a time, so it reads no faster than the cluster decides. Returns if it must open again.
    fn follow(&mut self, consumer: &Consumer, source: &mut Source) -> Result<(), Failure> {
        let (began, mut measured) = (Instant::now(), Instant::now());
        while self.task.goes_on() {
            let (mut records, mut bytes, mut bad, mut wait) = (0, 0, Vec::new(), Duration::from_millis(200));
            while records < BATCH_RECORDS
                && bytes < BATCH_BYTES
                && let Some(record) = brokers::next(consumer, wait)?
            {
                records += u64::from(record.offset().cast_unsigned() >= source.numbered());
                (bytes, wait) = (bytes + record.payload_len() + record.key_len(), Duration::ZERO);
                bad.extend(self.queue(&record, source)?);
            }
            if records == 0
                && let Some(next) = position(consumer)?
            {
                // K10: otherwise a last marker that Kafka deletes later would look like a lost record.
                source.sender().skip_through(next.cast_unsigned());
            }
            // K13: the copy is safe before the number is taken.
            self.producer.as_ref().map(brokers::deliver).transpose()?;
            let answers = match source.flush() {
                Err(SourceError::Refused { number, reason, .. })
                    if reason == EngineReason::BadEntities.number() =>
                {
                    self.too_large = number;
                    return Ok(());
                }
                flushed => flushed.map_err(|error| self.explain(error))?,
            };
            if let Some(last) = bad.last() {
                self.task.note_bad(bad.len() as u64, last.clone());
            }
            if measured.elapsed() >= MEASURED_EVERY {
                measured = Instant::now();
                self.ends(consumer, source.numbered())?;
            }
            let mut figures = self.task.figures();
            (figures.records, figures.reached) = (figures.records + records, Some(source.numbered()));
            figures.stopped &= answers.is_empty() && began.elapsed() < MEASURED_EVERY;
        }
        Ok(())
    }

    /// Queues a record, and the skip over the offsets before it. Says why if it is bad.
    fn queue(
        &mut self,
        record: &BorrowedMessage<'_>,
        source: &mut Source,
    ) -> Result<Option<String>, Failure> {
        let (sender, number) = (source.sender(), record.offset().cast_unsigned() + 1);
        let is_last = sender.opened().is_some_and(|opened| opened.last == number);
        if number <= sender.numbered() && !is_last {
            return Ok(None);
        }
        let event = match record.payload() {
            Some(_) if number == self.too_large => {
                Some(Err("it is larger than this cluster accepts".to_owned()))
            }
            value => value.map(|value| self.reading.event(value)),
        };
        sender.skip_through(number - 1);
        match event {
            Some(Ok(Payload { version, bytes })) => sender
                .push(number, self.reading.domain, version, &bytes)
                .map_err(|error| error.to_string())?,
            _ if is_last => return Err(self.stuck(OTHER_HISTORY)),
            None => sender.skip_through(number),
            Some(Err(reason)) => {
                let reason = shortened(&reason);
                self.copy(record, &reason)?;
                sender.push_bad();
                return Ok(Some(format!("offset {} is no event: {reason}", record.offset())));
            }
        }
        if is_last {
            // K11: alone, since the log would take what follows it in the same request.
            source.flush().map_err(|error| self.explain(error))?;
        }
        Ok(None)
    }

    fn copy(&mut self, record: &BorrowedMessage<'_>, reason: &str) -> Result<(), Failure> {
        let producer = self.producer.take().map_or_else(|| self.bridge.brokers.producer(None), Ok)?;
        let (partition, offset) = (self.partition.to_string(), record.offset().to_string());
        let said =
            [("topic", self.topic), ("partition", &partition), ("offset", &offset), ("reason", reason)];
        let headers = said
            .into_iter()
            .fold(OwnedHeaders::new(), |all, (key, value)| all.insert(Header { key, value: Some(value) }));
        let mut copy =
            BaseRecord::to(self.bridge.config.bad_records.as_deref().unwrap_or_default()).headers(headers);
        [copy.key, copy.payload] = [record.key(), record.payload()]
            .map(|of| of.map(|bytes| &bytes[..bytes.len().min(COPIED_BYTES)]));
        brokers::send(self.producer.insert(producer), copy)
    }

    fn explain(&self, error: SourceError) -> Failure {
        match error {
            SourceError::Refused { status: Status::Conflict, .. } => self.stuck(OTHER_HISTORY),
            SourceError::Refused { reason, .. } if reason == SourceReason::OtherOrigin.number() => {
                self.stuck("it was read from another Kafka cluster before")
            }
            SourceError::Refused { number: number @ 1.., reason, .. }
                if SourceReason::from_number(reason).is_none() =>
            {
                let words =
                    self.bridge.domains.reason(self.reading.domain, reason).unwrap_or("no reason is known");
                format!(
                    "offset {} waits for logic that the cluster does not have in force: {words}",
                    number - 1
                )
                .into()
            }
            other => other.into(),
        }
    }

    fn stuck(&self, why: &str) -> Failure {
        let Reader { topic, partition, .. } = self;
        format!("{why}. Decide with `assize kafka move --topic {topic} --partition {partition} --to start|end|OFFSET`").into()
    }
}

const OTHER_HISTORY: &str = "the last record that was read is another one now: the topic has another history";
const BATCH_RECORDS: u64 = 4000;
const BATCH_BYTES: usize = 4 << 20;
/// Of a bad record's key, and of its value. The whole may be too large for any topic.
const COPIED_BYTES: usize = 256 << 10;
/// The question for the lag waits behind a fetch, so it is not asked often.
const MEASURED_EVERY: Duration = Duration::from_secs(2);
