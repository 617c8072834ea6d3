//! One shard's entries of the index, in pages that clones of the index share until one of them changes a page.

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wire::{LogId, Slot, StreamTime};

use crate::header::RecordLocation;
use crate::limits::BLOCK_BYTES;
use crate::operation::SegmentId;

/// Ascending by first slot, each first slot once. No page is empty.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunks {
    pages: Vec<Arc<Vec<Chunk>>>,
}

/// One record of outcomes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Chunk {
    pub(super) first: Slot,
    pub(super) last: Slot,
    pub(super) time: StreamTime,
    segment: SegmentId,
    offset_blocks: u32,
    blocks: u16,
    log: LogId,
}

impl Chunks {
    /// Those that begin at or above a slot.
    pub(super) fn from(&self, slot: Slot) -> impl DoubleEndedIterator<Item = &Chunk> {
        let (page, at): (usize, usize) = self.position(slot);
        let pages = self.pages[page..].iter().enumerate();
        pages.flat_map(move |(number, chunks)| &chunks[if number == 0 { at } else { 0 }..])
    }

    /// Those that begin below a slot, the last one first.
    pub(super) fn below(&self, slot: Slot) -> impl Iterator<Item = &Chunk> {
        let (page, at): (usize, usize) = self.position(slot);
        let of_page: &[Chunk] = self.pages.get(page).map_or(&[], |chunks| &chunks[..at]);
        self.pages[..page].iter().flat_map(|chunks| chunks.iter()).chain(of_page).rev()
    }

    /// None that is here has the same first slot.
    pub(super) fn insert(&mut self, chunk: Chunk) {
        let (page, at): (usize, usize) = self.position(chunk.first);
        if let Some(chunks) = self.pages.get_mut(page).map(Arc::make_mut) {
            chunks.insert(at, chunk);
            if chunks.len() > PAGE_CHUNKS {
                let upper: Vec<Chunk> = chunks.split_off(PAGE_CHUNKS / 2);
                self.pages.insert(page + 1, Arc::new(upper));
            }
        } else if let Some(last) = self.pages.last_mut().filter(|last| last.len() < PAGE_CHUNKS) {
            let chunks: &mut Vec<Chunk> = Arc::make_mut(last);
            // A copied page would double its size, and keep that for a day.
            chunks.reserve_exact(PAGE_CHUNKS - chunks.len());
            chunks.push(chunk);
        } else {
            self.pages.push(Arc::new(Vec::from([chunk])));
        }
    }

    /// Removes those that `goes` from one page: that of the first chunk at or above a slot. Returns where the next page
    /// begins.
    pub(super) fn sweep_page(&mut self, slot: Slot, goes: impl Fn(&Chunk) -> bool) -> Option<Slot> {
        let page: usize = self.position(slot).0;
        let next: Option<Slot> = self.pages.get(page + 1).map(|chunks| chunks[0].first);
        let chunks: &mut Arc<Vec<Chunk>> = self.pages.get_mut(page)?;
        if chunks.iter().all(&goes) {
            self.pages.remove(page);
        } else if chunks.iter().any(&goes) {
            Arc::make_mut(chunks).retain(|chunk| !goes(chunk));
        }
        next
    }

    /// Removes those that `goes`. All of them begin within these slots.
    pub(super) fn remove(&mut self, first: Slot, last: Slot, goes: impl Fn(&Chunk) -> bool) {
        let mut next: Option<Slot> = Some(first);
        while let Some(slot) = next.filter(|slot| *slot <= last) {
            next = self.sweep_page(slot, &goes);
        }
    }

    /// The page and the place in it of the first chunk that begins at or above a slot.
    fn position(&self, slot: Slot) -> (usize, usize) {
        let is_below = |chunks: &Arc<Vec<Chunk>>| chunks[chunks.len() - 1].first < slot;
        if self.pages.last().is_none_or(is_below) {
            return (self.pages.len(), 0);
        }
        let page: usize = self.pages.partition_point(is_below);
        (page, self.pages[page].partition_point(|chunk| chunk.first < slot))
    }

    /// Pages that `other` does not share.
    #[cfg(test)]
    pub(super) fn pages_apart(&self, other: &Chunks) -> usize {
        self.pages.iter().filter(|page| !other.pages.iter().any(|same| Arc::ptr_eq(page, same))).count()
    }
}

impl Chunk {
    pub(super) fn new(first: Slot, last: Slot, time: StreamTime, location: RecordLocation) -> Chunk {
        let RecordLocation { log, segment, offset, bytes } = location;
        let (offset_blocks, blocks) =
            ((offset / BLOCK_BYTES as u64) as u32, (bytes / BLOCK_BYTES as u32) as u16);
        let chunk = Chunk { first, last, time, segment, offset_blocks, blocks, log };
        assert_eq!(chunk.location(), location, "a record is whole blocks");
        chunk
    }

    pub(super) fn location(&self) -> RecordLocation {
        let offset: u64 = u64::from(self.offset_blocks) * BLOCK_BYTES as u64;
        let bytes: u32 = u32::from(self.blocks) * BLOCK_BYTES as u32;
        RecordLocation { log: self.log, segment: self.segment, offset, bytes }
    }
}

/// Chunks in a page at most.
const PAGE_CHUNKS: usize = 256;

const _: () = assert!(size_of::<Chunk>() == 40, "a shard stores millions of chunks a day");
