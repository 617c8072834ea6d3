//! The slots that are under way in one shard, and the room for new entities in each of them.
//!
//! A slot is *chosen*, then *examined*, then *turned* when each of its turns at this home has begun, and *executed*
//! when all of that has ended. Each stage takes the slots in their order.
//!
//! A slot is not examined before the one [`WINDOW_SLOTS_MAX`] below it is executed. That bounds everything, and the
//! number of entities after that slot decides whether this one may create any, whatever runs in between (D5).
//!
//! Invariants: `turned <= examined <= slots.len()`, `examined <= WINDOW_SLOTS_MAX`, and the slots have no gap.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use core::ops::Range;

use assize_wire::canary::{self, Canary};
use assize_wire::{ShardId, Slot, StreamTime};

use crate::limits::{ENTITY_CAPACITY_MAX, WINDOW_SLOTS_MAX};
use crate::lsm::memtable::Entities;
use crate::{OrderedSlot, StripeBytes};

/// The slots above the last one that is executed.
pub(crate) struct Window {
    slots: VecDeque<SlotWork>,
    executed: Slot,
    /// The stream time of that slot.
    pub(crate) executed_time: StreamTime,
    /// So many of `slots` are examined, and so many are turned.
    examined: usize,
    turned: usize,
    /// The events of all slots since this start.
    pub(super) events_chosen: u64,
    /// The number of entities at which this home takes no new ones.
    pub(crate) entity_capacity: u64,
    /// The number of entities after the slot `executed`.
    pub(crate) entities_executed: u64,
    /// By slot modulo the length, whether it may create entities.
    pub(crate) room: [bool; WINDOW_SLOTS_MAX as usize],
}

/// One slot under way.
pub(super) struct SlotWork {
    pub(super) ordered: Arc<OrderedSlot>,
    /// This shard's stripe, until its examination begins.
    pub(super) stripe: Option<StripeBytes>,
    /// A checkpoint is taken after it.
    pub(super) checkpoint: bool,
    /// Its events among those of all slots since this start.
    pub(super) events: Range<u64>,
    /// A bit for each slice that this shard's stripe asks.
    pub(super) slices: u64,
    /// A bit for each shard whose stripe has keys that the Warden still has to judge.
    pub(super) unjudged: u64,
    /// It has waited for room and for the expiry of cold keys.
    pub(super) has_begun: bool,
    /// The manifest's stripe whose turn is looked at next.
    pub(super) next_stripe: usize,
    /// What keeps it from being executed: its turns and asks that have not ended, and the own stripe until that is
    /// composed.
    pub(super) unfinished: u32,
    /// By how much it has changed the number of entities.
    pub(super) entities_change: i64,
}

impl Window {
    pub(super) fn after(executed: Slot, entity_capacity: u64) -> Window {
        Window {
            slots: VecDeque::new(),
            executed,
            executed_time: StreamTime(0),
            examined: 0,
            turned: 0,
            events_chosen: 0,
            entity_capacity,
            entities_executed: 0,
            room: [entity_capacity > 0; WINDOW_SLOTS_MAX as usize],
        }
    }

