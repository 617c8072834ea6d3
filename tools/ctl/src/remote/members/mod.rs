//! `assizectl members`: shows the list, has the leader record a wish, and watches until the cluster has fulfilled it.
//!
//! | file | is |
//! |---|---|
//! | `options.rs` | the command line |
//! | `matching.rs` | the change that leads to a given list |
//! | `view.rs` | the list and its members, as the leader sees them |

mod matching;
mod options;
mod view;

use std::io::IsTerminal;
use std::thread;
use std::time::{Duration, Instant};

use assize_api::{Member, Members, Received, Status};
use assize_tools::aside;
use serde_json::{Value, json};

use options::Change;
pub use options::MembersCommand;
use view::{View, Viewer};

use super::leader::have_leader_do;
use super::problem_in;
use crate::cli::Where;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// A change that is refused ends it with [`Exit::No`], and so does a removal that does not come about.
pub(crate) fn members(command: &MembersCommand, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let mut viewer = Viewer::at(&command.at)?;
    let mut view: View = viewer.look()?;
    let is_match: bool = matches!(command.change, Some(Change::Match { .. }));
    let command: &MembersCommand = match &command.change {
        Some(Change::Match { members }) => {
            &MembersCommand { change: matching::change(&view.list, members)?, ..command.clone() }
        }
        _ => command,
    };
    if let Some(change) = &command.change {
        view = check_first_may_go(&mut viewer, view, change)?;
        let confirmed: bool = command.confirm || ask_before_weakening(change, &view.list)?;
        view.list = order(&mut viewer, change, Consent { confirmed, files_follow: is_match }, view.list)?;
        viewer.renew_statuses(&mut view);
    }
    let removed: &[u8] = if let Some(Change::Remove { members }) = &command.change { members } else { &[] };
    let are_gone = |view: &View| view.members().all(|member| !removed.contains(&member.id));
    if command.change.is_some() && !command.watch {
        // Each new list begins with an election.
        let is_done = |view: &View| view.list.leader.is_some() && (are_gone(view) || view.is_even());
        view = wait(&mut viewer, view, Some(REMOVED_WITHIN), is_done, &mut |_| Ok(()))?;
    }
    // Whoever runs `match` has the new list for the files already.
    if command.change.is_some() && !is_match {
        warn_of_outdated_files(&view);
    }
    let steps: Vec<String> =
        command.change.iter().filter(|_| !is_match).flat_map(|change| next_steps(change, &view)).collect();
    printer
        .answer(&view.list, || [view.text()].into_iter().chain(steps).collect::<Vec<String>>().join("\n"))?;
    if command.watch && !view.is_fulfilled() {
        let view: View = watch(&mut viewer, view, View::is_fulfilled, printer)?;
        printer.answer(&view.list, || view.text())?;
    } else if !are_gone(&view) {
        return Err(Ended::No(format!(
            "the pending change is recorded, and the cluster goes on working towards it: {}",
            view.waits()
        )));
    }
    Ok(Exit::Success)
}

/// The alarm of a member whose file could found another cluster (F11). An alarm in a status has no code.
pub(crate) fn founds_again(status: &Status) -> Option<&str> {
    let standing = status.alarms.iter().filter(|alarm| alarm.standing);
    standing.map(|alarm| alarm.text.as_str()).find(|text| text.contains(FOUNDS_AGAIN))
}

/// F14: nobody dials a replica 0 that was removed, and nobody checks its file again.
fn check_first_may_go(viewer: &mut Viewer, view: View, change: &Change) -> Result<View, Ended> {
    let goes: bool = match change {
        Change::Remove { members } => members.contains(&0),
        Change::Replace { member, .. } => *member == 0,
        _ => false,
    };
    let alarm = |view: &View| {
        let first: &Member = view.members().find(|member| goes && member.id == 0)?;
        founds_again(view.status_of(first)?).map(str::to_owned)
    };
    let view: View =
        wait(viewer, view, Some(FILE_READ_WITHIN), |view| alarm(view).is_none(), &mut |_| Ok(()))?;
    match alarm(&view) {
        Some(text) => Err(Ended::No(format!("member 0 stays until its file is fixed: {text}"))),
        None => Ok(view),
    }
}

/// Repeats the alarm of each member whose configuration no longer survives the loss of its disk (F11).
fn warn_of_outdated_files(view: &View) {
    for member in view.members() {
        let alarms = view.status_of(member).into_iter().flat_map(|status| &status.alarms);
        // An alarm in a status has no code.
        for alarm in alarms.filter(|alarm| alarm.standing && alarm.text.contains("name all members in")) {
            aside::say(format_args!("assizectl: warning: member {}: {}", member.id, alarm.text));
        }
    }
}

/// Fewer copies and a shorter TTL weaken what the cluster promises (M12). True if a person has confirmed that.
fn ask_before_weakening(change: &Change, list: &Members) -> Result<bool, Ended> {
    let Change::Set { warden_ttl, copies, .. } = change else { return Ok(false) };
    let voters = list.members.iter().filter(|member| member.role == assize_api::Role::Voter).count();
    let majority: u64 = assize_setup::config::default_copies(voters as u8).into();
    let copies = copies.as_ref().map(|copies| copies.as_u64().unwrap_or(majority));
    let copies = copies.filter(|copies| *copies < list.copies.into());
    let ttl_ms = warden_ttl.map(|ns| ns / 1_000_000).filter(|ms| *ms < list.keys_live_ms);
    let warnings = [
        copies
            .map(|copies| format!("with copies = {copies}, so many faulty replicas can give a wrong answer")),
        ttl_ms.map(|ms| format!("with that TTL, a retry after more than {} s is applied again", ms / 1000)),
    ];
    let Some(why) = warnings.into_iter().flatten().reduce(|one, other| format!("{one}; {other}")) else {
        return Ok(false);
    };
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return Err(Ended::No(format!("{why}. Add --confirm to go ahead all the same")));
    }
    aside::say(format_args!("assizectl: warning: {why}\nGo ahead? Type yes, or add --confirm:"));
    match std::io::stdin().lines().next() {
        Some(Ok(answer)) if ["y", "yes"].contains(&answer.trim()) => Ok(true),
        _ => Err(Ended::No("nothing was changed".to_owned())),
    }
}

