//! Chosen slots for the archive: their bytes, and how they are found in the logs of a running replica (Y1).

mod reader;

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_shards::StripeBytes;
use assize_wire::manifest::{Manifest, Ordered};
use assize_wire::{Hash, ShardId, Slot};

pub use assize_consensus::LogTip;
pub use reader::{ChosenReader, outcome_tail};

use crate::ReplayedSlot;

/// Whether the archive needs this slot although no event may follow it (Y18). Slot 1 only begins an empty cluster.
#[must_use]
pub fn is_switch(manifest: &Manifest) -> bool {
    !manifest.controls.is_empty() && manifest.slot > Slot(1)
}

/// The first bytes of a manifest's hash, as one number that another thread can read.
#[must_use]
pub fn fingerprint(manifest: Hash) -> u64 {
    u64::from_le_bytes(core::array::from_fn(|at| manifest.0[at]))
}

/// Appends the length of the manifest in four bytes and the manifest. For each stripe follow the digest of its
/// outcomes, or zeros, and its bytes.
///
/// # Panics
/// Unless the slot has a stripe for each that its manifest names, in that order. Nobody could parse it otherwise.
pub fn encode_slot(slot: &ReplayedSlot, out: &mut Vec<u8>) {
    check_stripes(slot);
    let manifest: Vec<u8> = slot.ordered.manifest.encode();
    out.extend_from_slice(&(manifest.len() as u32).to_le_bytes());
    out.extend_from_slice(&manifest);
    for (shard, bytes) in &slot.stripes {
        out.extend_from_slice(
            &slot.digests.iter().find(|(of, _)| of == shard).map_or(Hash::ZERO, |(_, digest)| *digest).0,
        );
        out.extend_from_slice((**bytes).as_ref());
    }
}

/// Y1. It looks at shards alone: lengths and hashes come from a disk, and [`parse_slot`] judges those.
fn check_stripes(slot: &ReplayedSlot) {
    let manifest = &slot.ordered.manifest;
    let named: Vec<ShardId> = manifest.stripes.iter().map(|named| named.id.shard).collect();
    let present: Vec<ShardId> = slot.stripes.iter().map(|(shard, _)| *shard).collect();
    assert_eq!(present, named, "Y1: the stripes of slot {}", manifest.slot);
}

/// Takes a slot off the front. None unless its stripes are those that its manifest names.
pub fn parse_slot(rest: &mut &[u8]) -> Option<ReplayedSlot> {
    let length = u32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?);
    let bytes: &[u8] = rest.split_off(..length as usize)?;
    let ordered = Ordered { manifest: Manifest::parse(bytes).ok()?, hash: Hash::of(bytes) };
    let (mut stripes, mut digests) = (Vec::new(), Vec::new());
    for named in &ordered.manifest.stripes {
        let digest = Hash(rest.split_off(..32)?.try_into().ok()?);
        let bytes: &[u8] = rest
            .split_off(..named.bytes as usize)
            .filter(|bytes| assize_lanes::hash(bytes) == named.id.hash.0)?;
        digests.extend((digest != Hash::ZERO).then_some((named.id.shard, digest)));
        stripes.push((named.id.shard, Arc::new(bytes.to_vec()) as StripeBytes));
    }
    Some(ReplayedSlot { ordered, stripes, digests })
}
