//! One Bloom filter for all of a shard's history, so that a new entity costs one miss of the cache at any age (G25).
//!
//! It is made from fingerprints alone, and is never stored. It has a *part* for every few sections. Each part is a
//! filter of its own, and is made anew when it is full.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use super::prints::{Print, SECTIONS};
use crate::prefetch::prefetch;

/// It has no parts until the first row comes.
#[derive(Debug, Default)]
pub(super) struct HistoryFilter(Vec<Part>);

/// How much room a new part gets, beside the fingerprints that it begins with.
#[derive(Clone, Copy, Debug)]
pub(super) enum Room {
    /// As much again, about. So a part is seldom made anew.
    Ample,
    /// A quarter of that, because a start waits for each page of fresh memory.
    Scant,
}

#[derive(Debug, Default)]
pub(super) struct Part {
    cells: Box<[Cell]>,
    /// Fingerprints that it still takes.
    room: usize,
}

/// A fingerprint has three bits in each word of one cell.
#[derive(Clone, Copy, Debug, Default)]
#[repr(align(16))]
struct Cell([u64; 2]);

impl HistoryFilter {
    /// False if its part has no room.
    #[inline(always)]
    #[must_use]
    pub(super) fn add(&mut self, print: Print) -> bool {
        let Some(part) = self.0.get_mut(part_of(print)).filter(|part| part.room > 0) else {
            return false;
        };
        part.room -= 1;
        part.add(print);
        true
    }

    /// Each of them is to be filled before the filter is asked for one of its fingerprints.
    pub(super) fn parts(&mut self) -> &mut [Part] {
        self.0.resize_with(PARTS, Part::default);
        &mut self.0
    }

    #[inline(always)]
    pub(super) fn prefetch(&self, print: Print) {
        self.cell_of(print).into_iter().for_each(prefetch);
    }

    #[inline(always)]
    pub(super) fn may_have(&self, print: Print) -> bool {
        let Cell(bits) = Cell::of(print);
        self.cell_of(print).is_some_and(|Cell(words)| bits[0] & !words[0] | bits[1] & !words[1] == 0)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(|part| size_of_val(&*part.cells) as u64).sum()
    }

    #[inline(always)]
    fn cell_of(&self, print: Print) -> Option<&Cell> {
        let part = self.0.get(part_of(print))?;
        part.cells.get(part.place_of(print))
    }

    #[cfg(test)]
    pub(super) fn clear_cell_of(&mut self, print: Print) {
        let part = &mut self.0[part_of(print)];
        part.cells[part.place_of(print)] = Cell::default();
    }
}

impl Part {
    /// The part with this number, which is about to get so many fingerprints.
    pub(super) fn for_prints(number: usize, count: usize, room: Room) -> Part {
        // Each part grows by another factor, from 1.5 to 2.5, so that they do not all fill at the same time.
        let ample = count / 2 + count * number / PARTS;
        let room = match room {
            Room::Ample => ample + 4 * CELL_ROWS,
            Room::Scant => ample / 4 + 4 * CELL_ROWS,
        };
        Part { cells: vec![Cell::default(); (count + room) / CELL_ROWS].into(), room }
    }

    /// Adds some of those fingerprints, which are of one section.
    #[inline]
    pub(super) fn fill(&mut self, section: usize, bits: impl Iterator<Item = u32>) {
        bits.for_each(|bits| self.add(Print { section, bits }));
    }

    #[inline(always)]
    fn add(&mut self, print: Print) {
        let Cell(bits) = Cell::of(print);
        let Cell(words) = &mut self.cells[self.place_of(print)];
        *words = [words[0] | bits[0], words[1] | bits[1]];
    }

    #[inline(always)]
    fn place_of(&self, print: Print) -> usize {
        let within = ((print.section % PART_SECTIONS) as u64) << u32::BITS | u64::from(print.bits);
        ((within / PART_SECTIONS as u64 * self.cells.len() as u64) >> u32::BITS) as usize
    }
}

impl Cell {
    #[inline(always)]
    fn of(print: Print) -> Cell {
        // The top bits have chosen the cell, so the low ones must tell its fingerprints apart.
        let low = print.bits as usize % WORDS.len();
        let mixed = print.bits.wrapping_mul(0x9e37_79b9) >> (u32::BITS - WORDS.len().ilog2());
        Cell([WORDS[low], WORDS[mixed as usize]])
    }
}

/// Words with three bits each. Two loads from here take half the time that it takes to set six bits.
static WORDS: [u64; 2048] = {
    let mut words = [0_u64; 2048];
    let mut random: u64 = 1;
    let mut at = 0;
    while at < words.len() {
        random = random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        words[at] |= 1 << (random >> 58);
        if words[at].count_ones() == 3 {
            at += 1;
        }
    }
    words
};

#[inline(always)]
pub(super) fn part_of(print: Print) -> usize {
    print.section / PART_SECTIONS
}

pub(super) fn sections_of(part: usize) -> Range<usize> {
    part * PART_SECTIONS..(part + 1) * PART_SECTIONS
}

/// So few stay in the processor's cache.
const PARTS: usize = 256;
const PART_SECTIONS: usize = SECTIONS / PARTS;

/// Rows for each cell of a full part: about 13 bits each. A false match costs no read, since fingerprints follow.
const CELL_ROWS: usize = 10;

#[cfg(test)]
mod tests {
    use assize_wire::routing::hash_of_body;

    use super::*;

    #[test]
    fn g25_the_filter_of_a_start_takes_little_more_than_its_rows_need_and_has_room_in_each_part() {
        let mut filter = HistoryFilter::default();
        for (number, part) in filter.parts().iter_mut().enumerate() {
            *part = Part::for_prints(number, 10_000, Room::Scant);
            assert!(part.room >= 1000);
        }
        assert!(filter.bytes() < 21 * 1000 * PARTS as u64, "{} bytes", filter.bytes());
    }

    #[test]
    fn g25_a_full_part_has_all_its_fingerprints_and_one_in_a_hundred_others_at_most() {
        let print = |number: u32| Print::of(hash_of_body(&number.to_le_bytes(), 1) / PARTS as u64);
        let mut filter = HistoryFilter::default();
        filter.parts()[0] = Part::for_prints(0, 20_000, Room::Ample);
        for Print { section, bits } in (0..20_000).map(print) {
            filter.parts()[0].fill(section, [bits].into_iter());
        }
        let taken = (20_000..40_000).find(|number| !filter.add(print(*number))).unwrap();
        assert!((0..taken).all(|number| filter.may_have(print(number))));
        assert!((100_000..200_000).filter(|number| filter.may_have(print(*number))).count() < 1000);
    }
}