/// Tells what a new member waits for, until it is ready and has the role that is wished for it.
pub(crate) fn watch_member(at: &Where, member: u8, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let mut viewer = Viewer::at(at)?;
    let view: View = viewer.look()?;
    let view: View = watch(&mut viewer, view, |view| view.has_settled(member), printer)?;
    printer.answer(&view.list, || view.text())?;
    Ok(Exit::Success)
}

/// What the operator allows an order.
#[derive(Clone, Copy)]
struct Consent {
    confirmed: bool,
    /// The members' files get the new list afterwards.
    files_follow: bool,
}

/// Has the leader record it, and returns the list that has it. An order that a list has already changes nothing, so it
/// is repeated whenever its end is not known.
fn order(
    viewer: &mut Viewer,
    change: &Change,
    Consent { confirmed, mut files_follow }: Consent,
    mut seen: Received<Members>,
) -> Result<Received<Members>, Ended> {
    let (mut order, until): (Value, Instant) = (change.order(), Instant::now() + ORDERED_WITHIN);
    order["confirmed"] = confirmed.into();
    loop {
        order["seen"] = seen.list.into();
        let ended: Ended = match have_leader_do(viewer.cluster(), "/v1/members", &order, Err) {
            Ok(list) => return viewer.cluster().typed(&list),
            Err(ended) => ended,
        };
        let problem = problem_in(&ended);
        let title: &str = match (&problem, &ended) {
            (Some(problem), _) => &problem.title,
            (_, Ended::Unanswered(_) | Ended::No(_)) => "Not decided",
            _ => return Err(ended),
        };
        match title {
            "Not confirmed" => {
                return Err(Ended::No(format!("{ended}. Add --confirm to go ahead all the same")));
            }
            // Only a leader that refuses so knows this field.
            "Change refused" if files_follow && ended.to_string().contains(FOUNDS_AGAIN) => {
                order["files_follow"] = std::mem::take(&mut files_follow).into();
                continue;
            }
            "Change refused" => return Err(Ended::No(ended.to_string())),
            "List changed" | "Not decided" if Instant::now() < until => {}
            _ => return Err(ended),
        }
        // An election takes about as long.
        thread::sleep(LOOKED_EVERY);
        let Ok(View { list, .. }) = viewer.look() else { continue };
        // The steps towards earlier wishes make new lists, too. Only another operator's wish is a reason to stop.
        if view::has_same_wishes(&list, &seen) {
            seen = list;
        } else if title == "List changed" {
            return Err(Ended::No(ended.to_string()));
        }
    }
}

fn watch(
    viewer: &mut Viewer,
    view: View,
    is_done: impl Fn(&View) -> bool,
    printer: &mut Printer<'_>,
) -> Result<View, Ended> {
    let mut told = String::new();
    wait(viewer, view, None, is_done, &mut |view| {
        if std::mem::replace(&mut told, view.waits()) != told {
            printer.answer(&json!({"list": view.number(), "waits": told}), || format!("waiting: {told}"))?;
        }
        printer.finish()
    })
}

/// The first view that is done, or the last one within the time.
fn wait(
    viewer: &mut Viewer,
    mut view: View,
    within: Option<Duration>,
    is_done: impl Fn(&View) -> bool,
    tell: &mut dyn FnMut(&View) -> Result<(), Ended>,
) -> Result<View, Ended> {
    let began: Instant = Instant::now();
    while !is_done(&view) && within.is_none_or(|within| began.elapsed() < within) {
        tell(&view)?;
        // Nobody tells when the list changes: whoever waits asks.
        thread::sleep(LOOKED_EVERY);
        if let Some(newer) = viewer.look().ok().filter(|newer| newer.number() >= view.number()) {
            view = newer;
        }
    }
    Ok(view)
}

/// What the operator does on each machine that is not running yet.
fn next_steps(change: &Change, view: &View) -> Vec<String> {
    let is_new = |member: &&Member| {
        change.newcomers().iter().any(|new| new.eq_ignore_ascii_case(&member.address))
            && view.status_of(member).is_none()
    };
    let step = |Member { id, address, .. }: &Member| {
        let host: &str = address.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']']);
        format!(
            "\nmember {id} needs `replica = {id}` and a listen.federation at {address} in its configuration, the \
             cluster's secret, and\nagreed.json from `assizectl agreed --data DIR --json`. With TLS it needs \
             `assize certificates --replicas {id}={host}`. Then run there:\n  \
             assizectl join --config replica.toml --agreed agreed.json --http {}\n  \
             assize serve --config replica.toml",
            view.asked
        )
    };
    view.members().filter(is_new).map(step).collect()
}

/// Each step waits for the members to say that they are fit, which takes a fraction of a second.
const REMOVED_WITHIN: Duration = Duration::from_secs(15);
/// A replica reads its file once a second, and its peers' view of it may be a moment old.
pub(crate) const FILE_READ_WITHIN: Duration = Duration::from_secs(3);
const FOUNDS_AGAIN: &str = "could found another cluster";
const ORDERED_WITHIN: Duration = Duration::from_secs(20);
const LOOKED_EVERY: Duration = Duration::from_millis(250);
