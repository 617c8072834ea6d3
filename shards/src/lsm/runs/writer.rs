//! A run on its way to the disk: rows into pages, pages into records, and then the summary.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_wire::EngineVersion;

use super::filter::Filter;
use super::page_tags::TagBits;
use super::prints::Prints;
use super::row::{PAGE_BYTES, Row, check_of_page};
use super::run::Run;
use super::shape::Shape;
use super::version9;
use crate::grain::Grain;
use crate::lsm::disk::{BLOCK_BYTES, Disk, Place, Ticket};
use crate::pieces;

/// Writes one run.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) run: Run,
    of_merge: bool,
    is_history: bool,
    page_rows: u32,
    /// Of the last row.
    last_hash: u64,
    /// The record that is filled. Its last page begins at `page`, and has so many rows.
    record: Vec<u8>,
    page: usize,
    rows: u32,
    /// Records that are given out and not in `run` yet.
    under_way: VecDeque<Ticket>,
    is_closed: bool,
}

/// What a step of a writer came to.
pub(super) enum Finishing<Written = Box<Run>> {
    Waits,
    Moved,
    Done(Written),
}

/// Begins the runs of one shard.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewRuns {
    pub(crate) grain: Grain,
    /// The next run gets the id above this one.
    pub(crate) last_id: u64,
    /// A program of this version must be able to read them (G45).
    pub(crate) engine: EngineVersion,
}

impl NewRuns {
    /// A run of changes, whose filter is made for so many rows.
    pub(super) fn begin(&mut self, rows: u64, of_merge: bool) -> Writer {
        let form = match (self.engine.tags_pages(), self.engine.lists_pages_once()) {
            (false, _) => Shape::PLAIN,
            (true, false) => Shape::CHANGES_OF_VERSION_9,
            (true, true) => Shape::CHANGES,
        };
        let mut writer = self.begin_empty(form, of_merge);
        writer.run.filter = Filter::for_rows(rows);
        if writer.run.shape.is_tagged() {
            writer.run.tag_bits = TagBits::zeroed();
        }
        writer
    }

    /// A run of history, of so many rows.
    pub(super) fn begin_history(&mut self, rows: u64, of_merge: bool) -> Writer {
        assert!(rows > 0, "G24: a run of history has rows");
        let form = if self.engine.lists_pages_once() { Shape::HISTORY } else { Shape::PLAIN };
        let mut writer = self.begin_empty(form, of_merge);
        writer.is_history = true;
        writer.run.prints = Prints::for_rows(rows as usize);
        writer
    }

    fn begin_empty(&mut self, form: u32, of_merge: bool) -> Writer {
        self.last_id += 1;
        let pages_max = if self.engine.tags_pages() { u32::MAX } else { Grain::SMALL_RECORD_PAGES };
        let shape = Shape { record_pages: self.grain.record_pages.min(pages_max), form, ..Shape::default() };
        Writer {
            run: Run { id: self.last_id, shape, ..Run::default() },
            of_merge,
            is_history: false,
            page_rows: self.grain.page_rows,
            last_hash: 0,
            record: Vec::new(),
            page: 0,
            rows: 0,
            under_way: VecDeque::new(),
            is_closed: false,
        }
    }
}

impl Writer {
    /// Whether more may be given to it now. What waits for the disk is bounded so.
    pub(super) fn has_room(&mut self, disk: &mut Disk) -> bool {
        while let Some(place) = self.under_way.front().and_then(|ticket| disk.take_written(*ticket)) {
            self.under_way.pop_front();
            self.run.records.push(place);
        }
        self.under_way.len() < 3 * self.flushed_together()
    }

    /// Records of one flush.
    fn flushed_together(&self) -> usize {
        (FLUSHED_PAGES / self.run.shape.record_pages.max(Grain::SMALL_RECORD_PAGES)) as usize
    }

    /// Where its first record lies, once that is known here.
    pub(super) fn first_place(&self) -> Option<Place> {
        self.run.records.first().copied()
    }

