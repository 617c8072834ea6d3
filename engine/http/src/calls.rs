//! What operators do about calls: `POST /v1/calls/resume` (I9), and the audit of their steps (I8).

use std::sync::Arc;

use assize_client::NewEvent;
use assize_domain::calls::is_step;
use assize_gate::{Entry, Happened, Port};
use assize_node::access::Caller;
use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::notation::parts_of;
use crate::whole::{Named, Whole, read};
use crate::{Faces, Problem};

/// Resumes calls, and waits for that. The error says why this replica cannot.
pub type ResumeCalls = Arc<dyn Fn() -> Result<(), String> + Send + Sync>;

/// A body of JSON keeps the pages of other sites from sending this.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Order {}

impl Named for Order {
    const NAME: &'static str = "the object {}";
}

pub(crate) async fn resume(
    State(faces): State<Faces>,
    body: Result<Json<Whole<Order>>, JsonRejection>,
) -> Result<Json<Value>, Problem> {
    read(body)?;
    let resumed = tokio::task::spawn_blocking(move || (faces.resume_calls)()).await;
    let resumed = resumed.unwrap_or_else(|error| Err(error.to_string()));
    resumed.map(|()| Json(json!({}))).map_err(|why| Problem::new(503, "Calls not resumed", why))
}

/// Notes each step of a call among these events. The call's name and its answer stay out of the audit log (S25).
pub(crate) fn note_steps(faces: &Faces, caller: &Caller, events: &[NewEvent]) {
    let domains = faces.domains();
    for (domain, version, payload) in events.iter().flat_map(parts_of) {
        let known = || domains.newest_of(domain);
        if is_step(payload, known)
            && let Some(known) = known()
        {
            let event =
                known.notation().and_then(|it| it.event_to_json(version, payload)).unwrap_or_default();
            let step = event["call"]["step"].as_str().unwrap_or("step");
            let what = format!("POST /v1/events: {step} of a call of {}", known.name());
            faces.gate.note(Entry::of(Happened::Command, Port::Http, caller, what));
        }
    }
}
