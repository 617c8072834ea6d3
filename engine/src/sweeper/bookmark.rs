//! How far a sweep is. Two ordered sources keep that in the log and in checkpoints, for every later leader (A21).
//!
//! One source numbers the sweep's events, which therefore need no keys (A20). The other one has no events: it skips to
//! a place of the walk once all events before that place are applied.

use assize_domain::Domain;
use assize_node::access::SWEEP_SOURCES;
use assize_wire::ShardId;
use assize_wire::source::{Progress, SourceId, fingerprint};
use assize_wire::version::ENGINE;

use super::{Halt, Host};
use crate::config::Agreed;

/// A shard, above a place in the walk over that shard. Places are hashes under an agreed seed. So they mean the same at
/// every replica, though the steps of their walks end at different ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place(pub(super) u64);

impl Place {
    /// Behind a step in a shard, which gives no next place if it was the last.
    pub(super) fn after(shard: ShardId, next: Option<u32>) -> Place {
        Place((u64::from(shard.0) << 32) + next.map_or(1 << 32, u64::from))
    }

    pub(super) fn end(agreed: &Agreed) -> Place {
        Place(u64::from(agreed.shard_count) << 32)
    }

    pub(super) fn shard(self) -> ShardId {
        ShardId((self.0 >> 32) as u16)
    }

    pub(super) fn within_shard(self) -> u32 {
        self.0 as u32
    }

    pub(super) fn percent_of(self, end: Place) -> u8 {
        (100 * self.min(end).0 / end.0) as u8
    }
}

/// How far a sweep is.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Bookmark {
    /// All entities before this place are swept.
    pub(super) place: Place,
    /// The events that all leaders have submitted.
    pub(super) events: u64,
    /// Whether the sources exist.
    pub(super) is_stored: bool,
}

impl Bookmark {
    pub(super) fn catch_up(&mut self, other: Bookmark) {
        self.place = self.place.max(other.place);
        self.events = self.events.max(other.events);
        self.is_stored |= other.is_stored;
    }
}

/// The names of one sweep's sources.
#[derive(Clone, Debug)]
pub(super) struct SourceNames {
    pub(super) events: String,
    pub(super) place: String,
}

impl SourceNames {
    /// A restore makes a new cluster, which may have other shards or lack some events. So that one sweeps anew.
    pub(super) fn of(agreed: &Agreed, domain: &dyn Domain) -> SourceNames {
        let sweep = [
            &agreed.cluster.0.to_le_bytes()[..],
            &agreed.shard_count.to_le_bytes(),
            &domain.id().0.to_le_bytes(),
            &domain.version().to_le_bytes(),
        ];
        let even = fingerprint(&sweep.concat()) as u32 & !1;
        SourceNames {
            events: format!("{SWEEP_SOURCES}/{even}"),
            place: format!("{SWEEP_SOURCES}/{}", even + 1),
        }
    }

    /// The bookmark as this replica's shards have it. That needs no leader, and writes nothing.
    pub(super) fn read(&self, host: &Host) -> Result<Bookmark, Halt> {
        let Some(place) = taken(host, &self.place)? else { return Ok(Bookmark::default()) };
        Ok(Bookmark { place: Place(place), events: taken(host, &self.events)?.unwrap_or(0), is_stored: true })
    }
}

fn taken(host: &Host, name: &str) -> Result<Option<u64>, Halt> {
    let id = SourceId::of(name);
    let sources = host.step(id.shard(host.agreed.shard_count), ENGINE, 0)?.entities;
    let state =
        sources.into_iter().find(|(source, _)| source.0 == u128::from(id.0)).and_then(|(_, state)| state);
    Ok(state.and_then(|state| Progress::parse(&state)).map(|progress| progress.taken))
}
