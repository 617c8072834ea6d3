//! How many records each kind of entity has. Most kinds of history have none, or the few that false matches of a
//! fingerprint have left. So a new entity of such a kind is mostly known to have no record, without the index.

use alloc::boxed::Box;

use assize_domain::text_id;
use assize_wire::EntityId;

use super::recent::check_of;

pub(super) struct Census {
    /// By the top byte of an id.
    by_tag: [u32; 256],
    /// The ids of a kind are spread over some groups. Kinds whose numbers lie far apart may share theirs.
    by_group: Box<[u32; KINDS_APART * KIND_GROUPS]>,
}

impl Census {
    pub(super) fn new() -> Census {
        Census { by_tag: [0; 256], by_group: Box::new([0; _]) }
    }

    #[inline]
    pub(super) fn add(&mut self, id: EntityId) {
        self.by_tag[tag_of(id)] += 1;
        self.by_group[group_of(id)] += 1;
    }

    #[inline]
    pub(super) fn remove(&mut self, id: EntityId) {
        self.by_tag[tag_of(id)] -= 1;
        self.by_group[group_of(id)] -= 1;
    }

    /// False if no entity with this id has a record.
    #[inline(always)]
    pub(super) fn may_have(&self, id: EntityId) -> bool {
        match self.by_tag[tag_of(id)] {
            0 => false,
            1..CROWDED_RECORDS => self.by_group[group_of(id)] > 0,
            _ => true,
        }
    }

    pub(super) fn records(&self) -> u32 {
        self.by_tag.iter().sum()
    }
}

#[inline(always)]
fn tag_of(id: EntityId) -> usize {
    text_id::tag_of(id).into()
}

#[inline(always)]
fn group_of(id: EntityId) -> usize {
    tag_of(id) % KINDS_APART * KIND_GROUPS + (check_of(id) >> (u32::BITS - KIND_GROUPS.ilog2())) as usize
}

const KINDS_APART: usize = 16;
const KIND_GROUPS: usize = 256;

/// With so many records a kind leaves few of its groups empty.
const CROWDED_RECORDS: u32 = 2 * KIND_GROUPS as u32;

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(kind: u128, numbers: core::ops::Range<u128>) -> impl Iterator<Item = EntityId> {
        numbers.map(move |number| EntityId(kind << 120 | number << 32))
    }

    #[test]
    fn g24_a_few_records_of_a_kind_send_few_of_its_new_entities_to_the_index() {
        let mut census = Census::new();
        for id in ids(1, 0..5000).chain(ids(2, 0..5000)) {
            census.add(id);
            assert!(census.may_have(id));
        }
        ids(2, 10..5000).for_each(|id| census.remove(id));
        assert!(ids(1, 0..5000).chain(ids(2, 0..10)).all(|id| census.may_have(id)));
        assert!(ids(2, 10..5000).filter(|id| census.may_have(*id)).count() < 300);
        assert!(!ids(17, 0..5000).any(|id| census.may_have(id)));
        assert_eq!(census.records(), 5010);
    }
}
