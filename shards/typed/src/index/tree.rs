//! A B+tree whose pages are entities (A11). Replays depend on every byte here, so its form never changes.
//!
//! A page has its level (1 byte; 0 is a leaf), in a root the number of pages that the tree has made (6), and its cells
//! in order. A leaf's cell is an entry. Any other is the lowest entry that its child may have, and the child's number
//! (6). The first child also takes all that is lower. A page splits in half, or before a cell that came at its end. It
//! goes when it is empty.
//!
//! After a miss any page may look absent (A3). That only ends the work.
//!
//! Invariants, between two events:
//! * a page has its head and one or more whole cells, in 512 bytes at most;
//! * a child lies one level below its parent, so all leaves have one depth;
//! * only the root counts the pages that were made, and each child has a number from 1 to that count;
//! * the cells of a page ascend, and no two are equal. The first cell of an inner page is exempt: no search reads it;
//! * those cells lie in the range that the pages above give to their page;
//! * each page but the root is the child of one cell, and no other page is stored.
//!
//! Pages never merge. So a page may have one cell, and a root may have one child.
//!
//! A panic in an event is an outcome, and a replay must repeat it. So the assertions on an event's way look only at
//! arguments and at what this code has computed. They never judge a stored page, and they read no further one.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::{Bound, ControlFlow, RangeBounds};

use assize_domain::EntityId;
use assize_domain::reach::View;

use crate::key::Bytes;

/// The fields of `order` in a form whose bytes sort, and an id.
pub(crate) type Entry = Bytes<ENTRY_BYTES_MAX>;
pub(super) type Cell = Bytes<{ ENTRY_BYTES_MAX + NUMBER_BYTES }>;

/// The entries that share one value of `equal`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tree {
    /// The name of its root.
    pub root: EntityId,
    /// Bytes of each entry.
    pub width: usize,
    /// Which entries it has.
    pub form: Form,
}

/// How an index stores its entries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Form {
    /// The tree has them all.
    Plain,
    /// The highest lie in a page beside the tree (`tail.rs`).
    Appends,
    /// The tree has a few, and the others follow from their numbers (`series.rs`).
    Numbered {
        /// Bytes of an entry before its id.
        order_bytes: usize,
    },
}

/// A search for the first entry from a bound on.
pub(super) struct Seek<'a> {
    pub(super) from: Bound<&'a Entry>,
    pub(super) reverse: bool,
    /// It gets all entries beyond the bound that the leaf has.
    pub(super) ahead: &'a dyn Fn(&[u8]),
}

impl Seek<'_> {
    /// Whether an entry lies below the place at which the search begins.
    #[inline]
    pub(super) fn is_below(&self, entry: &[u8]) -> bool {
        match (self.from, self.reverse) {
            (Bound::Included(bound), false) | (Bound::Excluded(bound), true) => *entry < **bound,
            (Bound::Included(bound), true) | (Bound::Excluded(bound), false) => *entry <= **bound,
            (Bound::Unbounded, reverse) => reverse,
        }
    }
}

pub(super) struct Page<'a> {
    pub(super) level: u8,
    cells: &'a [u8],
    width: usize,
    stride: usize,
}

impl<'a> Page<'a> {
    pub(super) fn count(&self) -> usize {
        self.cells.len() / self.stride
    }

    pub(super) fn entry(&self, at: usize) -> &'a [u8] {
        &self.cells[at * self.stride..][..self.width]
    }

    pub(super) fn child(&self, at: usize) -> u64 {
        number_in(&self.cells[at * self.stride + self.width..])
    }

    /// The first cell that is not below some bound. The first one of an inner page always is.
    fn rank(&self, is_below: impl Fn(&[u8]) -> bool) -> usize {
        let (mut low, mut high): (usize, usize) = (usize::from(self.level > 0), self.count());
        while low < high {
            let middle: usize = low.midpoint(high);
            (low, high) = if is_below(self.entry(middle)) { (middle + 1, high) } else { (low, middle) };
        }
        low
    }
}

