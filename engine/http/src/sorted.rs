//! Some answers were released with their members in alphabetical order, at every depth. They keep those bytes.

use axum::Json;
use serde::Serialize;
use serde_json::Value;

pub(crate) fn sorted(answer: &impl Serialize) -> Json<Value> {
    Json(serde_json::to_value(answer).unwrap_or_else(|error| panic!("an answer is no JSON: {error}")))
}
