//! `GET /v1/domains/{domain}`: what a domain's events, states, responses and reasons look like.

use assize_api::{DomainAnswer, ModuleStatus};
use assize_domain::notation::DomainName;
use assize_domain::{Domain, DomainId, DomainRegistry};
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use serde_json::Value;

use crate::notation::{domain_name, domain_of};
use crate::{Faces, Problem};

pub(crate) async fn describe(
    State(faces): State<Faces>,
    path: Result<Path<String>, PathRejection>,
) -> Result<Json<DomainAnswer>, Problem> {
    let Path(name) = path.map_err(|error| Problem::malformed(error.body_text()))?;
    let domains: &DomainRegistry = &faces.domains();
    let id: DomainId = domain_of(domains, &DomainName::Name(name))?;
    let versions: Vec<u16> = domains.iter().filter(|known| known.id() == id).map(Domain::version).collect();
    let newest = domains.newest_of(id);
    Ok(Json(DomainAnswer {
        name: domain_name(domains, id),
        id: id.0,
        versions,
        schema: schema(domains, id),
        description: newest.and_then(Domain::description).and_then(|json| serde_json::from_str(&json).ok()),
        module: newest.and_then(module_status),
    }))
}

/// None if it is compiled in.
pub(crate) fn module_status(domain: &dyn Domain) -> Option<ModuleStatus> {
    let facts = domain.module()?;
    let runtime = if facts.is_compiled { "compiler" } else { "interpreter" };
    let warning = facts.compares_wrongly.then(|| COMPARES_WRONGLY.to_owned());
    Some(ModuleStatus { hash: facts.hash.to_string(), runtime: runtime.to_owned(), warning })
}

const COMPARES_WRONGLY: &str = "its interpreter compares a negative bigint with a large or fractional number the wrong \
    way round. In its project run `assize new --refresh`, install the packages, and publish";

/// That of the newest version, whichever is in force.
pub(crate) fn schema(domains: &DomainRegistry, id: DomainId) -> Option<Value> {
    Some(domains.notation(id)?.schema()?.for_callers().to_json(domains.newest_of(id)?))
}
