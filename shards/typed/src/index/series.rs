//! A numbered index (A29, A30). The entities with one value of `equal` are a *series*: their keys differ only in the
//! last field, which counts them in the order of the index. So a scan computes their ids, and needs few entries.
//!
//! A series stores its *end*: one page with [`END`], how many entities it has (6), and the last one's entry. Its tree
//! has only the *milestones*, which are the entries of every 64th number. A bound lies between two of those, and a
//! search among the entities finds it there. Replays depend on every byte and every read here.
//!
//! Invariants, between two events:
//! * a series with any entity has its end;
//! * its numbers have no gap, and its entries rise with them;
//! * its tree has exactly its milestones.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::{Bound, Range};

use assize_domain::EntityId;
use assize_domain::reach::View;

use super::tree::{Entry, Form, HEAD_BYTES, Pages, Seek, TAIL, Tree, head, number_in};
use crate::entity::Kind;

/// The entities that share one value of `equal` in a numbered index.
#[derive(Clone, Copy)]
pub(super) struct Series {
    tree: Tree,
    /// The id begins here in an entry, and ends with the number.
    order_bytes: usize,
}

impl Tree {
    #[inline]
    pub(super) fn series(self) -> Option<Series> {
        let Form::Numbered { order_bytes } = self.form else { return None };
        Some(Series { tree: self, order_bytes })
    }

    /// The bytes of the entries that a page stands for, if it is the end of a series.
    pub(super) fn series_bytes(page: &[u8]) -> Option<usize> {
        (page[0] == END).then(|| End::of(page)).map(|end| end.count as usize * end.last.len())
    }
}

/// The page with the end of a series.
#[derive(Clone, Copy)]
struct End<'a> {
    count: u64,
    last: &'a [u8],
}

impl End<'_> {
    #[inline(always)]
    fn of(page: &[u8]) -> End<'_> {
        End { count: number_in(&page[1..]), last: &page[HEAD_BYTES..] }
    }

    #[inline(always)]
    fn numbers(self) -> Range<u64> {
        let next = number_of(self.last) + 1;
        next - self.count..next
    }
}

/// Changes.
impl Series {
    /// Adds an entry, unless it is there. Any other than the next one is a fault of the rules.
    #[inline(always)]
    pub(super) fn insert(self, view: View<'_>, entry: &[u8]) {
        let number = number_of(entry);
        assert!(number < u64::MAX, "a numbered index does not take the highest number");
        let Some(opened) = view.open(self.tree.name(TAIL)) else { return };
        let mut count = 1;
        if let Some(page) = opened.state() {
            let end = End::of(&page[..HEAD_BYTES + entry.len()]);
            let rises = end.last[..self.order_bytes] < entry[..self.order_bytes];
            if !rises || number != end.numbers().end || !self.are_alike(end.last, entry) {
                return self.require_known(end, entry);
            }
            count += end.count;
        }
        opened.set(0, |out| {
            out.extend_from_slice(&head(END, count));
            out.extend_from_slice(entry);
        });
        if is_milestone(entry) {
            self.tree.insert_in_tree(view, entry);
        }
    }

    /// The sweep for another index adds all entries of an entity again (A13).
    #[cold]
    fn require_known(self, end: End<'_>, entry: &[u8]) {
        let number = number_of(entry);
        let numbers = end.numbers();
        assert!(
            self.are_alike(end.last, entry),
            "in a numbered index, the keys with one value of `equal` may differ only in their number"
        );
        assert!(
            number != numbers.end,
            "in a numbered index, the number {number} must not come before {} by the fields of `order`",
            number_of(end.last)
        );
        assert!(
            numbers.contains(&number),
            "a numbered index takes the number {} next, not {number}",
            numbers.end
        );
    }

    /// Takes the first entry out. Any other is a fault of the rules.
    pub(super) fn remove(self, view: View<'_>, entry: &[u8]) {
        let Some(page) = view.get(self.tree.name(TAIL)).map(|page| page.to_vec()) else { return };
        let end = End::of(&page);
        let first = end.numbers().start;
        assert!(
            number_of(entry) == first,
            "the rules removed the number {} from a numbered index, or changed a field of that index: \
             only its first number may leave it, which is {first}",
            number_of(entry)
        );
        match end.count - 1 {
            0 => view.remove(self.tree.name(TAIL)),
            count => self.tree.put(view, TAIL, [&head(END, count), end.last]),
        }
        if is_milestone(entry) {
            self.tree.remove_below(view, 0, entry);
        }
    }

    /// Whether the ids of two entries differ in nothing but their numbers.
    #[inline(always)]
    fn are_alike(self, one: &[u8], other: &[u8]) -> bool {
        let shared = self.order_bytes..self.tree.width - NUMBER_BYTES;
        one[shared.clone()] == other[shared]
    }
}

/// How far a scan of a series has come: the first number that it may give, and the first above those. A side is open
/// while its bound lies beyond the end, because the rules may add entities meanwhile.
#[derive(Default)]
pub(super) struct Cuts([Option<u64>; 2]);

impl Cuts {
    /// The scan has given the id in this entry.
    pub(super) fn pass(&mut self, entry: &[u8], reverse: bool) {
        self.0[usize::from(reverse)] = Some(number_of(entry).saturating_add(u64::from(!reverse)));
    }
}

/// A series as one step of a scan finds it.
pub(super) struct Reading<'a> {
    series: Series,
    view: View<'a>,
    kind: &'a Kind,
    numbers: Range<u64>,
    last: Entry,
}

