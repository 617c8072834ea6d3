//! Prefetches what the next events of a held turn will use. It only gives hints to the processor.
//!
//! A state is up to four cache misses away: bucket, record, place of a large state, and its bytes. A walk down an index
//! takes that for each page, one after the other. So the names pass through a pipeline with one stage for each miss.
//! Nobody knows an event's pages before it runs, but they are mostly those of the last events on the same entity.

use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::reach::Draft;
use assize_wire::EntityId;
use zerocopy::IntoBytes;

use crate::lsm::memtable::Entities;
use crate::name::Name;
use crate::prefetch::{prefetch, prefetch_behind};

/// Its lists are the stages, the furthest first. Each has what one group of names has led to, and all are guesses.
#[derive(Default)]
pub(super) struct Lookahead {
    /// The name that enters the pipeline next.
    entered: usize,
    hashes: Vec<u64>,
    records: Vec<u32>,
    pages: Vec<Hint>,
    /// The places of large states.
    states: Vec<Hint>,
    /// By the record of a named entity. Several share one.
    trails: Vec<Trail>,
}

/// The records of the pages that the last event on an entity has used.
#[derive(Clone, Copy)]
#[repr(align(32))]
struct Trail {
    pages: [Hint; TRAIL_PAGES],
    /// So many come first because the event before it had used them, too. The others were probably another entity's.
    repeated: u32,
}

/// The number of a record or a place. Its lowest bit says that events only append to the state.
#[derive(Clone, Copy)]
struct Hint(u32);

impl Lookahead {
    /// Another parcel begins.
    pub(super) fn restart(&mut self) {
        self.entered = 0;
        self.trails.resize(TRAILS, Trail { pages: [Hint::NONE; TRAIL_PAGES], repeated: 0 });
    }

    /// The event that uses these of the parcel's names runs next.
    #[inline]
    pub(super) fn advance(&mut self, uses: Range<usize>, names: &[Name], entities: &mut Entities) {
        self.entered = self.entered.max(uses.start);
        while self.entered < uses.end + STAGES * GROUP_NAMES {
            let rest = names.get(self.entered..).unwrap_or_default();
            self.move_on(&rest[..rest.len().min(GROUP_NAMES)], entities);
            prefetch_behind(rest.as_bytes(), 0..GROUP_NAMES * size_of::<Name>());
            self.entered += GROUP_NAMES;
        }
    }

    /// Each group in the pipeline takes its next stage, and this one enters.
    #[inline(never)]
    fn move_on(&mut self, names: &[Name], entities: &mut Entities) {
        let trails = &self.trails[..TRAILS];
        for state in self.states.drain(..) {
            if state.is_appended() {
                entities.overflow.prefetch_end(state.number());
            } else {
                entities.overflow.prefetch_state(state.number());
            }
        }
        for page in self.pages.drain(..) {
            if let Some(place) = entities.prefetch_place(page.number()) {
                self.states.push(Hint::new(place, page.is_appended()));
            }
        }
        for record in self.records.drain(..) {
            if let Some(place) = entities.prefetch_place(record) {
                self.states.push(Hint::new(place, false));
            }
            let trail = &trails[record as usize % TRAILS];
            for page in &trail.pages[..trail.repeated as usize] {
                entities.prefetch_record(page.number());
                self.pages.push(*page);
            }
        }
        for hash in self.hashes.drain(..) {
            let record = entities.guess(hash);
            entities.prefetch_record(record);
            prefetch(&trails[record as usize % TRAILS]);
            self.records.push(record);
        }
        for name in names {
            if entities.may_have_record(name) {
                let hash = entities.prefetch_name(name);
                // An entity of history is mostly new, however many of its kind have been read.
                entities.runs.history.prefetch(name, hash);
                self.hashes.push(hash);
            } else {
                entities.runs.prefetch(name, entities.hash(name));
            }
        }
    }

    /// An event that names these entities has run in this draft, and has used a record that nobody had announced.
    #[inline(never)]
    pub(super) fn learn(&mut self, named: &[EntityId], draft: &mut Draft) {
        let mut used = [Hint::NONE; TRAIL_PAGES];
        let mut count = 0;
        for page in draft.present_pages().take(TRAIL_PAGES) {
            used[count] = Hint::new(page.token, page.is_unread);
            count += 1;
        }
        if count == 0 {
            return;
        }
        let named = &named[..named.len().min(NAMED_WITH_TRAILS)];
        for (_, record) in
            draft.present().filter(|(entity, _)| named.contains(entity)).take(NAMED_WITH_TRAILS)
        {
            self.trails[record as usize % TRAILS].follow(used, count);
        }
    }
}

impl Trail {
    /// The next event on its entity has used the first so many of these pages.
    fn follow(&mut self, mut pages: [Hint; TRAIL_PAGES], count: usize) {
        let mut repeated = 0;
        for at in 0..count {
            if let Some(known) = self.pages.iter().find(|known| known.number() == pages[at].number()) {
                // An event reads a full tail, and the next ones append again.
                pages[at] = Hint::new(known.number(), known.is_appended() || pages[at].is_appended());
                pages.swap(repeated, at);
                repeated += 1;
            }
        }
        *self = Trail { pages, repeated: repeated as u32 };
    }
}

impl Hint {
    const NONE: Hint = Hint(u32::MAX);

    fn new(number: u32, is_appended: bool) -> Hint {
        Hint(number << 1 | u32::from(is_appended))
    }

    fn number(self) -> u32 {
        self.0 >> 1
    }

    fn is_appended(self) -> bool {
        self.0 & 1 == 1
    }
}

/// The misses of so many names overlap in each stage.
const GROUP_NAMES: usize = 12;
const STAGES: usize = 5;
const NAMED_WITH_TRAILS: usize = 4;
const TRAIL_PAGES: usize = 7;
/// They take 1 MiB, from a shard's first held turn on.
const TRAILS: usize = 1 << 15;
