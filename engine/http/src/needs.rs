//! What each route asks of its caller (S4).

use assize_node::access::Right;

/// What a route asks of its caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// Nothing, not even TLS: a load balancer asks this.
    Nothing,
    /// No identity, but TLS: the page asks for a token.
    Tls,
    /// Any identity.
    Identity,
    /// This right.
    Right(Right),
    /// This right, if only for one domain. The route checks which.
    ForDomain(Right),
}

/// Every path that is served, with a method that it takes and what it needs. Each event and each publish needs its
/// domain's right, too.
pub const ROUTES: &[(&str, &str, Needs)] = &[
    ("/", "GET", Needs::Tls),
    ("/assets/{name}", "GET", Needs::Tls),
    ("/healthz", "GET", Needs::Nothing),
    ("/readyz", "GET", Needs::Nothing),
    ("/metrics", "GET", Needs::Right(Right::Watch)),
    ("/v1/openapi.json", "GET", Needs::Tls),
    ("/v1/domains/{domain}", "GET", Needs::Tls),
    ("/v1/domains/{domain}/module", "PUT", Needs::Identity),
    ("/v1/domains/{domain}/back", "POST", Needs::Identity),
    ("/v1/domains/{domain}/logs", "GET", Needs::ForDomain(Right::Read)),
    ("/v1/whoami", "GET", Needs::Identity),
    ("/v1/status", "GET", Needs::Right(Right::Watch)),
    ("/v1/cluster", "GET", Needs::Right(Right::Watch)),
    ("/v1/sources", "GET", Needs::Right(Right::Watch)),
    ("/v1/leadership", "POST", Needs::Right(Right::Operate)),
    ("/v1/engine", "POST", Needs::Right(Right::Operate)),
    ("/v1/purge", "POST", Needs::Right(Right::Operate)),
    ("/v1/calls/resume", "POST", Needs::Right(Right::Operate)),
    ("/v1/failed", "GET", Needs::Right(Right::Operate)),
    ("/v1/failed/rerun", "POST", Needs::Right(Right::Operate)),
    ("/v1/failed/drop", "POST", Needs::Right(Right::Operate)),
    ("/v1/members", "GET", Needs::Right(Right::Watch)),
    ("/v1/members", "POST", Needs::Right(Right::Operate)),
    ("/v1/kafka", "POST", Needs::Right(Right::Report)),
    ("/v1/events", "POST", Needs::Identity),
    ("/v1/events/check", "POST", Needs::Identity),
    ("/v1/entities/{domain}", "GET", Needs::ForDomain(Right::Read)),
    ("/v1/entities/{domain}/{entity}", "GET", Needs::ForDomain(Right::Read)),
    ("/v1/entities/{domain}/{entity}", "POST", Needs::ForDomain(Right::Read)),
    ("/v1/queries", "POST", Needs::ForDomain(Right::Read)),
    ("/v1/outcomes", "GET", Needs::ForDomain(Right::Follow)),
];
