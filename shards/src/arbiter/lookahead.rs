//! Prefetches what the next events of a held turn will use. It only gives hints to the processor.
//!
//! A state is up to four cache misses away: bucket, record, place of a large state, and its bytes. A walk down an index
//! takes that for each page, one after the other. So the names pass through a pipeline with one stage for each miss.
//! Nobody knows an event's pages before it runs, but they are mostly those of the last events on the same entity.
//! The name of a page *beside* an entity follows from the entity's name, so it needs no such guess (A32).

use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::reach::{Draft, PageBeside};
use assize_wire::{DomainId, EntityId};
use zerocopy::IntoBytes;

use super::rules::Logic;
use crate::lsm::memtable::Entities;
use crate::name::Name;
use crate::prefetch::{prefetch, prefetch_behind};

/// Its lists are the stages, the furthest first. Each has what one group of names has led to, and all are guesses.
#[derive(Default)]
pub(super) struct Lookahead {
    /// The name that enters the pipeline next.
    entered: usize,
    /// Of the named entities that have trails.
    hashes: Vec<u64>,
    records: Vec<u32>,
    /// Of the other entities, and of the pages beside them.
    untrailed: Vec<Untrailed>,
    /// The pages of the trails join those.
    untrailed_records: Vec<Hint>,
    /// The places of large states.
    states: Vec<Hint>,
    /// By the record of a named entity. Several share one.
    trails: Vec<Trail>,
    /// The hashes that the filter of history is about to be asked for. They are announced in one burst.
    maybe_new: Vec<u64>,
}

struct Untrailed {
    hash: u64,
    is_appended: bool,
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

    /// The event that uses these of the parcel's names runs next, under this logic.
    #[inline]
    pub(super) fn advance(
        &mut self,
        uses: Range<usize>,
        names: &[Name],
        logic: &Logic<'_>,
        entities: &mut Entities,
    ) {
        self.entered = self.entered.max(uses.start);
        while self.entered < uses.end + STAGES * GROUP_NAMES {
            let rest = names.get(self.entered..).unwrap_or_default();
            let group = &rest[..rest.len().min(GROUP_NAMES)];
            self.move_on(group, logic.id, logic.pages_beside(), entities);
            self.maybe_new.drain(..).for_each(|hash| entities.runs.history.prefetch_hash(hash));
            prefetch_behind(rest.as_bytes(), 0..GROUP_NAMES * size_of::<Name>());
            self.entered += GROUP_NAMES;
        }
    }

    /// Each group in the pipeline takes its next stage, and this one enters. `beside` is that of this domain.
    #[inline(never)]
    fn move_on(&mut self, names: &[Name], domain: DomainId, beside: &[PageBeside], entities: &mut Entities) {
        let trails = &self.trails[..TRAILS];
        for state in self.states.drain(..) {
            if state.is_appended() {
                entities.overflow.prefetch_end(state.number());
            } else {
                entities.overflow.prefetch_state(state.number());
            }
        }
        for record in self.untrailed_records.drain(..) {
            if let Some(place) = entities.prefetch_place(record.number()) {
                self.states.push(Hint::new(place, record.is_appended()));
            }
        }
        for record in self.records.drain(..) {
            if let Some(place) = entities.prefetch_place(record) {
                self.states.push(Hint::new(place, false));
            }
            let trail = &trails[record as usize % TRAILS];
            for page in &trail.pages[..trail.repeated as usize] {
                entities.prefetch_record(page.number());
                self.untrailed_records.push(*page);
            }
        }
        for hash in self.hashes.drain(..) {
            let record = entities.guess(hash);
            entities.prefetch_record(record);
            prefetch(&trails[record as usize % TRAILS]);
            self.records.push(record);
        }
        for Untrailed { hash, is_appended } in self.untrailed.drain(..) {
            let record = entities.guess(hash);
            entities.prefetch_record(record);
            self.untrailed_records.push(Hint::new(record, is_appended));
        }
        for name in names {
            // The names of other domains are mostly few, and get trails.
            self.enter(name, if name.domain() == domain { beside } else { &[] }, entities);
        }
    }

    #[inline(always)]
    fn enter(&mut self, name: &Name, beside: &[PageBeside], entities: &Entities) {
        let hash = entities.hash(name);
        // An entity of history is mostly new, however many of its kind have been read.
        if entities.runs.history.has_kind_of(name) {
            self.maybe_new.push(hash);
        }
        if !entities.may_have_record(name) {
            return entities.runs.now().prefetch_filters(name, hash);
        }
        entities.prefetch_hash(hash);
        let before = self.untrailed.len();
        for page in beside {
            if let Some(id) = page.of(name.id()) {
                let hash = entities.prefetch_name(&Name::new(name.domain(), id));
                self.untrailed.push(Untrailed { hash, is_appended: page.is_tail });
            }
        }
        if self.untrailed.len() == before {
            self.hashes.push(hash);
        } else {
            self.untrailed.push(Untrailed { hash, is_appended: false });
        }
    }

    /// An event that names these entities has run in this draft, and has used a record that nobody had announced.
    #[inline(never)]
    pub(super) fn learn(&mut self, named: &[EntityId], beside: &[PageBeside], draft: &mut Draft) {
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
        let has_trail = |entity: &EntityId| {
            named.contains(entity) && beside.iter().all(|page| page.of(*entity).is_none())
        };
        for (_, record) in draft.present().filter(|(entity, _)| has_trail(entity)).take(NAMED_WITH_TRAILS) {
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

#[cfg(test)]
mod tests {
    use assize_wire::Slot;

    use super::*;
    use crate::Budget;

    #[test]
    fn a32_the_page_beside_an_entity_is_announced_before_any_event_has_used_it() {
        let beside = PageBeside { owner_tag: 0x81, difference: 1 << 120 | 0x5a5a << 40, is_tail: false };
        let owner = |number: u128| Name::new(DomainId(7), EntityId(0x81 << 120 | number << 32));
        let page = |number| Name::new(DomainId(7), beside.of(owner(number).id()).unwrap());
        let mut entities = Entities::new(10_000, 32, 1, &Budget::ALL);
        for name in (0..1000).flat_map(|number| [owner(number), page(number)]) {
            entities.create(&name, b"state", false, Slot(1));
        }
        let mut lookahead = Lookahead::default();
        lookahead.restart();
        let mut announce = |name: Name, domain| {
            lookahead.move_on(&[name], domain, &[beside], &mut entities);
            for _ in 1..STAGES {
                lookahead.move_on(&[], domain, &[beside], &mut entities);
            }
            let page = Name::new(name.domain(), beside.of(name.id()).unwrap());
            [name, page].map(|name| entities.load_recent(&name).is_some())
        };
        for number in 0..10 {
            assert_eq!(announce(owner(number), DomainId(7)), [true, true]);
            assert_eq!(announce(owner(500 + number), DomainId(8)), [true, false], "it is of another domain");
        }
    }
}
