//! [`Rows`]: the entities that one run has read and written, with every state that they have had.

use alloc::vec::Vec;

use assize_wire::EngineVersion;
use assize_wire::canary::{self, Canary};

use super::meter::Meter;
use super::{Call, Change, LARGE_STATE_BYTES_MAX, Loaded, MISSES_MAX, Scope, Transition};
use crate::EntityId;

#[derive(Default)]
pub(super) struct Rows {
    rows: Vec<Row>,
    /// The rows below this one are those of the event, and its note has begun. They are in no `index`.
    first: usize,
    is_note: bool,
    /// By the hash of an id, with linear probing: its place in `rows`, or [`NONE`]. At most half of it is taken.
    /// It is empty while the rows are so few that a search through all of them is quicker.
    index: Vec<u32>,
    /// Every state that a row has had.
    bytes: Vec<u8>,
    writes: Vec<Write>,
    partitions: Vec<Option<u32>>,
    pub(super) response: Vec<u8>,
    pub(super) scope: Scope,
    pub(super) meter: Meter,
    pub(super) misses: u32,
}

pub(super) struct Row {
    pub(super) entity: EntityId,
    pub(super) loaded: Loaded,
    pub(super) is_page: bool,
    is_history: bool,
    now: Version,
}

/// A state in [`Rows::bytes`].
#[derive(Clone, Copy)]
struct Version {
    from: u32,
    length: u16,
    /// So many of its first bytes are the state that was loaded. Only appends keep any.
    unchanged: u16,
    is_present: bool,
    is_written: bool,
}

/// What it takes to undo a write.
struct Write {
    row: u32,
    before: Version,
}

impl Rows {
    pub(super) fn begin(&mut self, call: &Call<'_>) {
        self.index.clear();
        self.rows.clear();
        self.first = 0;
        self.is_note = false;
        self.bytes.clear();
        self.writes.clear();
        self.response.clear();
        self.partitions.clear();
        for entity in call.named {
            let partition = call.homes.partition(*entity);
            if self.partitions.last() != Some(&partition) {
                self.partitions.push(partition);
            }
        }
        self.scope = call.reach.scope(call.event.payload());
        self.meter = Meter::new(call.engine < EngineVersion::V9);
        self.misses = 0;
    }

    /// From here on each entity is loaded anew, as it was before the event's transaction (A16).
    pub(super) fn begin_note(&mut self) {
        self.index.clear();
        self.first = self.rows.len();
        self.is_note = true;
        self.writes.clear();
        self.meter = Meter::new(self.meter.counts_pages);
    }

    pub(super) fn all(&self) -> &[Row] {
        &self.rows
    }

    #[inline(always)]
    pub(super) fn may_use(&self, entity: EntityId, call: &Call<'_>) -> bool {
        match self.scope.follows {
            true => self.partitions.contains(&call.homes.partition(entity)),
            false => call.named.contains(&entity),
        }
    }

    /// The row of an entity. `None` once this run cannot count: the logic then sees it as absent, and mostly ends.
    #[inline(never)]
    pub(super) fn row(&mut self, entity: EntityId, call: &Call<'_>) -> Option<usize> {
        match self.find(entity) {
            Some(row) => self.use_again(row).then_some(row),
            None => self.load(entity, call),
        }
    }

    /// Counts the step for a row that the run has. False once the run cannot count.
    #[inline(always)]
    pub(super) fn use_again(&mut self, row: usize) -> bool {
        if self.meter.counts(self.rows[row].is_page) {
            self.meter.step();
        }
        self.meter.excess.is_none()
    }

    #[inline(always)]
    pub(super) fn find(&self, entity: EntityId) -> Option<usize> {
        if self.index.is_empty() {
            return Some(self.first + self.rows[self.first..].iter().position(|row| row.entity == entity)?);
        }
        let row = self.index[self.place_of(entity)];
        (row != NONE).then_some(row as usize)
    }

    /// Whether an entity existed before the event's transaction.
    pub(super) fn existed(&mut self, entity: EntityId, call: &Call<'_>) -> bool {
        if self.row(entity, call).is_none() {
            return false;
        }
        let end = self.bytes.len();
        let loaded = call.source.load_committed(entity, &mut self.bytes);
        self.bytes.truncate(end);
        self.misses += u32::from(loaded.is_none());
        loaded.is_some_and(|loaded| loaded.is_present)
    }

    /// Where the index has this entity, or would have it.
    #[inline]
    fn place_of(&self, entity: EntityId) -> usize {
        let mixed = ((entity.0 >> 64) as u64).wrapping_mul(GOLDEN).rotate_left(32) ^ entity.0 as u64;
        let mut place = (mixed.wrapping_mul(GOLDEN) >> (u64::BITS - self.index.len().ilog2())) as usize;
        while self.rows.get(self.index[place] as usize).is_some_and(|row| row.entity != entity) {
            place = (place + 1) & (self.index.len() - 1);
        }
        place
    }

    #[inline(always)]
    fn load(&mut self, entity: EntityId, call: &Call<'_>) -> Option<usize> {
        let is_page = call.reach.is_page(entity);
        if self.meter.counts(is_page) {
            self.meter.step();
        }
        if self.meter.excess.is_some() {
            return None;
        }
        if !self.may_use(entity, call) {
            out_of_reach(entity);
        }
        if self.meter.counts(is_page) {
            self.meter.use_another();
        }
        if self.meter.excess.is_some() || self.misses >= MISSES_MAX {
            return None;
        }
        let from = self.bytes.len();
        let loaded = match self.is_note && !canary::armed(Canary::NoteSeesTransaction) {
            true => call.source.load_committed(entity, &mut self.bytes),
            false => call.source.load(entity, &mut self.bytes),
        };
        let Some(loaded) = loaded else {
            self.misses += 1;
            return None;
        };
        let now = self.version_from(from, is_page, loaded.is_present);
        let now = Version { unchanged: now.length, ..now };
        self.rows.push(Row { entity, loaded, is_page, is_history: false, now });
        if self.rows.len() - self.first > UNINDEXED_MAX {
            self.index_last();
        }
        Some(self.rows.len() - 1)
    }

