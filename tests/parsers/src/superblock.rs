//! The superblock, and the parameters that it stores.

use assize_node::agreed::{Agreed, DomainVersion, Journals, lock_of};
use assize_wal::limits::SUPERBLOCK_COPY_BYTES;
use assize_wal::{BLOCK_BYTES, Block, Quarantine, Superblock};
use assize_wire::peer::Generation;
use assize_wire::{ClusterId, DomainId, EngineVersion, EventKey, ReplicaId, Slot};

use crate::input;
use crate::peer::list;

pub(crate) fn superblock(parser: u8, data: &[u8]) -> Option<()> {
    if parser.is_multiple_of(2) { copy(data) } else { parameters(data) }
}

/// One copy, without its checksum and the zeros at its end. Each update writes again what a start has read, so that
/// must lose nothing.
fn copy(data: &[u8]) -> Option<()> {
    let mut bytes = data.to_vec();
    bytes.resize(SUPERBLOCK_COPY_BYTES, 0);
    bytes[8..12].fill(0);
    let checksum = crc32c::crc32c(&bytes);
    bytes[8..12].copy_from_slice(&checksum.to_le_bytes());
    let blocks: Vec<Block> = bytes.as_chunks::<BLOCK_BYTES>().0.iter().copied().map(Block).collect();
    let read = Superblock::decode(&blocks).ok()?;
    assert_eq!(Superblock::decode(&read.encode()), Ok(read));
    Some(())
}

/// Each of the three layouts has one way to write them.
fn parameters(data: &[u8]) -> Option<()> {
    let (journals, mut plain) = (Journals::named_in(data), data.to_vec());
    Journals::remove_from(&mut plain);
    journals.inspect(|journals| assert_eq!(journals.add_to(plain.clone()), data));
    let read = Agreed::decode(data).ok()?;
    assert_eq!(Agreed::decode(&plain).as_ref(), Ok(&read));
    let lock = lock_of(data);
    assert!(lock <= EngineVersion::NEWEST);
    let is_locked_so = |version| plain == read.locked(EngineVersion(version));
    assert!(plain == read.encode() || (0..=lock.0).any(is_locked_so));
    Some(())
}

pub(crate) fn agreed() -> Agreed {
    Agreed {
        cluster: ClusterId(1),
        replicas: 3,
        copies: 2,
        shard_count: 1,
        warden_ttl_ns: 60_000_000_000,
        warden_capacity: 64,
        entity_capacity: 256,
        event_payload_bytes_max: 256,
        event_entities_max: 4,
        stripe_bytes_max: 4096,
        stripe_events_max: 16,
        window_max: 4,
        capacity_window: 8,
        clock_skew_ns_max: 1_000_000_000,
        clock_rate_error_ppm_max: 100,
        routing_seed: 2,
        body_seed: 3,
        domains: vec![DomainVersion { id: DomainId(1), version: 1, name: "inventory".into() }],
    }
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let locked = agreed().locked(EngineVersion::V7);
    let journaled = Journals { directory: b"journals", count: 2 }.add_to(locked.clone());
    let first = Superblock::first(ClusterId(1), ReplicaId(0), 2, 1 << 16);
    let mut later = Superblock {
        quarantine: Some(Quarantine::REBUILD),
        list: Some(list()),
        declared: vec![(Slot(3), EventKey(4))],
        parameters: journaled.clone(),
        ..first.clone()
    };
    for id in [0, 1, 6, 7].map(ReplicaId) {
        later.generations.learn(id, Generation::first(9));
        later.meetings[id] = 2;
    }
    let copies = [first, later].map(|superblock| input(0, &[&superblock.encode()[0].0[..1024]]));
    copies
        .into_iter()
        .chain([agreed().encode(), locked, journaled].map(|bytes| input(1, &[&bytes])))
        .collect()
}
