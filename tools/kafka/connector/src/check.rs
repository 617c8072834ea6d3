//! `assize-kafka check`: finds beforehand what would stop `serve`. It writes no record, and fences nobody.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::{Duration, Instant};

use rdkafka::TopicPartitionList;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::RDKafkaErrorCode as Code;

use crate::brokers::PATIENCE;
use crate::input::opening::{OTHER_HISTORY, Origins};
use crate::input::record::{Reading, source_name};
use crate::native::{Described, Polled};
use crate::output::handover::Found;
use crate::output::position::States;
use crate::output::tails::Tails;
use crate::topics::{Admin, BATCH_BYTES_MAX, COMPACTED};
use crate::{Bridge, Failure};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Input,
    BadRecords,
    Outcomes,
    States,
    Positions,
}

/// The lines that are printed.
#[derive(Default)]
struct Report {
    wrong: usize,
}

impl Report {
    fn tell(&mut self, what: &str, found: Result<String, Failure>) -> bool {
        let (mark, words) =
            found.as_ref().map_or_else(|failure| ("WRONG", &failure.0), |words| ("ok", words));
        say(mark, what, words);
        self.wrong += usize::from(found.is_err());
        found.is_ok()
    }
}

fn say(mark: &str, what: &str, words: &str) {
    // The exit code tells whoever does not read.
    let _ = writeln!(std::io::stdout(), "{mark:<6}{what}: {words}");
}

/// For what works, and may lose records or surprise.
fn warn(what: &str, words: &str) {
    say("warn", what, words);
}

pub(crate) fn check(bridge: &Bridge) -> Result<(), Failure> {
    let mut report = Report::default();
    let has_cluster =
        report.tell("replica", bridge.replicas.cluster().map(|cluster| format!("cluster {cluster}")));
    if has_cluster {
        report.tell("identity", check_rights(bridge));
    }
    let given: Vec<String> = bridge.config.brokers.iter().map(ToString::to_string).collect();
    let (mut told, mut usable) = (Vec::new(), false);
    for address in &given {
        let reached = reach(bridge, address).map(|all| told = all);
        usable |= report.tell(&format!("broker {address}"), reached.map(|()| "answers".to_owned()))
            && told.contains(address);
    }
    for address in told.iter().filter(|address| !given.contains(address)) {
        let reached = reach(bridge, address).map(|_| "answers".to_owned());
        usable |= report.tell(&format!("broker {address}, as advertised.listeners names it"), reached);
    }
    if usable {
        let (group, topics) = (bridge.group().unwrap_or_else(|_| "assize".to_owned()), topics(bridge));
        report.tell(&format!("group {group}"), check_group(bridge, &group, &topics[0].0));
        let (tails, admin, mut may_write) = (Tails::new(bridge)?, Admin::new(&bridge.brokers)?, true);
        for (topic, role) in topics {
            let is_fine =
                report.tell(&format!("topic {topic}"), check_topic(bridge, (&tails, &admin), &topic, role));
            may_write &= is_fine || matches!(role, Role::Input | Role::BadRecords);
            if is_fine && has_cluster && role == Role::Input {
                report.tell(&format!("records of {topic}"), check_input(bridge, &tails, &topic));
            }
        }
        if may_write && has_cluster && bridge.config.out.is_some() {
            report.tell("writer", check_writer(bridge, &tails));
        }
    }
    if report.wrong == 0 { Ok(()) } else { Err(format!("{} wrong", report.wrong).into()) }
}

/// A broker that has just started, or has never had a group, needs a moment until it is the group's coordinator.
fn check_group(bridge: &Bridge, group: &str, topic: &str) -> Result<String, Failure> {
    let (consumer, until) = (bridge.brokers.consumer(&[("group.id", group)])?, Instant::now() + PATIENCE);
    let passing = [Code::NotCoordinator, Code::CoordinatorNotAvailable, Code::CoordinatorLoadInProgress];
    loop {
        let mut one = TopicPartitionList::new();
        one.add_partition(topic, 0);
        let Err(error) = consumer.committed_offsets(one, PATIENCE) else { return Ok("answers".to_owned()) };
        if Instant::now() >= until || !error.rdkafka_error_code().is_some_and(|code| passing.contains(&code))
        {
            return Err(error.into());
        }
        std::thread::sleep(PATIENCE / 100);
    }
}

