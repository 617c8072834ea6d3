//! Histories of a journal that the tests and the canaries share. Each panics where a rule is broken.

use std::sync::Arc;

use assize_wal::journal::{Contents, Journal, Journaled, Stamp, Taken, TornMemory};
use assize_wal::memory::{MemoryDevice, Random};
use assize_wal::{
    BLOCK_BYTES, Block, BlockBuffer, Device, Done, Operation, OperationId, RecordLocation, SegmentId,
    SegmentReader, Zeros,
};
use assize_wire::LogId;
use zerocopy::IntoBytes;

pub(crate) const STAMP: Stamp = Stamp { owner: 77, incarnation: 3, failed_saves: 1 };
pub(crate) const LOG: LogId = LogId(4);
const SEGMENT_BYTES: u64 = 16 * BLOCK_BYTES as u64;

pub(crate) fn record(random: &mut Random, bytes_max: u64) -> Arc<BlockBuffer> {
    let mut buffer = BlockBuffer::for_record(0);
    buffer.extend_zeroed(1 + random.below(bytes_max) as usize).fill_with(|| 1 + random.below(255) as u8);
    Arc::new(buffer)
}

pub(crate) fn id(number: u64) -> OperationId {
    OperationId { log: LOG, number }
}

/// The stamp's incarnation, and each record's offset and blocks.
type State = (u64, Vec<(u64, Vec<u8>)>);

fn state_of(image: &[u8]) -> State {
    let contents = TornMemory::recover(image).expect("J2: a crash is never damage");
    let records = contents.records.iter().map(|record| (record.offset, record.blocks().as_bytes().to_vec()));
    (contents.stamp.incarnation, records.collect())
}

/// Appends, releases and starts go round a small ring. A crash at any store of one leaves the state before it or
/// after it, and a crash after it leaves the latter.
pub(crate) fn crash_at_every_store(seed: u64) {
    let mut random = Random(seed);
    let mut journal = Journal::create(TornMemory::new(4096 + 1024), STAMP);
    let (mut state, mut ends, mut offset): (State, Vec<(u64, usize)>, u64) = ((3, Vec::new()), Vec::new(), 0);
    for _ in 0..24 {
        let (before, mut first) = (state.clone(), journal.memory().stores());
        match random.below(12) {
            0 => {
                let image = journal.memory().crash(|_| true);
                let found: Contents = TornMemory::recover(&image).unwrap();
                (state, ends, first) = ((state.0 + 1, Vec::new()), Vec::new(), 0);
                journal =
                    Journal::empty(TornMemory::of(image), &found, Stamp { incarnation: state.0, ..STAMP });
            }
            1..5 if !ends.is_empty() => {
                let (position, records) = ends.remove(0);
                journal.release(position);
                state.1.drain(..records);
            }
            _ => {
                let group: Vec<_> = (0..1 + random.below(2)).map(|_| record(&mut random, 100)).collect();
                let Some(position) = journal.append(SegmentId(1), offset, &group) else { continue };
                ends.push((position, group.len()));
                for record in group {
                    state.1.push((offset, record.as_blocks_bytes().to_vec()));
                    offset += BLOCK_BYTES as u64;
                }
            }
        }
        let memory = journal.memory();
        for stores in first + 1..=memory.stores() {
            let (drawn, only) = (random.next_u64(), random.below((stores - first) as u64) as usize);
            let tears: [&dyn Fn(usize) -> bool; 5] = [
                &|_| true,
                &|word| drawn >> (word % 64) & 1 == 1,
                &|word| word == only,
                &|word| word != only,
                &|word| word == stores - first - 1,
            ];
            for tear in tears {
                let found = state_of(&memory.crash_after(stores, tear));
                assert!(found == before || found == state, "J2: a crash left a third state");
            }
        }
        assert!(state_of(&memory.crash(|_| false)) == state, "J2: what has completed is not durable");
    }
}

