//! Small slots, whose accepts enclose their stripes.

use assize_wal::follow::read_record;
use assize_wal::operation::{Device, SegmentReader};
use assize_wal::recovery::{AcceptRead, recover};
use assize_wal::salvage::copy;
use assize_wal::superblock::find;
use assize_wal::{BLOCK_BYTES, Entry, Mark, SegmentId};
use assize_wire::accept::Accept;
use assize_wire::manifest::{Manifest, StripeRef};
use assize_wire::{Ballot, Hash, ReplicaId, ShardId, Slot, StreamTime, StripeId};

use crate::acceptor::peers;
use crate::common::{LOGS, Replica, identity};

/// A replica that has accepted one small slot, and the payload of that accept.
pub(crate) fn with_small_slot() -> (Replica, Vec<u8>) {
    let mut replica = Replica::format(1);
    let Replica { device, logs, .. } = &mut replica;
    let log = logs.get_mut(&LOGS[0]).unwrap();
    log.use_version_8();
    let stripes = [0, 1].map(|shard| {
        let id = StripeId { shard: ShardId(shard.into()), hash: Hash::of(&[shard; 160]) };
        log.append(Entry::Stripe(id), copy(&[shard; 160])).unwrap();
        StripeRef { id, home_mask: 1, slices: 0, events: 1, bytes: 160 }
    });
    let (slot, ballot) = (Slot(1), Ballot::new(1, ReplicaId(0)));
    let manifest = Manifest {
        slot,
        time: StreamTime(1),
        previous: Hash::ZERO,
        checkpoint: false,
        stripes: stripes.into(),
        controls: vec![],
    }
    .encode();
    let accept = Accept::encode(ballot, true, Slot::ZERO, &manifest);
    log.append(Entry::Accept { slot, ballot, manifest: Hash::of(&manifest) }, copy(&accept)).unwrap();
    while log.has_unwritten() {
        std::iter::from_fn(|| log.poll_operation()).for_each(|operation| device.submit(operation));
        device.poll().into_iter().for_each(|completion| log.handle_completion(completion).unwrap());
    }
    assert_eq!(
        (std::iter::from_fn(|| log.poll_durable()).count(), log.durable_through()),
        (3, BLOCK_BYTES as u64)
    );
    (replica, accept.to_vec())
}

#[test]
fn l12_a_small_slot_takes_one_block_and_no_changed_byte_hides_it() {
    let (Replica { mut device, .. }, accept) = with_small_slot();
    let superblock = find([0, 1].map(|copy| device.read_superblock(copy).unwrap())).unwrap().superblock;
    let found = recover(&mut device, &superblock, &mut AcceptRead::parse, peers()).unwrap();
    let (id, place) = found.accepted[0].stripes[1];
    let record = read_record(&mut device, identity(place.log), place).unwrap();
    assert_eq!(record.clone().into_part(Some(id.shard)).payload(), [1; 160]);
    assert_eq!((record.into_part(None).payload(), found.doubtful.len()), (&accept[..], 0));
    for byte in (0..128).chain((128..4096).step_by(61)) {
        device.flip_bit(place.log, place.segment, byte, byte as u8 % 8);
        let found = recover(&mut device, &superblock, &mut AcceptRead::parse, peers()).unwrap();
        assert_eq!((found.accepted.len(), found.doubtful.len()), (0, 1), "byte {byte}");
        device.flip_bit(place.log, place.segment, byte, byte as u8 % 8);
    }
}

/// CheckpointRemembersMarks
#[test]
fn l16_an_accept_that_decays_below_the_cut_of_a_checkpoint_is_damaged() {
    let (Replica { mut device, logs, .. }, _) = with_small_slot();
    let mut superblock = find([0, 1].map(|copy| device.read_superblock(copy).unwrap())).unwrap().superblock;
    superblock.cuts = vec![logs[&LOGS[0]].cut(SegmentId(0))];
    superblock.remember(&[Mark { ballot: Ballot::new(1, ReplicaId(0)), slot: Slot(1) }]);
    let found = recover(&mut device, &superblock, &mut AcceptRead::parse, peers()).unwrap();
    assert_eq!((found.accepted.len(), found.damaged.len()), (1, 0));
    device.flip_bit(LOGS[0], SegmentId(0), 300, 0);
    let found = recover(&mut device, &superblock, &mut AcceptRead::parse, peers()).unwrap();
    assert_eq!((found.accepted.len(), found.damaged.len()), (0, 1));
}
