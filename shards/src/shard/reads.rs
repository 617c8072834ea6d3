//! When a read is served: between two turns, and once its entities are in memory (C8, G10).

use alloc::vec::Vec;

use assize_wire::Slot;

use crate::Name;
use crate::lsm::memtable::Entities;
use crate::registrar::{ReadRequest, Turns};

/// Reads that wait.
#[derive(Default)]
pub(super) struct Reads {
    /// Those that would see half a turn, or half a stripe.
    pub(super) new: Vec<ReadRequest>,
    /// Those that wait for loads, and their records.
    loading: Vec<(ReadRequest, Vec<u32>)>,
}

impl Reads {
    pub(super) fn is_empty(&self) -> bool {
        self.new.is_empty() && self.loading.is_empty()
    }

    /// Begins their loads. Between two turns, of which the last was of this slot, it serves those that are loaded.
    pub(super) fn serve(&mut self, last_turn: Option<Slot>, turns: &mut Turns, entities: &mut Entities) {
        if entities.cache.is_on {
            self.loading.extend(self.new.drain(..).map(|read| pinned(read, entities)));
        }
        let Some(last_turn) = last_turn else { return };
        self.new.drain(..).for_each(|read| turns.read(&read, last_turn, entities));
        self.loading.retain(|(read, records)| {
            if !records.iter().rev().all(|at| !entities.is_loading(*at) && entities.verify(*at)) {
                return true;
            }
            turns.read(read, last_turn, entities);
            records.iter().for_each(|at| entities.unpin(*at));
            false
        });
    }
}

/// A read with its records, which stay until it is served.
fn pinned(read: ReadRequest, entities: &mut Entities) -> (ReadRequest, Vec<u32>) {
    let records = read.entities.iter().map(|wanted| {
        let at: u32 = entities.find_or_add(&Name::new(wanted.domain, wanted.entity));
        entities.pin(at);
        at
    });
    let records: Vec<u32> = records.collect();
    (read, records)
}
