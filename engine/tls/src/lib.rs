//! TLS 1.3 for replicas, tools and clients. rustls verifies, seals and opens; this crate reads the files, moves the
//! bytes, and says in plain words what went wrong.
//!
//! | file | is |
//! |---|---|
//! | `files.rs` | reading a file however it was saved, and noticing that it changed |
//! | `certificate.rs` | what a certificate says |
//! | `twins.rs` | the other forms that anybody can give a certificate |
//! | `pem.rs` | the parts of an identity's files |
//! | `authorities.rs` | whether a chain is vouched for |
//! | `public.rs` | a second certificate, for callers |
//! | `keys.rs` | a key, its certificate and the trusted authorities, as rustls takes them |
//! | `identity.rs` | who a client is |
//! | `records.rs` | sealing and opening, without I/O |
//! | `stream.rs` | a client's socket, with TLS or without |
//! | `error.rs` | failures in words |
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.

#![forbid(unsafe_code)]

mod authorities;
mod certificate;
mod error;
mod files;
mod identity;
mod keys;
mod pem;
mod public;
mod records;
pub mod sealed;
mod stream;
mod twins;

pub use certificate::{Certificate, date, is_uri, sha256};
pub use error::TlsError;
pub use files::{Stamp, listed, read_text};
pub use identity::{Credentials, Identity};
pub use keys::{Accepting, Keys, Protocol};
pub use pem::provider;
pub use public::PublicCertificate;
pub use records::Records;
pub use stream::Stream;
