//! Prefetches what the next events of a held turn will use. It only gives hints to the processor.
//!
//! A state is up to four cache misses away: bucket, record, place of a large state, and its bytes. A walk down an index
//! takes that for each page, one after the other. So the events pass through a pipeline with one stage for each miss.
//! Nobody knows an event's pages before it runs, but they are mostly those of the last events on the same entity.

use alloc::vec::Vec;

use assize_domain::reach::Draft;
use assize_wire::EntityId;

use super::stripe::Script;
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

    /// Step `at` of the script runs next.
    pub(super) fn advance(&mut self, at: usize, script: &Script<'_>, entities: &Entities) {
        for step in self.entered.max(at)..=at + DEPTH {
            self.move_on(names_of(script, step.wrapping_sub(1)), entities);
            for name in names_of(script, step).iter().filter(|name| entities.has_records_like(name)) {
                entities.prefetch_name(name);
            }
        }
        self.entered = at + DEPTH + 1;
    }

    /// Each step in the pipeline takes its next stage. The step with these names has had its buckets prefetched.
    fn move_on(&mut self, names: &[Name], entities: &Entities) {
        let [nearest, middle, furthest] = &mut self.stages;
        for record in nearest.drain(..) {
            entities.prefetch_state(record);
        }
        for record in middle {
            entities.prefetch_place(*record);
        }
        for named in 0..furthest.len().min(NAMED_WITH_TRAILS) {
            let trail = &self.trails[furthest[named] as usize % TRAILS];
            for page in &trail.pages[..trail.repeated as usize] {
                entities.prefetch_record(*page);
                furthest.push(*page);
            }
        }
        // The nearest step has left the pipeline, so its list serves the one that enters.
        let entering = nearest;
        for name in names.iter().filter(|name| entities.has_records_like(name)) {
            let record = entities.guess(name);
            entities.prefetch_record(record);
            entering.push(record);
        }
        for record in entering.iter().take(NAMED_WITH_TRAILS) {
            prefetch(&self.trails[*record as usize % TRAILS]);
        }
        self.stages.swap(0, 1);
        self.stages.swap(1, 2);
    }

    /// An event that names these entities has run in this draft.
    pub(super) fn learn(&mut self, named: &[EntityId], draft: &mut Draft) {
        let mut used = [NOBODY; TRAIL_PAGES];
        for (place, page) in used.iter_mut().zip(draft.present_pages()) {
            *place = page;
        }
        if used[0] == NOBODY {
            return;
        }
        let named = &named[..named.len().min(NAMED_WITH_TRAILS)];
        for (_, record) in
            draft.present().filter(|(entity, _)| named.contains(entity)).take(NAMED_WITH_TRAILS)
        {
            self.trails[record as usize % TRAILS].follow(used);
        }
    }
}

impl Trail {
    /// The next event on its entity has used these pages.
    fn follow(&mut self, used: [u32; TRAIL_PAGES]) {
        // Mostly an event uses the same pages of this entity again, and as many of another.
        let known = &self.pages[..self.repeated as usize];
        if used.get(2 * known.len()).is_none_or(|page| *page == NOBODY)
            && known.iter().all(|page| used.contains(page))
        {
            return;
        }
        let mut pages = used;
        let mut repeated = 0;
        for at in (0..TRAIL_PAGES).filter(|at| used[*at] != NOBODY && self.pages.contains(&used[*at])) {
            pages.swap(repeated, at);
            repeated += 1;
        }
        *self = Trail { pages, repeated: repeated as u32 };
    }
}

/// The first names that a step claims. None if there is no such step.
fn names_of<'a>(script: &Script<'a>, step: usize) -> &'a [Name] {
    let names = script.steps.get(step).map_or(&[][..], |step| &script.names[step.claimed()]);
    &names[..names.len().min(NAMED_MAX)]
}

/// Steps between the first prefetch for an event and its run.
const DEPTH: usize = 5;
/// A transaction names more, and the cache would have lost them before their turn.
const NAMED_MAX: usize = 40;
const NAMED_WITH_TRAILS: usize = 4;
const TRAIL_PAGES: usize = 7;
/// They take 1 MiB, from a shard's first held turn on.
const TRAILS: usize = 1 << 15;
