//! What passes between a log and its disk once a journal stands between them (J4 to J6): the disk is written behind.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wire::LogId;
use assize_wire::canary::{self, Canary};

use super::{Journal, Persistent};
use crate::block::BlockBuffer;
use crate::operation::{Completion, DeviceError, Done, Operation, OperationId, SegmentId};

/// One log's journal, and the groups that only it has.
///
/// Every operation goes to [`Journaled::take`] and every completion of the disk to [`Journaled::handle_completion`].
/// [`Journaled::poll_operation`] gives what else the disk is to do.
#[derive(Clone, Debug)]
pub struct Journaled<M> {
    journal: Journal<M>,
    log: LogId,
    /// Oldest first.
    groups: VecDeque<Group>,
    /// What they take on the disk, and so in this process's memory.
    padded_bytes: u64,
    /// How many of them the one write under way has.
    writing: usize,
    /// Reads and preparations, in their order.
    waiting: VecDeque<Operation>,
    /// Groups that the journal took, and those that went past it (J5).
    counts: [u64; 2],
}

#[derive(Clone, Debug)]
struct Group {
    segment: SegmentId,
    offset: u64,
    end: u64,
    buffers: Vec<Arc<BlockBuffer>>,
    /// The journal's position behind it.
    position: u64,
    /// Set by the first poll that sees it, so that an append needs no clock.
    due_ns: Option<u64>,
}

/// What became of an operation.
#[derive(Debug)]
pub enum Taken {
    /// The journal has it, and it is complete.
    Durable(Completion),
    /// It comes back from [`Journaled::poll_operation`].
    Waits,
    /// It is the disk's.
    Disk(Operation),
}

impl<M: Persistent> Journaled<M> {
    /// With an empty journal.
    pub fn new(journal: Journal<M>, log: LogId) -> Journaled<M> {
        Journaled {
            journal,
            log,
            groups: VecDeque::new(),
            padded_bytes: 0,
            writing: 0,
            waiting: VecDeque::new(),
            counts: [0; 2],
        }
    }

    /// Takes an operation of any log.
    pub fn take(&mut self, operation: Operation) -> Taken {
        match operation {
            Operation::Write { id, segment, offset, buffers, flush: true } if id.log == self.log => {
                let bytes: u64 = buffers.iter().map(|buffer| buffer.as_blocks_bytes().len() as u64).sum();
                let fits: bool =
                    bytes <= GROUP_BYTES_MAX && self.padded_bytes + bytes <= self.journal.memory.bytes();
                let Some(position) = fits.then(|| self.journal.append(segment, offset, &buffers)).flatten()
                else {
                    self.counts[1] += 1;
                    return Taken::Disk(Operation::Write { id, segment, offset, buffers, flush: true });
                };
                self.padded_bytes += bytes;
                self.counts[0] += 1;
                self.groups.push_back(Group {
                    segment,
                    offset,
                    end: offset + bytes,
                    buffers,
                    position,
                    due_ns: None,
                });
                Taken::Durable(Completion { id, result: Ok(Done::Complete) })
            }
            Operation::HandOver { id } => {
                self.waiting.iter_mut().for_each(|waiting| waiting.hand_over(id));
                Taken::Disk(operation)
            }
            // Segments get their names in order, so none is prepared past one that waits.
            Operation::PrepareSegment { id, .. } if id.log == self.log && !self.waiting.is_empty() => {
                self.waiting.push_back(operation);
                Taken::Waits
            }
            _ if self.must_wait(&operation) => {
                self.waiting.push_back(operation);
                Taken::Waits
            }
            _ => Taken::Disk(operation),
        }
    }

    /// The next operation for the disk. `at_once`: nothing waits for its time, because the core stops.
    pub fn poll_operation(&mut self, now_ns: u64, at_once: bool) -> Option<Operation> {
        if self.waiting.front().is_some_and(|first| !self.must_wait(first)) {
            return self.waiting.pop_front();
        }
        for group in self.groups.iter_mut().rev().take_while(|group| group.due_ns.is_none()) {
            group.due_ns = Some(now_ns + BEHIND_NS);
        }
        let is_urgent: bool = at_once || !self.waiting.is_empty() || self.padded_bytes >= BEHIND_BYTES;
        if self.due_ns()? > now_ns && !is_urgent {
            return None;
        }
        let &Group { segment, offset, .. } = self.groups.front()?;
        let (mut buffers, mut end): (Vec<Arc<BlockBuffer>>, u64) = (Vec::new(), offset);
        for group in &self.groups {
            if (group.segment, group.offset) != (segment, end) || group.end - offset > WRITE_BYTES_MAX {
                break;
            }
            buffers.extend(group.buffers.iter().cloned());
            (end, self.writing) = (group.end, self.writing + 1);
        }
        if canary::armed(Canary::HeadMovesBeforeFlush) {
            self.journal.release(self.groups[self.writing - 1].position);
        }
        Some(Operation::Write { id: self.write_id(), segment, offset, buffers, flush: true })
    }

