//! The newest row of one entity (G10). It tries the runs whose filters match, the newest first, and compares whole
//! names on every page that may hold the hash. History comes last.
//!
//! It reads a bare run of changes whatever the hash. An atlas tells it which bare runs of history to read (G46).
//! The pages of a bare run come after the folio that has them (G49).

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::checkpoint::ENTITY_HEAD_BYTES;

use super::atlas::Atlas;
use super::page_list::PageList;
use super::prints::{Print, word_of};
use super::range::Snapshot;
use super::row::Row;
use super::run::{AtlasKind, Member, Run};
use crate::Name;
use crate::grain::Grain;
use crate::lsm::disk::{Damage, Place};
use crate::state::State;

impl Snapshot {
    #[inline]
    pub(super) fn prefetch_filters(&self, name: &Name, hash: u64) {
        if !self.changed_tags.has(name) {
            return;
        }
        for run in self.of_changes().iter().filter(|run| run.shape.tags.has(name) && !run.is_bare) {
            run.filter.prefetch(hash);
        }
    }

    /// The last run of changes before the run `end` that may have a row of this entity. `asks_bare` is false where no
    /// bare run has one.
    #[inline]
    pub(super) fn changes_with(&self, name: &Name, hash: u64, end: usize, asks_bare: bool) -> Option<usize> {
        let runs = self.runs.get(self.history..end).filter(|_| self.changed_tags.has(name))?;
        let may_have =
            |run: &Arc<Run>| run.shape.tags.has(name) && (run.matches(hash) || run.is_bare && asks_bare);
        Some(self.history + runs.iter().rposition(may_have)?)
    }

    /// The same of the runs of history that are not bare. The misses of the cache in all of them overlap.
    pub(super) fn history_with(&self, name: &Name, hash: u64, end: usize) -> Option<usize> {
        let runs = &self.runs[..end.min(self.history)];
        let of_kind = runs.iter().filter(|run| run.shape.tags.has(name) && !run.is_bare);
        of_kind.clone().for_each(|run| run.prints.prefetch_start(Print::of(hash)));
        of_kind.for_each(|run| run.prints.prefetch_bits(Print::of(hash)));
        runs.iter().rposition(|run| run.shape.tags.has(name) && run.matches(hash))
    }

    /// A search ends in the run at this place. After a start that leaves all bare that it may, it needs about so many
    /// more reads (G21).
    pub(crate) fn late_reads_down_to(&self, run: usize, grain: &Grain) -> u64 {
        let large = self.runs[run.max(self.history)..].iter().filter(|run| run.is_large(grain)).count();
        let atlases = if run < self.history { self.atlases_of(AtlasKind::Rows).count() } else { 0 };
        (2 * large + atlases) as u64
    }
}

/// A search under way.
#[derive(Debug)]
pub(crate) struct Search {
    snapshot: Snapshot,
    name: Name,
    hash: u64,
    /// What it reads, and the pages of that which are left. The last of them is read next.
    source: Source,
    pages: Range<usize>,
    /// Of a bare run: the folios that are left, and the one that was read last.
    folios: Range<usize>,
    folio: PageList,
    /// False if no bare run has a row of the entity.
    asks_bare: bool,
    /// The runs and the atlases below these are still to be considered.
    runs_left: usize,
    atlases_left: usize,
    /// The bare runs that an atlas has named, and that are still to be read.
    named: Vec<usize>,
    /// The entity's row, if a batch of history had it when the search began. That batch is in no run of the snapshot.
    unwritten: Option<Vec<u8>>,
}

/// By its place in the snapshot.
#[derive(Clone, Copy, Debug)]
enum Source {
    Run(usize),
    /// A folio of this run.
    Folio(usize),
    Atlas(usize),
}

/// What a page has told.
pub(crate) enum Sought<'a> {
    /// The row, which may be a tombstone.
    Found(Row<'a>),
    /// It is not on this page.
    Elsewhere,
}

impl Search {
    pub(super) fn new(
        snapshot: &Snapshot,
        name: Name,
        unwritten: Option<Row<'_>>,
        asks_bare: bool,
    ) -> Search {
        // A row in a batch is younger than the start, and its entity had no other one then (G24).
        let asks_bare = asks_bare && unwritten.is_none();
        Search {
            hash: snapshot.order.hash(&name),
            source: Source::Run(0),
            pages: 0..0,
            folios: 0..0,
            folio: PageList::default(),
            asks_bare,
            runs_left: snapshot.runs.len(),
            atlases_left: if asks_bare { snapshot.atlases.len() } else { 0 },
            named: Vec::new(),
            snapshot: snapshot.clone(),
            name,
            unwritten: unwritten.map(|row| row.0.to_vec()),
        }
    }

