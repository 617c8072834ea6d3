//! The one producer that may write to the output topics, and what its predecessors have left there (K17).

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use assize_setup::config::KafkaOutput;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseRecord, Producer as _};
use serde_json::json;

use super::position::{Layout, Place, Position, States, place_after, position_of};
use super::records::{Piece, partition_of};
use super::standing::Standing;
use super::tails::{Seen, Tails};
use crate::brokers::{self, PATIENCE, Producer};
use crate::native::Fetched;
use crate::topics::{self, Admin};
use crate::{Bridge, Failure};

/// A record's run and place.
type Mark = (u64, Place);

/// Holds the transactional id until somebody else takes it.
pub(crate) struct Holder<'a> {
    bridge: &'a Bridge,
    out: &'a KafkaOutput,
    producer: Producer,
    batch_bytes: usize,
    /// What the next commit stores.
    pub(crate) position: Position,
    /// Those that have topics.
    pub(super) domains: Vec<String>,
    /// In the order of [`Bridge::output_topics`]: the name, and for each partition the mark of its last record.
    topics: Vec<(String, Vec<Option<Mark>>)>,
    header: String,
}

/// What the topics say of how far they are written.
pub(crate) enum Found {
    Position(Position, Standing),
    /// No position. The highest run of any record, and the last place that this cluster has written, if there are such.
    Records(u64, Option<Mark>),
}

impl Found {
    /// It reads what is committed and fences nobody, unless the caller has.
    pub(crate) fn read(bridge: &Bridge, tails: &Tails, settled: bool) -> Result<(Found, i64), Failure> {
        if let Some((position, at_ms)) = tails.position(&bridge.out()?.positions, settled)? {
            let standing = position.standing(bridge)?;
            return Ok((Found::Position(position, standing), at_ms));
        }
        Ok((Found::of_records(bridge, tails, settled)?, 0))
    }

    /// The same where `positions` has nothing.
    pub(crate) fn of_records(bridge: &Bridge, tails: &Tails, settled: bool) -> Result<Found, Failure> {
        let (cluster, mut all) = (bridge.replicas.cluster()?, Vec::new());
        for topic in bridge.output_topics(&bridge.output_domains()?) {
            let read = |record: &Fetched| {
                place_of(record).map(|place| (place, record.header(CLUSTER) == Some(cluster.as_bytes())))
            };
            let partitions = tails.topics.described(&topic)?.in_sync.len();
            let last = tails.last(&topic, partitions, settled, |record| {
                Ok(read(record).map_or(Seen::Other, Seen::Found))
            })?;
            all.extend(last.into_iter().flatten());
        }
        let own = all.iter().filter(|(_, is_own)| *is_own).map(|(place, _)| *place).max();
        Ok(Found::Records(all.iter().map(|((run, _), _)| *run).max().unwrap_or(0), own))
    }

    /// Whether the writer goes on by itself (K24).
    pub(crate) fn allows(&self) -> Result<(), Failure> {
        let advice = match self {
            Found::Position(position, standing) => return position.allows(*standing),
            Found::Records(0, _) => return Ok(()),
            Found::Records(_, None) => {
                "If they are another cluster's, begin with `assize kafka move --outcomes --to oldest`"
                    .to_owned()
            }
            Found::Records(_, Some((_, place))) => {
                format!(
                    "To go on after this cluster's last one: `assize kafka move --outcomes --to {}`",
                    position_of(*place)
                )
            }
        };
        Err(format!("the output topics have records, and `positions` has none. {advice}").into())
    }
}

