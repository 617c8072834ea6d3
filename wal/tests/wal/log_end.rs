//! Damage in the last records of a replica without peers (E24, E25).

use assize_wal::memory::MemoryDevice;
use assize_wal::recovery::{AcceptRead, Peers, Recovered, examine_log, judge};
use assize_wal::superblock::find;
use assize_wal::{BLOCK_BYTES, Block, SegmentId, SegmentReader};
use zerocopy::IntoBytes;

use crate::common::{LOGS, Replica, read_accept};
use crate::enclosed::with_small_slot;

/// What a start makes of the logs of stripes.
fn examined(device: &mut MemoryDevice, mut parse: fn(&[u8]) -> Option<AcceptRead>) -> Recovered {
    let superblock = find([0, 1].map(|copy| device.read_superblock(copy).unwrap())).unwrap().superblock;
    let scans =
        [LOGS[0], LOGS[1]].map(|log| examine_log(device, &superblock, log, Peers::None, false).unwrap());
    judge(scans.into(), &superblock, &mut parse, Peers::None).unwrap()
}

/// Of each end that is cut off with a slot, whether it looks torn.
fn cut_off(found: &Recovered) -> Vec<bool> {
    found.cut_off.iter().map(|end| end.looks_torn).collect()
}

/// BitCorrectedAtStart
#[test]
fn e24_every_bit_of_a_last_record_is_corrected() {
    let (Replica { mut device, .. }, _) = with_small_slot();
    let whole = device.bytes(LOGS[0], SegmentId(0))[..BLOCK_BYTES].to_vec();
    let of_header = 0..8 * 128;
    for bit in of_header.chain((8 * 128..8 * BLOCK_BYTES as u64).step_by(23)) {
        device.flip_bit(LOGS[0], SegmentId(0), bit / 8, (bit % 8) as u8);
        let found = examined(&mut device, AcceptRead::parse);
        assert_eq!(
            (found.accepted.len(), found.corrected.len(), cut_off(&found)),
            (1, 1, vec![]),
            "bit {bit}"
        );
        assert!(found.corrected[0].blocks.as_bytes() == whole, "bit {bit}");
        device.flip_bit(LOGS[0], SegmentId(0), bit / 8, (bit % 8) as u8);
    }
}

/// DamagedEndReported
#[test]
fn e25_no_changed_bytes_in_a_last_slot_pass_for_a_torn_write() {
    let (Replica { device, .. }, _) = with_small_slot();
    let single = (0..128).chain((128..BLOCK_BYTES).step_by(61)).map(|byte| byte..byte + 1);
    for bytes in single.chain([0..128, 0..BLOCK_BYTES]) {
        let mut device = device.clone();
        let mut block = Block::ZERO;
        block.0.copy_from_slice(&device.bytes(LOGS[0], SegmentId(0))[..BLOCK_BYTES]);
        block.0[bytes.clone()].iter_mut().for_each(|byte| *byte ^= 0x81);
        device.write_durably(LOGS[0], SegmentId(0), 0, &[block]);
        let found = examined(&mut device, AcceptRead::parse);
        assert_eq!((found.accepted.len(), cut_off(&found)), (0, vec![false]), "bytes {bytes:?}");
    }
}

/// DamagedEndReported: a stripe and both copies of its accept.
#[test]
fn e25_damage_across_several_last_records_is_reported_once() {
    let mut replica = Replica::format(1);
    replica.pump(60).unwrap();
    replica.stripe(0, 500);
    replica.accept();
    while replica.model.promised == 0 {
        replica.pump(1).unwrap();
    }
    for blocks in [0..1, 1..3, 0..3] {
        let mut device = replica.device.clone();
        for block in blocks.clone() {
            (150..152).for_each(|byte| device.flip_bit(LOGS[0], SegmentId(0), block * 4096 + byte, 0));
        }
        let found = examined(&mut device, read_accept);
        assert_eq!((found.accepted.len(), cut_off(&found)), (0, vec![false]), "blocks {blocks:?}");
    }
}

/// DamagedEndReported
#[test]
fn e25_a_write_that_a_crash_tore_in_a_fresh_segment_raises_no_alarm() {
    let mut torn = 0;
    for seed in 0..200 {
        let mut replica = Replica::format(seed);
        for _ in 0..2 {
            replica.pump(60).unwrap();
            replica.stripe(0, 9_000);
            replica.accept();
            replica.pump(1).unwrap();
            replica.device.crash(seed);
            let ends = cut_off(&examined(&mut replica.device, read_accept));
            assert!(!ends.contains(&false), "seed {seed}");
            torn += ends.len();
            replica.start().unwrap();
        }
    }
    assert!(torn > 20, "only {torn} accepts were cut off");
}
