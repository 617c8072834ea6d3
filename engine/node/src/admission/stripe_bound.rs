//! How many events a stripe may have so that their changes fit one record of the outcome stream (B24).
//!
//! Invariant: whatever peers say, a stripe may have one event, and no more of the widest kind than fit here.

use assize_domain::DomainRegistry;
use assize_wire::limits::ENTITY_STATE_BYTES_MAX;
use assize_wire::submitters::RUN_BYTES_MAX;

use crate::limits::{OUTCOME_BYTES_MAX, changes_bytes, changes_bytes_max, declared_bytes};
use crate::messages::Widest;

/// An event changes only the entities that it names, or the bytes that it declares. So narrow events need less
/// room than the widest.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StripeBound {
    /// So many events of the widest kind fit here, and at each replica that keeps changes.
    own: u32,
    least: u32,
    /// The least that any peer has named.
    of_peers: Option<u32>,
    changes_bytes_max: u64,
    state_bytes: usize,
}

impl StripeBound {
    /// `own` is none where this replica's changes bound nothing.
    pub(crate) fn new(own: Option<u32>, domains: &DomainRegistry) -> StripeBound {
        let (own, state_bytes) =
            (own.unwrap_or(u32::MAX), domains.state_bytes_max().max(ENTITY_STATE_BYTES_MAX));
        StripeBound {
            own,
            least: own,
            of_peers: None,
            changes_bytes_max: changes_bytes_max(domains),
            state_bytes,
        }
    }

    /// A peer has room for so many events of the widest kind.
    pub(crate) fn lower(&mut self, events: u32) {
        self.least = events.clamp(1, self.least);
        self.of_peers = Some(self.of_peers.map_or(events, |least| least.min(events)));
    }

    /// Takes the place of the bound for other domains. Peers have the bytes that they had, for events of a new width.
    pub(crate) fn follow(&mut self, earlier: &StripeBound) {
        if let Some(events) = earlier.of_peers {
            let bytes = |bound: &StripeBound| OUTCOME_BYTES_MAX + bound.changes_bytes_max;
            self.lower(
                events.min((u64::from(events) * bytes(earlier) / bytes(self)).try_into().unwrap_or(u32::MAX)),
            );
        }
    }

    /// Of events that are no wider than this.
    pub(super) fn events(&self, widest: Widest) -> u32 {
        // Each request asks this, and a division takes long.
        if self.least == u32::MAX {
            return u32::MAX;
        }
        let bytes = |changes: u64| OUTCOME_BYTES_MAX + RUN_BYTES_MAX as u64 + changes;
        let changes: u64 = changes_bytes(widest.entities, self.state_bytes)
            .max(declared_bytes(widest.width))
            .min(self.changes_bytes_max);
        (u64::from(self.least) * bytes(self.changes_bytes_max) / bytes(changes))
            .try_into()
            .unwrap_or(u32::MAX)
    }

    /// So many stripes take no more room than this number of the widest events.
    pub(super) fn widest_in(&self, stripes: usize) -> u64 {
        u64::from(self.own) * stripes as u64
    }

    /// Panics when the invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        assert!((1..=self.own).contains(&self.least), "B24: {self:?}");
    }
}

#[cfg(test)]
mod tests {
    use assize_wire::annex::Detail;

    use super::*;

    fn naming(entities: usize) -> Widest {
        Widest { entities, ..Widest::default() }
    }

    #[test]
    fn b24_an_event_that_reaches_counts_by_its_declared_bytes_however_wide_the_records_are() {
        let room = OUTCOME_BYTES_MAX + changes_bytes(192, 250);
        let bound = StripeBound {
            own: 200,
            least: 200,
            of_peers: None,
            changes_bytes_max: changes_bytes(192, 250),
            state_bytes: 250,
        };
        for kib in 1..=24 {
            let events = bound.events(Widest { width: kib * 8, ..naming(1) });
            // Beside its changes an event has its first entity, and may begin a run of submitters.
            let bytes = OUTCOME_BYTES_MAX + 17 + 1024 * kib as u64;
            assert!(u64::from(events) * bytes <= 200 * (room + RUN_BYTES_MAX as u64), "{kib} KiB");
            assert!(u64::from(events) * bytes > 180 * room, "{kib} KiB leave the room unused");
        }
    }

    #[test]
    fn b24_a_stripe_takes_more_events_the_fewer_entities_they_name() {
        let mut bound = StripeBound {
            own: 1150,
            least: 1150,
            of_peers: None,
            changes_bytes_max: changes_bytes(16, 128),
            state_bytes: 128,
        };
        let bytes = |entities| OUTCOME_BYTES_MAX + Detail::states_bytes_max(entities, 128);
        assert!(
            (0..=16)
                .all(|entities| u64::from(bound.events(naming(entities))) * bytes(entities)
                    <= 1150 * bytes(16))
        );
        assert!(bound.events(naming(2)) > 4096 && bound.events(naming(16)) == 1150);
        [100, 500].into_iter().for_each(|events| bound.lower(events));
        assert_eq!(bound.events(naming(16)), 100);
    }
}
