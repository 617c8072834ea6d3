//! The client library of Assize: it submits events under idempotency keys, reads entities, and finds the replica that
//! leads. It never sends other bytes under a key while a copy of the first may run, never says without proof that an
//! event will not take effect, and never reads a replica's files.
//!
//! [`Client`] has blocking calls with time limits; `README.md` has a complete example. [`Core`], [`Session`] and
//! [`Finder`] are state machines without I/O, for programs with an event loop of their own: bytes and the time go in,
//! bytes and completions come out. `client.allium` has the rules in words.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

mod blocking;
mod by_ticket;
mod clock;
mod core;
mod dependencies;
mod error;
mod event;
mod finder;
mod inbox;
mod lane;
mod options;
mod prepared;
mod roster;
mod sender;
mod session;
mod shell;
mod sites;
mod source;
mod source_link;
mod telling;
mod transaction;
mod unfinished;

#[doc(inline)]
pub use assize_domain::reach::IndexScan;
pub use assize_tls::{Identity, Stream, TlsError};
pub use assize_wire::message::QueryAnswer;
pub use blocking::Client;
pub use clock::{StreamClock, Tick};
pub use core::{Core, LaneAction, LaneId};
pub use dependencies::Sequence;
#[cfg(feature = "bundled-domains")]
pub use dependencies::bundled_domains;
pub use error::{ClientError, SessionError};
pub use event::{AnswerOwned, Completion, EntityRead, NewEvent, Outcome, Ticket};
pub use finder::{Finder, FinderCounts, Found, SiteAction, SiteId};
pub use options::Options;
pub use prepared::PreparedEvent;
pub use roster::Roster;
pub use sender::{Sender, SourceError};
pub use session::{Session, SessionEvent};
pub use shell::Waker;
pub use sites::Sites;
pub use source::Source;
pub use source_link::{SenderTurn, SourceLink};
pub use telling::Telling;
pub use transaction::TransactionError;

/// Compiles the example of the page.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

/// The reason of a [`QueryAnswer`] whose replica had the query and never answered. The query may have stopped that
/// replica, so the client has asked no other.
pub const QUERY_LOST: u16 = assize_domain::reach::ReachReason::QueryLost as u16;
