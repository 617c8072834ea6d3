//! For fuzzing: reads a stored table of cold keys without a Warden.

use alloc::vec::Vec;
use core::ops::Range;

use super::table::Table;
use crate::pieces::PIECE_BYTES;

/// What was read.
#[derive(Debug)]
pub struct ProbedTable {
    /// Its pieces, written again.
    pub bytes: Vec<u8>,
    /// The numbers of its keys.
    pub numbers: Range<u64>,
    /// The numbers that the Warden would read from the disk.
    pub wanted: Vec<Range<u64>>,
}

/// Takes up a table, looks a hash up, and asks for the first key that is live at `time`.
#[must_use]
pub fn probe_table(bytes: &[u8], hash: u64, time: u64) -> Option<ProbedTable> {
    let (mut table, pieces): (Table, usize) = (Table::default(), bytes.len().div_ceil(PIECE_BYTES));
    if pieces == 0 || !bytes.chunks(PIECE_BYTES).all(|piece| table.restore(piece, pieces)) {
        return None;
    }
    let mut wanted: Vec<Range<u64>> = Vec::new();
    table.find(hash, |numbers| wanted.push(numbers));
    wanted.extend(table.first_live(|at| at.0 < time).map(|(numbers, _)| numbers));
    let bytes: Vec<u8> = (0..table.pieces()).flat_map(|number| table.piece(number)).collect();
    Some(ProbedTable { bytes, numbers: table.shape.first..table.shape.next, wanted })
}

#[cfg(test)]
mod tests {
    use assize_wire::StreamTime;
    use assize_wire::routing::hash_of_body;

    use super::*;

    /// A start silently reads the keys instead of a table that it refuses, so no other test would fail.
    #[test]
    fn g6_a_table_is_taken_up_as_it_was_written() {
        let hash = |number: u64| hash_of_body(&number.to_le_bytes(), 1);
        for (size, keys, group_keys) in [(1, 1, 1), (50, 21, 4), (20_000, 20_000, 1024), (20_000, 9000, 1)] {
            let mut table = Table::new(size, group_keys);
            table.shape.first = 7;
            assert!(table.clear(size));
            (7..7 + keys).for_each(|number| table.insert(hash(number), number, StreamTime(number)));
            let bytes: Vec<u8> = (0..table.pieces()).flat_map(|number| table.piece(number)).collect();
            let read = probe_table(&bytes, hash(6 + keys), u64::MAX).expect("it is whole");
            assert!(read.wanted.iter().any(|numbers| numbers.contains(&(6 + keys))));
        }
    }
}
