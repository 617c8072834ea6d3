//! What a log reads back while it runs: whole records, which it checks, and blocks within records, which it cannot.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::Log;
use super::record::{ReadFault, ReadRecord, StoredRecord, check_stored};
use crate::block::{Block, BlockBuffer};
use crate::header::{LogIdentity, RecordLocation};
use crate::operation::{Completion, Done, Operation, OperationId};

/// The reads of one log, by the numbers of their operations.
#[derive(Debug, Default)]
pub(super) struct Reads {
    queued: VecDeque<(u64, Read)>,
    under_way: BTreeMap<u64, Read>,
    records: VecDeque<(OperationId, Answer)>,
    blocks: VecDeque<(OperationId, Result<Vec<Block>, ReadFault>)>,
    /// Whether somebody repairs what fails. Those reads wait for that.
    is_repaired: bool,
    parked: Vec<(u64, Read)>,
    suspects: Vec<RecordLocation>,
    for_repair: VecDeque<(OperationId, Vec<Block>)>,
    /// A repaired record on its way to its place, and the number of that write once it has begun.
    rewrite: Option<(RecordLocation, BlockBuffer)>,
    pub(super) rewriting: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Read {
    location: RecordLocation,
    purpose: Purpose,
    /// A repair was tried for it.
    is_repeated: bool,
}

/// What a read of a record has come to.
#[derive(Debug)]
enum Answer {
    /// It is unpacked only when it is taken, because many reads may end at once (E13).
    Stored(Read, StoredRecord),
    Repaired(ReadRecord),
    Failed(ReadFault),
}

#[derive(Clone, Copy, Debug)]
enum Purpose {
    Record,
    Blocks,
    Scrub,
    Repair,
}

impl Reads {
    /// The next one that the device is to carry out.
    pub(super) fn begin(&mut self) -> Option<(u64, RecordLocation)> {
        let (number, read) = self.queued.pop_front()?;
        self.under_way.insert(number, read);
        Some((number, read.location))
    }

    pub(super) fn has_queued(&self) -> bool {
        !self.queued.is_empty()
    }

    /// Keeps a read that has failed until a repair was tried, unless one was.
    fn park(&mut self, number: u64, read: Read) -> bool {
        let waits = self.is_repaired && !read.is_repeated;
        if waits {
            self.parked.push((number, Read { is_repeated: true, ..read }));
            self.suspects.push(read.location);
        }
        waits
    }

    pub(super) fn is_idle(&self) -> bool {
        self.queued.is_empty() && self.under_way.is_empty()
    }
}

impl Log {
    /// Asks for a record to be read back while running, of this log or of another one of the replica: what a shard
    /// stored before it moved to this core lies there. The answer comes from [`Log::poll_read`].
    pub fn read(&mut self, location: RecordLocation) -> OperationId {
        self.ask(location, Purpose::Record)
    }

    /// The same for some blocks of a record. Whoever asks has checksums of them. The answer comes from
    /// [`Log::poll_blocks`].
    pub fn read_blocks(&mut self, location: RecordLocation) -> OperationId {
        self.ask(location, Purpose::Blocks)
    }

    /// The next answer to [`Log::read`].
    pub fn poll_read(&mut self) -> Option<(OperationId, Result<ReadRecord, ReadFault>)> {
        loop {
            let (id, answer) = self.reads.records.pop_front()?;
            let record = match answer {
                Answer::Stored(read, stored) => match stored.unpack() {
                    Err(_) if self.reads.park(id.number, read) => continue,
                    record => record.map_err(|fault| ReadFault::Record { location: read.location, fault }),
                },
                Answer::Repaired(record) => Ok(record),
                Answer::Failed(fault) => Err(fault),
            };
            return Some((id, record));
        }
    }

    /// The next answer to [`Log::read_blocks`].
    pub fn poll_blocks(&mut self) -> Option<(OperationId, Result<Vec<Block>, ReadFault>)> {
        self.reads.blocks.pop_front()
    }