impl Tree {
    /// The root is page 0. The others lie in its partition, and far from the pages of other trees.
    #[must_use]
    #[inline]
    pub fn name(self, page: u64) -> EntityId {
        const HASH: u128 = ((1 << 88) - 1) << 32;
        EntityId(self.root.0 ^ u128::from(page).wrapping_mul(0x9e_3779_b97f_4a7c_15f3_9cc1) << 32 & HASH)
    }

    pub(super) fn parse(self, bytes: &[u8]) -> Page<'_> {
        let (level, width): (u8, usize) = (bytes[0], self.width);
        Page {
            level,
            cells: &bytes[HEAD_BYTES..],
            width,
            stride: width + if level > 0 { NUMBER_BYTES } else { 0 },
        }
    }

    /// How many cells of a page are not above an entry; and of the last of those its child, or whether it is equal.
    pub(super) fn find(self, view: View<'_>, page: u64, entry: &[u8]) -> Option<(usize, Result<u64, bool>)> {
        let bytes = view.get(self.name(page))?;
        let page: Page<'_> = self.parse(&bytes);
        let rank: usize = page.rank(|other| other <= entry);
        Some((
            rank,
            if page.level > 0 {
                Ok(page.child(rank - 1))
            } else {
                Err(rank > 0 && page.entry(rank - 1) == entry)
            },
        ))
    }

    /// Adds an entry, unless it is there.
    #[inline(always)]
    pub fn insert(self, view: View<'_>, entry: &[u8]) {
        self.assert_width(entry);
        view.count_entry();
        match self.series() {
            Some(series) => series.insert(view, entry),
            None if self.form == Form::Appends => self.insert_at_tail(view, entry),
            None => self.insert_in_tree(view, entry),
        }
    }

    pub(super) fn insert_in_tree(self, view: View<'_>, entry: &[u8]) {
        if view.get(self.root).is_none() {
            return self.put(view, 0, [&[0; HEAD_BYTES], entry]);
        }
        self.insert_below(view, 0, entry);
    }

    /// Returns the cell of a new page to the right of this one.
    fn insert_below(self, view: View<'_>, page: u64, entry: &[u8]) -> Option<Cell> {
        let (at, found) = self.find(view, page, entry)?;
        let cell: Cell = match found {
            Ok(child) => self.insert_below(view, child, entry)?,
            Err(is_there) => (!is_there).then(|| Cell::of(entry))?,
        };
        self.add_cell(view, page, at, &cell)
    }

    /// Puts a cell at this place of a page. Returns the cell of a new page to the right of it.
    pub(super) fn add_cell(self, view: View<'_>, page: u64, at: usize, cell: &[u8]) -> Option<Cell> {
        let mut room = [0; PAGE_BYTES + size_of::<Cell>()];
        let bytes: &[u8] = self.spliced(view, page, at..at, cell, &mut room)?;
        if bytes.len() <= PAGE_BYTES {
            self.put(view, page, [bytes]);
            return None;
        }
        let full: Page<'_> = self.parse(bytes);
        let (left, right) =
            full.cells.split_at(full.stride * if at + 1 == full.count() { at } else { full.count() / 2 });
        assert!(
            !left.is_empty() && !right.is_empty(),
            "A11: a split at cell {at} leaves page {page} an empty half"
        );
        if page > 0 {
            self.put(view, page, [&head(full.level, 0), left]);
            return self.add_page(view, full.level, right);
        }
        // The root keeps its name, so both halves move.
        let halves = [self.add_page(view, full.level, left)?, self.add_page(view, full.level, right)?];
        self.put_root_above(view, full.level, halves);
        None
    }

    /// Makes a page, and returns its cell.
    pub(super) fn add_page(self, view: View<'_>, level: u8, cells: &[u8]) -> Option<Cell> {
        let number: u64 = self.draw_number(view)?;
        self.put(view, number, [&head(level, 0), cells]);
        let mut cell = Cell::of(&cells[..self.width]);
        cell.extend(&number.to_le_bytes()[..NUMBER_BYTES]);
        Some(cell)
    }

    /// The root gets the two pages of this level that were made last as its only children.
    pub(super) fn put_root_above(self, view: View<'_>, level: u8, [left, right]: [Cell; 2]) {
        self.put(view, 0, [&head(level + 1, self.child_of(&right)), &left, &right]);
    }

    pub(super) fn child_of(self, cell: &Cell) -> u64 {
        number_in(&cell[self.width..])
    }

    fn draw_number(self, view: View<'_>) -> Option<u64> {
        let mut room = [0; PAGE_BYTES];
        let root: &[u8] = self.spliced(view, 0, 0..0, &[], &mut room)?;
        let number: u64 = number_in(&root[1..]) + 1;
        self.put(view, 0, [&head(root[0], number), &root[HEAD_BYTES..]]);
        Some(number)
    }

    /// Takes an entry out, if it is there.
    pub fn remove(self, view: View<'_>, entry: &[u8]) {
        self.assert_width(entry);
        view.count_entry();
        match self.series() {
            Some(series) => series.remove(view, entry),
            None if self.form == Form::Appends => _ = self.remove_at_tail(view, entry),
            None => _ = self.remove_below(view, 0, entry),
        }
    }

    /// Returns something if this page is gone.
    pub(super) fn remove_below(self, view: View<'_>, page: u64, entry: &[u8]) -> Option<()> {
        let (rank, found) = self.find(view, page, entry)?;
        found
            .map_or_else(|is_there| is_there.then_some(()), |child| self.remove_below(view, child, entry))?;
        let mut room = [0; PAGE_BYTES];
        let bytes: &[u8] = self.spliced(view, page, rank - 1..rank, &[], &mut room)?;
        self.put(view, page, [bytes]);
        (bytes.len() == HEAD_BYTES).then(|| view.remove(self.name(page)))
    }

    /// A copy of a page, with `new` in the place of some cells.
    pub(super) fn spliced<'a>(
        self,
        view: View<'_>,
        page: u64,
        cells: core::ops::Range<usize>,
        new: &[u8],
        room: &'a mut [u8],
    ) -> Option<&'a [u8]> {
        let (bytes, mut length) = (view.get(self.name(page))?, 0);
        let [from, end] = [cells.start, cells.end].map(|at| HEAD_BYTES + at * self.parse(&bytes).stride);
        for part in [&bytes[..from], new, &bytes[end..]] {
            room[length..][..part.len()].copy_from_slice(part);
            length += part.len();
        }
        Some(&room[..length])
    }

    pub(super) fn put<const N: usize>(self, view: View<'_>, page: u64, parts: [&[u8]; N]) {
        let bytes: usize = parts.iter().map(|part| part.len()).sum();
        assert!((HEAD_BYTES..=PAGE_BYTES).contains(&bytes), "A11: page {page} would have {bytes} bytes");
        view.set(self.name(page), 0, |out| parts.iter().for_each(|part| out.extend_from_slice(part)));
    }

    /// An entry of another length would shift all later cells of its page, and such a bound would sort wrongly.
    #[track_caller]
    #[inline]
    pub(super) fn assert_width(self, entry: &[u8]) {
        assert!(
            entry.len() == self.width,
            "A11: an entry of {} bytes in a tree of width {}",
            entry.len(),
            self.width
        );
    }

    /// The first entry from a bound on, upwards or in `reverse`. `ahead` gets all such entries of its leaf.
    pub fn seek(
        self,
        view: View<'_>,
        from: Bound<&Entry>,
        reverse: bool,
        ahead: &dyn Fn(&[u8]),
    ) -> Option<Entry> {
        view.count_entry();
        let seek = Seek { from, reverse, ahead };
        if self.form == Form::Appends {
            self.seek_with_tail(view, &seek)
        } else {
            self.seek_from(view, 0, &seek)
        }
    }

    /// Searches from the root, or in the tail.
    pub(super) fn seek_from(self, view: View<'_>, page: u64, seek: &Seek<'_>) -> Option<Entry> {
        self.seek_below(view, page, seek).break_value()?
    }

    fn seek_below(self, view: View<'_>, page: u64, seek: &Seek<'_>) -> ControlFlow<Option<Entry>> {
        let Seek { reverse, ahead, .. } = *seek;
        let Some(bytes) = view.get(self.name(page)) else { return ControlFlow::Break(None) };
        let page: Page<'_> = self.parse(&bytes);
        let rank: usize = page.rank(|entry| seek.is_below(entry));
        if page.level == 0 {
            let (below, above) = page.cells.split_at(rank * self.width);
            ahead(if reverse { below } else { above });
            let found: Option<&[u8]> =
                if reverse { below.rchunks(self.width).next() } else { above.chunks(self.width).next() };
            return found
                .map_or(ControlFlow::Continue(()), |entry| ControlFlow::Break(Some(Entry::of(entry))));
        }
        // No page is empty, so if one child has nothing beyond the bound, its neighbour has.
        let children = [rank - 1, if reverse { rank.wrapping_sub(2) } else { rank }]
            .map(|at| (at < page.count()).then(|| page.child(at)));
        drop(bytes);
        children.into_iter().flatten().try_for_each(|child| self.seek_below(view, child, seek))
    }

    /// For checks: whether a search finds the entry.
    pub(crate) fn has(self, entry: &[u8], state: &mut dyn FnMut(EntityId) -> Option<Vec<u8>>) -> bool {
        self.form == Form::Appends && self.has_below(TAIL, entry, state) || self.has_below(0, entry, state)
    }

    fn has_below(self, page: u64, entry: &[u8], state: &mut dyn FnMut(EntityId) -> Option<Vec<u8>>) -> bool {
        let Some(bytes) = state(self.name(page)) else { return false };
        let page: Page<'_> = self.parse(&bytes);
        match page.rank(|other| other <= entry) {
            rank if page.level > 0 => self.has_below(page.child(rank - 1), entry, state),
            rank => rank > 0 && page.entry(rank - 1) == entry,
        }
    }

    /// For checks: what [`Tree::entry_bytes`] counts for this entry in all pages. `None` if a search does not find it.
    pub(crate) fn counted_bytes(
        self,
        entry: &[u8],
        state: &mut dyn FnMut(EntityId) -> Option<Vec<u8>>,
    ) -> Option<usize> {
        match self.series() {
            Some(series) => Some(series.times_counted(entry, state)? * self.width),
            None => self.has(entry, state).then_some(self.width),
        }
    }

    /// For checks: the bytes of entries that a page stands for. An inner page has none.
    pub(crate) fn entry_bytes(page: &[u8]) -> usize {
        if page[0] == 0 { page.len() - HEAD_BYTES } else { Tree::series_bytes(page).unwrap_or(0) }
    }

    /// Walks the whole tree, and returns its entries in order. The error names an invariant that does not hold.
    ///
    /// It takes the tree's pages out of `unclaimed`. So a page that remains after all trees has leaked.
    pub(super) fn check_invariants<'a>(self, unclaimed: &mut Pages<'a>) -> Result<Vec<&'a [u8]>, String> {
        let mut walk = Walk { tree: self, unclaimed, made: 0, entries: Vec::new() };
        if walk.unclaimed.contains_key(&self.root) {
            walk.visit(Expected { number: 0, level: None, from: Bound::Unbounded, below: Bound::Unbounded })?;
        }
        if self.form == Form::Appends
            && (!walk.entries.is_empty() || walk.unclaimed.contains_key(&self.name(TAIL)))
        {
            let from = walk.entries.last().map_or(Bound::Unbounded, |highest| Bound::Excluded(*highest));
            walk.visit(Expected { number: TAIL, level: Some(0), from, below: Bound::Unbounded })?;
        }
        Ok(walk.entries)
    }
}

