//! An index that appends (A25). Its highest entries lie in a *tail*: one leaf with a fixed name, beside the tree.
//!
//! An entry that rises is appended to the tail, and uses no other page. A full tail goes into the tree as a new leaf,
//! which is history (G24). Any other entry takes the way of an ordinary tree. Replays depend on every byte here.
//!
//! Invariants, between two events:
//! * an index with any entry has a tail;
//! * each entry of the tail lies above all entries of the tree.

use core::ops::Bound;

use assize_domain::reach::View;

use super::tree::{Cell, Entry, HEAD_BYTES, PAGE_BYTES, Seek, TAIL, Tree, head};

impl Tree {
    pub(super) fn insert_at_tail(self, view: View<'_>, entry: &[u8]) {
        let Some(tail) = view.open(self.name(TAIL)) else { return };
        let Some(bytes) = tail.state() else { return self.put(view, TAIL, [&head(0, 0), entry]) };
        let highest = &bytes[bytes.len() - self.width..];
        let fits_at_end = highest < entry && bytes.len() + entry.len() <= PAGE_BYTES;
        let is_below = !fits_at_end && entry < self.parse(&bytes).entry(0);
        drop(bytes);
        if fits_at_end {
            tail.append(entry);
        } else if is_below {
            self.insert_in_tree(view, entry);
        } else {
            self.rewrite_tail(view, entry);
        }
    }

    /// Adds an entry that is not below the tail. If the tail overflows, only its highest entry stays.
    fn rewrite_tail(self, view: View<'_>, entry: &[u8]) -> Option<()> {
        let (at, found) = self.find(view, TAIL, entry)?;
        (found == Err(false)).then_some(())?;
        let mut room = [0; PAGE_BYTES + size_of::<Cell>()];
        let bytes = self.spliced(view, TAIL, at..at, entry, &mut room)?;
        if bytes.len() <= PAGE_BYTES {
            self.put(view, TAIL, [bytes]);
            return Some(());
        }
        let (leaf, highest) = bytes[HEAD_BYTES..].split_at(bytes.len() - HEAD_BYTES - self.width);
        self.put(view, TAIL, [&head(0, 0), highest]);
        self.attach(view, leaf)
    }

    /// Adds a leaf whose entries lie above all of the tree.
    fn attach(self, view: View<'_>, leaf: &[u8]) -> Option<()> {
        let Some(level) = view.get(self.root).map(|root| root[0]) else {
            self.put(view, 0, [&head(0, 0), leaf]);
            return Some(());
        };
        if level > 0 {
            self.attach_below(view, 0, leaf);
            return Some(());
        }
        let mut room = [0; PAGE_BYTES];
        let only = self.spliced(view, 0, 0..0, &[], &mut room)?;
        let left = self.add_full_leaf(view, &only[HEAD_BYTES..])?;
        let right = self.add_full_leaf(view, leaf)?;
        self.put_root_above(view, 0, [left, right]);
        Some(())
    }

    /// Follows the last cell of each inner page. Returns the cell of a new page to the right of this one.
    fn attach_below(self, view: View<'_>, page: u64, leaf: &[u8]) -> Option<Cell> {
        let bytes = view.get(self.name(page))?;
        let inner = self.parse(&bytes);
        let count = inner.count();
        let child = (inner.level > 1).then(|| inner.child(count - 1));
        drop(bytes);
        let cell = match child {
            Some(child) => self.attach_below(view, child, leaf)?,
            None => self.add_full_leaf(view, leaf)?,
        };
        self.add_cell(view, page, count, &cell)
    }

    fn add_full_leaf(self, view: View<'_>, entries: &[u8]) -> Option<Cell> {
        let cell = self.add_page(view, 0, entries)?;
        view.mark_history(self.name(self.child_of(&cell)));
        Some(cell)
    }

    pub(super) fn remove_at_tail(self, view: View<'_>, entry: &[u8]) -> Option<()> {
        if entry < &*self.first_of_tail(view)? {
            return self.remove_below(view, 0, entry);
        }
        self.remove_below(view, TAIL, entry)?;
        // The tail is gone, so the highest entry of the tree begins the next one.
        let seek = Seek { from: Bound::Unbounded, reverse: true, ahead: &|_| {} };
        let highest = self.seek_from(view, 0, &seek)?;
        self.remove_below(view, 0, &highest);
        self.put(view, TAIL, [&head(0, 0), &highest]);
        Some(())
    }

    pub(super) fn seek_with_tail(self, view: View<'_>, seek: &Seek<'_>) -> Option<Entry> {
        // The tree may lie on the disk, so a search from the end, or one that has passed the tree, does not ask it
        // first.
        if seek.reverse {
            return self.seek_from(view, TAIL, seek).or_else(|| self.seek_from(view, 0, seek));
        }
        let has_passed_tree = self.first_of_tail(view).is_some_and(|first| seek.is_below(&first));
        let in_tree = if has_passed_tree { None } else { self.seek_from(view, 0, seek) };
        in_tree.or_else(|| self.seek_from(view, TAIL, seek))
    }

    fn first_of_tail(self, view: View<'_>) -> Option<Entry> {
        view.get(self.name(TAIL)).map(|bytes| Entry::of(self.parse(&bytes).entry(0)))
    }
}
