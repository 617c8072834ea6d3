//! Timers of entities that have left the cache (E12).
//!
//! Memory holds the names of the earliest ones. The others lie only in the runs, and a walk over those fetches the next
//! earliest shortly before they are needed.
//!
//! Invariant: once the walk is over, `earliest` has every cold timer below `horizon` that is not being loaded.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use assize_domain::text_id::tag_of;
use assize_wire::{DomainId, StreamTime};

use super::CallCounts;
use crate::lsm::runs::{Reading, Snapshot, Tags};
use crate::{Name, Store};

/// When an entity is due.
pub(super) type Due = (StreamTime, Name);

#[derive(Default)]
pub(super) struct ColdTimers {
    earliest: BTreeSet<Due>,
    earliest_max: usize,
    /// The earliest one that found no room.
    horizon: Option<Due>,
    /// How many there are, as far as the first walk has come.
    pub(super) count: u64,
    /// The calls among those.
    pub(super) calls: CallCounts,
    /// The domain and the top byte of the ids of calls.
    pub(super) call_tags: Vec<(DomainId, u8)>,
    walk: Option<Walk>,
    /// Of the ids that may have timers.
    tags: Tags,
    /// So many batches of history must be runs before it walks.
    awaited_batches: u64,
}

struct Walk {
    /// The first hash that it has not passed.
    next: u64,
    /// With all runs of the moment at which it began, whose segments stay so (G16).
    reading: Option<(Reading, Snapshot)>,
    is_first: bool,
}

impl ColdTimers {
    /// Forgets all, and looks through the runs if they may have timers.
    pub(super) fn begin(&mut self, tags: &[bool; 256], store: &mut Store) {
        self.walk
            .take()
            .and_then(|walk| walk.reading)
            .inspect(|(reading, _)| reading.give_up(&mut store.disk));
        let tags = Tags::of(tags);
        let runs = &mut store.entities.runs;
        // A new version of a domain may give a timer to what was history so far. The walk finds it only in a run.
        let awaited_batches = runs.history.write_soon(tags);
        let may_find = runs.now().has_any(tags) || !runs.history.has_landed(awaited_batches);
        *self = ColdTimers {
            earliest_max: store.budget.entities.max(2) as usize,
            walk: may_find.then_some(Walk { next: 0, reading: None, is_first: true }),
            tags,
            awaited_batches,
            ..ColdTimers::default()
        };
    }

    /// Whether the first walk is under way.
    pub(super) fn is_counting(&self) -> bool {
        self.walk.as_ref().is_some_and(|walk| walk.is_first)
    }

    fn counts(&self, hash: u64) -> bool {
        self.walk.as_ref().is_none_or(|walk| !walk.is_first || hash < walk.next)
    }

    pub(super) fn is_call(&self, name: Name) -> bool {
        self.call_tags.contains(&(name.domain(), tag_of(name.id())))
    }

    /// A domain whose `due` is no pure function must not end the replica, so no count falls below zero.
    fn add_to_counts(&mut self, (time, name): Due, timers: i64) {
        self.count = self.count.saturating_add_signed(timers);
        if self.is_call(name) {
            self.calls.add(time, timers);
        }
    }

    pub(super) fn handle_evicted(&mut self, due: Due, hash: u64) {
        self.add_to_counts(due, self.counts(hash).into());
        self.insert(due);
    }

    pub(super) fn handle_loaded(&mut self, due: Due, hash: u64) {
        self.add_to_counts(due, -i64::from(self.counts(hash)));
        self.earliest.remove(&due);
    }

    fn insert(&mut self, due: Due) {
        if self.horizon.is_none_or(|horizon| due < horizon)
            && self.earliest.insert(due)
            && self.earliest.len() > self.earliest_max
        {
            self.horizon = self.earliest.pop_last();
        }
    }

    /// When the earliest one that memory knows is due.
    pub(super) fn first(&self) -> Option<StreamTime> {
        self.earliest.first().map(|(time, _)| *time)
    }

    /// Loads so many entities that are due, and begins the next walk in time. True if it did either.
    pub(super) fn load_due(&mut self, now: StreamTime, most: usize, store: &mut Store) -> bool {
        let mut loads = 0;
        while loads < most
            && self.first().is_some_and(|due| due <= now)
            && let Some((_, name)) = self.earliest.pop_first()
        {
            store.entities.find_or_add(&name);
            loads += 1;
        }
        let is_near = self.horizon.is_some_and(|(due, _)| due.0.saturating_sub(WALK_AHEAD_NS) <= now.0);
        let walks = is_near && self.walk.is_none() && self.earliest.len() <= self.earliest_max / 4;
        if walks {
            (self.horizon, self.walk) = (None, Some(Walk { next: 0, reading: None, is_first: false }));
        }
        walks || loads > 0
    }

