//! [`Scan`]: the ids in a range of an [`Index`].

use alloc::vec::Vec;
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
    equal: Entry,
    types: PhantomData<fn(Order) -> T>,
}

impl<T: Entity, Order: Data> Index<T, Order> {
    /// The function that `#[index]` makes calls this.
    #[doc(hidden)]
    pub fn of(at: usize, equal: &impl Data) -> Index<T, Order> {
        let declared: &Declared = &T::INDEXES[at];
        Index { declared, equal: Entry::EMPTY.and(equal), types: PhantomData }
    }

    #[track_caller]
    pub(crate) fn scan<'a>(
        &self,
        view: View<'a>,
        version: u16,
        range: &impl RangeBounds<Order>,
    ) -> Scan<'a, T> {
        let cursor = Cursor::over(view, version, &T::KIND, self.declared, &self.equal, bounds(range));
        Scan { cursor: Some(cursor), handle: 0, kind: PhantomData }
    }

    pub(crate) fn scan_in_module<'a>(&self, range: &impl RangeBounds<Order>) -> Scan<'a, T> {
        let mut request = Vec::with_capacity(128);
        request.push(self.declared.name.len() as u8);
        request.extend_from_slice(self.declared.name.as_bytes());
        request.extend_from_slice(&self.equal);
        for bound in bounds(range) {
            let (tag, order) = match bound {
                Bound::Unbounded => (assize_imports::UNBOUNDED, Entry::EMPTY),
                Bound::Included(order) => (assize_imports::INCLUDED, order),
                Bound::Excluded(order) => (assize_imports::EXCLUDED, order),
            };
            request.push(tag);
            request.extend_from_slice(&order);
        }
        Scan { cursor: None, handle: assize_imports::scan(T::KIND.number, &request), kind: PhantomData }
    }
}

fn bounds<Order: Data>(range: &impl RangeBounds<Order>) -> [Bound<Entry>; 2] {
    [range.start_bound(), range.end_bound()].map(|bound| bound.map(|order| Entry::EMPTY.and(order)))
}

/// Gives ids in the order of their index, from both ends. It goes on from the last entry that it gave, so the rules
/// may change the index meanwhile.
pub struct Scan<'a, T> {
    cursor: Option<Cursor<'a>>,
    /// In a module the engine has the cursor, under this number.
    handle: u32,
    kind: PhantomData<fn() -> T>,
}

impl<T: Entity> Scan<'_, T> {
    fn step(&mut self, reverse: bool) -> Option<Id<T>> {
        if assize_imports::IS_MODULE {
            return Id::read(&mut Reader::stored(&assize_imports::next(self.handle, reverse)?));
        }
        let entry: Entry = self.cursor.as_mut()?.next(reverse)?;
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
pub(crate) struct Cursor<'a> {
    view: View<'a>,
    kind: Kind,
    tree: Tree,
    bounds: [Bound<Entry>; 2],
    given: usize,
}

impl<'a> Cursor<'a> {
    /// That of a rule. `equal` and the bounds have the values of their fields, as a key holds them.
    #[track_caller]
    #[inline]
    pub(crate) fn over(
        view: View<'a>,
        version: u16,
        kind: &Kind,
        index: &Declared,
        equal: &[u8],
        [start, end]: [Bound<Entry>; 2],
    ) -> Cursor<'a> {
        let Declared { name, since, .. } = index;
        let tree = index.tree(kind, equal);
        assert!(
            index.is_whole_in(version),
            "the index `{name}` {INDEX_NOT_WHOLE} {since}: check `tx.version()`"
        );
        assert!(
            view.may_use(tree.root),
            "the rules scanned `{name}` outside the partitions of the event's ids"
        );
        // A bound lies below or above all ids.
        let bound = |bound: Bound<Entry>, is_end: bool| {
            let byte: u8 = if matches!(bound, Bound::Included(_)) == is_end { u8::MAX } else { 0 };
            bound.map(|order| {
                let mut entry: Entry = index.directed(sortable(index.order, &order));
                entry.fill(byte, tree.width);
                entry
            })
        };
        Cursor::new(view, kind, tree, [bound(start, false), bound(end, true)])
    }

    /// The id in one of its entries, with zeros behind a short key.
    pub(crate) fn id_in<'e>(&self, entry: &'e [u8]) -> &'e [u8] {
        &entry[entry.len() - self.kind.key_bytes..]
    }

    pub(super) fn new(view: View<'a>, kind: &Kind, tree: Tree, bounds: [Bound<Entry>; 2]) -> Cursor<'a> {
        for bound in &bounds {
            if let Bound::Included(entry) | Bound::Excluded(entry) = bound {
                tree.assert_width(entry);
            }
        }
        Cursor { view, kind: *kind, tree, bounds, given: 0 }
    }

    pub(crate) fn next(&mut self, reverse: bool) -> Option<Entry> {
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
        (self.kind.stored().name)(&self.kind, self.id_in(entry))
    }
}

const HINTS_EVERY: usize = 8;

/// A dry run knows by these words that a fault comes of a new index.
pub const INDEX_NOT_WHOLE: &str = "is whole only after version";
