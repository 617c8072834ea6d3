//! Who may connect to a replica, and what is noted of it. All of it runs off the pinned cores (S10).
//!
//! | file | is |
//! |---|---|
//! | `gate.rs` | [`Gate`]: what all doors of a replica share |
//! | `trust.rs` | from a proof to a caller, by the files as they are now |
//! | `list.rs` | the access list |
//! | `narrowed.rs` | what stays of it when its file cannot be used |
//! | `users.rs`, `sockets.rs` | which user of the host calls, where there is no TLS |
//! | `watch.rs` | new files, cutting off, alarms and metrics |
//! | `expiry.rs` | when certificates end |
//! | `lobby.rs` | the bounds on whoever has proved nothing yet |
//! | `accept.rs` | the handshake of a connection that comes in |
//! | `dial.rs` | the handshake of a connection to another replica |
//! | `audit.rs` | the audit log |
//! | `crew.rs` | the threads of one start: the name of their ring, and their end |
//! | `issue.rs` | a small authority, and tokens |
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.

#![forbid(unsafe_code)]

mod accept;
mod audit;
pub mod crew;
mod dial;
mod domains;
mod expiry;
mod gate;
pub mod inquiry;
pub mod issue;
mod list;
mod lobby;
mod narrowed;
mod sockets;
mod trust;
mod users;
mod watch;

pub use accept::{Admitted, Io, Pass, is_in_handshake};
pub use audit::{Entry, Happened};
pub use domains::LiveDomains;
pub use gate::{Gate, Port};
pub use lobby::{Lobby, Seat};
pub use trust::{Proof, Shown};
pub use users::User;

/// Nothing here panics between two changes that belong together.
fn locked<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