    /// The next row, whose hash is not below any before it.
    pub(super) fn push(&mut self, hash: u64, row: Row<'_>, disk: &mut Disk) {
        assert!(hash >= self.last_hash && !self.is_closed, "a row of run {} is late", self.run.id);
        self.last_hash = hash;
        if self.rows > 0
            && (self.rows == self.page_rows || self.record.len() + row.0.len() > self.page + PAGE_BYTES)
        {
            self.end_page();
        }
        if self.rows == 0 {
            self.begin_page_of_rows(hash, disk);
        }
        self.record.extend_from_slice(row.0);
        self.rows += 1;
        if self.is_history {
            self.run.prints.push(hash);
        } else {
            self.run.filter.add(hash);
            if let Some(bits) = self.run.page_list.tags.last_mut() {
                *bits |= self.run.tag_bits.assign(&row.name());
            }
        }
        self.run.shape.rows += 1;
        self.run.shape.row_bytes += row.0.len() as u64;
        self.run.shape.tags.add(&row.name());
    }

    /// One step behind the last row.
    pub(super) fn finish(&mut self, disk: &mut Disk) -> Finishing {
        if !self.has_room(disk) {
            return Finishing::Waits;
        }
        if !core::mem::replace(&mut self.is_closed, true) {
            self.close();
        }
        let unwritten = self.run.shape.extra_pages() - self.run.extra_pages.firsts.len();
        for _ in 0..unwritten.min(STEP_PAGES) {
            self.begin_page(disk);
            let Run { shape, page_list, extra_pages, .. } = &mut self.run;
            version9::push_extra_page(shape, page_list, extra_pages, &mut self.record);
        }
        if unwritten > STEP_PAGES {
            return Finishing::Moved;
        }
        if !self.record.is_empty() {
            self.give_record(disk);
        }
        let given = self.run.piece_checks.len();
        let all = self.run.pieces();
        if given < all {
            let piece: Vec<u8> = self.run.piece(given);
            self.run.piece_checks.push(pieces::check_of(&piece));
            self.give(piece, given + 1 == all, disk);
            return Finishing::Moved;
        }
        if self.under_way.is_empty() {
            Finishing::Done(Box::new(core::mem::take(&mut self.run)))
        } else {
            Finishing::Waits
        }
    }

    /// The run is not wanted any more.
    pub(super) fn give_up(&self, disk: &mut Disk) {
        disk.writes[usize::from(self.of_merge)].retain(|record| record.run != self.run.id);
        self.under_way.iter().for_each(|ticket| disk.forget(*ticket));
    }

    fn close(&mut self) {
        if self.rows > 0 {
            self.end_page();
        }
        if self.is_history {
            self.run.prints.finish();
        }
        self.run.filter.finish();
        self.run.shape.filter_lines = self.run.filter.lines.len() as u64;
        self.run.page_list.shrink_to_fit();
    }

    fn begin_page(&mut self, disk: &mut Disk) {
        let together = self.run.shape.record_pages as usize;
        if self.record.len().div_ceil(BLOCK_BYTES) == together {
            self.give_record(disk);
        }
        self.record.reserve_exact(together * BLOCK_BYTES - self.record.len());
        self.page = self.record.len().next_multiple_of(BLOCK_BYTES);
        self.record.resize(self.page, 0);
    }

    fn begin_page_of_rows(&mut self, hash: u64, disk: &mut Disk) {
        self.begin_page(disk);
        self.record.extend([0; 2]);
        let Run { shape, page_list, .. } = &mut self.run;
        page_list.firsts.push(hash);
        page_list.tags.extend(shape.is_tagged().then_some(0));
    }

    fn end_page(&mut self) {
        let length = (self.record.len() - self.page - 2) as u16;
        self.record[self.page..][..2].copy_from_slice(&length.to_le_bytes());
        assert!(
            self.record.len() <= self.page + PAGE_BYTES,
            "a row of run {} outgrows its page",
            self.run.id
        );
        self.record.resize(self.page + PAGE_BYTES, 0);
        self.run.page_list.checks.push(check_of_page(&self.record[self.page..]));
        self.run.shape.pages += 1;
        self.rows = 0;
    }

    fn give_record(&mut self, disk: &mut Disk) {
        let record: Vec<u8> = core::mem::take(&mut self.record);
        self.give(record, false, disk);
    }

    fn give(&mut self, payload: Vec<u8>, is_last: bool, disk: &mut Disk) {
        let number: usize = self.run.records.len() + self.under_way.len();
        let flush: bool = is_last || (number + 1).is_multiple_of(self.flushed_together());
        self.under_way.push_back(disk.write(self.of_merge, self.run.id, number as u64, flush, payload));
    }
}

/// Pages of one flush, where the records are full.
const FLUSHED_PAGES: u32 = 256;

/// Extra pages that one step writes.
const STEP_PAGES: usize = 16;