impl<'a> Reading<'a> {
    /// `None` if the series is empty.
    pub(super) fn begin(series: Series, view: View<'a>, kind: &'a Kind) -> Option<Reading<'a>> {
        view.count_entry();
        let page = view.get(series.tree.name(TAIL))?;
        let end = End::of(&page);
        Some(Reading { series, view, kind, numbers: end.numbers(), last: Entry::of(end.last) })
    }

    /// The numbers within these bounds that the scan has not given. `None` after a miss.
    pub(super) fn left(
        &self,
        [lower, upper]: &[Bound<Entry>; 2],
        Cuts(cuts): &mut Cuts,
    ) -> Option<Range<u64>> {
        let above_upper = match upper {
            Bound::Included(entry) => Bound::Excluded(entry),
            Bound::Excluded(entry) => Bound::Included(entry),
            Bound::Unbounded => Bound::Excluded(&self.last),
        };
        let mut found = [None; 2];
        // Both searches begin before a miss ends the step, so that they wait for the disk together.
        for (side, from) in [lower.as_ref(), above_upper].into_iter().enumerate() {
            found[side] = cuts[side].or_else(|| self.first_from(from));
            cuts[side] = cuts[side].or(found[side].filter(|number| *number < self.numbers.end));
        }
        Some(found[0]?.max(self.numbers.start)..found[1]?.min(self.numbers.end))
    }

    /// An entry with the id of this number. It has zeros for the fields of `order`, which only the entity knows.
    pub(super) fn bare_entry(&self, number: u64) -> Entry {
        let mut entry = Entry::EMPTY;
        entry.pad(self.series.order_bytes);
        entry.extend(&self.last[self.series.order_bytes..self.last.len() - NUMBER_BYTES]);
        entry.extend(&number.to_le_bytes());
        entry
    }

    /// Begins to load the entity with this number (A4).
    pub(super) fn expect(&self, number: u64) {
        self.view.expect(self.entity(number));
    }

    /// The first number from a bound on, or the one behind the last.
    fn first_from(&self, from: Bound<&Entry>) -> Option<u64> {
        let seek = Seek { from, reverse: false, ahead: &|_| {} };
        if from == Bound::Unbounded {
            return Some(self.numbers.start);
        }
        if seek.is_below(&self.last) {
            return Some(self.numbers.end);
        }
        let mut high = number_of(&self.series.tree.seek_from(self.view, 0, &seek).unwrap_or(self.last));
        let behind_milestone = high.checked_sub(1).map_or(0, |before| before - before % MILESTONE_EVERY + 1);
        let mut low = behind_milestone.max(self.numbers.start);
        while low < high {
            let middle = low.midpoint(high);
            let Some(entry) = self.whole_entry(middle) else {
                // So one wait for the disk takes the search two steps further.
                self.expect(low.midpoint(middle));
                self.expect(high.midpoint(middle + 1));
                return None;
            };
            if seek.is_below(&entry) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Some(high)
    }

    fn whole_entry(&self, number: u64) -> Option<Entry> {
        let entity = self.entity(number);
        let entries = (self.kind.stored().entries)(self.kind, entity, &self.view.get(entity)?, u16::MAX);
        entries.into_iter().find(|(tree, _)| *tree == self.series.tree).map(|(_, entry)| entry)
    }

    fn entity(&self, number: u64) -> EntityId {
        crate::key::name(self.kind, &self.bare_entry(number)[self.series.order_bytes..])
    }
}

/// Checks.
impl Series {
    /// How often the pages count an entry: once in the end, and a milestone also in its leaf. `None` if one lacks it.
    pub(super) fn times_counted(
        self,
        entry: &[u8],
        state: &mut dyn FnMut(EntityId) -> Option<Vec<u8>>,
    ) -> Option<usize> {
        let page = state(self.tree.name(TAIL))?;
        let end = End::of(&page);
        let is_within =
            self.are_alike(end.last, entry) && end.numbers().contains(&number_of(entry)) && entry <= end.last;
        let is_there = is_within && (!is_milestone(entry) || self.tree.has(entry, state));
        is_there.then_some(1 + usize::from(is_milestone(entry)))
    }

    /// Compares its end with the entries of its entities, which are in order, and takes that page out of `unclaimed`.
    /// Returns the entries that its tree must have.
    pub(super) fn check_end(
        self,
        entries: &[Entry],
        unclaimed: &mut Pages<'_>,
    ) -> Result<Vec<Entry>, String> {
        let follows = |one: &Entry, next: &Entry| {
            self.are_alike(one, next) && number_of(one).checked_add(1) == Some(number_of(next))
        };
        let expected = entries.last().map(|last| [&head(END, entries.len() as u64), &last[..]].concat());
        if !entries.is_sorted_by(follows) || unclaimed.remove(&self.tree.name(TAIL)) != expected.as_deref() {
            return Err(format!(
                "the series {} is not that of its {} entities",
                self.tree.root,
                entries.len()
            ));
        }
        Ok(entries.iter().filter(|entry| is_milestone(entry)).copied().collect())
    }
}

#[inline(always)]
fn number_of(entry: &[u8]) -> u64 {
    u64::from_le_bytes(*entry.last_chunk().expect("its key ends with a number"))
}

#[inline(always)]
fn is_milestone(entry: &[u8]) -> bool {
    number_of(entry).is_multiple_of(MILESTONE_EVERY)
}

/// In place of the level of a page.
const END: u8 = u8::MAX;

/// A search for a bound reads six entities at most.
const MILESTONE_EVERY: u64 = 64;

const NUMBER_BYTES: usize = size_of::<u64>();
