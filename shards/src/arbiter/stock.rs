//! Where an event finds its states, if its domain names its entities.
//!
//! A *place* is the number of an entity in one [`Stock`]: a record of the shard's table, or a row of its loans. Within
//! one run of a stripe or a parcel, an entity has one place.

use alloc::vec;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::limits::{TRANSACTION_USES_MAX, WIDE_STATE_BYTES_MAX};

use crate::lsm::memtable::Entities;
use crate::state::State;

/// States by their places.
pub(super) trait Stock {
    fn load(&self, place: u32) -> State<'_>;

    fn store(&mut self, place: u32, state: State<'_>);

    /// Whether the entity's home has room for new ones in this slot (D5).
    fn has_room(&self, place: u32) -> bool;

    /// An event will soon use these.
    fn prefetch(&self, _places: &[u32]) {}
}

/// The records of this shard's own entities.
pub(crate) struct Records<'a> {
    pub(crate) entities: &'a mut Entities,
    /// Whether this home has room for new entities in the slot that runs (D5).
    pub(crate) has_room: bool,
}

impl Stock for Records<'_> {
    #[inline]
    fn load(&self, place: u32) -> State<'_> {
        self.entities.load_any(place)
    }

    #[inline(always)]
    fn store(&mut self, place: u32, state: State<'_>) {
        self.entities.store(place, state);
    }

    #[inline]
    fn has_room(&self, _: u32) -> bool {
        self.has_room
    }

    #[inline]
    fn prefetch(&self, places: &[u32]) {
        for record in places.iter().take(RECORDS_PREFETCHED_MAX) {
            self.entities.prefetch_record(*record);
        }
    }
}

/// A stock as the members of a transaction have left it so far. Their changes go to the copies alone (O11).
pub(super) struct Overlay<'a, S> {
    pub(super) stock: &'a S,
    pub(super) copies: &'a mut Copies,
}

impl<S: Stock> Stock for Overlay<'_, S> {
    fn load(&self, place: u32) -> State<'_> {
        match self.copies.get(place) {
            Some(copy) if !canary::armed(Canary::MemberSeesNoChange) => copy.state(),
            _ => self.stock.load(place),
        }
    }

    fn store(&mut self, place: u32, state: State<'_>) {
        self.copies.put(place, state);
    }

    fn has_room(&self, place: u32) -> bool {
        self.stock.has_room(place)
    }
}

/// The states that the members of one transaction have changed. It is empty between two transactions.
#[derive(Default)]
pub(super) struct Copies {
    /// By the hash of a place, with linear probing: its number in `changed`, or [`NONE`]. The first change allocates
    /// it, so that other events pay nothing (O18).
    index: Vec<u16>,
    changed: Vec<Copied>,
}

struct Copied {
    place: u32,
    /// Where `index` names it.
    indexed: u16,
    mark: u8,
    bytes: [u8; WIDE_STATE_BYTES_MAX],
}

impl Copies {
    /// Stores the changes of a transaction that is applied.
    pub(super) fn store_in(&self, stock: &mut impl Stock) {
        for copy in &self.changed {
            stock.store(copy.place, copy.state());
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.changed.is_empty()
    }

    pub(super) fn clear(&mut self) {
        for copy in &self.changed {
            self.index[usize::from(copy.indexed)] = NONE;
        }
        self.changed.clear();
    }

    fn get(&self, place: u32) -> Option<&Copied> {
        if self.is_empty() {
            return None;
        }
        self.changed.get(usize::from(self.index[self.probe(place)]))
    }

    fn put(&mut self, place: u32, state: State<'_>) {
        if self.index.is_empty() {
            self.index = vec![NONE; 1 << INDEX_BITS];
        }
        let indexed = self.probe(place);
        if self.index[indexed] == NONE {
            self.index[indexed] = self.changed.len() as u16;
            self.changed.push(Copied {
                place,
                indexed: indexed as u16,
                mark: 0,
                bytes: [0; WIDE_STATE_BYTES_MAX],
            });
        }
        let copy = &mut self.changed[usize::from(self.index[indexed])];
        copy.mark = state.mark;
        state.copy_to(&mut copy.bytes);
    }

    /// Where `index` names the copy of a place, or would.
    fn probe(&self, place: u32) -> usize {
        let mut at = (place.wrapping_mul(0x9e37_79b1) >> (32 - INDEX_BITS)) as usize;
        while self.index[at] != NONE && self.changed[usize::from(self.index[at])].place != place {
            at = (at + 1) % self.index.len();
        }
        at
    }
}

impl Copied {
    fn state(&self) -> State<'_> {
        State { mark: self.mark, bytes: &self.bytes }
    }
}

/// Most events use one or two. A transaction uses so many that the cache would lose them before their turn.
const RECORDS_PREFETCHED_MAX: usize = 2;

const NONE: u16 = u16::MAX;

/// The index is at most half full.
const INDEX_BITS: u32 = (2 * TRANSACTION_USES_MAX).ilog2();

const _: () = assert!(TRANSACTION_USES_MAX.is_power_of_two() && INDEX_BITS < u16::BITS);
