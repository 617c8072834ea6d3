//! What engine version 9 stores in a log of runs beyond today's format. Nothing here reads any of it.
//!
//! * Its checkpoints list entries that have no rows, with the forms 2 and 3. A start passes over them.
//! * Its runs have their page list a second time, on *extra pages* behind those of their rows. Such a page has 0 as
//!   the bytes of its rows (2), and then its part of each array. The page list of the extra pages follows the tags in
//!   the summary.
//!
//! A replica writes the extra pages while version 9 is in force, so that it can go back to the release before.

use alloc::vec::Vec;
use core::ops::Range;

use super::page_list::PageList;
use super::row::{PAGE_BYTES, check_of_page};
use super::shape::Shape;

/// Whether a checkpoint's entry of this shape is no run.
pub(super) fn has_no_rows(shape: &Shape) -> bool {
    matches!(shape.form, 2 | 3)
}

/// Appends the next extra page to `out`, and notes it in the page list of those.
pub(super) fn push_extra_page(shape: &Shape, of_rows: &PageList, of_extra: &mut PageList, out: &mut Vec<u8>) {
    let first = of_extra.firsts.len() * shape.listed_on_an_extra_page();
    let pages: Range<usize> = first..of_rows.firsts.len().min(first + shape.listed_on_an_extra_page());
    let part = PageList {
        firsts: of_rows.firsts[pages.clone()].to_vec(),
        checks: of_rows.checks[pages.clone()].to_vec(),
        tags: of_rows.tags.get(pages).unwrap_or_default().to_vec(),
    };
    let from = out.len();
    out.extend([0; 2]);
    out.extend(part.arrays().concat());
    assert!(out.len() - from <= PAGE_BYTES, "the list of {} pages outgrows its page", part.firsts.len());
    out.resize(from + PAGE_BYTES, 0);
    of_extra.firsts.push(part.firsts[0]);
    of_extra.checks.push(check_of_page(&out[from..]));
    of_extra.tags.extend(part.tags.into_iter().reduce(|all, bits| all | bits));
}
