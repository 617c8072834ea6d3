//! Which atlases a shard writes, and how (G45). It makes them from the fingerprints and tables in its memory.
//!
//! A new atlas has what no atlas has yet. It also takes the place of those that are not much larger. So their number
//! grows with the logarithm of the history, and so does the number of times that an entry is written.
//!
//! Invariant: no atlas outlasts a full merge that has begun after it. It would keep the log's beginning (G16).

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::atlas::{self, Entry, PAGE_ENTRIES_MAX};
use super::range::Snapshot;
use super::run::{AtlasKind, Member, Run};
use super::writer::{Finishing, NewRuns, Writer};
use crate::grain::Grain;
use crate::lsm::disk::Disk;

/// The tables of a shard's cold keys.
pub(crate) trait KeyTables {
    /// Each one that is stored, and how many keys it has.
    fn stored(&self) -> Vec<(Member, u64)>;

    /// Tells `take` the slot of each key of this table whose hash has such top 32 bits, and perhaps some others.
    fn slots(&self, table: &Member, tops: RangeInclusive<u32>, take: &mut dyn FnMut(u32));
}

/// The atlases that are being written.
#[derive(Debug, Default)]
pub(super) struct Charting {
    charts: Vec<Chart>,
    /// The runs have changed since the last plan.
    pub(super) is_due: bool,
}

/// One of them.
#[derive(Debug)]
struct Chart {
    kind: AtlasKind,
    writer: Writer,
    sources: Vec<Source>,
    /// The ids of the atlases whose place it takes.
    replaces: Vec<u64>,
    buckets: u64,
    next_bucket: u64,
    /// Entries that it is to write for the rows that have come meanwhile.
    owed: u64,
}

/// A run or a table that an atlas may have.
#[derive(Clone, Debug)]
struct Source {
    member: Member,
    entries: u64,
    /// None of a table.
    run: Option<Arc<Run>>,
    /// So many fingerprints of that run are in pages.
    taken: usize,
}

/// An atlas is written.
pub(super) struct Charted {
    pub(super) atlas: Run,
    pub(super) replaces: Vec<u64>,
}

/// What a plan goes by.
pub(super) struct Survey<'a> {
    pub(super) now: &'a Snapshot,
    pub(super) tables: &'a dyn KeyTables,
    /// The id of the run that a full merge writes, or else 0. Runs and atlases with lower ids will go.
    pub(super) full_merge: u64,
}

impl Charting {
    /// Begins the atlases that are due. Returns the ids of those that have no member left.
    pub(super) fn plan(&mut self, survey: &Survey<'_>, new: &mut NewRuns) -> Vec<u64> {
        let mut spent = Vec::new();
        for kind in [AtlasKind::Rows, AtlasKind::Keys] {
            let mut sources = survey.sources(kind);
            let is_spent = |atlas: &&Arc<Run>| !sources.iter().any(|it| atlas.members.contains(&it.member));
            spent.extend(survey.now.atlases_of(kind).filter(is_spent).map(|atlas| atlas.id));
            sources.retain(|source| source.run.as_ref().is_none_or(|run| run.id > survey.full_merge));
            if self.charts.len() < CHARTS_MAX && survey.is_worth_charting(&sources, &new.grain) {
                self.charts.extend(self.choose(kind, &sources, survey, new));
            }
        }
        spent
    }

    fn choose(
        &self,
        kind: AtlasKind,
        all: &[Source],
        survey: &Survey<'_>,
        new: &mut NewRuns,
    ) -> Option<Chart> {
        let lasts = |atlas: &&Run| atlas.id > survey.full_merge;
        let written = || survey.now.atlases_of(kind).map(Arc::as_ref).filter(lasts);
        let begun = self.charts.iter().filter(|chart| chart.kind == kind).map(|chart| &chart.writer.run);
        let atlases: Vec<&Run> = written().chain(begun.filter(lasts)).collect();
        let is_new = |source: &&Source| !atlases.iter().any(|atlas| atlas.members.contains(&source.member));
        let mut sources: Vec<Source> = all.iter().filter(is_new).take(members_max(kind)).cloned().collect();
        if entries_of(&sources) < entries_min(kind, &new.grain) && sources.len() < members_max(kind) {
            return None;
        }
        let is_free = |atlas: &&Run| !self.charts.iter().any(|chart| chart.replaces.contains(&atlas.id));
        let sources_of = |atlas: &Run| -> Vec<Source> {
            all.iter().filter(|source| atlas.members.contains(&source.member)).cloned().collect()
        };
        let mut others: Vec<(u64, Vec<Source>)> =
            written().filter(is_free).map(|atlas| (atlas.id, sources_of(atlas))).collect();
        others.sort_by_key(|(_, theirs)| entries_of(theirs));
        let mut replaces = Vec::new();
        for (id, mut theirs) in others {
            theirs.retain(|their| sources.iter().all(|source| source.member != their.member));
            let is_small = 2 * entries_of(&theirs) <= 3 * entries_of(&sources);
            if is_small && sources.len() + theirs.len() <= members_max(kind) {
                sources.append(&mut theirs);
                replaces.push(id);
            }
        }
        Some(Chart::new(kind, sources, replaces, new))
    }

    /// So many entries more are owed.
    pub(super) fn owe(&mut self, entries: u64) {
        for chart in &mut self.charts {
            chart.owed += entries;
        }
    }