/// Stored pages, by their names.
pub(super) type Pages<'a> = BTreeMap<EntityId, &'a [u8]>;

/// One run of [`Tree::check_invariants`].
struct Walk<'a, 'b> {
    tree: Tree,
    unclaimed: &'b mut Pages<'a>,
    /// The root's count of pages.
    made: u64,
    entries: Vec<&'a [u8]>,
}

/// What the pages above a page say of it.
#[derive(Clone, Copy)]
struct Expected<'a> {
    number: u64,
    /// None for the root.
    level: Option<u8>,
    from: Bound<&'a [u8]>,
    below: Bound<&'a [u8]>,
}

impl<'a> Walk<'a, '_> {
    fn visit(&mut self, expected: Expected<'a>) -> Result<(), String> {
        let page = self
            .claim(expected)
            .map_err(|how| format!("page {} of the tree {} {how}", expected.number, self.tree.root))?;
        if page.level == 0 {
            self.entries.extend(page.cells.chunks(page.width));
            return Ok(());
        }
        for at in 0..page.count() {
            self.visit(Expected {
                number: page.child(at),
                level: Some(page.level - 1),
                from: if at == 0 { expected.from } else { Bound::Included(page.entry(at)) },
                below: if at + 1 == page.count() {
                    expected.below
                } else {
                    Bound::Excluded(page.entry(at + 1))
                },
            })?;
        }
        Ok(())
    }

    /// Takes one page, and checks it without its children.
    fn claim(&mut self, expected: Expected<'a>) -> Result<Page<'a>, String> {
        let bytes = self
            .unclaimed
            .remove(&self.tree.name(expected.number))
            .ok_or("is missing, or is reached twice")?;
        if bytes.len() <= HEAD_BYTES || bytes.len() > PAGE_BYTES {
            return Err(format!("has {} bytes", bytes.len()));
        }
        let page = self.tree.parse(bytes);
        if !page.cells.len().is_multiple_of(page.stride) {
            return Err(format!("ends within a cell of {} bytes", page.stride));
        }
        let made = number_in(&bytes[1..]);
        match expected.level {
            None => self.made = made,
            Some(level) if level != page.level => {
                return Err(format!("has level {}, not {level}", page.level));
            }
            Some(_) if made > 0 => return Err(format!("is no root, and counts {made} pages")),
            Some(_) if (self.made + 1..TAIL).contains(&expected.number) => {
                return Err(format!("lies above the root's count of {}", self.made));
            }
            Some(_) => {}
        }
        let mut from = expected.from;
        for at in usize::from(page.level > 0)..page.count() {
            if !RangeBounds::<[u8]>::contains(&(from, expected.below), page.entry(at)) {
                return Err(format!("has cell {at} out of order"));
            }
            from = Bound::Excluded(page.entry(at));
        }
        Ok(page)
    }
}

#[inline]
pub(super) fn head(level: u8, made: u64) -> [u8; HEAD_BYTES] {
    let [head @ .., _] = (made << 8 | u64::from(level)).to_le_bytes();
    head
}

#[inline]
pub(super) fn number_in(bytes: &[u8]) -> u64 {
    bytes[..NUMBER_BYTES].iter().rfold(0, |number, byte| number << 8 | u64::from(*byte))
}

pub(crate) const ENTRY_BYTES_MAX: usize = 120;
pub(super) const PAGE_BYTES: usize = 512;
const NUMBER_BYTES: usize = 6;
pub(super) const HEAD_BYTES: usize = 1 + NUMBER_BYTES;

/// The number of the tail, or of the end of a series. No cell can name it.
pub(super) const TAIL: u64 = 1 << (8 * NUMBER_BYTES);

const _: () = assert!(
    HEAD_BYTES + 4 * (ENTRY_BYTES_MAX + NUMBER_BYTES) <= PAGE_BYTES,
    "a page has four cells at least"
);

#[cfg(test)]
mod tests;
