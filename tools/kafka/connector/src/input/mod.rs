//! From topics into the cluster. Offset `o` has number `o + 1`, so the number taken is the next offset.
//!
//! | file | is |
//! |---|---|
//! | `reader.rs` | a thread that reads many partitions |
//! | `partition.rs` | one of them |
//! | `opening.rs` | where a partition goes on, and whether it may |
//! | `survey.rs` | ids and ends of the topics |
//! | `record.rs`, `envelope.rs` | from a record to an event |
//! | `numbered.rs`, `carried.rs` | events under their offsets, and what the log refuses of them |
//! | `keyed.rs`, `room.rs` | before version 8 of the engine: keys of their own, and room for new entities |
//! | `bad.rs` | copies of bad records |

mod bad;
mod carried;
mod envelope;
pub(crate) mod keyed;
mod numbered;
pub(crate) mod opening;
mod partition;
pub(crate) mod reader;
pub(crate) mod record;
mod room;
pub(crate) mod survey;
