//! A walk over a shard's entities, in short steps between its events.

use alloc::vec::Vec;

use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EntityId};

use crate::Shard;
use crate::limits::CHECKPOINT_STEP_ENTITIES;
use crate::registrar::NOBODY;

/// One step of a walk. Its states may be unpublished, so they only tell which entities are worth a read (C8).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scanned {
    /// Each entity with its state; without one while an event has it.
    pub entities: Vec<(EntityId, Option<Vec<u8>>)>,
    /// Where the walk goes on, unless it is over.
    pub next: Option<u32>,
    /// The version of the domain's logic that is in force.
    pub logic: Option<u16>,
}

impl Shard {
    /// The next entities of a domain; a walk begins at 0. Records do not move, so it meets an entity exactly once if
    /// that exists all the while. The entities of domain 0 are the ordered sources.
    #[must_use]
    pub fn scan(&self, domain: DomainId, from: u32) -> Scanned {
        if domain == ENGINE {
            let sources = self.sources.states().map(|(id, state)| (id, Some(state)));
            return Scanned { entities: sources.collect(), ..Scanned::default() };
        }
        let (records, end) = (&self.entities, self.entities.fresh_records());
        let to = end.min(from.saturating_add(CHECKPOINT_STEP_ENTITIES));
        let found = records.in_use(from..to).filter(|at| records.name(*at).domain() == domain).map(|at| {
            let state = records.state(at).filter(|_| records.queue(at) == NOBODY);
            (records.name(at).id(), state.map(<[u8]>::to_vec))
        });
        Scanned { entities: found.collect(), next: (to < end).then_some(to), logic: self.logic.get(domain) }
    }
}
