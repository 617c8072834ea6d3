//! What the events of one slot have answered and changed. All their bytes lie in one buffer.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

use ahash::RandomState;
use assize_domain::reach::{Ended, Transition};
use assize_shards::Witness;
use assize_wire::outcome::Outcome;
use assize_wire::{DomainId, EntityId, EventKey};

#[derive(Default)]
pub(super) struct Runs {
    bytes: Vec<u8>,
    changes: Vec<Change>,
}

/// Where one run lies in its [`Runs`].
pub(super) struct RunAt {
    ended: Ended,
    response: Range<usize>,
    changes: Range<usize>,
}

struct Change {
    entity: EntityId,
    before: Option<Range<usize>>,
    after: Option<Range<usize>>,
}

#[derive(Clone, Copy)]
pub(super) struct Run<'a> {
    pub(super) ended: Ended,
    pub(super) response: &'a [u8],
    changes: &'a [Change],
    bytes: &'a [u8],
}

impl Runs {
    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.changes.clear();
    }

    pub(super) fn add<'a>(
        &mut self,
        ended: Ended,
        response: &[u8],
        changes: impl Iterator<Item = Transition<'a>>,
    ) -> RunAt {
        let mut keep = |bytes: &[u8]| {
            self.bytes.extend_from_slice(bytes);
            self.bytes.len() - bytes.len()..self.bytes.len()
        };
        let first = self.changes.len();
        for Transition { entity, before, after } in changes {
            self.changes.push(Change { entity, before: before.map(&mut keep), after: after.map(&mut keep) });
        }
        RunAt { ended, response: keep(response), changes: first..self.changes.len() }
    }

    pub(super) fn get(&self, at: RunAt) -> Run<'_> {
        Run {
            ended: at.ended,
            response: &self.bytes[at.response],
            changes: &self.changes[at.changes],
            bytes: &self.bytes,
        }
    }
}

impl<'a> Run<'a> {
    pub(super) fn changes(self) -> impl Iterator<Item = Transition<'a>> {
        let state = |range: &Option<Range<usize>>| range.clone().map(|range| &self.bytes[range]);
        self.changes.iter().map(move |it| Transition {
            entity: it.entity,
            before: state(&it.before),
            after: state(&it.after),
        })
    }

    /// The entities that `new` leaves in another state than this run. To write a state that stands is no change.
    pub(super) fn other_states(self, new: Run<'a>) -> impl Iterator<Item = OtherState<'a>> {
        let change_of = |run: Run<'a>, entity: EntityId| run.changes().find(|change| change.entity == entity);
        let of_old = self.changes().map(move |old| OtherState {
            entity: old.entity,
            old: old.after,
            new: change_of(new, old.entity).map_or(old.before, |new| new.after),
        });
        let only_of_new = new
            .changes()
            .filter(move |new| change_of(self, new.entity).is_none())
            .map(|new| OtherState { entity: new.entity, old: new.before, new: new.after });
        of_old.chain(only_of_new).filter(|state| state.old != state.new)
    }
}

/// An entity after one event, under the old rules and under the new ones.
pub(super) struct OtherState<'a> {
    pub(super) entity: EntityId,
    pub(super) old: Option<&'a [u8]>,
    pub(super) new: Option<&'a [u8]>,
}

/// The witness of all shards. They run on one thread.
#[derive(Default)]
pub(super) struct Recorder(Mutex<Recorded>);

#[derive(Default)]
pub(super) struct Recorded {
    /// None while nothing is to be noted.
    pub(super) domain: Option<DomainId>,
    pub(super) runs: Runs,
    /// By key and index. A home does not know the stripe, and only one stripe of a slot runs a key.
    pub(super) places: HashMap<(EventKey, u32), RunAt, RandomState>,
}

impl Recorder {
    pub(super) fn lock(&self) -> MutexGuard<'_, Recorded> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Witness for Recorder {
    fn hear(&self, outcome: &Outcome<'_>, changes: &mut dyn Iterator<Item = Transition<'_>>) {
        let Recorded { domain, runs, places } = &mut *self.lock();
        if *domain == Some(outcome.domain) {
            let add = || runs.add((outcome.status, outcome.reason), outcome.response, changes);
            places.entry((outcome.key, outcome.index)).or_insert_with(add);
        }
    }
}
