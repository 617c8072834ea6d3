//! The records of a shard's entities: an index by (domain, id) over a slab of records of one fixed size.
//!
//! A record is id 16, domain 2, length 1, flags 1, queue 4, then the state: one cache line for a small state, and never
//! more of them than its size needs. The slab grows by chunks, so that growing never copies. What a checkpoint takes of
//! them is in `saving.rs`.
//!
//! Invariants:
//! * `present` records are present;
//! * a record is in use while it is present or someone has it or waits for it (outside of a stripe that is running);
//! * the index has exactly the records in use, but for those that it is yet to get while it grows (`growth.rs`).

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use ahash::RandomState;
use assize_wire::{DomainId, EntityId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

use super::growth::{Growth, first_positions};
use super::saving::Saving;
use crate::index::{Index, Probe};
use crate::prefetch::{AHEAD, prefetch};

/// The records.
pub(crate) struct Entities {
    chunks: Vec<Box<[CacheLine]>>,
    stride: usize,
    pub(super) index: Index,
    pub(super) growth: Growth,
    hasher: RandomState,
    /// Records that were in use and are not.
    free: Vec<u32>,
    /// Records at or above this one were never in use.
    pub(super) fresh: u32,
    present: u64,
    /// Bytes of all states.
    state_bytes: u64,
    /// What the flag [`SAVED`] of a record is when no checkpoint wants it any more.
    pub(super) saved_flag: u8,
    /// The checkpoint that is being taken.
    pub(super) saving: Option<Saving>,
}

impl Entities {
    /// None yet. Stripes under way may overshoot the `capacity` (D5).
    pub(crate) fn new(capacity: u32, state_bytes_max: usize, seed: u64) -> Entities {
        Entities {
            chunks: Vec::new(),
            stride: record_bytes(state_bytes_max),
            index: Index::new(first_positions(capacity)),
            growth: Growth::default(),
            hasher: RandomState::with_seeds(seed, !seed, seed.rotate_left(16), 0x52),
            free: Vec::new(),
            fresh: 0,
            present: 0,
            state_bytes: 0,
            saved_flag: 0,
            saving: None,
        }
    }

    /// How many entities exist.
    pub(crate) fn present(&self) -> u64 {
        self.present
    }

    /// How many records were ever in use.
    pub(crate) fn fresh_records(&self) -> u32 {
        self.fresh
    }

    /// Bytes of the states of all that exist.
    pub(crate) fn state_bytes(&self) -> u64 {
        self.state_bytes
    }

    /// How many records are in use.
    pub(crate) fn records(&self) -> u32 {
        self.fresh - self.free.len() as u32
    }

    #[inline]
    pub(crate) fn hash(&self, domain: DomainId, id: EntityId) -> u64 {
        self.hasher.hash_one((domain.0, id.0))
    }

    /// Announces look-ups of these few hashes.
    pub(crate) fn prefetch_all(&self, hashes: &[u64]) {
        hashes.iter().for_each(|hash| self.index.prefetch(*hash));
        hashes.iter().for_each(|hash| self.prefetch_record(self.index.guess(*hash)));
    }

    /// The first of these hashes is looked up now: announces later ones, in the index first and then their records.
    #[inline]
    pub(crate) fn prefetch_ahead(&self, hashes: &[u64]) {
        if let Some(hash) = hashes.get(2 * AHEAD) {
            self.index.prefetch(*hash);
        }
        if let Some(hash) = hashes.get(AHEAD) {
            self.prefetch_record(self.index.guess(*hash));
        }
    }

    /// Announces the use of a record, if there is such a one.
    #[inline]
    pub(crate) fn prefetch_record(&self, at: u32) {
        if at < self.fresh {
            prefetch(&self.record(at)[FLAGS]);
        }
    }

    /// The record of an entity, if it has one.
    pub(crate) fn find(&self, domain: DomainId, id: EntityId) -> Option<u32> {
        self.find_hashed(self.hash(domain, id), domain, id)
    }

    #[inline]
    fn find_hashed(&self, hash: u64, domain: DomainId, id: EntityId) -> Option<u32> {
        if let Probe::Found { position, .. } = self.probe(hash, domain, id) {
            return Some(position);
        }
        let (old, _) = self.growth.old.as_ref()?;
        match old.probe(hash, |at| self.name(at) == (domain, id) && self.record(at)[FLAGS] & IN_USE != 0) {
            Probe::Found { position, .. } => Some(position),
            Probe::Vacant { .. } => None,
        }
    }

    /// The record of an entity, a new one if it has none. A new one is absent, and goes with [`Entities::tidy`].
    #[inline]
    pub(crate) fn find_or_add(&mut self, hash: u64, domain: DomainId, id: EntityId) -> u32 {
        self.find_hashed(hash, domain, id).unwrap_or_else(|| self.add(hash, domain, id))
    }

    fn add(&mut self, hash: u64, domain: DomainId, id: EntityId) -> u32 {
        let at = self.free.pop().unwrap_or_else(|| self.add_fresh());
        let Probe::Vacant { slot } = self.probe(hash, domain, id) else {
            panic!("entity {id} appeared while the index grew");
        };
        self.index.fill(slot, hash, at);
        // A checkpoint begins when every record that its slot needs is there: it does not want a new one.
        let saved_flag = self.saved_flag;
        let record = self.record_mut(at);
        record[ID..DOMAIN].copy_from_slice(&id.0.to_le_bytes());
        record[DOMAIN..LENGTH].copy_from_slice(&domain.0.to_le_bytes());
        record[LENGTH] = 0;
        record[FLAGS] = IN_USE | saved_flag;
        record[QUEUE..STATE].copy_from_slice(&NOBODY.to_le_bytes());
        at
    }

    /// The state, or nothing if the entity is absent.
    #[inline]
    pub(crate) fn state(&self, at: u32) -> Option<&[u8]> {
        let record = self.record(at);
        assert!(record[FLAGS] & IN_USE != 0, "record {at} is not in use");
        let length = usize::from(record[LENGTH]);
        (record[FLAGS] & PRESENT != 0).then(|| &record[STATE..STATE + length])
    }

    /// Sets the state and returns by how much the number of entities changed.
    #[inline]
    pub(crate) fn store(&mut self, at: u32, state: Option<&[u8]>) -> i64 {
        let record = self.record_mut(at);
        assert!(record[FLAGS] & IN_USE != 0, "record {at} is not in use");
        let before = record[FLAGS] & PRESENT != 0;
        let bytes = state.unwrap_or(&[]);
        let bytes_before = u64::from(record[LENGTH]);
        record[STATE..STATE + bytes.len()].copy_from_slice(bytes);
        record[LENGTH] = bytes.len() as u8;
        let present = if state.is_some() { PRESENT } else { 0 };
        record[FLAGS] = record[FLAGS] & !PRESENT | present;
        let change = i64::from(state.is_some()) - i64::from(before);
        self.present = self.present.checked_add_signed(change).expect("entities are counted");
        self.state_bytes = self.state_bytes + bytes.len() as u64 - bytes_before;
        change
    }

    /// A bit turns over in the state of an entity that is here and that nobody uses, if there is one: a rehearsed
    /// fault.
    pub(crate) fn flip_bit(&mut self) -> bool {
        let at_rest =
            |at: &u32| self.queue(*at) == NOBODY && self.state(*at).is_some_and(|state| !state.is_empty());
        let found = self.iter().find(at_rest);
        if let Some(at) = found {
            self.record_mut(at)[STATE] ^= 1;
        }
        found.is_some()
    }

    /// The last in the queue for this entity, or [`NOBODY`].
    #[inline]
    pub(crate) fn queue(&self, at: u32) -> u32 {
        u32::from_le_bytes(self.record(at)[QUEUE..STATE].try_into().expect("four bytes"))
    }

    pub(crate) fn set_queue(&mut self, at: u32, last: u32) {
        self.record_mut(at)[QUEUE..STATE].copy_from_slice(&last.to_le_bytes());
    }

    /// Gives up the record if the entity is absent and nobody has it or waits for it.
    #[inline]
    pub(crate) fn tidy(&mut self, at: u32) {
        if self.record(at)[FLAGS] & !SAVED == IN_USE && self.queue(at) == NOBODY {
            self.give_up(at);
        }
    }

    fn give_up(&mut self, at: u32) {
        let (domain, id) = self.name(at);
        if let Probe::Found { slot, position } = self.probe(self.hash(domain, id), domain, id) {
            assert!(position == at, "entity {id} has records {at} and {position}");
            let Entities { index, chunks, hasher, stride, .. } = self;
            index.remove(slot, |at| {
                let (domain, id) = name_in(record_in(chunks, *stride, at));
                hasher.hash_one((domain.0, id.0))
            });
        } else {
            assert!(self.find(domain, id) == Some(at), "record {at} of entity {id} is in no index");
        }
        self.record_mut(at)[FLAGS] = 0;
        self.free.push(at);
    }

    #[inline]
    pub(crate) fn name(&self, at: u32) -> (DomainId, EntityId) {
        name_in(self.record(at))
    }

    /// Every record in use.
    pub(crate) fn iter(&self) -> impl Iterator<Item = u32> {
        self.in_use(0..self.fresh)
    }

    /// Those of these records that are in use.
    pub(crate) fn in_use(&self, records: core::ops::Range<u32>) -> impl Iterator<Item = u32> {
        records.filter(|at| self.record(*at)[FLAGS] & IN_USE != 0)
    }

    /// Panics when a promise at the head of this file is broken.
    pub(crate) fn check_invariants(&self) {
        let present = self.iter().filter(|at| self.state(*at).is_some()).count() as u64;
        assert!(present == self.present, "{present} entities exist, {} are counted", self.present);
        let bytes = self.iter().filter_map(|at| self.state(at)).map(|state| state.len() as u64).sum::<u64>();
        assert!(bytes == self.state_bytes, "states have {bytes} bytes, {} are counted", self.state_bytes);
        for at in self.iter() {
            let (domain, id) = self.name(at);
            assert!(self.find(domain, id) == Some(at), "record {at} of entity {id} is not in the index");
            assert!(
                self.state(at).is_some() || self.queue(at) != NOBODY,
                "record {at} of entity {id} is neither present nor wanted"
            );
        }
        self.check_saving();
        let (in_use, indexed) = (self.iter().count() as u32, self.index.used());
        assert_eq!(in_use, self.records(), "of {} records", self.fresh);
        assert!(indexed == in_use || self.growth.old.is_some(), "{indexed} of {in_use} records are indexed");
    }

    #[inline]
    fn probe(&self, hash: u64, domain: DomainId, id: EntityId) -> Probe {
        self.index.probe(hash, |at| self.name(at) == (domain, id))
    }

    fn add_fresh(&mut self) -> u32 {
        self.grow();
        let at = self.fresh;
        if at as usize == self.chunks.len() * CHUNK_RECORDS {
            let lines = CHUNK_RECORDS * self.stride / CACHE_LINE_BYTES;
            self.chunks.push(vec![CacheLine([0; CACHE_LINE_BYTES]); lines].into_boxed_slice());
        }
        self.fresh += 1;
        at
    }

    #[inline]
    pub(super) fn record(&self, at: u32) -> &[u8] {
        record_in(&self.chunks, self.stride, at)
    }

    #[inline]
    pub(super) fn record_mut(&mut self, at: u32) -> &mut [u8] {
        let from = at as usize % CHUNK_RECORDS * self.stride;
        &mut self.chunks[at as usize / CHUNK_RECORDS].as_mut_bytes()[from..from + self.stride]
    }
}

#[inline]
fn record_in(chunks: &[Box<[CacheLine]>], stride: usize, at: u32) -> &[u8] {
    let from = at as usize % CHUNK_RECORDS * stride;
    &chunks[at as usize / CHUNK_RECORDS].as_bytes()[from..from + stride]
}

/// What one entity takes, beside the index.
pub(crate) fn record_bytes(state_bytes_max: usize) -> usize {
    stride(STATE + state_bytes_max)
}

/// Bytes from one record to the next: a part of a cache line or whole ones, so that none begins in the middle of one
/// and ends in the next.
fn stride(record_bytes: usize) -> usize {
    match record_bytes <= CACHE_LINE_BYTES {
        true => record_bytes.next_power_of_two(),
        false => record_bytes.next_multiple_of(CACHE_LINE_BYTES),
    }
}

/// What the processor reads at once.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C, align(64))]
struct CacheLine([u8; CACHE_LINE_BYTES]);

const CACHE_LINE_BYTES: usize = 64;

#[inline]
fn name_in(record: &[u8]) -> (DomainId, EntityId) {
    let id = u128::from_le_bytes(record[ID..DOMAIN].try_into().expect("sixteen bytes"));
    let domain = u16::from_le_bytes(record[DOMAIN..LENGTH].try_into().expect("two bytes"));
    (DomainId(domain), EntityId(id))
}

/// In place of the last in a queue: the entity is here and nobody wants it.
pub(crate) const NOBODY: u32 = u32::MAX;

const CHUNK_RECORDS: usize = 1024;

/// Where the fields of a record begin.
const ID: usize = 0;
const DOMAIN: usize = 16;
const LENGTH: usize = 18;
pub(super) const FLAGS: usize = 19;
const QUEUE: usize = 20;
const STATE: usize = 24;

pub(super) const IN_USE: u8 = 1;
const PRESENT: u8 = 2;
pub(super) const SAVED: u8 = 4;
