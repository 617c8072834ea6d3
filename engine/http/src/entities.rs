//! `GET /v1/entities/{domain}/{entity}`: an entity's state, and at which slot it holds (C8).

use assize_api::{EntityAnswer, ReadConsistency};
use assize_client::{EntityRead, NewEvent};
use assize_domain::notation::DomainName;
use assize_domain::{DomainRegistry, Mention, Payload};
use assize_node::access::Caller;
use assize_wire::{DomainId, EntityId, Slot};
use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tokio::time::timeout;

use crate::gateway::Order;
use crate::guard::{Acting, readable};
use crate::notation::{base64, domain_name, entity_name, entity_of, inspected, inspection_of, state_shown};
use crate::{After, Faces, Problem};

/// What may be asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReadQuery {
    #[serde(default)]
    consistency: ReadConsistency,
}

pub(crate) fn entity_answer(
    domains: &DomainRegistry,
    (domain, entity): (DomainId, EntityId),
    (consistency, slot): (ReadConsistency, Slot),
    state: &[u8],
) -> EntityAnswer {
    EntityAnswer {
        domain: domain_name(domains, domain),
        entity: entity_name(domains, domain, entity, [Mention::State(state)]),
        consistency,
        slot: slot.0,
        after: None,
        state: state_shown(domains, domain, entity, state).unwrap_or_default(),
        state_bytes: base64(state),
    }
}

pub(crate) async fn read(
    Acting(faces, caller): Acting,
    path: Result<Path<(String, String)>, PathRejection>,
    query: Result<Query<ReadQuery>, QueryRejection>,
) -> Response {
    match answer(&faces, &caller, path, query).await {
        Ok(answer) => Json(answer).into_response(),
        Err(problem) => problem.into_response(),
    }
}

/// A verified read: it puts an event into the log, and its key is known for as long as any. What only reads does not.
pub(crate) async fn verify(
    Acting(faces, caller): Acting,
    path: Result<Path<(String, String)>, PathRejection>,
) -> Response {
    match answer(&faces, &caller, path, Ok(Query(ReadQuery { consistency: ReadConsistency::Verified }))).await
    {
        Ok(answer) => Json(answer).into_response(),
        Err(problem) => problem.into_response(),
    }
}

async fn answer(
    faces: &Faces,
    caller: &Caller,
    path: Result<Path<(String, String)>, PathRejection>,
    query: Result<Query<ReadQuery>, QueryRejection>,
) -> Result<EntityAnswer, Problem> {
    let Path((domain, asked)) = path.map_err(|error| Problem::malformed(error.body_text()))?;
    let Query(ReadQuery { consistency }) = query.map_err(|error| Problem::malformed(error.body_text()))?;
    let domains = &faces.domains();
    let domain = readable(faces, caller, &DomainName::Name(domain))?;
    let entity = entity_of(domains, domain, &asked)?;
    let within = faces.limits.request_timeout;
    let mut after = None;
    let read = match consistency {
        ReadConsistency::Linearizable => {
            let read = timeout(within, faces.gateway.read(domain, entity)).await;
            read.map_err(|_| Problem::unanswered(within).with_cause(faces))?.map_err(Problem::of_gateway)?
        }
        ReadConsistency::Local => {
            let readings = faces.board.read();
            if !readings.is_readable() {
                return Err(Problem::not_ready_at(faces, &readings));
            }
            let read = timeout(within, faces.local.read(domain, entity)).await;
            read.map_err(|_| Problem::unanswered(within).with_cause(faces))?
                .map_err(|error| Problem::no_local_read(&error))?
        }
        ReadConsistency::Verified => {
            let (read, position) = verified(faces, domain, entity).await?;
            after = Some(position.to_string());
            read
        }
    };
    let EntityRead { slot, state } = read;
    let Some(bytes) = state else {
        let name = entity_name(domains, domain, entity, [Mention::Text(&asked)]);
        return Err(Problem::no_such_entity(&domain_name(domains, domain), &name, slot, after));
    };
    Ok(EntityAnswer { after, ..entity_answer(domains, (domain, entity), (consistency, slot), &bytes) })
}

/// Submits an event that reads (C8). Later events of its slot may change the entity, so it tells its position (B34).
async fn verified(faces: &Faces, domain: DomainId, entity: EntityId) -> Result<(EntityRead, After), Problem> {
    let Some(Payload { version, bytes }) = inspection_of(&faces.domains(), domain, entity) else {
        return Err(Problem::no_verified_read(&domain_name(&faces.domains(), domain)));
    };
    let within = faces.limits.request_timeout;
    let submitted = timeout(
        within,
        faces.gateway.reading().submit(vec![NewEvent::new(domain, version, bytes)].into(), Order::Any),
    )
    .await;
    let submitted =
        submitted.map_err(|_| Problem::undecided(within).with_cause(faces))?.map_err(Problem::of_gateway)?;
    let [one] = &submitted[..] else { panic!("{} outcomes of one event", submitted.len()) };
    let reason = one.answer.as_ref().and_then(|answer| faces.domains().reason(domain, answer.reason));
    if let Some(problem) = Problem::of(one, reason) {
        return Err(problem);
    }
    let read = one.answer.as_ref().and_then(|answer| {
        let state = inspected(&faces.domains(), domain, &answer.response)?;
        Some((EntityRead { slot: answer.position.slot, state }, After::Outcome(answer.position)))
    });
    read.ok_or_else(|| Problem::no_verified_read(&domain_name(&faces.domains(), domain)))
}
