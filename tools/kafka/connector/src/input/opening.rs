//! Opens partitions, many in one request. A partition never jumps (K12), and stays with its topic's id (K25).

use std::collections::VecDeque;
use std::time::Instant;

use assize_client::{Sender, SenderTurn, SourceError, SourceLink};
use assize_domain::EngineReason;
use assize_domain::SourceReason;
use assize_wire::outcome::Status;
use assize_wire::source::fingerprint;

use super::deadline::{Deadline, deadline_name};
pub(crate) use super::partition::OTHER_HISTORY;
use super::partition::{Item, Open, Partition, Stage, What};
use super::record::source_name;
use super::survey::Surveyed;
use crate::topics::Ends;
use crate::{Bridge, Failure};

/// What a source's numbers may count.
#[derive(Clone, Copy)]
pub(crate) struct Origins {
    /// Offsets in this Kafka cluster. A source has this until it knows where it begins.
    pub(crate) cluster: u64,
    /// Offsets of this very topic.
    pub(crate) topic: u64,
}

impl Origins {
    pub(crate) fn of(cluster: &str, topic_id: u128) -> Origins {
        let topic = fingerprint(&[cluster.as_bytes(), &topic_id.to_be_bytes()].concat());
        Origins { cluster: fingerprint(cluster.as_bytes()), topic }
    }

    /// Whether a source with this origin reads on.
    pub(crate) fn include(self, origin: u64) -> bool {
        [0, self.cluster, self.topic].contains(&origin)
    }
}

