//! The newest row of one entity (G10). It tries the runs whose filters match, the newest first, and compares whole
//! names on every page that may hold the hash. History comes last.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::checkpoint::ENTITY_HEAD_BYTES;

use super::prints::Print;
use super::range::Snapshot;
use super::row::Row;
use super::run::Run;
use crate::Name;
use crate::lsm::disk::{Damage, Place};
use crate::state::State;

impl Snapshot {
    /// Announces a look at the filters of the runs of changes.
    #[inline]
    pub(crate) fn prefetch_filters(&self, name: &Name, hash: u64) {
        if !self.changed_tags.has(name) {
            return;
        }
        for run in self.of_changes().iter().filter(|run| run.shape.tags.has(name)) {
            run.filter.prefetch(hash);
        }
    }

    /// The last run of changes before the run `end` that may have a row of this entity.
    #[inline]
    pub(super) fn changes_with(&self, name: &Name, hash: u64, end: usize) -> Option<usize> {
        let runs = self.runs.get(self.history..end).filter(|_| self.changed_tags.has(name))?;
        let may_have = |run: &Arc<Run>| run.shape.tags.has(name) && run.matches(hash);
        Some(self.history + runs.iter().rposition(may_have)?)
    }

    /// The same of the runs of history. The misses of the cache in all of them overlap.
    pub(super) fn history_with(&self, name: &Name, hash: u64, end: usize) -> Option<usize> {
        let runs = &self.runs[..end.min(self.history)];
        let of_kind = runs.iter().filter(|run| run.shape.tags.has(name));
        of_kind.clone().for_each(|run| run.prints.prefetch_start(Print::of(hash)));
        of_kind.for_each(|run| run.prints.prefetch_bits(Print::of(hash)));
        runs.iter().rposition(|run| run.shape.tags.has(name) && run.matches(hash))
    }
}

/// A search under way.
#[derive(Debug)]
pub(crate) struct Search {
    snapshot: Snapshot,
    name: Name,
    hash: u64,
    /// The place in the snapshot of the run that it reads. Those before it are still to be considered.
    run: usize,
    /// The pages of that run which are left. The last of them is read next.
    pages: Range<usize>,
    /// The entity's row, if a batch of history had it when the search began. That batch is in no run of the snapshot.
    unwritten: Option<Vec<u8>>,
}

/// What a page has told.
pub(crate) enum Sought<'a> {
    /// The row, which may be a tombstone.
    Found(Row<'a>),
    /// It is not on this page.
    Elsewhere,
}

impl Search {
    pub(super) fn new(snapshot: &Snapshot, name: Name, unwritten: Option<Row<'_>>) -> Search {
        Search {
            snapshot: snapshot.clone(),
            name,
            hash: snapshot.order.hash(&name),
            run: snapshot.runs.len(),
            pages: 0..0,
            unwritten: unwritten.map(|row| row.0.to_vec()),
        }
    }

    /// The page that is to be read next. None if no run has the entity.
    pub(crate) fn next_page(&mut self) -> Option<Place> {
        let Search { snapshot, name, hash, run, pages, unwritten } = self;
        while pages.start == pages.end {
            // An entity with a row in a batch has no other one in history (G24).
            let in_history = || unwritten.is_none().then(|| snapshot.history_with(name, *hash, *run))?;
            *run = snapshot.changes_with(name, *hash, *run).or_else(in_history)?;
            *pages = snapshot.runs[*run].page_list.pages_of(&(*hash..=*hash));
        }
        Some(snapshot.runs[*run].place_of(&(pages.end - 1..pages.end)))
    }

    /// The state of an entity that no run has.
    pub(crate) fn outside_runs(&self) -> State<'_> {
        assert!(self.pages.is_empty(), "G3: a search ends before it has read its pages");
        self.unwritten.as_deref().map_or(State::of(None), |row| Row(row).state())
    }

    /// That page has come.
    pub(crate) fn take<'a>(&mut self, place: Place, block: &'a [u8]) -> Result<Sought<'a>, Damage> {
        assert!(!self.pages.is_empty(), "a search gets a page that it has not asked for");
        self.snapshot.runs[self.run].page_list.check(self.pages.end - 1, place, block)?;
        self.pages.end -= 1;
        const NAME: usize = ENTITY_HEAD_BYTES - 1;
        let head = Row::head(&self.name, 0);
        Ok(Row::all_of_block(block)
            .find(|row| row.0[..NAME] == head[..NAME])
            .map_or(Sought::Elsewhere, Sought::Found))
    }
}
