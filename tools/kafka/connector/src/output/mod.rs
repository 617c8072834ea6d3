//! From the cluster's outcomes to topics.
//!
//! | file | is |
//! |---|---|
//! | `writer.rs` | the task that commits transactions |
//! | `position.rs` | how far Kafka has the outcomes |
//! | `standing.rs` | what that means for this cluster |
//! | `handover.rs` | what a writer finds in the topics, and how it writes to them |
//! | `tails.rs` | the last records of partitions |
//! | `stream.rs` | the thread that follows the outcomes |
//! | `outcome.rs`, `records.rs` | from an outcome to records |
//! | `fill.rs` | all states, for a topic that lacks some |

pub(crate) mod fill;
pub(crate) mod handover;
mod outcome;
pub(crate) mod position;
mod records;
pub(crate) mod standing;
mod stream;
pub(crate) mod tails;
pub(crate) mod writer;
