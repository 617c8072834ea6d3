//! `GET /v1/entities/{domain}`: a domain's entities, or those that belong to one of them, page by page.
//!
//! A walk over this replica's shards finds candidates. What is told of each comes from a linearizable read (C8).

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use assize_api::{EntityAnswer, EntityPage, ReadConsistency};
use assize_domain::notation::{DomainName, Schema};
use assize_domain::{DomainRegistry, Mention, Notation};
use assize_wire::{DomainId, EntityId, ShardId, Slot};
use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::entities::entity_answer;
use crate::guard::{Acting, readable};
use crate::notation::{entity_name, entity_of};
use crate::scan_request::is_by_index;
use crate::{Cursor, Faces, GatewayError, Problem};

/// One step of a walk over a shard, from a place on: entities with their states where they are at rest, their places,
/// and the next place. It blocks, and gives nothing if the core does not answer.
#[derive(Clone)]
pub struct Walk {
    step: Arc<dyn Fn(ShardId, DomainId, u32) -> Option<Step> + Send + Sync>,
    /// Steps run between events, so the replica asks for one at a time (B33).
    turn: Arc<Mutex<()>>,
}

impl Walk {
    /// With steps that are taken so.
    pub fn new(step: impl Fn(ShardId, DomainId, u32) -> Option<Step> + Send + Sync + 'static) -> Walk {
        Walk { step: Arc::new(step), turn: Arc::default() }
    }
}

type Step = (Vec<Candidate>, Vec<u32>, Option<u32>);
type Candidate = (EntityId, Option<Vec<u8>>);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ListQuery {
    of: Option<String>,
    kind: Option<String>,
    from: Option<String>,
    prefix: Option<String>,
    limit: Option<NonZeroU32>,
}

pub(crate) async fn list(
    Acting(faces, caller): Acting,
    path: Result<Path<String>, PathRejection>,
    query: Result<Query<ListQuery>, QueryRejection>,
    Query(parameters): Query<Vec<(String, String)>>,
) -> Result<Json<EntityPage<EntityAnswer>>, Problem> {
    let Path(domain) = path.map_err(|error| Problem::malformed(error.body_text()))?;
    let domain = readable(&faces, &caller, &DomainName::Name(domain))?;
    if is_by_index(&parameters) {
        let page = crate::queries::scan_by(&faces, domain, parameters).await?;
        return Ok(Json(EntityPage { after: page.after, entities: page.entities, next: page.next }));
    }
    let Query(ListQuery { of, kind, from, prefix, limit }) =
        query.map_err(|error| Problem::malformed(error.body_text()))?;

    let first =
        Cursor { cluster: faces.about.cluster.clone(), domain: domain.0, of, kind, prefix, place: (0, 0) };
    let cursor: Cursor = match from {
        Some(text) => first.continued_at(&text).map_err(|why| Problem::malformed(why.to_owned()))?,
        None => first,
    };
    let renamed = |was: &str| faces.domains().notation(domain)?.renamed_kind(was);
    let kind = cursor.kind.as_deref().and_then(renamed).map(str::to_owned).or(cursor.kind);
    let named = cursor.prefix.as_ref().and_then(|prefix| prefix.split_once(':'));
    let prefix = named.and_then(|(was, id)| Some(format!("{}:{id}", renamed(was)?))).or(cursor.prefix);
    let cursor = Cursor { kind, prefix, ..cursor };
    cursor.kind.iter().try_for_each(|kind| check_kind(&faces.domains(), domain, kind))?;
    let within = faces.limits.request_timeout;
    timeout(within, page(&faces, cursor, limit.map_or(usize::MAX, |limit| limit.get() as usize)))
        .await
        .map_err(|_| Problem::unanswered(within))?
        .map(Json)
}

/// A misspelt kind would give an empty list, which looks like an answer.
fn check_kind(domains: &DomainRegistry, domain: DomainId, kind: &str) -> Result<(), Problem> {
    let schema: Option<Schema> = domains.notation(domain).and_then(Notation::schema);
    let kinds: Vec<&str> = schema.iter().flat_map(|schema| &schema.states).map(|(name, _)| *name).collect();
    match &kinds[..] {
        _ if kinds.contains(&kind) => Ok(()),
        [] => Err(Problem::malformed("this domain does not name its kinds of entities".to_owned())),
        _ => Err(Problem::unknown(
            domains,
            Some(domain),
            format!("`kind` must be one of: {}", kinds.join(", ")),
        )),
    }
}

