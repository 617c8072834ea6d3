//! Repeats one request through sweeps and elections. A repeat has no second effect: a module that is in force stays so,
//! and going back names the version that it leaves (Z12).

use std::thread;
use std::time::{Duration, Instant};

use assize_api::{PublishAnswer, Status};
use assize_module::Refusal;
use assize_tools::aside;
use serde_json::json;

use super::cluster::{Cluster, Trouble, document};

pub(super) struct Order {
    domain: String,
    wish: Wish,
    /// The author has named no version to go back from, and may only have repeated the command (Z30).
    is_once: bool,
    /// A request has ended without a decision, so its switch may have been chosen.
    pub(super) is_in_doubt: bool,
    /// What the author was last told of a sweep.
    progress: String,
    /// Why the sweep was stuck before the last request.
    stuck: Option<String>,
    /// The rules are in force, and only a version without their dropped indexes is still to come.
    is_finishing: bool,
}

pub(super) enum Wish {
    Module(Vec<u8>),
    /// From this version. Without one, from the first that a leader names.
    Back(Option<u16>),
}

/// What one request has come to, unless it was refused.
enum Attempt {
    InForce(PublishAnswer),
    AwaitsSweep,
    Undecided(String),
}

impl Order {
    pub(super) fn new(domain: String, wish: Wish) -> Order {
        let is_once = matches!(wish, Wish::Back(None));
        Order {
            domain,
            wish,
            is_once,
            is_in_doubt: false,
            progress: String::new(),
            stuck: None,
            is_finishing: false,
        }
    }

    pub(super) fn carry_out(&mut self, cluster: &mut Cluster) -> Result<PublishAnswer, String> {
        let mut pause = PAUSE_MIN;
        let mut undecided_since = None;
        loop {
            match self.attempt(cluster)? {
                Attempt::InForce(answer) => return Ok(answer),
                Attempt::AwaitsSweep => undecided_since = None,
                Attempt::Undecided(why) => {
                    if undecided_since.get_or_insert_with(Instant::now).elapsed() > LEADER_WITHIN {
                        return Err(why + &self.advice());
                    }
                }
            }
            // No route waits for the end of a sweep or an election, so the command asks again.
            thread::sleep(pause);
            pause = PAUSE_MAX.min(pause * 3 / 2);
        }
    }

    /// Repeats the request until the dropped indexes are empty. Only then events no longer look into them (Z43).
    pub(super) fn finish(&mut self, cluster: &mut Cluster) -> Result<PublishAnswer, String> {
        self.is_finishing = true;
        self.carry_out(cluster).map_err(|why| format!("the new rules are in force, but {why}"))
    }

    fn attempt(&mut self, cluster: &mut Cluster) -> Result<Attempt, String> {
        let leader = match cluster.leader() {
            Ok(leader) => leader,
            Err(why) => return Ok(Attempt::Undecided(why)),
        };
        let trouble = match self.send(cluster, &leader) {
            Ok(answer) if answer.done => return Ok(Attempt::InForce(answer)),
            Ok(_) => return self.watch_sweep(cluster, &leader).map(|()| Attempt::AwaitsSweep),
            Err(trouble) => trouble,
        };
        let why = trouble.at(&leader);
        if let Trouble::Problem(problem) = &trouble
            && problem.status < 500
            && problem.title != "Not leading"
        {
            let is_overtaken = problem.detail == Refusal::Overtaken.to_string();
            match self.wish {
                // Our own earlier request may have come first.
                Wish::Module(_) if is_overtaken && self.is_in_doubt => {}
                Wish::Back(Some(from)) if is_overtaken => return Err(self.not_in_force(from)),
                _ => return Err(format!("{} is refused by {why}", self.domain)),
            }
        }
        self.is_in_doubt = true;
        Ok(Attempt::Undecided(why))
    }

    fn send(&mut self, cluster: &Cluster, leader: &str) -> Result<PublishAnswer, Trouble> {
        let path = format!("/v1/domains/{}", self.domain);
        let within = if matches!(self.wish, Wish::Back(_)) { BACK_WITHIN } else { ANSWERED_WITHIN };
        let (request, body) = match &mut self.wish {
            Wish::Module(file) => {
                (cluster.web.put(leader, &(path + "/module")).content_type("application/wasm"), file.clone())
            }
            Wish::Back(from) => {
                if from.is_none() {
                    *from = Some(cluster.version(leader, &self.domain)?);
                }
                let route = if self.is_once { "/back?once=true" } else { "/back" };
                (cluster.web.post(leader, &(path + route)), json!({"from": from}).to_string().into_bytes())
            }
        };
        document(request.config().timeout_global(Some(within)).build().send(body), within)
    }

    /// Shows how far the sweep is. It fails if waiting cannot help.
    fn watch_sweep(&mut self, cluster: &Cluster, leader: &str) -> Result<(), String> {
        // Without the right `watch` there are no figures.
        let status: Status = cluster.get(leader, "/v1/status").unwrap_or_default();
        let sweep = status.sweeps.into_iter().find(|sweep| sweep.domain == self.domain);
        let figures = sweep.as_ref().map(|sweep| format!(": {} %, {} events", sweep.percent, sweep.events));
        let progress = format!("waiting for a backfill of {}{}", self.domain, figures.unwrap_or_default());
        if !self.progress.starts_with(&progress) {
            aside::say(format_args!("{progress}"));
            self.progress = progress;
        }
        // A leader lets a module pass an author's sweep that is stuck. So only a request after that was seen counts.
        match sweep.and_then(|sweep| sweep.stuck) {
            Some(why) if self.stuck.is_some() && self.is_finishing => {
                Err(format!("a backfill is stuck: {why}"))
            }
            Some(why) if self.stuck.is_some() => Err(format!(
                "the new rules of {} are not in force, because a backfill is stuck: {why}",
                self.domain
            )),
            stuck => {
                self.stuck = stuck;
                Ok(())
            }
        }
    }

    fn not_in_force(&self, from: u16) -> String {
        let domain = &self.domain;
        match self.is_in_doubt {
            true => format!(
                "an answer was lost, and version {from} of {domain} is no longer in force. Unless somebody else has \
                 published meanwhile, the earlier rules are back"
            ),
            false => format!("version {from} of {domain} is not in force, so nothing was changed"),
        }
    }

    /// What to do after the command has given up.
    fn advice(&self) -> String {
        match self.wish {
            Wish::Module(_) if self.is_in_doubt => {
                "\nThe rules may be in force. It is safe to publish them again".into()
            }
            Wish::Back(Some(from)) if self.is_in_doubt => {
                format!("\nThe earlier rules may be back. It is safe to try again with --back --from {from}")
            }
            _ => String::new(),
        }
    }
}

/// The leader checks the module at each repeat, so the pauses grow.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Several elections fit into this.
const LEADER_WITHIN: Duration = Duration::from_secs(20);

const ANSWERED_WITHIN: Duration = Duration::from_secs(60);

/// Each of its steps may wait behind the slow rules that it is to replace, and a caller that leaves undoes them (Z29).
const BACK_WITHIN: Duration = Duration::from_secs(600);
