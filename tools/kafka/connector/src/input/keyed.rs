//! Records with a key of their own (K26). They go in as `submit` sends them, and their offsets are skipped afterwards.
//!
//! A reader may die in between, and a key is forgotten after the TTL. So a second source of the partition holds the
//! deadline under which events are sent. The next reader repeats them under the same one. Then each is a duplicate, or
//! takes effect for the first time, or has expired. In the last case nobody knows, and the partition stops.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use assize_client::{AnswerOwned, Client, NewEvent, Outcome, Sender, SenderTurn, SourceLink};
use assize_domain::{DomainId, EngineReason, StreamTime};
use assize_wire::outcome::Status;

use super::partition::{Item, Open, Partition, What};
use super::reader::BATCH_RECORDS;
use super::record::Said;
use super::room::{NO_ROOM, Room};
use crate::{Bridge, Failure};

/// The source whose number taken is the deadline; 0 while no event is under way.
pub(super) struct Deadline {
    sender: Sender,
    ns: u64,
    /// So many of the next records may have been sent by the reader before. The deadline stays until they are decided.
    pub(super) in_doubt: usize,
    used: Instant,
}

/// Its name, from that of the partition's source.
pub(crate) fn deadline_name(source: &str) -> String {
    source.replacen("kafka:", "kafka-d:", 1)
}

impl Deadline {
    pub(super) fn of(sender: Sender) -> Deadline {
        let ns = sender.numbered();
        Deadline { sender, ns, in_doubt: if ns == 0 { 0 } else { BATCH_RECORDS }, used: Instant::now() }
    }

    fn set(&mut self, ns: u64) {
        self.ns = ns;
        self.sender.move_to(ns);
    }

    /// Notes that nothing is under way, if that has been so for a while. Then no pause of the reader stops it.
    pub(super) fn clear_after(&mut self, idle: Duration) {
        if self.ns > 0 && self.in_doubt == 0 && self.used.elapsed() >= idle {
            self.set(0);
        }
    }
}

/// Sends the deadlines that were set.
pub(super) fn store<'a, 'b: 'a>(
    link: &mut SourceLink,
    all: impl Iterator<Item = &'a mut Partition<'b>>,
) -> Result<(), Failure> {
    fn sender<'a>(partition: &'a mut Partition<'_>) -> Option<&'a mut Sender> {
        Some(&mut partition.open.as_mut()?.deadline.as_mut()?.sender)
            .filter(|sender| sender.undecided().len() > 0)
    }
    let mut set: Vec<_> =
        all.filter_map(|partition| sender(partition).is_some().then_some(partition)).collect();
    let mut turns: Vec<_> =
        set.iter_mut().filter_map(|partition| sender(partition)).map(SenderTurn::of).collect();
    link.flush(&mut turns)?;
    let refusals: Vec<_> = turns.into_iter().map(|turn| turn.refused).collect();
    for (partition, error) in
        set.into_iter().zip(refusals).filter_map(|(partition, refused)| Some((partition, refused?)))
    {
        partition.stop(&error.into());
    }
    Ok(())
}

