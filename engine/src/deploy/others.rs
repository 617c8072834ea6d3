//! Whether the replica on this host may stop (F8). `assize install` and the chart's pods ask so.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use assize_api::{ClusterStatus, ReplicaSeen, Role, Status};
use assize_tools::web::Web;
use serde_json::Value;

use super::order::Obstacle;
use super::{Failure, MayStop, await_within};
use crate::config::Address;

pub(super) fn await_leave(command: &MayStop) -> Result<(), Failure> {
    await_within(Duration::from_secs(command.wait), || may_stop(command).map_err(Obstacle::passing))
}

/// Where a program on the same host reaches a port that listens so. Replicas' certificates name these addresses.
pub(super) fn from_own_host(listen: &Address) -> Address {
    let host: &str = match listen.host.parse::<IpAddr>() {
        Ok(IpAddr::V4(ip)) if ip.is_unspecified() => "127.0.0.1",
        Ok(IpAddr::V6(ip)) if ip.is_unspecified() => "::1",
        _ => &listen.host,
    };
    Address { host: host.to_owned(), port: listen.port }
}

/// `None` if nothing answers there.
pub(super) fn is_ready(http: &Address) -> Option<bool> {
    let (_, text) = fetch(&Web::plain(ANSWERED_WITHIN), http, "/readyz").ok()?;
    Some(text == "ready\n")
}

/// The first answer may repeat what a voter said just before it died. The second one is from after this call began.
/// Asking twice works with the replicas of earlier releases, too, which an upgrade has to ask.
fn may_stop(command: &MayStop) -> Result<(), String> {
    ask_once(command)?;
    thread::sleep(ClusterStatus::ASKED_EVERY);
    ask_once(command)
}

/// The replica knows the present members and their ports. A list in a file may be out of date, so it comes second.
fn ask_once(command: &MayStop) -> Result<(), String> {
    let why: String = match view_of_replica(command) {
        Ok(Some(view)) => return other_voters_ready(&view),
        Ok(None) => return Ok(()),
        Err(why) => format!("the replica at {} does not say who else is ready: {why}", command.http),
    };
    if command.others.is_empty() {
        return Err(why);
    }
    match command.others.iter().find(|other| is_ready(other) != Some(true)) {
        Some(other) => Err(format!("{other} is not known to be ready, and {why}")),
        None => statuses_of_others(command)
            .and_then(|others| names_enough(&others))
            .map_err(|lack| format!("{lack}, and {why}")),
    }
}

/// Only a status says whether the list is whole. It needs a right, which `/readyz` does not.
fn statuses_of_others(command: &MayStop) -> Result<Vec<Status>, String> {
    let web = Web::new(ANSWERED_WITHIN, command.identity.as_deref())?;
    let status_of = |other: &Address| {
        let answer = fetch(&web, other, "/v1/status").ok().filter(|(code, _)| *code == 200);
        answer.and_then(|(_, text)| serde_json::from_str(&text).ok()).ok_or_else(|| {
            format!("{other} does not show its status, so --others cannot be checked without an --identity that may watch")
        })
    };
    command.others.iter().map(status_of).collect()
}

/// Whether these are all voters but one. A list may leave one out, or have two addresses of the same replica.
fn names_enough(others: &[Status]) -> Result<(), String> {
    let newest: &Status = others.iter().max_by_key(|status| status.list).ok_or("nobody was asked")?;
    if others.iter().any(|status| status.cluster != newest.cluster) {
        return Err("the others that were asked belong to different clusters".to_owned());
    }
    let voters: BTreeSet<u8> =
        others.iter().filter(|status| status.role == Role::Voter).map(|status| status.replica).collect();
    if voters.len() + 1 < usize::from(newest.replicas) {
        return Err(format!(
            "the others that were asked are only {} of the cluster's {} voters",
            voters.len(),
            newest.replicas
        ));
    }
    Ok(())
}

