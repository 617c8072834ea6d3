//! Keys that have left the ring and still live (G5, G6, G8). They lie in their records on the disk, and tables find
//! them.
//!
//! Invariant: the keys `live .. first` are in tables, and in durable records.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::array;
use core::ops::Range;

use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::routing::hash_of_body;
use assize_wire::{EventKey, StreamTime};

use super::Warden;
use super::entry::Entry;
use super::records::{KeysAt, Reader, Records};
use super::table::Table;
use crate::grain::Grain;
use crate::lsm::disk::Disk;
use crate::pieces;
use crate::prefetch::{AHEAD, BURST, prefetch_stream};

/// What a Warden knows of keys outside its ring.
pub(super) struct Cold {
    seed: u64,
    grain: Grain,
    /// The oldest first. The last one may still take keys.
    pub(super) tables: VecDeque<Table>,
    /// The next one, while its memory is cleared.
    spare: Option<Table>,
    pub(super) filter: super::filter::Filter,
    pub(super) records: Records,
    /// Every live key below this number is in a durable record.
    pub(super) stored: u64,
    /// The keys of the newest durable records, without a gap.
    written: Range<u64>,
    /// Reads the group in which the live keys begin.
    oldest: Reader,
}

/// A piece of a table of the cold keys `first .. next`, to be written to the log of keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TablePiece {
    /// Number of the first key.
    pub first: u64,
    /// Number of the key after the last one.
    pub next: u64,
    /// Counts the pieces.
    pub piece: u32,
    /// How many there are.
    pub pieces: u32,
    /// Its bytes.
    pub payload: Vec<u8>,
}

/// A table of cold keys that a start has read.
pub struct StoredTable(Table);

impl StoredTable {
    /// `read` gives each of its pieces. None if they are no table: then its keys are to be read.
    pub fn read(pieces: usize, mut read: impl FnMut(usize) -> Option<Vec<u8>>) -> Option<StoredTable> {
        let mut table = Table::default();
        let is_whole: bool =
            (0..pieces).all(|number| read(number).is_some_and(|piece| table.restore(&piece, pieces)));
        is_whole.then_some(StoredTable(table))
    }
}

impl Cold {
    pub(super) fn new(seed: u64, grain: Grain) -> Cold {
        Cold {
            seed,
            grain,
            tables: VecDeque::new(),
            spare: None,
            filter: super::filter::Filter::default(),
            records: Records::default(),
            stored: 0,
            written: 0..0,
            oldest: Reader::default(),
        }
    }

    /// Unlike the ring's hash this is the same in every program, because tables are stored.
    #[inline]
    pub(super) fn hash(&self, key: EventKey) -> u64 {
        hash_of_body(&key.0.to_le_bytes(), self.seed) & self.grain.hash_mask
    }
}

impl Warden {
    /// A record of keys is durable. Records become so in the order in which they were given out.
    pub(crate) fn handle_stored(&mut self, record: KeysAt) {
        self.cold.records.insert(record.first, record);
        let Range { start, end } = self.cold.written;
        let joins: bool = (start..=end).contains(&record.first);
        self.cold.written = if joins { start..end.max(record.next) } else { record.first..record.next };
        self.note_stored();
    }

    /// Moves `stored` over the records that now join the live keys. A checkpoint leaves out what has expired by its
    /// slot, so a record may begin above `live`, which only a stripe moves.
    pub(super) fn note_stored(&mut self) {
        if self.cold.written.start <= self.cold.stored.max(self.live) {
            self.cold.stored = self.cold.stored.max(self.cold.written.end);
        }
    }

    /// How many live keys are cold.
    pub(crate) fn cold_keys(&self) -> u64 {
        self.first.saturating_sub(self.live)
    }

    /// Bytes of memory that they take.
    pub(crate) fn cold_bytes(&self) -> u64 {
        self.cold.tables.iter().chain(&self.cold.spare).map(Table::bytes).sum()
    }

    /// Panics when the promise at the head of this file is broken.
    pub(super) fn check_cold(&self) {
        let (mut tabled, mut stored) = (self.live, self.live);
        for table in self.cold.tables.iter().filter(|table| table.shape.next > self.live) {
            assert!(table.shape.first <= tabled, "cold key {tabled} is in no table (G6)");
            tabled = table.shape.next;
        }
        assert!(tabled >= self.first, "cold key {tabled} is in no table (G6)");
        while stored < self.first {
            stored = self
                .cold
                .records
                .of(stored)
                .unwrap_or_else(|| panic!("cold key {stored} is in no record (G5)"))
                .next;
        }
    }

