//! Large chunks of outcomes, which are packed only where that is worth its time.

use assize_wal::follow::read_record;
use assize_wal::memory::{MemoryDevice, Random};
use assize_wal::operation::Device;
use assize_wal::salvage::{Salvage, copy};
use assize_wal::{Entry, Log, LogConfig, LogIdentity, LogStart};
use assize_wire::{Incarnation, LogId, ShardId, Slot, StreamTime};

use crate::common::identity;

#[test]
fn l14_a_chunk_that_packs_badly_is_stored_plain_and_each_chunk_comes_back_whole() {
    let identity = LogIdentity { segment_bytes: 4 << 20, ..identity(LogId(1)) };
    let mut log = Log::new(identity, LogConfig::default(), LogStart::fresh(Incarnation(1)));
    let mut device = MemoryDevice::new(1);
    let mut random = Random(1);
    let mut chunk = copy(&[]);
    // Packing would save a sixteenth of words with seven bytes, and over half of those with three.
    for (slot, (varying_bytes, is_packed)) in (1..).zip([(7, false), (3, true), (7, false), (7, false)]) {
        let words = (0..40_000).map(|_| random.next_u64() >> (64 - 8 * varying_bytes));
        let payload: Vec<u8> = words.flat_map(u64::to_le_bytes).collect();
        chunk.clear();
        chunk.extend_from_slice(&payload);
        let entry = Entry::Outcomes {
            shard: ShardId(0),
            first: Slot(slot),
            last: Slot(slot),
            time: StreamTime(slot),
        };
        log.append_chunk(entry, &mut chunk).unwrap();
        while log.has_unwritten() {
            std::iter::from_fn(|| log.poll_operation()).for_each(|operation| device.submit(operation));
            device.poll().into_iter().for_each(|completion| log.handle_completion(completion).unwrap());
        }
        let durable = log.poll_durable().unwrap();
        log.recycle(durable.buffer);

        let record = read_record(&mut device, identity, durable.location).unwrap();
        assert_eq!(record.header.packed, is_packed, "slot {slot}");
        assert!(record.buffer.payload() == payload, "slot {slot}");
        let repaired = Salvage { identity, header: record.header }.of_payload(&payload);
        assert!(repaired.is_some(), "E7: a peer's plain bytes give the same record");
    }
}
