//! The writer (K16 to K24): outcomes, states and the position that they reach go to Kafka in one transaction.

use std::collections::BTreeMap;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::thread;
use std::time::Duration;

use assize_setup::config::KafkaOutput;
use rdkafka::Message;
use rdkafka::message::{Header, Headers, OwnedHeaders, OwnedMessage};
use rdkafka::producer::{BaseRecord, Producer as _};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::brokers::{self, PATIENCE, Producer};
use crate::output::{Output, Place, Record, partition_of};
use crate::replicas::Followed;
use crate::tails::Tails;
use crate::task::Task;
use crate::{Bridge, Failure};

/// The value of the last record in `positions`.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Position {
    cluster: String,
    /// Rises with each `move`. Places compare only within a run.
    run: u64,
    /// All outcomes through here are written: `SLOT.SHARD.INDEX` or `SLOT`.
    after: String,
    /// The stream time there; 0 if it is not known.
    time_ns: u64,
}

/// The one producer that may write, and what its predecessors have left.
pub(crate) struct Writer<'a> {
    topics: &'a KafkaOutput,
    producer: Producer,
    position: Option<Position>,
    /// By topic and partition, the run and the place of the last record.
    tails: BTreeMap<String, Vec<Option<(u64, Place)>>>,
}

/// Writes until the task is over, or something fails. No transaction is ever repeated from memory (K19).
pub(crate) fn write(bridge: &Bridge, task: &Task) -> Result<(), Failure> {
    let mut writer = Writer::take_over(bridge)?;
    let mut position = writer.resume(bridge)?;
    let output = Output::new(writer.topics, &bridge.config.inputs);
    let (sender, followed) = sync_channel(TRANSACTION_OUTCOMES);
    let after = position.after.clone();
    thread::scope(move |scope| {
        scope.spawn(move || bridge.replicas.follow(after, &sender));
        // Dropped on every way out, which ends that thread.
        let followed = followed;
        let mut reached = slot_of(&position.after);
        while task.goes_on() {
            {
                let mut figures = task.figures();
                // Other outcomes may have the same time.
                (figures.stopped, figures.reached, figures.written_ns) =
                    (false, Some(reached), position.time_ns.checked_sub(1));
            }
            let first = match followed.recv_timeout(Duration::from_millis(200)) {
                Ok(Followed::Nothing) | Err(RecvTimeoutError::Timeout) => continue,
                first => first.map_err(|_| "the outcome stream has ended")?,
            };
            writer.producer.begin_transaction()?;
            let mut written = 0;
            for next in [first].into_iter().chain(followed.try_iter()).take(TRANSACTION_OUTCOMES) {
                match next {
                    Followed::Nothing => {}
                    Followed::Failed(failure) => return Err(failure),
                    Followed::Gone(oldest) => {
                        writer.send_missing(bridge, &position, &oldest)?;
                        let lost = format!("the outcomes after {} through slot {oldest}", position.after);
                        task.note_bad(1, format!("no replica has {lost} any more; states may be old"));
                        position.after = oldest;
                    }
                    Followed::Outcome(line) => {
                        if writer.topics.states.is_some() && line.lacks_states() {
                            task.note_bad(
                                1,
                                format!(
                                    "the states at {} were not kept: a replica ran without `states`",
                                    line.position
                                ),
                            );
                        }
                        let records = output.records(&line);
                        written += u64::from(!records.is_empty());
                        records.iter().try_for_each(|record| writer.send(position.run, record, None))?;
                        (reached, position.time_ns, position.after) =
                            (line.slot, line.time_ns, line.position);
                    }
                }
            }
            writer.commit(&position)?;
            task.figures().records += written;
        }
        Ok(())
    })
}

