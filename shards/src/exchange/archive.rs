//! The messages as rkyv archives (X13). Their columns are written straight into the buffer and read where they lie.
//! One core owns a buffer at a time, and the receiver writes its own messages into it afterwards.

use alloc::vec::Vec;
use core::marker::PhantomData;

use assize_wire::Slot;
use assize_wire::limits::{EVENT_ENTITIES_MAX, STRIPE_EVENTS_MAX, WIDE_STATE_BYTES_MAX};
use rkyv::api::low::access;
use rkyv::api::serialize_using;
use rkyv::rancor::{Fallible, Panic, ResultExt};
use rkyv::util::AlignedVec;
use rkyv::vec::{ArchivedVec, VecResolver};
use rkyv::{Archive, Place, Serialize};
use zerocopy::{FromBytes, IntoBytes};

use crate::Name;
use crate::prefetch::prefetch_stream;
use crate::state::{ABSENT, SHORT_BYTES, State};

/// The entities of one home that a stripe needs: a name for each use, in the stripe's order (X7).
#[derive(Clone, Debug)]
pub struct Claim(AlignedVec);

/// States of entities that a claim named: a grant, or a return.
#[derive(Clone, Debug)]
pub struct Rows(AlignedVec);

#[derive(Archive, Serialize)]
struct ClaimRoot {
    slot: u64,
    names: Column<u8>,
}

/// The columns lie in this order.
#[derive(Archive, Serialize)]
struct RowsRoot {
    slot: u64,
    claimed: u32,
    room: bool,
    states: Column<u8>,
    heads: Column<Word>,
    uses: Column<Word>,
}

type Word = [u8; 4];

/// A list that lies in the buffer already.
struct Column<T> {
    at: usize,
    length: usize,
    of: PhantomData<T>,
}

impl<T> Column<T> {
    /// From `at` to the end of the buffer.
    fn since(at: usize, buffer: &AlignedVec) -> Column<T> {
        Column { at, length: (buffer.len() - at) / size_of::<T>(), of: PhantomData }
    }

    fn append(bytes: &[u8], buffer: &mut AlignedVec) -> Column<T> {
        let at = buffer.len();
        buffer.extend_from_slice(bytes);
        Column::since(at, buffer)
    }
}

impl<T: Archive> Archive for Column<T> {
    type Archived = ArchivedVec<T::Archived>;
    type Resolver = VecResolver;

    fn resolve(&self, resolver: VecResolver, out: Place<Self::Archived>) {
        ArchivedVec::resolve_from_len(self.length, resolver, out);
    }
}

impl<T: Archive, S: Fallible + ?Sized> Serialize<S> for Column<T> {
    fn serialize(&self, _: &mut S) -> Result<VecResolver, S::Error> {
        Ok(VecResolver::from_pos(self.at))
    }
}

impl Claim {
    /// The stripe's slot.
    #[must_use]
    pub fn slot(&self) -> Slot {
        Slot(self.root().slot.into())
    }

    /// None if the mask promised more than the events need.
    #[must_use]
    pub fn names(&self) -> &[Name] {
        <[Name]>::ref_from_bytes(&self.root().names).expect("whole names were written")
    }

    fn root(&self) -> &ArchivedClaimRoot {
        access::<_, Panic>(&self.0).always_ok()
    }
}

/// A claim that is being written.
#[derive(Default)]
pub(crate) struct ClaimWriter(AlignedVec);

impl ClaimWriter {
    pub(crate) fn new(buffers: &mut Buffers) -> ClaimWriter {
        ClaimWriter(buffers.take())
    }

    #[inline]
    pub(crate) fn push(&mut self, name: &Name) {
        self.0.extend_from_slice(name.as_bytes());
    }

    pub(crate) fn finish(mut self, slot: Slot) -> Claim {
        let root = ClaimRoot { slot: slot.0, names: Column::since(0, &self.0) };
        serialize_using::<_, Panic>(&root, &mut self.0).always_ok();
        Claim(self.0)
    }
}

