//! A take-over asks only for the outcomes and keys that this replica lacks (G22).
//!
//! A peer gives its records by number: outcomes by slot, then keys by number, then the rest. So what is here already
//! is the beginning of each of the first two lists, and a search finds its end with a few dozen records.

use assize_wire::Slot;
use assize_wire::peer::PartItem;

/// What this replica has of one of the lists.
#[derive(Clone, Copy, Debug)]
pub(super) enum Held {
    /// Outcomes through this slot.
    Outcomes(Slot),
    /// Keys below this number.
    Keys(u64),
}

impl Held {
    pub(super) fn has(self, item: PartItem) -> bool {
        match (self, item) {
            (Held::Outcomes(through), PartItem::Outcomes { last, .. }) => last <= through,
            (Held::Keys(below), PartItem::Keys { next, .. }) => next <= below,
            _ => false,
        }
    }
}

/// The search for the first record that is not held: in steps that double, and then by halves.
#[derive(Clone, Copy, Debug)]
pub(super) struct Skipping {
    held: Held,
    /// The highest number known to be held.
    last_held: u64,
    /// The lowest number known not to be. The peer may have no such record.
    first_lacking: Option<u64>,
    step: u64,
}

impl Skipping {
    /// The record of this number is held.
    pub(super) fn after(number: u64, held: Held) -> Skipping {
        Skipping { held, last_held: number, first_lacking: None, step: 1 }
    }

    /// The record to ask for.
    pub(super) fn wanted(&self) -> u64 {
        match self.first_lacking {
            Some(lacking) => self.last_held + (lacking - self.last_held).div_ceil(2),
            None => self.last_held.saturating_add(self.step),
        }
    }

    /// Takes in what the wanted record is.
    pub(super) fn handle_item(&mut self, item: PartItem) {
        if self.held.has(item) {
            (self.last_held, self.step) = (self.wanted(), self.step.saturating_mul(2));
        } else {
            self.first_lacking = Some(self.wanted());
        }
    }

    /// Whether the wanted record is the first one that is lacking.
    pub(super) fn is_over(&self) -> bool {
        self.first_lacking == Some(self.wanted())
    }
}
