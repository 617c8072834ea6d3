//! `assize demo --grow`: under load the cluster gets two more voters, and then its leader's machine is replaced. The
//! demo gives the orders that `assizectl members` gives.

use std::thread;
use std::time::{Duration, Instant};

use assize_api::{Members, Role, Wish};
use assize_tools::load::Gap;
use assize_tools::web::Web;
use assize_wire::ReplicaId;
use assize_wire::manifest::ChosenList;
use serde_json::{Value, json};

use super::Ended;
use super::replicas::Replicas;
use crate::exit::Exit;

/// How far the changes are.
#[derive(Default)]
pub(super) struct Growth {
    /// Each that was ordered: what it is, and the seconds into the load at which it began and ended.
    changes: Vec<(String, f64, Option<f64>)>,
    /// The leader that is replaced.
    goes: Option<ReplicaId>,
}

impl Growth {
    /// Machines that it needs beside those that the cluster begins with.
    pub(super) const MACHINES: u8 = 3;

    /// Takes the next step, if the last one is done. `began` is when the load did.
    pub(super) fn advance(&mut self, replicas: &mut Replicas, began: Instant) -> Result<(), Ended> {
        if let Some((_, _, ended @ None)) = self.changes.last_mut() {
            let list: Members = ask_leader(replicas, None)?;
            if !list.members.iter().all(|member| (member.role, member.wish) == (Role::Voter, Wish::Vote)) {
                return Ok(());
            }
            *ended = Some(began.elapsed().as_secs_f64());
            self.goes.into_iter().for_each(|gone| replicas.note_removed(gone));
        }
        let (next, at_s): (usize, f64) = (replicas.started(), began.elapsed().as_secs_f64());
        let (order, words, newcomers): (Value, String, usize) = match self.changes.len() {
            0 => {
                let words = format!("replicas {next} and {} joined, and {} vote", next + 1, next + 2);
                (json!({"add": [replicas.peer_address(next), replicas.peer_address(next + 1)]}), words, 2)
            }
            1 => {
                let leader: ReplicaId = *self.goes.insert(replicas.leader()?);
                let order = json!({"replace": {"member": leader.0, "address": replicas.peer_address(next)}});
                (order, format!("replica {next} replaced replica {leader}, which led"), 1)
            }
            _ => return Ok(()),
        };
        let answer: Members = ask_leader(replicas, Some(&order))?;
        let list: ChosenList = answer
            .manifest
            .as_deref()
            .and_then(ChosenList::from_hex)
            .ok_or_else(|| ("the leader has answered with no list".to_owned(), Exit::Internal))?;
        (0..newcomers).try_for_each(|_| replicas.join(&list))?;
        self.changes.push((words, at_s, None));
        Ok(())
    }

    /// Takes all steps that the load has left undone.
    pub(super) fn finish(&mut self, replicas: &mut Replicas, began: Instant) -> Result<(), Ended> {
        let until: Instant = Instant::now() + DONE_WITHIN;
        while !matches!(self.changes[..], [_, (_, _, Some(_))]) {
            if Instant::now() >= until {
                return Err((format!("the members have not changed within {DONE_WITHIN:?}"), Exit::Internal));
            }
            self.advance(replicas, began)?;
            // Nobody tells when the list changes: whoever waits asks.
            thread::sleep(ASKED_EVERY);
        }
        Ok(())
    }

    /// What happened when, and for how long nobody was answered.
    pub(super) fn in_words(&self, gaps: &[Gap]) -> String {
        let line = |(words, began_s, ended_s): &(String, f64, Option<f64>)| {
            format!("Members: between {began_s:.1} s and {:.1} s {words}\n", ended_s.unwrap_or(*began_s))
        };
        let longest: String = match gaps.iter().map(|gap| gap.length_ms).max_by(f64::total_cmp) {
            Some(length_ms) => format!("the longest time without an answer was {length_ms:.0} ms"),
            None => "answers kept coming, with no gap of 100 ms".to_owned(),
        };
        format!("\n{}Members: {longest}", self.changes.iter().map(line).collect::<String>())
    }
}

/// The leader's list, after this order if there is one.
fn ask_leader(replicas: &Replicas, order: Option<&Value>) -> Result<Members, Ended> {
    let failed = |why: String| (format!("changing the members: {why}"), Exit::Internal);
    let (web, until) = (Web::plain(DONE_WITHIN), Instant::now() + DONE_WITHIN);
    loop {
        let leader: String = replicas.http()[usize::from(replicas.leader()?.0)].to_string();
        match web.document(&leader, "/v1/members", order) {
            Ok(list) => return serde_json::from_value(list).map_err(|error| failed(error.to_string())),
            Err(why) if Instant::now() >= until => return Err(failed(why)),
            // Another replica may have come to lead, and an order may be repeated.
            Err(_) => thread::sleep(ASKED_EVERY),
        }
    }
}

const DONE_WITHIN: Duration = Duration::from_secs(60);
const ASKED_EVERY: Duration = Duration::from_millis(100);
