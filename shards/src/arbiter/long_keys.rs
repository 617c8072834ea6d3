//! The keys whose names are hashes. The examination hashes them together, which takes a fraction of the time (A26).
//!
//! Invariant: between two steps of the examination it is empty, so no sheet has a stand-in.

use alloc::vec::Vec;
use core::ops::Range;

use assize_domain::reach::{Reach, name_of_stand_in};
use assize_domain::{Entities as EntityList, Event};

use crate::Name;

/// The keys of the stand-ins in a sheet.
#[derive(Default)]
pub(super) struct LongKeys {
    keys: Vec<LongKey>,
    /// So many are of events that run. The others are of the event that was named last.
    kept: usize,
    bytes: Vec<u8>,
}

struct LongKey {
    /// The place of its stand-in among the names of the sheet.
    name: usize,
    bytes: Range<usize>,
}

impl LongKeys {
    /// Another event is about to be named.
    #[inline(always)]
    pub(super) fn forget_unused(&mut self) {
        self.keys.truncate(self.kept);
    }

    /// Asks for the outline of an event whose names would begin at `first_use`. False if it has none.
    #[inline(never)]
    pub(super) fn outline(
        &mut self,
        reach: &dyn Reach,
        event: &Event<'_>,
        first_use: usize,
        entities: &mut EntityList,
    ) -> bool {
        let has_outline = reach.outline(event.payload(), entities, &mut |place, key| {
            let from = self.bytes.len();
            self.bytes.extend_from_slice(key);
            self.keys.push(LongKey { name: first_use + place, bytes: from..self.bytes.len() });
        });
        if !has_outline {
            entities.clear();
            self.forget_unused();
        }
        has_outline
    }

    /// The event that was named last runs, and its stand-ins join the sheet.
    #[inline(always)]
    pub(super) fn keep(&mut self) {
        self.kept = self.keys.len();
    }

    /// Puts the true names in the places of all stand-ins.
    pub(super) fn replace_stand_ins(&mut self, names: &mut [Name]) {
        if self.kept > 0 {
            let keys = self.keys[..self.kept].iter().map(|key| &self.bytes[key.bytes.clone()]);
            assize_lanes::hash_each(keys, |place, hash| {
                let name = &mut names[self.keys[place].name];
                *name = Name::new(name.domain(), name_of_stand_in(name.id(), hash));
            });
        }
        self.keys.clear();
        self.bytes.clear();
        self.kept = 0;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }
}