    pub(super) fn read_for_scrub(&mut self, location: RecordLocation) {
        self.ask(location, Purpose::Scrub);
    }

    /// Takes in the completion of a read, and gives any other one back.
    pub(super) fn handle_read(&mut self, completion: Completion) -> Option<Completion> {
        let Some(read @ Read { location, purpose, .. }) = self.reads.under_way.remove(&completion.id.number)
        else {
            return Some(completion);
        };
        let blocks: Result<Vec<Block>, ReadFault> = match completion.result {
            Ok(Done::Read(blocks)) => Ok(blocks),
            Ok(Done::Complete) => unreachable!("a read completes with its blocks"),
            Err(error) => Err(ReadFault::Device { location, error }),
        };
        match purpose {
            Purpose::Record => {
                let identity = LogIdentity { log: location.log, ..self.identity };
                let offset: u64 = identity.start_of(location.segment) + location.offset;
                let check = |blocks| {
                    check_stored(&identity, offset, blocks, |_, _| None)
                        .map_err(|fault| ReadFault::Record { location, fault })
                };
                let answer = match blocks.and_then(check) {
                    Ok(stored) => Answer::Stored(read, stored),
                    Err(_) if self.reads.park(completion.id.number, read) => return None,
                    Err(fault) => Answer::Failed(fault),
                };
                self.reads.records.push_back((completion.id, answer));
            }
            Purpose::Blocks if blocks.is_err() && self.reads.park(completion.id.number, read) => {}
            Purpose::Blocks => self.reads.blocks.push_back((completion.id, blocks)),
            Purpose::Repair => self.reads.for_repair.push_back((completion.id, blocks.unwrap_or_default())),
            Purpose::Scrub => self.handle_scrubbed(location, blocks),
        }
        None
    }

    fn ask(&mut self, location: RecordLocation, purpose: Purpose) -> OperationId {
        let number: u64 = self.next_operation();
        self.reads.queued.push_back((number, Read { location, purpose, is_repeated: false }));
        self.id(number)
    }
}

/// For whoever repairs records (E6).
impl Log {
    /// From now on a read that fails comes from [`Log::poll_suspect`], and waits for [`Log::resume`]. Not so in a
    /// frozen log.
    pub fn await_repairs(&mut self) {
        self.reads.is_repaired = !self.is_frozen;
    }

    /// Whether none of its writes reaches the device, so that nobody can repair it (E14).
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        self.is_frozen
    }

    /// As [`Log::read_blocks`], for blocks that have failed their reader's own check.
    pub fn read_suspect(&mut self, location: RecordLocation) -> OperationId {
        let (number, read) =
            (self.next_operation(), Read { location, purpose: Purpose::Blocks, is_repeated: false });
        if self.reads.park(number, read) { self.id(number) } else { self.read_blocks(location) }
    }

    /// Where a read has failed.
    pub fn poll_suspect(&mut self) -> Option<RecordLocation> {
        self.reads.suspects.pop()
    }

    /// Where reads wait for [`Log::resume`], of the places that [`Log::poll_suspect`] has given.
    pub fn awaited(&self) -> impl Iterator<Item = RecordLocation> {
        let parked = self.reads.parked.iter().map(|(_, read)| read.location);
        parked.filter(|location| !self.reads.suspects.contains(location))
    }

    /// Those reads get this copy of the record, or are tried once more.
    pub fn resume(&mut self, location: RecordLocation, copy: Option<&ReadRecord>) {
        let Reads { parked, queued, records, .. } = &mut self.reads;
        for (number, read) in parked.extract_if(.., |(_, read)| read.location == location) {
            match (copy, read.purpose) {
                (Some(copy), Purpose::Record) => {
                    let id = OperationId { log: self.identity.log, number };
                    records.push_back((id, Answer::Repaired(copy.clone())));
                }
                _ => queued.push_back((number, read)),
            }
        }
    }

    /// Reads blocks as they are. The answer comes from [`Log::poll_unchecked`].
    pub fn read_unchecked(&mut self, location: RecordLocation) -> OperationId {
        self.ask(location, Purpose::Repair)
    }

