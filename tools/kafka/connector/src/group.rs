//! `assize-kafka serve`. The consumer group only shares the tasks out (K9, K16). Two programs may run one task for a
//! moment: the log fences the older reader, and Kafka the older writer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::consumer::{CommitMode, Consumer as _};
use rdkafka::error::RDKafkaErrorCode as Code;
use rdkafka::{Offset, TopicPartitionList};
use serde_json::json;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::brokers::Consumer;
use crate::input::reader::{self, Assigned};
use crate::input::survey::{Missed, Survey};
use crate::output::writer;
use crate::task::Task;
use crate::topics::{Admin, Topics};
use crate::{Bridge, Failure};

type Tasks = BTreeMap<(String, i32), Arc<Task>>;

struct Member {
    bridge: Arc<Bridge>,
    /// For failures of the group itself.
    own: Arc<Task>,
    tasks: Mutex<Tasks>,
    survey: Survey,
    /// The topics that the group shares out, each with a task for what is wrong with the whole topic.
    topics: Vec<(String, Arc<Task>)>,
}

pub(crate) fn serve(bridge: &Arc<Bridge>) -> Result<End, Failure> {
    // A dead thread would keep its partition for ever. A dead process gives it up.
    let tell = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        tell(panic);
        crate::leave(1);
    }));
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [SIGTERM, SIGINT] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    // systemd takes death by SIGHUP for a clean end, and would not start the connector again.
    signal_hook::flag::register(SIGHUP, Arc::default())?;
    assize_tools::host::notify_service_manager("READY=1");
    let config = &bridge.config;
    let topics =
        config.inputs.iter().map(|input| &input.topic).chain(config.out.as_ref().map(|out| &out.positions));
    let member = Arc::new(Member {
        bridge: Arc::clone(bridge),
        own: Task::named("group".to_owned()),
        tasks: Mutex::default(),
        survey: Survey::default(),
        topics: topics.map(|topic| (topic.clone(), Task::named(format!("{topic}/*")))).collect(),
    });
    while bridge.check_inputs().is_err() {
        match bridge.learn_inputs().map(|()| bridge.check_inputs()) {
            Ok(Ok(())) => {}
            Ok(Err(failure)) => return Ok(End::UnknownDomain(failure)),
            Err(_) if stop.load(Ordering::Relaxed) => return Ok(End::Stopped),
            Err(failure) => {
                member.own.fail(&failure);
                // Without a pause it would spin while the replicas are away.
                thread::sleep(SECOND);
            }
        }
    }
    let (surveyor, reporter, known) =
        (Arc::clone(&member), Arc::clone(&member), Topics::new(&bridge.brokers)?);
    let admin = Admin::new(&bridge.brokers)?;
    thread::spawn(move || surveyor.survey(&known, &admin));
    thread::spawn(move || reporter.report());
    // The replica beside it needs CPUs, too, and each reader makes requests of its own.
    let count = (thread::available_parallelism().map_or(1, usize::from) / 2).clamp(1, 4);
    let (readers, threads): (Vec<_>, Vec<_>) = (0..count)
        .map(|_| {
            let ((sender, coming), member) = (channel(), Arc::clone(&member));
            (sender, thread::spawn(move || reader::read(&member.bridge, &member.survey, &coming)))
        })
        .unzip();
    while !stop.load(Ordering::Relaxed) {
        let ended = member.take_part(&readers, &stop);
        std::mem::take(&mut *member.tasks()).values().for_each(|task| task.end());
        if let Err(failure) = ended {
            member.own.fail(&failure);
            // Without a pause it would spin while the brokers or the replicas are away.
            thread::sleep(SECOND);
        }
    }
    // K26: a reader that ends by itself notes that nothing is under way.
    drop(readers);
    let began = Instant::now();
    while began.elapsed() < 3 * SECOND && !threads.iter().all(thread::JoinHandle::is_finished) {
        // A thread cannot be joined with a time limit, and a reader may wait for the cluster.
        thread::sleep(SECOND / 100);
    }
    Ok(End::Stopped)
}

/// Why [`serve`] has returned.
pub(crate) enum End {
    /// A signal has asked for that.
    Stopped,
    /// The cluster has answered, and lacks the domain of an input.
    UnknownDomain(Failure),
}

