//! Why a load could not be run to its end.

use std::io;

use assize_client::{ClientError, Outcome};

/// A value of a plan that cannot be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("--{what} cannot be {found}; expected {accepted}")]
pub struct PlanError {
    /// The value's name, as its flag has it.
    pub what: &'static str,
    /// What was given.
    pub found: String,
    /// What is accepted.
    pub accepted: &'static str,
}

/// Why [`super::run`] failed.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The plan cannot be run.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// A call of the client library failed while doing this.
    #[error("{doing}: {source}")]
    Client {
        /// What was being done.
        doing: &'static str,
        /// Why it failed.
        source: ClientError,
    },
    /// An item or a sensor could not be created.
    #[error("an item or a sensor could not be created; the engine's answer: {outcome:?}")]
    SetUp {
        /// The engine's answer.
        outcome: Outcome,
    },
    /// Sockets, threads or the timer failed.
    #[error("{doing}: {source}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// Why it failed.
        source: io::Error,
    },
    /// Connections that the engine never welcomed.
    #[error("{connections} connections were never welcomed (the last attempt: {last}); fewer --connections?")]
    NotConnected {
        /// How many.
        connections: usize,
        /// What the last attempt met.
        last: String,
    },
    /// Events without an answer when the time for it was over.
    #[error(
        "{events} events have no answer after {waited_s:.1} s: what became of them is open, and without it there \
         is nothing to report{}",
        last_lost(last)
    )]
    Unanswered {
        /// How many.
        events: u64,
        /// How long was waited, in seconds.
        waited_s: f64,
        /// What the last failed connection met.
        last: String,
    },
    /// The system's random numbers are not to be had.
    #[error("no random numbers: {0}")]
    Random(getrandom::Error),
    /// A thread of the load generator panicked: a bug here, not in the engine.
    #[error("a thread of the load generator panicked; this is a bug in it")]
    Panicked,
}

fn last_lost(last: &str) -> String {
    if last.is_empty() { String::new() } else { format!(" (the last lost connection: {last})") }
}
