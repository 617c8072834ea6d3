//! The kinds of requests. Each kind has bounds of its own, so a flood of one kind keeps no other out (B30).

use assize_api::ReadConsistency;
use axum::extract::{MatchedPath, Query};
use axum::http::request::Parts;
use serde::Deserialize;

use crate::room::SMALL_BYTES;
use crate::scan_request::is_by_index;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Events,
    Checks,
    Queries,
    /// They need no leader, so they must not wait behind queries that do.
    LocalQueries,
    /// Lists without an index.
    Walks,
    /// What a replica says of itself.
    Reports,
    /// It waits for the reports of others, so it must not keep this replica's own from them.
    Cluster,
    /// All else: it costs the thread of the connections no more than an event does.
    Light,
}

impl Kind {
    /// In the order of their numbers.
    pub(crate) const ALL: [Kind; 8] = [
        Kind::Events,
        Kind::Checks,
        Kind::Queries,
        Kind::LocalQueries,
        Kind::Walks,
        Kind::Reports,
        Kind::Cluster,
        Kind::Light,
    ];

    /// Of a request that has passed the router. A malformed one gets its refusal under any kind.
    pub(crate) fn of(head: &Parts, body: &[u8]) -> Kind {
        match head.extensions.get::<MatchedPath>().map_or("", MatchedPath::as_str) {
            "/v1/events/check" => Kind::Checks,
            "/v1/queries" if is_local(body) => Kind::LocalQueries,
            "/v1/queries" => Kind::Queries,
            "/v1/entities/{domain}" if names_index(head) => Kind::Queries,
            "/v1/entities/{domain}" | "/v1/sources" | "/v1/failed" => Kind::Walks,
            "/v1/status"
            | "/metrics"
            | "/v1/openapi.json"
            | "/v1/domains/{domain}"
            | "/v1/domains/{domain}/logs"
            | "/"
            | "/assets/{name}" => Kind::Reports,
            "/v1/cluster" => Kind::Cluster,
            _ => Kind::Light,
        }
    }

    /// How many requests run at once, off the thread of the connections. None if they all run on that thread.
    pub(crate) fn turns(self) -> Option<usize> {
        match self {
            Kind::Events | Kind::Light => None,
            Kind::Checks | Kind::Cluster => Some(1),
            Kind::Walks | Kind::Reports => Some(2),
            Kind::Queries | Kind::LocalQueries => Some(16),
        }
    }

    /// For the caller.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Events => "events",
            Kind::Checks => "checks of events",
            Kind::Queries => "queries",
            Kind::LocalQueries => "local queries",
            Kind::Walks => "lists",
            Kind::Reports | Kind::Cluster | Kind::Light => "requests of this kind",
        }
    }
}

fn is_local(body: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Wish {
        #[serde(default)]
        consistency: ReadConsistency,
    }
    body.len() <= SMALL_BYTES
        && serde_json::from_slice(body).is_ok_and(|wish: Wish| wish.consistency == ReadConsistency::Local)
}

fn names_index(head: &Parts) -> bool {
    Query::<Vec<(String, String)>>::try_from_uri(&head.uri).is_ok_and(|parameters| is_by_index(&parameters))
}
