//! What the other replicas say of one whose disk was lost: before it is formatted, that it is gone; afterwards, how far
//! it is.

use std::thread;
use std::time::{Duration, Instant};

use assize_api::{ClusterStatus, Members, ReplicaSeen, Status};
use assize_node::agreed::Agreed;
use assize_tools::aside;
use assize_wire::manifest::ChosenList;
use serde_json::json;

use crate::cli::Where;
use crate::exit::{Ended, Exit};
use crate::print::Printer;
use crate::remote::Cluster;
use crate::remote::members::{FILE_READ_WITHIN, founds_again};

/// Those that the command line names.
pub(super) struct Others {
    /// Each for itself: what one says is not what another would.
    each: Vec<(String, Cluster)>,
    replica: u8,
    cluster: String,
}

impl Others {
    pub(super) fn at(
        http: &[String],
        identity: Option<&str>,
        replica: u8,
        agreed: &Agreed,
    ) -> Result<Others, Ended> {
        let one = |address: &String| {
            let at = Where {
                http: vec![address.clone()],
                timeout: ANSWERED_WITHIN,
                identity: identity.map(str::to_owned),
            };
            Ok((address.clone(), Cluster::at(&at)?))
        };
        let each = http.iter().map(one).collect::<Result<_, Ended>>()?;
        Ok(Others { each, replica, cluster: agreed.cluster.to_string() })
    }

    /// The newest list of each that has one.
    pub(super) fn lists(&self) -> impl Iterator<Item = ChosenList> {
        self.each.iter().filter_map(|(_, other)| {
            let told =
                other.read::<Members>("/v1/members").ok().filter(|told| told.cluster == self.cluster)?;
            ChosenList::from_hex(&told.manifest?)
        })
    }

    /// F13: a newcomer gets no disk while the files of all that answer could found a cluster without it.
    pub(super) fn check_files(&self) -> Result<(), Ended> {
        let until = Instant::now() + FILE_READ_WITHIN;
        loop {
            let statuses: Vec<Status> =
                self.each.iter().filter_map(|(_, other)| other.read("/v1/status").ok()).collect();
            let alarms: Option<Vec<&str>> = statuses.iter().map(founds_again).collect();
            let Some(alarm) = alarms.and_then(|alarms| alarms.first().copied()) else { return Ok(()) };
            if Instant::now() >= until {
                return Err(Ended::No(format!(
                    "nothing was formatted. Fix the members' files first: {alarm}"
                )));
            }
            // Nobody tells when a file was read again: whoever waits asks.
            thread::sleep(LOOKED_EVERY);
        }
    }

    /// Waits for a while until the others have noticed that the replica was stopped.
    pub(super) fn wait_until_it_is_gone(&self) -> Result<(), Ended> {
        let until = Instant::now() + NOTICED_WITHIN;
        let mut said = false;
        loop {
            match self.check_that_it_is_gone() {
                Err(NotGone::Connected(why)) if Instant::now() < until => {
                    if !std::mem::replace(&mut said, true) {
                        let seconds = NOTICED_WITHIN.as_secs();
                        aside::say(format_args!(
                            "assizectl: {why}. Waiting {seconds} s, in case it was just stopped"
                        ));
                    }
                    // Nobody tells when they have noticed: whoever waits asks.
                    thread::sleep(LOOKED_EVERY);
                }
                Err(NotGone::Connected(why)) => {
                    return Err(Ended::No(format!(
                        "{why}. Nothing was formatted. Is it the right number in the configuration? One whose disk is lost is \
                         stopped first"
                    )));
                }
                Err(NotGone::Ended(ended)) => return Err(*ended),
                Ok(()) => return Ok(()),
            }
        }
    }