/// Takes over the sources of closed partitions.
pub(super) fn open(
    bridge: &Bridge,
    link: &mut SourceLink,
    closed: Vec<(&mut Partition<'_>, &Surveyed)>,
) -> Result<(), Failure> {
    let name = |partition: &Partition<'_>| source_name(partition.topic, partition.number);
    // K26: first, so that the reader before cannot set a deadline that this one does not see.
    let deadlines = closed.iter().map(|(of, _)| of.has_keys.then(|| (deadline_name(&name(of)), 0)));
    let deadlines = open_all(link, deadlines)?;
    let unbound = closed.iter().map(|(of, topic)| (!of.moved).then(|| (name(of), topic.origins.cluster)));
    let mut unbound = open_all(link, unbound)?;
    let is_bound = |opened: &mut Result<Sender, SourceError>| match opened {
        Err(SourceError::Refused { reason, .. }) => *reason == SourceReason::OtherOrigin.number(),
        _ => false,
    };
    unbound.iter_mut().for_each(|opened| drop(opened.take_if(is_bound)));
    let bound = closed
        .iter()
        .zip(&unbound)
        .map(|((of, topic), opened)| opened.is_none().then(|| (name(of), topic.origins.topic)));
    let bound = open_all(link, bound)?;
    for (((partition, topic), deadline), (unbound, bound)) in
        closed.into_iter().zip(deadlines).zip(unbound.into_iter().zip(bound))
    {
        partition.moved = false;
        let (is_unbound, sender) = (unbound.is_some(), unbound.or(bound).expect("one of the two was tried"));
        match (sender, deadline.transpose()) {
            (Ok(sender), Ok(deadline)) => {
                partition.task.figures().reached = Some(sender.numbered());
                partition.open = Some(Open {
                    sender,
                    deadline: deadline.map(Deadline::of),
                    topic_id: topic.id,
                    unbound: is_unbound,
                    stage: Stage::Opened(Instant::now()),
                    waiting: VecDeque::new(),
                    copied: Default::default(),
                    then: None,
                });
            }
            (Err(error), _) | (_, Err(error)) => {
                partition.stop(&partition.explain(error, &bridge.domains.get()))
            }
        }
    }
    Ok(())
}

/// Opens each source that is named, with its origin.
fn open_all(
    link: &mut SourceLink,
    named: impl Iterator<Item = Option<(String, u64)>>,
) -> Result<Vec<Option<Result<Sender, SourceError>>>, Failure> {
    let senders = named.map(|named| named.map(|(name, origin)| link.sender(&name, origin)).transpose());
    let mut senders: Vec<Option<Sender>> = senders.collect::<Result<_, _>>()?;
    let mut turns: Vec<SenderTurn<'_>> = senders.iter_mut().flatten().map(SenderTurn::of).collect();
    link.flush(&mut turns)?;
    let mut refusals = turns.into_iter().map(|turn| turn.refused).collect::<Vec<_>>().into_iter();
    Ok(senders
        .into_iter()
        .map(|sender| sender.map(|sender| refusals.next().flatten().map_or(Ok(sender), Err)))
        .collect())
}

/// The offset from which an opened partition is fetched. None if it is not: it has stopped, or it is to be bound first.
pub(super) fn begin(
    link: &mut SourceLink,
    partition: &mut Partition<'_>,
    ends: Ends,
) -> Result<Option<u64>, Failure> {
    let Some(open) = &mut partition.open else { return Ok(None) };
    let (Ends { low, high, .. }, opened) = (ends, open.sender.opened().unwrap_or_default());
    let taken = if open.unbound && opened.taken == 0 { low } else { opened.taken };
    if taken > high {
        break_off(link, partition, &format!("the partition ends at offset {high}, and was read to {taken}"))?;
    } else if taken < low {
        partition
            .stop(&partition.stuck(&format!("Kafka has deleted the offsets {taken} to {} unread", low - 1)));
    } else if opened.last > low && (open.unbound || taken - opened.last < COMPARED_WITHIN) {
        open.stage = Stage::Comparing;
        return Ok(Some(opened.last - 1));
    } else if open.unbound {
        open.sender.move_to(taken);
    } else {
        open.stage = Stage::Reading;
        return Ok(Some(taken));
    }
    Ok(None)
}

/// K11: asks the log whether the first item that was fetched is its last event. Alone, since the log would take what
/// follows it in the same request.
pub(super) fn compare(
    bridge: &Bridge,
    link: &mut SourceLink,
    partition: &mut Partition<'_>,
    item: &Item,
) -> Result<(), Failure> {
    let Some(open) = &mut partition.open else { return Ok(()) };
    let opened = open.sender.opened().unwrap_or_default();
    match &item.what {
        // Compaction has removed it.
        _ if item.next != opened.last => {}
        What::End => {}
        What::Event(_, said) => {
            open.sender.push(opened.last, partition.domain, said.payload.version, &said.payload.bytes)?;
            let mut turn = [SenderTurn::of(&mut open.sender)];
            link.flush(&mut turn)?;
            match turn[0].refused.take() {
                None => {}
                // A publish has marked the event since it was taken, so nobody can compare it.
                Some(SourceError::Refused { reason, .. }) if reason == EngineReason::Internal.number() => {
                    open.sender.take_back();
                }
                Some(SourceError::Refused { status: Status::Conflict, .. }) => {
                    return break_off(link, partition, "the last record that was read is another one now");
                }
                Some(error) => {
                    partition.stop(&partition.explain(error, &bridge.domains.get()));
                    return Ok(());
                }
            }
        }
        _ => {
            let why = "the last record that was read is no event now: the topic has another history, or [[kafka.in]] has changed";
            partition.stop(&partition.stuck(why));
            return Ok(());
        }
    }
    match open.unbound {
        true => open.sender.move_to(opened.taken),
        false => open.stage = Stage::Reading,
    }
    Ok(())
}

/// Sends the moves that clear the origins of sources. The next open then sets the topic's.
pub(super) fn bind<'a, 'b: 'a>(
    link: &mut SourceLink,
    all: impl Iterator<Item = &'a mut Partition<'b>>,
) -> Result<(), Failure> {
    let is_moving = |open: &Open| open.sender.undecided().len() > 0;
    let mut moving: Vec<_> = all.filter(|partition| partition.open.as_ref().is_some_and(is_moving)).collect();
    let senders = moving.iter_mut().filter_map(|partition| partition.open.as_mut());
    let mut turns: Vec<_> = senders.map(|open| SenderTurn::of(&mut open.sender)).collect();
    link.flush(&mut turns)?;
    let refusals: Vec<_> = turns.into_iter().map(|turn| turn.refused).collect();
    for (partition, refused) in moving.into_iter().zip(refusals) {
        partition.moved = refused.is_none();
        match refused {
            None => partition.begin_again(),
            Some(error) => partition.stop(&error.into()),
        }
    }
    Ok(())
}

/// Stops a partition whose topic has kept its id and lost records. New records would soon hide that, so the source gets
/// an origin that no topic has: only `move` ends the stop.
fn break_off(link: &mut SourceLink, partition: &mut Partition<'_>, why: &str) -> Result<(), Failure> {
    let open = partition.open.take();
    partition.stop(&partition.stuck(&format!("{why}: the topic has another history")));
    let Some(Open { mut sender, .. }) = open else { return Ok(()) };
    sender.move_to(sender.numbered());
    let mut turn = [SenderTurn::of(&mut sender)];
    link.flush(&mut turn)?;
    if turn[0].refused.is_none() {
        open_all(link, [Some((source_name(partition.topic, partition.number), BROKEN_OFF))].into_iter())?;
    }
    Ok(())
}

const BROKEN_OFF: u64 = 1;

/// Records with keys leave the last numbered event far behind. Fetching all since then would take too long.
const COMPARED_WITHIN: u64 = 10_000;
