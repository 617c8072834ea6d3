//! `assizectl transfer-leadership`: has the replica that leads hand over to another one, whichever replica is asked.

use assize_api::{LeadershipAnswer, Received};
use serde_json::json;

use super::leader::have_leader_do;
use super::{Cluster, problem_in};
use crate::cli::TransferLeadershipCommand;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// Leadership that stays where it is ends it with [`Exit::No`].
pub(crate) fn transfer_leadership(
    command: &TransferLeadershipCommand,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let cluster = Cluster::at(&command.at)?;
    let to = command.to;
    let body = to.map_or(json!({}), |to| json!({"to": to}));
    let answer = have_leader_do(&cluster, "/v1/leadership", &body, |ended| {
        let Some(problem) = problem_in(&ended) else { return Err(ended) };
        match (problem.status, &*problem.title, problem.leader) {
            // That whoever is to lead leads already is what was wanted.
            (409, "Leads already", Some(leader)) if Some(leader) == to => {
                Ok(json!(LeadershipAnswer { led_before: leader, leader }))
            }
            (409 | 503 | 504, ..) => Err(Ended::No(ended.to_string())),
            _ => Err(ended),
        }
    })?;
    let answer: Received<LeadershipAnswer> = cluster.typed(&answer)?;
    printer.answer(&answer, || text(*answer))?;
    Ok(Exit::Success)
}

fn text(LeadershipAnswer { led_before: before, leader }: LeadershipAnswer) -> String {
    match before == leader {
        true => format!("replica {leader} leads already"),
        false => format!("replica {leader} leads; replica {before} did before"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_leads_already_is_told_as_that() {
        assert_eq!(text(LeadershipAnswer { led_before: 2, leader: 2 }), "replica 2 leads already");
        assert_eq!(
            text(LeadershipAnswer { led_before: 0, leader: 2 }),
            "replica 2 leads; replica 0 did before"
        );
    }
}
