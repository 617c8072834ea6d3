//! The deterministic core of one shard: what it makes of the slots that the log decided.
//!
//! [`Shard`] takes chosen slots, messages of the other shards and reads, and returns messages, published outcomes and
//! answers. It checks keys (Warden), borrows and lends entities (Registrar, exchange), finds out which events have
//! nothing to do with each other (Partitioner), evaluates events (Arbiter) and releases outcomes (Clerk). It never does
//! I/O, never sees a clock and never decides order: the same log gives the same bytes on every replica, whatever the
//! timing (D1).
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.
#![no_std]
#![forbid(unsafe_code)]
#![warn(missing_docs)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod arbiter;
mod budget;
pub mod checkpoint;
pub mod clerk;
mod counters;
mod effort;
mod endings;
mod evaluated;
pub mod exchange;
mod failed;
mod grain;
mod index;
mod job;
pub mod limits;
mod lsm;
mod name;
mod parameters;
mod partitioner;
mod pieces;
mod prefetch;
mod published;
pub mod registrar;
mod rehearsal;

mod shard;
mod sources;
mod state;
mod stripe_bytes;
mod timers;
pub mod warden;
mod work;

pub use arbiter::{AskedQuery, Dictated, DomainCall, PanicGuard, Purpose, Variant, Witness};
pub use assize_wire::manifest::Ordered as OrderedSlot;
pub use budget::Budget;
pub use checkpoint::{
    CheckpointStep, PartRecord, PartSize, RestoreError, ShardRestore, StateDigest, StoredRun,
};
pub use clerk::{CopyFate, Finding};
pub use counters::Counters;
pub use effort::Effort;
pub use endings::{Decided, DomainEndings, Endings};
pub use evaluated::{Difference, Evaluated, Piece};
pub use exchange::Exchange;
pub use failed::{FailedEvents, FailedWork};
pub use grain::Grain;
pub use job::Job;
pub use lsm::runs::{NewFilter, NotInOrder, PartRuns, RangeRead, Snapshot};
#[doc(hidden)]
pub use lsm::runs::{ProbedRun, probe_run};
pub use lsm::{MemoryPool, Scanned, StorageCounts, Store, disk};
pub use name::Name;
pub use parameters::PARAMETERS;
pub use published::{DuplicateResponse, FirstResponse, Outcomes, OutcomesIter, Published};
pub use registrar::{ReadAnswer, ReadEntity, ReadRequest};
pub use rehearsal::Rehearsal;
pub use shard::{Shard, ShardConfig};
pub use stripe_bytes::StripeBytes;
pub use timers::{CallCounts, DueEvent, TimerIndex, TimerTrouble};
pub use warden::{KeyLifetime, KeysAt, RingUse, SavedKeys, StoredTable, TablePiece};
pub use work::Work;
