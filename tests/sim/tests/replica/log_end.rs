//! One bit turns over in the last records of a single replica, which has crashed just after an answer.

use assize_node::LogIds;
use assize_sim::bank::Op;
use assize_sim::cluster::ClusterWorld;
use assize_sim::frames::event;
use assize_sim::left::recover_at_start;
use assize_sim::shape::{EPOCH_NS, Shape};
use assize_wal::recovery::{Peers, ScannedRecord, scan_log};
use assize_wal::superblock::find;
use assize_wal::{RecordLocation, SegmentReader};
use assize_wire::EngineVersion;

/// BitCorrectedAtStart. Before version 8 stripes and accepts are records of their own.
#[test]
fn e24_no_wrong_bit_at_the_end_of_a_log_costs_an_answered_event() {
    let today =
        Shape { shards: 2, segment_bytes: 64 << 10, lock: EngineVersion::NEWEST, ..Shape::smallest() };
    let older = Shape { shards: 1, ..today }.with_older_program(EngineVersion::V6);
    for shape in [older, today, Shape { cores: 2, ..today }] {
        let Shape { lock, cores, .. } = shape;
        let mut world = ClusterWorld::serving(shape, 1);
        for account in 1..=6 {
            let deposit = Op::Deposit { account, amount: 5, extra: 0 };
            world.submit(&[event(account, EPOCH_NS + shape.ttl_ns / 2, &deposit)]);
            world.await_answers();
        }
        world.crash();
        let device = &mut world.replica().disk.device;
        let superblock = find([0, 1].map(|copy| device.read_superblock(copy).unwrap())).unwrap().superblock;
        let answered = recover_at_start(device, &superblock, 1).unwrap().accepted_through;
        let mut last: Vec<ScannedRecord> = Vec::new();
        for cut in superblock.cuts.iter().filter(|cut| LogIds::are_stripes(cut.log)) {
            let records = scan_log(device, &superblock, cut.log, Peers::None).unwrap().records;
            last.extend(records.into_iter().rev().take(3));
        }
        for record in &last {
            let RecordLocation { log, segment, offset, bytes } = record.location;
            let used = 128 + u64::from(record.header.payload_bytes);
            for byte in (0..used).step_by(11).chain([u64::from(bytes) - 1]) {
                device.flip_bit(log, segment, offset + byte, (byte % 8) as u8);
                let found = recover_at_start(device, &superblock, 1).map(|found| found.accepted_through);
                assert_eq!(found, Ok(answered), "{lock:?}, {cores} cores: byte {byte} of {record:?}");
                device.flip_bit(log, segment, offset + byte, (byte % 8) as u8);
            }
        }
        // The checker reads the disk without any correction, so the start must have rewritten all of them.
        for (record, byte) in last.iter().zip([150, 45, 9, 200, 0, 104]) {
            world.replica().disk.spoil(record.location, byte);
        }
        world.serve();
        world.check_disk();
        world.run(200);
        world.finish();
    }
}
