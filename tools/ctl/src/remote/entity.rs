//! `assizectl get` and `list`: the states of entities.

use std::collections::BTreeSet;
use std::sync::mpsc::{SyncSender, sync_channel};

use assize_api::{EntityAnswer, EntityPage, QueryResult, Received};
use assize_domain::DomainRegistry;
use assize_domain::notation::ExactJson;
use assize_tools::events::{ENTITY, csv_row};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::{Cluster, in_path, shown, unreadable};
use crate::cli::{Consistency, GetCommand, ListCommand, QueryCommand};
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
    let consistency: &str = name_of(command.consistency);
    let (domain, entity) = (in_path(&command.domain), in_path(entity));
    let entity = format!("/v1/entities/{domain}/{entity}");
    let path = format!("{entity}?consistency={consistency}");
    let state = match command.consistency {
        Consistency::Local => cluster.document(&path)?,
        // Somebody may have to be elected first.
        Consistency::Linearizable => cluster.document_in_time(&path)?,
        Consistency::Verified => cluster.post(&entity, b"")?,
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
    let prefix: Option<String> = command.prefix.as_ref().map(|prefix| format!("prefix={}", in_path(prefix)));
    let limit: usize = command.limit.map_or(usize::MAX, usize::from);
    if command.csv && printer.is_json() {
        return Err(Ended::Usage("give --csv or --json, not both".to_owned()));
    }
    let mut columns: Option<Vec<String>> = None;
    let query: String = owner
        .into_iter()
        .chain(kind)
        .chain(prefix)
        .chain(by_index(command))
        .collect::<Vec<String>>()
        .join("&");
    let first = format!("/v1/entities/{}?{query}", in_path(&command.domain));
    let (sender, pages) = sync_channel(0);
    // The replica makes the next page while this one is printed. A closed pipe does not wait for that.
    let fetching = std::thread::Builder::new().spawn(move || fetch_pages(&cluster, &first, limit, &sender));
    let fetching = fetching.map_err(|error| Ended::Io("starting a thread".to_owned(), error))?;
    for Page { address, entities } in pages {
        // Not before the first page: a request that is refused must leave no header that looks like an empty table.
        if command.csv && columns.is_none() {
            columns =
                Some(begin_table(command, &Cluster::at(&command.at)?.beginning_with(&address), printer)?);
        }
        for json in entities {
            if printer.is_json() {
                printer.line(json.get())?;
                continue;
            }
            let entity: EntityAnswer =
                serde_json::from_str(json.get()).map_err(|error| unreadable(&address, &error))?;
            match &columns {
                Some(columns) => printer.data(&row(&entity, columns))?,
                None => printer.answer(&json, || line(&entity))?,
            }
        }
    }
    fetching.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    Ok(Exit::Success)
}

/// Some entities of a list, as one replica has written them.
struct Page {
    address: String,
    entities: Vec<Box<RawValue>>,
}

/// Ends with the list, after so many entities, or when nobody takes the pages.
fn fetch_pages(
    cluster: &Cluster,
    first: &str,
    mut left: usize,
    pages: &SyncSender<Page>,
) -> Result<(), Ended> {
    let mut path = Some(first.to_owned());
    while let Some(asked) = path.filter(|_| left > 0) {
        let EntityPage { mut entities, next, .. } = cluster.document_in_time(&asked)?;
        entities.truncate(left);
        left -= entities.len();
        let is_taken = pages.send(Page { address: cluster.answered().to_owned(), entities }).is_ok();
        path = next.filter(|_| is_taken).map(|from| format!("{first}&from={}", in_path(&from)));
    }
    Ok(())
}

fn line(entity: &EntityAnswer) -> String {
    let state = if entity.state.is_null() { entity.state_bytes.clone() } else { shown(&entity.state) };
    format!("{}  {state}", on_one_line(&called(&entity.entity, &entity.state)))
}

fn by_index(command: &ListCommand) -> Vec<String> {
    let Some(index) = &command.index else { return Vec::new() };
    let limit: usize = command.limit.map_or(usize::MAX, usize::from).min(u16::MAX.into());
    let lists = [("equal", &command.equal), ("after", &command.after), ("until", &command.until)];
    let values = lists
        .into_iter()
        .flat_map(|(name, values)| values.iter().map(move |value| format!("{name}={}", in_path(value))));
    values.chain([format!("index={}&reverse={}&limit={limit}", in_path(index), command.reverse)]).collect()
}

