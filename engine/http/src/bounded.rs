//! A request's body is taken in whole before anything is done with it: so many bytes at most, within so long.

use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{Method, header};
use http_body_util::BodyExt;
use tokio::time::timeout;

use crate::guard::Visit;
use crate::room::SMALL_BYTES;
use crate::{HttpLimits, Problem};

/// A large one waits in its socket until there is room for it (B31).
pub(crate) async fn whole_body(
    mut limits: HttpLimits,
    visit: &Visit,
    of_events: bool,
    head: &Parts,
    body: Body,
) -> Result<Bytes, Problem> {
    let is_module = !of_events && head.method == Method::PUT && head.uri.path().ends_with("/module");
    if is_module {
        limits.body_bytes_max = limits.body_bytes_max.min(MODULE_BYTES_MAX);
    }
    let too_long = if is_module { module_too_long } else { Problem::body_too_long };
    let declared =
        head.headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let mut reader = Reader { body, taken: Vec::new() };
    if declared.is_some_and(|bytes: u64| bytes > limits.body_bytes_max as u64) {
        // Whoever asked first whether to send it does not. All others are told while they send.
        if !head.headers.contains_key(header::EXPECT) {
            reader.pass_over(limits);
        }
        return Err(too_long(limits.body_bytes_max));
    }
    if reader.ends_within(limits.body_bytes_max.min(SMALL_BYTES), limits).await? {
        return Ok(reader.taken.into());
    }
    let (room, patience) = visit.shares.bodies(of_events);
    let bytes_max = declared.map_or(limits.body_bytes_max, |bytes| bytes as usize);
    let Ok(part) = timeout(patience, room.take(bytes_max, &visit.closer)).await else {
        reader.pass_over(limits);
        return Err(Problem::no_turn("large requests"));
    };
    if declared.is_some() {
        reader.taken.reserve_exact(bytes_max.saturating_sub(reader.taken.len()));
    }
    if !reader.ends_within(limits.body_bytes_max, limits).await? {
        reader.pass_over(limits);
        return Err(too_long(limits.body_bytes_max));
    }
    Ok(part.arrived().holding(reader.taken.into()))
}

fn module_too_long(bytes_max: usize) -> Problem {
    let detail = match bytes_max {
        MODULE_BYTES_MAX => {
            "a module has at most 4 MiB: build it with --release, and without debug information".to_owned()
        }
        _ => format!("this module has more than {bytes_max} bytes: raise [http] body_bytes_max"),
    };
    Problem::new(413, "Body too long", detail)
}

/// Reads a body for a while, and keeps nothing: a connection that is closed with bytes unread takes the answer with it.
pub(crate) async fn drop_body(limits: HttpLimits, mut body: Body) {
    let read = async {
        let mut bytes = 0;
        while bytes <= limits.body_bytes_max + DROPPED_BYTES_MAX
            && let Some(Ok(frame)) = body.frame().await
        {
            bytes += frame.data_ref().map_or(0, Bytes::len);
        }
    };
    let _ = timeout(limits.request_timeout, read).await;
}

struct Reader {
    body: Body,
    taken: Vec<u8>,
}

impl Reader {
    /// Reads to the end, or until it has more than so many bytes.
    async fn ends_within(&mut self, bytes_max: usize, limits: HttpLimits) -> Result<bool, Problem> {
        let read = async {
            while self.taken.len() <= bytes_max {
                let Some(frame) = self.body.frame().await else { return Ok(true) };
                let frame = frame
                    .map_err(|error| Problem::malformed(format!("the body does not come whole: {error}")))?;
                self.taken.extend_from_slice(frame.data_ref().map_or(&[], |data| data));
            }
            Ok(false)
        };
        timeout(limits.request_timeout, read)
            .await
            .unwrap_or_else(|_| Err(Problem::body_too_slow(limits.request_timeout)))
    }

    /// The caller gets its answer while the rest is dropped.
    fn pass_over(self, limits: HttpLimits) {
        drop(tokio::spawn(drop_body(limits, self.body)));
    }
}

/// How much is read of a body beyond what it may have.
const DROPPED_BYTES_MAX: usize = 64 << 20;

/// That of `assize-module`, which this crate does not link.
const MODULE_BYTES_MAX: usize = 4 << 20;