    /// Whoever answers must be of the cluster, and not be connected to the replica: then its disk is not lost, or there
    /// is a new one already. Somebody must answer.
    fn check_that_it_is_gone(&self) -> Result<(), NotGone> {
        let mut said = Vec::new();
        let mut any = false;
        for (address, other) in &self.each {
            match other.read("/v1/status") {
                Ok(status) => {
                    self.check(address, &status)?;
                    any = true;
                }
                Err(Ended::Unanswered(one)) => said.extend(one),
                Err(error) => said.push((address.clone(), error.to_string())),
            }
        }
        match any {
            true => Ok(()),
            false => Err(NotGone::from(Ended::Unanswered(said))),
        }
    }

    fn check(&self, address: &str, status: &Status) -> Result<(), NotGone> {
        let Others { replica, cluster, .. } = self;
        let Status { replica: other, cluster: theirs, connected, .. } = status;
        if theirs != cluster {
            return Err(NotGone::from(Ended::No(format!(
                "replica {other} at {address} is of cluster {theirs}, and what is agreed here is of cluster {cluster}: nothing \
                 was formatted. After a restore, save agreed.json anew"
            ))));
        }
        if other == replica {
            return Err(NotGone::from(Ended::No(format!(
                "replica {replica} runs, and answers at {address}: nothing was formatted. One that is wrong but has its disk is \
                 rebuilt (assize rebuild); one whose disk is lost is stopped first"
            ))));
        }
        if connected.contains(replica) {
            let why = format!("replica {replica} runs: replica {other} at {address} is connected to it");
            return Err(NotGone::Connected(why));
        }
        Ok(())
    }

    /// Tells how far it is whenever that changes, until it stands where the others do.
    pub(super) fn watch(&self, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
        let (mut before, began): (Option<Stage>, _) = (None, Instant::now());
        loop {
            let seen = self.each.iter().find_map(|(_, other)| other.read("/v1/cluster").ok());
            let stage = match seen {
                Some(seen) if is_of_old_disk(self.replica, &seen, began.elapsed()) => Stage::NotReached,
                Some(seen) => Stage::of(self.replica, &seen).after(before.as_ref()),
                None => Stage::NobodyAnswers,
            };
            if before.as_ref() != Some(&stage) {
                let value = json!({"replica": self.replica, "stage": stage.name(), "slots": stage.slots()});
                printer.answer(&value, || stage.text(self.replica))?;
                printer.finish()?;
            }
            if stage == Stage::Back {
                return Ok(Exit::Success);
            }
            before = Some(stage);
            // Nobody tells when it is back: whoever watches asks.
            thread::sleep(LOOKED_EVERY);
        }
    }
}

/// Whether what the others say of a replica is of a process that began before its disk was formatted, so long ago. They
/// keep a status for a moment.
fn is_of_old_disk(replica: u8, seen: &ClusterStatus, formatted_ago: Duration) -> bool {
    seen.replica(replica)
        .and_then(ReplicaSeen::current)
        .is_some_and(|own| own.uptime_s > formatted_ago.as_secs_f64() + 0.5)
}

/// Why a replica's disk is not formatted.
#[derive(Debug)]
enum NotGone {
    /// Another one is connected to it, in words. One that was stopped is listed for a while.
    Connected(String),
    /// Whatever else: it does not pass.
    Ended(Box<Ended>),
}

impl From<Ended> for NotGone {
    fn from(ended: Ended) -> NotGone {
        NotGone::Ended(Box::new(ended))
    }
}

/// How far a replica is that comes back.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Stage {
    /// None of the others answers just now.
    NobodyAnswers,
    /// It was not started yet, or is not reached by the one that was asked.
    NotReached,
    /// It was reached before, and is not just now.
    Away,
    /// It reads what is on its disk.
    Starts,
    /// It has no vote yet, and nothing of the log: it fetches another replica's checkpoint.
    TakesOver,
    /// It has no vote yet, and knows so much of the log as chosen.
    Rejoins { chosen: u64, of: u64 },
    /// It has its vote, and executes what it missed.
    CatchesUp { published: u64, of: u64 },
    /// It refuses to go on, with the reason.
    Quarantined(String),
    /// It stands where the others do.
    Back,
}

