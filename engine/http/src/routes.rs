//! Which path is what.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use assize_api::Status;
use assize_metrics::{CONTENT_TYPE, Identity, PLAIN_CONTENT_TYPE, Scrape, exposition, plain, with_extras};
use assize_node::access::Caller;
use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, Extension, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, Uri, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};

use crate::guard::{Acting, Visit, audited, whoami};
use crate::kinds::Kind;
use crate::needs::Needs;
use crate::negotiation::prefers;
use crate::room::SMALL_BYTES;
use crate::{
    About, Faces, Problem, cluster, dashboard, entities, events, front, leadership, listing, members,
    openapi, outcomes, process, upgrade,
};

/// All of them.
pub(crate) fn router(faces: Faces) -> Router {
    let audited = from_fn_with_state(faces.clone(), audited);
    Router::new()
        .route("/", get(dashboard::page))
        .route("/assets/{name}", get(dashboard::asset))
        .route("/healthz", get(healthz))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .route("/v1/openapi.json", get(openapi::document))
        .route("/v1/domains/{domain}", get(crate::domains::describe))
        .route("/v1/domains/{domain}/module", axum::routing::put(crate::publish::module))
        .route("/v1/domains/{domain}/back", post(crate::publish::back))
        .route("/v1/domains/{domain}/logs", get(crate::logs::logs))
        .route("/v1/whoami", get(whoami))
        .route("/v1/status", get(status))
        .route("/v1/cluster", get(cluster::cluster))
        .route("/v1/sources", get(crate::sources::list))
        .route("/v1/leadership", post(leadership::hand_over).route_layer(audited.clone()))
        .route("/v1/members", get(members::list).merge(post(members::change).route_layer(audited.clone())))
        .route("/v1/purge", post(crate::purge::purge).route_layer(audited.clone()))
        .route("/v1/calls/resume", post(crate::calls::resume).route_layer(audited.clone()))
        .route("/v1/failed", get(crate::failed::list))
        .route("/v1/failed/rerun", post(crate::failed::orders::rerun).route_layer(audited.clone()))
        .route("/v1/failed/drop", post(crate::failed::orders::drop).route_layer(audited.clone()))
        .route("/v1/engine", post(upgrade::switch).route_layer(audited))
        .route("/v1/kafka", post(crate::kafka::report))
        .route("/v1/events", post(submit))
        .route("/v1/events/check", post(crate::check::check))
        .route("/v1/entities/{domain}/{entity}", get(entities::read).post(entities::verify))
        .route("/v1/entities/{domain}", get(listing::list))
        .route("/v1/queries", post(crate::queries::query))
        .route("/v1/outcomes", get(outcomes::follow))
        .method_not_allowed_fallback(|method: Method, uri: Uri| async move {
            Problem::method_not_allowed(method.as_str(), uri.path())
        })
        .fallback(|uri: Uri| async move { Problem::no_such_path(uri.path()) })
        // What stands above it has taken bodies in, and refused those that are too long for the configuration.
        .layer(DefaultBodyLimit::disable())
        .layer(from_fn_with_state(Arc::new(faces.clone()), in_front))
        .with_state(faces)
}

async fn in_front(
    State(faces): State<Arc<Faces>>,
    Extension(visit): Extension<Arc<Visit>>,
    request: Request,
    next: Next,
) -> Response {
    let (head, body) = request.into_parts();
    let route = async |mut head: Parts, caller: Option<Caller>, body: Bytes| {
        if let Err(problem) = crate::lagging::await_in_force(&faces, &head).await {
            return problem.into_response();
        }
        caller.map(|caller| head.extensions.insert(caller));
        let kind = Kind::of(&head, &body);
        visit.shares.run_in_turn(kind, &visit.closer, next.run(Request::from_parts(head, body.into()))).await
    };
    front::pass(&faces, &visit, (crate::guard::needs(&head), false), (head, body), route).await
}

/// The route that every event takes. The server calls this without the router, which would double the cost.
pub(crate) async fn submit_directly(faces: &Faces, visit: &Visit, request: Request) -> Response {
    let route = async |head, caller: Option<Caller>, body: Bytes| {
        if body.len() > SMALL_BYTES {
            visit.shares.await_taken_answers(&visit.closer).await;
        }
        let response = events::submit(faces, head, caller.expect("the route needs an identity"), body).await;
        visit.shares.counted(Kind::Events, &visit.closer, response).await
    };
    front::pass(faces, visit, (Needs::Identity, true), request.into_parts(), route).await
}

async fn submit(Acting(faces, caller): Acting, head: Parts, body: Bytes) -> Response {
    events::submit(&faces, head, caller, body).await
}

/// The routes of a replica that is between two starts.
pub(crate) fn restarting(limits: crate::HttpLimits, why: Arc<Mutex<Option<String>>>) -> Router {
    let not_ready = move || {
        let why: Option<String> = why.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let problem: Problem =
            why.map_or(Problem::not_ready(false), |why| Problem::new(503, "Not ready", why));
        std::future::ready(problem)
    };
    Router::new()
        .route("/healthz", get(|| async { "ok\n" }))
        .fallback(not_ready)
        // It takes the body in: a connection that closes with unread bytes may lose its answer.
        .layer(axum::middleware::from_fn(move |request: Request, next: Next| async move {
            let (head, body) = request.into_parts();
            crate::bounded::drop_body(limits, body).await;
            front::fresh(next.run(Request::from_parts(head, Body::empty())).await)
        }))
}

/// D7: it fails only while a rule hangs, which no replica gets over by itself.
async fn healthz(State(faces): State<Faces>) -> Response {
    let hung_rule: Option<String> = faces.bulletin.news().hung_rule.clone();
    match hung_rule {
        None => "ok\n".into_response(),
        Some(why) => Problem::new(503, "Not ready", why).into_response(),
    }
}

/// R2, R6: whether whoever distributes requests may send some here.
async fn readyz(State(faces): State<Faces>) -> Response {
    let readings = faces.board.read();
    match readings.is_ready() {
        true => "ready\n".into_response(),
        false => Problem::not_ready_at(&faces, &readings).into_response(),
    }
}

async fn metrics(State(faces): State<Faces>, headers: HeaderMap) -> Response {
    let About { cluster, replica, replicas, copies, version, began, .. } = faces.about_now();
    let identity = Identity { cluster, replica, replicas, copies, version };
    let process = process::numbers(SystemTime::now() - began.elapsed());
    let mut extras = faces.bulletin.read().kafka.map(|kafka| kafka.metrics()).unwrap_or_default();
    extras.extend(faces.gate.metrics());
    extras.extend(faces.bulletin.read().backup.iter().flat_map(crate::backup::metrics));
    match exposition(Scrape { identity, process, readings: faces.board.read() }) {
        Ok(text) if prefers(&headers, "text/plain", "application/openmetrics-text") => {
            ([(header::CONTENT_TYPE, PLAIN_CONTENT_TYPE)], with_extras(&plain(&text), &extras))
                .into_response()
        }
        Ok(text) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], with_extras(&text, &extras)).into_response(),
        Err(error) => panic!("text cannot be written into memory: {error}"),
    }
}

async fn status(Acting(faces, caller): Acting) -> Json<Status> {
    Json(crate::status::status_for(&faces, &caller))
}
