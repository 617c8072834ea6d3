//! `POST /v1/failed/rerun` and `/v1/failed/drop`: an operator decides about failed events, one after the other (I13).

use std::sync::Arc;

use assize_api::Settled;
use assize_client::NewEvent;
use assize_domain::EngineReason;
use assize_wire::Slot;
use assize_wire::failed::{self, FailedEvent, ORDER_VERSION};
use assize_wire::outcome::Status;
use assize_wire::submitters::Submitter;
use assize_wire::version::ENGINE;
use axum::Json;
use axum::extract::rejection::JsonRejection;
use axum::extract::{Extension, State};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use super::ids::{IDS_MAX, id_of};
use super::{leaders_slot, work_of};
use crate::answer::Texts;
use crate::whole::{Named, Whole, read};
use crate::{Faces, Order, Problem, Submitted};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Body {
    ids: Vec<String>,
    #[serde(default)]
    confirmed: bool,
}

impl Named for Body {
    const NAME: &'static str = r#"an object, such as {"ids": ["5f0c2a9e41d7b368"], "confirmed": true}"#;
}

#[derive(Clone, Copy)]
enum Decision {
    Rerun,
    /// The log records who has dropped it.
    Drop(Submitter),
}

type Given = Result<Json<Whole<Body>>, JsonRejection>;

pub(crate) async fn rerun(State(faces): State<Faces>, body: Given) -> Result<Json<Vec<Settled>>, Problem> {
    carry_out(&faces, read(body)?, Decision::Rerun).await.map(Json)
}

pub(crate) async fn drop(
    State(faces): State<Faces>,
    Extension(caller): Extension<assize_node::access::Caller>,
    body: Given,
) -> Result<Json<Vec<Settled>>, Problem> {
    carry_out(&faces, read(body)?, Decision::Drop(caller.by)).await.map(Json)
}

async fn carry_out(faces: &Faces, body: Body, decision: Decision) -> Result<Vec<Settled>, Problem> {
    let ids: Vec<u64> = body.ids.iter().map(|id| id_of(id)).collect::<Result<_, _>>()?;
    if ids.len() > IDS_MAX {
        return Err(Problem::malformed(format!("one order names at most {IDS_MAX} events")));
    }
    if !body.confirmed {
        let why = match decision {
            Decision::Rerun => "its caller has heard that an event has failed, and may have sent it anew",
            Decision::Drop(_) => "a dropped event is gone for good",
        };
        return Err(Problem::malformed(format!("{why}: add \"confirmed\": true to go ahead")));
    }
    let end = Instant::now() + faces.limits.request_timeout;
    let slot = timeout_at(end, leaders_slot(faces))
        .await
        .map_err(|_| Problem::unanswered(faces.limits.request_timeout))??;
    let begin = |id: u64| {
        let faces = faces.clone();
        tokio::spawn(async move {
            let settled = match timeout_at(end, settle(&faces, id, decision, slot)).await {
                Ok(Ok(settled)) => settled,
                Ok(Err(problem)) => ended("unknown", &problem.detail),
                Err(_) => ended("unknown", UNANSWERED),
            };
            Settled { id: format!("{id:016x}"), ..settled }
        })
    };
    // Drops need no order, and so share their slots.
    let begun = ids.iter().map(|id| matches!(decision, Decision::Drop(_)).then(|| begin(*id)));
    let mut all: Vec<Settled> = Vec::new();
    for (id, begun) in ids.iter().zip(begun.collect::<Vec<_>>()) {
        // A later event must not overtake one that may still run.
        let is_stopped = begun.is_none() && all.iter().any(|earlier| earlier.status == "unknown");
        all.push(match is_stopped {
            true => Settled { id: format!("{id:016x}"), ..ended("kept", "an earlier event is undecided") },
            false => begun.unwrap_or_else(|| begin(*id)).await.expect("a panic ends the process"),
        });
    }
    Ok(all)
}

