//! Events that another core took from a client, and whose keys a shard of this core owns.

use alloc::vec::Vec;

use assize_wire::event::Event;
use assize_wire::submitters::Submitter;
use assize_wire::transaction::Transaction;

use super::open_stripe::Batch;

impl Batch {
    /// From the bytes of events that were validated where they came in, back to back.
    pub(crate) fn forwarded(indexes: Vec<u32>, home_mask: u64, events: Vec<u8>, by: Submitter) -> Batch {
        let mut ends = Vec::with_capacity(indexes.len());
        let (mut rest, mut transactions) = (&events[..], Vec::new());
        while !rest.is_empty() {
            let (event, after) = match Event::parse(rest) {
                Ok(read) => read,
                Err(error) => panic!("an event was forwarded that was not validated: {error}"),
            };
            if event.is_head() {
                let (transaction, _) = Transaction::parse(rest, u32::MAX).expect("it was validated");
                transactions.push(ends.len()..ends.len() + 1 + usize::from(transaction.count()));
            }
            rest = after;
            ends.push((events.len() - rest.len()) as u32);
        }
        assert_eq!(ends.len(), indexes.len(), "events forwarded and their indexes");
        Batch { indexes, ends, bytes: events, transactions, home_mask, by }
    }
}
