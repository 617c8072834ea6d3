//! The simulator: the production state machines of a replica in one thread, with virtual time, from one seed. What
//! happens next is drawn; after every step checkers compare what clients are told and what the disk holds with a plain
//! serial model.
//!
//! It never decides anything that the engine decides: it plays devices, channels, clocks and clients.

pub mod bank;
mod boot;
mod calls;
pub mod checkers;
pub mod cluster;
pub mod disk;
mod engine_versions;
pub mod frames;
mod hand_overs;
pub mod history;
mod journals;
pub mod left;
pub mod memory;
pub mod model;
mod model_reach;
mod model_sources;
mod model_transactions;
mod modules;
mod operator;
pub mod options;
pub mod outward;
mod power;
pub mod purges;
mod reaching_bank;
pub mod recorder;
pub mod replica;
mod schedule;
pub mod seeds;
pub mod shape;
mod socket;
mod timed_bank;

pub use reaching_bank::queries_run;
