//! What the tests of several crates share.

pub mod fuzz;
#[cfg(feature = "domains")]
pub mod mock;
pub mod rng;
pub mod sweep;
pub mod tree;
pub mod wait;
