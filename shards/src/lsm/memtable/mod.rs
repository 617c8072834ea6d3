//! The memtable: the records of the entities that are in memory. At first those are all, and later it is a cache.

mod cache;
mod entities;
mod growth;
mod overflow;
mod saving;
#[cfg(test)]
mod tests;
mod walk;

pub(crate) use entities::{Entities, NOBODY, record_bytes};