    /// The page that is to be read next. None if no run has the entity.
    pub(crate) fn next_page(&mut self) -> Option<Place> {
        let hashes = self.hash..=self.hash;
        while self.pages.is_empty() {
            if let Source::Run(run) | Source::Folio(run) = self.source
                && let Some(folio) = self.folios.next_back()
            {
                self.source = Source::Folio(run);
                self.pages = folio..folio + 1;
                break;
            }
            self.source = self.next_source()?;
            match (self.source, self.read_run()) {
                (Source::Atlas(_), atlas) => self.pages = Atlas(atlas).pages_of(self.hash),
                (_, run) if run.is_bare => self.folios = run.guide.pages_of(&hashes),
                (_, run) => self.pages = run.page_list.pages_of(&hashes),
            }
        }
        Some(self.read_run().place_of(&(self.pages.end - 1..self.pages.end)))
    }

    /// The run or the atlas that it reads, or has read last.
    pub(super) fn read_run(&self) -> &Run {
        match self.source {
            Source::Run(run) | Source::Folio(run) => &self.snapshot.runs[run],
            Source::Atlas(atlas) => &self.snapshot.atlases[atlas],
        }
    }

    /// It has found its row. After a start that leaves all bare that it may, it would have needed so many more reads.
    pub(super) fn late_reads(&self, grain: &Grain) -> u64 {
        let Source::Run(run) = self.source else { return 0 };
        self.snapshot.late_reads_down_to(run, grain)
    }

    fn next_source(&mut self) -> Option<Source> {
        let Search { snapshot, name, hash, asks_bare, runs_left, atlases_left, named, unwritten, .. } = self;
        let in_history = || unwritten.is_none().then(|| snapshot.history_with(name, *hash, *runs_left))?;
        let run = snapshot.changes_with(name, *hash, *runs_left, *asks_bare).or_else(in_history);
        *runs_left = run.unwrap_or(0);
        if let Some(run) = run.or_else(|| named.pop()) {
            return Some(Source::Run(run));
        }
        let may_help =
            |atlas: &Arc<Run>| atlas.atlas_kind() == Some(AtlasKind::Rows) && atlas.shape.tags.has(name);
        *atlases_left = snapshot.atlases[..*atlases_left].iter().rposition(may_help)?;
        Some(Source::Atlas(*atlases_left))
    }

    /// The state of an entity that no run has.
    pub(crate) fn outside_runs(&self) -> State<'_> {
        self.unwritten.as_deref().map_or(State::of(None), |row| Row(row).state())
    }

    /// That page has come.
    pub(crate) fn take<'a>(&mut self, place: Place, block: &'a [u8]) -> Result<Sought<'a>, Damage> {
        let run = match self.source {
            Source::Run(run) => &self.snapshot.runs[run],
            Source::Folio(run) => return self.take_folio(run, place, block).map(|()| Sought::Elsewhere),
            Source::Atlas(atlas) => return self.take_atlas_page(atlas, block).map(|()| Sought::Elsewhere),
        };
        let page_list = if run.is_bare { &self.folio } else { &run.page_list };
        page_list.check(self.pages.end - 1, place, block)?;
        self.pages.end -= 1;
        const NAME: usize = ENTITY_HEAD_BYTES - 1;
        let head: [u8; ENTITY_HEAD_BYTES] = Row::head(&self.name, 0);
        Ok(Row::all_of_block(block)
            .find(|row| row.0[..NAME] == head[..NAME])
            .map_or(Sought::Elsewhere, Sought::Found))
    }

    fn take_folio(&mut self, at: usize, place: Place, block: &[u8]) -> Result<(), Damage> {
        let run = &self.snapshot.runs[at];
        run.guide.check(self.pages.start, place, block)?;
        self.folio = run.folio(self.pages.start, block);
        self.pages = self.folio.pages_of(&(self.hash..=self.hash));
        self.source = Source::Run(at);
        Ok(())
    }

    fn take_atlas_page(&mut self, atlas: usize, block: &[u8]) -> Result<(), Damage> {
        let Search { snapshot, hash, pages, named, .. } = self;
        let wanted = word_of(*hash);
        Atlas(&snapshot.atlases[atlas]).read(pages.end - 1, block, |member, word| {
            if word == wanted {
                let is_it = |run: &Arc<Run>| run.is_bare && Member::of_run(run.id) == *member;
                let run = snapshot.of_history().iter().position(is_it).filter(|run| !named.contains(run));
                named.extend(run);
            }
        })?;
        pages.end -= 1;
        Ok(())
    }
}