impl Stage {
    fn of(replica: u8, seen: &ClusterStatus) -> Stage {
        let Some(own) = seen.replica(replica).and_then(ReplicaSeen::current) else {
            return Stage::NotReached;
        };
        let of = seen
            .replicas
            .iter()
            .filter_map(|of| Some(of.status.as_ref()?.slots.chosen))
            .max()
            .unwrap_or_default();
        let witness = seen.replica(seen.seen_by).and_then(ReplicaSeen::current);
        let is_connected =
            seen.seen_by == replica || witness.is_some_and(|it| it.connected.contains(&replica));
        match own.state.as_str() {
            "quarantined" => Stage::Quarantined(own.quarantine.as_deref().unwrap_or("-").to_owned()),
            "rejoining" if own.slots.chosen == 0 => Stage::TakesOver,
            "rejoining" => Stage::Rejoins { chosen: own.slots.chosen, of },
            "recovering" => Stage::Starts,
            // Until they are connected, the witness asks at the address of the process that has ended.
            _ if !is_connected => Stage::NotReached,
            "leading" | "following" if own.ready => Stage::Back,
            _ => Stage::CatchesUp { published: own.slots.published, of },
        }
    }

    /// What it is after another one: whoever was seen once was started.
    fn after(self, before: Option<&Stage>) -> Stage {
        match (self, before) {
            (Stage::NotReached, Some(before))
                if !matches!(before, Stage::NotReached | Stage::NobodyAnswers) =>
            {
                Stage::Away
            }
            (stage, _) => stage,
        }
    }

    /// For programs.
    fn name(&self) -> &'static str {
        match self {
            Stage::NobodyAnswers => "nobody_answers",
            Stage::NotReached => "not_reached",
            Stage::Away => "away",
            Stage::Starts => "starting",
            Stage::TakesOver => "taking_over",
            Stage::Rejoins { .. } => "rejoining",
            Stage::CatchesUp { .. } => "catching_up",
            Stage::Quarantined(_) => "quarantined",
            Stage::Back => "back",
        }
    }

    /// How far, and of how much.
    fn slots(&self) -> Option<[u64; 2]> {
        match self {
            Stage::Rejoins { chosen: at, of } | Stage::CatchesUp { published: at, of } => Some([*at, *of]),
            _ => None,
        }
    }

    fn text(&self, replica: u8) -> String {
        match self {
            Stage::NobodyAnswers => "none of the others answers: waiting".to_owned(),
            Stage::NotReached => format!("replica {replica} is not reached by the others yet: start it"),
            Stage::Away => format!(
                "replica {replica} is not reached just now: it starts again by itself with the checkpoint that it fetched"
            ),
            Stage::Starts => format!("replica {replica} reads what is on its disk"),
            Stage::TakesOver => {
                format!("replica {replica} rejoins, without a vote: it fetches another replica's checkpoint")
            }
            Stage::Rejoins { chosen, of } => {
                format!("replica {replica} rejoins, without a vote: slot {chosen} of {of} is here")
            }
            Stage::CatchesUp { published, of } => {
                format!(
                    "replica {replica} has its vote, and executes what it missed: slot {published} of {of}"
                )
            }
            Stage::Quarantined(reason) => format!("replica {replica} is QUARANTINED: {reason}"),
            Stage::Back => {
                format!("replica {replica} is back: it has its vote and stands where the others do")
            }
        }
    }
}

/// A replica answers at once, or is not well.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);

/// A connection whose other side is gone without a word is given up before that.
const NOTICED_WITHIN: Duration = Duration::from_secs(10);

