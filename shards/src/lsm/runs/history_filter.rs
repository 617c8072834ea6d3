//! One Bloom filter for all of a shard's history, so that a new entity costs one miss of the cache at any age (G25).
//!
//! It is made from fingerprints alone, and is never stored. Each section is a filter of its own, and is made anew when
//! it is full.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::filter::Line;
use super::prints::{Print, SECTIONS};
use crate::prefetch::prefetch;

/// It has no sections until the first row comes.
#[derive(Debug, Default)]
pub(super) struct HistoryFilter(Vec<Section>);

#[derive(Debug, Default)]
struct Section {
    lines: Box<[Line]>,
    /// Fingerprints that it still takes.
    room: usize,
}

impl HistoryFilter {
    /// False if its section has no room.
    #[inline]
    #[must_use]
    pub(super) fn add(&mut self, print: Print) -> bool {
        let Some(section) = self.0.get_mut(print.section).filter(|section| section.room > 0) else {
            return false;
        };
        section.room -= 1;
        section.add(print);
        true
    }

    /// Makes a section anew from all its fingerprints.
    pub(super) fn refill(&mut self, section: usize, count: usize, all: impl Iterator<Item = u32>) {
        self.0.resize_with(SECTIONS, Section::default);
        // Each section grows by another factor, from 1.5 to 2.5, so that they do not all fill at the same time.
        let room = count / 2 + count * section / SECTIONS + LINE_ROWS;
        let lines = vec![Line::default(); (count + room) / LINE_ROWS].into();
        let mut new = Section { lines, room };
        all.for_each(|bits| new.add(Print { section, bits }));
        self.0[section] = new;
    }

    #[inline]
    pub(super) fn prefetch(&self, print: Print) {
        self.line_of(print).into_iter().for_each(prefetch);
    }

    #[inline]
    pub(super) fn may_have(&self, print: Print) -> bool {
        self.line_of(print).is_some_and(|line| line.has(&Line::of(print.bits.into())))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(|section| size_of_val(&*section.lines) as u64).sum()
    }

    #[inline]
    fn line_of(&self, print: Print) -> Option<&Line> {
        let lines = &self.0.get(print.section)?.lines;
        lines.get(print.place_among(lines.len()))
    }

    #[cfg(test)]
    pub(super) fn clear_line_of(&mut self, print: Print) {
        let lines = &mut self.0[print.section].lines;
        lines[print.place_among(lines.len())] = Line::default();
    }
}

impl Section {
    #[inline]
    fn add(&mut self, print: Print) {
        self.lines[print.place_among(self.lines.len())].add(&Line::of(print.bits.into()));
    }
}

/// Rows for each line of a full section: about 12 bits each. A false match costs no read, since fingerprints follow.
const LINE_ROWS: usize = 42;
