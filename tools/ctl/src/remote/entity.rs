//! `assizectl get` and `list`: the states of entities.

use assize_api::{EntityAnswer, EntityPage, Received};
use assize_domain::DomainRegistry;
use serde_json::Value;

use super::{Cluster, in_path, shown};
use crate::cli::{Consistency, GetCommand, ListCommand};
use crate::exit::{Ended, Exit};
use crate::ids::without_prefix;
use crate::print::{Printer, on_one_line};

/// An entity that is absent ends it with [`Exit::No`].
pub(crate) fn get(
    command: &GetCommand,
    domains: &DomainRegistry,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let entity = without_prefix(&command.entity, &command.domain, domains)?;
    let cluster = Cluster::at(&command.at)?;
    let consistency = match command.consistency {
        Consistency::Linearizable => "linearizable",
        Consistency::Local => "local",
        Consistency::Verified => "verified",
    };
    let (domain, entity) = (in_path(&command.domain), in_path(entity));
    let entity = format!("/v1/entities/{domain}/{entity}");
    let path = format!("{entity}?consistency={consistency}");
    let state = match command.consistency {
        Consistency::Local => cluster.document(&path)?,
        // Somebody may have to be elected first.
        Consistency::Linearizable => cluster.document_in_time(&path)?,
        Consistency::Verified => match cluster.post(&entity, b"") {
            // A replica of an earlier version puts the event into the log when it is only to read.
            Err(Ended::Problem { status: 405, .. }) => cluster.document_in_time(&path)?,
            verified => verified?,
        },
    };
    let state: Received<EntityAnswer> = cluster.typed(&state)?;
    printer.answer(&state, || text(&state))?;
    Ok(Exit::Success)
}

/// Prints one line for each entity.
pub(crate) fn list(
    command: &ListCommand,
    domains: &DomainRegistry,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let cluster = Cluster::at(&command.at)?;
    let owner = command.of.as_ref().map(|of| without_prefix(of, &command.domain, domains)).transpose()?;
    let owner = owner.map(|owner| format!("of={}", in_path(owner)));
    let kind: Option<String> = command.kind.as_ref().map(|kind| format!("kind={}", in_path(kind)));
    let query: String = owner.into_iter().chain(kind).collect::<Vec<String>>().join("&");
    let first = format!("/v1/entities/{}?{query}", in_path(&command.domain));
    let mut next = Some(first.clone());
    while let Some(path) = next {
        let page: EntityPage<Received<EntityAnswer>> = cluster.typed(&cluster.document_in_time(&path)?)?;
        for entity in &page.entities {
            printer.answer(entity, || {
                let state =
                    if entity.state.is_null() { entity.state_bytes.clone() } else { shown(&entity.state) };
                format!("{}  {state}", on_one_line(&entity.entity))
            })?;
        }
        next = page.next.map(|from| format!("{first}&from={}", in_path(&from)));
    }
    Ok(Exit::Success)
}

fn text(EntityAnswer { domain, entity, slot, state, state_bytes, .. }: &EntityAnswer) -> String {
    let head = format!("{domain} {}, after slot {slot}", on_one_line(entity));
    match state.as_object() {
        Some(members) => {
            let widest = members.keys().map(String::len).max().unwrap_or_default();
            let member = |(name, value): (&String, &Value)| {
                format!("\n  {name:<widest$}  {}", on_one_line(&shown(value)))
            };
            head + &members.iter().map(member).collect::<String>()
        }
        None => format!("{head}\n  {state_bytes}"),
    }
}