    /// The next such answer: no blocks, if the device has failed.
    pub fn poll_unchecked(&mut self) -> Option<(OperationId, Vec<Block>)> {
        self.reads.for_repair.pop_front()
    }

    /// Writes a durable record over its damaged self. These are the bytes that belong there, so a torn write harms
    /// nothing (L4).
    pub fn rewrite(&mut self, location: RecordLocation, record: BlockBuffer) {
        let end = self.identity.start_of(location.segment) + location.offset + u64::from(location.bytes);
        assert!(
            location.log == self.identity.log && end <= self.durable_through,
            "{location} is not durable here"
        );
        assert!(
            !self.is_rewriting() && record.as_blocks_bytes().len() == location.bytes as usize,
            "rewriting {location}"
        );
        self.reads.rewrite = Some((location, record));
    }

    /// Whether that is not durable yet.
    #[must_use]
    pub fn is_rewriting(&self) -> bool {
        self.reads.rewrite.is_some() || self.reads.rewriting.is_some()
    }

    pub(super) fn form_rewrite(&mut self) -> Option<Operation> {
        let (RecordLocation { segment, offset, .. }, record) = self.reads.rewrite.take()?;
        (segment >= self.segments.first()).then_some(())?;
        let number = self.next_operation();
        self.reads.rewriting = Some(number);
        Some(Operation::Write {
            id: self.id(number),
            segment,
            offset,
            buffers: [Arc::new(record)].into(),
            flush: true,
        })
    }
}

#[cfg(test)]
mod tests {
    use assize_wire::{ClusterId, Incarnation, LogId, ReplicaId, ShardId, Slot, StreamTime};

    use super::*;
    use crate::header::RecordFault;
    use crate::limits::SEGMENT_BYTES_MIN;
    use crate::memory::MemoryDevice;
    use crate::salvage::copy;
    use crate::{Device, Entry, LogConfig, LogStart};

    fn settle(log: &mut Log, device: &mut MemoryDevice) {
        loop {
            core::iter::from_fn(|| log.poll_operation()).for_each(|operation| device.submit(operation));
            if device.in_flight() == 0 {
                return;
            }
            device.poll().into_iter().for_each(|completion| log.handle_completion(completion).unwrap());
        }
    }

    #[test]
    fn e13_a_record_is_unpacked_when_it_is_taken_and_waits_for_a_repair_if_that_fails() {
        let identity = LogIdentity {
            cluster: ClusterId(1),
            record_key: 0,
            replica: ReplicaId(0),
            log: LogId(1),
            segment_bytes: SEGMENT_BYTES_MIN,
        };
        let mut device = MemoryDevice::new(1);
        let mut log = Log::new(identity, LogConfig::default(), LogStart::fresh(Incarnation(1)));
        log.await_repairs();
        settle(&mut log, &mut device);
        let entry = Entry::Outcomes { shard: ShardId(0), first: Slot(1), last: Slot(1), time: StreamTime(1) };
        log.append_as(entry, copy(&[0xff; 16]), true).unwrap();
        log.append_packed(entry, &[7; 40_000]).unwrap();
        log.request_flush();
        settle(&mut log, &mut device);
        let [bad, good] = [(); 2].map(|()| log.poll_durable().unwrap().location);
        let [of_bad, of_good] = [bad, good].map(|location| {
            let id = log.read(location);
            settle(&mut log, &mut device);
            id
        });
        assert_eq!(log.poll_suspect(), None, "nothing is unpacked yet");

        let (id, record) = log.poll_read().unwrap();
        let record = record.unwrap();
        assert!(id == of_good && record.header.packed && record.buffer.payload() == [7; 40_000]);
        assert_eq!(log.poll_suspect(), Some(bad));

        log.resume(bad, None);
        settle(&mut log, &mut device);
        let (id, record) = log.poll_read().unwrap();
        assert_eq!(id, of_bad);
        assert_eq!(record.unwrap_err(), ReadFault::Record { location: bad, fault: RecordFault::Packing });
    }
}
