//! What a shard has and has done, in numbers for operators.

use crate::endings::{DomainEndings, Endings};

/// What a shard has and has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Keys in the Warden that are live as of the last stripe.
    pub live_keys: u64,
    /// Entities that exist.
    pub entities: u64,
    /// Events that ran through here.
    pub events: u64,
    /// How they ended.
    pub endings: Endings,
    /// What their domains decided.
    pub domains: DomainEndings,
    /// Stripes that ran here.
    pub stripes: u64,
    /// Of those, stripes that were divided into groups while they waited.
    pub stripes_divided: u64,
    /// Those whose events travelled.
    pub stripes_shipped: u64,
    /// Those that borrowed their entities.
    pub stripes_borrowing: u64,
    /// Those that asked other shards about their keys.
    pub stripes_asking: u64,
    /// Events that ran here in parcels.
    pub events_hosted: u64,
    /// Entities borrowed from other shards.
    pub entities_borrowed: u64,
    /// Entities lent to other shards.
    pub entities_lent: u64,
}
