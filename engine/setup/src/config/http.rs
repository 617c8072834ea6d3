//! `[http]`: how much of anybody's asking by HTTP is put up with.

use serde::{Deserialize, Serialize};

use super::Cpu;
use super::error::ConfigError;
use super::error::Source;
use super::units::{self, show_duration_ns};

/// `[http]`: bounds of the HTTP server. Of use where `[listen] http` says that there is one.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct HttpSection {
    /// Bytes of a request's body.
    #[serde(deserialize_with = "units::deserialize_bytes")]
    pub body_bytes_max: u64,
    /// Header fields of a request.
    pub headers_max: u32,
    /// Bytes of a request's line and header fields together.
    #[serde(deserialize_with = "units::deserialize_bytes")]
    pub head_bytes_max: u64,
    /// Connections at once.
    pub connections_max: u32,
    /// How long a request's head may take, its body, and the answer, each, in nanoseconds.
    #[serde(
        deserialize_with = "units::deserialize_duration_ns",
        serialize_with = "units::serialize_duration_ns"
    )]
    pub request_timeout: u64,
    /// How long a connection may stand still, between two requests or while nothing of an answer is taken, in
    /// nanoseconds.
    #[serde(
        deserialize_with = "units::deserialize_duration_ns",
        serialize_with = "units::serialize_duration_ns"
    )]
    pub idle_timeout: u64,
    /// Names that requests may be for, besides those that the machine is known by; none are any for callers elsewhere.
    pub hosts: Vec<String>,
    /// Events and reads that callers wait for, of all connections together.
    pub waiting_max: u32,
    /// Each gets a thread that serves connections. Without any there is one such thread, which is not pinned.
    pub cpus: Vec<Cpu>,
}

impl Default for HttpSection {
    fn default() -> HttpSection {
        HttpSection {
            body_bytes_max: 4 << 20,
            headers_max: 64,
            head_bytes_max: 16 << 10,
            connections_max: 4_096,
            request_timeout: 30_000_000_000,
            idle_timeout: 660_000_000_000,
            hosts: Vec::new(),
            waiting_max: 16_384,
            cpus: Vec::new(),
        }
    }
}

impl HttpSection {
    /// What the server cannot work with.
    pub(super) fn check(&self, source: &Source) -> Result<(), ConfigError> {
        let numbers = [
            ("http.body_bytes_max", self.body_bytes_max, BODY_BYTES),
            ("http.headers_max", self.headers_max.into(), HEADERS),
            ("http.head_bytes_max", self.head_bytes_max, HEAD_BYTES),
            ("http.connections_max", self.connections_max.into(), CONNECTIONS),
            ("http.waiting_max", self.waiting_max.into(), WAITING),
        ];
        for (key, found, (min, max)) in numbers {
            if !(min..=max).contains(&found) {
                return Err(source.refuse(key, found.to_string(), format!("{min} to {max}")));
            }
        }
        let (min, max) = TIMEOUT_NS;
        for (key, found) in
            [("http.request_timeout", self.request_timeout), ("http.idle_timeout", self.idle_timeout)]
        {
            if !(min..=max).contains(&found) {
                let accepted = format!("{} to {}", show_duration_ns(min), show_duration_ns(max));
                return Err(source.refuse(key, show_duration_ns(found), accepted));
            }
        }
        if self.cpus.len() > THREADS_MAX {
            return Err(source.refuse(
                "http.cpus",
                format!("{} CPUs", self.cpus.len()),
                format!("at most {THREADS_MAX}"),
            ));
        }
        let is_name = |name: &String| {
            !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
        };
        if let Some(found) = self.hosts.iter().find(|name| !is_name(name)) {
            let accepted = "names without a port, such as \"assize.example\"".to_owned();
            return Err(source.refuse("http.hosts", found.clone(), accepted));
        }
        Ok(())
    }
}

const BODY_BYTES: (u64, u64) = (1 << 10, 1 << 30);
const HEADERS: (u64, u64) = (8, 1024);
/// The server reads a head into one buffer, which is no smaller.
const HEAD_BYTES: (u64, u64) = (8 << 10, 1 << 20);
const CONNECTIONS: (u64, u64) = (1, 65_536);
const WAITING: (u64, u64) = (1, 1 << 24);
const TIMEOUT_NS: (u64, u64) = (100_000_000, 3_600_000_000_000);
const THREADS_MAX: usize = 64;
