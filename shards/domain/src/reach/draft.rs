//! What one run of an event has read and written. The engine and the kit both evaluate through this (A3, A5).

use alloc::vec;
use alloc::vec::Vec;
use core::cell::RefCell;

use assize_wire::canary::{self, Canary};
use assize_wire::large::LARGE_PIECE_BYTES_MAX;
use assize_wire::outcome::{OUTCOME_HEADER_BYTES, Status};

use super::{CHANGE_BYTES, CHANGES_MAX, Loaded, Reach, ReachReason, Scope, Source, USES_MAX, View};
use crate::{ENGINE_REASONS, EngineReason, EntityId, Event, Homes, StreamTime, Verdict};

/// Its memory serves one run after the other.
#[derive(Default)]
pub struct Draft(RefCell<Rows>);

/// One event, and all that it may see.
pub struct Call<'a> {
    /// Its logic.
    pub reach: &'a dyn Reach,
    /// The placement of that logic.
    pub homes: Homes<'a>,
    /// The event.
    pub event: Event<'a>,
    /// The entities that it names.
    pub named: &'a [EntityId],
    /// Its stream time.
    pub now: StreamTime,
    /// The states before it.
    pub source: &'a dyn Source,
    /// A longer response is a fault.
    pub response_bytes_max: usize,
}

/// A status and a reason.
pub type Ended = (Status, u16);

/// An entity that the last run has written.
pub struct Change<'a> {
    /// Which.
    pub entity: EntityId,
    /// Its new state, unless it is gone.
    pub state: Option<&'a [u8]>,
    /// As its source gave it.
    pub loaded: Loaded,
}

#[derive(Default)]
pub(super) struct Rows {
    pub(super) rows: Vec<Row>,
    /// By the hash of an id, with linear probing: its place in `rows`, or [`NONE`].
    index: Vec<u16>,
    /// Every state that a row has had.
    pub(super) bytes: Vec<u8>,
    /// For each write, the row and what it was before.
    pub(super) undo: Vec<(u16, Version)>,
    pub(super) response: Vec<u8>,
    pub(super) scope: Scope,
    partitions: Vec<Option<u32>>,
    calls: u32,
    misses: u32,
    is_too_much: bool,
}

pub(super) struct Row {
    entity: EntityId,
    loaded: Loaded,
    indexed: u16,
    pub(super) now: Version,
}

/// A state in [`Rows::bytes`].
#[derive(Clone, Copy)]
pub(super) struct Version {
    pub(super) from: u32,
    pub(super) length: u16,
    pub(super) is_present: bool,
    pub(super) is_written: bool,
}

impl Draft {
    /// Runs an event. `guard` calls its argument, and says whether that came back. `None` if the run has missed a
    /// state: then nothing of it counts, not even a panic.
    pub fn run(&mut self, call: &Call<'_>, guard: impl FnOnce(&mut dyn FnMut()) -> bool) -> Option<Ended> {
        self.0.get_mut().begin(call);
        let (view, mut verdict) = (View { rows: &self.0, call }, Verdict::Rejected(0));
        let completed: bool = guard(&mut || verdict = call.reach.evaluate(&call.event, call.now, view));
        let rows: &mut Rows = self.0.get_mut();
        let ended: Ended = match verdict {
            _ if rows.misses > 0 && !canary::armed(Canary::MissLooksAbsent) => return None,
            _ if rows.is_too_much => TOO_MUCH,
            Verdict::Applied if completed => rows.judge(call.reach),
            Verdict::Rejected(reason @ 1..ENGINE_REASONS) if completed => (Status::Rejected, reason),
            _ => (Status::Fault, 0),
        };
        if ended.0 != Status::Applied {
            rows.undo.clear();
        }
        if ended.0 == Status::Fault || ended.1 >= ENGINE_REASONS {
            rows.response.clear();
        }
        Some(ended)
    }

    /// The response of the last run, and its changes by their first write.
    pub fn result(&mut self) -> (&[u8], impl Iterator<Item = Change<'_>>) {
        let rows: &Rows = self.0.get_mut();
        (&rows.response, rows.changes())
    }

    /// The entities that the last run has used.
    pub fn used(&mut self) -> impl ExactSizeIterator<Item = EntityId> {
        self.0.get_mut().rows.iter().map(|row| row.entity)
    }

    /// Those of them that existed before it, each with its [`Loaded::token`].
    pub fn present(&mut self) -> impl Iterator<Item = (EntityId, u32)> + Clone {
        self.0
            .get_mut()
            .rows
            .iter()
            .filter(|row| row.loaded.is_present)
            .map(|row| (row.entity, row.loaded.token))
    }
}

