//! `assize-kafka check`: tries what `serve` is going to do, and leaves nothing that a reader of committed records sees.

use std::io::Write;
use std::time::{Duration, Instant};

use rdkafka::consumer::Consumer as _;
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
use rdkafka::producer::{BaseRecord, Producer as _};
use rdkafka::{Offset, TopicPartitionList};

use crate::brokers::{self, Consumer, PATIENCE};
use crate::{Bridge, Failure};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Input,
    BadRecords,
    Outcomes,
    States,
    Positions,
}

pub(crate) fn check(bridge: &Bridge) -> Result<(), Failure> {
    let mut wrong = 0;
    let mut tell = |what: &str, found: Result<String, Failure>| {
        let (mark, words) =
            found.as_ref().map_or_else(|failure| ("WRONG", &failure.0), |words| ("ok", words));
        // The exit code tells whoever does not read.
        let _ = writeln!(std::io::stdout(), "{mark:<6}{what}: {words}");
        wrong += usize::from(found.is_err());
        found.is_ok()
    };
    tell("replica", bridge.replicas.cluster().map(|cluster| format!("cluster {cluster}")));
    let group = bridge.group().unwrap_or_else(|_| "assize".to_owned());
    let given: Vec<String> = bridge.config.brokers.iter().map(ToString::to_string).collect();
    let (mut told, mut usable) = (Vec::new(), false);
    for address in &given {
        let reached = reach(bridge, &group, address).map(|all| told = all);
        usable |= tell(&format!("broker {address}"), reached.map(|()| "answers".to_owned()))
            && told.contains(address);
    }
    for address in told.iter().filter(|address| !given.contains(address)) {
        let reached = reach(bridge, &group, address).map(|_| "answers".to_owned());
        usable |= tell(&format!("broker {address}, as advertised.listeners names it"), reached);
    }
    if usable {
        let consumer = bridge.brokers.consumer(&group, &[("enable.partition.eof", "true")])?;
        let topics = topics(bridge);
        let mut one = TopicPartitionList::new();
        one.add_partition(&topics[0].0, 0);
        tell(
            &format!("group {group}"),
            consumer.committed_offsets(one, PATIENCE).map(|_| "answers".to_owned()).map_err(Failure::from),
        );
        for (topic, role) in topics {
            tell(&format!("topic {topic}"), check_topic(bridge, &consumer, &topic, role));
        }
    }
    if wrong == 0 { Ok(()) } else { Err(format!("{wrong} wrong").into()) }
}

fn topics(bridge: &Bridge) -> Vec<(String, Role)> {
    let config = &bridge.config;
    let mut named: Vec<(&String, Role)> =
        config.inputs.iter().map(|input| (&input.topic, Role::Input)).collect();
    named.extend(config.bad_records.iter().map(|topic| (topic, Role::BadRecords)));
    if let Some(out) = &config.out {
        named.extend([(&out.outcomes, Role::Outcomes), (&out.positions, Role::Positions)]);
        named.extend(out.states.iter().map(|topic| (topic, Role::States)));
    }
    named
        .into_iter()
        .flat_map(|(pattern, role)| bridge.topics(pattern).into_iter().map(move |topic| (topic, role)))
        .collect()
}

/// Connects to one broker, and returns the addresses that it tells of all.
fn reach(bridge: &Bridge, group: &str, address: &str) -> Result<Vec<String>, Failure> {
    let (consumer, began) = (
        bridge.brokers.consumer(group, &[("bootstrap.servers", address), ("debug", "broker")])?,
        Instant::now(),
    );
    while began.elapsed() < PATIENCE {
        if let Ok(metadata) = consumer.fetch_metadata(None, PATIENCE / 5) {
            return Ok(metadata
                .brokers()
                .iter()
                .map(|broker| format!("{}:{}", broker.host(), broker.port()))
                .collect());
        }
        // The library reports the cause only to whoever polls.
        while consumer.poll(Duration::from_millis(20)).is_some() {}
        if let Some(cause) = consumer.context().connection() {
            return Err(cause.into());
        }
    }
    Err("it does not answer: is it up, and does it expect `tls` or `sasl` in [kafka]?".into())
}

fn check_topic(bridge: &Bridge, consumer: &Consumer, topic: &str, role: Role) -> Result<String, Failure> {
    let in_sync = match brokers::partitions(consumer, topic) {
        Err(failure) if role == Role::Positions && failure == Code::UnknownTopic.into() => {
            return Ok("`serve` will create it".to_owned());
        }
        found => found?,
    };
    let mut found = format!("{} partitions", in_sync.len());
    if let Some([wanted, policy]) = bridge.brokers.settings(topic, ["min.insync.replicas", "cleanup.policy"])
    {
        let has = in_sync.iter().copied().min().unwrap_or(0);
        if has < wanted.parse().unwrap_or(1) {
            return Err(format!(
                "too few in-sync replicas: it wants {wanted} and has {has}. Bring a broker back"
            )
            .into());
        }
        if matches!(role, Role::States | Role::Positions) && policy != "compact" {
            return Err("Kafka deletes its old records: set cleanup.policy=compact".into());
        }
    } else {
        found += "; its settings are not checked, which needs DescribeConfigs";
    }
    if role != Role::BadRecords {
        may_read(consumer, topic)?;
    }
    if let Some(out) = bridge.config.out.as_ref().filter(|_| role != Role::Input) {
        // Another id than the writer's, which would be fenced.
        let producer = bridge.brokers.producer(Some(&format!("{}-check", out.positions)))?;
        producer.begin_transaction()?;
        brokers::send(&producer, BaseRecord::to(topic).partition(0).key(&b"check"[..]))?;
        brokers::deliver(&producer)?;
        producer.abort_transaction(PATIENCE)?;
    }
    Ok(found)
}

fn may_read(consumer: &Consumer, topic: &str) -> Result<(), Failure> {
    let (mut first, began) = (TopicPartitionList::new(), Instant::now());
    first.add_partition_offset(topic, 0, Offset::End)?;
    consumer.assign(&first)?;
    while began.elapsed() < PATIENCE {
        match consumer.poll(PATIENCE) {
            Some(Ok(_) | Err(KafkaError::PartitionEOF(_))) => return Ok(()),
            Some(Err(error)) if error.rdkafka_error_code() == Some(Code::TopicAuthorizationFailed) => {
                return Err(error.into());
            }
            // What concerns a broker or the group has its own line.
            _ => {}
        }
    }
    Err("it cannot be read: the broker that leads partition 0 does not answer".into())
}