impl<'a> Holder<'a> {
    /// It fences first and reads afterwards. Otherwise the old writer could commit in between.
    pub(crate) fn take_over(bridge: &'a Bridge, tails: &Tails) -> Result<(Holder<'a>, Found), Failure> {
        let domains = bridge.output_domains()?;
        let (out, names, admin) =
            (bridge.out()?, bridge.output_topics(&domains), Admin::new(&bridge.brokers)?);
        let batch_bytes = names
            .iter()
            .fold(bridge.batch_bytes.load(Ordering::Relaxed), |bytes, topic| admin.batch_bytes(topic, bytes));
        let producer = bridge.brokers.producer(Some(&out.positions), batch_bytes)?;
        let (found, at_ms) = Found::read(bridge, tails, true)?;
        let position = match &found {
            Found::Position(position, _) => position.clone(),
            Found::Records(run, _) => Position { run: *run, ..Position::default() },
        };
        let mut holder = Holder {
            bridge,
            out,
            producer,
            batch_bytes,
            position,
            domains,
            topics: Vec::new(),
            header: String::new(),
        };
        let (mut layouts, states) = (
            BTreeMap::new(),
            out.states.iter().flat_map(|pattern| topics::named(pattern, &holder.domains)).collect::<Vec<_>>(),
        );
        for topic in names {
            let (described, position) = (tails.topics.described(&topic)?, &holder.position);
            let mut layout =
                Layout { id: format!("{:032x}", described.id), partitions: described.in_sync.len() };
            let mut last = match found {
                Found::Position(..) => {
                    tails.last(&topic, layout.partitions, true, |record| holder.judge(record, at_ms))?
                }
                Found::Records(..) => vec![None; layout.partitions],
            };
            let is_half_written = last.iter().flatten().any(|(run, [slot, shard, index, _])| {
                (*run, [*slot, *shard, *index, 0]) > (position.run, place_after(&position.after))
            });
            match position.topics.get(&topic).filter(|before| before.id == layout.id) {
                // K30: an entity's next state must replace its last one, and a repeated record must meet its first
                // copy.
                Some(before) if states.contains(&topic) || is_half_written => {
                    layout.partitions = before.partitions
                }
                None if states.contains(&topic) && holder.position.states == States::Whole => {
                    let is_empty = || last.iter().all(Option::is_none) && !position.after.is_empty();
                    if !position.topics.is_empty()
                        || is_empty() && has_nothing(tails, &topic, layout.partitions)?
                    {
                        holder.position.states = States::Lacking;
                    }
                }
                _ => {}
            }
            last.resize(layout.partitions, None);
            layouts.insert(topic.clone(), layout);
            holder.topics.push((topic, last));
        }
        holder.position.topics = layouts;
        Ok((holder, found))
    }

    /// Whether a record was written under the position that was found (K32). Other clusters may share the topic.
    fn judge(&self, record: &Fetched, position_ms: i64) -> Result<Seen<Mark>, Failure> {
        let Position { cluster, run, after, topics, .. } = &self.position;
        let is_own = match (place_of(record), record.header(CLUSTER)) {
            (None, _) => false,
            (Some(_), Some(named)) => named == cluster.as_bytes(),
            // Release 0.1.1 names no cluster. Its records count only beside a position of its own.
            (Some((of_run, place)), None)
                if topics.is_empty() && of_run == *run && place[..3] > place_after(after)[..3] =>
            {
                self.is_of_this_log(record, place)?
            }
            (Some((of_run, _)), None) => topics.is_empty() && of_run <= *run,
        };
        Ok(match place_of(record).filter(|_| is_own) {
            Some(place) => Seen::Found(place),
            None if record.timestamp_ms() < position_ms - CLOCKS_APART_MS => Seen::Old,
            None => Seen::Other,
        })
    }

    fn is_of_this_log(&self, record: &Fetched, place: Place) -> Result<bool, Failure> {
        let Some(line) = self.bridge.replicas.outcome_at(place)? else { return Ok(false) };
        let value: serde_json::Value =
            serde_json::from_slice(record.value().unwrap_or(b"null")).unwrap_or_default();
        Ok(match place[3].checked_sub(1) {
            None => value["time_ns"] == line.time_ns,
            Some(at) => {
                let change = line.changes.as_ref().and_then(|changes| changes.get(at as usize));
                let is_named =
                    |entity: &str| record.key().is_some_and(|key| key.ends_with(entity.as_bytes()));
                change.is_some_and(|change| {
                    is_named(&change.entity) && change.state_bytes.as_deref() == value["state_bytes"].as_str()
                })
            }
        })
    }

    /// Makes the next commit begin a new run after a position.
    pub(crate) fn begin_run(&mut self, after: String) -> Result<(), Failure> {
        let position = &mut self.position;
        (position.cluster, position.run, position.after, position.time_ns) =
            (self.bridge.replicas.cluster()?, position.run + 1, after, 0);
        Ok(())
    }

    /// Begins a transaction. With `early` the old position goes first, so that one request adds all partitions to it.
    pub(crate) fn begin(&self, early: bool) -> Result<(), Failure> {
        self.producer.begin_transaction()?;
        if early { self.send_position() } else { Ok(()) }
    }

    /// Sends the records that `wanted` keeps, unless their partition has them: a delayed commit can commit half of the
    /// next transaction.
    pub(super) fn send(
        &mut self,
        piece: &Piece,
        mut wanted: impl FnMut(usize, &str, Place) -> bool,
    ) -> Result<(), Failure> {
        for record in &piece.records {
            let (key, tails) = (&piece.text[record.key.clone()], &self.topics[record.topic].1);
            let partition = partition_of(key.as_bytes(), tails.len());
            if tails[partition] < Some((self.position.run, record.place))
                && wanted(record.topic, key, record.place)
            {
                let value = record.value.clone().map(|value| &piece.text[value]);
                self.send_to((record.topic, partition), key, value, record.place)?;
            }
        }
        Ok(())
    }

