//! How large a core's stripes may be, and how much room their outcomes need. Both depend on the domains, so a core
//! computes them at its start and again for each new module.

use assize_domain::DomainRegistry;

use crate::admission::StripeBound;
use crate::layout::Layout;
use crate::limits::{UsherLimits, outcome_bytes_max, scan_outcome_bytes_max};
use crate::storage::{Room, stripe_events_max};

/// What does not change while a core runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sizing {
    pub(crate) configured: UsherLimits,
    pub(crate) segment_bytes: u64,
    pub(crate) runs_docket: bool,
    pub(crate) own_shards: usize,
}

pub(crate) struct Sizes {
    pub(crate) limits: UsherLimits,
    pub(crate) room: Room,
    pub(crate) bound: StripeBound,
}

impl Sizing {
    pub(crate) fn for_domains(&self, domains: &DomainRegistry, layout: &Layout) -> Sizes {
        let configured = self.configured.stripe_events;
        let limits = self.configured.widened_for(domains);
        // A stripe of many small events must not have more outcomes than a record of the outcome stream holds.
        let widest = limits.stripe_events.min(stripe_events_max(self.segment_bytes, limits.annex_bytes));
        // Only a replica that is alone may have smaller segments than the agreed stripe needs.
        let agreed_stripe_bytes = limits.agreed_stripe_bytes.min(self.segment_bytes / 2);
        let limits = UsherLimits { stripe_events: widest, agreed_stripe_bytes, ..limits };
        let room = Room::new(&limits, self.own_shards, layout.shards(), self.runs_docket, self.segment_bytes)
            .for_outcomes(scan_outcome_bytes_max(domains));
        let own = room.events_with_changes().filter(|_| widest < configured).map(|_| widest);
        let agreed_events = room.agreed_events(outcome_bytes_max(domains));
        let stripe_events = own.map_or(widest, |_| configured).min(layout.stripe_events()).min(agreed_events);
        Sizes { limits: UsherLimits { stripe_events, ..limits }, room, bound: StripeBound::new(own, domains) }
    }
}