async fn page(faces: &Faces, cursor: Cursor, limit: usize) -> Result<EntityPage<EntityAnswer>, Problem> {
    let (domain, kind, (mut shard, mut from)) =
        (DomainId(cursor.domain), cursor.kind.as_deref(), cursor.place);
    let owner = cursor.of.as_ref().map(|owner| entity_of(&faces.domains(), domain, owner)).transpose()?;
    let readings = faces.board.read();
    if !readings.is_readable() {
        return Err(Problem::not_ready_at(faces, &readings));
    }
    let domains = faces.domains();
    let notation = domains.notation(domain);
    let reach = domains.newest_of(domain).and_then(|newest| newest.reach());
    let has_prefix = |id, state: &[u8], prefix: &str| {
        let name: String = entity_name(&domains, domain, id, [Mention::State(state)]);
        let begins = |name: &str| {
            name.starts_with(prefix) || name.split_once(':').is_some_and(|(_, id)| id.starts_with(prefix))
        };
        // A long id is named by its hash, and only its state has the text.
        let by_text = |kind: &str| {
            let json = notation?.state_to_json(id, state)?;
            Some(format!("{kind}:{}", json["id"].as_str()?))
        };
        begins(&name)
            || name.split_once(":~").and_then(|(kind, _)| by_text(kind)).is_some_and(|name| begins(&name))
    };
    let is_wanted = |id, state: &[u8]| {
        (owner.is_none() || notation.and_then(|of| of.owner(id, state)) == owner)
            && cursor.prefix.as_ref().is_none_or(|prefix| has_prefix(id, state, prefix))
    };
    // Every step and every read of this page, and of later ones, sees this slot or a later one (B34).
    let after = catch_up(faces, domain).await?.to_string();
    let mut entities = Vec::new();
    let mut steps = 0;
    let mut bytes = 0;
    while usize::from(shard) < readings.shards.len() {
        if entities.len() >= PAGE_ENTITIES.min(limit) || bytes >= PAGE_BYTES || steps == PAGE_STEPS {
            let next: String = Cursor { place: (shard, from), ..cursor }.to_text();
            return Ok(EntityPage { after, entities, next: Some(next) });
        }
        let (candidates, places, mut next) = step(faces, ShardId(shard), domain, from).await?;
        let worth = candidates.iter().zip(places).filter(|((id, state), _)| {
            (kind.is_none() || notation.and_then(|of| of.kind_of(*id)) == kind)
                && !reach.is_some_and(|reach| reach.is_page(*id))
                && state.as_ref().is_none_or(|state| is_wanted(*id, state))
        });
        let (worth, places): (Vec<&Candidate>, Vec<u32>) = worth.unzip();
        let mut ids: Vec<EntityId> = worth.iter().map(|(id, _)| *id).collect();
        let room = fitting(&worth, PAGE_BYTES - bytes).min(limit - entities.len());
        // Entities with the same place stay on one page.
        if let Some(cut) = (room..ids.len()).find(|at| places[at - 1] < places[*at]) {
            ids.truncate(cut);
            next = Some(places[cut - 1].midpoint(places[cut] - 1) + 1);
        }
        let reads = faces.gateway.read_all(domain, &ids).await.map_err(Problem::of_gateway)?;
        for (id, read) in ids.into_iter().zip(reads) {
            if let Some(state) = read.state.filter(|state| is_wanted(id, state)) {
                bytes += state.len();
                let at = (ReadConsistency::Linearizable, read.slot);
                entities.push(entity_answer(&faces.domains(), (domain, id), at, &state));
            }
        }
        (shard, from) = next.map_or((shard + 1, 0), |next| (shard, next));
        steps += 1;
    }
    Ok(EntityPage { after, entities, next: None })
}

/// How many of them it takes to reach so many bytes of states, and one at least.
fn fitting(candidates: &[&Candidate], bytes_max: usize) -> usize {
    let mut bytes = 0;
    let fit = candidates.iter().take_while(|(_, state)| {
        bytes += state.as_ref().map_or(0, Vec::len);
        bytes < bytes_max
    });
    fit.count() + 1
}

/// Waits for a slot that the leader has published, and returns it. A follower that lags would miss the newest entities.
async fn catch_up(faces: &Faces, domain: DomainId) -> Result<Slot, Problem> {
    let slot = reached_by_leader(faces, domain).await.map_err(Problem::of_gateway)?;
    while faces.board.read().control.published < slot.0 {
        sleep(Duration::from_millis(2)).await;
    }
    Ok(slot)
}

/// A read tells at least the last published slot in which its shard had a part. So this reads an id of each shard.
pub(crate) async fn reached_by_leader(faces: &Faces, domain: DomainId) -> Result<Slot, GatewayError> {
    let routing = &faces.about.routing;
    let ids: Vec<EntityId> =
        (0..routing.shards).map(|shard| faces.domains().id_at(routing, domain, ShardId(shard))).collect();
    let reads = faces.gateway.read_all(domain, &ids).await?;
    Ok(reads.iter().map(|read| read.slot).max().unwrap_or_default())
}

/// One step of [`Walk`], off the thread that serves.
pub(crate) async fn step(
    faces: &Faces,
    shard: ShardId,
    domain: DomainId,
    from: u32,
) -> Result<Step, Problem> {
    let Walk { step, turn } = faces.walk.clone();
    let turn = turn.lock_owned().await;
    let stepped = spawn_blocking(move || {
        // The step keeps its turn also if the caller leaves.
        let _turn = turn;
        step(shard, domain, from)
    });
    let stepped = stepped.await;
    stepped.ok().flatten().ok_or_else(|| Problem::unread_shard(shard).with_cause(faces))
}

/// A page ends with the step that brings it to this many entities or bytes of states, or after this many steps.
const PAGE_ENTITIES: usize = 1000;
const PAGE_BYTES: usize = 512 << 10;
const PAGE_STEPS: u32 = 256;
