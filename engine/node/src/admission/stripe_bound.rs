//! How many events a stripe may have so that their changes fit one record of the outcome stream (B24).
//!
//! Invariant: whatever peers say, a stripe may have one event, and no more of the widest kind than fit here.

use assize_domain::DomainRegistry;
use assize_wire::limits::ENTITY_STATE_BYTES_MAX;
use assize_wire::submitters::RUN_BYTES_MAX;

use crate::limits::{OUTCOME_BYTES_MAX, changes_bytes, changes_bytes_max};

/// An event changes only the entities that it names, so narrow events need less room than the widest.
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

    /// Of events that name at most so many entities.
    pub(super) fn events(&self, entities: usize) -> u32 {
        // Each request asks this, and a division takes long.
        if self.least == u32::MAX {
            return u32::MAX;
        }
        let bytes = |changes: u64| OUTCOME_BYTES_MAX + RUN_BYTES_MAX as u64 + changes;
        let changes: u64 = changes_bytes(entities, self.state_bytes).min(self.changes_bytes_max);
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
            (0..=16).all(|entities| u64::from(bound.events(entities)) * bytes(entities) <= 1150 * bytes(16))
        );
        assert!(bound.events(2) > 4096 && bound.events(16) == 1150);
        [100, 500].into_iter().for_each(|events| bound.lower(events));
        assert_eq!(bound.events(16), 100);
    }
}
