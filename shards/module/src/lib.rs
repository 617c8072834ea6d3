//! Modules: the rules of a domain as WebAssembly, which an author publishes to a running cluster.
//!
//! | file | is |
//! |---|---|
//! | `rewrite/` | makes code that counts its own fuel and depth, and marks what it writes |
//! | `runtime/` | runs that code, interpreted or compiled |
//! | `candidate.rs` | checks a file that is to be published |
//! | `changes/` | which description may follow another |
//! | `catalog.rs` | the entities in which a cluster keeps its modules |
//! | `replica.rs` | how a loader and a publisher reach those |
//! | `loader.rs` | makes the registry for the versions in force |
//! | `next.rs` | which version a wish needs next |
//! | `publish.rs` | the steps that bring it into force |
//!
//! `engine/docs/internals/modules.md` explains how they work together.

mod candidate;
mod catalog;
mod changes;
mod loader;
mod next;
mod publish;
mod refusal;
mod replica;
mod rewrite;
mod runtime;

pub use assize_typed::modules::INDEX_NOT_WHOLE;
pub use candidate::{Candidate, described, recorded};
pub use changes::Plan;
pub use loader::{LoadError, Loader, load_offline};
pub use next::{Stage, Sweeping};
pub use publish::{EventLimits, Fit, Leader, Published, Room, Wish, publish};
pub use refusal::Refusal;
pub use replica::{Replica, at_once};
pub use rewrite::MODULE_BYTES_MAX;
pub use runtime::{
    COMPILER_THREAD, CompilerLimits, HAS_COMPILER, Runtime, STACK_BYTES, fuel_spent, take_lines,
};
