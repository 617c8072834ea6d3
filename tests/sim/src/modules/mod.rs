//! Modules in the simulator. Replicas publish, load and run them with the production code.
//!
//! | file | holds |
//! |---|---|
//! | `edition.rs` | the modules that are published, and their events |
//! | `shell.rs` | a replica's loader and publisher |
//! | `model.rs` | what the catalog and those events must come to |
//!
//! `cluster/author.rs` decides what is published when.

pub(crate) mod edition;
pub(crate) mod model;
pub(crate) mod shell;
