//! Modules in the simulator. Replicas publish, load and run them with the production code.
//!
//! | file | holds |
//! |---|---|
//! | `edition.rs` | the modules that are published, and their events |
//! | `books.rs`, `books.wat` | the one with sweeps and indexes |
//! | `shell.rs` | a replica's loader and publisher |
//! | `sweeper.rs` | its sweeper |
//! | `model.rs`, `books_model.rs` | what the catalog and those events must come to |
//!
//! `cluster/author.rs` decides what is published when.

pub(crate) mod books;
mod books_model;
pub(crate) mod edition;
pub(crate) mod model;
pub(crate) mod shell;
pub(crate) mod sweeper;
