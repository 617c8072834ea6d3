//! The client library against mock replicas, and its logic without sockets.

mod blocking;
mod cluster;
mod core;
mod session;
