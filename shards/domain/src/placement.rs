//! Partitions: which entities share a home (X18, X19).

use assize_wire::routing::{Routing, hash_of_body};
use assize_wire::{DomainId, EntityId, ShardId};

/// What decides the home of a kind of entity. Entities of one partition share a core, also across domains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Placement {
    /// The hash of the whole id.
    Hashed,
    /// This version never creates such an entity. So a later version may choose its placement.
    Unused,
    /// The partition is the number `(id >> shift) as u32`.
    Number {
        /// At most 96.
        shift: u8,
    },
    /// The id's bytes are a text, the lowest first. The partition is [`partition_of`] that text.
    Text,
    /// The partition is the number `id as u16`.
    ShortNumber,
}

impl Placement {
    pub(crate) fn is_partitioned(self) -> bool {
        !matches!(self, Placement::Hashed | Placement::Unused)
    }

    /// The partition of an entity that is placed so.
    #[doc(hidden)]
    #[inline(always)]
    #[must_use]
    pub fn partition(self, entity: EntityId) -> Option<u32> {
        match self {
            Placement::Hashed | Placement::Unused => None,
            Placement::Number { shift } => Some(entity.0.unbounded_shr(shift.into()) as u32),
            Placement::ShortNumber => Some((entity.0 as u16).into()),
            Placement::Text => Some(partition_of(&entity.0.to_le_bytes()[..15])),
        }
    }

    /// Whether a later version with this placement finds the entities of an earlier one.
    pub(crate) fn may_follow(self, earlier: Placement) -> bool {
        self == earlier
            || earlier == Placement::Unused
            || !(self.is_partitioned() || earlier.is_partitioned())
    }
}

/// The partition of a text such as `acme/alice`: what stands before its first `/`. Up to nine digits count as their
/// number, so that warehouses 1 to 8 get a shard each. Anything else is hashed.
#[must_use]
pub fn partition_of(text: &[u8]) -> u32 {
    let name: &[u8] = text.split(|byte| matches!(byte, b'/' | 0)).next().unwrap_or_default();
    match name.len() <= 9 && name.iter().all(u8::is_ascii_digit) {
        true => name.iter().fold(0, |number, digit| 10 * number + u32::from(digit - b'0')),
        false => hash_of_body(name, 0) as u32,
    }
}

/// By the top byte of an id.
pub(crate) type Placements = [Placement; 256];

/// Finds the homes of the entities of one version of a domain.
#[derive(Clone, Copy, Debug)]
pub struct Homes<'a> {
    pub(crate) domain: DomainId,
    /// None if no kind is partitioned.
    pub(crate) placements: Option<&'a Placements>,
}

impl Homes<'_> {
    /// Of no domain.
    pub const NONE: Homes<'static> = Homes { domain: DomainId(0), placements: None };

    /// Whether some of them have a partition.
    #[must_use]
    pub fn are_partitioned(&self) -> bool {
        self.placements.is_some()
    }

    /// The home of an entity.
    #[inline(always)]
    #[must_use]
    pub fn of(&self, routing: &Routing, entity: EntityId) -> ShardId {
        match self.partition(entity) {
            Some(partition) => ShardId((partition % u32::from(routing.shards)) as u16),
            None => routing.home_of(self.domain, entity),
        }
    }

    /// Its partition, if its kind has them.
    #[inline(always)]
    #[must_use]
    pub fn partition(&self, entity: EntityId) -> Option<u32> {
        match self.placements?[(entity.0 >> 120) as usize] {
            // Most keys are placed so, and a shift of 128 bits by a variable is slow.
            Placement::Number { shift: 0 } => Some(entity.0 as u32),
            other => other.partition(entity),
        }
    }
}
