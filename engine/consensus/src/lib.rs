//! The **Docket**: which stripes fill which slot of the replicated log: multi-Paxos over manifests, for 1, 3 or 5
//! voters and their learners.
//!
//! It elects a leader, forms manifests from the leader's offers, has them accepted in slot order by a majority, learns
//! that they are chosen, catches up and keeps the watermarks. It never touches event bytes, never reads a clock and
//! does no I/O: what must be durable before it counts is told to it by [`Docket::handle_promise_durable`] and
//! [`Docket::handle_accept_durable`], which only a completed flush can lead to.
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.
#![no_std]
#![forbid(unsafe_code)]
#![warn(missing_docs)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod accept;
mod accept_budget;
mod catch_up;
mod chain;
mod counting;
mod docket;
mod effect;
mod election;
mod follower;
mod hand_over;
mod intake;
mod invariants;
mod leader;
mod lease;
pub mod limits;
mod lists;
mod offers;
mod quorum;
mod rejoin;
mod status;
mod stripes;
mod watermarks;

pub use chain::LogTip;
pub use docket::{Docket, DocketConfig, DocketStart, Role};
pub use effect::{Alarm, Effect, Proposal};
pub use hand_over::{HandOverRefused, Heir};
pub use leader::CheckpointAfter;
pub use lease::LeaseOver;
pub use offers::Offer;
pub use rejoin::RejoinStatus;
pub use watermarks::Watermarks;