    /// The next slot is chosen. `stripe` is that of the shard `own`, if the manifest has one.
    pub(super) fn push(
        &mut self,
        ordered: Arc<OrderedSlot>,
        own: ShardId,
        stripe: Option<StripeBytes>,
        checkpoint: bool,
    ) {
        let expected = Slot(self.chosen().0 + 1);
        let manifest = &ordered.manifest;
        assert!(manifest.slot == expected, "slot {} is chosen after {expected}", manifest.slot);
        let own_stripe = manifest.stripe_of(own);
        assert!(
            own_stripe.is_some() == stripe.is_some(),
            "slot {expected} and its stripe of shard {own} do not go together"
        );
        let events_before = self.events_chosen;
        let mut unjudged = 0;
        for named in &manifest.stripes {
            let has_keys_here = named.id.shard == own || named.slices >> own.0 & 1 == 1;
            unjudged |= u64::from(has_keys_here) << named.id.shard.0;
            self.events_chosen += u64::from(named.events);
        }
        self.slots.push_back(SlotWork {
            slices: own_stripe.map_or(0, |named| named.slices),
            unfinished: stripe.is_some().into(),
            ordered,
            stripe,
            checkpoint,
            events: events_before..self.events_chosen,
            unjudged,
            has_begun: false,
            next_stripe: 0,
            entities_change: 0,
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// The last slot that is chosen.
    pub(super) fn chosen(&self) -> Slot {
        Slot(self.executed.0 + self.slots.len() as u64)
    }

    pub(super) fn executed(&self) -> Slot {
        self.executed
    }

    /// A slot under way.
    pub(super) fn work_of(&mut self, slot: Slot) -> &mut SlotWork {
        &mut self.slots[(slot.0 - self.executed.0 - 1) as usize]
    }

    /// Whether a slot is chosen that may be examined.
    pub(super) fn may_examine(&self) -> bool {
        self.examined < self.slots.len() && (self.examined as u64) < WINDOW_SLOTS_MAX
    }

    /// Whether a slot is examined and not executed.
    pub(super) fn has_examined(&self) -> bool {
        self.examined > 0
    }

    /// The slot that is examined now, or next.
    pub(super) fn examining(&self) -> &SlotWork {
        &self.slots[self.examined]
    }

    pub(super) fn examining_mut(&mut self) -> &mut SlotWork {
        &mut self.slots[self.examined]
    }

    pub(super) fn note_examined(&mut self) {
        self.examined += 1;
    }

    /// The slot whose turns begin now. That need not wait until it is examined: a slice may wait for a stripe of the
    /// slot that it examines, and that stripe for its turn here.
    pub(super) fn turning(&self) -> Option<&SlotWork> {
        self.slots.get(self.turned).filter(|work| work.has_begun)
    }

    /// Each turn of that slot has begun. False if it is not examined yet, so that it must be told again.
    pub(super) fn note_turned(&mut self) -> bool {
        let is_examined = self.turned < self.examined;
        self.turned += usize::from(is_examined);
        is_examined
    }

    /// Executes the lowest slot, if all that it had of this shard has ended. True if it did.
    pub(super) fn finish_next(&mut self) -> bool {
        let Some(work) = self.slots.pop_front_if(|work| self.turned > 0 && work.unfinished == 0) else {
            return false;
        };
        self.turned -= 1;
        self.examined -= 1;
        self.executed = work.slot();
        self.executed_time = work.ordered.manifest.time;
        self.entities_executed = self
            .entities_executed
            .checked_add_signed(work.entities_change)
            .expect("a slot removes no more entities than there are");
        if let Some(list) = work.ordered.manifest.list() {
            self.entity_capacity = self.entity_capacity.max(list.parameters.entity_capacity.into());
        }
        self.room[(self.executed.0 % WINDOW_SLOTS_MAX) as usize] = self.is_below_capacity();
        true
    }

    fn is_below_capacity(&self) -> bool {
        self.entities_executed < self.entity_capacity
            || self.entity_capacity == u64::from(ENTITY_CAPACITY_MAX)
    }

    /// Whether this home has room for new entities in a slot under way.
    pub(super) fn has_room_in(&self, slot: Slot, entities: &Entities) -> bool {
        assert!(
            slot > self.executed && slot.0 <= self.executed.0 + WINDOW_SLOTS_MAX,
            "slot {slot} is not under way after {}",
            self.executed
        );
        if canary::armed(Canary::RoomFromNow) {
            return entities.present() < self.entity_capacity;
        }
        self.room[(slot.0 % WINDOW_SLOTS_MAX) as usize]
    }

    /// Raises the entity capacity, from the next slot on.
    pub(super) fn raise_entity_capacity(&mut self, capacity: u64) {
        if capacity > self.entity_capacity {
            self.entity_capacity = capacity;
            self.room = [self.is_below_capacity(); WINDOW_SLOTS_MAX as usize];
        }
    }

    /// Stands after a later slot. The distance must be a whole number of windows, because room is kept by slot.
    pub(super) fn skip_to(&mut self, slot: Slot) {
        assert!(
            self.is_empty() && (slot.0 - self.executed.0).is_multiple_of(WINDOW_SLOTS_MAX),
            "skipping to {slot}"
        );
        self.executed = slot;
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        let Window { turned, examined, .. } = *self;
        assert!(
            turned <= examined && examined <= self.slots.len(),
            "{turned} <= {examined} <= {}",
            self.slots.len()
        );
        assert!(examined as u64 <= WINDOW_SLOTS_MAX, "{examined} slots are examined and not executed");
        let numbers = self.slots.iter().map(|work| work.slot().0);
        assert!(
            numbers.eq(self.executed.0 + 1..=self.chosen().0),
            "the slots after {} have a gap",
            self.executed
        );
    }
}

impl SlotWork {
    pub(super) fn slot(&self) -> Slot {
        self.ordered.manifest.slot
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn g30_the_highest_capacity_leaves_room_at_any_count() {
        let mut window = Window { entities_executed: 1 << 40, ..Window::after(Slot::ZERO, 1) };
        window.raise_entity_capacity(u64::from(ENTITY_CAPACITY_MAX) - 1);
        assert!(!window.room[0]);
        window.raise_entity_capacity(ENTITY_CAPACITY_MAX.into());
        assert!(window.room[0]);
    }
}
