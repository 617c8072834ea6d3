//! What a shard asks of its disk (G3). It never waits for it: whoever drives the shard takes the requests, and brings
//! the answers in any order.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use crate::Name;

/// Bytes of a block of the disk, and of the header with which a record begins.
pub const BLOCK_BYTES: usize = 4096;
/// See [`BLOCK_BYTES`].
pub const HEADER_BYTES: usize = 128;

/// Where a record lies, or some of its blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The log.
    pub log: u16,
    /// Bytes from the log's beginning.
    pub offset: u64,
    /// Whole blocks.
    pub bytes: u32,
}

/// Names a request until it is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(u64);

/// Something that a shard wants read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskRead {
    /// Its name.
    pub ticket: Ticket,
    /// Where.
    pub place: Place,
    /// A whole record, whose checked payload is wanted. Otherwise the blocks are wanted as they are.
    pub is_record: bool,
    /// These blocks have failed once. Whoever can repair them does that first (E6).
    pub is_suspect: bool,
}

/// A record of a run that a shard wants written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunRecord {
    /// Its name.
    pub ticket: Ticket,
    /// The run.
    pub run: u64,
    /// Counts the run's records.
    pub number: u64,
    /// The shard waits for it and those before it, so they are to be flushed.
    pub flush: bool,
    /// Its payload.
    pub payload: Vec<u8>,
}

/// What a shard cannot go on after. A failed read never means that something is absent (G3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// This cannot be read, or is not what was written.
    #[error("log {} has something else at byte {} than was written there", .0.log, .0.offset)]
    Disk(Place),
    /// The record of an unchanged entity has changed (G19).
    #[error("entity {} of domain {} has changed in memory by itself", .0.id(), .0.domain())]
    Record(Name),
    /// A key, or the answer that it keeps, has changed in memory (W6).
    #[error("a key or its stored answer has changed in memory by itself")]
    Key,
    /// The summary of a run, or a table of cold keys, has changed in memory (G19).
    #[error("an index of what is stored on the disk has changed in memory by itself")]
    Summary,
    /// The entities on the disk do not come to the sum of their checkpoint (G18).
    #[error("the entities on the disk are not those that their checkpoint is about")]
    Sum,
}

/// A shard's requests, and the answers that nobody has taken yet.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    tickets: u64,
    pub(crate) reads: VecDeque<DiskRead>,
    awaited: BTreeMap<Ticket, Option<Result<Vec<u8>, Damage>>>,
    /// Records of changes, which make room in the cache; and those of merges, which can wait.
    pub(crate) writes: [VecDeque<RunRecord>; 2],
    written: BTreeMap<Ticket, Option<Place>>,
    pub(crate) damage: Option<Damage>,
}

impl Disk {
    /// Asks for a read whose answer the caller takes from the driver itself.
    pub(crate) fn ask(&mut self, place: Place, is_record: bool) -> Ticket {
        let ticket: Ticket = self.ticket();
        self.reads.push_back(DiskRead { ticket, place, is_record, is_suspect: false });
        ticket
    }

    /// Asks for a read whose answer [`Disk::take`] brings.
    pub(crate) fn read(&mut self, place: Place, is_record: bool) -> Ticket {
        let ticket: Ticket = self.ask(place, is_record);
        self.awaited.insert(ticket, None);
        ticket
    }

    /// What [`Disk::take`] brought has failed its check.
    pub(crate) fn read_again(&mut self, read: DiskRead) {
        self.awaited.insert(read.ticket, None);
        self.reads.push_back(read);
    }

    /// An answer has come. One that nobody wants any more may have failed: its segment is not kept for it.
    pub(crate) fn handle_read(&mut self, read: &DiskRead, bytes: Option<&[u8]>) {
        if let Some(answer) = self.awaited.get_mut(&read.ticket) {
            *answer = Some(bytes.map(<[u8]>::to_vec).ok_or(Damage::Disk(read.place)));
        }
    }

    /// What was read, once it has come. A failed read is noted as damage, and never comes.
    pub(crate) fn take(&mut self, ticket: Ticket) -> Option<Vec<u8>> {
        let answer: Result<Vec<u8>, Damage> = self.awaited.get_mut(&ticket)?.take()?;
        self.awaited.remove(&ticket);
        self.unless_damaged(answer)
    }

    /// Nobody wants this answer any more.
    pub(crate) fn forget(&mut self, ticket: Ticket) {
        self.awaited.remove(&ticket);
        self.written.remove(&ticket);
    }

    /// Notes the first damage.
    pub(crate) fn unless_damaged<T>(&mut self, result: Result<T, Damage>) -> Option<T> {
        result.map_err(|damage| self.damage.get_or_insert(damage)).ok()
    }

    pub(crate) fn write(
        &mut self,
        of_merge: bool,
        run: u64,
        number: u64,
        flush: bool,
        payload: Vec<u8>,
    ) -> Ticket {
        let ticket: Ticket = self.ticket();
        self.writes[usize::from(of_merge)].push_back(RunRecord { ticket, run, number, flush, payload });
        self.written.insert(ticket, None);
        ticket
    }

    pub(crate) fn handle_written(&mut self, ticket: Ticket, place: Place) {
        // A writer that was given up has forgotten its tickets.
        if let Some(written) = self.written.get_mut(&ticket) {
            assert_eq!(written.replace(place), None, "{ticket:?} is written twice");
        }
    }

    /// Where a record lies, once it is durable and was read back (G18).
    pub(crate) fn take_written(&mut self, ticket: Ticket) -> Option<Place> {
        let place: Place = (*self.written.get(&ticket)?)?;
        self.written.remove(&ticket);
        Some(place)
    }

    /// Where the records lie that are written, and that nobody has asked for yet.
    pub(crate) fn places_written(&self) -> impl Iterator<Item = Place> {
        self.written.values().flatten().copied()
    }

    fn ticket(&mut self) -> Ticket {
        self.tickets += 1;
        Ticket(self.tickets)
    }
}