    /// The oldest entries leave the ring, up to the number `end`; the live ones must be stored. It stops where a new
    /// table has to be cleared first.
    pub(super) fn cool(&mut self, end: u64) {
        while self.first < end.min(self.live) {
            self.prefetch_cooling();
            self.remove_oldest();
        }
        if self.first == end || !self.has_table_for(self.first, (end - self.first).max(CLEARED_TOGETHER / 8))
        {
            return;
        }
        let table: &Table = self.cold.tables.back().expect("one takes the key");
        for number in self.first..end.min(table.shape.first + table.shape.keys) {
            self.prefetch_cooling();
            self.add_cold(number, self.entry(number));
            self.remove_oldest();
        }
    }

    /// Asks for the buckets of the keys that leave the ring soon, a burst at a time.
    #[inline(always)]
    fn prefetch_cooling(&self) {
        prefetch_stream(&self.ring, self.position(self.first) as usize + AHEAD);
        let from = self.first + AHEAD as u64;
        let end = from + BURST as u64;
        if !from.is_multiple_of(BURST as u64) || end > self.next {
            return;
        }
        let keys: [EventKey; BURST] = array::from_fn(|at| self.key_at(self.position(from + at as u64)));
        for hash in keys.map(|key| self.hash(key)) {
            self.index.prefetch(hash);
        }
        if let Some(table) = self.cold.tables.back().filter(|_| end > self.live) {
            for hash in keys.map(|key| self.cold.hash(key)) {
                table.prefetch(hash);
            }
        }
    }

    #[inline]
    fn add_cold(&mut self, number: u64, entry: Entry) {
        let hash: u64 = self.cold.hash(entry.key());
        self.cold.tables.back_mut().expect("one takes the key").insert(hash, number, entry.time());
    }

    /// Whether a table takes this key. While the last eighth of one fills, the next one is cleared: as much of it as
    /// these `keys` must pay for.
    fn has_table_for(&mut self, number: u64, keys: u64) -> bool {
        let open: Option<&Table> = self.cold.tables.back().filter(|table| table.takes(number));
        if open.is_some_and(|table| number - table.shape.first < table.shape.keys / 8 * 7) {
            return true;
        }
        // A look-up may ask every table, and the oldest and the newest are partly empty. So there are about a dozen.
        let (is_open, ring) = (open.is_some(), self.hot_keys());
        let size: u64 = (2 * ring)
            .max(number.saturating_sub(self.live) / 2)
            .min(self.capacity / 12)
            .clamp(1, TABLE_KEYS_MAX);
        let group_keys: u32 = self.cold.grain.group_keys;
        let is_clear: bool =
            self.cold.spare.get_or_insert_with(|| Table::new(size, group_keys)).clear(8 * keys);
        if let Some(mut table) = self.cold.spare.take_if(|_| is_clear && !is_open) {
            (table.shape.first, table.shape.next) = (number, number);
            self.cold.tables.push_back(table);
        }
        is_open || is_clear
    }

    /// Moves `live` as far as cold keys have expired at `now` (G8). False while it waits for the record that has the
    /// oldest live key.
    pub(crate) fn expire_cold(&mut self, now: StreamTime, disk: &mut Disk) -> bool {
        let (ttl_ns, newest) = (self.ttl_at(now), self.first);
        let is_expired = |time: StreamTime| now.0 - time.0 >= ttl_ns;
        let Cold { tables, records, oldest, .. } = &mut self.cold;
        while self.live < newest {
            let live: u64 = self.live;
            let table = tables.iter().find(|table| table.shape.next > live).expect("cold keys are in tables");
            let Some((group, has_expired)) = table.first_live(is_expired) else {
                self.live = table.shape.next;
                continue;
            };
            self.live = live.max(group.start);
            // A group that ends below `live` was passed under a shorter TTL (V12).
            if !has_expired || group.end <= live || canary::armed(Canary::ColdExpiresByGroup) {
                break;
            }
            let Some(keys) = oldest.keys(self.live, newest, records, disk) else { return false };
            let (keys, _) = keys.as_chunks::<SAVED_KEY_BYTES>();
            let expired: usize = keys.partition_point(|key| is_expired(Entry::from_bytes(key).time()));
            self.live += expired as u64;
            if expired < keys.len() {
                break;
            }
        }
        if self.live >= newest {
            oldest.close(disk);
        }
        // The last one stays while it takes keys: clearing a new one costs more.
        let live: u64 = self.live;
        while tables.pop_front_if(|table| table.shape.next <= live && !table.takes(live)).is_some() {}
        true
    }

