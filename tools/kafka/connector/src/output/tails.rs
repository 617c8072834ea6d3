//! The last committed records of partitions.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rdkafka::consumer::Consumer as _;
use rdkafka::error::RDKafkaErrorCode as Code;
use rdkafka::{Offset, TopicPartitionList};

use super::position::Position;
use crate::brokers::PATIENCE;
use crate::native::{Fetched, Fetcher, Polled};
use crate::topics::{Ends, Topics};
use crate::{Bridge, Failure};

/// Reads the ends of partitions.
pub(crate) struct Tails {
    pub(crate) topics: Topics,
    fetcher: Rc<Fetcher>,
}

/// What a record is to a search from the end.
pub(crate) enum Seen<T> {
    Found(T),
    /// Nothing before it is worth reading.
    Old,
    Other,
}

impl Tails {
    pub(crate) fn new(bridge: &Bridge) -> Result<Tails, Failure> {
        Ok(Tails {
            topics: Topics::new(&bridge.brokers)?,
            fetcher: bridge.fetcher(&[("fetch.wait.max.ms", "5")])?,
        })
    }

    /// The last position, with the time at which it was written. See [`Tails::last`] for `settled`.
    pub(crate) fn position(&self, topic: &str, settled: bool) -> Result<Option<(Position, i64)>, Failure> {
        let read =
            |record: &Fetched| Some((serde_json::from_slice(record.value()?).ok()?, record.timestamp_ms()));
        Ok(self
            .last(topic, 1, settled, |record| Ok(read(record).map_or(Seen::Other, Seen::Found)))?
            .pop()
            .flatten())
    }

    /// For each of the first partitions, the last record of which `read` makes something. Anybody's open transaction
    /// hides what was committed after its first record; `settled` waits for those that are open now.
    pub(crate) fn last<T>(
        &self,
        topic: &str,
        partitions: usize,
        settled: bool,
        mut read: impl FnMut(&Fetched) -> Result<Seen<T>, Failure>,
    ) -> Result<Vec<Option<T>>, Failure> {
        let (mut found, mut width): (Vec<Option<T>>, u64) = ((0..partitions).map(|_| None).collect(), 16);
        let mut unread = self.ends(topic, partitions, settled)?;
        loop {
            unread.retain(|partition, ends| ends.stable > ends.low && found[*partition as usize].is_none());
            if unread.is_empty() {
                return Ok(found);
            }
            // Markers and aborted records take offsets, too, so each step goes further back.
            let windows = unread.iter_mut().map(|(partition, ends)| {
                let from = ends.low.max(ends.stable.saturating_sub(width));
                (*partition, (from, std::mem::replace(&mut ends.stable, from)))
            });
            self.read(topic, windows.collect(), |record| {
                match read(record)? {
                    Seen::Found(what) => found[record.partition() as usize] = Some(what),
                    Seen::Old => drop(unread.remove(&record.partition())),
                    Seen::Other => {}
                }
                Ok(())
            })?;
            width = width.saturating_mul(16);
        }
    }

    fn ends(&self, topic: &str, partitions: usize, settled: bool) -> Result<BTreeMap<i32, Ends>, Failure> {
        let (all, began): (Vec<i32>, _) = ((0..partitions as i32).collect(), Instant::now());
        let ask = || self.topics.ends(topic, &all).map_err(|failure| format!("{topic}: {failure}"));
        let first = ask()?;
        let mut now = first.clone();
        while settled
            && let Some((partition, _)) =
                now.iter().find(|(partition, ends)| ends.stable < first[partition].high)
        {
            if began.elapsed() > PATIENCE {
                return Err(format!("{topic}/{partition} waits for an open transaction").into());
            }
            // Kafka tells nobody when a transaction ends.
            std::thread::sleep(Duration::from_millis(20));
            now = ask()?;
        }
        Ok(now)
    }

    /// Gives `each` the committed records of these partitions, each from one offset and below another.
    pub(crate) fn read(
        &self,
        topic: &str,
        mut windows: BTreeMap<i32, (u64, u64)>,
        mut each: impl FnMut(&Fetched) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut assigned = TopicPartitionList::new();
        for (partition, (from, _)) in &windows {
            assigned.add_partition(topic, *partition).set_offset(Offset::Offset(from.cast_signed()))?;
        }
        self.fetcher.consumer.assign(&assigned)?;
        let mut heard = Instant::now();
        while !windows.is_empty() {
            match self.fetcher.poll(Duration::from_millis(100)) {
                Some(Polled::Record(record)) => {
                    let Some((_, below)) = windows.get(&record.partition()).copied() else { continue };
                    if record.offset() < below {
                        each(&record)?;
                    }
                    if record.offset() + 1 >= below {
                        windows.remove(&record.partition());
                    }
                    heard = Instant::now();
                }
                // A broker that has just become the leader may report an earlier end.
                Some(Polled::End(at))
                    if windows.remove(&at.partition).is_some_and(|(_, below)| at.offset < below) =>
                {
                    return Err(format!("{topic}/{} cannot be read to its end yet", at.partition).into());
                }
                Some(Polled::Failed(Some(_), code))
                    if !matches!(code, Code::BrokerTransportFailure | Code::Resolve) =>
                {
                    return Err(format!("{topic}: {}", Failure::from(code)).into());
                }
                _ if heard.elapsed() > PATIENCE => return Err(Code::OperationTimedOut.into()),
                _ => {}
            }
        }
        Ok(self.fetcher.consumer.unassign()?)
    }
}
