//! Which events a sweep submits for an entity.

use std::collections::BTreeSet;

use assize_domain::notation::Mention;
use assize_domain::reach::Reach;
use assize_domain::{Domain, Payload, Sweep};
use assize_wire::EntityId;

use crate::config::Agreed;

/// An entity and its state. A walk gives no state while an event has the entity.
pub(super) type Found = (EntityId, Option<Vec<u8>>);

/// What a version of a domain sweeps for.
#[derive(Clone, Copy)]
pub(super) enum Job<'a> {
    /// It fills an index, or sends its author's event. The next version waits for that (A13).
    Fill(&'a dyn Reach),
    /// It removes what older logic left.
    Remove(&'a dyn Sweep),
}

/// One event, and the entities that it is for.
pub(super) struct Task {
    pub(super) entities: Vec<EntityId>,
    pub(super) event: Payload,
}

impl<'a> Job<'a> {
    pub(super) fn of(domain: &'a dyn Domain) -> Option<Job<'a>> {
        domain
            .reach()
            .filter(|reach| reach.fills())
            .map(Job::Fill)
            .or_else(|| domain.sweep().map(Job::Remove))
    }

    pub(super) fn needs_state(self, entity: EntityId) -> bool {
        match self {
            Job::Fill(reach) => reach.fill(entity, None).is_none(),
            Job::Remove(_) => true,
        }
    }

    /// Each entity must have its state, if it [needs that](Job::needs_state).
    pub(super) fn tasks(self, found: &[Found], agreed: &Agreed) -> Vec<Task> {
        let mut tasks = Vec::new();
        match self {
            Job::Fill(reach) => {
                for (id, state) in found {
                    let events = reach.fill(*id, state.as_deref()).expect("a state that it needs was read");
                    tasks.extend(events.into_iter().map(|event| Task { entities: vec![*id], event }));
                }
            }
            Job::Remove(sweep) => {
                let is_left =
                    |(id, state): &&Found| state.as_ref().is_some_and(|it| sweep.is_left_over(*id, it));
                let left: Vec<EntityId> = found.iter().filter(is_left).map(|(id, _)| *id).collect();
                for ids in left.chunks(agreed.event_entities_max as usize) {
                    tasks.push(Task { entities: ids.to_vec(), event: sweep.removal(ids) });
                }
            }
        }
        tasks
    }
}

pub(super) fn entities_of(tasks: &[Task]) -> BTreeSet<EntityId> {
    tasks.iter().flat_map(|task| &task.entities).copied().collect()
}

/// The name by which an operator can look an entity up. Its state may hold that name.
pub(super) fn name_of(domain: &dyn Domain, entity: EntityId, found: &[Found]) -> String {
    let Some(notation) = domain.notation() else { return format!("{:#x}", entity.0) };
    let state = found.iter().find(|(id, _)| *id == entity).and_then(|(_, state)| state.as_deref());
    let name = state.and_then(|state| notation.name_in(entity, Mention::State(state)));
    name.unwrap_or_else(|| notation.entity_to_text(entity))
}
