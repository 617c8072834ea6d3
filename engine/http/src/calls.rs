//! `POST /v1/calls/resume`: lets the calls of a restored cluster leave (I9).

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use serde::Deserialize;
use serde_json::{Value, json};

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