/// Replicas ask each other at most every 400 ms.
const LOOKED_EVERY: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn seen(own: Value) -> ClusterStatus {
        let seen = json!({"seen_by": 0, "replicas": [
            {"replica": 0, "reached": true, "status": {"state": "leading", "ready": true, "connected": [1], "slots": {"chosen": 90}}},
            own,
        ]});
        serde_json::from_value(seen).expect("a cluster")
    }

    /// ReplicaBack, and what comes before it.
    #[test]
    fn how_far_it_is_follows_from_what_it_says_of_itself() {
        let of = |state: &str, ready: bool| {
            let status = json!({"state": state, "ready": ready, "quarantine": "slot 7", "slots": {"chosen": 80, "published": 70}});
            Stage::of(1, &seen(json!({"replica": 1, "reached": true, "status": status})))
        };
        assert_eq!(of("rejoining", true), Stage::Rejoins { chosen: 80, of: 90 });
        assert_eq!(of("recovering", false), Stage::Starts);
        assert_eq!(of("following", false), Stage::CatchesUp { published: 70, of: 90 });
        assert_eq!(of("following", true), Stage::Back);
        assert_eq!(of("leading", true), Stage::Back);
        assert_eq!(of("quarantined", false), Stage::Quarantined("slot 7".to_owned()));
        let gone = json!({"replica": 1, "reached": false, "status": {"state": "following", "ready": true}});
        assert_eq!(Stage::of(1, &seen(gone)), Stage::NotReached, "what it said last is of the lost disk");
        let empty =
            json!({"replica": 1, "reached": true, "status": {"state": "rejoining", "slots": {"chosen": 0}}});
        assert_eq!(Stage::of(1, &seen(empty)), Stage::TakesOver);
        assert_eq!(Stage::NotReached.after(Some(&Stage::NobodyAnswers)), Stage::NotReached);
        assert_eq!(
            Stage::NotReached.after(Some(&Stage::TakesOver)),
            Stage::Away,
            "nobody starts a second one"
        );
        assert_eq!(Stage::NotReached.after(Some(&Stage::Away)), Stage::Away);
    }

    #[test]
    fn a_replica_is_not_back_until_the_witness_is_connected_to_it() {
        let ready = json!({"replica": 2, "reached": true, "status": {"state": "following", "ready": true}});
        assert_eq!(Stage::of(2, &seen(ready)), Stage::NotReached);
    }

    #[test]
    fn what_the_process_on_the_old_disk_said_does_not_count() {
        let of = |uptime_s: f64| {
            seen(
                json!({"replica": 1, "reached": true, "status": {"state": "quarantined", "uptime_s": uptime_s}}),
            )
        };
        assert!(is_of_old_disk(1, &of(30.0), Duration::from_secs(1)));
        assert!(!is_of_old_disk(1, &of(30.0), Duration::from_secs(31)));
    }

    /// RejoinRefused: whoever is not gone, or is of another cluster.
    #[test]
    fn who_is_connected_is_not_gone() {
        let others = Others { each: Vec::new(), replica: 1, cluster: "c1".to_owned() };
        let check = |status: Value| {
            others.check("a:1", &serde_json::from_value(status).expect("a status")).map_err(|not_gone| {
                match not_gone {
                    NotGone::Connected(why) => (true, why),
                    NotGone::Ended(ended) => (ended.exit() != Exit::No, ended.to_string()),
                }
            })
        };
        let of = |replica: u8, connected: &[u8]| json!({"cluster": "c1", "replica": replica, "connected": connected});
        assert!(check(of(0, &[2])).is_ok());
        for (status, passes, words) in [
            (of(0, &[1, 2]), true, "replica 0 at a:1 is connected to it"),
            (of(1, &[]), false, "replica 1 runs, and answers at a:1"),
            (json!({"cluster": "c2", "replica": 0, "connected": []}), false, "is of cluster c2"),
        ] {
            let Err((may_pass, said)) = check(status) else { panic!("it passes: {words}") };
            assert!(may_pass == passes && said.contains(words), "{said}");
        }
        let nobody = others.check_that_it_is_gone();
        let Err(NotGone::Ended(nobody)) = nobody else { panic!("nobody says so") };
        assert!(matches!(*nobody, Ended::Unanswered(_)));
    }
}
