//! Domains, entities, events and states as JSON names them. A domain without a notation of its own is spoken to in its
//! bytes, in base64, and its entities by their ids.
//!
//! While a cluster moves from one version of a domain's logic to the next, a program has both. The oldest that knows an
//! event writes it: newer ones read that, too, so it does not matter which is in force. What is shown is read by
//! whichever of them can, the newest first.

use std::borrow::Cow;

use assize_client::NewEvent;
use assize_domain::notation::DomainName;
use assize_domain::{Domain, DomainRegistry, Mention, Notation, Payload};
use assize_wire::outcome::Status;
use assize_wire::{DomainId, EntityId, EventKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::Problem;

/// The domain, the version and the payload of an event, or of each event of a transaction.
pub(crate) fn parts_of(event: &NewEvent) -> impl Iterator<Item = (DomainId, u16, &[u8])> {
    let members = event.members().map(|member| (member.domain(), member.version(), member.payload()));
    let plain = (!event.is_transaction()).then_some((event.domain, event.version, &event.payload[..]));
    plain.into_iter().chain(members)
}

/// Which domain is meant.
pub(crate) fn domain_of(domains: &DomainRegistry, name: &DomainName) -> Result<DomainId, Problem> {
    name.find(domains).ok().filter(|found| !domains.is_catalog(*found)).ok_or_else(|| {
        let known: Vec<String> =
            public_domains(domains).into_iter().map(|id| domain_shown(domains, id)).collect();
        Problem::unknown(
            domains,
            None,
            format!("{name} is not a domain here; there are: {}", known.join(", ")),
        )
    })
}

/// All but the catalog of modules, which is the engine's own (Z6).
pub(crate) fn public_domains(domains: &DomainRegistry) -> Vec<DomainId> {
    domains.newest().iter().map(|logic| logic.domain).filter(|id| !domains.is_catalog(*id)).collect()
}

/// Its name and its number.
fn domain_shown(domains: &DomainRegistry, domain: DomainId) -> String {
    let name = domains.newest_of(domain).map_or("?", Domain::name);
    format!("{name} ({})", domain.0)
}

/// What to call it.
pub(crate) fn domain_name(domains: &DomainRegistry, domain: DomainId) -> String {
    domains.newest_of(domain).map_or_else(|| domain.0.to_string(), |known| known.name().to_owned())
}

/// An event's bytes.
pub(crate) fn event_of(
    domains: &DomainRegistry,
    domain: DomainId,
    event: &Value,
) -> Result<Payload, Problem> {
    let Some(read) = domains.event_from_json(domain, event) else {
        let shown = domain_shown(domains, domain);
        let detail =
            format!("events of {shown} have no form in JSON: give `version` and `payload`, in base64");
        return Err(Problem::malformed(detail));
    };
    read.map_err(|error| Problem::unknown(domains, Some(domain), format!("event: {error}")))
}

/// An entity: by the name that its domain gives it, or else by its id, 1 to 32 hexadecimal digits.
pub(crate) fn entity_of(domains: &DomainRegistry, domain: DomainId, text: &str) -> Result<EntityId, Problem> {
    let digits = text.len() <= 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let id = || u128::from_str_radix(text, 16).ok().filter(|_| digits).map(EntityId);
    let problem = match domains.notation(domain).map(|notation| notation.entity_from_text(text)) {
        Some(Ok(entity)) => return Ok(entity),
        Some(Err(error)) => format!("{error}; or give an id of 1 to 32 hexadecimal digits"),
        None => format!("{text:?} is not an entity's id: 1 to 32 hexadecimal digits"),
    };
    id().ok_or_else(|| Problem::unknown(domains, Some(domain), problem))
}

/// What to call an entity.
pub(crate) fn entity_name<'a>(
    domains: &DomainRegistry,
    domain: DomainId,
    entity: EntityId,
    mentions: impl IntoIterator<Item = Mention<'a>>,
) -> String {
    domains.entity_name(domain, entity, mentions).unwrap_or_else(|| format!("{:032x}", entity.0))
}

/// A state, if its domain can say it.
pub(crate) fn state_shown(
    domains: &DomainRegistry,
    domain: DomainId,
    entity: EntityId,
    state: &[u8],
) -> Option<Value> {
    newest_first(domains, domain).find_map(|notation| notation.state_to_json(entity, state))
}

/// An event that reads an entity and changes nothing, if its domain has one (C8).
pub(crate) fn inspection_of(domains: &DomainRegistry, domain: DomainId, entity: EntityId) -> Option<Payload> {
    oldest(domains, domain).and_then(|notation| notation.inspection(entity))
}

/// What that event returned.
pub(crate) fn inspected(
    domains: &DomainRegistry,
    domain: DomainId,
    response: &[u8],
) -> Option<Option<Vec<u8>>> {
    let inspected =
        |notation: &dyn Notation| notation.inspected(response).map(|state| state.map(<[u8]>::to_vec));
    newest_first(domains, domain).find_map(inspected)
}

/// Bytes as they stand in JSON.
pub(crate) fn base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

/// Adds a key in hexadecimal. `format!` takes several times as long.
pub(crate) fn push_key(key: EventKey, text: &mut String) {
    let mut digits: [[u8; 2]; 16] = [[0; 2]; 16];
    for (pair, byte) in digits.iter_mut().zip(key.0.to_be_bytes()) {
        *pair = [byte >> 4, byte & 15].map(|digit| if digit < 10 { b'0' + digit } else { b'a' - 10 + digit });
    }
    text.push_str(str::from_utf8(digits.as_flattened()).unwrap_or_default());
}

/// The usual ones cost no allocation.
pub(crate) fn status_name(status: Status) -> Cow<'static, str> {
    match status {
        Status::Applied => "applied".into(),
        Status::Rejected => "rejected".into(),
        other => other.to_string().into(),
    }
}

fn oldest(domains: &DomainRegistry, domain: DomainId) -> Option<&dyn Notation> {
    domains.notations(domain).next()
}

fn newest_first(domains: &DomainRegistry, domain: DomainId) -> impl Iterator<Item = &dyn Notation> {
    domains.notations(domain).rev()
}
