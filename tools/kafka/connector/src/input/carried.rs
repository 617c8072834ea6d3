//! From version 8 of the engine each record goes in as a carrier (K34, K35). The log then checks its key and the room
//! for its entities, and takes its number only if it ends for good. So the reader only has to deal with a refusal.

use assize_client::{Client, SourceError};
use assize_domain::{EngineReason, SourceReason};
use assize_wire::event::EVENT_HEADER_BYTES;
use assize_wire::limits::EVENT_PAYLOAD_BYTES_MAX;
use assize_wire::outcome::Status;

use super::partition::{Item, Open, Partition, What};
use crate::{Bridge, Failure};

/// Whether a partition may send carriers. Records that an older reader left in doubt need that reader's deadline (K26),
/// and the very largest events do not fit a carrier.
pub(super) fn may_carry(partition: &Partition<'_>) -> bool {
    let most: usize = EVENT_PAYLOAD_BYTES_MAX - EVENT_HEADER_BYTES;
    let is_large =
        |item: &Item| matches!(&item.what, What::Event(_, said) if said.payload.bytes.len() > most);
    partition.open.as_ref().is_some_and(|open| {
        !open.waiting.iter().any(is_large)
            && open.deadline.as_ref().is_none_or(|deadline| deadline.in_doubt == 0)
    })
}

/// The deadline of the next events with keys. Their numbers keep them from running twice, so any one will do.
pub(super) fn deadline_ns(client: &Client) -> u64 {
    client.stream_time().0 + client.welcome().warden_ttl_ns / 2
}

/// What a refusal of a carrier means.
pub(super) enum Refusal {
    /// The record waits for room.
    Waits(Failure),
    /// It can never take effect.
    Bad(&'static str),
    /// This reader's clock or TTL is out of date.
    Stale,
}

/// The place of the refused record among those that wait, and why. None for what any numbered event may hear.
pub(super) fn refusal(
    bridge: &Bridge,
    partition: &Partition<'_>,
    error: &SourceError,
    deadline_ns: u64,
) -> Option<(usize, Refusal)> {
    let (SourceError::Refused { number, status, reason }, Some(Open { waiting, .. })) =
        (error, &partition.open)
    else {
        return None;
    };
    let at: usize = waiting.iter().position(|item| item.next == *number)?;
    let (What::Event(_, said), offset) = (&waiting[at].what, number - 1) else { return None };
    Some((
        at,
        match status {
            Status::Full if *reason == EngineReason::NoRoom.number() => {
                Refusal::Waits(super::room::waits(offset))
            }
            Status::Full => {
                Refusal::Waits(format!("offset {offset} waits: the cluster's table of keys is full").into())
            }
            _ if said.key.is_none() || SourceReason::from_number(*reason).is_some() => return None,
            Status::Conflict => Refusal::Bad("its key was used for another event"),
            Status::Expired if said.deadline_ns.is_some_and(|own| own < deadline_ns) => {
                Refusal::Bad("its deadline_ns has passed")
            }
            Status::Expired => Refusal::Stale,
            _ => Refusal::Bad(
                bridge
                    .domains
                    .get()
                    .reason(partition.domain, *reason)
                    .unwrap_or("the cluster cannot read it"),
            ),
        },
    ))
}
