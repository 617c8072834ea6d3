//! `GET /v1/domains/{domain}/logs`: what a module's rules have printed at this replica, and why they have failed.

use assize_api::{LogLine, LogsAnswer};
use assize_domain::notation::DomainName;
use assize_metrics::{PrintedLine, PrintedPage};
use assize_wire::EventKey;
use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use serde::Deserialize;

use crate::Problem;
use crate::guard::{Acting, readable};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LogsQuery {
    #[serde(default)]
    from: u64,
}

pub(crate) async fn logs(
    Acting(faces, caller): Acting,
    path: Result<Path<String>, PathRejection>,
    query: Result<Query<LogsQuery>, QueryRejection>,
) -> Result<Json<LogsAnswer>, Problem> {
    let Path(name) = path.map_err(|error| Problem::malformed(error.body_text()))?;
    let Query(query) = query.map_err(|error| Problem::malformed(error.body_text()))?;
    let domain = readable(&faces, &caller, &DomainName::Name(name))?;
    let PrintedPage { first, lines } = faces.board.printed.page(domain.0, query.from);
    let shown = |PrintedLine { slot, key, is_fault, text, .. }| LogLine {
        slot,
        key: key.map(|key| EventKey(key).to_string()),
        fault: is_fault,
        text,
    };
    Ok(Json(LogsAnswer { first, lines: lines.into_iter().map(shown).collect() }))
}
