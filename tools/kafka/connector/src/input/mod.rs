//! From topics into the cluster. Offset `o` has number `o + 1`, so the number taken is the next offset.
//!
//! | file | is |
//! |---|---|
//! | `reader.rs` | a thread that reads many partitions |
//! | `partition.rs` | one of them |
//! | `opening.rs` | where a partition goes on, and whether it may |
//! | `survey.rs` | ids and ends of the topics |
//! | `record.rs`, `envelope.rs` | from a record to an event |
//! | `numbered.rs`, `refusal.rs` | events under their offsets, and what the log refuses of them |
//! | `large.rs`, `deadline.rs` | events that fit no carrier, and the stored deadline of those with keys |
//! | `bad.rs` | copies of bad records |

mod bad;
pub(crate) mod deadline;
mod envelope;
mod large;
mod numbered;
pub(crate) mod opening;
mod partition;
pub(crate) mod reader;
pub(crate) mod record;
mod refusal;
pub(crate) mod survey;
