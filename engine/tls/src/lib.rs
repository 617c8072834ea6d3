//! TLS 1.3 for replicas, tools and clients. rustls verifies, seals and opens; this crate reads the files, moves the
//! bytes, and says in plain words what went wrong.
//!
//! | file | is |
//! |---|---|
//! | `files.rs` | reading a file however it was saved, and noticing that it changed |
//! | `certificate.rs` | what a certificate says |
//! | `keys.rs` | a key, its certificate and the trusted authorities, as rustls takes them |
//! | `identity.rs` | who a client is |
//! | `records.rs` | sealing and opening, without I/O |
//! | `stream.rs` | a client's socket, with TLS or without |
//! | `error.rs` | failures in words |
//!
//! This crate is internal, and may change in any commit. `engine/STABLE.md` lists what does not.

#![forbid(unsafe_code)]

mod certificate;
mod error;
mod files;
mod identity;
mod keys;
mod records;
mod stream;

pub use certificate::{Certificate, date, sha256};
pub use error::TlsError;
pub use files::{Stamp, listed, read_text};
pub use identity::{Credentials, Identity};
pub use keys::{Keys, Protocol};
pub use records::Records;
pub use stream::Stream;
