//! The newest row of one entity (G10). It tries the runs whose filters match, the newest first, and compares whole
//! names on every page that may hold the hash.

use core::ops::Range;

use assize_wire::checkpoint::ENTITY_HEAD_BYTES;

use super::filter::Line;
use super::range::Snapshot;
use super::row::Row;
use crate::Name;
use crate::lsm::disk::{Damage, Place};

impl Snapshot {
    /// Whether a run may have a row with this hash.
    #[inline]
    pub(crate) fn may_have(&self, hash: u64) -> bool {
        self.runs.iter().for_each(|run| run.filter.prefetch(hash));
        let bits = Line::of(hash);
        self.runs.iter().any(|run| run.filter.may_have(hash, &bits))
    }
}

/// A search under way.
#[derive(Debug)]
pub(crate) struct Search {
    snapshot: Snapshot,
    name: Name,
    hash: u64,
    /// The run that it is in, and the pages of it that are left. The last of them is read next.
    run: usize,
    pages: Range<usize>,
}

/// What a page has told.
pub(crate) enum Sought<'a> {
    /// The row, which may be a tombstone.
    Found(Row<'a>),
    /// It is not on this page.
    Elsewhere,
}

impl Search {
    pub(crate) fn new(snapshot: &Snapshot, name: Name) -> Search {
        Search {
            hash: snapshot.order.hash(&name),
            run: snapshot.runs.len(),
            pages: 0..0,
            snapshot: snapshot.clone(),
            name,
        }
    }

    /// The page that is to be read next. None if no run has the entity.
    pub(crate) fn next_page(&mut self) -> Option<Place> {
        let bits = Line::of(self.hash);
        while self.pages.is_empty() {
            self.run = self.snapshot.runs[..self.run]
                .iter()
                .rposition(|run| run.filter.may_have(self.hash, &bits))?;
            self.pages = self.snapshot.runs[self.run].pages_of(&(self.hash..=self.hash));
        }
        Some(self.snapshot.runs[self.run].place_of(&(self.pages.end - 1..self.pages.end)))
    }

    /// That page has come.
    pub(crate) fn take<'a>(&mut self, place: Place, block: &'a [u8]) -> Result<Sought<'a>, Damage> {
        self.snapshot.runs[self.run].check(self.pages.end - 1, place, block)?;
        self.pages.end -= 1;
        const NAME: usize = ENTITY_HEAD_BYTES - 1;
        let head: [u8; ENTITY_HEAD_BYTES] = Row::head(&self.name, 0);
        Ok(Row::all_of_block(block)
            .find(|row| row.0[..NAME] == head[..NAME])
            .map_or(Sought::Elsewhere, Sought::Found))
    }
}