/// [`Rows`], read in place.
#[derive(Clone, Copy, Debug)]
pub struct Columns<'a> {
    /// The stripe's slot.
    pub slot: Slot,
    /// In a first grant: how many rows the claim has, late ones included.
    pub claimed: u32,
    /// In a first grant: whether the home has room for new entities in this slot (D5).
    pub room: bool,
    states: &'a [u8],
    heads: &'a [Word],
    uses: &'a [Word],
}

/// What a message says of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lent<'a> {
    /// The entity has this state.
    Present(&'a [u8]),
    /// It does not exist.
    Absent,
    /// In a return: it is as it was granted.
    Unchanged,
}

impl Rows {
    /// Its columns.
    #[must_use]
    pub fn open(&self) -> Columns<'_> {
        let root: &ArchivedRowsRoot = access::<_, Panic>(&self.0).always_ok();
        let ArchivedRowsRoot { slot, claimed, room, states, heads, uses } = root;
        Columns { slot: Slot(slot.into()), claimed: claimed.into(), room: *room, states, heads, uses }
    }
}

impl<'a> Columns<'a> {
    /// In a first grant: the row of each name of the claim.
    pub fn uses(&self) -> impl ExactSizeIterator<Item = u32> + 'a {
        self.uses.iter().map(|row| u32::from_ne_bytes(*row))
    }

    /// The rows that it carries.
    pub fn rows(&self) -> impl Iterator<Item = (u32, Lent<'a>)> {
        let lent = |state: State<'a>| state.get().map_or(Lent::Absent, Lent::Present);
        self.states().map(move |(row, state)| (row, state.map_or(Lent::Unchanged, lent)))
    }

    /// The number of the row at this place.
    #[inline]
    pub(crate) fn row(&self, at: usize) -> Option<u32> {
        self.heads.get(at).map(|head| u32::from_ne_bytes(*head) >> 8)
    }

    /// Each row with its state, unless that is unchanged.
    #[inline]
    pub(crate) fn states(&self) -> impl ExactSizeIterator<Item = (u32, Option<State<'a>>)> + use<'a> {
        let mut rest = self.states;
        self.heads.iter().map(move |head| {
            let head = u32::from_ne_bytes(*head);
            let state = State { mark: head as u8, bytes: rest };
            if state.is_present() {
                prefetch_stream(rest, 0);
                rest = &rest[state.len().max(SHORT_BYTES)..];
            }
            (head >> 8, (state.mark != UNCHANGED).then_some(state))
        })
    }
}

/// What a first grant has beside its rows.
#[derive(Default)]
pub(crate) struct Head<'a> {
    pub(crate) claimed: u32,
    pub(crate) room: bool,
    pub(crate) uses: &'a [u32],
}

/// Rows that are being written.
pub(crate) struct RowsWriter<'a> {
    buffer: AlignedVec,
    heads: &'a mut Vec<u32>,
}

impl RowsWriter<'_> {
    /// For about so many rows.
    pub(crate) fn new(buffers: &mut Buffers, rows: usize) -> RowsWriter<'_> {
        let mut buffer = buffers.take();
        buffer.reserve(rows * (SHORT_BYTES + 2 * size_of::<Word>()) + size_of::<ArchivedRowsRoot>());
        buffers.heads.clear();
        RowsWriter { buffer, heads: &mut buffers.heads }
    }

    /// A row with its state, or as unchanged.
    #[inline]
    pub(crate) fn push(&mut self, row: u32, state: Option<State<'_>>) {
        self.heads.push(row << 8 | u32::from(state.map_or(UNCHANGED, |state| state.mark)));
        let Some(state) = state else { return };
        if let Some(short) = state.short() {
            self.buffer.extend_from_slice(short);
        } else if let Some(bytes) = state.get() {
            self.buffer.extend_from_slice(bytes);
            self.buffer.resize(self.buffer.len() + SHORT_BYTES.saturating_sub(bytes.len()), 0);
        }
    }

    pub(crate) fn finish(mut self, slot: Slot, Head { claimed, room, uses }: Head<'_>) -> Rows {
        let states = Column::since(0, &self.buffer);
        let heads = Column::append(self.heads.as_bytes(), &mut self.buffer);
        let uses = Column::append(uses.as_bytes(), &mut self.buffer);
        let root = RowsRoot { slot: slot.0, claimed, room, states, heads, uses };
        serialize_using::<_, Panic>(&root, &mut self.buffer).always_ok();
        Rows(self.buffer)
    }
}

