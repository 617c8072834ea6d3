//! Reads (C8): the states of some entities after one slot.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_domain::reach::Reach;
use assize_wire::{DomainId, EntityId, Slot};

/// Entities to be read, all with this shard as their home.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadRequest {
    /// Drawn by the caller; the answer carries it.
    pub token: u64,
    /// Which.
    pub entities: Vec<ReadEntity>,
}

/// One entity to be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadEntity {
    /// The caller's number for it; the answer carries it.
    pub index: u32,
    /// Its domain.
    pub domain: DomainId,
    /// Its id.
    pub entity: EntityId,
}

/// The answer to a [`ReadRequest`], to be held until `slot` is published by the whole replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadAnswer {
    /// Of the request.
    pub token: u64,
    /// It shows all that this slot has changed, and nothing of a later one (C9).
    pub slot: Slot,
    /// By the request's indexes, in its order: the state, or nothing if the entity is absent.
    pub states: Vec<(u32, Option<Vec<u8>>)>,
}

/// The reads that may meet a state in an earlier layout, by their tokens. Their answers have the one in force (Z42).
#[derive(Default)]
pub(crate) struct MigratingReads(BTreeMap<u64, Vec<ReadEntity>>);

impl MigratingReads {
    pub(crate) fn note(&mut self, read: &ReadRequest, domains: &DomainRegistry) {
        let mut by_domain = read.entities.chunk_by(|one, next| one.domain == next.domain);
        if by_domain.any(|wanted| reach_of(domains, &wanted[0]).is_some_and(Reach::migrates)) {
            self.0.insert(read.token, read.entities.clone());
        }
    }

    pub(crate) fn migrate(&mut self, answer: &mut ReadAnswer, domains: &DomainRegistry) {
        for (wanted, (_, state)) in self.0.remove(&answer.token).iter().flatten().zip(&mut answer.states) {
            let found = reach_of(domains, wanted).zip(state.as_ref());
            if let Some(migrated) = found.and_then(|(reach, state)| reach.migrated(wanted.entity, state)) {
                *state = Some(migrated);
            }
        }
    }
}

fn reach_of<'a>(domains: &'a DomainRegistry, wanted: &ReadEntity) -> Option<&'a dyn Reach> {
    domains.newest_of(wanted.domain)?.reach()
}
