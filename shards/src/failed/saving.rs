//! A checkpoint stores each failed event in pieces, as entities of domain 0. They follow each other in their order.
//!
//! The id of a piece has the failed event's id in its low 8 bytes. Then come the number of its later pieces (4 bytes),
//! and in the last byte [`TAG`].

use alloc::vec::Vec;

use assize_wire::EntityId;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::SavedEntity;
use assize_wire::failed::{CAUSE_BYTES_MAX, FailedEvent};
use assize_wire::large::LARGE_STATE_BYTES_MAX;
use assize_wire::version::ENGINE;

use super::FailedEvents;

impl FailedEvents {
    /// Each piece, encoded.
    pub(crate) fn saved(&self) -> impl Iterator<Item = Vec<u8>> {
        self.events.values().flat_map(|event| {
            let bytes = event.encode();
            let pieces = bytes.chunks(LARGE_STATE_BYTES_MAX);
            let later = (0..pieces.len() as u128).rev();
            let saved = pieces.zip(later).map(|(state, later)| {
                let id = EntityId(TAG << 120 | later << 64 | u128::from(event.id));
                let mut saved = Vec::new();
                SavedEntity { domain: ENGINE, id, state }.encode(&mut saved);
                saved
            });
            saved.collect::<Vec<_>>()
        })
    }

    /// The most that those come to.
    pub(crate) fn saved_bytes_max(&self) -> usize {
        self.bytes + self.bytes / 128 + self.events.len() * (CAUSE_BYTES_MAX + 128)
    }

    /// Takes the next piece back. False if it ends something that is no failed event, or one that is there already.
    pub(crate) fn restore(&mut self, piece: EntityId, state: &[u8]) -> bool {
        self.restoring.extend_from_slice(state);
        if (piece.0 >> 64) as u32 > 0 {
            return true;
        }
        let bytes = core::mem::take(&mut self.restoring);
        canary::armed(Canary::FailedNotRestored)
            || FailedEvent::parse(piece.0 as u64, &bytes).is_some_and(|event| self.insert(event))
    }
}

/// The id of the failed event, if an entity of domain 0 is a piece of one.
pub(crate) fn id_in(entity: EntityId) -> Option<u64> {
    (entity.0 >> 120 == TAG).then_some(entity.0 as u64)
}

/// Sources and parameters have 0 there.
const TAG: u128 = 1;