/// The buffers of messages that were read. Where there is none, one is allocated: nobody waits for a buffer (X3).
#[derive(Default)]
pub(crate) struct Buffers {
    spent: Vec<AlignedVec>,
    /// Their capacities together.
    bytes: usize,
    /// The heads of the rows that are being written: they follow the states.
    heads: Vec<u32>,
}

impl Buffers {
    pub(crate) fn give_claim(&mut self, claim: Claim) {
        self.give(claim.0);
    }

    pub(crate) fn give_rows(&mut self, rows: Rows) {
        self.give(rows.0);
    }

    fn give(&mut self, mut buffer: AlignedVec) {
        if self.bytes + buffer.capacity() <= SPENT_BYTES_MAX && self.spent.len() < SPENT_MAX {
            buffer.clear();
            self.bytes += buffer.capacity();
            self.spent.push(buffer);
        }
    }

    fn take(&mut self) -> AlignedVec {
        let buffer = self.spent.pop().unwrap_or_default();
        self.bytes -= buffer.capacity();
        buffer
    }
}

/// In place of a state's length.
const UNCHANGED: u8 = ABSENT + 1;

/// Bits of a row's number.
pub(crate) const ROW_BITS: u32 = 17;

const SPENT_MAX: usize = 256;
const SPENT_BYTES_MAX: usize = 8 << 20;

const _: () =
    assert!(STRIPE_EVENTS_MAX * EVENT_ENTITIES_MAX <= 1 << ROW_BITS, "each use may be a row of its own");
const _: () = assert!(WIDE_STATE_BYTES_MAX < ABSENT as usize, "a length and both marks share a byte");

#[cfg(test)]
mod tests {
    use assize_wire::{DomainId, EntityId};

    use super::*;

    #[test]
    fn x13_rows_of_every_length_are_read_as_they_were_written() {
        let (bytes, mut buffers) = ([7; WIDE_STATE_BYTES_MAX], Buffers::default());
        let present = (0..=bytes.len()).map(|length| Lent::Present(&bytes[..length]));
        let rows: Vec<_> =
            ((1 << ROW_BITS) - 300..).zip(present.chain([Lent::Absent, Lent::Unchanged])).collect();
        let mut writer = RowsWriter::new(&mut buffers, 1);
        for (row, lent) in &rows {
            let state = match lent {
                Lent::Present(state) => Some(State::of(Some(state))),
                Lent::Absent => Some(State::of(None)),
                Lent::Unchanged => None,
            };
            writer.push(*row, state);
        }
        let written = writer.finish(Slot(9), Head { claimed: 3, room: true, uses: &[2, 0, 2] });
        let read = written.open();
        assert_eq!((read.slot, read.claimed, read.room), (Slot(9), 3, true));
        assert!(read.uses().eq([2, 0, 2]) && read.rows().eq(rows));
    }

    #[test]
    fn x13_a_spent_buffer_is_used_again_and_only_so_many_are_kept() {
        let (name, mut buffers) = (Name::new(DomainId(1), EntityId(2)), Buffers::default());
        let claim = |buffers: &mut Buffers| {
            let mut writer = ClaimWriter::new(buffers);
            writer.push(&name);
            writer.finish(Slot(4))
        };
        let first = claim(&mut buffers);
        let place = first.0.as_ptr();
        buffers.give_claim(first);
        let second = claim(&mut buffers);
        assert_eq!((second.0.as_ptr(), second.slot(), second.names()), (place, Slot(4), &[name][..]));
        (0..2 * SPENT_MAX).for_each(|_| buffers.give_claim(second.clone()));
        assert_eq!(buffers.spent.len(), SPENT_MAX);
    }
}