    /// Takes in the next range of the runs. True if it took a step.
    pub(super) fn walk(
        &mut self,
        store: &mut Store,
        mut due: impl FnMut(Name, &[u8]) -> Option<StreamTime>,
    ) -> bool {
        let Store { entities, disk, .. } = store;
        let (Some(walk), runs) = (&mut self.walk, entities.runs.now()) else { return false };
        if !entities.runs.history.has_landed(self.awaited_batches) {
            return false;
        }
        walk.reading.get_or_insert_with(|| {
            // A ledger's history has no timers, and is nearly all that it has.
            (Reading::begin(runs.read_tagged(walk.next, self.tags), disk), runs.clone())
        });
        let Some((Reading { range, .. }, asked)) = walk.reading.take_if(|(reading, _)| reading.poll(disk))
        else {
            return false;
        };
        // An entity may have changed and left the cache since other runs were asked.
        if !asked.is(runs) {
            return true;
        }
        let is_first = walk.is_first;
        self.walk = range.next_hash().map(|next| Walk { next, reading: None, is_first });
        for (_, row) in range.rows() {
            let name = row.name();
            if let Some(state) = row.state().get().filter(|_| entities.is_watched(&name))
                && entities.find(&name).is_none_or(|at| entities.is_loading(at))
                && let Some(time) = due(name, state)
            {
                self.add_to_counts((time, name), is_first.into());
                self.insert((time, name));
            }
        }
        true
    }

    pub(super) fn check_invariants(&self) {
        assert!(self.earliest.len() <= self.earliest_max, "E12: {} names", self.earliest.len());
        assert!(
            self.horizon.is_none() || self.earliest.last() < self.horizon.as_ref(),
            "a name lies above the horizon"
        );
        assert!(
            self.is_counting() || self.earliest.len() as u64 <= self.count,
            "{} cold timers are counted",
            self.count
        );
    }
}

/// A walk over many gigabytes takes this long.
const WALK_AHEAD_NS: u64 = 60_000_000_000;

#[cfg(test)]
mod tests {
    use assize_wire::{EntityId, Slot};

    use super::*;
    use crate::lsm::disk::{BLOCK_BYTES, HEADER_BYTES, Place};
    use crate::{Budget, Grain};

    /// Does what the disk is asked for, and says how many bytes it has read.
    fn serve(store: &mut Store, log: &mut Vec<u8>) -> usize {
        while store.make_room(false) {}
        while let Some(record) = store.poll_run_record(false) {
            let offset = log.len();
            log.extend([0; HEADER_BYTES].iter().chain(&record.payload));
            log.resize(log.len().next_multiple_of(BLOCK_BYTES), 0);
            let place = Place { log: 0, offset: offset as u64, bytes: (log.len() - offset) as u32 };
            store.handle_run_written(record.ticket, Ok(place));
        }
        let reads: Vec<_> = store.disk.reads.drain(..).collect();
        for read in &reads {
            store
                .disk
                .handle_read(read, Some(&log[read.place.offset as usize..][..read.place.bytes as usize]));
        }
        reads.iter().map(|read| read.place.bytes as usize).sum()
    }

    #[test]
    fn e12_g24_a_walk_finds_history_that_gets_a_timer_and_reads_no_other_history() {
        let grain = Grain { history_bytes: 10_000, ..Grain::USUAL };
        let mut store = Store::new(100_000, 50, 1, Budget { entities: 100, grain, ..Budget::ALL });
        let (mut log, mut cold) = (Vec::new(), ColdTimers::default());
        let name = |domain: u16, tag: u128, id: u128| Name::new(DomainId(domain), EntityId(tag << 120 | id));
        store.entities.turn_to_runs();
        for id in 0..2000 {
            store.entities.create(&name(1, 2, id), &[0; 40], true, Slot(1));
            serve(&mut store, &mut log);
        }
        store.entities.create(&name(1, 3, 0), &[9], true, Slot(1));
        store.entities.watch(core::array::from_fn(|tag| u64::from(tag == 3) << 1));
        cold.begin(&core::array::from_fn(|tag| tag == 3), &mut store);
        let mut read_bytes = 0;
        for id in 0..20 {
            // Another domain has the same top byte, so each new batch seems to have timers.
            store.entities.create(&name(2, 3, id), &[0], true, Slot(1));
            cold.walk(&mut store, |_, state| Some(StreamTime(state[0].into())));
            read_bytes += serve(&mut store, &mut log);
        }
        assert_eq!((cold.is_counting(), cold.count, cold.first()), (false, 1, Some(StreamTime(9))));
        assert!(read_bytes <= 3 * BLOCK_BYTES, "{read_bytes} of {} bytes", log.len());
    }
}
