//! What every request passes before its route, in this order: its host, site, caller, body and cluster.
//!
//! It is one function and not a stack of layers, each of which would cost a request a clone and an allocation.

use assize_node::access::Caller;
use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};

use crate::guard::Visit;
use crate::needs::Needs;
use crate::{Faces, bounded, hosts, lagging, sites, stamps};

/// `route` gets no caller and no body from a stranger, on a path that needs no identity.
pub(crate) async fn pass<F: Future<Output = Response>>(
    faces: &Faces,
    visit: &Visit,
    (needs, of_events): (Needs, bool),
    (head, body): (Parts, Body),
    route: impl FnOnce(Parts, Option<Caller>, Bytes) -> F,
) -> Response {
    // Over TLS a browser checks the name itself. A load balancer may ask a probe under any name.
    let needs_name = visit.proof.is_plain() && needs != Needs::Nothing && faces.gate.is_open();
    if let Err(problem) = hosts::check(faces, &head, visit.reached, needs_name) {
        return fresh(problem.into_response());
    }
    if !matches!(needs, Needs::Nothing | Needs::Tls)
        && let Err(problem) = sites::check(&head)
    {
        return closing(visit.refuse(faces, &head, body, problem).await);
    }
    let caller: Option<Caller> = match visit.admit(faces, &head, needs) {
        Ok(caller) => caller,
        Err(problem) => return closing(visit.refuse(faces, &head, body, problem).await),
    };
    let is_stranger: bool = caller.is_none();
    let body = if is_stranger { Body::empty() } else { body };
    let response: Response = match bounded::whole_body(faces.limits, visit, of_events, &head, body).await {
        Err(problem) => problem.into_response(),
        Ok(body) => match stamps::check(faces, &head.headers) {
            Ok(()) => {
                let mut response = route(head, caller, body).await;
                if response.status() == StatusCode::BAD_REQUEST {
                    // The box keeps the future of every other request small.
                    response = Box::pin(lagging::confirmed(faces, response)).await;
                }
                stamps::stamped(faces, response)
            }
            Err(problem) => stamps::stamped(faces, problem.into_response()),
        },
    };
    if is_stranger || !of_events && visit.shares.is_crowded() { closing(response) } else { fresh(response) }
}

/// What a replica says holds when it says it. Nobody keeps it unless the answer itself allows that.
pub(crate) fn fresh(mut response: Response) -> Response {
    response.headers_mut().entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

fn closing(mut response: Response) -> Response {
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    fresh(response)
}
