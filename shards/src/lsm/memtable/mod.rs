//! The memtable: the records of the entities that are in memory. At first those are all, and later it is a cache.

mod bits;
mod cache;
mod census;
mod entities;
mod growth;
mod overflow;
mod pool;
mod recent;
mod saving;
mod sum;
#[cfg(test)]
mod tests;
mod walk;

pub(crate) use entities::{Entities, NOBODY, record_bytes};
pub use pool::MemoryPool;
