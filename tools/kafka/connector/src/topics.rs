//! Questions about topics: their ids, their ends and their settings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use rdkafka::admin::{
    AdminClient, AdminOptions, ConfigResource, NewTopic, ResourceSpecifier, TopicReplication,
};
use rdkafka::consumer::Consumer as _;
use rdkafka::error::RDKafkaErrorCode as Code;
use rdkafka::{Offset, TopicPartitionList};

use crate::Failure;
use crate::brokers::{Brokers, Consumer, Noted, PATIENCE};
use crate::native::{self, Described};

/// Clients that fetch nothing, so that no question waits behind a fetch.
pub(crate) struct Topics {
    committed: Consumer,
    uncommitted: Consumer,
}

/// Offsets of a partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ends {
    /// The first that Kafka has.
    pub(crate) low: u64,
    /// The first of an open transaction, or else `high`.
    pub(crate) stable: u64,
    /// The one after the last.
    pub(crate) high: u64,
}

/// A client for settings and for new topics.
pub(crate) struct Admin(AdminClient<Noted>);

impl Topics {
    pub(crate) fn new(brokers: &Brokers) -> Result<Topics, Failure> {
        let uncommitted = brokers.consumer(&[("isolation.level", "read_uncommitted")])?;
        Ok(Topics { committed: brokers.consumer(&[])?, uncommitted })
    }

    pub(crate) fn cluster(&self) -> Result<String, Failure> {
        Ok(self.committed.client().fetch_cluster_id(PATIENCE).ok_or(Code::AllBrokersDown)?)
    }

    pub(crate) fn describe(&self, topic: &str) -> Result<Described, Code> {
        // The library's notes would pile up, and a token would expire.
        for consumer in [&self.committed, &self.uncommitted] {
            (0..16).for_each(|_| drop(consumer.poll(Duration::ZERO)));
        }
        let found = native::describe(self.committed.client(), topic)?;
        if found.in_sync.is_empty() { Err(Code::UnknownTopicOrPartition) } else { Ok(found) }
    }

    /// The same, with the topic's name in the error.
    pub(crate) fn described(&self, topic: &str) -> Result<Described, Failure> {
        self.describe(topic).map_err(|code| format!("{topic}: {}", Failure::from(code)).into())
    }

    /// Three requests to each broker, however many partitions there are.
    pub(crate) fn ends(&self, topic: &str, partitions: &[i32]) -> Result<BTreeMap<i32, Ends>, Failure> {
        if partitions.is_empty() {
            return Ok(BTreeMap::new());
        }
        let ask = |consumer: &Consumer, end: Offset| -> Result<BTreeMap<i32, u64>, Failure> {
            let mut asked = TopicPartitionList::with_capacity(partitions.len());
            partitions
                .iter()
                .try_for_each(|partition| asked.add_partition(topic, *partition).set_offset(end))?;
            let answered = consumer.offsets_for_times(asked, PATIENCE)?;
            let each = answered.elements().into_iter().map(|of| match (of.error(), of.offset()) {
                (Ok(()), Offset::Offset(offset)) => Ok((of.partition(), offset.cast_unsigned())),
                (error, _) => Err(error.map_or_else(Failure::from, |()| Code::LeaderNotAvailable.into())),
            });
            each.collect()
        };
        // The library believes its cache, which lacks a new partition or a new leader for half a minute.
        let ask = |consumer: &Consumer, end: Offset| {
            ask(consumer, end).or_else(|failure| {
                consumer.fetch_metadata(Some(topic), Duration::from_secs(1)).map_err(|_| failure)?;
                ask(consumer, end)
            })
        };
        let (low, high) = (ask(&self.committed, Offset::Beginning)?, ask(&self.uncommitted, Offset::End)?);
        let stable = ask(&self.committed, Offset::End)?;
        let each = low.into_iter().zip(high.into_values().zip(stable.into_values()));
        Ok(each
            .map(|(of, (high, stable))| (of.0, Ends { low: of.1, stable, high: high.max(stable) }))
            .collect())
    }
}

