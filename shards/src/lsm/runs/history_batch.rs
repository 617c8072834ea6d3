//! New rows of history that are to become one run (G24). They lie in the order in which they came, and a list for each
//! section says where. No entity has two of them.

use alloc::vec::Vec;
use core::ops::Range;

use super::prints::{Print, SECTIONS};
use super::row::{Order, Row, Tags};
use crate::Name;
use crate::prefetch::{fetch_all, prefetch, prefetch_header, prefetch_spare};
use crate::state::State;

#[derive(Debug, Default)]
pub(super) struct HistoryBatch {
    /// No row crosses the end of one. Those behind the first `chunks_used` are empty.
    chunks: Vec<Vec<u8>>,
    chunks_used: usize,
    /// By section. There are none until it has had a row.
    sections: Vec<Vec<Entry>>,
    /// The newest rows, with their sections. They join the lists together, so that the misses of the cache overlap.
    unlisted: Vec<(usize, Entry)>,
    pub(super) rows: u64,
    pub(super) bytes: u64,
    pub(super) tags: Tags,
}

/// The bits of a row's fingerprint, and below them its place in the chunks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry(u64);

impl Entry {
    fn bits(self) -> u32 {
        (self.0 >> 32) as u32
    }

    fn place(self) -> usize {
        self.0 as u32 as usize
    }
}

impl HistoryBatch {
    /// An empty batch in the same memory, as far as this one has used it.
    pub(super) fn emptied(self) -> HistoryBatch {
        let HistoryBatch { mut chunks, chunks_used, mut sections, .. } = self;
        chunks.truncate(chunks_used);
        chunks.iter_mut().for_each(Vec::clear);
        sections.iter_mut().for_each(Vec::clear);
        HistoryBatch { chunks, sections, ..HistoryBatch::default() }
    }

    #[inline(always)]
    pub(super) fn push(&mut self, print: Print, name: &Name, state: State<'_>) {
        if self.chunks[..self.chunks_used]
            .last()
            .is_none_or(|chunk| chunk.len() + Row::BYTES_MAX > CHUNK_BYTES)
        {
            self.begin_chunk();
        }
        let number = self.chunks_used - 1;
        let chunk = &mut self.chunks[number];
        let from = chunk.len();
        Row::encode(name, state, chunk);
        prefetch_spare(chunk, chunk.len() - from);
        let place = u32::try_from(number * CHUNK_BYTES + from).expect("slots wait long before this (G4)");
        self.unlisted.push((print.section, Entry(u64::from(print.bits) << 32 | u64::from(place))));
        prefetch_header(&self.sections[print.section]);
        self.rows += 1;
        self.bytes += (chunk.len() - from) as u64;
        self.tags.add(name);
        if self.unlisted.len() == LISTED_TOGETHER {
            self.list();
        }
    }

    #[cold]
    fn begin_chunk(&mut self) {
        self.sections.resize(SECTIONS, Vec::new());
        if self.chunks_used == self.chunks.len() {
            self.chunks.push(Vec::with_capacity(CHUNK_BYTES));
        }
        self.chunks_used += 1;
    }

    /// The newest rows join the lists of their sections.
    #[inline(never)]
    pub(super) fn list(&mut self) {
        for (section, _) in &self.unlisted {
            self.sections[*section].spare_capacity_mut().first().into_iter().for_each(prefetch);
        }
        for (section, entry) in self.unlisted.drain(..) {
            self.sections[section].push(entry);
        }
    }

    pub(super) fn find(&self, print: Print, name: &Name) -> Option<Row<'_>> {
        let alike = self.entries(print.section).filter(|entry| entry.bits() == print.bits);
        alike.map(|entry| self.row(entry)).find(|row| row.name() == *name)
    }

    pub(super) fn bits_of(&self, section: usize) -> impl Iterator<Item = u32> {
        self.entries(section).map(Entry::bits)
    }

    /// In no order.
    pub(super) fn rows_of(&self, section: usize) -> impl Iterator<Item = Row<'_>> {
        self.entries(section).map(|entry| self.row(entry))
    }

    /// The sections from this one on that have at least so many listed rows, or all that are left.
    pub(super) fn sections_from(&self, from: usize, wanted: usize) -> Range<usize> {
        let mut rows = 0;
        let last = (from..SECTIONS).find(|section| {
            rows += self.sections[*section].len();
            rows >= wanted
        });
        from..last.map_or(SECTIONS, |last| last + 1)
    }

    /// The rows of these sections with their hashes, in order. All rows must be listed.
    pub(super) fn sorted_rows(&self, sections: Range<usize>, order: Order) -> Vec<(u64, Row<'_>)> {
        assert!(self.unlisted.is_empty(), "G24: a batch is sorted that takes more rows");
        let mut entries: Vec<Entry> = Vec::new();
        for section in &self.sections[sections] {
            let from = entries.len();
            entries.extend_from_slice(section);
            entries[from..].sort_unstable();
        }
        let average_bytes = (self.bytes / self.rows) as usize;
        let mut rows: Vec<_> = entries.iter().map(|entry| (0, Row(self.bytes_from(*entry)))).collect();
        // The rows lie all over the chunks, and each still reaches to the end of its own.
        let usual_rows = rows.iter().filter_map(|(_, row)| row.0.get(..=average_bytes));
        fetch_all(usual_rows.map(|row| row[0] ^ row[average_bytes / 2] ^ row[average_bytes]));
        for (hash, row) in &mut rows {
            *row = Row::all_in(row.0).next().expect("a row was put there");
            *hash = order.hash(&row.name());
        }
        // Only rows with equal fingerprints still move.
        Order::newest(&mut rows);
        rows
    }

    fn entries(&self, section: usize) -> impl Iterator<Item = Entry> {
        let unlisted = self.unlisted.iter().filter(move |(of, _)| *of == section).map(|(_, entry)| entry);
        self.sections[section].iter().chain(unlisted).copied()
    }

    #[inline]
    fn row(&self, entry: Entry) -> Row<'_> {
        Row::all_in(self.bytes_from(entry)).next().expect("a row was put there")
    }

    #[inline]
    fn bytes_from(&self, entry: Entry) -> &[u8] {
        &self.chunks[entry.place() / CHUNK_BYTES][entry.place() % CHUNK_BYTES..]
    }
}

const CHUNK_BYTES: usize = 256 << 10;
const LISTED_TOGETHER: usize = 64;