impl<'a> Writer<'a> {
    /// K17: it fences first and reads afterwards. Otherwise the old writer could commit in between.
    pub(crate) fn take_over(bridge: &'a Bridge) -> Result<Writer<'a>, Failure> {
        let topics = bridge.config.out.as_ref().ok_or("the configuration has no [kafka.out]")?;
        let producer = bridge.brokers.producer(Some(&topics.positions))?;
        let ends = Tails::new(bridge)?;
        let position =
            ends.last(&topics.positions, 0, |record| serde_json::from_slice(record.payload()?).ok())?;
        let mut tails = BTreeMap::new();
        for topic in topics.states.iter().chain([&topics.outcomes]).flat_map(|pattern| bridge.topics(pattern))
        {
            let partitions = brokers::partitions(&ends.committed, &topic)
                .map_err(|failure| format!("{topic}: {failure}"))?;
            let last: Result<_, _> = (0..partitions.len() as i32)
                .map(|partition| ends.last(&topic, partition, place_of))
                .collect();
            tails.insert(topic, last?);
        }
        Ok(Writer { topics, producer, position, tails })
    }

    /// Where to go on. It does not guess (K24).
    fn resume(&mut self, bridge: &Bridge) -> Result<Position, Failure> {
        let why = match self.position.clone() {
            None if self.last_run() == 0 => return self.begin_run(bridge, "oldest"),
            None => "the output topics have records, and `positions` has none".to_owned(),
            Some(position) if position.cluster != bridge.replicas.cluster()? => {
                format!("`positions` belongs to cluster {}", position.cluster)
            }
            Some(position) if slot_of(&position.after) > bridge.replicas.look()? => {
                format!("no replica has reached {}, which is written", position.after)
            }
            Some(position) => return Ok(position),
        };
        Err(format!("{why}. If that stays so, decide with `assize kafka move --outcomes --to POSITION`")
            .into())
    }

    /// Commits a new run that begins after a position, or at `oldest` or `now`.
    pub(crate) fn begin_run(&mut self, bridge: &Bridge, from: &str) -> Result<Position, Failure> {
        let (cluster, after) = (bridge.replicas.cluster()?, bridge.replicas.resolve(from)?);
        let position = Position { cluster, run: self.last_run() + 1, after, time_ns: 0 };
        self.producer.begin_transaction()?;
        self.commit(&position).map(|()| position)
    }

    fn last_run(&self) -> u64 {
        let runs = self.tails.values().flatten().flatten().map(|(run, _)| *run);
        runs.chain(self.position.as_ref().map(|position| position.run)).max().unwrap_or(0)
    }

    /// Sends a record, unless its partition has it: a delayed commit can commit half of the next transaction (K17).
    fn send(&self, run: u64, record: &Record, partition: Option<usize>) -> Result<(), Failure> {
        let tails = self
            .tails
            .get(&record.topic)
            .ok_or_else(|| format!("this program lacks the domain of {}", record.topic))?;
        let partition = partition.unwrap_or_else(|| partition_of(record.key.as_bytes(), tails.len()));
        if tails[partition] >= Some((run, record.place)) {
            return Ok(());
        }
        let [slot, shard, index, change] = record.place;
        let header = Header { key: PLACE, value: Some(&format!("{run}.{slot}.{shard}.{index}.{change}")) };
        let sent = BaseRecord::to(&record.topic).partition(partition as i32).key(record.key.as_bytes());
        let sent = BaseRecord { payload: record.value.as_ref().map(String::as_bytes), ..sent };
        brokers::send(&self.producer, sent.headers(OwnedHeaders::new().insert(header)))
    }

    /// K23: tells the readers of each partition which outcomes they will never see.
    fn send_missing(&self, bridge: &Bridge, position: &Position, through: &str) -> Result<(), Failure> {
        let value =
            Some(json!({"status": "missing", "after": position.after, "through": through}).to_string());
        for topic in bridge.topics(&self.topics.outcomes) {
            let record = Record {
                topic,
                key: "missing".to_owned(),
                value: value.clone(),
                place: [slot_of(through), u16::MAX.into(), 0, 0],
            };
            (0..self.tails[&record.topic].len())
                .try_for_each(|partition| self.send(position.run, &record, Some(partition)))?;
        }
        Ok(())
    }

    /// K18: the position leaves last, so no commit can hold it without its outcomes.
    fn commit(&self, position: &Position) -> Result<(), Failure> {
        brokers::deliver(&self.producer)?;
        let value = json!(position).to_string();
        let record = BaseRecord::to(&self.topics.positions)
            .partition(0)
            .key(&b"position"[..])
            .payload(value.as_bytes());
        brokers::send(&self.producer, record)?;
        brokers::deliver(&self.producer)?;
        Ok(self.producer.commit_transaction(2 * PATIENCE)?)
    }
}

fn place_of(record: &OwnedMessage) -> Option<(u64, Place)> {
    let text = str::from_utf8(record.headers()?.iter().find(|header| header.key == PLACE)?.value?).ok()?;
    let numbers: Vec<u64> = text.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
    let [run, place @ ..]: [u64; 5] = numbers.try_into().ok()?;
    Some((run, place))
}

pub(crate) fn slot_of(position: &str) -> u64 {
    position.split('.').next().and_then(|slot| slot.parse().ok()).unwrap_or(0)
}

const PLACE: &str = "assize-place";
/// A transaction takes what came during the one before, so there is no commit interval to choose.
const TRANSACTION_OUTCOMES: usize = 10_000;
