//! The last committed record of a partition.

use std::time::{Duration, Instant};

use rdkafka::consumer::Consumer as _;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::OwnedMessage;
use rdkafka::{Offset, TopicPartitionList};

use crate::brokers::{self, Consumer, PATIENCE};
use crate::{Bridge, Failure};

/// Reads the ends of partitions.
pub(crate) struct Tails {
    pub(crate) committed: Consumer,
    uncommitted: Consumer,
}

impl Tails {
    pub(crate) fn new(bridge: &Bridge) -> Result<Tails, Failure> {
        let group = bridge.group()?;
        Ok(Tails {
            committed: bridge
                .brokers
                .consumer(&group, &[("enable.partition.eof", "true"), ("fetch.wait.max.ms", "5")])?,
            uncommitted: bridge.brokers.consumer(&group, &[("isolation.level", "read_uncommitted")])?,
        })
    }

    /// The last record of which `read` makes something.
    pub(crate) fn last<T>(
        &self,
        topic: &str,
        partition: i32,
        read: impl Fn(&OwnedMessage) -> Option<T>,
    ) -> Result<Option<T>, Failure> {
        let (low, high) = self.uncommitted.fetch_watermarks(topic, partition, PATIENCE)?;
        // Anybody's open transaction hides what was committed after its first record.
        if self.committed.fetch_watermarks(topic, partition, PATIENCE)?.1 < high {
            return Err(format!("{topic}/{partition} waits for an open transaction").into());
        }
        // Markers and aborted records take offsets, too.
        let mut from = high;
        while from > low {
            from = low.max(high - 16 * (high - from).max(1));
            let mut assigned = TopicPartitionList::new();
            assigned.add_partition_offset(topic, partition, Offset::Offset(from))?;
            self.committed.assign(&assigned)?;
            let (mut last, mut heard) = (None, Instant::now());
            loop {
                match brokers::next(&self.committed, Duration::from_millis(100)) {
                    Err(KafkaError::PartitionEOF(_)) => break,
                    Err(error) => return Err(error.into()),
                    Ok(Some(record)) => (last, heard) = (read(&record.detach()).or(last), Instant::now()),
                    Ok(None) if heard.elapsed() > PATIENCE => {
                        return Err(RDKafkaErrorCode::OperationTimedOut.into());
                    }
                    Ok(None) => {}
                }
            }
            // A broker that has just become the leader may report an earlier end.
            if crate::reader::position(&self.committed)?.is_some_and(|reached| reached < high) {
                return Err(format!("{topic}/{partition} cannot be read to its end yet").into());
            }
            if last.is_some() {
                return Ok(last);
            }
        }
        Ok(None)
    }
}
