//! Events that are too large for a carrier. They go in one at a time, and the reader looks for room first (K26, K29).

use assize_client::{Client, NewEvent, SenderTurn, SourceLink};
use assize_domain::{DomainId, EngineReason, EntityId, StreamTime};
use assize_wire::event::EVENT_HEADER_BYTES;
use assize_wire::limits::EVENT_PAYLOAD_BYTES_MAX;
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;

use super::partition::{Item, Open, Partition, What};
use super::record::Said;
use super::refusal::{self, Refusal};
use crate::{Bridge, Failure};

pub(super) fn is_large(said: &Said) -> bool {
    said.payload.bytes.len() > EVENT_PAYLOAD_BYTES_MAX - EVENT_HEADER_BYTES
}

/// Decides the partition's next record if it is a large event. After an error the partition must stop.
pub(super) fn submit(
    bridge: &Bridge,
    client: &mut Client,
    link: &mut SourceLink,
    partition: &mut Partition<'_>,
) -> Result<(), Failure> {
    let domain = partition.domain;
    let Some(Open { sender, deadline, waiting, .. }) = &mut partition.open else { return Ok(()) };
    let Some(Item { next, what: What::Event(_, said) }) = waiting.front() else { return Ok(()) };
    if !is_large(said) {
        return Ok(());
    }
    let offset = next - 1;
    if lacks_room(bridge, client, domain, &said.entities)? {
        return Err(refusal::waits_for_room(offset));
    }
    let refused = if let Some(deadline) = deadline.as_mut().filter(|_| said.key.is_some()) {
        let deadline_ns = deadline.renew(client, link)?;
        let event = NewEvent {
            key: said.key,
            deadline: Some(StreamTime(said.deadline_ns.unwrap_or(u64::MAX).min(deadline_ns))),
            ..NewEvent::new(domain, said.payload.version, said.payload.bytes.clone())
        };
        let answer = client.submit(&[event])?.remove(0);
        match answer.status {
            Status::Full | Status::Expired | Status::Conflict | Status::Invalid => {
                Refusal::of(bridge, client, partition, 0, (answer.status, answer.reason), deadline_ns)
            }
            // Its key has this outcome now, so it cannot wait.
            _ if answer.reason == NO_ROOM => Some(Refusal::Bad("the cluster had no room for a new entity")),
            _ => None,
        }
    } else {
        sender.skip_through(offset);
        sender.push(*next, domain, said.payload.version, &said.payload.bytes)?;
        let mut turn = [SenderTurn::of(sender)];
        link.flush(&mut turn)?;
        let [SenderTurn { decided, refused, .. }] = turn;
        if let Some(error) = refused {
            partition.handle_refusal(error, &bridge.domains.get());
            return Ok(());
        }
        if decided.last().is_some_and(|answer| answer.reason == NO_ROOM) {
            return Err(move_back(link, partition, offset));
        }
        None
    };
    match refused {
        Some(refusal) => refusal.settle(partition),
        None => {
            partition.open.iter_mut().for_each(|open| open.waiting[0].what = What::Decided);
            Ok(())
        }
    }
}

/// K29: whether one of these entities is new, and its table is full. Without the right `read` all count as new.
fn lacks_room(
    bridge: &Bridge,
    client: &mut Client,
    domain: DomainId,
    entities: &[EntityId],
) -> Result<bool, Failure> {
    let tables = bridge.replicas.tables()?;
    let domains = bridge.domains.get();
    let routing = Routing { seed: client.welcome().routing_seed, shards: tables.len() as u16 };
    let has_full_table = |id: &EntityId| {
        let table = &tables[usize::from(domains.home_of(&routing, domain, *id).0)];
        table.entities >= table.entities_capacity
    };
    let at_risk: Vec<EntityId> = entities.iter().copied().filter(has_full_table).collect();
    if at_risk.is_empty() {
        return Ok(false);
    }
    let name = domains.newest_of(domain).map_or("", |known| known.name());
    let may_read = bridge.replicas.rights()?.has(&format!("read {name}"));
    Ok(!may_read || client.read(domain, &at_risk)?.iter().any(Option::is_none))
}

/// The table was full after all, so the log has rejected the event and taken its number. This frees that number.
fn move_back(link: &mut SourceLink, partition: &mut Partition<'_>, offset: u64) -> Failure {
    if let Some(Open { sender, .. }) = &mut partition.open {
        sender.move_to(offset);
        let mut turn = [SenderTurn::of(sender)];
        partition.moved = link.flush(&mut turn).is_ok() && turn[0].refused.is_none();
    }
    match partition.moved {
        true => refusal::waits_for_room(offset),
        false => {
            format!("offset {offset} was rejected for lack of room: send it again when there is room").into()
        }
    }
}

const NO_ROOM: u16 = EngineReason::NoRoom.number();
