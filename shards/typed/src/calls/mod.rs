//! Calls to the outside (I1 to I9). A call is an entity with the fields `body`, `keep` and `progress`. The author
//! writes the first two, and this layer the third, for rules in any language.
//!
//! | file | is |
//! |---|---|
//! | `progress.rs` | the types of that field |
//! | `declared.rs` | what an author declares, and which declarations are refused |
//! | `stored.rs` | the parts of a stored call |
//! | `step.rs` | the events that move a call on, as bytes and as JSON |
//! | `advance.rs` | what each of those does to a call's progress |
//! | `evaluate.rs` | how they run, and what rules may do to a call |
//! | `outside.rs` | requests, and what a response means |

mod advance;
pub(crate) mod declared;
pub(crate) mod evaluate;
mod outside;
mod progress;
pub(crate) mod step;
mod stored;

pub(crate) use progress::without_reply;
pub use progress::{Answer, Progress};
