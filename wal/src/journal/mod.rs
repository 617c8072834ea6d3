//! A journal in persistent memory, in front of one log of stripes: its layout, its append and its recovery (J1 to J3).
//!
//! A crash keeps any subset of the aligned words that were stored since the last fence. A checksum alone cannot tell
//! such a tear from decay. So recovery reads only what a fence has completed, and whatever is wrong there is damage.
//! The method is that of "PoWER Never Corrupts" (LeBlanc and others, OSDI 2025).
//!
//! All numbers are little-endian words of 8 bytes.
//!
//! | bytes | holds |
//! |---|---|
//! | 0..8 | the selector: one of two values that differ in every bit |
//! | 64..128, 128..192 | two cells: magic, owner, size, incarnation, failed saves, head, tail, xxh3 of these |
//! | 4096.. | the ring. A position counts its bytes from the last start on |
//!
//! An entry is one record: position, segment, offset, length and xxh3 of all that and the bytes; then the record, up to
//! the word in which its padding begins.

mod behind;
mod memory;

pub use behind::{Journaled, Taken};
pub use memory::TornMemory;

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use assize_wire::LogId;
use assize_wire::canary::{self, Canary};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};
use zerocopy::IntoBytes;

use crate::block::{Block, BlockBuffer};
use crate::limits::{BLOCK_BYTES, RECORD_HEADER_BYTES};
use crate::operation::SegmentId;
use crate::superblock::Superblock;

/// The smallest journal.
pub const JOURNAL_BYTES_MIN: u64 = 1 << 20;

/// Memory that keeps what was stored before a fence.
pub trait Persistent {
    /// Its size, a multiple of 8.
    fn bytes(&self) -> u64;

    /// Stores whole words at an aligned place.
    fn store(&mut self, at: u64, words: &[u8]);

    /// Returns when all stores before it are durable.
    fn fence(&mut self);
}

/// Whose journal it is, and of which start (J8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// Names the data directory and the log.
    pub owner: u64,
    /// The start that emptied it.
    pub incarnation: u64,
    /// From [`counted_saves`], or 0 where the device does not count. Release 0.2.0 stored the bare count.
    pub failed_saves: u64,
}

/// How often a device has failed to save its caches. It changes with the `modules`, whose names these are, too.
#[must_use]
pub fn counted_saves(count: u32, modules: &[u8]) -> u64 {
    COUNTED | xxh3_64(modules) >> 34 << 32 | u64::from(count)
}

/// Names the journal of one log of one data directory. Each `format` gives another name.
#[must_use]
pub fn owner_of(superblock: &Superblock, log: LogId) -> u64 {
    xxh3_64(
        [superblock.cluster.0.to_le(), superblock.record_key.to_le(), u128::from(log.0).to_le()].as_bytes(),
    )
}

/// A journal that takes appends.
#[derive(Clone, Debug)]
pub struct Journal<M> {
    memory: M,
    /// The selected cell, and its number.
    cell: Cell,
    selected: usize,
}

impl<M: Persistent> Journal<M> {
    /// Makes an empty journal of memory that nothing refers to yet.
    pub fn create(memory: M, stamp: Stamp) -> Journal<M> {
        Journal::begin(memory, 1, stamp)
    }

    /// Empties a journal whose entries the disk has. A crash leaves it as it was, or empty.
    pub fn empty(memory: M, found: &Contents, stamp: Stamp) -> Journal<M> {
        Journal::begin(memory, found.selected, stamp)
    }

    fn begin(memory: M, selected: usize, stamp: Stamp) -> Journal<M> {
        let cell = Cell { stamp, bytes: memory.bytes(), head: 0, tail: 0 };
        let mut journal: Journal<M> = Journal { memory, cell, selected };
        journal.commit(cell);
        journal
    }

    /// Makes records durable that follow each other from `offset` on: all or none. Returns the position behind them, or
    /// nothing if they do not fit.
    pub fn append(
        &mut self,
        segment: SegmentId,
        mut offset: u64,
        records: &[Arc<BlockBuffer>],
    ) -> Option<u64> {
        let Cell { stamp, head, mut tail, .. } = self.cell;
        let bytes: usize = records.iter().map(|record| ENTRY_HEAD_BYTES + unpadded(record).len()).sum();
        if tail - head + bytes as u64 > self.cell.ring_bytes() {
            return None;
        }
        for record in records {
            let body: &[u8] = unpadded(record);
            let fields: [u64; 4] = [tail, segment.0, offset, body.len() as u64].map(u64::to_le);
            let checksum: u64 = entry_checksum(stamp, fields.as_bytes(), body);
            for part in [fields.as_bytes(), &checksum.to_le_bytes(), body] {
                for (at, piece) in self.cell.pieces(tail, part.len()) {
                    self.memory.store(at, &part[piece]);
                }
                tail += part.len() as u64;
            }
            offset += record.as_blocks_bytes().len() as u64;
        }
        self.commit(Cell { tail, ..self.cell });
        Some(tail)
    }