impl Member {
    fn tasks(&self) -> MutexGuard<'_, Tasks> {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn take_part(&self, readers: &[Sender<Assigned>], stop: &AtomicBool) -> Result<(), Failure> {
        let Bridge { config, brokers, replicas, .. } = &*self.bridge;
        replicas.look()?;
        let consumer = brokers.consumer(&[&MEMBER[..], &[("group.id", &self.bridge.group()?)]].concat())?;
        let positions = config.out.as_ref().map(|out| out.positions.as_str());
        let (mut subscribed, mut committed) = (Vec::new(), Instant::now());
        while !stop.load(Ordering::Relaxed) {
            let there = self.topics.iter().map(|(topic, _)| topic.as_str()).filter(|topic| {
                match self.survey.of(topic) {
                    Some(Ok(_)) => true,
                    Some(Err(Missed { is_absent: false, .. })) => subscribed.contains(topic),
                    _ => false,
                }
            });
            let there: Vec<&str> = there.collect();
            if there != subscribed {
                if there.is_empty() {
                    consumer.unsubscribe()
                } else {
                    consumer.subscribe(&there)?
                }
                subscribed = there;
            }
            // The library mends a lost connection by itself, and the survey tells what is wrong with a topic.
            match consumer.poll(SECOND / 10).and_then(|polled| polled.err()?.rdkafka_error_code()) {
                None | Some(Code::BrokerTransportFailure | Code::Resolve | Code::AllBrokersDown) => {}
                Some(
                    Code::UnknownTopicOrPartition
                    | Code::UnknownTopic
                    | Code::UnknownPartition
                    | Code::TopicAuthorizationFailed,
                ) => {}
                Some(code) => return Err(code.into()),
            }
            // A program that is cut off from the cluster leaves its tasks to one that is not.
            if replicas.unseen_for() > 15 * SECOND {
                return Err("no replica answers".into());
            }
            self.follow(&consumer, readers)?;
            if committed.elapsed() >= SECOND {
                committed = Instant::now();
                self.own.figures().stopped = false;
                self.commit(&consumer, positions)?;
            }
        }
        Ok(())
    }

    /// Starts and ends tasks as the group has assigned them.
    fn follow(&self, consumer: &Consumer, readers: &[Sender<Assigned>]) -> Result<(), Failure> {
        let assignment = consumer.assignment()?;
        let assigned: BTreeSet<(String, i32)> =
            assignment.elements().iter().map(|of| (of.topic().to_owned(), of.partition())).collect();
        let mut tasks = self.tasks();
        tasks.extract_if(.., |partition, _| !assigned.contains(partition)).for_each(|(_, task)| task.end());
        if tasks.len() < assigned.len() {
            // The readers fetch with consumers of their own, from where the log has taken each partition.
            consumer.pause(&assignment)?;
        }
        for (topic, partition) in assigned {
            let input = self.bridge.config.inputs.iter().position(|input| input.topic == topic);
            if input.is_some() || partition == 0 {
                tasks.entry((topic, partition)).or_insert_with_key(|(topic, _)| match input {
                    Some(at) => {
                        let task = Task::named(format!("{topic}/{partition}"));
                        // A reader's thread ends only with the process.
                        let _ = readers[(at + partition as usize) % readers.len()].send((
                            at,
                            partition,
                            Arc::clone(&task),
                        ));
                        task
                    }
                    None => {
                        let bridge = Arc::clone(&self.bridge);
                        Task::start("writer".to_owned(), move |task| writer::write(&bridge, task))
                    }
                });
            }
        }
        Ok(())
    }

    fn survey(&self, known: &Topics, admin: &Admin) {
        let Bridge { config, brokers, .. } = &*self.bridge;
        loop {
            for (at, (topic, whole)) in self.topics.iter().enumerate() {
                let is_input = at < config.inputs.len();
                let own = self
                    .tasks()
                    .range((topic.clone(), 0)..=(topic.clone(), i32::MAX))
                    .map(|((_, partition), task)| (*partition, Arc::clone(task)))
                    .collect::<Vec<_>>();
                self.survey.ask(known, is_input.then_some(admin), topic, if is_input { &own } else { &[] });
                match self.survey.of(topic) {
                    Some(Err(missed)) if !is_input && missed.failure == Code::UnknownTopic.into() => {
                        let created =
                            Admin::new(brokers).and_then(|admin| admin.create_positions(topic, false));
                        created.err().into_iter().for_each(|failure| whole.fail(&failure));
                    }
                    Some(Err(missed)) => whole.fail(&missed.failure),
                    _ => whole.figures().stopped = false,
                }
            }
            self.survey.rest();
        }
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
            let own = self.topics.iter().map(|(_, whole)| whole).chain([&self.own]);
            let own = own.map(|task| task.report()).filter(|figures| figures.stopped);
            let tasks: Vec<_> = self.tasks().values().map(|task| task.report()).chain(own).collect();
            replicas.report(&json!({"tasks": tasks}), written_ns);
            // The replica calls this program silent after ten seconds without a report.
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
