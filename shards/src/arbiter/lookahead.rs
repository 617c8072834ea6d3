//! Prefetches what the next events of a held turn will use. It only gives hints to the processor.
//!
//! A state is up to four cache misses away: bucket, record, place of a large state, and its bytes. A walk down an index
//! takes that for each page, one after the other. So the events pass through a pipeline with one stage for each miss.
//! Nobody knows an event's pages before it runs, but they are mostly those of the last events on the same entity.

use alloc::vec::Vec;

use super::Parcel;
use crate::lsm::memtable::{Entities, NOBODY};
use crate::name::Name;
use crate::prefetch::prefetch;

#[derive(Default)]
pub(super) struct Lookahead {
    /// The step that enters the pipeline next.
    entered: usize,
    /// The records of the three steps that are furthest in it, the nearest first. Each is only a guess.
    stages: [Vec<u32>; 3],
    /// By the record of a named entity. Several share one.
    trails: Vec<Trail>,
}

/// The records of the pages that the last event on an entity has used.
#[derive(Clone, Copy)]
#[repr(align(32))]
struct Trail {
    pages: [u32; TRAIL_PAGES],
    /// So many come first because the event before it had used them, too. The others were probably another entity's.
    repeated: u32,
}

impl Lookahead {
    /// Another parcel begins.
    pub(super) fn restart(&mut self) {
        self.entered = 0;
        self.trails.resize(TRAILS, Trail { pages: [NOBODY; TRAIL_PAGES], repeated: 0 });
    }

    /// Step `at` runs next.
    pub(super) fn advance(&mut self, at: usize, parcel: &Parcel, entities: &Entities) {
        let names = |step: Option<usize>| -> &[Name] {
            step.and_then(|step| parcel.steps.get(step)).map_or(&[], |step| &parcel.names[step.uses()])
        };
        for step in self.entered.max(at)..=at + DEPTH {
            let [states, places, records] = &mut self.stages;
            states.drain(..).for_each(|record| entities.prefetch_state(record));
            places.iter().for_each(|record| entities.prefetch_place(*record));
            for named in 0..records.len().min(NAMED_WITH_TRAILS) {
                let trail: &Trail = &self.trails[records[named] as usize % TRAILS];
                let pages: &[u32] = &trail.pages[..trail.repeated as usize];
                pages.iter().for_each(|page| entities.prefetch_record(*page));
                records.extend_from_slice(pages);
            }
            states.extend(names(step.checked_sub(1)).iter().take(NAMED_MAX).map(|name| entities.guess(name)));
            states.iter().for_each(|record| entities.prefetch_record(*record));
            states
                .iter()
                .take(NAMED_WITH_TRAILS)
                .for_each(|record| prefetch(&self.trails[*record as usize % TRAILS]));
            self.stages.rotate_left(1);
            names(Some(step)).iter().take(NAMED_MAX).for_each(|name| entities.prefetch_name(name));
        }
        self.entered = at + DEPTH + 1;
    }

    /// An event has run, with the records of the entities that it names and of its pages.
    pub(super) fn learn(&mut self, named: impl Iterator<Item = u32>, pages: impl Iterator<Item = u32>) {
        let mut used: [u32; TRAIL_PAGES] = [NOBODY; TRAIL_PAGES];
        used.iter_mut().zip(pages).for_each(|(to, page)| *to = page);
        for record in named.take(if used[0] == NOBODY { 0 } else { NAMED_WITH_TRAILS }) {
            let (trail, mut pages, mut repeated) = (&mut self.trails[record as usize % TRAILS], used, 0);
            for at in (0..TRAIL_PAGES).filter(|at| used[*at] != NOBODY && trail.pages.contains(&used[*at])) {
                pages.swap(repeated, at);
                repeated += 1;
            }
            *trail = Trail { pages, repeated: repeated as u32 };
        }
    }
}

/// Steps between the first prefetch for an event and its run.
const DEPTH: usize = 5;
/// A transaction names more, and the cache would have lost them before their turn.
const NAMED_MAX: usize = 40;
pub(super) const NAMED_WITH_TRAILS: usize = 4;
const TRAIL_PAGES: usize = 7;
/// They take 1 MiB, from a shard's first held turn on.
const TRAILS: usize = 1 << 15;
