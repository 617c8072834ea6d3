//! Journals in front of a disk's logs of stripes (J1 to J6), in memory that a crash tears by words.

use std::collections::{BTreeMap, VecDeque};

use assize_node::LogIds;
use assize_wal::journal::{Journal, Journaled, Stamp, Taken, TornMemory};
use assize_wal::memory::{MemoryDevice, Random};
use assize_wal::{Completion, Device, Operation};
use assize_wire::LogId;

/// The journals of one start.
#[derive(Clone, Default)]
pub(crate) struct Journals {
    of_logs: BTreeMap<LogId, Journaled<TornMemory>>,
    completed: VecDeque<Completion>,
    /// Their time passes with the disk's moves.
    now_ns: u64,
    /// A write behind has failed, so the replica must stop.
    pub(crate) has_failed: bool,
    /// Records that starts have found in them.
    pub(crate) drained: u64,
}

impl Journals {
    /// Gives the operation back if it is the disk's. Each journal has so many `bytes`, if there are any.
    pub(crate) fn take(&mut self, operation: Operation, bytes: Option<usize>) -> Option<Operation> {
        let log = operation.id().log;
        let Some(bytes) = bytes.filter(|_| LogIds::are_stripes(log)) else { return Some(operation) };
        let stamp = Stamp { owner: log.0.into(), incarnation: 1, failed_saves: 0 };
        let new = || Journaled::new(Journal::create(TornMemory::new(bytes), stamp), log);
        match self.of_logs.entry(log).or_insert_with(new).take(operation) {
            Taken::Disk(operation) => return Some(operation),
            Taken::Durable(completion) => self.completed.push_back(completion),
            Taken::Waits => {}
        }
        None
    }

    /// The next completion of a journal or of the device behind it.
    pub(crate) fn poll(&mut self, device: &mut MemoryDevice) -> Option<Completion> {
        self.now_ns += 500_000;
        for journal in self.of_logs.values_mut() {
            while let Some(operation) = journal.poll_operation(self.now_ns, false) {
                device.submit(operation);
            }
            journal.check_invariants();
        }
        let completion = self.completed.pop_front().or_else(|| device.poll())?;
        let Some(journal) = self.of_logs.get_mut(&completion.id.log) else { return Some(completion) };
        journal.handle_completion(completion).inspect_err(|_| self.has_failed = true).ok()?
    }

    /// The replica is down. The disk gets what the journals hold, as at the next start (J7).
    pub(crate) fn drain(&mut self, device: &mut MemoryDevice, mut random: Random) {
        (self.completed, self.has_failed) = (VecDeque::new(), false);
        for (log, journal) in std::mem::take(&mut self.of_logs) {
            let image = journal.journal().memory().crash(|_| random.below(2) == 0);
            let found = TornMemory::recover(&image)
                .unwrap_or_else(|fault| panic!("[durability] J2: a journal {fault}"));
            for record in found.records {
                device.write_durably(log, record.segment, record.offset, &record.blocks());
                self.drained += 1;
            }
        }
    }
}
