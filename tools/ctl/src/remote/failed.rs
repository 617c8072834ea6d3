//! `assizectl failed`: the events that have ended as `fault`, and what an operator decides about them (I13, I14).

use std::fmt::Write;

use assize_api::{FailedEvent, FailedPage, Settled, StuckTimer};
use assize_tools::aside;
use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};

use super::leader::address_of_leader;
use super::{Cluster, in_path, shown};
use crate::cli::Where;
use crate::exit::{Ended, Exit};
use crate::print::{Printer, on_one_line};

/// `assizectl failed`.
#[derive(Clone, Debug, Args)]
pub struct FailedCommand {
    /// Whom to ask.
    #[command(flatten)]
    pub at: Where,

    #[command(subcommand)]
    order: Order,
}

#[derive(Clone, Debug, Subcommand)]
enum Order {
    /// Prints each failed event with its cause, and then the parked calls and the stuck timers
    List {
        /// Only those of this domain
        domain: Option<String>,
    },
    /// Submits failed events again, in their first order and as their first callers
    Rerun(Choice),
    /// Forgets failed events
    Drop(Choice),
}

#[derive(Clone, Debug, Args)]
#[command(group(ArgGroup::new("which").required(true).args(["ids", "all", "domain"])))]
struct Choice {
    /// The events, by the ids that `list` prints
    #[arg(value_name = "ID")]
    ids: Vec<String>,
    /// All failed events
    #[arg(long)]
    all: bool,
    /// All that have an event of this domain
    #[arg(long, value_name = "NAME")]
    domain: Option<String>,
    /// Go ahead. Without this it only names the events
    #[arg(long)]
    confirm: bool,
}

pub(crate) fn failed(command: &FailedCommand, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let cluster = Cluster::at(&command.at)?;
    match &command.order {
        Order::List { domain } => list(&cluster, domain.as_deref(), printer).map(|()| Exit::Success),
        Order::Rerun(choice) => decide(&cluster, choice, ("rerun", RERUN_WARNING), printer),
        Order::Drop(choice) => decide(&cluster, choice, ("drop", DROP_WARNING), printer),
    }
}

/// A purge must leave no event of the slots through this one. Returns how many it has dropped.
pub(super) fn drop_through(cluster: &Cluster, slot: u64) -> Result<usize, Ended> {
    let is_old =
        |event: &FailedEvent| event.position.split('.').next().and_then(|it| it.parse().ok()) <= Some(slot);
    let mut dropped = 0;
    // A rerun that fails meanwhile keeps its event under a new id.
    loop {
        let old: Vec<String> = match kept(cluster, None) {
            // An earlier release keeps none.
            Err(Ended::Problem { status: 404, .. }) => Vec::new(),
            kept => kept?.events.into_iter().filter(is_old).map(|event| event.id).collect(),
        };
        if old.is_empty() {
            return Ok(dropped);
        }
        for ids in old.chunks(IDS_TOGETHER) {
            for Settled { id, status, detail, .. } in order(cluster, "drop", ids)? {
                match &*status {
                    "dropped" | "gone" => dropped += usize::from(status == "dropped"),
                    _ => {
                        Err(Ended::No(format!("the failed event {id} stays: {}", detail.unwrap_or(status))))?
                    }
                }
            }
        }
    }
}

fn list(cluster: &Cluster, domain: Option<&str>, printer: &mut Printer<'_>) -> Result<(), Ended> {
    let FailedPage { events, stuck_timers, .. } = kept(cluster, domain)?;
    for event in &events {
        printer.answer(&json!({"event": event}), || in_words(event))?;
    }
    super::calls::list_of(cluster, domain, true, |call| json!({"parked_call": call}), printer)?;
    let at_leader = address_of_leader(&cluster.read("/v1/cluster")?)
        .and_then(|leader| cluster.document_of(leader, "/v1/failed", cluster.within).ok());
    let stuck_timers = match &at_leader {
        Some(page) => cluster.typed::<FailedPage>(page)?.stuck_timers,
        None => {
            aside::say(format_args!(
                "only the leader knows of stuck timers: if this is not it, give its address"
            ));
            stuck_timers
        }
    };
    for timer in stuck_timers.iter().filter(|timer| domain.is_none_or(|domain| timer.domain == domain)) {
        let StuckTimer { domain, entity, due, cause } = timer;
        let cause = on_one_line(cause.as_deref().unwrap_or("its event leaves it due"));
        let text =
            || format!("{domain} {}: its timer is stuck, and was due at {due}; {cause}", on_one_line(entity));
        printer.answer(&json!({"stuck_timer": timer}), text)?;
    }
    Ok(())
}

