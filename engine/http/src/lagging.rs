//! A replica knows a module only when it has executed the slot of its publish. Until then it must not say that a domain
//! or an event does not exist: a client takes 400 as final, and would give up a good event (Z14). Nor
//! must it name an old version as the one in force.

use std::time::{Duration, Instant};

use assize_domain::notation::DomainName;
use assize_domain::{DomainId, DomainRegistry};
use axum::extract::MatchedPath;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use tokio::time::sleep;

use crate::problem::Doubt;
use crate::{Faces, Problem};

/// The same refusal, or 503 if it may be wrong.
pub(crate) async fn confirmed(faces: &Faces, refusal: Response) -> Response {
    let Some(doubt) = refusal.extensions().get::<Doubt>().copied() else { return refusal };
    confirm(faces, doubt).await.map_or_else(Problem::into_response, |()| refusal)
}

/// Fails if one of the refusals of a list with `errors=each` may be wrong.
pub(crate) async fn confirm_each(faces: &Faces, refused: &[(usize, Problem)]) -> Result<(), Problem> {
    let mut settled: Vec<Doubt> = Vec::new();
    for (_, problem) in refused {
        if let Some(doubt) = problem.doubt.as_deref().filter(|doubt| !settled.contains(doubt)) {
            confirm(faces, *doubt).await?;
            settled.push(*doubt);
        }
    }
    Ok(())
}

/// Holds a request back that asks what is in force. It waits before its turn, so that status and metrics get theirs.
pub(crate) async fn await_in_force(faces: &Faces, head: &Parts) -> Result<(), Problem> {
    let domain = match head.extensions.get::<MatchedPath>().map(MatchedPath::as_str) {
        Some("/v1/openapi.json") => None,
        Some("/v1/domains/{domain}") => {
            let name = head.uri.path().rsplit('/').next().unwrap_or_default();
            DomainName::Name(name.to_owned()).find(&faces.domains()).ok()
        }
        _ => return Ok(()),
    };
    if is_fixed(&faces.domains(), domain) { Ok(()) } else { catch_up(faces, ELECTED_WITHIN).await }
}

async fn confirm(faces: &Faces, doubt: Doubt) -> Result<(), Problem> {
    if is_fixed(&faces.domains(), doubt.domain) {
        return Ok(());
    }
    catch_up(faces, CAUGHT_UP_WITHIN).await?;
    if faces.domains().newest() == doubt.known {
        Ok(())
    } else {
        Err(Problem::new(503, "Not ready", "this replica has just loaded a module: try again".to_owned()))
    }
}

/// No module can take the place of a domain without a description.
fn is_fixed(domains: &DomainRegistry, domain: Option<DomainId>) -> bool {
    domain.and_then(|id| domains.newest_of(id)).is_some_and(|domain| domain.description().is_none())
}

/// Waits until this replica has executed all that it knows of now.
pub(crate) async fn catch_up(faces: &Faces, within: Duration) -> Result<(), Problem> {
    let domains = faces.domains();
    let began = Instant::now();
    let mut readings = faces.board.read();
    // The leader may have answered a publish whose slot this replica has only accepted.
    let awaited = if domains.fuel_gauge().is_some() {
        readings.control.accepted.max(readings.control.chosen)
    } else {
        0
    };
    while !readings.is_ready() || readings.control.published < awaited {
        if readings.is_quarantined() || began.elapsed() >= within {
            return Err(Problem::not_ready_at(faces, &readings));
        }
        // The cores wake nobody when they write their numbers.
        sleep(LOOKED_EVERY).await;
        readings = faces.board.read();
    }
    Ok(())
}

/// An election fits in, and the tools' five seconds for an answer do not run out.
pub(crate) const ELECTED_WITHIN: Duration = Duration::from_secs(2);
const CAUGHT_UP_WITHIN: Duration = Duration::from_millis(500);
const LOOKED_EVERY: Duration = Duration::from_millis(20);