fn check_rights(bridge: &Bridge) -> Result<String, Failure> {
    let (rights, config) = (bridge.replicas.rights()?, &bridge.config);
    let mut needed = vec!["watch".to_owned(), "report".to_owned()];
    needed.extend(config.out.iter().map(|_| "follow".to_owned()));
    let domains = bridge.domains.get();
    for input in &config.inputs {
        let domain = domains.newest_of(Reading::of(input, &domains)?.domain);
        needed
            .extend(["sources".to_owned(), format!("submit {}", domain.map_or("", |domain| domain.name()))]);
    }
    needed.retain(|right| !rights.has_part_of(right));
    needed.sort();
    needed.dedup();
    if !needed.is_empty() {
        return Err(format!("it lacks `{}`: add that to the access list", needed.join("`, `")).into());
    }
    if !rights.has_part_of("read") {
        warn(
            "identity",
            "it lacks `read`. So `fill` does not work, and a full table stops all events above 4,064 bytes",
        );
    }
    Ok("has the rights".to_owned())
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
    // The report says elsewhere that no replica answers.
    let domains = bridge.output_domains().unwrap_or_else(|_| bridge.domains.own_names());
    named
        .into_iter()
        .flat_map(|(pattern, role)| {
            crate::topics::named(pattern, &domains).into_iter().map(move |topic| (topic, role))
        })
        .collect()
}

