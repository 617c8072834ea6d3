//! **Registrar**: the entities whose home is this shard, and who has them.
//!
//! Each entity is with at most one holder at a time: this shard's own stripe or a claimant. Who wants one that is away
//! waits in its queue; queues are joined in (slot, shard) order, so that is the order of lending (X1). Absent is a
//! state: an entity that does not exist is lent and queued for like any other, and its record goes when nobody has it.
//!
//! It never evaluates and never decides the order: the caller opens turns in (slot, shard) order.

mod entities;
mod growth;
mod queues;
mod read;
mod saving;
#[cfg(test)]
mod tests;

pub use read::{ReadAnswer, ReadEntity, ReadRequest};

pub(crate) use entities::record_bytes;
pub(crate) use entities::{Entities, NOBODY};
pub(crate) use queues::{Holder, TurnId, Turns};
pub(crate) use read::PendingRead;
