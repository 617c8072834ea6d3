//! States that have outgrown their records (A8). Such a record has the mark `LARGE`, and the number of a place here.

use alloc::vec::Vec;

use crate::prefetch::{prefetch, prefetch_header, prefetch_lines};

/// The allocator has size classes, so each state gets memory of its own.
#[derive(Default)]
pub(crate) struct Overflow {
    states: Vec<Vec<u8>>,
    free: Vec<u32>,
    /// Of all states, with what each takes beside its bytes.
    pub(crate) bytes: u64,
}

impl Overflow {
    /// The state of a record that has these bytes in its place.
    #[inline(always)]
    pub(super) fn get(&self, record: &[u8]) -> &[u8] {
        &self.states[number_in(record) as usize]
    }

    /// Announces a call of [`Overflow::get`].
    pub(super) fn prefetch(&self, record: &[u8]) {
        prefetch_header(&self.states[number_in(record) as usize]);
    }

    /// After that: announces the state at a place.
    #[inline]
    pub(crate) fn prefetch_state(&self, place: u32) {
        prefetch_lines(&self.states[place as usize]);
    }

    /// The same for what an append needs of it: its last entry, and the room for the next. A full one is read whole.
    #[inline]
    pub(crate) fn prefetch_end(&mut self, place: u32) {
        let state = &mut self.states[place as usize];
        match state.spare_capacity_mut().get(USUAL_ENTRY_BYTES - 1) {
            Some(next) => prefetch(next),
            None => prefetch_lines(state),
        }
        state.get(state.len().saturating_sub(USUAL_ENTRY_BYTES)).into_iter().for_each(prefetch);
    }

    /// Stores a state in the place that a record has, or in a new one.
    #[inline]
    pub(super) fn put(&mut self, place: Option<u32>, state: &[u8]) -> u32 {
        self.bytes += place.map_or(BESIDE_BYTES, |_| 0);
        let at: u32 = place.or_else(|| self.free.pop()).unwrap_or_else(|| {
            self.states.push(Vec::new());
            self.states.len() as u32 - 1
        });
        let (kept, room): (&mut Vec<u8>, usize) =
            (&mut self.states[at as usize], state.len().next_multiple_of(GRAIN_BYTES));
        let room: usize = if place.is_some() && room > kept.capacity() { room.max(KEPT_BYTES) } else { room };
        if !(room..=KEPT_BYTES.max(2 * room)).contains(&kept.capacity()) {
            self.bytes -= core::mem::replace(kept, Vec::with_capacity(room)).capacity() as u64;
            self.bytes += kept.capacity() as u64;
        }
        kept.clear();
        kept.extend_from_slice(state);
        at
    }

    /// The same in the memory that a place has, if that suits the state. Returns how many bytes it has replaced.
    #[inline(always)]
    pub(super) fn overwrite(&mut self, place: u32, bytes: &[u8], is_append: bool) -> Option<usize> {
        let state = &mut self.states[place as usize];
        let kept = if is_append { state.len() } else { 0 };
        let replaced = state.len() - kept;
        let length = kept + bytes.len();
        let is_wasteful = state.capacity() != KEPT_BYTES && state.capacity() > 2 * length;
        if length > state.capacity() || is_wasteful {
            return None;
        }
        state.truncate(kept);
        state.extend_from_slice(bytes);
        Some(replaced)
    }

    pub(super) fn release(&mut self, at: u32) {
        self.bytes -= BESIDE_BYTES + core::mem::take(&mut self.states[at as usize]).capacity() as u64;
        self.free.push(at);
    }

    pub(super) fn in_use(&self) -> usize {
        self.states.len() - self.free.len()
    }
}

#[inline]
pub(super) fn number_in(record: &[u8]) -> u32 {
    u32::from_le_bytes(*record.first_chunk().expect("the smallest record has room for a number"))
}

const USUAL_ENTRY_BYTES: usize = 32;
const GRAIN_BYTES: usize = 64;
/// A state that grows gets so much memory at once, and keeps it when it shrinks.
/// The tail of an index grows to this again and again (A25).
const KEPT_BYTES: usize = 512;
const BESIDE_BYTES: u64 = size_of::<Vec<u8>>() as u64;
