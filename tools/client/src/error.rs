//! What can go wrong on a connection and in a call, in words for the person who must act.

use std::fmt;
use std::io;
use std::time::Duration;

use assize_wire::event::EventError;
use assize_wire::frame::{FrameError, FrameKind};
use assize_wire::message::{MessageError, Refused, RefusedCode};

use crate::event::Completion;

/// Why a connection must be closed. What is unanswered on it is open; the same keys go again on another.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// The bytes are not frames.
    #[error("the replica's bytes are not frames: {0}")]
    Frame(FrameError),
    /// A frame's content is malformed.
    #[error("a frame of the replica is malformed: {0}")]
    Message(MessageError),
    /// A frame that cannot come now.
    #[error("the replica sent {kind:?} where it cannot come")]
    UnexpectedFrame {
        /// Its kind.
        kind: FrameKind,
    },
    /// An answer to a request that is not open.
    #[error("the replica answered request {number}, which is not open")]
    UnknownRequest {
        /// Its number.
        number: u64,
    },
    /// More answers than the request has events, or to an event that has one.
    #[error("the replica answered more of request {number} than was open")]
    TooManyAnswers {
        /// The request's number.
        number: u64,
    },
    /// The replica refuses the connection.
    #[error(fmt = refusal)]
    Refused(Refused),
    /// The replica belongs to another cluster than before.
    #[error("the replica belongs to another cluster")]
    OtherCluster,
}

impl SessionError {
    /// A certificate is wrong. It takes the form of a refusal, so that this enum stays as it was released.
    pub(crate) fn denied(text: String) -> SessionError {
        SessionError::Refused(Refused { code: RefusedCode::Denied, retry_after_us: 0, text })
    }

    /// Whether a certificate is wrong or a right is missing.
    #[must_use]
    pub fn is_denied(&self) -> bool {
        matches!(self, SessionError::Refused(Refused { code: RefusedCode::Denied, .. }))
    }
}

fn refusal(refused: &Refused, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match refused.code {
        RefusedCode::Denied => f.write_str(&refused.text),
        code => write!(f, "refused ({code:?}): {}", refused.text),
    }
}

/// Why a call of [`crate::Client`] failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// An address is not `host:port`, or its name cannot be resolved.
    #[error(
        "address '{address}' cannot be used: {source}; expected host:port, the host a name or an address"
    )]
    Address {
        /// The address as given.
        address: String,
        /// What the resolver says.
        source: io::Error,
    },
    /// No replica welcomed us in time.
    #[error(
        "no replica answered within {waited:?}; the last attempt: {last}. Is `assize serve` running there?"
    )]
    NotConnected {
        /// How long was waited.
        waited: Duration,
        /// What the last attempt met.
        last: String,
    },
    /// The replica cannot serve this client, now or later: another cluster, another protocol, a wrong certificate or a
    /// missing right. Events of the call that were sent before may have taken effect.
    #[error(fmt = not_served)]
    Refused(#[source] SessionError),
    /// The call's time is over. Its events' fate is open: `completions` holds what was answered, and only the same
    /// keys with the same deadlines are safe to submit again.
    #[error(
        "{unanswered} without an answer after {waited:?}; submit the same keys again to learn their fate{}",
        last_failure(last)
    )]
    TimedOut {
        /// How long was waited.
        waited: Duration,
        /// Events or entities without an answer.
        unanswered: usize,
        /// What the last failed attempt met; empty if none failed.
        last: String,
        /// What was answered.
        completions: Vec<Completion>,
    },
    /// Deadlines passed, and nobody answered. The events may have taken effect, and may still. `completions` says
    /// which.
    #[error(
        "the deadline of {unknown} events passed without an answer: outcome unknown; submit the same keys with \
         the same deadlines again to learn it"
    )]
    OutcomeUnknown {
        /// Events whose fate is unknown.
        unknown: usize,
        /// Every event of the call.
        completions: Vec<Completion>,
    },
    /// An event cannot be encoded.
    #[error("the event cannot be sent: {0}")]
    Event(#[source] EventError),
    /// The system's random numbers are not to be had.
    #[error("no random key: {0}")]
    Random(getrandom::Error),
    /// The system's polling of sockets failed.
    #[error("polling sockets failed: {0}")]
    Poll(#[source] io::Error),
}

fn not_served(error: &SessionError, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match error.is_denied() {
        true => write!(f, "{error}"),
        false => write!(f, "the replica cannot serve this client: {error}"),
    }
}

fn last_failure(last: &str) -> String {
    if last.is_empty() { String::new() } else { format!(" (the last failure: {last})") }
}