    /// Gives up the entries below a position that [`Journal::append`] returned.
    pub fn release(&mut self, head: u64) {
        assert!((self.cell.head..=self.cell.tail).contains(&head), "{head} is outside of {:?}", self.cell);
        self.commit(Cell { head, ..self.cell });
    }

    /// Records that it is empty and takes no append any more, so a device that loses its caches loses nothing (J8).
    pub fn close(mut self) -> M {
        assert_eq!(self.cell.head, self.cell.tail, "a journal with entries is closed");
        self.commit(Cell { stamp: Stamp { failed_saves: CLOSED, ..self.cell.stamp }, ..self.cell });
        self.memory
    }

    /// Its memory.
    pub fn memory(&self) -> &M {
        &self.memory
    }

    /// J2.
    fn commit(&mut self, cell: Cell) {
        (self.cell, self.selected) = (cell, 1 - self.selected);
        self.memory.store(CELLS_AT[self.selected], cell.encode().as_bytes());
        if !canary::armed(Canary::SelectedBeforeFence) {
            self.memory.fence();
        }
        self.memory.store(0, &SELECTORS[self.selected].to_le_bytes());
        if !canary::armed(Canary::DurableBeforeFence) {
            self.memory.fence();
        }
    }
}

/// What a journal holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    /// Whose it is.
    pub stamp: Stamp,
    /// Its records, in the order of their log.
    pub records: Vec<Record>,
    /// Whether anything was appended since it was stamped.
    was_used: bool,
    selected: usize,
}

/// A record that the disk may lack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its segment.
    pub segment: SegmentId,
    /// Its place there.
    pub offset: u64,
    /// Its bytes, without the zeros that fill its last block.
    pub bytes: Vec<u8>,
}

impl Record {
    /// As the disk gets it.
    #[must_use]
    pub fn blocks(&self) -> Vec<Block> {
        let mut blocks: Vec<Block> = vec![Block::ZERO; self.bytes.len().div_ceil(BLOCK_BYTES)];
        blocks.as_mut_slice().as_mut_bytes()[..self.bytes.len()].copy_from_slice(&self.bytes);
        blocks
    }
}

impl Contents {
    /// Reads a journal of so many `bytes`. `read` fills a buffer from a place, and says whether it could.
    ///
    /// # Errors
    /// Something between head and tail is damaged or unreadable.
    pub fn read(bytes: u64, mut read: impl FnMut(u64, &mut [u8]) -> bool) -> Result<Contents, JournalFault> {
        let mut header: [u64; 24] = [0; 24];
        if bytes <= RING_AT || !read(0, header.as_mut_bytes()) {
            return Err(JournalFault::Header);
        }
        let selected = SELECTORS.iter().position(|selector| selector.to_le() == header[0]);
        let selected: usize = selected.ok_or(JournalFault::Header)?;
        let cell = header[CELLS_AT[selected] as usize / 8..].first_chunk().and_then(Cell::decode);
        let cell: Cell = cell.filter(|cell| cell.bytes == bytes).ok_or(JournalFault::Header)?;
        let mut live: Vec<u8> = vec![0; (cell.tail - cell.head) as usize];
        if !cell.pieces(cell.head, live.len()).all(|(at, piece)| read(at, &mut live[piece])) {
            return Err(JournalFault::Entry { position: cell.head });
        }
        let (mut records, mut rest): (Vec<Record>, &[u8]) = (Vec::new(), &live);
        while !rest.is_empty() {
            let position: u64 = cell.tail - rest.len() as u64;
            records
                .push(take_entry(cell.stamp, position, &mut rest).ok_or(JournalFault::Entry { position })?);
        }
        Ok(Contents { stamp: cell.stamp, records, was_used: cell.tail > 0, selected })
    }

    /// J8. `expected` has the superblock's incarnation and the device's count of today.
    ///
    /// # Errors
    /// It is not the journal that the superblock relies on.
    pub fn check(&self, expected: Stamp) -> Result<(), JournalFault> {
        let Stamp { owner, incarnation, failed_saves } = self.stamp;
        let may_have_failed: bool = match failed_saves {
            CLOSED => false,
            COUNTED.. => failed_saves != expected.failed_saves,
            count => count < u64::from(expected.failed_saves as u32),
        };
        if owner != expected.owner {
            Err(JournalFault::Foreign)
        } else if incarnation < expected.incarnation {
            Err(JournalFault::Older)
        } else if may_have_failed {
            Err(JournalFault::FailedSave)
        } else if incarnation > expected.incarnation && self.was_used {
            // A start that crashed between its stamp and its superblock has appended nothing.
            Err(JournalFault::Newer)
        } else {
            Ok(())
        }
    }

