//! What is fuzzed: one function a parser. The same functions run, bounded and repeatable, in `cargo test`.

#[cfg(feature = "domains")]
pub mod inventory;
#[cfg(feature = "domains")]
pub mod telemetry;
#[cfg(feature = "tls")]
pub mod tls;
pub mod wire;
pub mod wire_seeds;
