//! What it means if the log refuses a record's event for its key, its deadline or a full table (K26, K34, K35).

use assize_client::Client;
use assize_domain::{EngineReason, SourceReason};
use assize_wire::outcome::Status;

use super::partition::{Item, Partition, What};
use super::reader::BATCH_RECORDS;
use crate::{Bridge, Failure};

pub(super) enum Refusal {
    /// The record stays in its topic, and the partition stops before it.
    Stops(Failure),
    /// It can never take effect.
    Bad(&'static str),
    /// This reader's clock or TTL is out of date.
    Stale,
}

impl Refusal {
    /// That of the waiting record at `at`, sent under this deadline. None for what any numbered event may hear.
    pub(super) fn of(
        bridge: &Bridge,
        client: &Client,
        partition: &Partition<'_>,
        at: usize,
        (status, reason): (Status, u16),
        deadline_ns: u64,
    ) -> Option<Refusal> {
        let open = partition.open.as_ref()?;
        let Item { next, what: What::Event(_, said) } = &open.waiting[at] else { return None };
        let offset = next - 1;
        let is_in_doubt = open.inherited_ns().is_some();
        let is_forgotten = is_in_doubt && client.stream_time().0 >= deadline_ns;
        Some(match status {
            Status::Full if reason == EngineReason::NoRoom.number() => Refusal::Stops(waits_for_room(offset)),
            Status::Full => {
                Refusal::Stops(format!("offset {offset} waits: the cluster's table of keys is full").into())
            }
            _ if said.key.is_none() || SourceReason::from_number(reason).is_some() => return None,
            Status::Conflict => Refusal::Bad("its key was used for another event"),
            Status::Expired if !is_forgotten && said.deadline_ns.is_some_and(|own| own < deadline_ns) => {
                Refusal::Bad("its deadline_ns has passed")
            }
            Status::Expired if is_in_doubt => Refusal::Stops(partition.stuck(&format!(
                "up to {BATCH_RECORDS} records from offset {offset} on were under way when the reader last ended, and their keys may \
                 be forgotten by now. Look in the outcomes for the last one that took effect"
            ))),
            Status::Expired => Refusal::Stale,
            _ => Refusal::Bad(
                bridge.domains.get().reason(partition.domain, reason).unwrap_or("the cluster cannot read it"),
            ),
        })
    }

    /// Acts on it for the partition's next record.
    pub(super) fn settle(self, partition: &mut Partition<'_>) -> Result<(), Failure> {
        match (self, partition.open.as_mut().and_then(|open| open.waiting.front_mut())) {
            (Refusal::Bad(reason), Some(item)) => {
                if let What::Event(record, _) = std::mem::replace(&mut item.what, What::Decided) {
                    item.what = What::Bad(record, reason.to_owned());
                }
            }
            (Refusal::Stops(failure), _) => partition.stop(&failure),
            _ => return Err("an event has passed its deadline on the way, and is sent again".into()),
        }
        Ok(())
    }
}

pub(super) fn waits_for_room(offset: u64) -> Failure {
    format!("offset {offset} waits: a table of entities is full. It goes on when there is room: see operating/full-table.md").into()
}
