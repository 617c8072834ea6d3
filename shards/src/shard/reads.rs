//! When a read is served: between two turns, and once its entities are in memory (C8, G10).

use alloc::vec::Vec;

use super::Shard;
use crate::Name;
use crate::registrar::{Entities, ReadRequest};

impl Shard {
    #[inline]
    pub(super) fn serve_reads(&mut self) {
        if !(self.reads.is_empty() && self.reads_loading.is_empty()) && self.intake.is_none() {
            self.serve_waiting_reads();
        }
    }

    fn serve_waiting_reads(&mut self) {
        let is_between: bool = self.opening.is_none() && !(self.is_alone() && self.examining.is_some());
        let Shard { reads, reads_loading, entities, turns, last_turn, .. } = self;
        if entities.cache.is_on {
            reads_loading.extend(reads.drain(..).map(|read| pinned(read, entities)));
        }
        if !is_between {
            return;
        }
        reads.drain(..).for_each(|read| turns.read(&read, *last_turn, entities));
        reads_loading.retain(|(read, records)| {
            if !records.iter().rev().all(|at| !entities.is_loading(*at) && entities.verify(*at)) {
                return true;
            }
            turns.read(read, *last_turn, entities);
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