    /// Puts its records into blocks that were read from a segment at `offset`, after the journal was (J10).
    pub fn lay_over(&self, segment: SegmentId, offset: u64, into: &mut [Block]) {
        let first: u64 = offset / BLOCK_BYTES as u64;
        for record in self.records.iter().filter(|record| record.segment == segment) {
            for (number, bytes) in
                (record.offset / BLOCK_BYTES as u64..).zip(record.bytes.chunks(BLOCK_BYTES))
            {
                if let Some(block) = number.checked_sub(first).and_then(|at| into.get_mut(at as usize)) {
                    *block = Block::ZERO;
                    block.0[..bytes.len()].copy_from_slice(bytes);
                }
            }
        }
    }
}

/// Why a journal counts as a lost disk (J8).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JournalFault {
    /// There is none.
    #[error("is missing")]
    Missing,
    /// The selector or its cell is damaged, or the file has another size.
    #[error("has a damaged header")]
    Header,
    /// An entry is damaged.
    #[error("has a damaged entry at position {position}")]
    Entry {
        /// Where it begins.
        position: u64,
    },
    /// It belongs to another data directory, or to another log.
    #[error("belongs to another data directory")]
    Foreign,
    /// It is of an earlier start.
    #[error("is older than the data directory")]
    Older,
    /// A later start has used it.
    #[error("was used with a newer copy of the data directory")]
    Newer,
    /// The device has failed to save its caches since.
    #[error("is stored on a device that failed to save its caches, or no longer tells whether it did")]
    FailedSave,
}

#[derive(Clone, Copy, Debug)]
struct Cell {
    stamp: Stamp,
    bytes: u64,
    head: u64,
    tail: u64,
}

impl Cell {
    fn encode(self) -> [u64; 8] {
        let Cell { stamp: Stamp { owner, incarnation, failed_saves }, bytes, head, tail } = self;
        let mut words: [u64; 8] =
            [MAGIC, owner, bytes, incarnation, failed_saves, head, tail, 0].map(u64::to_le);
        words[7] = xxh3_64(words[..7].as_bytes()).to_le();
        words
    }

    fn decode(words: &[u64; 8]) -> Option<Cell> {
        let [_, owner, bytes, incarnation, failed_saves, head, tail, _] = words.map(u64::from_le);
        let cell = Cell { stamp: Stamp { owner, incarnation, failed_saves }, bytes, head, tail };
        let fits: bool = bytes > RING_AT && tail.checked_sub(head)? <= cell.ring_bytes();
        (fits && cell.encode() == *words).then_some(cell)
    }

    fn ring_bytes(self) -> u64 {
        self.bytes - RING_AT
    }

    /// Where the bytes from a position on lie: in two pieces if they pass the ring's end.
    fn pieces(self, position: u64, bytes: usize) -> impl Iterator<Item = (u64, core::ops::Range<usize>)> {
        let at: u64 = position % self.ring_bytes();
        let first: usize = bytes.min((self.ring_bytes() - at) as usize);
        [(RING_AT + at, 0..first), (RING_AT, first..bytes)].into_iter().filter(|(_, piece)| !piece.is_empty())
    }
}

fn take_entry(stamp: Stamp, position: u64, rest: &mut &[u8]) -> Option<Record> {
    let head: &[u8] = rest.split_off(..ENTRY_HEAD_BYTES)?;
    let [found, segment, offset, bytes, checksum] =
        core::array::from_fn(|at| u64::from_le_bytes(head.as_chunks::<8>().0[at]));
    let body: &[u8] = rest.split_off(..usize::try_from(bytes).ok()?)?;
    let is_whole: bool = found == position && checksum == entry_checksum(stamp, &head[..32], body);
    is_whole.then(|| Record { segment: SegmentId(segment), offset, bytes: body.to_vec() })
}

fn entry_checksum(stamp: Stamp, fields: &[u8], body: &[u8]) -> u64 {
    xxh3_64_with_seed(body, xxh3_64_with_seed(fields, stamp.owner ^ stamp.incarnation))
}

fn unpadded(record: &BlockBuffer) -> &[u8] {
    &record.as_blocks_bytes()[..(RECORD_HEADER_BYTES + record.payload_len()).next_multiple_of(8)]
}

/// With the layout's version.
const MAGIC: u64 = u64::from_le_bytes(*b"ASZJRNL1");
/// Neither is what erased or zeroed memory holds.
const SELECTORS: [u64; 2] = [0x9c5a_36e1_4bd2_87f0, !0x9c5a_36e1_4bd2_87f0];
const CELLS_AT: [u64; 2] = [64, 128];
/// Marks in the word of failed saves.
const COUNTED: u64 = 1 << 62;
const CLOSED: u64 = u64::MAX;
const RING_AT: u64 = 4096;
const ENTRY_HEAD_BYTES: usize = 40;
