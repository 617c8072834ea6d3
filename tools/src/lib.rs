//! The load generator, and how files of events are read. It drives an engine as its clients do, with the client
//! library, which [`client`] names.
//!
//! It speaks the client protocol and nothing else; it never reads a replica's files and never links the engine.
//!
//! Only `client` is stable. The rest is internal, and may change in any commit.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod aside;
pub mod command_line;
pub mod described;
pub mod events;
pub mod host;
pub mod load;
pub mod shown;
pub mod web;
mod web_tls;

pub use assize_client as client;