/// `None` if it takes no part in the cluster: it reads its logs, has an empty disk, or waits for a person.
fn view_of_replica(command: &MayStop) -> Result<Option<ClusterStatus>, String> {
    let web = Web::new(ANSWERED_WITHIN, command.identity.as_deref())?;
    let (status, text) = fetch(&web, &command.http, "/v1/cluster")?;
    let problem: Value = serde_json::from_str(&text).unwrap_or_default();
    match (status, serde_json::from_str(&text)) {
        (200, Ok(view)) => Ok(Some(view)),
        (503, _) if problem["title"] == "Not ready" => Ok(None),
        _ => Err(problem["detail"].as_str().unwrap_or("it is no Assize replica").to_owned()),
    }
}

fn other_voters_ready(view: &ClusterStatus) -> Result<(), String> {
    if view.replica(view.seen_by).is_none() {
        return Err("the replica does not know the members yet".to_owned());
    }
    let voters = view.replicas.iter().filter(|seen| seen.replica != view.seen_by && seen.role == Role::Voter);
    let reasons: Vec<String> = voters.filter_map(why_not_ready).collect();
    if reasons.is_empty() { Ok(()) } else { Err(reasons.join("\n")) }
}

fn why_not_ready(seen: &ReplicaSeen) -> Option<String> {
    let id: u8 = seen.replica;
    match seen.current() {
        Some(status) if status.ready => None,
        Some(status) => {
            Some(format!("replica {id} is not ready: {}", status.not_ready.as_ref().unwrap_or(&status.state)))
        }
        None => {
            Some(format!("replica {id} is not reached: {}", seen.problem.as_deref().unwrap_or("no answer")))
        }
    }
}

fn fetch(web: &Web, http: &Address, path: &str) -> Result<(u16, String), String> {
    let request = web.get(&http.to_string(), path).config().timeout_global(Some(ANSWERED_WITHIN)).build();
    let (head, mut body) = request.call().map_err(|error| web.in_words(&error))?.into_parts();
    let text: String = body.read_to_string().map_err(|error| web.in_words(&error))?;
    Ok((head.status.as_u16(), text))
}

const ANSWERED_WITHIN: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn f8_a_list_of_others_has_all_voters_but_one() {
        let voter = |replica: u8| Status { replica, replicas: 3, role: Role::Voter, ..Status::default() };
        assert_eq!(names_enough(&[voter(0), voter(2)]), Ok(()));
        let too_few = Err("the others that were asked are only 1 of the cluster's 3 voters".to_owned());
        assert_eq!(names_enough(&[voter(0)]), too_few);
        assert_eq!(names_enough(&[voter(0), voter(0)]), too_few);
        assert_eq!(names_enough(&[voter(0), Status { role: Role::Learner, ..voter(3) }]), too_few);
        assert!(names_enough(&[voter(0), Status { list: 1, replicas: 4, ..voter(2) }]).is_err());
        assert!(names_enough(&[voter(0), Status { cluster: "other".to_owned(), ..voter(2) }]).is_err());
    }

    #[test]
    fn f8_only_voters_that_answered_count_as_ready() {
        let seen = |replica: u8, role: Role, reached: bool, ready: bool| ReplicaSeen {
            replica,
            role,
            reached,
            status: Some(Status { ready, ..Status::default() }),
            ..ReplicaSeen::default()
        };
        let allows = |other: ReplicaSeen| {
            let replicas = vec![seen(0, Role::Voter, true, false), seen(1, Role::Voter, true, true), other];
            other_voters_ready(&ClusterStatus { seen_by: 0, replicas }).is_ok()
        };
        assert!(allows(seen(2, Role::Voter, true, true)));
        assert!(allows(seen(2, Role::Learner, false, false)));
        assert!(!allows(seen(2, Role::Voter, true, false)));
        // Its last status stays in the view when it no longer answers.
        assert!(!allows(seen(2, Role::Voter, false, true)));
        assert!(other_voters_ready(&ClusterStatus { seen_by: 0, replicas: Vec::new() }).is_err());
    }
}