    /// Adds the last row to the index, which it makes anew if that has no room.
    #[inline(never)]
    fn index_last(&mut self) {
        let mut from = self.rows.len() - 1;
        let count = self.rows.len() - self.first;
        if 2 * count > self.index.len() {
            self.index.clear();
            self.index.resize(8 * count.next_power_of_two(), NONE);
            from = self.first;
        }
        for row in from..self.rows.len() {
            let place = self.place_of(self.rows[row].entity);
            self.index[place] = row as u32;
        }
    }

    /// The state that the bytes have from here on.
    #[inline]
    fn version_from(&mut self, from: usize, is_page: bool, is_present: bool) -> Version {
        let length = self.bytes.len() - from;
        assert!(length <= LARGE_STATE_BYTES_MAX, "a state of {length} bytes");
        if self.meter.counts(is_page) {
            self.meter.touch(length);
        }
        Version { from: from as u32, length: length as u16, unchanged: 0, is_present, is_written: false }
    }

    #[inline]
    pub(super) fn state(&self, row: usize) -> Option<&[u8]> {
        let Version { from, length, is_present, .. } = self.rows[row].now;
        is_present.then(|| &self.bytes[from as usize..][..length.into()])
    }

    /// Gives a row the first `kept` bytes of its state and what `write` appends. Without `kept` it is absent.
    #[inline]
    pub(super) fn write(&mut self, row: usize, kept: Option<usize>, write: impl FnOnce(&mut Vec<u8>)) {
        let from = self.bytes.len();
        let old = self.rows[row].now.from as usize;
        if let Some(kept @ 1..) = kept {
            self.bytes.extend_from_within(old..old + kept);
        }
        write(&mut self.bytes);
        let now =
            Version { is_written: true, ..self.version_from(from, self.rows[row].is_page, kept.is_some()) };
        let before = self.replace(row, now);
        self.writes.push(Write { row: row as u32, before });
    }

    /// Adds bytes to the end of a page that exists.
    #[inline]
    pub(super) fn append(&mut self, row: usize, bytes: &[u8]) {
        let Row { now: old, is_page, .. } = self.rows[row];
        assert!(is_page && old.is_present, "A25: only a page that exists takes an append");
        let kept = old.from as usize..old.from as usize + usize::from(old.length);
        // Mostly the page was loaded last. Then both versions share its bytes.
        let from = if kept.end == self.bytes.len() { kept.start } else { self.bytes.len() };
        if from != kept.start {
            self.bytes.extend_from_within(kept);
        }
        self.bytes.extend_from_slice(bytes);
        let now =
            Version { is_written: true, unchanged: old.unchanged, ..self.version_from(from, is_page, true) };
        let before = self.replace(row, now);
        self.writes.push(Write { row: row as u32, before });
    }

    /// It counts no step, so that the mark changes no outcome.
    #[inline]
    pub(super) fn mark_history(&mut self, row: usize) {
        self.rows[row].is_history = true;
    }

    #[inline]
    fn replace(&mut self, row: usize, now: Version) -> Version {
        let row = &mut self.rows[row];
        let before = core::mem::replace(&mut row.now, now);
        let changed = if row.is_page { &mut self.meter.changed_pages } else { &mut self.meter.changed };
        if before.is_written {
            changed.subtract(before.length.into());
        }
        if now.is_written {
            changed.add(now.length.into());
        }
        before
    }

    /// Whether the run creates an entity for which its home has no room. A page needs none (A12).
    pub(super) fn lacks_room(&self) -> bool {
        let is_barred =
            |row: &Row| !row.loaded.has_room && !row.is_page && !row.loaded.is_present && row.now.is_present;
        self.rows[self.first..].iter().any(is_barred)
    }

    pub(super) fn writes(&self) -> usize {
        self.writes.len()
    }

    /// Undoes all writes but the first so many.
    pub(super) fn roll_back(&mut self, kept: usize) {
        while self.writes.len() > kept
            && let Some(Write { row, before }) = self.writes.pop()
        {
            self.replace(row as usize, before);
        }
    }

    /// The run has ended, and changes nothing.
    pub(super) fn drop_changes(&mut self) {
        self.writes.clear();
    }

    /// By their first write.
    #[inline]
    pub(super) fn changes(&self) -> impl Iterator<Item = Change<'_>> {
        self.writes.iter().filter(|write| !write.before.is_written).map(|write| {
            let Row { entity, loaded, is_page, is_history, now, .. } = self.rows[write.row as usize];
            let state = self.state(write.row as usize);
            Change { entity, state, loaded, is_page, is_history, unchanged: now.unchanged.into() }
        })
    }

    pub(super) fn transitions(&self) -> impl Iterator<Item = Transition<'_>> {
        self.writes.iter().filter(|write| !write.before.is_written).map(|write| {
            let Version { from, length, is_present, .. } = write.before;
            Transition {
                entity: self.rows[write.row as usize].entity,
                before: is_present.then(|| &self.bytes[from as usize..][..length.into()]),
                after: self.state(write.row as usize),
            }
        })
    }
}

#[cold]
fn out_of_reach(entity: EntityId) -> ! {
    panic!("the rules used the entity {entity}, which is out of the event's reach")
}

const NONE: u32 = u32::MAX;
const UNINDEXED_MAX: usize = 12;
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;