/// If none of the named entities exists, that ends it with [`Exit::No`].
pub(crate) fn query(command: &QueryCommand, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let mut body: Value = json!({"domain": command.domain, "consistency": name_of(command.consistency)});
    match &command.what[..] {
        [event] if event.trim_start().starts_with('{') => {
            let event: Result<ExactJson, _> = serde_json::from_str(event);
            body["event"] = event.map_err(|error| Ended::Usage(format!("the query is no JSON: {error}")))?.0;
        }
        names => body["entities"] = names.into(),
    }
    let cluster = Cluster::at(&command.at)?;
    let answer = cluster.ask(|address| {
        let began = std::time::Instant::now();
        let answer = cluster.post_to(address, "/v1/queries", body.to_string().as_bytes());
        answer.map_err(|failure| match failure {
            super::Failure::Final(words) if body.get("event").is_some() && began.elapsed() >= QUERY_STOPS_NOBODY_WITHIN => {
                let detail = format!(
                    "query_lost: {address} did not answer ({words}). The query may have stopped it, so no other replica was asked"
                );
                let problem = json!({"status": 422, "title": "Query failed", "detail": detail});
                super::Failure::Ended(Box::new(super::problem_of(422, problem)))
            }
            other => other,
        })
    })?;
    let result: Received<QueryResult> = cluster.typed(&answer)?;
    printer.answer(&result, || match &result.entities[..] {
        _ if body.get("event").is_some() => format!("after slot {}: {}", result.slot, result.response),
        [] => format!("after slot {}, none of them exists", result.slot),
        entities => entities.iter().map(text).collect::<Vec<String>>().join("\n"),
    })?;
    Ok(if body.get("event").is_none() && result.entities.is_empty() { Exit::No } else { Exit::Success })
}

/// A replica that a query stops keeps its connections for longer than this (D8).
const QUERY_STOPS_NOBODY_WITHIN: std::time::Duration = std::time::Duration::from_secs(2);

fn name_of(consistency: Consistency) -> &'static str {
    match consistency {
        Consistency::Linearizable => "linearizable",
        Consistency::Local => "local",
        Consistency::Verified => "verified",
    }
}

/// Prints the header, and returns the members of the kinds that the list can hold. A domain without a schema gets one
/// column for its state.
fn begin_table(
    command: &ListCommand,
    cluster: &Cluster,
    printer: &mut Printer<'_>,
) -> Result<Vec<String>, Ended> {
    let domain: Value = cluster.describe(&command.domain)?;
    let kinds = domain["schema"]["states"].as_object().into_iter().flatten();
    let indexes = domain["schema"]["indexes"].as_array().map_or(&[][..], Vec::as_slice);
    let is_listed = |kind: &str| {
        let has_index =
            |name: &String| indexes.iter().any(|index| index["name"] == *name && index["kind"] == kind);
        command.kind.as_ref().is_none_or(|wanted| wanted == kind)
            && command.index.as_ref().is_none_or(has_index)
    };
    let kinds = kinds.filter(|(kind, _)| is_listed(kind));
    let members: BTreeSet<String> = kinds
        .filter_map(|(_, state)| state["properties"].as_object())
        .flat_map(|all| all.keys().cloned())
        .collect();
    let names = [ENTITY]
        .into_iter()
        .chain(members.iter().map(String::as_str))
        .chain(members.is_empty().then_some("state"));
    // Without the mark, a spreadsheet reads UTF-8 as an old code page.
    printer.data(&format!("\u{feff}{}", csv_row(names, ',')))?;
    Ok(members.into_iter().collect())
}

fn row(entity: &EntityAnswer, columns: &[String]) -> String {
    let cell = |value: &Value| match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let cells: Vec<String> = match columns {
        [] if entity.state.is_null() => vec![entity.state_bytes.clone()],
        [] => vec![cell(&entity.state)],
        _ => columns.iter().map(|member| cell(&entity.state[member])).collect(),
    };
    csv_row([&entity.entity].into_iter().chain(&cells).map(String::as_str), ',')
}

/// People get the id that the state has in place of its hash.
pub(super) fn called(entity: &str, state: &Value) -> String {
    match entity.split_once(":~").zip(state["id"].as_str()) {
        Some(((kind, _), id)) if !kind.contains(':') => format!("{kind}:{id}"),
        _ => entity.to_owned(),
    }
}

fn text(EntityAnswer { domain, entity, slot, state, state_bytes, .. }: &EntityAnswer) -> String {
    let head = format!("{domain} {}, after slot {slot}", on_one_line(&called(entity, state)));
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
