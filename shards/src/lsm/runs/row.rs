//! Rows and pages.
//!
//! A row is an entity as a checkpoint holds it: domain 2, id 16, length (A7), state. A *tombstone* has the length 254,
//! and no state. A page is a block without its first 128 bytes, which in a record's first block are the header. It has
//! the bytes of its rows (2), the rows, and zeros.

use alloc::vec::Vec;

use assize_wire::checkpoint::{ENTITY_HEAD_BYTES, SumDigest};
use assize_wire::large::{LARGE, LARGE_STATE_BYTES_MAX};
use assize_wire::routing::{hash_of_body, hash_of_name};
use assize_wire::{DomainId, EntityId};
use zerocopy::{FromBytes, Immutable, IntoBytes};

use crate::Name;
use crate::lsm::disk::{BLOCK_BYTES, HEADER_BYTES};
use crate::state::State;

/// Bytes of a page.
pub(super) const PAGE_BYTES: usize = BLOCK_BYTES - HEADER_BYTES;

/// The bytes of one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row<'a>(pub(crate) &'a [u8]);

impl<'a> Row<'a> {
    pub(super) const BYTES_MAX: usize = ENTITY_HEAD_BYTES + 2 + LARGE_STATE_BYTES_MAX;

    /// The head of the row of this entity.
    #[inline]
    pub(crate) fn head(name: &Name, mark: u8) -> [u8; ENTITY_HEAD_BYTES] {
        let mut head = [mark; ENTITY_HEAD_BYTES];
        head[..2].copy_from_slice(&name.domain().0.to_le_bytes());
        head[2..18].copy_from_slice(&name.id().0.to_le_bytes());
        head
    }

    #[inline(always)]
    pub(crate) fn encode(name: &Name, state: State<'_>, out: &mut Vec<u8>) {
        out.extend_from_slice(&Row::head(name, state.mark));
        if state.mark == LARGE {
            out.extend_from_slice(&(state.len() as u16).to_le_bytes());
        }
        out.extend_from_slice(&state.bytes[..state.len()]);
    }

    /// The rows in these bytes, which a shard has encoded.
    #[inline]
    pub(crate) fn all_in(mut bytes: &'a [u8]) -> impl Iterator<Item = Row<'a>> {
        core::iter::from_fn(move || {
            let length: usize = match *bytes.get(ENTITY_HEAD_BYTES - 1..)? {
                [LARGE, low, high, ..] => 2 + usize::from(u16::from_le_bytes([low, high])),
                [] | [LARGE, ..] => return None,
                [mark, ..] => State { mark, bytes: &[] }.len(),
            };
            bytes.split_off(..ENTITY_HEAD_BYTES + length).map(Row)
        })
    }

    /// The rows of the page in a block that has passed its check.
    pub(super) fn all_of_block(block: &'a [u8]) -> impl Iterator<Item = Row<'a>> {
        let (length, rows) = block[HEADER_BYTES..].split_first_chunk().expect("a block has a page");
        Row::all_in(&rows[..u16::from_le_bytes(*length).into()])
    }

    #[inline]
    pub(crate) fn name(self) -> Name {
        let [low, high, id @ .., _] = *self.0.first_chunk::<ENTITY_HEAD_BYTES>().expect("a row has a head");
        Name::new(DomainId(u16::from_le_bytes([low, high])), EntityId(u128::from_le_bytes(id)))
    }

    #[inline]
    pub(crate) fn state(self) -> State<'a> {
        let mark: u8 = self.0[ENTITY_HEAD_BYTES - 1];
        State { mark, bytes: &self.0[ENTITY_HEAD_BYTES + 2 * usize::from(mark == LARGE)..] }
    }
}

/// What these rows add to a sum of entities.
pub(crate) fn sum_of<'a>(rows: impl Iterator<Item = Row<'a>>) -> SumDigest {
    let mut sum = SumDigest::EMPTY;
    assize_lanes::hash_each(rows.map(|row| row.0), |_, hash| sum.join(SumDigest::from_bytes(hash)));
    sum
}

/// A set of the top bytes of ids. That byte mostly tells an entity's kind, so most searches skip most runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Tags([u64; 4]);

impl Tags {
    pub(crate) fn of(tags: &[bool; 256]) -> Tags {
        let mut all = Tags::default();
        (0..256).filter(|tag| tags[*tag]).for_each(|tag| all.0[tag / 64] |= 1 << (tag % 64));
        all
    }

    #[inline]
    pub(super) fn add(&mut self, name: &Name) {
        let tag = tag_of(name);
        self.0[tag / 64] |= 1 << (tag % 64);
    }

    #[inline]
    pub(super) fn has(&self, name: &Name) -> bool {
        self.has_tag(tag_of(name))
    }

    #[inline]
    pub(super) fn has_tag(&self, tag: usize) -> bool {
        self.0[tag / 64] >> (tag % 64) & 1 == 1
    }

    pub(super) fn join(&mut self, other: Tags) {
        self.0.iter_mut().zip(other.0).for_each(|(own, other)| *own |= other);
    }

    pub(super) fn meets(self, other: Tags) -> bool {
        self.0.into_iter().zip(other.0).any(|(own, other)| own & other != 0)
    }
}

/// The top byte of its id.
#[inline]
pub(super) fn tag_of(name: &Name) -> usize {
    (name.id().0 >> 120) as usize
}

/// Whether the page has room for as many bytes of rows as it names.
pub(super) fn has_its_rows(page: &[u8]) -> bool {
    page.split_first_chunk()
        .is_some_and(|(length, rows)| usize::from(u16::from_le_bytes(*length)) <= rows.len())
}

/// What a summary keeps of a page, so that a page of another run or place never passes for it.
pub(super) fn check_of_page(page: &[u8]) -> u32 {
    hash_of_body(page, 1) as u32
}

/// The order of rows. Clients do not know its seed, so they cannot crowd a page (G3).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Order {
    pub(crate) seed: u64,
    pub(crate) mask: u64,
}

impl Order {
    #[inline]
    pub(crate) fn hash(self, name: &Name) -> u64 {
        hash_of_name(name.domain(), name.id(), self.seed) & self.mask
    }

    /// Sorts rows, the oldest first as they come, and keeps the newest of each entity.
    pub(super) fn newest(rows: &mut Vec<(u64, Row<'_>)>) {
        // Stable, and quick on sorted pieces.
        rows.sort_by(|one, other| one.0.cmp(&other.0).then_with(|| one.1.name().cmp(&other.1.name())));
        rows.dedup_by(|later, kept| {
            let is_same: bool = later.0 == kept.0 && later.1.name() == kept.1.name();
            if is_same {
                *kept = *later;
            }
            is_same
        });
    }
}
