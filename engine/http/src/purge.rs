//! `POST /v1/purge`: has this replica delete the files that hold old events (U14). The caller repeats it until it is
//! done, so a restart in between only costs time.

use std::sync::Arc;

use assize_api::PurgeAnswer;
use assize_wire::Slot;
use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use serde::Deserialize;

use crate::whole::{Named, Whole, number, read};
use crate::{Faces, Problem};

/// Orders a purge through a slot. It says whether that is done, or why it cannot be.
pub type Purge = Arc<dyn Fn(Slot) -> Result<bool, String> + Send + Sync>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Order {
    #[serde(deserialize_with = "number")]
    slot: u64,
}

impl Named for Order {
    const NAME: &'static str = "an object, such as {\"slot\": 1200}";
}

pub(crate) async fn purge(
    State(faces): State<Faces>,
    body: Result<Json<Whole<Order>>, JsonRejection>,
) -> Result<Json<PurgeAnswer>, Problem> {
    let (slot, readings) = (read(body)?.slot, faces.board.read());
    let done: Result<bool, String> = if !readings.is_ready() || readings.control.published < slot {
        Ok(false)
    } else if readings.control.chosen == 0 {
        Ok(true)
    } else {
        (faces.purge)(Slot(slot))
    };
    if done == Ok(true) {
        faces.board.printed.clear();
    }
    done.map(|done| Json(PurgeAnswer { done })).map_err(Problem::not_purged)
}
