//! Replicas of independent clusters in one process. Each is a *ring*, with its own threads, ports and data directory.
//!
//! | file | holds |
//! |---|---|
//! | `command.rs` | `assize serve`: signals, standard input, and a process with one ring |
//! | `supervisor.rs` | `assize serve` with several rings: which of them run, and the exit code |
//! | `held.rs` | `assize serve --hold` after a failure |
//! | `handle.rs` | [`Ring`], for a user's program |
//! | `claims.rs` | what rings must not share, and what they divide |

mod claims;
mod command;
mod handle;
mod held;
mod supervisor;

pub(crate) use claims::Claim;
pub(crate) use command::serve;
pub(crate) use handle::Started;
pub use handle::{Ring, RingError};
