//! The Assize engine. [`main!`] makes a program of typed domains. With hand-written ones, `main` calls [`run`]:
//!
//! ```no_run
//! use assize_domain::DomainRegistry;
//!
//! fn main() -> std::process::ExitCode {
//!     let mut domains = DomainRegistry::new();
//!     domains.register(assize_inventory::InventoryDomain).expect("its id is free");
//!     assize::run(domains)
//! }
//! ```
//!
//! This crate is the shell: threads, sockets, files, signals. It holds no decision about an event; those
//! are in the pure crates below it, composed by `assize-node`.
//!
//! A program with a `main` of its own starts each replica as a [`Ring`].
//!
//! Only `main!`, `register`, `run`, `Ring` and `RingError` are stable. The rest may change in any commit.
#![warn(missing_docs)]

mod addresses;
mod alarms;
pub mod boot;
mod bootstrap;
mod calls;
mod certificates;
pub mod cli;
mod demo;
mod deploy;
pub mod doctor;
mod doing;
mod edited;
pub mod exit;
mod faces;
mod faults;
mod file_budget;
mod founding;
mod fuel;
mod hold;
mod huge_pages;
mod last_event;
mod leader_probe;
pub mod logging;
mod membership;
mod modules;
mod new;
#[doc(hidden)]
pub mod program;
mod publish;
mod purger;
mod questions;
mod rdma;
pub mod reactor;
mod relaunch;
mod rings;
mod run;
mod sandbox;
mod scanner;
mod serve;
mod signals;
mod spare;
mod standby;
mod sweeper;
mod watch;

pub use assize_setup::config;
pub use program::register;
pub use rings::{Ring, RingError};
pub use run::run;
