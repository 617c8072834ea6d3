//! `POST /v1/events/check`: says whether events could be submitted, and submits nothing.

use assize_api::{CheckAnswer, CheckDetails, ClientPort, Encoded, MalformedEvent};
use assize_client::NewEvent;
use assize_domain::{Domain, DomainId, LogicVersion};
use assize_metrics::Readings;
use axum::Json;
use axum::body::Bytes;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::HeaderMap;
use serde::Deserialize;

use crate::events::{Errors, Taken, allowed};
use crate::guard::Acting;
use crate::notation::base64;
use crate::{Faces, Problem};

#[derive(Clone, Copy, Debug, Deserialize)]
pub(crate) struct CheckQuery {
    #[serde(default)]
    details: bool,
    #[serde(default)]
    errors: Errors,
}

pub(crate) async fn check(
    Acting(faces, caller): Acting,
    headers: HeaderMap,
    query: Result<Query<CheckQuery>, QueryRejection>,
    body: Bytes,
) -> Result<Json<CheckAnswer>, Problem> {
    let Query(query) = query.map_err(|error| Problem::malformed(error.body_text()))?;
    let Taken { events, refused, .. } = allowed(&faces, &caller, &headers, &body, query.errors)?;
    crate::lagging::confirm_each(&faces, &refused).await?;
    let malformed = refused.into_iter().map(|(event, problem)| match problem.status {
        403 => Err(problem),
        _ => Ok(MalformedEvent { event, detail: problem.detail.clone() }),
    });
    let malformed = Some(malformed.collect::<Result<Vec<_>, _>>()?).filter(|all| !all.is_empty());
    let mut shown = query.details.then(|| details(&faces, &events));
    // A replica that replays may not have come to that logic yet.
    if shown.iter().flat_map(|shown| &shown.encoded).any(|event| event.needs_logic.is_some()) {
        crate::lagging::catch_up(&faces, crate::lagging::ELECTED_WITHIN).await?;
        shown = Some(details(&faces, &events));
    }
    Ok(Json(CheckAnswer { malformed, events: events.len(), details: shown }))
}

fn details(faces: &Faces, events: &[NewEvent]) -> CheckDetails {
    let domains = faces.domains();
    let (readings, places) = (faces.board.read(), faces.bulletin.read().places);
    let replicas = places
        .into_values()
        .filter_map(|place| Some(ClientPort { port: place.ports?.client, host: place.host }));
    let encoded = events.iter().map(|event| Encoded {
        domain: event.domain.0,
        version: event.version,
        payload: base64(&event.payload),
        needs_logic: [(event.domain, event.version)]
            .into_iter()
            .chain(event.members().map(|member| (member.domain(), member.version())))
            .find_map(|layout| needed(&domains, &readings, layout))
            .map(|logic| format!("{} = {}", logic.name(), logic.version())),
    });
    CheckDetails {
        cluster: faces.about.cluster.clone(),
        shards: faces.about.routing.shards,
        routing_seed: format!("{:016x}", faces.about.routing.seed),
        replicas: replicas.collect(),
        encoded: encoded.collect(),
    }
}

/// The first later logic that reads an event which the one in force does not.
fn needed<'a>(
    domains: &'a assize_domain::DomainRegistry,
    readings: &Readings,
    (domain, version): (DomainId, u16),
) -> Option<&'a dyn Domain> {
    let in_force = readings.domains.iter().find(|read| read.domain.id == domain.0)?.numbers.version;
    if in_force == 0 && readings.domains.iter().any(|read| read.numbers.version > 0) {
        // The domain has not joined the cluster.
        return domains.iter().find(|logic| logic.id() == domain && logic.reads(version));
    }
    let in_force = domains.get(LogicVersion { domain, version: in_force.try_into().ok()? })?;
    let mut later =
        domains.iter().filter(|logic| logic.id() == domain && logic.version() > in_force.version());
    later.find(|logic| logic.reads(version)).filter(|_| !in_force.reads(version))
}
