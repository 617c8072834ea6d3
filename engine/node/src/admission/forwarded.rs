//! Events that another core took from a client, and whose keys a shard of this core owns.

use alloc::vec::Vec;

use assize_wire::event::Event;
use assize_wire::submitters::Submitter;
use assize_wire::transaction::Transaction;

use super::open_stripe::Batch;
use crate::messages::Reach;

impl Batch {
    /// From the bytes of events that were validated where they came in, back to back.
    pub(crate) fn forwarded(
        indexes: Vec<u32>,
        reach: Reach,
        events: Vec<u8>,
        by: Submitter,
        serial: u64,
    ) -> Batch {
        let ends: Vec<u32> = Vec::with_capacity(indexes.len());
        let mut batch: Batch = Batch { indexes, ends, by, reach, serial, ..Batch::default() };
        let mut rest: &[u8] = &events;
        while !rest.is_empty() {
            let (event, after) = match Event::parse(rest) {
                Ok(read) => read,
                Err(error) => panic!("an event was forwarded that was not validated: {error}"),
            };
            let at: usize = batch.ends.len();
            if batch.transactions.last().is_none_or(|transaction| transaction.end <= at) {
                batch.note_deadline(&event);
            }
            if event.is_head() {
                let (transaction, _) = Transaction::parse(rest, u32::MAX).expect("it was validated");
                batch.transactions.push(at..at + 1 + usize::from(transaction.count()));
            }
            rest = after;
            batch.ends.push((events.len() - rest.len()) as u32);
        }
        assert_eq!(batch.ends.len(), batch.indexes.len(), "events forwarded and their indexes");
        Batch { bytes: events, ..batch }
    }
}
