//! Modules: the rules of a domain as WebAssembly, which an author publishes to a running cluster.
//!
//! | file | is |
//! |---|---|
//! | `rewrite/` | makes code that counts its own fuel and depth, and marks what it writes |
//! | `runtime/` | runs that code, interpreted or compiled |
//! | `candidate.rs` | checks a file that is to be published |
//! | `changes.rs` | which description may follow another |
//! | `catalog.rs` | the entities in which a cluster keeps its modules |
//! | `replica.rs` | how a loader and a publisher reach those |
//! | `loader.rs` | makes the registry for the versions in force |
//! | `publish.rs` | the steps of a publish |
//!
//! `engine/docs/internals/modules.md` explains how they work together.

mod candidate;
mod catalog;
mod changes;
mod loader;
mod publish;
mod replica;
mod rewrite;
mod runtime;

pub use assize_typed::modules::INDEX_NOT_WHOLE;
pub use candidate::{Candidate, described};
pub use loader::{LoadError, Loader, load_offline};
pub use publish::{EventLimits, Fit, Leader, Published, Refusal, Room, Stage, Sweeping, Wish, publish};
pub use replica::{Replica, at_once};
pub use rewrite::MODULE_BYTES_MAX;
pub use runtime::{
    COMPILER_THREAD, CompilerLimits, HAS_COMPILER, Runtime, STACK_BYTES, fuel_spent, take_lines,
};
