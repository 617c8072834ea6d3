//! What a version sweeps for, and which events an entity gets.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_domain::notation::entity_in_words;
use assize_domain::reach::KindSweep;
use assize_domain::{Domain, Payload};
use assize_wire::EntityId;

use super::Place;
use super::walk::Found;
use crate::agreed::Agreed;

/// One walk of a version over its entities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Job {
    /// It fills new indexes, empties dropped ones, and migrates states. The next version waits for that (A13).
    Fill,
    /// It sends an author's event for each entity of a kind. The next version waits for that, too.
    Send(KindSweep),
    /// It removes what older logic left.
    Remove,
}

/// One event.
pub(super) struct Task {
    /// The first entity that it is for.
    first: Found,
    pub(super) entities: u64,
    /// Behind the last of them.
    pub(super) place: Place,
    /// Or why the job cannot pass the entity.
    pub(super) event: Result<Payload, String>,
}

impl Job {
    /// Those of a version, in the order in which they run.
    #[must_use]
    pub fn all_of(domain: &dyn Domain) -> Vec<Job> {
        let Some(reach) = domain.reach().filter(|reach| reach.fills()) else {
            return domain.sweep().map(|_| Job::Remove).into_iter().collect();
        };
        let sends = reach.sweeps().iter().copied().map(Job::Send);
        reach.fills_index().then_some(Job::Fill).into_iter().chain(sends).collect()
    }

    /// Whether a second event for an entity changes nothing.
    #[must_use]
    pub fn may_repeat(self) -> bool {
        !matches!(self, Job::Send(_))
    }

    pub(super) fn tasks(self, domain: &dyn Domain, found: &[Found], agreed: &Agreed) -> Vec<Task> {
        let event_for = |entity: &Found| match self {
            Job::Fill => match try_migration(domain, entity).err().or_else(|| misfit(domain, entity)) {
                Some(why) => Some(Err(why)),
                None => domain.reach()?.fill(entity.id).map(Ok),
            },
            Job::Send(sweep) => authors_event(domain, sweep, entity),
            Job::Remove => None,
        };
        let Some(sweep) = domain.sweep().filter(|_| self == Job::Remove) else {
            return found.iter().filter_map(|entity| Some(Task::of(&[entity], event_for(entity)?))).collect();
        };
        let left: Vec<&Found> =
            found.iter().filter(|entity| sweep.is_left_over(entity.id, &entity.state)).collect();
        let removal = |entities: &[&Found]| {
            let ids: Vec<EntityId> = entities.iter().map(|entity| entity.id).collect();
            Task::of(entities, Ok(sweep.removal(&ids)))
        };
        left.chunks(agreed.event_entities_max as usize).map(removal).collect()
    }
}

impl Task {
    fn of(entities: &[&Found], event: Result<Payload, String>) -> Task {
        let place = entities[entities.len() - 1].place;
        Task { first: entities[0].clone(), entities: entities.len() as u64, place, event }
    }

    pub(super) fn name(&self, domain: &dyn Domain) -> String {
        entity_in_words(domain, self.first.id, &self.first.state)
    }
}

/// What the author's function gives for an entity, or why it fails.
fn authors_event(domain: &dyn Domain, sweep: KindSweep, entity: &Found) -> Option<Result<Payload, String>> {
    let reach = domain.reach()?;
    let event = reach.sweep(sweep, entity.id, &entity.state)?;
    Some(match event.bytes.is_empty().then(|| reach.sweep_fault(sweep, entity.id, &entity.state)).flatten() {
        Some(cause) => Err(format!(
            "its function fails for {}: {cause}",
            entity_in_words(domain, entity.id, &entity.state)
        )),
        None => Ok(event),
    })
}

/// The indexes in which its migration would move an entity, or why that fails.
pub(super) fn try_migration(domain: &dyn Domain, entity: &Found) -> Result<Vec<&'static str>, String> {
    let tried = domain.reach().and_then(|reach| reach.try_migration(entity.id, &entity.state));
    let name = || entity_in_words(domain, entity.id, &entity.state);
    tried.unwrap_or(Ok(Vec::new())).map_err(|cause| format!("for {}, {cause}", name()))
}

/// Why an entity has no place in a new index, if it has none (A34).
pub(super) fn misfit(domain: &dyn Domain, entity: &Found) -> Option<String> {
    let index = domain.reach()?.misfit(entity.id, &entity.state)?;
    Some(format!(
        "{} does not fit the index `{index}`, because the first id of `equal` lies in another partition than the entity",
        entity_in_words(domain, entity.id, &entity.state)
    ))
}
