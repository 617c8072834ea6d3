//! Which kinds of entities lie on each page of a run, so that a walk for a rare kind skips most pages (G43).
//!
//! Each top byte of an id gets a bit when the run first meets it. Common kinds come first, so they get bits of their
//! own. All that come after the fifteenth share the last bit. The page list has the bits of each page's rows, and
//! tombstones count, too.

use alloc::vec;
use alloc::vec::Vec;

use super::row::{Tags, tag_of};
use crate::Name;

/// By top byte: its bit, or 0 if no row has it. It is empty in a run that does not tag its pages.
#[derive(Debug, Default)]
pub(super) struct TagBits(pub(super) Vec<u16>);

impl TagBits {
    /// Of a run that tags its pages, and has no row yet.
    pub(super) fn zeroed() -> TagBits {
        TagBits(vec![0; 256])
    }

    /// The bit of this entity's kind, which may be new to the run.
    #[inline]
    pub(super) fn assign(&mut self, name: &Name) -> u16 {
        let tag = tag_of(name);
        if self.0[tag] == 0 {
            let taken = self.0.iter().filter(|bit| **bit != 0).count();
            self.0[tag] = 1 << taken.min(15);
        }
        self.0[tag]
    }

    /// The bits of the kinds with these top bytes.
    pub(super) fn of(&self, tags: Tags) -> u16 {
        let of_tags = self.0.iter().enumerate().filter(|(tag, _)| tags.has_tag(*tag));
        of_tags.fold(0, |all, (_, bit)| all | bit)
    }
}

#[cfg(test)]
mod tests {
    use assize_wire::{DomainId, EntityId};

    use super::super::page_list::PageList;
    use super::*;

    #[test]
    fn g43_each_page_of_a_kind_is_chosen_and_only_late_kinds_share_theirs() {
        let mut bits = TagBits::zeroed();
        let mut page_list = PageList::default();
        for tag in (0..=255_u128).rev() {
            page_list.tags.push(bits.assign(&Name::new(DomainId(1), EntityId(tag << 120))));
        }
        for page in 0..256 {
            let wanted = bits.of(Tags::of(&core::array::from_fn(|tag| tag == 255 - page)));
            let expected = if page < 15 { page..page + 1 } else { 15..256 };
            assert!((0..256).filter(|page| page_list.has_bits(*page, wanted)).eq(expected), "{page}");
        }
    }

    #[test]
    fn g43_each_page_of_a_run_without_tags_is_chosen() {
        let wanted = TagBits::default().of(Tags::of(&core::array::from_fn(|tag| tag == 3)));
        assert!(PageList::zeroed(1, false).has_bits(0, wanted));
    }
}