/// Connects to one broker, and returns the addresses that it tells of all.
fn reach(bridge: &Bridge, address: &str) -> Result<Vec<String>, Failure> {
    let (consumer, began) =
        (bridge.brokers.consumer(&[("bootstrap.servers", address), ("debug", "broker")])?, Instant::now());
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

fn check_topic(
    bridge: &Bridge,
    (tails, admin): (&Tails, &Admin),
    topic: &str,
    role: Role,
) -> Result<String, Failure> {
    let Described { in_sync, writable, .. } = match tails.topics.describe(topic) {
        Err(Code::UnknownTopicOrPartition) if role == Role::Positions => {
            return admin.create_positions(topic, true).map(|()| "`serve` will create it".to_owned());
        }
        found => found?,
    };
    let (mut found, what) = (format!("{} partitions", in_sync.len()), format!("topic {topic}"));
    if let Some([wanted, policy]) = admin.settings(topic, ["min.insync.replicas", "cleanup.policy"]) {
        let has = in_sync.iter().copied().min().unwrap_or(0);
        if has < wanted.parse().unwrap_or(1) {
            return Err(format!(
                "too few in-sync replicas: it wants {wanted} and has {has}. Bring a broker back"
            )
            .into());
        }
        match role {
            Role::States | Role::Positions if policy != "compact" => {
                return Err("Kafka deletes its old records: set cleanup.policy=compact".into());
            }
            Role::States | Role::Positions => {}
            Role::Input if policy.contains("compact") => return Err(COMPACTED.into()),
            _ if policy.contains("compact") => warn(&what, COMPACTED),
            _ => {}
        }
    } else {
        found += "; its settings are not checked, which needs DescribeConfigs";
    }
    if role != Role::BadRecords {
        may_read(bridge, topic)?;
    }
    if role != Role::Input && writable == Some(false) {
        return Err(Code::TopicAuthorizationFailed.into());
    }
    Ok(found)
}

fn may_read(bridge: &Bridge, topic: &str) -> Result<(), Failure> {
    let (mut first, began) = (TopicPartitionList::new(), Instant::now());
    first.add_partition_offset(topic, 0, rdkafka::Offset::End)?;
    let fetcher = bridge.fetcher(&[])?;
    fetcher.consumer.assign(&first)?;
    while began.elapsed() < PATIENCE {
        match fetcher.poll(PATIENCE) {
            Some(Polled::Record(_) | Polled::End(_)) => return Ok(()),
            Some(Polled::Failed(_, code @ Code::TopicAuthorizationFailed)) => return Err(code.into()),
            // What concerns a broker or the group has its own line.
            _ => {}
        }
    }
    Err("it cannot be read: the broker that leads partition 0 does not answer".into())
}

/// Whether each partition can go on where the log has taken it, and whether the next records are events.
fn check_input(bridge: &Bridge, tails: &Tails, topic: &str) -> Result<String, Failure> {
    let (described, sources) = (tails.topics.described(topic)?, bridge.replicas.sources(0)?);
    let origins = Origins::of(&tails.topics.cluster()?, described.id);
    let (mut windows, partitions): (_, Vec<i32>) =
        (BTreeMap::new(), (0..described.in_sync.len() as i32).collect());
    for (partition, ends) in tails.topics.ends(topic, &partitions)? {
        let (name, decide) = (source_name(topic, partition), "Decide with `assize kafka move`");
        let source = sources.iter().find(|source| source.name == name);
        let (origin, taken) = source
            .map_or((0, 0), |source| (u64::from_str_radix(&source.origin, 16).unwrap_or(0), source.taken));
        let next = if taken == 0 && origin != origins.topic { ends.low } else { taken };
        if !origins.include(origin) || next > ends.high {
            return Err(format!("partition {partition}: {OTHER_HISTORY}. {decide}").into());
        }
        if next < ends.low {
            return Err(format!(
                "partition {partition}: Kafka has deleted the offsets {next} to {} unread. {decide}",
                ends.low - 1
            )
            .into());
        }
        if next < ends.stable && windows.len() < TRIED_PARTITIONS {
            windows.insert(partition, (next, ends.stable.min(next + TRIED_OFFSETS)));
        }
    }
    let input = bridge.config.inputs.iter().find(|input| input.topic == topic).ok_or("it is no input")?;
    let domains = bridge.domains.get();
    let (mut reading, mut good, mut bad) = (Reading::of(input, &domains)?, 0, Vec::new());
    tails.read(topic, windows, |record| {
        match reading.record(record) {
            Some(Ok(_)) => good += 1,
            Some(Err(reason)) => {
                bad.push(format!("Offset {} of partition {}: {reason}", record.offset(), record.partition()))
            }
            None => {}
        }
        Ok(())
    })?;
    let Some(first) = bad.first() else {
        return Ok(if good == 0 { "none waits".to_owned() } else { format!("the next {good} are events") });
    };
    let words = format!(
        "{} of the next {} are bad. {}",
        bad.len(),
        bad.len() + good,
        assize_tools::shown::shortened(first)
    );
    // A single one may be an accident.
    if good == 0 && bad.len() > 1 {
        return Err(words.into());
    }
    warn(&format!("records of {topic}"), &words);
    Ok("bad ones go to `bad_records`".to_owned())
}

fn check_writer(bridge: &Bridge, tails: &Tails) -> Result<String, Failure> {
    let positions = &bridge.out()?.positions;
    // Another id than the writer's, which would be fenced.
    bridge.brokers.producer(Some(&format!("{positions}-check")), BATCH_BYTES_MAX)?;
    let found = match tails.topics.describe(positions) {
        Ok(_) => Found::read(bridge, tails, false)?.0,
        Err(_) => Found::of_records(bridge, tails, false)?,
    };
    found.allows()?;
    let Found::Position(position, _) = found else {
        return Ok("it will begin with the oldest outcome".to_owned());
    };
    let domains = bridge.output_domains()?;
    let mut is_lacking = position.states == States::Lacking;
    for topic in bridge
        .out()?
        .states
        .iter()
        .flat_map(|pattern| crate::topics::named(pattern, &domains))
        .filter(|_| !position.topics.is_empty())
    {
        let described = tails.topics.described(&topic)?;
        match position.topics.get(&topic).filter(|layout| layout.id == format!("{:032x}", described.id)) {
            Some(layout) if layout.partitions < described.in_sync.len() => {
                warn(
                    "writer",
                    &format!(
                        "{topic} has grown, and the writer keeps to its first {} partitions",
                        layout.partitions
                    ),
                );
            }
            layout => is_lacking |= layout.is_none(),
        }
    }
    if is_lacking {
        warn("writer", "`states` lacks entities: run `assize kafka fill`");
    }
    Ok(format!("it goes on after {}", position.after))
}

const TRIED_PARTITIONS: usize = 8;
const TRIED_OFFSETS: u64 = 20;