    /// Gives the completion back, unless it is of its own write.
    ///
    /// # Errors
    /// That write failed. The journal keeps its records, nothing more is written behind, and the replica must stop.
    pub fn handle_completion(&mut self, completion: Completion) -> Result<Option<Completion>, DeviceError> {
        if completion.id != self.write_id() {
            return Ok(Some(completion));
        }
        assert!(self.writing > 0, "a write behind completes that was not begun");
        completion.result?;
        self.journal.release(self.groups[self.writing - 1].position);
        let written = self.groups.drain(..core::mem::take(&mut self.writing));
        self.padded_bytes -= written.map(|group| group.end - group.offset).sum::<u64>();
        Ok(None)
    }

    /// When the next write is due, unless one is under way.
    #[must_use]
    pub fn due_ns(&self) -> Option<u64> {
        self.groups.front().filter(|_| self.writing == 0).map(|group| group.due_ns.unwrap_or(0))
    }

    /// Whether the disk has everything.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.groups.is_empty() && self.waiting.is_empty()
    }

    /// Closes the journal, if the disk has everything.
    pub fn close(self) {
        if self.is_empty() {
            self.journal.close();
        }
    }

    /// Groups that the journal took, groups that went past it, and the bytes that it holds.
    #[must_use]
    pub fn gauges(&self) -> [u64; 3] {
        [self.counts[0], self.counts[1], self.journal.cell.tail - self.journal.cell.head]
    }

    /// Its journal.
    pub fn journal(&self) -> &Journal<M> {
        &self.journal
    }

    /// Panics unless the journal holds exactly the groups that the disk lacks, in the order of their log (J4).
    pub fn check_invariants(&self) {
        let (groups, cell) = (&self.groups, self.journal.cell);
        assert!(
            groups.iter().is_sorted_by(|a, b| (a.segment, a.end) <= (b.segment, b.offset)),
            "groups overlap"
        );
        assert_eq!(self.padded_bytes, groups.iter().map(|group| group.end - group.offset).sum::<u64>());
        assert!(groups.iter().all(|group| group.position > cell.head), "a group has left before its flush");
        assert_eq!(groups.back().map_or(cell.head, |last| last.position), cell.tail, "the journal's tail");
        assert!(self.writing <= groups.len() && cell.tail - cell.head <= cell.ring_bytes(), "{cell:?}");
    }

    /// J6. Another core reads this log only where an earlier start wrote it.
    fn must_wait(&self, operation: &Operation) -> bool {
        match *operation {
            Operation::Read { location, .. } if location.log == self.log => {
                let (segment, end) = (location.segment, location.offset + u64::from(location.bytes));
                let at: usize = self
                    .groups
                    .partition_point(|group| (group.segment, group.end) <= (segment, location.offset));
                self.groups.get(at).is_some_and(|group| group.segment == segment && group.offset < end)
            }
            Operation::PrepareSegment { id, recycled: Some(segment), .. } if id.log == self.log => {
                self.groups.front().is_some_and(|group| group.segment <= segment)
            }
            _ => false,
        }
    }

    /// No log counts so far.
    fn write_id(&self) -> OperationId {
        OperationId { log: self.log, number: 1 << 62 }
    }
}

/// The disk is written when the journal holds so much, or has held something for so long (J4).
const BEHIND_BYTES: u64 = 256 << 10;
const BEHIND_NS: u64 = 5_000_000;

/// A larger group waits for the disk's bandwidth in any case (J5).
const GROUP_BYTES_MAX: u64 = 256 << 10;

/// With a block in each buffer, this is as many as one vectored write takes.
const WRITE_BYTES_MAX: u64 = 4 << 20;
