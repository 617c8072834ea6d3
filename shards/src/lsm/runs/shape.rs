//! The head of a run's summary: how large its parts are, and which of them it has.

use assize_wire::checkpoint::ListedRun;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::row::Tags;
use crate::pieces::PIECE_BYTES;

#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(super) struct Shape {
    pub(super) rows: u64,
    pub(super) row_bytes: u64,
    /// Those that have rows.
    pub(super) pages: u64,
    /// Pages of each record but the last.
    pub(super) record_pages: u32,
    /// One of the constants below.
    pub(super) form: u32,
    /// A run of history has none.
    pub(super) filter_lines: u64,
    pub(super) tags: Tags,
}

impl Shape {
    /// With a filter, a run of changes from before version 9, whose pages have no tags. Without one, a run of history
    /// of version 9.
    pub(super) const PLAIN: u32 = 0;
    pub(super) const CHANGES_OF_VERSION_9: u32 = 1;
    pub(super) const CHANGES: u32 = 4;
    pub(super) const HISTORY: u32 = 5;

    /// Whether a run that is listed so can have this shape. Then its arrays are no larger than its records.
    pub(super) fn fits(&self, listed: ListedRun) -> bool {
        let bytes_max = u64::from(listed.records - listed.page_records) * PIECE_BYTES as u64;
        let fits_its_form = match self.is_history() {
            true => {
                matches!(self.form, Shape::PLAIN | Shape::HISTORY) && (1..=bytes_max / 5).contains(&self.rows)
            }
            false => (self.form == Shape::PLAIN || self.is_tagged()) && self.filter_lines <= bytes_max / 64,
        };
        fits_its_form
            && self.pages <= bytes_max / 12
            && self.record_pages > 0
            && self.page_records() == u64::from(listed.page_records)
    }

    /// Of a run that is finished.
    #[inline]
    pub(super) fn is_history(&self) -> bool {
        self.filter_lines == 0
    }

    /// Whether the summary has the tags of its pages (G43).
    pub(super) fn is_tagged(&self) -> bool {
        matches!(self.form, Shape::CHANGES | Shape::CHANGES_OF_VERSION_9)
    }

    /// The pages behind those of its rows. Only a run of version 9 has any (`version9.rs`).
    pub(super) fn extra_pages(&self) -> usize {
        let has_any =
            self.form == Shape::CHANGES_OF_VERSION_9 || self.form == Shape::PLAIN && self.is_history();
        if has_any { (self.pages as usize).div_ceil(self.listed_on_an_extra_page()) } else { 0 }
    }

    pub(super) fn listed_on_an_extra_page(&self) -> usize {
        (4 * self.record_pages as usize).min(256)
    }

    /// The records before those of the summary.
    pub(super) fn page_records(&self) -> u64 {
        (self.pages + self.extra_pages() as u64).div_ceil(self.record_pages.into())
    }
}
