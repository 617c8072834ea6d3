//! A request's body is taken in whole before anything is done with it: so many bytes at most, within so long.

use axum::body::{Body, Bytes};
use axum::http::header;
use http_body_util::BodyExt;
use tokio::time::timeout;

use crate::{HttpLimits, Problem};

pub(crate) async fn whole_body(
    limits: HttpLimits,
    head: &axum::http::request::Parts,
    body: Body,
) -> Result<Bytes, Problem> {
    let declared =
        head.headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    if declared.is_some_and(|bytes: u64| bytes > limits.body_bytes_max as u64) {
        // Whoever asked first whether to send it does not. All others are told while they send.
        if !head.headers.contains_key(header::EXPECT) {
            drop(tokio::spawn(timeout(limits.request_timeout, take_in(body, 0))));
        }
        return Err(Problem::body_too_long(limits.body_bytes_max));
    }
    timeout(limits.request_timeout, take_in(body, limits.body_bytes_max))
        .await
        .unwrap_or_else(|_| Err(Problem::body_too_slow(limits.request_timeout)))
}

/// All of a body. What is too long is read on for a while and dropped: a connection that is closed with bytes unread
/// takes the answer with it.
async fn take_in(mut body: Body, bytes_max: usize) -> Result<Bytes, Problem> {
    let (mut taken, mut bytes) = (Vec::new(), 0);
    while let Some(frame) = body.frame().await {
        let frame =
            frame.map_err(|error| Problem::malformed(format!("the body does not come whole: {error}")))?;
        let Some(data) = frame.data_ref() else { continue };
        bytes += data.len();
        if bytes <= bytes_max {
            taken.extend_from_slice(data);
        } else if bytes > bytes_max.saturating_add(DROPPED_BYTES_MAX) {
            break;
        }
    }
    if bytes > bytes_max {
        return Err(Problem::body_too_long(bytes_max));
    }
    Ok(taken.into())
}

/// How much is read of a body beyond what it may have.
const DROPPED_BYTES_MAX: usize = 64 << 20;
