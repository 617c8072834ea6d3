//! Timers of entities that have left the cache (E12).
//!
//! Memory holds the names of the earliest ones. The others lie only in the runs, and a walk over those fetches the next
//! earliest shortly before they are needed.
//!
//! Invariant: once the walk is over, `earliest` has every cold timer below `horizon` that is not being loaded.

use alloc::collections::BTreeSet;

use assize_wire::StreamTime;

use crate::lsm::runs::Reading;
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
    walk: Option<Walk>,
}

struct Walk {
    /// The first hash that it has not passed.
    next: u64,
    reading: Option<Reading>,
    is_first: bool,
}

impl ColdTimers {
    /// Forgets all, and looks through the runs if they may have timers.
    pub(super) fn begin(&mut self, tags: &[bool; 256], store: &mut Store) {
        self.walk.take().and_then(|walk| walk.reading).inspect(|reading| reading.give_up(&mut store.disk));
        let walk =
            store.entities.runs.has_any(tags).then_some(Walk { next: 0, reading: None, is_first: true });
        *self =
            ColdTimers { earliest_max: store.budget.entities.max(2) as usize, walk, ..ColdTimers::default() };
    }

    /// Whether the first walk is under way.
    pub(super) fn is_counting(&self) -> bool {
        self.walk.as_ref().is_some_and(|walk| walk.is_first)
    }

    fn counts(&self, hash: u64) -> bool {
        self.walk.as_ref().is_none_or(|walk| !walk.is_first || hash < walk.next)
    }

    pub(super) fn handle_evicted(&mut self, due: Due, hash: u64) {
        self.count += u64::from(self.counts(hash));
        self.insert(due);
    }

    pub(super) fn handle_loaded(&mut self, due: Due, hash: u64) {
        // A domain whose `due` is no pure function must not end the replica.
        self.count = self.count.saturating_sub(self.counts(hash).into());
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
        walk.reading.get_or_insert_with(|| Reading::begin(runs.read(runs.range_from(walk.next)), disk));
        let Some(Reading { range, .. }) = walk.reading.take_if(|reading| reading.poll(disk)) else {
            return false;
        };
        // An entity may have changed and left the cache since other runs were asked.
        if !range.is_of(runs) {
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
                self.count += u64::from(is_first);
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
