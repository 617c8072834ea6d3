//! A run on its way to the disk: rows into pages, pages into records, and then the folios and the summary.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::atlas::{Atlas, Entry};
use super::filter::Filter;
use super::page_tags::TagBits;
use super::prints::Prints;
use super::row::{PAGE_BYTES, Row, check_of_page};
use super::run::{AtlasKind, Member, Run, Shape};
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
    /// Whether runs of changes tag their pages (G43). No program before version 9 reads such a run.
    pub(crate) tags_pages: bool,
}

impl NewRuns {
    /// A run of changes, whose filter is made for so many rows.
    pub(super) fn begin(&mut self, rows: u64, of_merge: bool) -> Writer {
        let mut writer = self.begin_empty(of_merge);
        writer.run.filter = Filter::for_rows(rows);
        if self.tags_pages {
            writer.run.shape.form = Shape::TAGGED;
            writer.run.tag_bits = TagBits::zeroed();
        }
        writer
    }

    /// A run of history, of so many rows.
    pub(super) fn begin_history(&mut self, rows: u64, of_merge: bool) -> Writer {
        let mut writer = self.begin_empty(of_merge);
        writer.is_history = true;
        writer.run.prints = Prints::for_rows(rows as usize);
        writer
    }

    /// Nothing waits for an atlas, so it is written as a merge is.
    pub(super) fn begin_atlas(&mut self, kind: AtlasKind, members: Vec<Member>) -> Writer {
        let mut writer = self.begin_empty(true);
        writer.run.shape.form = kind as u32;
        writer.run.shape.row_bytes = size_of_val(&members[..]) as u64;
        writer.run.members = members;
        writer
    }

    fn begin_empty(&mut self, of_merge: bool) -> Writer {
        self.last_id += 1;
        let pages_max = if self.tags_pages { u32::MAX } else { Grain::SMALL_RECORD_PAGES };
        let shape = Shape { record_pages: self.grain.record_pages.min(pages_max), ..Shape::default() };
        Writer {
            run: Run { id: self.last_id, oldest_id: self.last_id, shape, ..Run::default() },
            of_merge,
            is_history: false,
            page_rows: self.grain.page_rows,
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
            self.run.records.push(place, 1);
        }
        self.under_way.len() < 3 * self.flushed_together()
    }

    /// Records of one flush.
    fn flushed_together(&self) -> usize {
        (FLUSHED_PAGES / self.run.shape.record_pages.max(Grain::SMALL_RECORD_PAGES)) as usize
    }

    /// Where its first record lies, once that is known here.
    pub(super) fn first_place(&self) -> Option<Place> {
        self.run.records.get(0)
    }

    /// The next row, whose hash is not below any before it.
    pub(super) fn push(&mut self, hash: u64, row: Row<'_>, disk: &mut Disk) {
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

    /// The next bucket of an atlas, with so many entries on a page at most.
    pub(super) fn push_bucket(&mut self, entries: &[Entry], page_entries: usize, disk: &mut Disk) {
        let bucket = self.run.shape.rows;
        for (at, entries) in
            entries.chunks(page_entries).chain(entries.is_empty().then_some(entries)).enumerate()
        {
            self.begin_page(disk);
            self.record.extend(Atlas(&self.run).encode(self.run.shape.pages as usize, entries));
            self.run.shape.pages += 1;
            self.run.overflows.extend((at > 0).then_some(bucket));
        }
        self.run.shape.rows += 1;
    }

    /// One step behind the last row.
    pub(super) fn finish(&mut self, disk: &mut Disk) -> Finishing {
        if !self.has_room(disk) {
            return Finishing::Waits;
        }
        if !core::mem::replace(&mut self.is_closed, true) {
            self.close();
        }
        let folios = self.run.shape.folios();
        let unwritten = folios.start + self.run.guide.firsts.len()..folios.end;
        for folio in unwritten.clone().take(STEP_FOLIOS) {
            self.push_folio(folio, disk);
        }
        if unwritten.len() > STEP_FOLIOS {
            return Finishing::Moved;
        }
        if !self.record.is_empty() {
            self.give_record(disk);
        }
        let (given, all) = (self.run.piece_checks.len(), self.run.pieces());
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
        self.run.guide.first_page = self.run.shape.folios().start;
    }

    fn push_folio(&mut self, page: usize, disk: &mut Disk) {
        let folio = self.run.page_list.part(self.run.shape.pages_of_folio(page));
        self.begin_page(disk);
        self.record.extend([0; 2]);
        self.record.extend(folio.arrays().concat());
        let check = self.seal_page();
        self.run.guide.add_folio(&folio, check);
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
        let Run { id, shape, page_list, .. } = &mut self.run;
        assert!(!self.is_closed && page_list.firsts.last() <= Some(&hash), "a row of run {id} is late");
        page_list.firsts.push(hash);
        page_list.tags.extend(shape.is_tagged().then_some(0));
    }

    fn end_page(&mut self) {
        let length = (self.record.len() - self.page - 2) as u16;
        self.record[self.page..][..2].copy_from_slice(&length.to_le_bytes());
        let check = self.seal_page();
        self.run.page_list.checks.push(check);
        self.run.shape.pages += 1;
        self.rows = 0;
    }

    /// Returns its check.
    fn seal_page(&mut self) -> u32 {
        self.record.resize(self.page + PAGE_BYTES, 0);
        check_of_page(&self.record[self.page..])
    }

    fn give_record(&mut self, disk: &mut Disk) {
        let record: Vec<u8> = core::mem::take(&mut self.record);
        self.give(record, false, disk);
    }

    fn give(&mut self, payload: Vec<u8>, is_last: bool, disk: &mut Disk) {
        let number: usize = self.run.records.count() + self.under_way.len();
        let flush: bool = is_last || (number + 1).is_multiple_of(self.flushed_together());
        self.under_way.push_back(disk.write(self.of_merge, (self.run.id, number as u64), flush, payload));
    }
}

/// Pages of one flush, where the records are full.
const FLUSHED_PAGES: u32 = 256;

/// Folios that one step writes.
const STEP_FOLIOS: usize = 16;
