//! One log that is written lazily and gets contents, with its superblock, on a disk that counts what is read.

use assize_wal::memory::{MemoryDevice, Random};
use assize_wal::recovery::{LogScan, Peers, Recovered, RecoveryError, flush_logs, judge, scan_log, skim_log};
use assize_wal::{
    Block, BlockBuffer, Device, DeviceError, Entry, FlushPolicy, Log, LogConfig, LogStart, Mark,
    RecordLocation, SegmentId, SegmentReader, Superblock,
};
use assize_wire::{Ballot, ClusterId, Incarnation, LogId, ReplicaId, ShardId, Slot, StreamTime};

use crate::common::{RECORD_KEY, SEGMENT_BYTES, identity};

pub(crate) const LOG: LogId = LogId(1);

pub(crate) struct LazyLog {
    pub device: MemoryDevice,
    pub log: Log,
    pub superblock: Superblock,
    pub random: Random,
    /// What contents may take.
    pub spare_bytes: u64,
    /// Every record that was reported durable.
    pub durable: Vec<(Entry, RecordLocation)>,
    appended: u64,
}

impl LazyLog {
    pub(crate) fn new(seed: u64) -> LazyLog {
        let log: Log = open(LogStart::fresh(Incarnation(1)));
        let first: Superblock = Superblock::first(ClusterId(42), ReplicaId(0), RECORD_KEY, SEGMENT_BYTES);
        let superblock =
            Superblock { incarnation: Incarnation(1), cuts: vec![log.cut(SegmentId(0))], ..first };
        let (device, random) = (MemoryDevice::new(seed), Random(seed));
        LazyLog { device, log, superblock, random, spare_bytes: u64::MAX, durable: Vec::new(), appended: 0 }
    }

    /// Appends a record of any kind and of one to four blocks.
    pub(crate) fn append(&mut self) {
        self.appended += 1;
        let (shard, number): (ShardId, u64) = (ShardId(self.random.below(3) as u16), self.appended);
        let entry: Entry = match self.random.below(12) {
            0 => Entry::Part { slot: Slot(number), shard, records: 0 },
            1 => Entry::Table { shard, first: number, next: u64::MAX, piece: 1, pieces: 2 },
            2..5 => Entry::Run { shard, run: self.random.next_u64(), number },
            5..8 => Entry::Keys { shard, first: number, next: number + 1 },
            _ => Entry::Outcomes { shard, first: Slot(number), last: Slot(number), time: StreamTime(number) },
        };
        let bytes: usize = 1 + self.random.below(14_000) as usize;
        let mut buffer: BlockBuffer = BlockBuffer::for_record(bytes);
        buffer.extend_zeroed(bytes).fill(number as u8 | 1);
        self.log.handle_mark(Mark { ballot: Ballot::new(number, ReplicaId(0)), slot: Slot::ZERO });
        self.log.append(entry, buffer).expect("the log has room");
    }

    /// One turn of the log's core, and one step of the disk.
    pub(crate) fn step(&mut self) {
        if let Some(completion) = self.device.poll() {
            self.log.handle_completion(completion).expect("a sound device");
        }
        while let Some(durable) = self.log.poll_durable() {
            self.durable.push((durable.entry, durable.location));
        }
        self.log.append_contents(self.spare_bytes);
        while let Some(operation) = self.log.poll_operation() {
            self.device.submit(operation);
        }
        self.log.check_invariants();
    }

    pub(crate) fn settle(&mut self) {
        self.log.request_flush();
        self.step();
        while !self.log.is_idle() {
            self.step();
        }
    }

    /// Writes until the log is in this segment, and moves the cut to its end.
    pub(crate) fn fill_to(&mut self, segment: u64) {
        while self.log.durable_segment().0 < segment
            || self.log.durable_through().is_multiple_of(SEGMENT_BYTES)
        {
            self.append();
            self.settle();
        }
        self.checkpoint(SegmentId(0));
    }

    /// Moves the cut to what is durable, and gives up the segments below `first`.
    pub(crate) fn checkpoint(&mut self, first: SegmentId) {
        self.superblock.cuts = vec![self.log.cut(first)];
        self.log.release(&self.superblock.cuts[0]);
        self.durable.retain(|(_, location)| location.segment >= self.log.first_segment());
    }

    /// Reads every record.
    pub(crate) fn scan(&mut self) -> LogScan {
        scan_log(&mut self.device, &self.superblock, LOG, Peers::None).unwrap()
    }

    /// Reads as a start does. Also says how many bytes that took.
    pub(crate) fn skim(&mut self) -> (LogScan, u64) {
        let mut watched = Watched { device: &mut self.device, bytes: 0, gone: None };
        (skim_log(&mut watched, &self.superblock, LOG, Peers::None).unwrap(), watched.bytes)
    }

    pub(crate) fn judge(&self, scan: LogScan) -> Result<Recovered, RecoveryError> {
        judge(vec![scan], &self.superblock, &mut |_| None, Peers::None)
    }

    /// The power fails, and the replica starts again.
    pub(crate) fn restart(&mut self) {
        self.device.crash(self.random.next_u64());
        flush_logs(&mut self.device, &self.superblock).unwrap();
        let scan: LogScan = self.skim().0;
        let recovered: Recovered = self.judge(scan).unwrap();
        self.superblock.incarnation = recovered.incarnation;
        self.superblock.cuts = recovered.cuts(&[LOG]);
        self.log = open(recovered.start(LOG));
    }
}

fn open(start: LogStart) -> Log {
    let lazily = LogConfig { flush: FlushPolicy::OnRequest, zeros_ahead: false, ..LogConfig::default() };
    Log::new(identity(LOG), LogConfig { lists_contents: true, segments_max: 1 << 20, ..lazily }, start)
}

/// A disk that notes what is read.
pub(crate) struct Watched<'a> {
    pub device: &'a mut MemoryDevice,
    pub bytes: u64,
    /// A segment that it does not list.
    pub gone: Option<SegmentId>,
}

impl SegmentReader for Watched<'_> {
    fn logs(&mut self) -> Result<Vec<LogId>, DeviceError> {
        self.device.logs()
    }

    fn segments(&mut self, log: LogId) -> Result<Vec<(SegmentId, u64)>, DeviceError> {
        let mut segments: Vec<(SegmentId, u64)> = self.device.segments(log)?;
        segments.retain(|(segment, _)| Some(*segment) != self.gone);
        Ok(segments)
    }

    fn read(
        &mut self,
        log: LogId,
        segment: SegmentId,
        offset: u64,
        into: &mut [Block],
    ) -> Result<(), DeviceError> {
        self.bytes += size_of_val(into) as u64;
        self.device.read(log, segment, offset, into)
    }

    fn flush(&mut self, log: LogId) -> Result<(), DeviceError> {
        self.device.flush(log)
    }

    fn read_superblock(&mut self, copy: u8) -> Result<Option<Vec<Block>>, DeviceError> {
        self.device.read_superblock(copy)
    }
}
