//! `GET /v1/failed`: the events that have ended as `fault`, and the timers that are stuck (I10).

pub(crate) mod ids;
pub(crate) mod orders;

use std::sync::Arc;
use std::time::Duration;

use assize_api::{FailedPage, StuckTimer};
use assize_domain::notation::moment;
use assize_domain::{DomainRegistry, Event};
use assize_node::FailedWork;
use assize_wire::failed::FailedEvent;
use assize_wire::{EntityId, ShardId, Slot};
use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::notation::{base64, domain_name, public_domains};
use crate::{After, Faces, Problem};

/// Asks a shard of this replica for all that it has, or for the event with one id. None if its core does not answer.
pub type AskFailed = Arc<dyn Fn(ShardId, Option<u64>) -> Option<FailedWork> + Send + Sync>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ListQuery {
    after: Option<String>,
}

pub(crate) async fn list(
    State(faces): State<Faces>,
    query: Result<Query<ListQuery>, QueryRejection>,
) -> Result<Json<FailedPage>, Problem> {
    let Query(ListQuery { after }) = query.map_err(|error| Problem::malformed(error.body_text()))?;
    let after = after.map(|text| text.parse::<After>()).transpose();
    let after = after.map_err(|_| Problem::malformed("`after` must be the `next` of a page".to_owned()))?;
    let within = faces.limits.request_timeout;
    timeout(within, page(&faces, after)).await.map_err(|_| Problem::unanswered(within))?.map(Json)
}

async fn page(faces: &Faces, after: Option<After>) -> Result<FailedPage, Problem> {
    let slot = leaders_slot(faces).await?;
    let mut shards = Vec::new();
    for shard in 0..faces.about.routing.shards {
        shards.push(work_of(faces, ShardId(shard), None, slot).await?);
    }
    let events = shards.iter().flat_map(|work| work.events.iter().map(move |event| (&**event, work)));
    let mut events: Vec<(&FailedEvent, &FailedWork)> =
        events.filter(|(event, _)| after.is_none_or(|after| after.is_before(event.position))).collect();
    events.sort_unstable_by_key(|(event, _)| event.position);
    let domains = faces.domains();
    let mut page = FailedPage::default();
    let mut bytes = 0;
    for (event, work) in events {
        if bytes >= PAGE_BYTES {
            page.next = page.events.last().map(|last| last.position.clone());
            break;
        }
        bytes += event.bytes.len();
        page.events.push(shown(event, work, &domains));
    }
    let stuck = shards.iter().filter(|_| after.is_none()).flat_map(|work| &work.stuck_timers);
    page.stuck_timers.extend(stuck.map(|(due, timer)| StuckTimer {
        domain: timer.domain.clone(),
        entity: timer.entity.clone(),
        due: moment::to_text(due.0),
        cause: timer.cause.clone(),
    }));
    Ok(page)
}

/// A slot behind every event that was answered so far. The replica reads in its own name, and shows no state.
async fn leaders_slot(faces: &Faces) -> Result<Slot, Problem> {
    let readings = faces.board.read();
    if !readings.is_readable() {
        return Err(Problem::not_ready_at(faces, &readings));
    }
    let Some(&domain) = public_domains(&faces.domains()).first() else { return Ok(Slot::ZERO) };
    Ok(faces.gateway.read(domain, EntityId(0)).await.map_err(Problem::of_gateway)?.slot)
}

/// Waits until the shard has executed this slot.
async fn work_of(
    faces: &Faces,
    shard: ShardId,
    only: Option<u64>,
    slot: Slot,
) -> Result<FailedWork, Problem> {
    loop {
        let ask = Arc::clone(&faces.ask_failed);
        let work = spawn_blocking(move || ask(shard, only)).await.ok().flatten();
        match work.ok_or_else(|| Problem::unread_shard(shard).with_cause(faces))? {
            work if work.slot >= slot => return Ok(work),
            _ => sleep(ASKED_AGAIN_AFTER).await,
        }
    }
}

fn shown(event: &FailedEvent, work: &FailedWork, domains: &DomainRegistry) -> assize_api::FailedEvent {
    let logged = Some(&event.cause).filter(|cause| !cause.is_empty());
    assize_api::FailedEvent {
        id: format!("{:016x}", event.id),
        position: After::Outcome(event.position).to_string(),
        time: moment::to_text(event.time.0),
        key: event.head().key().to_string(),
        number: event.head().number(),
        by: event.by.name().map(str::to_owned),
        events: event.members().map(|member| as_submitted(&member, domains)).collect(),
        transaction: event.head().is_head(),
        failed: event.member,
        reruns: event.reruns,
        cause: logged.or(work.causes.get(&event.id)).cloned(),
    }
}

fn as_submitted(event: &Event<'_>, domains: &DomainRegistry) -> Value {
    let domain = domain_name(domains, event.domain());
    let mut notations = domains.notations(event.domain()).rev();
    match notations.find_map(|notation| notation.event_to_json(event.version(), event.payload())) {
        Some(words) => json!({"domain": domain, "event": words}),
        None => json!({"domain": domain, "version": event.version(), "payload": base64(event.payload())}),
    }
}

/// A page ends with the event that brings it to so many bytes of events.
const PAGE_BYTES: usize = 128 << 10;

const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(5);
