//! A reader: one thread, one consumer and one link to the cluster for any number of partitions (K9 to K14). A partition
//! that stops is no longer fetched, so it holds up no other.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use assize_client::{Client, SourceLink};
use assize_domain::DomainRegistry;
use assize_tools::shown::shortened;
use base64::Engine as _;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::RDKafkaErrorCode as Code;
use rdkafka::{Offset, TopicPartitionList};

use super::bad::BadRecords;
use super::partition::{Item, Partition, Stage, What};
use super::record::Reading;
use super::survey::{Survey, Surveyed};
use super::{large, numbered, opening};
use crate::native::{Fetched, Fetcher, Polled};
use crate::task::{RETRIED_AFTER, Task};
use crate::{Bridge, Failure};

/// A partition that the group has given this program: the place of its input in the configuration, its number, its
/// task.
pub(crate) type Assigned = (usize, i32, Arc<Task>);

type Partitions<'a> = BTreeMap<(usize, i32), Partition<'a>>;

/// Lives until something fails that all partitions share.
struct Reader<'a, 'b> {
    bridge: &'a Bridge,
    partitions: &'b mut Partitions<'a>,
    /// What `inputs` were made of.
    domains: &'b Arc<DomainRegistry>,
    /// By input: how it is read, and the id of the topic that the library fetches from.
    inputs: Vec<(Reading<'b>, Option<u128>)>,
    /// The inputs with a bad record, which a publish may have cured.
    doubted: BTreeSet<usize>,
    fetcher: Rc<Fetcher>,
    /// Whether it was made with [`GATHERING`].
    gathers: bool,
    client: Client,
    link: SourceLink,
    bad: BadRecords<'a>,
    /// A topic was created anew. The library carries on at the old offsets, so it is replaced.
    spoilt: bool,
}

/// Reads the partitions that come, until nobody can send any more.
pub(crate) fn read(bridge: &Bridge, survey: &Survey, coming: &Receiver<Assigned>) {
    let mut partitions = Partitions::new();
    loop {
        if partitions.is_empty() {
            let Ok(first) = coming.recv() else { return };
            add(bridge, &mut partitions, first);
        }
        let domains = bridge.domains.get();
        let ended =
            Reader::new(bridge, &domains, &mut partitions).and_then(|reader| reader.run(survey, coming));
        for partition in partitions.values_mut() {
            partition.assigned = false;
            match &ended {
                Ok(()) => partition.begin_again(),
                Err(failure) => partition.stop(failure),
            }
        }
        if ended.is_err() {
            // No partition is due before this, and new clients would fail as quickly.
            std::thread::sleep(RETRIED_AFTER);
        }
        coming.try_iter().for_each(|assigned| add(bridge, &mut partitions, assigned));
        partitions.retain(|_, partition| partition.task.goes_on());
    }
}

fn add<'a>(bridge: &'a Bridge, partitions: &mut Partitions<'a>, (at, number, task): Assigned) {
    let input = &bridge.config.inputs[at];
    let partition = Partition {
        topic: &input.topic,
        number,
        domain: Reading::of(input, &bridge.domains.get()).expect("it was checked at the start").domain,
        has_keys: input.key.is_some(),
        task,
        open: None,
        due: Instant::now(),
        moved: false,
        assigned: partitions.get(&(at, number)).is_some_and(|before| before.assigned),
        bad_run: (0, 0),
        refused: None,
        window: usize::MAX,
    };
    partitions.insert((at, number), partition);
}

impl<'a, 'b> Reader<'a, 'b> {
    fn new(
        bridge: &'a Bridge,
        domains: &'b Arc<DomainRegistry>,
        partitions: &'b mut Partitions<'a>,
    ) -> Result<Reader<'a, 'b>, Failure> {
        let inputs = bridge.config.inputs.iter().map(|input| Ok((Reading::of(input, domains)?, None)));
        let client = bridge.replicas.client()?;
        let gathers = partitions.len() <= GATHERED_PARTITIONS_MAX;
        Ok(Reader {
            bridge,
            partitions,
            domains,
            inputs: inputs.collect::<Result<_, String>>()?,
            doubted: BTreeSet::new(),
            // K25: its log is the only place where the library tells which topic it fetches from.
            fetcher: bridge
                .fetcher(&[&[("debug", "topic")][..], if gathers { &GATHERING[..] } else { &[] }].concat())?,
            gathers,
            link: client.source_link(),
            client,
            bad: BadRecords::new(bridge),
            spoilt: false,
        })
    }

    fn run(mut self, survey: &Survey, coming: &Receiver<Assigned>) -> Result<(), Failure> {
        let mut tended: Option<Instant> = None;
        while !self.spoilt
            && !self.partitions.is_empty()
            && self.gathers == (self.partitions.len() <= GATHERED_PARTITIONS_MAX)
        {
            if tended.is_none_or(|tended| tended.elapsed() >= TENDED_EVERY) {
                coming.try_iter().for_each(|assigned| add(self.bridge, self.partitions, assigned));
                self.tend(survey)?;
                tended = Some(Instant::now());
            }
            self.fetch()?;
            if self.is_outdated()? {
                // The next reader fetches the waiting records again.
                break;
            }
            self.submit()?;
            self.unassign()?;
        }
        Ok(())
    }