/// All pages in one.
fn kept(cluster: &Cluster, domain: Option<&str>) -> Result<FailedPage, Ended> {
    // A misspelt domain would give an empty list, which looks like an answer.
    domain.map(|domain| cluster.describe(domain)).transpose()?;
    let mut all: FailedPage = cluster.document_in_time("/v1/failed")?;
    while let Some(after) = all.next.take() {
        let page: FailedPage = cluster.document_in_time(&format!("/v1/failed?after={}", in_path(&after)))?;
        all.events.extend(page.events);
        all.next = page.next;
    }
    all.events
        .retain(|event| domain.is_none_or(|domain| event.events.iter().any(|it| it["domain"] == domain)));
    Ok(all)
}

fn decide(
    cluster: &Cluster,
    choice: &Choice,
    (verb, warning): (&str, &str),
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let mut events = kept(cluster, choice.domain.as_deref())?.events;
    if let Some(id) = choice.ids.iter().find(|id| !events.iter().any(|event| event.id == **id)) {
        return Err(Ended::No(format!(
            "no failed event has the id {}: it was rerun or dropped, or the id is wrong. Nothing was done",
            on_one_line(id)
        )));
    }
    events.retain(|event| choice.ids.is_empty() || choice.ids.contains(&event.id));
    if events.is_empty() {
        aside::say(format_args!("there is no failed event to {verb}"));
        return Ok(Exit::Success);
    }
    if !choice.confirm {
        for event in &events {
            printer.answer(&json!({"event": event}), || in_words(event))?;
        }
        return Err(Ended::No(format!("{warning}. Nothing was done: add --confirm to {verb} these")));
    }
    aside::say(format_args!("{warning}"));
    // An order that was given goes on, also if nobody reads its results.
    printer.go_on_unread();
    let mut exit = Exit::Success;
    for events in events.chunks(IDS_TOGETHER) {
        let ids: Vec<String> = events.iter().map(|event| event.id.clone()).collect();
        let all = order(cluster, verb, &ids).map_err(|ended| match ended {
            Ended::Unanswered(asked) => {
                let said: Vec<String> =
                    asked.iter().map(|(address, why)| format!("{address}: {why}")).collect();
                Ended::No(format!(
                    "{}\nthe order for the next {} events has no answer. {GO_ON}",
                    said.join("\n"),
                    ids.len()
                ))
            }
            other => other,
        })?;
        for (event, settled) in events.iter().zip(&all) {
            let detail = settled.detail.as_deref().map(|detail| format!(": {detail}")).unwrap_or_default();
            printer
                .answer(settled, || format!("{}  {}{detail}  {}", event.id, settled.status, named(event)))?;
            if !matches!(&*settled.status, "applied" | "dropped") {
                exit = Exit::No;
            }
        }
        if all.iter().any(|settled| settled.status == "unknown") {
            return Err(Ended::No(format!("it has stopped there. {GO_ON}")));
        }
    }
    Ok(exit)
}

fn order(cluster: &Cluster, verb: &str, ids: &[String]) -> Result<Vec<Settled>, Ended> {
    let body = json!({"ids": ids, "confirmed": true}).to_string();
    cluster.typed(&cluster.post(&format!("/v1/failed/{verb}"), body.as_bytes())?)
}

/// Two lines.
fn in_words(event: &FailedEvent) -> String {
    let FailedEvent { id, time, key, by, failed, reruns, cause, .. } = event;
    let mut text = format!("{id}  {}\n    at {time:.19}Z, key {key}", named(event));
    let parts = [
        event.number.map(|number| format!("number {number}")),
        by.as_ref().map(|by| format!("by {by}")),
        (*reruns > 0).then(|| format!("failed reruns {reruns}")),
        failed.map(|failed| format!("in all[{failed}]")),
    ];
    for part in parts.into_iter().flatten() {
        let _always = write!(text, ", {part}");
    }
    format!("{text}: {}", on_one_line(cause.as_deref().unwrap_or("its cause is not known")))
}

/// Of a transaction it names the member that has failed. `--json` has all.
fn named(event: &FailedEvent) -> String {
    let member: &Value = event.events.get(event.failed.map_or(0, usize::from)).unwrap_or(&Value::Null);
    let words = member.get("event").unwrap_or(&member["payload"]);
    let named = format!("{} {words}", shown(&member["domain"]));
    match event.transaction {
        true => format!("{named}, in a transaction of {}", event.events.len()),
        false => named,
    }
}

const RERUN_WARNING: &str = "Each caller has heard that its event has failed, and may have sent it anew under another \
    key. A rerun then does that work a second time";
const GO_ON: &str = "Give the command again: no event runs twice";
const DROP_WARNING: &str = "A dropped event is gone for good";

/// A replica takes no more in one order.
const IDS_TOGETHER: usize = 100;
