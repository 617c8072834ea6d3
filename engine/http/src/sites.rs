//! Requests that a page of another site has made its reader's browser send (S31). The page cannot read the answer, but
//! the request would act: it takes a key, a turn or a line of the audit log.

use axum::http::request::Parts;
use axum::http::{HeaderName, header};

use crate::Problem;

/// A program sends neither header. Browsers send `Sec-Fetch-Site` only over TLS and to loopback.
pub(crate) fn check(request: &Parts) -> Result<(), Problem> {
    let value = |name: &HeaderName| request.headers.get(name).map(|value| value.to_str().unwrap_or("?"));
    let is_own = match (value(&SEC_FETCH_SITE), value(&header::ORIGIN)) {
        (Some(site), _) => site == "same-origin" || site == "none",
        (None, Some(origin)) => origin.split_once("://").is_some_and(|(_, site)| {
            let mut hosts = [value(&header::HOST), value(&X_FORWARDED_HOST)].into_iter().flatten();
            hosts.any(|host| host.eq_ignore_ascii_case(site))
        }),
        (None, None) => true,
    };
    if is_own { Ok(()) } else { Err(Problem::denied(REFUSAL.to_owned())) }
}

const REFUSAL: &str = "a web page of another site may not call this replica: use its own dashboard, or a program. \
    A proxy without TLS must pass on the header Host";

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