    /// Whether a full table is not written yet. They are written in order.
    pub(crate) fn has_table_piece(&self) -> bool {
        self.cold.tables.iter().rev().nth(1).is_some_and(Table::is_unwritten)
    }

    /// The next piece of a table that is full. A start that finds all of them need not read the keys.
    pub(crate) fn poll_table_piece(&mut self) -> Option<TablePiece> {
        let full: usize = self.cold.tables.len().saturating_sub(1);
        let mut tables = self.cold.tables.iter_mut().take(full);
        let table: &mut Table = tables.find(|table| table.is_unwritten())?;
        let (piece, pieces) = (table.piece_checks.len(), table.pieces() as u32);
        let payload: Vec<u8> = table.piece(piece);
        table.piece_checks.push(pieces::check_of(&payload));
        Some(TablePiece {
            first: table.shape.first,
            next: table.shape.next,
            piece: piece as u32,
            pieces,
            payload,
        })
    }

    /// Whether the piece with this number, among those of all tables, is as it was written (G19). None behind the last.
    pub(crate) fn is_piece_intact(&self, mut number: usize) -> Option<bool> {
        for table in &self.cold.tables {
            match table.piece_checks.get(number) {
                Some(check) => return Some(pieces::check_of(&table.piece(number)) == *check),
                None => number -= table.piece_checks.len(),
            }
        }
        None
    }

    pub(crate) fn vouches_for_table(&self, keys: (u64, u64), piece: usize, payload: &[u8]) -> bool {
        let table = self.cold.tables.iter().find(|table| (table.shape.first, table.shape.next) == keys);
        table.is_some_and(|table| table.piece_checks.get(piece) == Some(&pieces::check_of(payload)))
    }

    /// Takes up a stored table, if it has the next key of the checkpoint.
    pub(crate) fn restore_table(&mut self, StoredTable(table): StoredTable) {
        if (table.shape.first..table.shape.next).contains(&self.next) {
            self.skip_to(table.shape.next);
            self.cold.tables.push_back(table);
        }
    }

    /// Takes up the next keys of a checkpoint as cold ones.
    pub(super) fn restore_cold(&mut self, keys: &[[u8; SAVED_KEY_BYTES]]) {
        let first: u64 = self.next;
        let mut hashes = [0; RESTORED_TOGETHER];
        for (from, keys) in (first..).step_by(RESTORED_TOGETHER).zip(keys.chunks(RESTORED_TOGETHER)) {
            for (hash, key) in hashes.iter_mut().zip(keys) {
                *hash = self.cold.hash(Entry::from_bytes(key).key());
            }
            if let Some(table) = self.cold.tables.back() {
                table.fetch(&hashes[..keys.len()]);
            }
            for ((number, key), hash) in (from..).zip(keys).zip(&hashes) {
                if !self.cold.tables.back().is_some_and(|table| table.takes(number)) {
                    self.has_table_for(number, TABLE_KEYS_MAX);
                }
                let table = self.cold.tables.back_mut().expect("one takes the key");
                table.insert(*hash, number, Entry::from_bytes(key).time());
            }
        }
        self.skip_to(first + keys.len() as u64);
    }

    /// The ring is empty, and goes on with this number.
    fn skip_to(&mut self, next: u64) {
        assert!(self.first == self.next, "cold keys come after {} in the ring", self.next - self.first);
        (self.first, self.next, self.lap) = (next, next, next);
        (self.saved, self.written, self.flagged) = (next, next, next);
    }
}

/// More keys would leave too few bits of a slot for the hash.
const TABLE_KEYS_MAX: u64 = 32 << 20;

/// A start fetches the buckets of so many keys at once. They stay in the nearest cache until the keys are added.
const RESTORED_TOGETHER: usize = 128;

/// The memory of so many keys is cleared in one step at least: a megabyte.
const CLEARED_TOGETHER: u64 = 200_000;
