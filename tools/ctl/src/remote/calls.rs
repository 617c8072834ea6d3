//! `assizectl calls`: the calls to the outside that are open or parked, and what an operator decides about them.

use assize_api::{ClusterStatus, EntityAnswer, EntityPage, Status};
use assize_domain::notation::ExactJson;
use assize_tools::aside;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::entity::called;
use super::{Cluster, Failure, in_path};
use crate::cli::Where;
use crate::exit::{Ended, Exit};
use crate::print::{Printer, on_one_line};

/// `assizectl calls`.
#[derive(Clone, Debug, Args)]
pub struct CallsCommand {
    /// Whom to ask.
    #[command(flatten)]
    pub at: Where,

    #[command(subcommand)]
    order: Order,
}

#[derive(Clone, Debug, Subcommand)]
enum Order {
    /// Prints each call that has not ended, with its key and how far it is
    List {
        /// Only those of this domain
        domain: Option<String>,
        /// Only those that wait for an operator
        #[arg(long)]
        parked: bool,
    },
    /// Has a parked call go out again, under its key
    Retry(Named),
    /// Ends a call with what its receiver's records say. Its hook then runs
    Answer {
        #[command(flatten)]
        call: Named,
        /// {"ok": REPLY}, or {"refused": {"status": 402, "text": "no funds"}}. REPLY is null if the call has none
        #[arg(value_name = "JSON")]
        answer: String,
    },
    /// Lets the calls of a restored cluster leave
    Resume,
}

#[derive(Clone, Debug, Args)]
struct Named {
    /// The call's domain
    domain: String,
    /// The call, such as payout:17
    call: String,
}

pub(crate) fn calls(command: &CallsCommand, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let cluster = Cluster::at(&command.at)?;
    match &command.order {
        Order::List { domain, parked } => {
            list_of(&cluster, domain.as_deref(), *parked, |call| call, printer)?
        }
        Order::Retry(call) => {
            take_step(&cluster, call, json!({"step": "retry"}), "is not parked")?;
            printer.answer(&json!({"retried": call.call}), || format!("{} goes out again", call.call))?;
        }
        Order::Answer { call, answer } => {
            let ExactJson(answer) = serde_json::from_str(answer)
                .map_err(|error| Ended::Usage(format!("the answer is no JSON: {error}")))?;
            take_step(
                &cluster,
                call,
                json!({"step": "answer", "answer": answer}),
                "has its answer, or is under way: then try again when its timeout and its pause are over",
            )?;
            printer.answer(&json!({"answered": call.call}), || format!("{} has its answer", call.call))?;
        }
        Order::Resume => {
            resume(&cluster)?;
            printer.answer(&json!({"resumed": true}), || "calls may leave".to_owned())?;
        }
    }
    Ok(Exit::Success)
}

/// Prints the calls of one domain, or of all. `line` makes a line of `--json` of each.
pub(super) fn list_of(
    cluster: &Cluster,
    domain: Option<&str>,
    only_parked: bool,
    line: fn(Value) -> Value,
    printer: &mut Printer<'_>,
) -> Result<(), Ended> {
    let Some(domain) = domain else {
        let domains = cluster.read::<Status>("/v1/status")?.domains;
        return domains
            .iter()
            .try_for_each(|it| list_of(cluster, Some(&it.name), only_parked, line, printer));
    };
    let described = cluster.describe(domain)?;
    for kind in described["description"]["kinds"].as_array().into_iter().flatten() {
        let Some((name, to)) = kind["name"].as_str().zip(kind["call"]["to"].as_str()) else { continue };
        let first = format!("/v1/entities/{}?kind={}", in_path(domain), in_path(name));
        let mut path = Some(first.clone());
        while let Some(asked) = path {
            let page: EntityPage<EntityAnswer> = cluster.document_in_time(&asked)?;
            for EntityAnswer { entity, state, .. } in page.entities {
                let call = called(&entity, &state);
                if !only_parked || state["progress"]["phase"] == "parked" {
                    let text = || format!("{domain} {} to {to}: {}", on_one_line(&call), in_words(&state));
                    printer.answer(
                        &line(json!({"domain": domain, "call": call, "to": to, "state": state})),
                        text,
                    )?;
                }
            }
            path = page.next.map(|from| format!("{first}&from={}", in_path(&from)));
        }
    }
    Ok(())
}

fn in_words(state: &Value) -> String {
    let progress = &state["progress"];
    let text = |member: &str| progress[member].as_str().unwrap_or_default();
    let status = progress["status"].as_u64().unwrap_or(0);
    let is_tried = progress["attempts"] != 0;
    let phase = match (text("phase"), status) {
        ("parked", 0) if !is_tried => "parked, because an undo has changed its body after it had left",
        ("parked", 200..300) => "parked, because the reply does not fit its type",
        ("parked", 300..=399) => "parked, because it was redirected",
        ("parked", 401 | 403 | 407..=409 | 421 | 425 | 429 | ..200 | 500..) => "parked after 23 hours",
        ("parked", _) => "parked, because it was refused after an attempt whose result is unknown",
        ("answered", _) => "answered, and waits for its hook",
        ("waiting", 0) if is_tried => "waiting, because the receiver was not reached or gave no response",
        (phase, _) => phase,
    };
    let last = if status == 0 { String::new() } else { format!(", last status {status}") };
    format!("{phase}; key {}, attempts {}{last}; {}", text("key"), progress["attempts"], state["body"])
}

/// `otherwise` says what is the matter with a call that the step does not fit.
fn take_step(cluster: &Cluster, named: &Named, mut step: Value, otherwise: &str) -> Result<(), Ended> {
    step["entity"] = named.call.as_str().into();
    let body = json!({"domain": named.domain, "event": {"call": step}});
    match cluster.post("/v1/events", body.to_string().as_bytes())?["status"].as_str() {
        Some("applied") => Ok(()),
        _ => Err(Ended::No(format!("{} does not exist, or {otherwise}", on_one_line(&named.call)))),
    }
}

/// Only the leader can, so it asks each member.
fn resume(cluster: &Cluster) -> Result<(), Ended> {
    let seen: ClusterStatus = cluster.read("/v1/cluster")?;
    let others =
        seen.replicas.iter().filter(|of| of.replica != seen.seen_by).filter_map(|of| of.http.as_deref());
    for address in [cluster.answered()].into_iter().chain(others) {
        match cluster.post_to(address, "/v1/calls/resume", b"{}") {
            Ok(_) => return Ok(()),
            Err(Failure::Ended(ended)) => return Err(*ended),
            Err(Failure::PassedOver(why) | Failure::Final(why)) => {
                aside::say(format_args!("{address}: {why}"))
            }
            Err(Failure::Ailing | Failure::NotNow(_)) => {}
        }
    }
    Err(Ended::No("no replica that was reached leads: try again once one does".to_owned()))
}
