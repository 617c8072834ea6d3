//! The objects of an archive once they are opened, a point in its history, and a replica's report to an empty one.

use assize_ctl::archive::bases::Base;
use assize_ctl::archive::slots::{Body, Head};
use assize_ctl::cli::Point;
use assize_node::bootstrap::Founders;
use assize_setup::config::{DomainVersion, Entropy, FormatArgs};
use assize_setup::report;
use assize_wal::Superblock;
use assize_wire::manifest::{Manifest, StripeRef};
use assize_wire::{ClusterId, DomainId, Hash, ReplicaId, ShardId, Slot, StreamTime, StripeId};

use crate::{bytes_of, input};

pub(crate) fn archive(parser: u8, data: &[u8]) -> Option<()> {
    match parser % 5 {
        0 => assert_eq!(Head::parse(data)?.encode(), data),
        1 => assert_eq!(Body::parse(data)?.encode(), data),
        2 => assert!(Base::parse(&serde_json::to_vec(&Base::parse(data)?).unwrap()).is_some()),
        3 => {
            let point: Point = str::from_utf8(data).ok()?.parse().ok()?;
            assert_eq!(point.to_string().trim_start_matches("slot ").parse(), Ok(point));
        }
        _ => drop(report::parse(data, Founders(3))?),
    }
    Some(())
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let stripe: [u8; 96] = [7; 96];
    let named = StripeRef {
        id: StripeId { shard: ShardId(0), hash: Hash::of(&stripe) },
        home_mask: 1,
        slices: 0,
        events: 1,
        bytes: 96,
    };
    let manifest = Manifest {
        slot: Slot(1),
        time: StreamTime(2),
        previous: Hash::ZERO,
        checkpoint: false,
        stripes: vec![named],
        controls: vec![],
    }
    .encode();
    let base: &str = r#"{"first_time_ns":0,"files":[{"path":"log-00000/0","bytes":1,"pieces":["1-a",null]}],"catalog":{"version":1,
        "cluster":"1","replica":0,"replicas":1,"first_slot":0,"slot":1,"time_ns":1,"digest":"","entities":0,"live_keys":0,
        "taken_at_ns":1,"bytes":1,"shared_bytes":0}}"#;
    let entropy = Entropy { cluster: ClusterId(1), routing_seed: 2, body_seed: 3, record_key: 4 };
    let agreed = FormatArgs::default()
        .agreed(1, vec![DomainVersion { id: DomainId(1), version: 1, name: "a".into() }], &entropy)
        .unwrap();
    let superblock = Superblock {
        parameters: agreed.encode(),
        ..Superblock::first(ClusterId(1), ReplicaId(0), 4, 1 << 20)
    };
    vec![
        input(0, &[&Head::NONE.encode()]),
        input(
            1,
            &[&bytes_of(&[1, 2, 3, 4]), &(manifest.len() as u32).to_le_bytes(), &manifest, &[9; 32], &stripe],
        ),
        input(2, &[base.as_bytes()]),
        input(3, &[b"2026-03-02T09:14:00.5+01:00"]),
        input(4, &[&report::of_formatted(superblock, 5, [1, 0, 0, 0], Founders(3))]),
    ]
}
