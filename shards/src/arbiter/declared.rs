//! Variants whose events an operator has declared `fault` (D9).
//!
//! They stand in the same list as single events, under keys of a reserved form. So whatever keeps or replays a
//! declared event does the same for a variant: the superblock, backups and the archive.

use alloc::vec::Vec;

use assize_wire::annex::Tag;
use assize_wire::{DomainId, EventKey, LogicVersion, ShardId, Slot};

/// The events that begin with one byte, under one version of their domain's logic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Variant {
    /// The domain.
    pub domain: DomainId,
    /// The version of its logic.
    pub version: u16,
    /// That byte. The event of a timer counts as the one that it wraps.
    pub number: u8,
}

impl Variant {
    /// Of the event with this payload.
    #[inline(always)]
    #[must_use]
    pub fn of(logic: LogicVersion, payload: &[u8]) -> Variant {
        Variant { domain: logic.domain, version: logic.version, number: Tag::of(payload).0 ^ Tag::TIMER }
    }

    /// The entries that declare it. `from` has the first slot for the stripes of each shard. Further shards take the
    /// highest of them.
    #[must_use]
    pub fn entries(self, from: &[Slot]) -> Vec<(Slot, EventKey)> {
        let Some(highest) = from.iter().copied().max() else { return Vec::new() };
        let earlier = (0..).zip(from).filter(|(_, slot)| **slot < highest);
        earlier
            .map(|(shard, slot)| (*slot, self.key(shard)))
            .chain([(highest, self.key(ANY_SHARD))])
            .collect()
    }

    /// The variant that an entry with this key declares. `None` if the entry is that of a single event.
    #[must_use]
    pub fn of_key(key: EventKey) -> Option<Variant> {
        let variant = Variant {
            domain: DomainId((key.0 >> 48) as u16),
            version: (key.0 >> 32) as u16,
            number: (key.0 >> 16) as u8,
        };
        (variant.key(key.0 as u16) == key).then_some(variant)
    }

    /// Whether these entries declare it for the stripe of this shard in this slot.
    #[cold]
    pub(super) fn is_declared(self, declared: &[(Slot, EventKey)], slot: Slot, shard: ShardId) -> bool {
        let keys = [self.key(shard.0), self.key(ANY_SHARD)];
        declared.iter().any(|(from, key)| *from <= slot && keys.contains(key))
    }

    fn key(self, shard: u16) -> EventKey {
        let logic = u64::from(self.domain.0) << 48 | u64::from(self.version) << 32;
        let own = logic | u64::from(self.number) << 16 | u64::from(shard);
        EventKey(u128::from(RESERVED) << 64 | u128::from(own))
    }
}

/// The upper half of such a key.
const RESERVED: u64 = u64::from_be_bytes(*b"\xffvariant");

const ANY_SHARD: u16 = u16::MAX;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d9_a_variant_is_declared_from_the_slot_of_each_shard_and_for_one_version() {
        let variant = Variant { domain: DomainId(3), version: 2, number: 7 };
        let entries = variant.entries(&[Slot(11), Slot(10), Slot(12)]);
        let first = |variant: Variant, shard| {
            (0..20).find(|slot| variant.is_declared(&entries, Slot(*slot), ShardId(shard)))
        };
        assert_eq!([0, 1, 2, 3].map(|shard| first(variant, shard)), [11, 10, 12, 12].map(Some));
        assert_eq!(first(Variant { version: 3, ..variant }, 0), None);
        assert_eq!(first(Variant { number: 8, ..variant }, 0), None);
        assert!(entries.iter().all(|(_, key)| Variant::of_key(*key) == Some(variant)));
        assert_eq!(Variant::of_key(EventKey(7)), None);
    }
}
