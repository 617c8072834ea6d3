//! The slots below the checkpoint that the logs still have. A start does not need them, but a peer that lags may (E21).
//!
//! The checkpoint names the manifest of its slot, and each manifest names the one below. So that chain says which
//! accepts are the chosen ones, whatever their ballots are and whatever is damaged around them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_wire::{Ballot, Hash, Slot, StripeId};

use super::AcceptRead;
use super::scan::{LogScan, ScannedRecord};
use crate::header::{Entry, RecordLocation};
use crate::superblock::CheckpointRef;

/// A chosen slot that the checkpoint covers, and whose records are all whole.
#[derive(Clone, Debug)]
pub struct KeptSlot {
    /// The slot.
    pub slot: Slot,
    /// The ballot of its accept.
    pub ballot: Ballot,
    /// Where that accept lies.
    pub location: RecordLocation,
    /// The stripes that it names, and where they lie.
    pub stripes: Vec<(StripeId, RecordLocation)>,
}

/// Those that end with the checkpoint's slot, ascending and without a gap. `stripes` are all whole ones, in order.
pub(super) fn find(
    scans: &[LogScan],
    checkpoint: CheckpointRef,
    stripes: &[(StripeId, RecordLocation)],
    parse: &mut dyn FnMut(&[u8]) -> Option<AcceptRead>,
) -> Vec<KeptSlot> {
    let mut accepts: BTreeMap<(Slot, Hash), (Ballot, &ScannedRecord)> = BTreeMap::new();
    for record in scans.iter().flat_map(|scan| &scan.records) {
        if let Entry::Accept { slot, ballot, manifest } = record.header.entry
            && slot <= checkpoint.slot
        {
            accepts.insert((slot, manifest), (ballot, record));
        }
    }
    let locate = |id: &StripeId| stripes.binary_search_by_key(id, |(id, _)| *id).ok().map(|at| stripes[at]);
    let mut kept = Vec::new();
    let mut manifest = checkpoint.manifest;
    for slot in (1..=checkpoint.slot.0).rev().map(Slot) {
        let Some(&(ballot, record)) = accepts.get(&(slot, manifest)) else { break };
        let Some(read) = parse(&record.payload) else { break };
        let Some(stripes) = read.stripes.iter().map(locate).collect() else { break };
        kept.push(KeptSlot { slot, ballot, location: record.location, stripes });
        manifest = read.previous;
    }
    kept.reverse();
    kept
}