impl Admin {
    pub(crate) fn new(brokers: &Brokers) -> Result<Admin, Failure> {
        let admin: AdminClient<Noted> = brokers.create(&[])?;
        admin.inner().context().log_in(admin.inner())?;
        Ok(Admin(admin))
    }

    /// Makes the topic for positions, or only asks whether it could. Small segments let Kafka compact it soon.
    pub(crate) fn create_positions(&self, topic: &str, only_ask: bool) -> Result<(), Failure> {
        let copies = self.0.inner().fetch_metadata(Some(topic), PATIENCE)?.brokers().len().min(3) as i32;
        let new = NewTopic::new(topic, 1, TopicReplication::Fixed(copies)).set("cleanup.policy", "compact");
        let new = new
            .set("segment.bytes", "16777216")
            .set("min.insync.replicas", if copies == 3 { "2" } else { "1" });
        let options = AdminOptions::new().request_timeout(Some(PATIENCE)).validate_only(only_ask);
        match wait_for(self.0.create_topics([&new], &options))?.pop() {
            Some(Err((_, code))) if code != Code::TopicAlreadyExists => Err(format!(
                "cannot create the topic {topic}: give this user Create on it, or create it with one partition and \
                 cleanup.policy=compact"
            )
            .into()),
            _ => Ok(()),
        }
    }

    /// Settings of a topic, where this user may see them.
    pub(crate) fn settings<const N: usize>(&self, topic: &str, keys: [&str; N]) -> Option<[String; N]> {
        let found = self.describe(topic).ok()??;
        keys.iter().map(|key| found.get(key)?.value.clone()).collect::<Option<Vec<_>>>()?.try_into().ok()
    }

    /// K36. False where this user may not see the settings, and an error where no broker has answered.
    pub(crate) fn is_compacted(&self, topic: &str) -> Result<bool, Failure> {
        // Nobody polls this client, so it would keep a token that has expired.
        self.0.inner().context().log_in(self.0.inner())?;
        let policy = self.describe(topic)?.and_then(|found| found.get("cleanup.policy")?.value.clone());
        Ok(policy.is_some_and(|policy| policy.contains("compact")))
    }

    fn describe(&self, topic: &str) -> Result<Option<ConfigResource>, Failure> {
        let options = AdminOptions::new().request_timeout(Some(PATIENCE));
        let mut found = wait_for(self.0.describe_configs([&ResourceSpecifier::Topic(topic)], &options))?;
        Ok(found.pop().and_then(Result::ok))
    }

    /// How large a batch for this topic may be (K28), at most `otherwise`.
    pub(crate) fn batch_bytes(&self, topic: &str, otherwise: usize) -> usize {
        let told =
            self.settings(topic, ["max.message.bytes"]).and_then(|[bytes]| bytes.parse::<usize>().ok());
        // A batch has a header, and compression may add a little.
        told.map_or(otherwise, |bytes| (bytes - bytes / 64).saturating_sub(128).clamp(1, otherwise))
    }
}

pub(crate) const COMPACTED: &str = "it is compacted: Kafka may remove a record before it is read, and nobody can tell. \
    Set cleanup.policy=delete";

/// The library's default, which fits a topic with Kafka's default.
pub(crate) const BATCH_BYTES_MAX: usize = 1_000_000;

/// The library's own thread completes these futures, so they need no runtime.
fn wait_for<T>(future: impl Future<Output = T>) -> T {
    struct Unpark(Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let (mut future, waker) = (std::pin::pin!(future), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(done) => return done,
            Poll::Pending => thread::park(),
        }
    }
}

/// The topics that a name with `{domain}` in it stands for.
pub(crate) fn named(pattern: &str, domains: &[String]) -> Vec<String> {
    let mut topics: Vec<String> = domains.iter().map(|domain| pattern.replace("{domain}", domain)).collect();
    topics.dedup();
    topics
}
