//! [`Scan`]: the ids in a range of an [`Index`].

use core::marker::PhantomData;
use core::ops::{Bound, RangeBounds};

use assize_domain::reach::View;

use super::{Declared, Entry, Tree, sortable};
use crate::data::Reader;
use crate::entity::Kind;
use crate::{Data, Entity, Id};

/// The entities of type `T` that have one value in the fields of `equal`, sorted by the fields `Order`.
pub struct Index<T, Order> {
    declared: &'static Declared,
    tree: Tree,
    types: PhantomData<fn(Order) -> T>,
}

impl<T: Entity, Order: Data> Index<T, Order> {
    /// The function that `#[index]` makes calls this.
    #[doc(hidden)]
    pub fn of(at: usize, equal: &impl Data) -> Index<T, Order> {
        let declared: &Declared = &T::INDEXES[at];
        Index { declared, tree: declared.tree(&T::KIND, &Entry::EMPTY.and(equal)), types: PhantomData }
    }

    #[track_caller]
    pub(crate) fn scan<'a>(
        &self,
        view: View<'a>,
        version: u16,
        range: &impl RangeBounds<Order>,
    ) -> Scan<'a, T> {
        let Index { declared, tree, .. } = *self;
        let (name, since): (&str, u16) = (declared.name, declared.since);
        assert!(
            declared.is_whole_in(version),
            "the index `{name}` is whole only after version {since}: check `tx.version()`"
        );
        assert!(
            view.may_use(tree.root),
            "the rules scanned `{name}` outside the partitions of the event's ids"
        );
        // A bound lies below or above all ids.
        let bound = |bound: Bound<&Order>, is_end: bool| {
            let byte: u8 = if matches!(bound, Bound::Included(_)) == is_end { u8::MAX } else { 0 };
            bound.map(|order| {
                let mut entry: Entry = declared.directed(sortable(declared.order, &Entry::EMPTY.and(order)));
                entry.fill(byte, tree.width);
                entry
            })
        };
        Scan(
            Cursor::new(
                view,
                &T::KIND,
                tree,
                [bound(range.start_bound(), false), bound(range.end_bound(), true)],
            ),
            PhantomData,
        )
    }
}

/// Gives ids in the order of their index, from both ends. It goes on from the last entry that it gave, so the rules
/// may change the index meanwhile.
pub struct Scan<'a, T>(Cursor<'a>, PhantomData<fn() -> T>);

impl<T: Entity> Scan<'_, T> {
    fn step(&mut self, reverse: bool) -> Option<Id<T>> {
        let entry: Entry = self.0.next(reverse)?;
        Id::read(&mut Reader::stored(&entry[entry.len() - T::KIND.key_bytes..]))
    }
}

impl<T: Entity> Iterator for Scan<'_, T> {
    type Item = Id<T>;

    fn next(&mut self) -> Option<Id<T>> {
        self.step(false)
    }

    fn last(mut self) -> Option<Id<T>> {
        self.step(true)
    }
}

impl<T: Entity> DoubleEndedIterator for Scan<'_, T> {
    fn next_back(&mut self) -> Option<Id<T>> {
        self.step(true)
    }
}

/// The same without its type.
pub(super) struct Cursor<'a> {
    view: View<'a>,
    kind: Kind,
    tree: Tree,
    bounds: [Bound<Entry>; 2],
    given: usize,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(view: View<'a>, kind: &Kind, tree: Tree, bounds: [Bound<Entry>; 2]) -> Cursor<'a> {
        for bound in &bounds {
            if let Bound::Included(entry) | Bound::Excluded(entry) = bound {
                tree.assert_width(entry);
            }
        }
        Cursor { view, kind: *kind, tree, bounds, given: 0 }
    }

    pub(super) fn next(&mut self, reverse: bool) -> Option<Entry> {
        let Cursor { view, tree, .. } = *self;
        let range = (self.bounds[0].as_ref(), self.bounds[1].as_ref());
        // Many scans want one id. The others get the rest of the leaf from the disk in one wait (A4).
        let hint = |entries: &[u8]| {
            if self.given % HINTS_EVERY == 1 && view.is_cold() {
                let entries = entries.chunks(tree.width).filter(|entry| range.contains(&Entry::of(entry)));
                entries.filter_map(|entry| self.entity(entry)).for_each(|entity| view.expect(entity));
            }
        };
        let entry: Entry = tree
            .seek(view, if reverse { range.1 } else { range.0 }, reverse, &hint)
            .filter(|entry| range.contains(entry))?;
        (self.bounds[usize::from(reverse)], self.given) = (Bound::Excluded(entry), self.given + 1);
        Some(entry)
    }

    pub(super) fn entity(&self, entry: &[u8]) -> Option<assize_domain::EntityId> {
        ((self.kind.stored)().name)(&entry[entry.len() - self.kind.key_bytes..])
    }
}

const HINTS_EVERY: usize = 8;