    /// Whether the cluster has newer types. A record counts as bad only if they were asked for after it came (Z14).
    fn is_outdated(&mut self) -> Result<bool, Failure> {
        let Bridge { config, domains, replicas, .. } = self.bridge;
        while let Some(at) = self.doubted.pop_first() {
            domains.learn(&config.inputs[at].domain, replicas)?;
        }
        Ok(!Arc::ptr_eq(self.domains, &domains.get()))
    }

    /// Lets go of partitions that the group has taken away, and brings closed ones to reading.
    fn tend(&mut self, survey: &Survey) -> Result<(), Failure> {
        for partition in self.partitions.values_mut() {
            let idle = if partition.task.goes_on() { Duration::from_secs(1) } else { Duration::ZERO };
            if let Some(deadline) = partition.open.as_mut().and_then(|open| open.deadline.as_mut())
                && let Err(failure) = deadline.clear_after(&mut self.link, idle)
            {
                partition.stop(&failure);
            }
        }
        self.partitions
            .values_mut()
            .filter(|partition| !partition.task.goes_on())
            .for_each(Partition::begin_again);
        self.unassign()?;
        self.partitions.retain(|_, partition| partition.task.goes_on());
        self.bad.tend();
        let topics: Vec<_> = self.bridge.config.inputs.iter().map(|input| survey.of(&input.topic)).collect();
        let (mut begun, mut closed) = (TopicPartitionList::new(), Vec::<(_, &Surveyed)>::new());
        for ((at, number), partition) in self.partitions.iter_mut() {
            match (partition.open.as_ref().map(|open| (open.stage, open.topic_id)), &topics[*at]) {
                (None, _) if partition.due > Instant::now() => {}
                (None, Some(Ok(topic))) => closed.push((partition, topic)),
                (None | Some((Stage::Opened(_), _)), Some(Err(missed))) => partition.stop(&missed.failure),
                (Some((_, id)), Some(Ok(topic))) if id != topic.id => partition.begin_again(),
                (Some((Stage::Opened(since), _)), Some(Ok(topic))) if topic.asked > since => {
                    match topic.ends.get(number) {
                        Some(ends) => {
                            if let Some(from) = opening::begin(&mut self.link, partition, *ends)? {
                                begun
                                    .add_partition(partition.topic, *number)
                                    .set_offset(Offset::Offset(from.cast_signed()))?;
                                partition.assigned = true;
                            }
                        }
                        None => partition.stop(&"no broker leads this partition".into()),
                    }
                }
                _ => {}
            }
        }
        if !closed.is_empty() {
            opening::open(self.bridge, &mut self.link, closed)?;
            survey.hurry();
        }
        if begun.count() > 0 {
            // It would else learn of a new partition only at its next refresh, which is all that a failure here costs.
            for topic in begun.elements().iter().map(|of| of.topic()).collect::<BTreeSet<&str>>() {
                let _ = self.fetcher.consumer.fetch_metadata(Some(topic), Duration::from_secs(1));
            }
            self.fetcher.consumer.incremental_assign(&begun)?;
        }
        opening::bind(&mut self.link, self.partitions.values_mut())
    }

    /// Stops fetching what is closed. The library drops what it holds of those partitions.
    fn unassign(&mut self) -> Result<(), Failure> {
        let mut closed = TopicPartitionList::new();
        for partition in
            self.partitions.values_mut().filter(|partition| partition.assigned && partition.open.is_none())
        {
            closed.add_partition(partition.topic, partition.number);
            partition.assigned = false;
        }
        if closed.count() > 0 {
            self.fetcher.consumer.incremental_unassign(&closed)?;
        }
        Ok(())
    }

    /// Takes what has come, up to one batch.
    fn fetch(&mut self) -> Result<(), Failure> {
        let (mut records, mut bytes, mut wait) = (0, 0, TENDED_EVERY);
        while records < BATCH_RECORDS
            && bytes < BATCH_BYTES
            && !self.spoilt
            && let Some(polled) = self.fetcher.poll(std::mem::take(&mut wait))
        {
            match polled {
                Polled::Record(record) => {
                    (records, bytes) = (records + 1, bytes + record.value().map_or(0, <[u8]>::len));
                    let Some(at) = self.input_of(record.topic()) else { continue };
                    let (number, next) = (record.partition(), record.offset() + 1);
                    self.take((at, number), next, Some(record))?;
                }
                Polled::End(end) => {
                    let Some(at) = self.input_of(end.topic.as_bytes()) else { continue };
                    self.take((at, end.partition), end.offset, None)?;
                }
                Polled::Failed(Some(place), code) => {
                    let key = self.input_of(place.topic.as_bytes()).map(|at| (at, place.partition));
                    let open = key.and_then(|key| self.partitions.get_mut(&key)?.open.as_mut());
                    if let Some(open) =
                        open.filter(|_| !matches!(code, Code::BrokerTransportFailure | Code::Resolve))
                    {
                        open.then.get_or_insert(
                            format!("offset {}: {}", place.offset, Failure::from(code)).into(),
                        );
                    }
                }
                // The library mends a lost connection by itself, and the survey tells of a missing topic.
                Polled::Failed(None, code) if !matches!(code, Code::Fatal | Code::Authentication) => {}
                Polled::Failed(None, code) => return Err(code.into()),
                Polled::Log(line) => {
                    if let Some((at, id)) =
                        new_id(&line).and_then(|(topic, id)| Some((self.input_of(topic.as_bytes())?, id)))
                    {
                        self.spoilt |= self.inputs[at].1.replace(id).is_some_and(|before| before != id);
                    }
                }
            }
        }
        opening::bind(&mut self.link, self.partitions.values_mut())
    }

