//! The Kafka connector, for a program with domains of its own. Its code is in `connector/`.

pub use assize_connector::{run, run_with};
