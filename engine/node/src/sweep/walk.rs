//! The order in which a sweep meets entities: by shard, then by hash, then by id.
//!
//! The hashes have an agreed seed, so a place means the same at every replica. The shards are those of the cluster in
//! which the sweep began, so it also means the same after a restore to another number of shards (A21).

use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_wire::routing::Routing;
use assize_wire::source::SweptPlace;
use assize_wire::{DomainId, EntityId, ShardId};

use super::{Cluster, Halt};

/// A place in that order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// A shard, above 32 bits of a hash. All entities before it lie behind the place.
    pub(super) walked: u64,
    /// So do the entities with just that shard and hash, through this one.
    through: Option<EntityId>,
}

impl Place {
    /// Behind all entities of any walk.
    pub const MAX: Place = Place::before(u64::MAX);

    /// Before all entities from this shard and hash on. The shard stands above the hash's 32 bits.
    #[must_use]
    pub const fn before(walked: u64) -> Place {
        Place { walked, through: None }
    }

    pub(super) fn end(shards: u16) -> Place {
        Place::before(u64::from(shards) << 32)
    }

    /// Only the place of an entity is encoded.
    pub(super) fn encode(self) -> SweptPlace {
        let id = self.through.expect("an event has an entity").0;
        zerocopy::transmute!([self.walked, id as u64, (id >> 64) as u64].map(u64::to_le_bytes))
    }

    pub(super) fn decode(bytes: SweptPlace) -> Place {
        let words: [[u8; 8]; 3] = zerocopy::transmute!(bytes);
        let [walked, low, high] = words.map(u64::from_le_bytes);
        Place { walked, through: Some(EntityId(u128::from(high) << 64 | u128::from(low))) }
    }
}

/// An entity that a walk has met.
#[derive(Clone, Debug)]
pub(super) struct Found {
    pub(super) id: EntityId,
    /// Just behind it.
    pub(super) place: Place,
    pub(super) state: Vec<u8>,
}

/// A walk over the entities of one domain.
pub(super) struct Walk<'a> {
    pub(super) domains: &'a DomainRegistry,
    pub(super) domain: DomainId,
    /// That of this cluster.
    pub(super) routing: Routing,
    /// The shards of the walk's order.
    pub(super) shards: u16,
}

impl Walk<'_> {
    /// The next entities behind `from` and up to `until`, and where the walk goes on.
    pub(super) async fn step(
        &self,
        cluster: &mut impl Cluster,
        from: Place,
        until: Place,
    ) -> Result<(Vec<Found>, Place), Halt> {
        let shard = (from.walked >> 32) as u16;
        let first = u64::from(shard) << 32;
        let order = Routing { shards: self.shards, ..self.routing };
        let homes = if order == self.routing { shard..shard + 1 } else { 0..self.routing.shards };
        let mut next = until;
        let mut met = Vec::new();
        for home in homes {
            let step = cluster.scan(ShardId(home), self.domain, from.walked as u32).await?;
            next = next.min(Place::before(first + step.next.map_or(1 << 32, u64::from)));
            met.extend(step.entities.into_iter().zip(step.places));
        }
        let mut found = Vec::new();
        let mut in_use = Vec::new();
        for ((id, state), hash) in met {
            let place = Place { walked: first + u64::from(hash), through: Some(id) };
            if place <= from || place > next || self.domains.home_of(&order, self.domain, id).0 != shard {
                continue;
            }
            match state {
                Some(state) => found.push(Found { id, place, state }),
                None => in_use.push((id, place)),
            }
        }
        if !in_use.is_empty() {
            let ids: Vec<EntityId> = in_use.iter().map(|(id, _)| *id).collect();
            let states = in_use.into_iter().zip(cluster.read(self.domain, &ids).await?);
            found.extend(states.filter_map(|((id, place), state)| Some(Found { id, place, state: state? })));
        }
        found.sort_unstable_by_key(|found| found.place);
        Ok((found, next))
    }
}
