//! The headers that say of which cluster an answer is, and what time its leader has.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use arc_swap::ArcSwapOption;
use assize_domain::notation::moment;
use assize_wire::StreamTime;
use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;

use crate::{Faces, Problem};

/// The leader's clock, as any gateway last heard it.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderClock(Arc<ArcSwapOption<(StreamTime, Instant)>>);

impl LeaderClock {
    pub(crate) fn set(&self, now: StreamTime) {
        self.0.store(Some(Arc::new((now, Instant::now()))));
    }

    /// None if it was last heard more than `age` ago.
    pub(crate) fn now(&self, age: Duration) -> Option<StreamTime> {
        let (then, heard) = *self.0.load().as_deref()?;
        Some(heard.elapsed())
            .filter(|since| *since <= age)
            .map(|since| StreamTime(then.0 + since.as_nanos() as u64))
    }
}

/// Stream time now. A replica that has not heard a leader lately goes by its own clock.
pub(crate) fn now(faces: &Faces) -> StreamTime {
    faces.gateway.clock().now(HEARD_FOR).unwrap_or_else(|| {
        let wall: Duration = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        StreamTime((wall.as_nanos() as u64).max(faces.board.read().stream_time_ns()))
    })
}

/// A position or a prepared event means nothing in another cluster, such as one that was restored at this address.
pub(crate) fn check(faces: &Faces, headers: &axum::http::HeaderMap) -> Result<(), Problem> {
    let own: &str = &faces.about.cluster;
    let is_other = |named: &HeaderValue| !named.as_bytes().eq_ignore_ascii_case(own.as_bytes());
    if headers.get_all(CLUSTER).iter().any(is_other) { Err(Problem::another_cluster(own)) } else { Ok(()) }
}

pub(crate) fn stamped(faces: &Faces, mut response: Response) -> Response {
    for (name, value) in [(CLUSTER, &faces.about.cluster), (TIME, &moment::to_text(now(faces).0))] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_str(value).expect("digits, letters and punctuation"));
    }
    response
}

const CLUSTER: HeaderName = HeaderName::from_static("assize-cluster");
const TIME: HeaderName = HeaderName::from_static("assize-time");

/// Clients ask `/v1/whoami` after a quiet minute, and that hears the leader again.
const HEARD_FOR: Duration = Duration::from_secs(120);
