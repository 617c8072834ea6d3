//! How much of anybody's asking is put up with.

use std::time::Duration;

/// Bounds of the server: none of them can be left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HttpLimits {
    /// Bytes of a request's body.
    pub body_bytes_max: usize,
    /// Header fields of a request.
    pub headers_max: usize,
    /// Bytes of a request's line and header fields together.
    pub head_bytes_max: usize,
    /// Connections at once.
    pub connections_max: usize,
    /// How long a request's head may take to come, its body, and an answer, each.
    pub request_timeout: Duration,
    /// How long a connection may stand still: between two requests, or while whoever asked takes nothing of an answer.
    pub idle_timeout: Duration,
    /// Events that callers wait for, of all connections together, and as many reads.
    pub waiting_max: usize,
}

impl Default for HttpLimits {
    fn default() -> HttpLimits {
        HttpLimits {
            body_bytes_max: 4 << 20,
            headers_max: 64,
            head_bytes_max: 16 << 10,
            connections_max: 4_096,
            request_timeout: Duration::from_secs(30),
            idle_timeout: Duration::from_secs(660),
            waiting_max: 16_384,
        }
    }
}