    /// Sends states that no event has changed. Their place tells the next writer nothing that it must not believe.
    pub(super) fn send_unchanged(&mut self, piece: &Piece) -> Result<(), Failure> {
        for record in &piece.records {
            let (key, tails) = (&piece.text[record.key.clone()], &self.topics[record.topic].1);
            let partition = partition_of(key.as_bytes(), tails.len());
            let (_, place) = tails[partition]
                .unwrap_or_default()
                .max((self.position.run, place_after(&self.position.after)));
            self.send_to(
                (record.topic, partition),
                key,
                record.value.clone().map(|value| &piece.text[value]),
                place,
            )?;
        }
        Ok(())
    }

    /// K23: tells the readers of each partition which outcomes they will never see.
    pub(crate) fn send_missing(&mut self, after: &str, through: &str) -> Result<(), Failure> {
        let (value, place) = (
            json!({"status": "missing", "after": after, "through": through}).to_string(),
            place_after(through),
        );
        let outcomes = topics::named(&self.out.outcomes, &self.domains);
        for topic in 0..outcomes.len() {
            for partition in 0..self.topics[topic].1.len() {
                if self.topics[topic].1[partition] < Some((self.position.run, place)) {
                    self.send_to((topic, partition), "missing", Some(&value), place)?;
                }
            }
        }
        self.note_lacking();
        Ok(())
    }

    /// From now on `states` may be old.
    pub(crate) fn note_lacking(&mut self) {
        if self.out.states.is_some() && self.position.states == States::Whole {
            self.position.states = States::Lacking;
        }
    }

    fn send_to(
        &mut self,
        (topic, partition): (usize, usize),
        key: &str,
        value: Option<&str>,
        place: Place,
    ) -> Result<(), Failure> {
        let mut digits = itoa::Buffer::new();
        self.header.clear();
        self.header += digits.format(self.position.run);
        for number in place {
            self.header.push('.');
            self.header += digits.format(number);
        }
        let headers =
            OwnedHeaders::new_with_capacity(2).insert(Header { key: PLACE, value: Some(&self.header) });
        let headers = headers.insert(Header { key: CLUSTER, value: Some(&self.position.cluster) });
        let sent = BaseRecord::to(&self.topics[topic].0)
            .partition(partition as i32)
            .key(key.as_bytes())
            .headers(headers);
        brokers::send(&self.producer, BaseRecord { payload: value.map(str::as_bytes), ..sent })
    }

    fn send_position(&self) -> Result<(), Failure> {
        let value = json!(self.position).to_string();
        brokers::send(
            &self.producer,
            BaseRecord::to(&self.out.positions).partition(0).key(&b"position"[..]).payload(value.as_bytes()),
        )
    }

    /// Waits until the brokers have all records.
    pub(crate) fn deliver(&self) -> Result<(), Failure> {
        brokers::deliver(&self.producer)
    }

    /// K18: the position leaves last, so no commit can hold it without its outcomes.
    pub(crate) fn commit(&self) -> Result<(), Failure> {
        self.deliver()?;
        self.send_position()?;
        self.deliver()?;
        Ok(self.producer.commit_transaction(2 * PATIENCE)?)
    }

    /// Lets the producer renew its token.
    pub(super) fn tend(&self) {
        self.producer.poll(std::time::Duration::ZERO);
    }
}

/// K28: a user who may not see a topic's settings finds its limit by trying.
impl Drop for Holder<'_> {
    fn drop(&mut self) {
        if self.producer.context().was_too_large() {
            self.bridge.batch_bytes.store((self.batch_bytes / 8).max(1024), Ordering::Relaxed);
        }
    }
}

fn has_nothing(tails: &Tails, topic: &str, partitions: usize) -> Result<bool, Failure> {
    let ends = tails.topics.ends(topic, &(0..partitions as i32).collect::<Vec<_>>())?;
    Ok(ends.values().all(|ends| ends.low == ends.high))
}

fn place_of(record: &Fetched) -> Option<Mark> {
    let text = str::from_utf8(record.header(PLACE)?).ok()?;
    let numbers: Vec<u64> = text.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
    let [run, place @ ..]: [u64; 5] = numbers.try_into().ok()?;
    Some((run, place))
}

const PLACE: &str = "assize-place";
const CLUSTER: &str = "assize-cluster";
/// A record that is older than the position by this much was written before it.
const CLOCKS_APART_MS: i64 = 600_000;
