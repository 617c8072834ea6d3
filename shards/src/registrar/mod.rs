//! **Registrar**: who has the entities whose home is this shard. Their states lie in `lsm/`.
//!
//! Each entity is with at most one stripe at a time. The stripes that claim it form a queue, in (slot, shard) order, so
//! that is the order of lending (X1). Absent is a state: an entity that does not exist is lent and queued for like any
//! other, and its record goes when nobody has it.
//!
//! It never evaluates and never decides the order: the caller opens turns in (slot, shard) order.

mod read;

mod turns;

pub use read::{ReadAnswer, ReadEntity, ReadRequest};

pub(crate) use read::MigratingReads;
pub(crate) use turns::{TurnId, Turns};