    /// One step of the smallest atlas that owes entries, or `at_leisure` of any.
    pub(super) fn step(
        &mut self,
        at_leisure: bool,
        tables: &dyn KeyTables,
        grain: &Grain,
        disk: &mut Disk,
    ) -> Finishing<Charted> {
        self.charts.sort_by_key(|chart| chart.buckets);
        for at in 0..self.charts.len() {
            if !at_leisure && self.charts[at].owed == 0 {
                continue;
            }
            match self.charts[at].step(tables, grain, disk) {
                Finishing::Waits => {}
                Finishing::Moved => return Finishing::Moved,
                Finishing::Done(atlas) => {
                    let replaces = self.charts.remove(at).replaces;
                    return Finishing::Done(Charted { atlas: *atlas, replaces });
                }
            }
        }
        Finishing::Waits
    }

    /// The full merge with this id has ended.
    pub(super) fn give_up_below(&mut self, id: u64, disk: &mut Disk) {
        for chart in self.charts.extract_if(.., |chart| chart.writer.run.id < id) {
            chart.writer.give_up(disk);
        }
    }

    pub(super) fn writers(&self) -> impl Iterator<Item = &Writer> {
        self.charts.iter().map(|chart| &chart.writer)
    }
}

impl Survey<'_> {
    fn sources(&self, kind: AtlasKind) -> Vec<Source> {
        let of_run = |run: &Arc<Run>| Source {
            member: Member::of_run(run.id),
            entries: run.shape.rows,
            run: Some(Arc::clone(run)),
            taken: 0,
        };
        let of_table = |(member, entries): (Member, u64)| Source { member, entries, run: None, taken: 0 };
        match kind {
            AtlasKind::Rows => self.now.of_history().iter().map(of_run).collect(),
            AtlasKind::Keys => self.tables.stored().into_iter().map(of_table).collect(),
        }
    }

    /// Each full merge writes the atlases anew. Those of many keys beside few rows would bring the next one about.
    /// An entry of a full page takes about 8 bytes, and an eighth of the smallest log that merges is always allowed.
    fn is_worth_charting(&self, sources: &[Source], grain: &Grain) -> bool {
        let rows: u64 = self.now.runs.iter().map(|run| run.shape.rows).sum();
        let entry_bytes = (8 * PAGE_ENTRIES_MAX / page_entries(grain)) as u64;
        entries_of(sources) <= rows.max(grain.full_merge_bytes / 8 / entry_bytes)
    }
}

impl Chart {
    fn new(kind: AtlasKind, sources: Vec<Source>, replaces: Vec<u64>, new: &mut NewRuns) -> Chart {
        let mut writer = new.begin_atlas(kind, sources.iter().map(|source| source.member).collect());
        for run in sources.iter().filter_map(|source| source.run.as_ref()) {
            writer.run.shape.tags.join(run.shape.tags);
        }
        let room = page_entries(&new.grain) as u64;
        let extra = if kind == AtlasKind::Keys { EXTRA_SLOTS * sources.len() as u64 } else { 0 };
        // Few buckets are to need a second page. Where pages are small, the extra slots must not outnumber the keys.
        let planned = (room * 9 / 10).saturating_sub(extra).max(room / 2).max(extra);
        let buckets = entries_of(&sources).div_ceil(planned).max(1);
        Chart { kind, writer, sources, replaces, buckets, next_bucket: 0, owed: 0 }
    }

    fn step(&mut self, tables: &dyn KeyTables, grain: &Grain, disk: &mut Disk) -> Finishing {
        if self.next_bucket == self.buckets {
            return self.writer.finish(disk);
        }
        if !self.writer.has_room(disk) {
            return Finishing::Waits;
        }
        let end = self.buckets.min(self.next_bucket + u64::from(grain.range_pages.div_ceil(2)));
        let mut entries = Vec::new();
        for bucket in self.next_bucket..end {
            entries.clear();
            self.gather(atlas::tops_of(bucket, self.buckets), tables, &mut entries);
            self.owed = self.owed.saturating_sub(entries.len() as u64);
            self.writer.push_bucket(&entries, page_entries(grain), disk);
        }
        self.next_bucket = end;
        Finishing::Moved
    }

    /// Appends the entries of the next bucket.
    fn gather(&mut self, tops: RangeInclusive<u32>, tables: &dyn KeyTables, entries: &mut Vec<Entry>) {
        for (number, source) in self.sources.iter_mut().enumerate() {
            let mut take = |word: u32| entries.push(Entry { word: word.into(), member: number as u8 });
            match &source.run {
                Some(run) => source.taken = run.prints.words_through(source.taken, *tops.end(), take),
                None => tables.slots(&source.member, tops.clone(), &mut take),
            }
        }
    }
}

fn entries_of(sources: &[Source]) -> u64 {
    sources.iter().map(|source| source.entries).sum()
}

fn page_entries(grain: &Grain) -> usize {
    (grain.page_rows as usize).saturating_mul(4).min(PAGE_ENTRIES_MAX)
}

/// A table comes only after many keys, and a start also reads the keys that no table has yet.
fn entries_min(kind: AtlasKind, grain: &Grain) -> u64 {
    match kind {
        AtlasKind::Rows => grain.atlas_entries,
        AtlasKind::Keys => grain.atlas_entries.div_ceil(4),
    }
}

/// An entry names its member with a byte. Each table adds [`EXTRA_SLOTS`] to each bucket.
fn members_max(kind: AtlasKind) -> usize {
    match kind {
        AtlasKind::Rows => 256,
        AtlasKind::Keys => 8,
    }
}

/// A table knows the top bits of its hashes only roughly. So it gives a bucket about so many slots of other buckets.
const EXTRA_SLOTS: u64 = 32;

/// A large atlas takes long, and small ones must not wait for it.
const CHARTS_MAX: usize = 6;