/// It takes the event from this replica, once that has executed `slot`.
async fn settle(faces: &Faces, id: u64, decision: Decision, mut slot: Slot) -> Result<Settled, Problem> {
    let key = faces.about.routing.rerun_key(id);
    loop {
        let work = work_of(faces, faces.about.routing.shard_of_key(key), Some(id), slot).await?;
        let Some(kept) = work.events.first() else { return Ok(ended("gone", GONE)) };
        if matches!(decision, Decision::Rerun) && is_retired(faces, kept) {
            return Ok(ended("kept", RETIRED));
        }
        let (event, by) = match decision {
            Decision::Rerun => (as_new(kept), kept.by),
            Decision::Drop(by) => (NewEvent::new(ENGINE, ORDER_VERSION, failed::Order::Drop.encode()), by),
        };
        if !by.is_nobody() && !faces.gate.has_tls() {
            return Ok(ended(
                "kept",
                &format!("its caller was {by}, and a cluster without TLS has no identities"),
            ));
        }
        let events = Arc::new(vec![NewEvent { key: Some(key), deadline: Some(work.deadline), ..event }]);
        let submitted = faces.gateway.acting_for(by).submit(Arc::clone(&events), Order::Any).await;
        let submitted = submitted.map_err(Problem::of_gateway)?.remove(0);
        // The last slot of an idle cluster may be older than a TTL. This copy has brought a new one.
        if submitted.answer.as_ref().is_none_or(|answer| answer.status != Status::Expired) {
            return Ok(settled_by(faces, &events[0], &submitted));
        }
        slot = leaders_slot(faces).await?;
    }
}

/// A rerun would be rejected, and the event would leave the list although no rule has seen it.
fn is_retired(faces: &Faces, kept: &FailedEvent) -> bool {
    let domains = faces.domains();
    kept.members().any(|event| {
        domains.notation(event.domain()).is_some_and(|it| it.is_retired(event.version(), event.payload()))
    })
}

fn as_new(kept: &FailedEvent) -> NewEvent {
    let members =
        kept.members().map(|event| NewEvent::new(event.domain(), event.version(), event.payload().into()));
    let mut members: Vec<NewEvent> = members.collect();
    match kept.head().is_head() {
        true => NewEvent::all(&members).expect("they were a transaction"),
        false => members.remove(0),
    }
}

fn settled_by(faces: &Faces, event: &NewEvent, submitted: &Submitted) -> Settled {
    let Some(answer) = &submitted.answer else { return ended("unknown", UNANSWERED) };
    let domains = faces.domains();
    let why = event.telling(answer).explanation(&domains);
    match answer.first_status {
        Status::Applied if event.domain == ENGINE && !event.is_transaction() => {
            Settled { status: "dropped".into(), ..Settled::default() }
        }
        Status::Fault => ended("failed", "the rules have failed on it again"),
        Status::Rejected if answer.reason == EngineReason::NoRoom.number() => {
            ended("failed", EngineReason::NoRoom.words())
        }
        status @ (Status::Applied | Status::Rejected) => Settled {
            status: status.to_string(),
            detail: why.map(Into::into),
            answer: serde_json::to_value(Texts::default().answer(&domains, event, submitted))
                .unwrap_or(Value::Null),
            ..Settled::default()
        },
        Status::Conflict => ended("gone", GONE),
        status => {
            let problem = Problem::of(submitted, why.as_deref());
            ended("kept", &problem.map_or(status.to_string(), |problem| problem.detail.clone()))
        }
    }
}

fn ended(status: &str, detail: &str) -> Settled {
    Settled { status: status.into(), detail: Some(detail.into()), ..Settled::default() }
}

const RETIRED: &str =
    "the event or its layout is retired: publish its rule or its function again, or drop it";
const UNANSWERED: &str = "no leader has answered in time";
const GONE: &str = "no such event is kept: it was rerun or dropped, or the id is wrong";
