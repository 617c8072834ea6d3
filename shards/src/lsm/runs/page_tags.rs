//! Which kinds of entities lie on each page of a run, so that a walk for a rare kind skips most pages (G43).
//!
//! Each top byte of an id gets a bit when the run first meets it. Common kinds come first, so they get bits of their
//! own. All that come after the fifteenth share the last bit.

use alloc::vec;
use alloc::vec::Vec;

use super::row::{Tags, tag_of};
use crate::Name;

#[derive(Debug, Default)]
pub(super) struct PageTags {
    /// By top byte: its bit, or 0 if no row has it. It is empty in a run that does not tag its pages.
    pub(super) bits: Vec<u16>,
    /// By page: the bits of its rows. Tombstones count, too.
    pub(super) pages: Vec<u16>,
}

impl PageTags {
    /// Of so many pages without rows.
    pub(super) fn zeroed(pages: usize) -> PageTags {
        PageTags { bits: vec![0; 256], pages: vec![0; pages] }
    }

    pub(super) fn begin_page(&mut self) {
        if !self.bits.is_empty() {
            self.pages.push(0);
        }
    }

    /// The last page has got a row of this entity.
    #[inline]
    pub(super) fn add(&mut self, name: &Name) {
        let Some(page) = self.pages.last_mut() else { return };
        let tag = tag_of(name);
        if self.bits[tag] == 0 {
            let taken = self.bits.iter().filter(|bit| **bit != 0).count();
            self.bits[tag] = 1 << taken.min(15);
        }
        *page |= self.bits[tag];
    }

    /// Tells whether a page may have an id with one of these top bytes.
    pub(super) fn chooser(&self, tags: Tags) -> impl Fn(usize) -> bool {
        let of_tags = self.bits.iter().enumerate().filter(|(tag, _)| tags.has_tag(*tag));
        let wanted = of_tags.fold(0, |all, (_, bit)| all | bit);
        move |page| self.pages.get(page).is_none_or(|bits| bits & wanted != 0)
    }
}

#[cfg(test)]
mod tests {
    use assize_wire::{DomainId, EntityId};

    use super::*;

    #[test]
    fn g43_each_page_of_a_kind_is_chosen_and_only_late_kinds_share_theirs() {
        let mut tags = PageTags::zeroed(0);
        for tag in (0..=255_u128).rev() {
            tags.begin_page();
            tags.add(&Name::new(DomainId(1), EntityId(tag << 120)));
        }
        for page in 0..256 {
            let is_chosen = tags.chooser(Tags::of(&core::array::from_fn(|tag| tag == 255 - page)));
            let expected = if page < 15 { page..page + 1 } else { 15..256 };
            assert!((0..256).filter(|page| is_chosen(*page)).eq(expected), "{page}");
        }
    }

    #[test]
    fn g43_each_page_of_a_run_without_tags_is_chosen() {
        let mut tags = PageTags::default();
        tags.begin_page();
        tags.add(&Name::new(DomainId(1), EntityId(0)));
        assert!(tags.chooser(Tags::of(&core::array::from_fn(|tag| tag == 3)))(0));
    }
}
