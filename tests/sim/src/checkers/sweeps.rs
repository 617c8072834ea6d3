//! A13, A21, A22: a sweep applies at most one event to each entity. Once it counts as complete, it has applied one to
//! each entity that has existed since its beginning.

use std::collections::{BTreeMap, BTreeSet};

use assize_typed::modules::Description;
use assize_wire::outcome::Status;
use assize_wire::source::carried;
use assize_wire::stripe::Stripe;
use assize_wire::{Position, Slot};

use super::hold;
use crate::left::LoggedSlot;
use crate::model::Model;
use crate::modules::books::{BONUS, COUNTER, LINE, STAMP, line_id};
use crate::modules::edition::TALLY;
use crate::modules::model::split;

/// The sweeps that have begun, by their kind and their number.
#[derive(Default)]
pub(crate) struct Sweeps {
    all: BTreeMap<(u8, u16), Sweep>,
    /// So many of the model's removals are taken into account.
    removals: usize,
    /// Events of sweeps that were applied.
    pub(crate) applied: u64,
    /// Those that were rejected.
    pub(crate) rejected: u64,
}

#[derive(Default)]
struct Sweep {
    /// Where each entity has got its event.
    met: BTreeMap<u128, Position>,
    /// The entities that still need theirs.
    owed: BTreeSet<u128>,
}

impl Sweeps {
    /// The model has run this slot.
    pub(super) fn slot(&mut self, slot: &LoggedSlot, model: &Model) {
        let Some(in_force) = &model.modules.in_force else { return };
        let number = slot.ordered.manifest.slot;
        self.count(number, slot, model);
        for removed in &model.modules.removed[self.removals..] {
            self.all.values_mut().for_each(|sweep| _ = sweep.owed.remove(removed));
        }
        self.removals = model.modules.removed.len();
        for kind in &in_force.description.kinds {
            for sweep in &kind.sweeps {
                if kind.sweeping != Some(*sweep) {
                    self.require_complete(kind.number, *sweep);
                    continue;
                }
                self.all.entry((kind.number, *sweep)).or_insert_with(|| Sweep {
                    owed: model.modules.entities(kind.number).map(|(id, _)| id).collect(),
                    ..Sweep::default()
                });
            }
        }
    }

    /// A replica says that the sweeps of the version with this description are complete.
    pub(super) fn completed(&self, description: &Description) {
        for kind in &description.kinds {
            kind.sweeping.into_iter().for_each(|sweep| self.require_complete(kind.number, sweep));
        }
    }

    /// Whether a sweep has met some of its entities, and not all.
    pub(crate) fn is_in_the_middle(&self, kind: u8, number: u16) -> bool {
        self.all.get(&(kind, number)).is_some_and(|sweep| !sweep.met.is_empty() && !sweep.owed.is_empty())
    }

    /// Those that have met all their entities.
    pub(crate) fn complete(&self) -> u64 {
        self.all.values().filter(|sweep| !sweep.met.is_empty() && sweep.owed.is_empty()).count() as u64
    }

    fn count(&mut self, number: Slot, slot: &LoggedSlot, model: &Model) {
        for (shard, bytes) in &slot.stripes {
            for (index, event) in (0..).zip(Stripe::parse(bytes).unwrap().events().map(Result::unwrap)) {
                let event = carried(&event).unwrap_or(event);
                if event.domain() != TALLY || !matches!(event.payload(), [BONUS | STAMP, ..]) {
                    continue;
                }
                let position = Position { slot: number, shard: *shard, index };
                match model.ended[&position].status {
                    Status::Applied => self.meet(event.payload(), position),
                    Status::Rejected => self.rejected += 1,
                    _ => {}
                }
            }
        }
    }

    fn meet(&mut self, payload: &[u8], position: Position) {
        let (what, id, amount) = split(payload);
        let (kind, entity) = if what == BONUS { (COUNTER, id) } else { (LINE, line_id(id)) };
        let number = u16::from_le_bytes([amount[0], amount[1]]);
        let Some(sweep) = self.all.get_mut(&(kind, number)) else {
            panic!("[sweeps] {position:?} has an event of sweep {number} of kind {kind}, which has not begun")
        };
        let first = *sweep.met.entry(entity).or_insert(position);
        hold!(
            "sweeps",
            first == position,
            "A21: sweep {number} meets {entity:#x} at {first:?} and {position:?}"
        );
        sweep.owed.remove(&entity);
        self.applied += 1;
    }

    fn require_complete(&self, kind: u8, number: u16) {
        let owed = self.all.get(&(kind, number)).map(|sweep| &sweep.owed);
        hold!(
            "sweeps",
            owed.is_some_and(BTreeSet::is_empty),
            "A22: sweep {number} of kind {kind} counts as complete, and has missed {owed:x?}"
        );
    }
}
