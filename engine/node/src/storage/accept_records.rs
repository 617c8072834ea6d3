//! Where the accept records lie. A peer that lacks slots which the Docket no longer has in memory is sent them from
//! here (P7).

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_consensus::limits::FETCH_SLOTS_MAX;
use assize_wal::{BlockBuffer, Entry, RecordLocation};
use assize_wire::accept::{ACCEPT_HEADER_BYTES, Accept};
use assize_wire::manifest::Ordered;
use assize_wire::{Hash, ReplicaId, Slot};

use super::{ReadFor, Storage};

/// On the core that runs the Docket.
#[derive(Debug, Default)]
pub(super) struct AcceptRecords {
    /// Of the slots whose log is kept.
    places: BTreeMap<Slot, RecordLocation>,
    /// Manifests that a peer is to be sent, while they are read.
    fetching: Vec<Fetching>,
}

/// Manifests for one peer.
#[derive(Debug)]
struct Fetching {
    to: ReplicaId,
    slots: BTreeMap<Slot, Option<Arc<Ordered>>>,
}

impl AcceptRecords {
    /// As recovery found them.
    pub(super) fn new(places: BTreeMap<Slot, RecordLocation>) -> AcceptRecords {
        AcceptRecords { places, fetching: Vec::new() }
    }

    /// A checkpoint covers everything through this slot.
    pub(super) fn handle_checkpoint(&mut self, through: Slot) {
        self.places.retain(|slot, _| *slot > through);
    }
}

impl<T: Copy> Storage<T> {
    /// Writes an accept record.
    pub(crate) fn append_accept(&mut self, entry: Entry, buffer: BlockBuffer, now: u64) {
        if let Err(full) = self.log.append(entry, buffer) {
            panic!("no room for the accept record {:?}, for which a reserve is kept", full.entry);
        }
        self.log_busy_since = Some(now);
    }

    /// An accept record is durable.
    pub(super) fn note_accept(&mut self, slot: Slot, location: RecordLocation) {
        self.retention.note_slot(location.segment, slot);
        self.accepts.places.insert(slot, location);
    }

    /// Begins to read what a peer lacks. False if the log does not reach back so far any more.
    pub(crate) fn read_accepts(&mut self, to: ReplicaId, from: Slot, through: Slot) -> bool {
        // E22: it asks again before they have come, if the disk is slow.
        let is_same = |fetching: &Fetching| fetching.to == to && fetching.slots.keys().next() == Some(&from);
        if self.accepts.fetching.iter().any(is_same) {
            return true;
        }
        self.give_up_fetching(to);
        let places = self.accepts.places.range(from..=through).take(FETCH_SLOTS_MAX as usize);
        let places: Vec<(Slot, RecordLocation)> = places.map(|(slot, at)| (*slot, *at)).collect();
        if places.first().is_none_or(|(slot, _)| *slot != from) {
            return false;
        }
        let slots = places.iter().map(|(slot, _)| (*slot, None)).collect();
        self.accepts.fetching.push(Fetching { to, slots });
        for (slot, location) in places {
            if !self.is_reading(ReadFor::Fetch(to, slot)) {
                self.read_back(location, ReadFor::Fetch(to, slot));
            }
        }
        true
    }

    /// A record was read for a peer. With the last one, returns all that it is to be sent.
    pub(crate) fn take_accept(
        &mut self,
        to: ReplicaId,
        slot: Slot,
        payload: &[u8],
    ) -> Option<Vec<Arc<Ordered>>> {
        let accept = match Accept::parse(payload) {
            Ok(accept) => accept,
            Err(error) => panic!("the accept record of slot {slot} is whole and cannot be read: {error}"),
        };
        let hash = Hash::of(&payload[ACCEPT_HEADER_BYTES..]);
        let fetching = &mut self.accepts.fetching;
        let at = fetching.iter().position(|fetching| fetching.to == to)?;
        if let Some(place) = fetching[at].slots.get_mut(&slot) {
            *place = Some(Arc::new(Ordered { manifest: accept.manifest, hash }));
        }
        let complete = fetching[at].slots.values().all(Option::is_some);
        complete.then(|| fetching.swap_remove(at).slots.into_values().flatten().collect())
    }

    /// What a peer wants cannot be read, or it wants something else.
    pub(crate) fn give_up_fetching(&mut self, to: ReplicaId) {
        self.accepts.fetching.retain(|fetching| fetching.to != to);
    }
}
