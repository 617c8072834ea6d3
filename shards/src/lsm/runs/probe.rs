//! For fuzzing: reads a stored run without a shard and without a disk.

use alloc::vec::Vec;
use core::convert::Infallible;
use core::ops::Range;

use assize_wire::checkpoint::ListedRun;

use super::row::{Row, check_of_page};
use super::run::Run;
use crate::lsm::disk::{BLOCK_BYTES, HEADER_BYTES, Place};
use crate::pieces::PIECE_BYTES;

/// What was read.
#[derive(Debug)]
pub struct ProbedRun {
    /// The run's entry in the list, written again.
    pub listed: ListedRun,
    /// Its summary, written again.
    pub summary: Vec<u8>,
    /// The rows of the page, written again. None if the search read no page, or refused it.
    pub rows: Option<Vec<u8>>,
}

/// Takes up a summary and searches for a hash. Every page of the run is `page`, with the right check.
#[must_use]
pub fn probe_run(page_records: u8, summary: &[u8], page: &[u8], hash: u64) -> Option<ProbedRun> {
    let mut pieces: core::slice::Chunks<'_, u8> = summary.chunks(PIECE_BYTES);
    let records: u32 = u32::from(page_records) + pieces.len().max(1) as u32;
    let listed = ListedRun { id: 1, page_records: page_records.into(), records };
    let places = (0..records).map(|_| Place { log: 0, offset: 0, bytes: 0 }).collect();
    let read = |_| Ok::<Vec<u8>, Infallible>(pieces.next().unwrap_or_default().to_vec());
    let mut run: Run = Run::restore(listed, places, read).ok()?.ok()??;
    let summary: Vec<u8> = (0..run.pieces()).flat_map(|number| run.piece(number)).collect();

    let mut block: Vec<u8> = [&[0; HEADER_BYTES], page].concat();
    block.resize(BLOCK_BYTES, 0);
    run.page_list.checks.fill(check_of_page(&block[HEADER_BYTES..]));
    let mut pages: Range<usize> = run.page_list.pages_of(&(hash..=hash));
    let last: Option<usize> = pages.next_back().filter(|_| run.matches(hash));
    let whole: Option<usize> =
        last.filter(|at| run.page_list.check(*at, run.place_of(&(*at..at + 1)), &block).is_ok());
    let rows: Option<Vec<u8>> = whole.map(|_| {
        let mut rows: Vec<u8> = Vec::new();
        Row::all_of_block(&block).for_each(|row| Row::encode(&row.name(), row.state(), &mut rows));
        rows
    });
    Some(ProbedRun { listed: run.listed(), summary, rows })
}