/// Submits the events with keys that come next in each partition, and marks them as decided or as bad.
pub(super) fn submit(
    bridge: &Bridge,
    (client, link): (&mut Client, &mut SourceLink),
    room: &mut Room,
    busy: &mut [&mut Partition<'_>],
) -> Result<(), Failure> {
    let (now, ttl_ns) = (client.stream_time().0, client.welcome().warden_ttl_ns);
    for open in busy.iter_mut().filter_map(|partition| partition.open.as_mut()) {
        if next_with_keys(open).next().is_some()
            && let Some(deadline) = &mut open.deadline
        {
            deadline.used = Instant::now();
            if deadline.in_doubt == 0 && deadline.ns < now + ttl_ns / 4 {
                deadline.set(now + ttl_ns / 2);
            }
        }
    }
    store(link, busy.iter_mut().map(|partition| &mut **partition))?;
    let mut sent = Vec::new();
    for (of, partition) in busy.iter().enumerate() {
        let Some(open @ Open { deadline: Some(deadline), .. }) = &partition.open else { continue };
        let (places, events): (Vec<usize>, Vec<NewEvent>) =
            next_with_keys(open).map(|(at, said)| (at, event(partition.domain, said, deadline.ns))).unzip();
        sent.extend(
            client.enqueue_in_order(&events)?.into_iter().zip(places).map(|(ticket, at)| (ticket, of, at)),
        );
    }
    let (mut answers, mut heard) = (HashMap::new(), Instant::now());
    while answers.len() < sent.len() {
        let done = client.poll(Duration::from_secs(1))?;
        if !done.is_empty() {
            heard = Instant::now();
        } else if heard.elapsed() > ANSWERED_WITHIN {
            return Err("the cluster does not answer".into());
        }
        answers.extend(done.into_iter().map(|done| (done.ticket, done.outcome)));
    }
    for of_partition in sent.chunk_by(|one, other| one.1 == other.1) {
        for (nth, (ticket, of, at)) in of_partition.iter().enumerate() {
            let answer = match &answers[ticket] {
                Outcome::Answered(answer) => Some(answer).inspect(|answer| room.note_answer(answer)),
                Outcome::Unknown => None,
            };
            // One that is undecided behind the first is sent again in the next round.
            if let (Err(failure), 0) = (settle(bridge, client, busy[*of], *at, answer), nth) {
                busy[*of].stop(&failure);
            }
        }
    }
    Ok(())
}

/// The events with keys that no event without one precedes, each with its place among those that wait.
fn next_with_keys(open: &Open) -> impl Iterator<Item = (usize, &Said)> {
    let items = open.waiting.iter().take(open.allowed).enumerate();
    let events = items
        .filter_map(|(at, item)| if let What::Event(_, said) = &item.what { Some((at, said)) } else { None });
    events.take_while(|(_, said)| said.key.is_some())
}

fn event(domain: DomainId, said: &Said, deadline_ns: u64) -> NewEvent {
    let deadline = Some(StreamTime(said.deadline_ns.unwrap_or(u64::MAX).min(deadline_ns)));
    NewEvent {
        key: said.key,
        deadline,
        domain,
        version: said.payload.version,
        payload: said.payload.bytes.clone(),
    }
}

/// Notes what became of an event, or says why it is undecided.
fn settle(
    bridge: &Bridge,
    client: &Client,
    partition: &mut Partition<'_>,
    at: usize,
    answer: Option<&AnswerOwned>,
) -> Result<(), Failure> {
    let Some(Open { waiting, deadline: Some(deadline), .. }) = &mut partition.open else { return Ok(()) };
    let Item { next, what } = &mut waiting[at];
    let offset = *next - 1;
    let own_deadline =
        matches!(what, What::Event(_, said) if said.deadline_ns.is_some_and(|own| own < deadline.ns));
    let bad = match answer.map(|answer| (answer.status, answer.reason)) {
        None => return Err(format!("the cluster has not decided offset {offset} in time").into()),
        Some((Status::Full, _)) => {
            return Err(format!("offset {offset} waits: the cluster's table of keys is full").into());
        }
        Some((Status::Expired, _)) if own_deadline && client.stream_time().0 < deadline.ns => {
            Some("its deadline_ns has passed")
        }
        Some((Status::Expired, _)) => {
            return Err(partition.stuck(&format!(
                "up to {BATCH_RECORDS} records from offset {offset} on were under way when the reader last ended, and their keys may \
                 be forgotten by now. Look in the outcomes for the last one that took effect"
            )));
        }
        Some((Status::Conflict, _)) => Some("its key was used for another event"),
        Some((_, reason)) if reason == EngineReason::NoRoom.number() => Some(NO_ROOM),
        Some((Status::Invalid, reason)) => Some(
            bridge.domains.get().reason(partition.domain, reason).unwrap_or("the cluster cannot read it"),
        ),
        Some(_) => None,
    };
    if let (What::Event(record, _), Some(reason)) = (std::mem::replace(what, What::Decided), bad) {
        *what = What::Bad(record, reason.to_owned());
    }
    Ok(())
}

const ANSWERED_WITHIN: Duration = Duration::from_secs(12);
