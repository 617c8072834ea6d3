//! Which description may follow another, and what a version then runs under.
//!
//! | file | is |
//! |---|---|
//! | `compare.rs` | the changes that would misread what is stored (Z10) |
//! | `language.rs` | types and remedies as an author writes them |
//! | `events.rs` | the layouts of an event, and which JSON each takes (Z41) |
//! | `following.rs` | the description of the new code, with all that it inherits |
//! | `filling.rs` | that of the old code while indexes are filled (Z11, Z44) |
//! | `back.rs` | that of earlier code which comes back (Z12) |
//! | `plan.rs` | what an author is told beforehand |

mod back;
mod compare;
mod events;
mod filling;
mod following;
mod language;
mod plan;
#[cfg(test)]
mod tests;

pub(crate) use back::going_back;
pub(crate) use compare::breaches;
pub(crate) use filling::{
    abandoning, filling, fills, fills_for_next, is_filled_for, still_filling, unfilled,
};
pub(crate) use following::{
    abandons_sweep, at_rest, awaits_walk, blank, empties, following, following_types, forget_sweeps,
    migrates, migrates_within_index, needs_changes_of_types, obstacle, raises_layout,
};
pub(crate) use language::Language;
pub use plan::Plan;
