//! Domains that a tool knows from a replica's description (Z14). They read and write bytes, and evaluate nothing.

use std::sync::Arc;

use assize_api::DomainAnswer;
use assize_domain::DomainRegistry;
use assize_domain::modules::is_name;
use assize_domain::notation::DomainName;
use assize_typed::modules::{Description, Types};

use crate::events::EventFile;

/// Whether a cluster may know more of a domain than this program does. Only a typed domain can become a module.
#[must_use]
pub fn may_differ(own: &DomainRegistry, name: &str) -> bool {
    match DomainName::Name(name.to_owned()).find(own).ok().and_then(|id| own.newest_of(id)) {
        Some(domain) => domain.description().is_some(),
        None => is_name(name) || name.parse::<u16>().is_ok(),
    }
}

/// Such domains among the first events of a file. Each can stand in a path.
#[must_use]
pub fn wanted_by(file: &EventFile, events: usize, own: &DomainRegistry) -> Vec<String> {
    let mut names = file.domains(events);
    names.retain(|name| may_differ(own, name));
    names
}

/// Whether an answer has types that go before the program's own.
#[must_use]
pub fn replaces(answer: &DomainAnswer, own: &DomainRegistry) -> bool {
    answer.description.is_some() && (answer.module.is_some() || own.named(&answer.name).is_none())
}

/// Adds the domain of such an answer. Its types are never freed, so call this only when they have changed.
///
/// # Errors
/// This release cannot read the description.
pub fn adopt(domains: &mut DomainRegistry, answer: &DomainAnswer) -> Result<(), String> {
    let (Some(description), Some(version)) = (&answer.description, answer.versions.last()) else {
        return Ok(());
    };
    let types =
        Description::from_json(description.to_string().as_bytes()).and_then(Types::of).map_err(|why| {
            format!("the description of {} needs a newer release of this program: {why}", answer.name)
        })?;
    // A full registry gives up the domains that were written by hand, such as the bundled ones.
    let typed =
        domains.versions().filter(|logic| domains.get(*logic).is_some_and(|it| it.description().is_some()));
    let mut kept: Vec<_> = typed.collect();
    kept.dedup_by_key(|logic| logic.domain);
    let kept = kept.into_iter().take(assize_wire::limits::DOMAINS_MAX - 1).collect();
    domains.adopt(Arc::new(types.domain(*version, None)), &kept);
    Ok(())
}