/// A log writes, reads and recycles through its journal while the disk does what it likes, and the power fails. The
/// disk and the journal together have every write that completed. Returns how many of them the disk lacked.
pub(crate) fn power_cut(seed: u64) -> usize {
    let mut random = Random(seed);
    let journal = Journal::create(TornMemory::new(4096 + 32_768), STAMP);
    let mut world = World {
        journaled: Journaled::new(journal, LOG),
        disk: MemoryDevice::new(seed),
        writes: Vec::new(),
        reads: Vec::new(),
        done: Vec::new(),
        numbers: 0,
        now_ns: 0,
    };
    let (mut segment, mut offset) = (0, SEGMENT_BYTES);
    for _ in 0..10 + random.below(150) {
        let group: Vec<_> = (0..1 + random.below(3)).map(|_| record(&mut random, 6000)).collect();
        let bytes: Vec<u8> = group.iter().flat_map(|record| record.as_blocks_bytes()).copied().collect();
        if offset + bytes.len() as u64 > SEGMENT_BYTES {
            (segment, offset) = (segment + 1, 0);
            world.next_segment(segment);
        }
        let (at, length) = (offset, bytes.len() as u64);
        let write = |id| Operation::Write {
            id,
            segment: SegmentId(segment),
            offset: at,
            buffers: group,
            flush: true,
        };
        let id = world.submit(write);
        world.writes.push((id, SegmentId(segment), at, bytes));
        offset += length;
        if random.below(6) == 0 {
            world.read(random.below(4) as usize);
        }
        world.now_ns += random.below(2_000_000);
        (0..random.below(4)).for_each(|_| world.step());
    }
    world.disk.crash(random.next_u64());
    let image = world.journaled.journal().memory().crash(|_| random.below(2) == 0);
    let (contents, mut lacking) = (TornMemory::recover(&image).unwrap(), 0);
    let segments = world.disk.segments(LOG).unwrap();
    for record in &contents.records {
        assert!(
            segments.iter().any(|(segment, _)| *segment == record.segment),
            "J6: its segment is recycled"
        );
    }
    for (_, segment, offset, bytes) in world.writes.iter().filter(|write| world.done.contains(&write.0)) {
        let mut blocks = vec![Block::ZERO; bytes.len() / BLOCK_BYTES];
        world.disk.read(LOG, *segment, *offset, &mut blocks).unwrap();
        lacking += usize::from(blocks.as_bytes() != bytes);
        contents.lay_over(*segment, *offset, &mut blocks);
        assert!(blocks.as_bytes() == bytes, "J4: a write that completed is lost");
    }
    lacking
}

struct World {
    journaled: Journaled<TornMemory>,
    disk: MemoryDevice,
    writes: Vec<(OperationId, SegmentId, u64, Vec<u8>)>,
    /// Under way, and what each must bring.
    reads: Vec<(OperationId, Vec<u8>)>,
    done: Vec<OperationId>,
    numbers: u64,
    now_ns: u64,
}

impl World {
    fn submit(&mut self, operation: impl FnOnce(OperationId) -> Operation) -> OperationId {
        self.numbers += 1;
        match self.journaled.take(operation(id(self.numbers))) {
            Taken::Durable(completion) => self.done.push(completion.id),
            Taken::Waits => {}
            Taken::Disk(operation) => self.disk.submit(operation),
        }
        id(self.numbers)
    }

    fn step(&mut self) {
        while let Some(operation) = self.journaled.poll_operation(self.now_ns, false) {
            self.disk.submit(operation);
        }
        let completion = self.disk.poll().and_then(|done| self.journaled.handle_completion(done).unwrap());
        let Some(completion) = completion else { return };
        if let Done::Read(blocks) = completion.result.unwrap() {
            let (_, expected) = self.reads.extract_if(.., |read| read.0 == completion.id).next().unwrap();
            assert!(blocks.as_bytes() == expected, "J6: a read has passed a write");
        }
        self.done.push(completion.id);
    }

    fn step_until(&mut self, so: impl Fn(&World) -> bool) {
        let ends = (0..10_000).any(|_| {
            self.step();
            so(self)
        });
        assert!(ends, "an operation waits for ever, though no time passes");
    }

    /// In the file of the last but one.
    fn next_segment(&mut self, segment: u64) {
        let recycled = segment.checked_sub(2).filter(|old| *old > 0).map(SegmentId);
        self.step_until(|world| {
            world.reads.is_empty() && world.writes.iter().all(|write| world.done.contains(&write.0))
        });
        self.writes.retain(|write| Some(write.1) != recycled);
        let (segment, bytes, zeros) = (SegmentId(segment), SEGMENT_BYTES, Zeros::None);
        let id = self.submit(|id| Operation::PrepareSegment { id, segment, bytes, recycled, zeros });
        self.step_until(|world| world.done.contains(&id));
    }

    fn read(&mut self, back: usize) {
        let write = self.writes.iter().rev().filter(|write| self.done.contains(&write.0)).nth(back);
        let Some((_, segment, offset, bytes)) = write.cloned() else { return };
        let location = RecordLocation { log: LOG, segment, offset, bytes: bytes.len() as u32 };
        let id = self.submit(|id| Operation::Read { id, location });
        self.reads.push((id, bytes));
    }
}
