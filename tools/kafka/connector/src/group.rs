//! `assize-kafka serve`. The consumer group only shares the tasks out (K9, K16). Two programs may run one task for a
//! moment: the log fences the older reader, and Kafka the older writer.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::consumer::{CommitMode, Consumer as _};
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::{Offset, TopicPartitionList};
use serde_json::json;
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::brokers::{self, Consumer};
use crate::task::Task;
use crate::{Bridge, Failure, reader, writer};

type Tasks = BTreeMap<(String, i32), Arc<Task>>;

struct Member {
    bridge: Arc<Bridge>,
    /// For failures of the group itself.
    own: Arc<Task>,
    tasks: Mutex<Tasks>,
}

pub(crate) fn serve(bridge: &Arc<Bridge>) -> Result<(), Failure> {
    // A dead thread would keep its partition for ever. A dead process gives it up.
    let tell = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        tell(panic);
        std::process::exit(1);
    }));
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [SIGTERM, SIGINT] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    let member = Arc::new(Member {
        bridge: Arc::clone(bridge),
        own: Task::named("group".to_owned()),
        tasks: Mutex::default(),
    });
    let reporter = Arc::clone(&member);
    thread::spawn(move || reporter.report());
    while !stop.load(Ordering::Relaxed) {
        let ended = member.take_part(&stop);
        std::mem::take(&mut *member.tasks()).values().for_each(|task| task.end());
        if let Err(failure) = ended {
            member.own.fail(&failure);
            thread::sleep(SECOND);
        }
    }
    Ok(())
}

impl Member {
    fn tasks(&self) -> MutexGuard<'_, Tasks> {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn take_part(&self, stop: &AtomicBool) -> Result<(), Failure> {
        let Bridge { config, brokers, replicas, .. } = &*self.bridge;
        replicas.look()?;
        let consumer = brokers.consumer(&self.bridge.group()?, &MEMBER)?;
        let positions = config.out.as_ref().map(|out| out.positions.as_str());
        let topics: Vec<&str> =
            config.inputs.iter().map(|input| input.topic.as_str()).chain(positions).collect();
        for topic in &topics {
            match brokers::partitions(&consumer, topic) {
                Err(failure)
                    if Some(*topic) == positions && failure == RDKafkaErrorCode::UnknownTopic.into() =>
                {
                    brokers.create_positions(topic)?;
                    // The brokers learn of it a moment later. Until then a subscription fails.
                    thread::sleep(SECOND);
                }
                found => drop(found.map_err(|failure| format!("{topic}: {failure}"))?),
            }
        }
        consumer.subscribe(&topics)?;
        self.own.figures().stopped = false;
        let mut committed = Instant::now();
        while !stop.load(Ordering::Relaxed) {
            brokers::next(&consumer, SECOND / 10)?;
            // A program that is cut off from the cluster leaves its tasks to one that is not.
            if replicas.unseen_for() > 15 * SECOND {
                return Err("no replica answers".into());
            }
            self.follow(&consumer)?;
            if committed.elapsed() >= SECOND {
                committed = Instant::now();
                self.commit(&consumer, positions)?;
            }
        }
        Ok(())
    }

    /// Starts and ends tasks as the group has assigned them.
    fn follow(&self, consumer: &Consumer) -> Result<(), Failure> {
        let assignment = consumer.assignment()?;
        let assigned: Vec<(String, i32)> =
            assignment.elements().iter().map(|of| (of.topic().to_owned(), of.partition())).collect();
        let mut tasks = self.tasks();
        tasks.extract_if(.., |partition, _| !assigned.contains(partition)).for_each(|(_, task)| task.end());
        if tasks.len() < assigned.len() {
            // Each task reads with a consumer of its own, so that one that waits holds up no other.
            consumer.pause(&assignment)?;
        }
        for (topic, partition) in assigned {
            let input = self.bridge.config.inputs.iter().position(|input| input.topic == topic);
            let (bridge, name) = (Arc::clone(&self.bridge), format!("{topic}/{partition}"));
            if input.is_some() || partition == 0 {
                tasks.entry((topic, partition)).or_insert_with(|| match input {
                    Some(at) => Task::start(name, move |task| {
                        reader::read(&bridge, &bridge.config.inputs[at], partition, task)
                    }),
                    None => Task::start("writer".to_owned(), move |task| writer::write(&bridge, task)),
                });
            }
        }
        Ok(())
    }

    /// K15: for Kafka's own tools. Nothing here reads these offsets, so a commit may fail.
    fn commit(&self, consumer: &Consumer, positions: Option<&str>) -> Result<(), Failure> {
        let mut offsets = TopicPartitionList::new();
        for ((topic, partition), task) in
            self.tasks().iter().filter(|((topic, _), _)| Some(topic.as_str()) != positions)
        {
            if let Some(next) = task.figures().reached {
                offsets.add_partition_offset(topic, *partition, Offset::Offset(next.cast_signed()))?;
            }
        }
        let _ = consumer.commit(&offsets, CommitMode::Async);
        Ok(())
    }

    fn report(&self) {
        let Bridge { config, replicas, .. } = &*self.bridge;
        loop {
            let published = replicas.look();
            let writer =
                config.out.as_ref().and_then(|out| self.tasks().get(&(out.positions.clone(), 0)).cloned());
            let written_ns = writer.and_then(|writer| {
                let mut figures = writer.figures();
                figures.lag = published.ok()?.saturating_sub(figures.reached?);
                figures.written_ns
            });
            let own = Some(self.own.report()).filter(|own| own.stopped);
            let tasks: Vec<_> = self.tasks().values().map(|task| task.report()).chain(own).collect();
            replicas.report(&json!({"tasks": tasks}), written_ns);
            thread::sleep(SECOND);
        }
    }
}

/// Six seconds is the least that brokers allow by default.
const MEMBER: [(&str, &str); 4] = [
    ("session.timeout.ms", "6000"),
    ("heartbeat.interval.ms", "500"),
    ("partition.assignment.strategy", "cooperative-sticky"),
    ("auto.offset.reset", "latest"),
];

const SECOND: Duration = Duration::from_secs(1);
