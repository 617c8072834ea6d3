//! **Registrar**: the entities whose home is this shard, and who has them.
//!
//! Each entity is with at most one stripe at a time. The stripes that claim it form a queue, in (slot, shard) order, so
//! that is the order of lending (X1). Absent is a state: an entity that does not exist is lent and queued for like any
//! other, and its record goes when nobody has it.
//!
//! It never evaluates and never decides the order: the caller opens turns in (slot, shard) order.

mod cache;
mod entities;
mod growth;
mod read;
mod saving;
#[cfg(test)]
mod tests;
mod turns;
mod walk;

pub use read::{ReadAnswer, ReadEntity, ReadRequest};

pub(crate) use entities::record_bytes;
pub(crate) use entities::{Entities, NOBODY};
pub(crate) use turns::{TurnId, Turns};