impl Rows {
    fn begin(&mut self, call: &Call<'_>) {
        if self.index.is_empty() {
            self.index = vec![NONE; INDEX_PLACES];
        }
        self.rows.drain(..).for_each(|row| self.index[usize::from(row.indexed)] = NONE);
        self.bytes.clear();
        self.undo.clear();
        self.response.clear();
        self.partitions.clear();
        self.partitions.extend(call.named.iter().map(|entity| call.homes.partition(*entity)));
        self.scope = call.reach.scope(call.event.payload());
        (self.calls, self.misses, self.is_too_much) = (0, 0, false);
    }

    pub(super) fn may_use(&self, entity: EntityId, call: &Call<'_>) -> bool {
        match self.scope.follows {
            true => self.partitions.contains(&call.homes.partition(entity)),
            false => call.named.contains(&entity),
        }
    }

    /// The row of an entity. `None` once this run cannot count: the logic then sees it as absent, and mostly ends.
    pub(super) fn row(&mut self, entity: EntityId, call: &Call<'_>) -> Option<usize> {
        self.calls += 1;
        self.is_too_much |= self.calls > CALLS_MAX || self.bytes.len() > BYTES_MAX;
        assert!(self.calls <= CALLS_MAX, "an event without end");
        if self.is_too_much {
            return None;
        }
        let mixed: u64 = ((entity.0 >> 64) as u64).wrapping_mul(GOLDEN).rotate_left(32) ^ entity.0 as u64;
        let mut at = (mixed.wrapping_mul(GOLDEN) >> (u64::BITS - INDEX_PLACES.ilog2())) as usize;
        while let Some(row) = self.rows.get(usize::from(self.index[at])) {
            if row.entity == entity {
                return Some(self.index[at].into());
            }
            at = (at + 1) % INDEX_PLACES;
        }
        assert!(
            self.may_use(entity, call),
            "the rules used the entity {entity}, which is out of the event's reach"
        );
        self.is_too_much = self.rows.len() == USES_MAX || self.misses == MISSES_MAX;
        let from: usize = Some(self.bytes.len()).filter(|_| !self.is_too_much)?;
        let Some(loaded) = call.source.load(entity, &mut self.bytes) else {
            self.misses += 1;
            return None;
        };
        let now = Version {
            from: from as u32,
            length: (self.bytes.len() - from) as u16,
            is_present: loaded.is_present,
            is_written: false,
        };
        self.index[at] = self.rows.len() as u16;
        self.rows.push(Row { entity, loaded, indexed: at as u16, now });
        Some(self.rows.len() - 1)
    }

    pub(super) fn state(&self, row: usize) -> Option<&[u8]> {
        let Version { from, length, is_present, .. } = self.rows[row].now;
        is_present.then(|| &self.bytes[from as usize..][..length.into()])
    }

    fn changes(&self) -> impl Iterator<Item = Change<'_>> {
        let rows =
            self.undo.iter().filter(|(_, before)| !before.is_written).map(|(row, _)| usize::from(*row));
        rows.map(|row| Change {
            entity: self.rows[row].entity,
            state: self.state(row),
            loaded: self.rows[row].loaded,
        })
    }

    /// How an event ends that its logic has applied.
    fn judge(&self, reach: &dyn Reach) -> Ended {
        let (mut count, mut shown, mut is_barred): (usize, usize, bool) = (0, 0, false);
        let mut piece: usize = OUTCOME_HEADER_BYTES + assize_wire::limits::padded(self.response.len()) + 1;
        for Change { entity, state, loaded } in self.changes() {
            let bytes: usize = CHANGE_BYTES + state.map_or(0, <[u8]>::len);
            (count, piece) = (count + 1, piece + bytes);
            if !reach.is_page(entity) {
                shown += bytes;
                is_barred |= state.is_some() && !loaded.is_present && !loaded.has_room;
            }
        }
        match count > CHANGES_MAX
            || count > 0 && piece > LARGE_PIECE_BYTES_MAX
            || shown > self.scope.changed_bytes
        {
            true => TOO_MUCH,
            false if is_barred => (Status::Rejected, EngineReason::NoRoom.number()),
            false => (Status::Applied, 0),
        }
    }
}

const TOO_MUCH: Ended = (Status::Rejected, ReachReason::TooMuch.number());
const NONE: u16 = u16::MAX;
const INDEX_PLACES: usize = 2 * USES_MAX;
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// Far more than an event within the other limits needs.
const CALLS_MAX: u32 = 1 << 16;
const BYTES_MAX: usize = 16 << 20;

/// One run asks for so many loads at most.
const MISSES_MAX: u32 = 256;
