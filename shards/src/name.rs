//! An entity's name as claims and records hold it.

use assize_wire::{DomainId, EntityId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The id and then the domain, little-endian.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(C)]
pub struct Name {
    id: [u8; 16],
    domain: [u8; 2],
}

impl Name {
    /// Of this entity.
    #[must_use]
    #[inline]
    pub fn new(domain: DomainId, id: EntityId) -> Name {
        Name { id: id.0.to_le_bytes(), domain: domain.0.to_le_bytes() }
    }

    /// Its domain.
    #[must_use]
    #[inline]
    pub fn domain(&self) -> DomainId {
        DomainId(u16::from_le_bytes(self.domain))
    }

    /// Its id within the domain.
    #[must_use]
    #[inline]
    pub fn id(&self) -> EntityId {
        EntityId(u128::from_le_bytes(self.id))
    }
}
