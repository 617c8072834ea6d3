//! RDMA as a second carrier for the bytes of a link between replicas (Q1 to Q8).
//!
//! | file | holds |
//! |---|---|
//! | `note.rs` | what the two ends say to each other over TCP; pure |
//! | `stream.rs` | a stream of bytes over a queue pair, with credits; pure |
//! | `passage.rs` | how a link moves from TCP to a stream, or stays; pure |
//! | `verbs/` | libibverbs: a device, a completion queue, a queue pair |
//! | `fitter.rs` | the thread that makes, connects and destroys queue pairs |
//! | `fallback.rs` | which peers get TCP for a while, and the lines that say so |
//!
//! `reactor/sockets/rdma.rs` drives them.

mod fallback;
mod fitter;
mod note;
mod passage;
mod stream;
#[cfg(test)]
mod tests;
mod verbs;

pub use fitter::{Fitted, Rdma};
pub(crate) use fitter::{Fitting, Lease, Ticket};
pub(crate) use passage::{Job, Passage};
pub(crate) use stream::Completion;
pub(crate) use verbs::{CompletionQueue, Device, Missing, PAIR_BYTES, Port};
