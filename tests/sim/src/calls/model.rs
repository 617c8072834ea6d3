//! The events of `payouts` one after the other. It runs the production rules, so it shows that every replica has
//! computed them in the log's order. `receiver.rs` holds those rules against what has really been paid.

use std::collections::BTreeMap;

use assize_domain::{Domain, DomainRegistry, EntityId, Event, Notation, StreamTime};
use assize_kit::{Books, Change, Ending};
use assize_wire::Slot;
use serde_json::Value;

use super::{DOMAIN, payouts};
use crate::model::digest_state;

pub(crate) type States = BTreeMap<EntityId, Vec<u8>>;

#[derive(Default)]
pub(crate) struct ModelPayouts {
    books: Option<Books>,
    states: States,
    /// After each slot that has changed them.
    snapshots: BTreeMap<Slot, States>,
    /// Those of the last event, until they are digested.
    changes: Vec<Change>,
}

impl ModelPayouts {
    pub(crate) fn apply(&mut self, event: &Event<'_>, slot: Slot, time: u64) -> Ending {
        let books = self.books.get_or_insert_with(|| {
            let mut domains = DomainRegistry::new();
            domains.register(payouts()).expect("it is the first");
            Books::new(domains)
        });
        let ending = books.submit_encoded(event.bytes(), StreamTime(time));
        for change in &ending.changes {
            match books.state(change.domain, change.entity) {
                Some(state) => self.states.insert(change.entity, state.to_vec()),
                None => self.states.remove(&change.entity),
            };
        }
        self.snapshots.insert(slot, self.states.clone());
        self.changes.clone_from(&ending.changes);
        ending
    }

    /// As the Arbiter digests what the last event has changed.
    pub(crate) fn digest_changes(&mut self, digested: &mut Vec<u8>) {
        digested.push(self.changes.len() as u8);
        for Change { domain, entity, state } in self.changes.drain(..) {
            digested.extend(domain.0.to_le_bytes());
            digested.extend(entity.0.to_le_bytes());
            digest_state(digested, state.as_deref(), false);
        }
    }

    pub(crate) fn states_after(&self, slot: Slot) -> States {
        self.snapshots.range(..=slot).next_back().map(|(_, states)| states.clone()).unwrap_or_default()
    }

    /// The states of one kind, in JSON.
    pub(crate) fn of_kind(&self, kind: &str) -> Vec<Value> {
        let states = self.states.iter().filter(|(entity, _)| DOMAIN.kind_of(**entity) == Some(kind));
        let notation = DOMAIN.notation().expect("it is typed");
        states.map(|(entity, state)| notation.state_to_json(*entity, state).expect("it is its own")).collect()
    }
}
