//! `GET /v1/entities/{domain}`: a domain's entities, or those that belong to one of them, page by page.
//!
//! A walk over this replica's shards finds candidates. What is told of each comes from a linearizable read (C8).

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_api::{EntityAnswer, EntityPage, ReadConsistency};
use assize_domain::notation::{DomainName, Schema};
use assize_domain::{DomainRegistry, Notation};
use assize_wire::{DomainId, EntityId, ShardId};
use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use serde::Deserialize;
use serde_json::Value;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::entities::entity_answer;
use crate::guard::Acting;
use crate::notation::{domain_of, entity_of};
use crate::sorted::sorted;
use crate::{Faces, Problem};

/// One step of a walk over a shard, from a place on: entities with their states where they are at rest, and the next
/// place. It blocks, and gives nothing if the core does not answer.
pub type Walk = Arc<dyn Fn(ShardId, DomainId, u32) -> Option<(Vec<Candidate>, Option<u32>)> + Send + Sync>;

type Candidate = (EntityId, Option<Vec<u8>>);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ListQuery {
    of: Option<String>,
    kind: Option<String>,
    from: Option<String>,
}

pub(crate) async fn list(
    Acting(faces, _): Acting,
    path: Result<Path<String>, PathRejection>,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> Result<Json<Value>, Problem> {
    let Path(domain) = path.map_err(|error| Problem::malformed(error.body_text()))?;
    let Query(ListQuery { of, kind, from }) = query.map_err(|error| Problem::malformed(error.body_text()))?;
    let domain = domain_of(&faces.domains, &DomainName::Name(domain))?;
    let owner = of.map(|owner| entity_of(&faces.domains, domain, &owner)).transpose()?;
    kind.iter().try_for_each(|kind| check_kind(&faces.domains, domain, kind))?;
    let from = from.map_or(Some((0, 0)), |text| place_of(&start_name(faces.about.began), &text)).ok_or_else(
        || {
            Problem::malformed(
                "`from` is no `next` that this replica gave since its start: begin the list again".to_owned(),
            )
        },
    )?;
    let within = faces.limits.request_timeout;
    timeout(within, page(&faces, domain, (owner, kind.as_deref()), from))
        .await
        .map_err(|_| Problem::unanswered(within))?
        .map(|page| sorted(&page))
}

/// A misspelt kind would give an empty list, which looks like an answer.
fn check_kind(domains: &DomainRegistry, domain: DomainId, kind: &str) -> Result<(), Problem> {
    let schema: Option<Schema> = domains.notation(domain).and_then(Notation::schema);
    let kinds: Vec<&str> = schema.iter().flat_map(|schema| &schema.states).map(|(name, _)| *name).collect();
    match &kinds[..] {
        _ if kinds.contains(&kind) => Ok(()),
        [] => Err(Problem::malformed("this domain does not name its kinds of entities".to_owned())),
        _ => Err(Problem::malformed(format!("`kind` must be one of: {}", kinds.join(", ")))),
    }
}

async fn page(
    faces: &Faces,
    domain: DomainId,
    (owner, kind): (Option<EntityId>, Option<&str>),
    (mut shard, mut from): (u16, u32),
) -> Result<EntityPage<EntityAnswer>, Problem> {
    let readings = faces.board.read();
    if !readings.is_readable() {
        return Err(Problem::not_ready_at(faces, &readings));
    }
    if let Some(owner) = owner {
        // A follower that lags would miss what the owner's last events created.
        let slot = faces.gateway.read(domain, owner).await.map_err(Problem::of_gateway)?.slot;
        while faces.board.read().control.published < slot.0 {
            sleep(Duration::from_millis(2)).await;
        }
    }
    let notation = faces.domains.notation(domain);
    let is_wanted =
        |id, state: &[u8]| owner.is_none() || notation.and_then(|of| of.owner(id, state)) == owner;
    let (mut entities, mut steps) = (Vec::new(), 0);
    while usize::from(shard) < readings.shards.len() {
        if entities.len() >= PAGE_ENTITIES || steps == PAGE_STEPS {
            let next = cursor_of(&start_name(faces.about.began), (shard, from));
            return Ok(EntityPage { entities, next: Some(next) });
        }
        let (mut candidates, next) = step(faces, ShardId(shard), domain, from).await?;
        candidates.retain(|(id, _)| kind.is_none() || notation.and_then(|of| of.kind_of(*id)) == kind);
        let worth =
            candidates.iter().filter(|(id, state)| state.as_ref().is_none_or(|state| is_wanted(*id, state)));
        let ids: Vec<EntityId> = worth.map(|(id, _)| *id).collect();
        let reads = faces.gateway.read_all(domain, &ids).await.map_err(Problem::of_gateway)?;
        for (id, read) in ids.into_iter().zip(reads) {
            if let Some(state) = read.state.filter(|state| is_wanted(id, state)) {
                let at = (ReadConsistency::Linearizable, read.slot);
                entities.push(entity_answer(&faces.domains, (domain, id), at, &state));
            }
        }
        (shard, from) = next.map_or((shard + 1, 0), |next| (shard, next));
        steps += 1;
    }
    Ok(EntityPage { entities, next: None })
}

/// One step of [`Walk`], off the thread that serves.
pub(crate) async fn step(
    faces: &Faces,
    shard: ShardId,
    domain: DomainId,
    from: u32,
) -> Result<(Vec<Candidate>, Option<u32>), Problem> {
    let walk = Arc::clone(&faces.walk);
    let stepped = spawn_blocking(move || walk(shard, domain, from)).await;
    stepped.ok().flatten().ok_or_else(|| Problem::unanswered(faces.limits.request_timeout))
}

/// The `next` of a page, as the start of this name gives it.
#[must_use]
pub fn cursor_of(start: &str, (shard, from): (u16, u32)) -> String {
    format!("{start}.{shard}.{from}")
}

/// The reverse. Nothing for the cursor of another start.
#[must_use]
pub fn place_of(start: &str, text: &str) -> Option<(u16, u32)> {
    let (shard, from) = text.strip_prefix(start)?.strip_prefix('.')?.split_once('.')?;
    Some((shard.parse().ok()?, from.parse().ok()?))
}

/// Names one start of one replica: another start has its entities in other places, also in the same process.
fn start_name(began: Instant) -> String {
    format!("{:x}", BuildHasherDefault::<DefaultHasher>::default().hash_one(began))
}

/// A page ends with the step that brings it to this many entities, or after this many steps.
const PAGE_ENTITIES: usize = 1000;
const PAGE_STEPS: u32 = 256;
