//! What a log reads back while it runs: whole records, which it checks, and blocks within records, which it cannot.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use super::Log;
use super::record::{ReadFault, ReadRecord, check_record};
use crate::block::Block;
use crate::header::{LogIdentity, RecordLocation};
use crate::operation::{Completion, Done, OperationId};

/// The reads of one log, by the numbers of their operations.
#[derive(Debug, Default)]
pub(super) struct Reads {
    queued: VecDeque<(u64, Read)>,
    under_way: BTreeMap<u64, Read>,
    records: VecDeque<(OperationId, Result<ReadRecord, ReadFault>)>,
    blocks: VecDeque<(OperationId, Result<Vec<Block>, ReadFault>)>,
}

#[derive(Clone, Copy, Debug)]
struct Read {
    location: RecordLocation,
    purpose: Purpose,
}

#[derive(Clone, Copy, Debug)]
enum Purpose {
    Record,
    Blocks,
    Scrub,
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

    pub(super) fn is_idle(&self) -> bool {
        self.queued.is_empty() && self.under_way.is_empty()
    }
}

impl Log {
    /// Asks for a record to be read back while running, of this log or of another one of the replica: what a shard
    /// stored before it moved to this core lies there. The answer comes from [`Log::poll_read`].
    pub fn read(&mut self, location: RecordLocation) -> OperationId {
        self.ask(Read { location, purpose: Purpose::Record })
    }

    /// The same for some blocks of a record. Whoever asks has checksums of them. The answer comes from
    /// [`Log::poll_blocks`].
    pub fn read_blocks(&mut self, location: RecordLocation) -> OperationId {
        self.ask(Read { location, purpose: Purpose::Blocks })
    }

    /// The next answer to [`Log::read`].
    pub fn poll_read(&mut self) -> Option<(OperationId, Result<ReadRecord, ReadFault>)> {
        self.reads.records.pop_front()
    }

    /// The next answer to [`Log::read_blocks`].
    pub fn poll_blocks(&mut self) -> Option<(OperationId, Result<Vec<Block>, ReadFault>)> {
        self.reads.blocks.pop_front()
    }

    pub(super) fn read_for_scrub(&mut self, location: RecordLocation) {
        self.ask(Read { location, purpose: Purpose::Scrub });
    }

    /// Takes in the completion of a read, and gives any other one back.
    pub(super) fn handle_read(&mut self, completion: Completion) -> Option<Completion> {
        let Some(Read { location, purpose }) = self.reads.under_way.remove(&completion.id.number) else {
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
                    check_record(&identity, offset, blocks)
                        .map_err(|fault| ReadFault::Record { location, fault })
                };
                self.reads.records.push_back((completion.id, blocks.and_then(check)));
            }
            Purpose::Blocks => self.reads.blocks.push_back((completion.id, blocks)),
            Purpose::Scrub => self.handle_scrubbed(location, blocks),
        }
        None
    }

    fn ask(&mut self, read: Read) -> OperationId {
        let number: u64 = self.next_operation();
        self.reads.queued.push_back((number, read));
        self.id(number)
    }
}
