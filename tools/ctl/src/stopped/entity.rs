//! An entity as the command line names it, and its state in words.

use assize_domain::{DomainId, DomainRegistry, EntityId, Mention};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::exit::Ended;
use crate::ids::without_prefix;

/// Refuses, before any log is read, a text that no module could make sense of.
pub(super) fn check(text: &str, domains: &DomainRegistry) -> Result<(), Ended> {
    match text.split_once('/') {
        Some((domain, _)) if assize_tools::described::may_differ(domains, domain) => Ok(()),
        _ => parse(text, domains).map(drop),
    }
}

/// `DOMAIN/ENTITY`: the domain's name or number, and the entity's name or its id in hexadecimal.
pub(super) fn parse(text: &str, domains: &DomainRegistry) -> Result<(DomainId, EntityId), Ended> {
    let refuse = |why: String| Ended::Usage(format!("{text}: {why}"));
    let (domain, entity) = text
        .split_once('/')
        .ok_or_else(|| refuse("expected DOMAIN/ENTITY, such as inventory/item:1:1001".to_owned()))?;
    let id = domains.named(domain).or_else(|| domain.parse().ok().map(DomainId));
    let id =
        id.filter(|id| domains.newest_of(*id).is_some() && !domains.is_catalog(*id)).ok_or_else(|| {
            let mut known: Vec<&str> = domains
                .iter()
                .filter(|it| !domains.is_catalog(it.id()))
                .map(assize_domain::Domain::name)
                .collect();
            known.dedup();
            refuse(format!("no domain {domain}: expected {}", known.join(", ")))
        })?;
    let entity = without_prefix(entity, domain, domains)?;
    let named = domains.notation(id).map(|notation| notation.entity_from_text(entity));
    let hexadecimal = || u128::from_str_radix(entity, 16).map(EntityId);
    match named {
        Some(Ok(entity)) => Ok((id, entity)),
        Some(Err(error)) => hexadecimal().map(|entity| (id, entity)).map_err(|_| refuse(error.to_string())),
        None => hexadecimal()
            .map(|entity| (id, entity))
            .map_err(|_| refuse("expected an id in hexadecimal".to_owned())),
    }
}

/// A name for people and programs: `DOMAIN/ENTITY`. `asked` is what [`parse`] read.
pub(super) fn name(
    (domain, entity): (DomainId, EntityId),
    asked: &str,
    state: Option<&[u8]>,
    domains: &DomainRegistry,
) -> String {
    let of = domains.newest_of(domain).map_or_else(|| domain.0.to_string(), |known| known.name().to_owned());
    let asked = asked.split_once('/').map(|(_, entity)| Mention::Text(entity));
    let name = domains.entity_name(domain, entity, asked.into_iter().chain(state.map(Mention::State)));
    format!("{of}/{}", name.unwrap_or_else(|| entity.to_string()))
}

/// A state in its domain's words, or in base64 where it has none; `null` for an entity that is absent.
pub(crate) fn state(
    domain: DomainId,
    entity: EntityId,
    state: Option<&[u8]>,
    domains: &DomainRegistry,
) -> Value {
    let Some(bytes) = state else { return Value::Null };
    let words = domains.notation(domain).and_then(|notation| notation.state_to_json(entity, bytes));
    words.unwrap_or_else(|| json!(STANDARD.encode(bytes)))
}

/// An event in its domain's words, or its version and payload where it has none.
pub(crate) fn event(event: &assize_domain::Event<'_>, domains: &DomainRegistry) -> Value {
    let words = domains
        .notation(event.domain())
        .and_then(|notation| notation.event_to_json(event.version(), event.payload()));
    words.unwrap_or_else(|| json!({"version": event.version(), "payload": STANDARD.encode(event.payload())}))
}
