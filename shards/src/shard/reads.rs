//! When a read is served: between two slots, and once its entities are in memory (C8, C9, G10).

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_wire::Slot;

use crate::Name;
use crate::lsm::memtable::Entities;
use crate::registrar::{ReadRequest, Turns};

/// Reads that wait.
#[derive(Default)]
pub(super) struct Reads {
    /// Those that would see half a slot, or for whose entities the cache has no room yet (E13).
    pub(super) new: VecDeque<ReadRequest>,
    loading: Vec<Loading>,
}

/// A read that waits for loads.
struct Loading {
    read: ReadRequest,
    /// Its entities without a record, of which no run knows. They take no room.
    absent: Vec<Name>,
    /// The records of the others, which stay until it is served. The first `loaded` have their states.
    pinned: Vec<u32>,
    loaded: usize,
}

impl Reads {
    pub(super) fn is_empty(&self) -> bool {
        self.new.is_empty() && self.loading.is_empty()
    }

    /// Begins their loads. After the last turn of this slot it serves those that are loaded.
    pub(super) fn serve(&mut self, last_turn: Option<Slot>, turns: &mut Turns, entities: &mut Entities) {
        if let Some(slot) = last_turn {
            self.loading.retain_mut(|loading| !loading.serve(slot, turns, entities));
            while let Some(read) = self.new.pop_front_if(|_| !entities.cache.is_on) {
                turns.read(&read, slot, entities);
            }
        }
        while let Some(read) = self.new.pop_front_if(|_| entities.cache.is_on && entities.takes_pins()) {
            let absent = read.entities.iter().map(|wanted| Name::new(wanted.domain, wanted.entity)).collect();
            let mut loading = Loading { read, absent, pinned: Vec::new(), loaded: 0 };
            if !last_turn.is_some_and(|slot| loading.serve(slot, turns, entities)) {
                loading.pin(entities);
                self.loading.push(loading);
            }
        }
    }
}

impl Loading {
    fn pin(&mut self, entities: &mut Entities) {
        self.absent.retain(|name| {
            let is_absent =
                entities.find(name).is_none() && !entities.runs.may_have(name, entities.hash(name));
            if !is_absent {
                let at: u32 = entities.find_or_add(name);
                entities.pin(at);
                self.pinned.push(at);
            }
            is_absent
        });
    }

    fn is_loaded(&mut self, entities: &Entities) -> bool {
        self.loaded += self.pinned[self.loaded..].iter().take_while(|at| !entities.is_loading(**at)).count();
        self.loaded == self.pinned.len()
    }

    /// True if it is served now.
    fn serve(&mut self, slot: Slot, turns: &mut Turns, entities: &mut Entities) -> bool {
        if self.is_loaded(entities) {
            // What was absent may have been created, and evicted, while the others were loaded.
            self.pin(entities);
        }
        let is_ready = self.is_loaded(entities) && self.pinned.iter().all(|at| entities.verify(*at));
        if is_ready {
            turns.read(&self.read, slot, entities);
            self.pinned.iter().for_each(|at| entities.unpin(*at));
        }
        is_ready
    }
}