    fn input_of(&self, topic: &[u8]) -> Option<usize> {
        self.bridge.config.inputs.iter().position(|input| input.topic.as_bytes() == topic)
    }

    /// Lets a record wait, or the news that the partition ends at `next`.
    fn take(&mut self, key: (usize, i32), next: u64, record: Option<Fetched>) -> Result<(), Failure> {
        let (Some(partition), (reading, fetched_id)) =
            (self.partitions.get_mut(&key), &mut self.inputs[key.0])
        else {
            return Ok(());
        };
        let is_fetched =
            |open: &&mut super::partition::Open| open.then.is_none() && open.sender.undecided().len() == 0;
        let Some(open) = partition.open.as_mut().filter(is_fetched).filter(|_| partition.assigned) else {
            return Ok(());
        };
        if fetched_id.unwrap_or(0) != open.topic_id {
            open.then = Some("the library fetches from a topic with another id: it was created anew".into());
            return Ok(());
        }
        let what = record.map_or(What::End, |record| match reading.record(&record) {
            None => What::Tombstone,
            Some(_) if let Some((_, why)) = partition.refused.filter(|(number, _)| *number == next) => {
                What::Bad(record, why.to_owned())
            }
            Some(Ok(said)) => What::Event(record, said),
            Some(Err(reason)) => What::Bad(record, shortened(&reason)),
        });
        if matches!(what, What::Bad(..)) {
            self.doubted.insert(key.0);
            // Another reader may have taken it with newer types. That is no sign of another history.
            if open.stage == Stage::Comparing {
                let Bridge { config, domains, replicas, .. } = self.bridge;
                domains.learn(&config.inputs[key.0].domain, replicas)?;
                if !Arc::ptr_eq(self.domains, &domains.get()) {
                    partition.begin_again();
                    return Ok(());
                }
            }
        }
        let item = Item { next, what };
        if open.stage == Stage::Comparing {
            opening::compare(self.bridge, &mut self.link, partition, &item)?;
        }
        if let Some(open) = partition.open.as_mut().filter(|open| open.stage == Stage::Reading)
            && (next > open.sender.numbered() || matches!(item.what, What::End))
        {
            open.waiting.push_back(item);
        }
        Ok(())
    }

    /// Sends all that waits, in as many rounds as refusals and large events ask for.
    fn submit(&mut self) -> Result<(), Failure> {
        let Reader { bridge, partitions, client, link, bad, .. } = self;
        loop {
            let mut busy = Vec::new();
            for partition in partitions.values_mut() {
                match &mut partition.open {
                    Some(open) if !open.waiting.is_empty() => busy.push(partition),
                    Some(open) => open.then.take().into_iter().for_each(|failure| partition.stop(&failure)),
                    None => {}
                }
            }
            if busy.is_empty() {
                return Ok(());
            }
            // Such a cluster would call each carrier unreadable, and good records would count as bad.
            if !link.takes_carriers() && !client.keeps_order() {
                return Err("the cluster has an old engine version in force: run `assizectl upgrade`".into());
            }
            for partition in &mut busy {
                if let Err(failure) = large::submit(bridge, client, link, partition) {
                    partition.stop(&failure);
                }
            }
            numbered::submit(bridge, client, link, bad, &mut busy)?;
        }
    }
}

/// The topic and its id, if the library's line says that it has learnt one. That line comes before any record of it.
fn new_id(line: &str) -> Option<(&str, u128)> {
    let (before, ids) = line.split_once(" changed id from ")?;
    let id = base64::engine::general_purpose::STANDARD_NO_PAD.decode(ids.rsplit(' ').next()?).ok()?;
    Some((before.rsplit(' ').next()?, u128::from_be_bytes(id.try_into().ok()?)))
}

/// One request to the cluster has room for this many.
pub(super) const BATCH_RECORDS: usize = 8000;
const BATCH_BYTES: usize = 4 << 20;
const TENDED_EVERY: Duration = Duration::from_millis(50);

/// A broker answers after 5 ms, and not at each record. Under load that spares more time than it takes. But an idle
/// reader then asks 200 times a second, and each request lists all partitions. So a reader of many waits for a record.
const GATHERING: [(&str, &str); 2] = [("fetch.min.bytes", "65536"), ("fetch.wait.max.ms", "5")];
const GATHERED_PARTITIONS_MAX: usize = 64;
