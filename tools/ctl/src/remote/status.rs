//! `assizectl status`: all replicas in a table, as the one that was asked sees them, and what an operator was told.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use assize_api::{
    ClusterStatus, DomainStatus, KafkaTask, Received, ReplicaSeen, Role, ShardStatus, Status, SweepStatus,
};
use assize_setup::config::FormatArgs;
use assize_tools::aside;

use super::upgrade::{Versions, versions_of};
use super::{Cluster, OTHERS_WITHIN, alarms, archive, or_dash};
use crate::cli::StatusCommand;
use crate::exit::{Ended, Exit};
use crate::print::{Printer, Table};

/// The exit code says whether all replicas are reached and well (U21).
pub(crate) fn status(command: &StatusCommand, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let cluster = Cluster::unasked(&command.at)?;
    let mut before: Option<(Instant, u64)> = None;
    loop {
        // An exit code of 0 says that no address answers for another cluster, so each gets its full time.
        let patience: Duration = if command.watch.is_some() { OTHERS_WITHIN } else { command.at.timeout };
        let seen = cluster.find_the_one(patience).and_then(|()| cluster.read("/v1/cluster"));
        let seen: Received<ClusterStatus> = match seen {
            Ok(seen) => seen,
            // Whoever watches wants to see it come back.
            Err(error @ (Ended::Unanswered(_) | Ended::No(_))) => {
                let Some(pause) = command.watch else { return Err(error) };
                aside::say(error);
                before = None;
                thread::sleep(pause);
                continue;
            }
            Err(error) => return Err(error),
        };
        let (now, events) = (Instant::now(), events_of(&seen));
        let rate = before.map(|(then, before)| rate(now - then, events.saturating_sub(before)));
        before = Some((now, events));
        printer.answer(&seen, || text(&seen, rate, cluster.answered()))?;
        printer.finish()?;
        let Some(pause) = command.watch else {
            return Ok(if is_well(&seen) { Exit::Success } else { Exit::No });
        };
        // As often as was asked for.
        thread::sleep(pause);
    }
}

fn is_well(seen: &ClusterStatus) -> bool {
    let is_well = |status: &Status| {
        status.ready
            && status.unreached.is_empty()
            && troubles(status).is_empty()
            && status.alarms.iter().all(|alarm| !alarm.standing || alarm.advisory)
            && status.kafka.iter().all(|kafka| !kafka.silent && kafka.tasks.iter().all(|task| !task.stopped))
    };
    seen.replicas.iter().all(|replica| replica.current().is_some_and(is_well))
        && archive::damage(seen).is_none()
}

/// What the replica names, and shards that refuse new keys or entities, or are about to refuse keys.
fn troubles(status: &Status) -> Vec<String> {
    let mut lacks = status.troubles.clone();
    for &ShardStatus {
        shard,
        live_keys: keys,
        keys_capacity: keys_max,
        entities,
        entities_capacity: entities_max,
        ..
    } in &status.shards
    {
        // A replica that has only just started has not said its capacities yet.
        if keys_max > 0 && keys >= keys_max {
            lacks.push(format!("shard {shard} is FULL: {keys_max} keys are live, and events with new keys are refused until some run out"));
        } else if keys_max > 0 && keys * 10 >= keys_max * 9 {
            lacks.push(format!("shard {shard} is NEARLY FULL: {keys} of {keys_max} keys are live"));
        }
        if (1..FormatArgs::UNLIMITED).contains(&entities_max) && entities >= entities_max {
            lacks.push(format!(
                "shard {shard} is FULL: it has {entities} entities, and rejects events that create one"
            ));
        }
    }
    lacks
}

/// Events that the replica which is furthest has evaluated.
fn events_of(seen: &ClusterStatus) -> u64 {
    statuses(seen)
        .map(|status| status.shards.iter().map(|shard| shard.events).sum())
        .max()
        .unwrap_or_default()
}

/// Also the last ones of those that are not reached now.
fn statuses(seen: &ClusterStatus) -> impl Iterator<Item = &Status> {
    seen.replicas.iter().filter_map(|replica| replica.status.as_ref())
}

fn rate(over: Duration, events: u64) -> f64 {
    events as f64 / over.as_secs_f64().max(1e-3)
}

/// `at` is where it was asked: whoever answers knows of itself only where it listens, which may be any address.
fn text(seen: &ClusterStatus, rate: Option<f64>, at: &str) -> String {
    let mut table = Table::new(&[
        "replica",
        "state",
        "chosen",
        "published",
        "checkpoint",
        "keys",
        "entities",
        "connections",
        "divergences",
        "engine",
        "http",
    ]);
    let versions = Versions::of(seen);
    let mut notes = Vec::from_iter(versions.note());
    for replica in &seen.replicas {
        let of = |number: fn(&Status) -> u64| or_dash(replica.current().map(number));
        let sum = |number: fn(&ShardStatus) -> u64| {
            or_dash(replica.current().map(|status| status.shards.iter().map(number).sum::<u64>()))
        };
        table.row(vec![
            replica.replica.to_string(),
            replica.current().map_or_else(|| "not reached".to_owned(), state),
            of(|status| status.slots.chosen),
            of(|status| status.slots.published),
            of(|status| status.slots.checkpoint),
            format!("{}/{}", sum(|shard| shard.live_keys), sum(|shard| shard.keys_capacity)),
            match replica.current().and_then(|status| status.shards.first()) {
                Some(shard) if shard.entities_capacity == FormatArgs::UNLIMITED => {
                    format!("{}/unlimited", sum(|shard| shard.entities))
                }
                _ => format!("{}/{}", sum(|shard| shard.entities), sum(|shard| shard.entities_capacity)),
            },
            of(|status| status.cores.iter().map(|core| core.connections).sum()),
            of(|status| status.divergences),
            or_dash(replica.current().and_then(|status| status.engine).map(versions_of)),
            if replica.replica == seen.seen_by { at.to_owned() } else { or_dash(replica.http.as_ref()) },
        ]);
        notes.extend(notes_of(replica));
    }
    notes.extend(domains(seen));
    notes.extend(sweeps(seen));
    notes.extend(archive::notes(seen));
    notes.extend(statuses(seen).find_map(shares));
    let cluster: Option<String> = statuses(seen).next().map(|status| heading(status, seen));
    let version =
        versions.in_force().map_or(String::new(), |version| format!(", version {version} in force"));
    let rate = rate.map_or(String::new(), |rate| format!(", {rate:.0} events/s"));
    let heading = cluster.unwrap_or_else(|| "no replica has said anything yet".to_owned());
    let mut text = format!("{heading}{version}{rate}\n{}", table.text());
    notes.iter().for_each(|note| text.push_str(&format!("\n{note}")));
    text
}

/// A line for each domain in force. Replicas that differ in its version or its runtime get lines of their own.
fn domains(seen: &ClusterStatus) -> Vec<String> {
    let mut lines: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut warnings = BTreeSet::new();
    for replica in &seen.replicas {
        let all = replica.current().into_iter().flat_map(|status| &status.domains);
        for DomainStatus { name, version, module, .. } in all.filter(|domain| domain.version > 0) {
            let line = match module {
                Some(module) => {
                    format!("module {name}: version {version}, hash {:.16}, {}", module.hash, module.runtime)
                }
                None => format!("domain {name}: version {version}"),
            };
            let warning = module.as_ref().and_then(|module| module.warning.as_ref());
            warnings.extend(warning.map(|warning| format!("warning: module {name}: {warning}")));
            lines.entry(line).or_default().push(replica.replica.to_string());
        }
    }
    let lines = lines.iter().map(|(line, replicas)| format!("{line} on replica {}", replicas.join(", ")));
    lines.chain(warnings).collect()
}

/// Every replica follows a sweep, so the one that is furthest speaks for all.
fn sweeps(seen: &ClusterStatus) -> Vec<String> {
    let current = seen.replicas.iter().filter_map(ReplicaSeen::current);
    let furthest = current.max_by_key(|status| (status.slots.published, status.leads));
    let note = |SweepStatus { domain, version, percent, events, .. }: &SweepStatus| {
        format!("the backfill of {domain} {version} is under way: {percent} % done, with {events} events")
    };
    furthest.iter().flat_map(|status| &status.sweeps).map(note).collect()
}

/// One partition may fill its shard, or its core, while others are empty.
fn shares(status: &Status) -> Option<String> {
    let of = |number: fn(&ShardStatus) -> u64| {
        let sum: u64 = status.shards.iter().map(number).sum();
        let each =
            status.shards.iter().map(|shard| Some((100 * number(shard)).checked_div(sum)?.to_string()));
        Some(each.collect::<Option<Vec<String>>>()?.join(", "))
    };
    let (entities, events) = (of(|shard| shard.entities)?, of(|shard| shard.events_hosted)?);
    (status.shards.len() > 1).then(|| {
        format!("the shards hold {entities} % of the entities, and ran {events} % of the shipped events")
    })
}

fn state(status: &Status) -> String {
    let role: &str = if status.role == Role::Learner { "learner, " } else { "" };
    format!("{role}{}{}", status.state, if status.ready { "" } else { ", not ready" })
}

/// Replicas that are cut off know of no leader, or of an old one. The highest ballot tells who is right.
fn heading(status: &Status, seen: &ClusterStatus) -> String {
    let led = seen.replicas.iter().filter_map(ReplicaSeen::current).filter(|status| status.leader.is_some());
    let leader = led
        .max_by_key(|status| status.ballot_round)
        .and_then(|status| status.leader)
        .map_or("nobody leads".to_owned(), |leader| format!("replica {leader} leads"));
    format!("cluster {}, copies {}, {leader}", status.cluster, status.copies)
}

/// What an operator has to know of a replica beside the numbers.
fn notes_of(replica: &ReplicaSeen) -> Vec<String> {
    let (number, mut notes) = (replica.replica, Vec::new());
    if let Some(problem) = &replica.problem {
        notes.push(format!("replica {number} is not reached: {problem}"));
    }
    let Some(last) = &replica.status else { return notes };
    if let Some(reason) = &last.quarantine {
        notes.push(format!("replica {number} is QUARANTINED: {reason}"));
    }
    let lacks =
        replica.current().into_iter().flat_map(|status| [troubles(status), status.warnings.clone()].concat());
    notes.extend(lacks.map(|lack| format!("replica {number}: {lack}")));
    if let Some(backup) = replica
        .current()
        .and_then(|status| status.backup.as_ref())
        .filter(|it| it.writes && !it.silent && it.last_error.is_none())
    {
        let none: &str =
            if backup.damage.is_some() { "no whole base" } else { "no base that it has read back yet" };
        let base: String =
            backup.base_slot.map_or(none.to_owned(), |slot| format!("a base through slot {slot}"));
        notes.push(format!(
            "replica {number}: writes the archive, which is {} s behind and has {base}",
            backup.behind_ms / 1000
        ));
    }
    if let Some(kafka) = replica.current().and_then(|status| status.kafka.as_ref()) {
        if kafka.silent {
            notes.push(format!("replica {number}: assize-kafka does not report"));
        }
        for KafkaTask { name, rate, lag, bad, stopped, last_error, .. } in &kafka.tasks {
            let state = if *stopped { "STOPPED" } else { "last error" };
            let error = last_error.as_ref().map(|error| format!("; {state}: {error}")).unwrap_or_default();
            notes.push(format!("replica {number}: kafka {name}: {rate}/s, lag {lag}, {bad} bad{error}"));
        }
    }
    for (newer, alarm) in last.alarms.iter().rev().enumerate() {
        if newer < ALARMS_SHOWN || alarm.standing {
            notes.push(format!("replica {number} raised an alarm: {}", alarms::shown(alarm)));
        }
    }
    notes
}

/// The last ones of each replica, besides those that stand; `--json` has all.
const ALARMS_SHOWN: usize = 3;

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::{Value, json};

    use super::*;

    fn read(seen: &Value) -> ClusterStatus {
        ClusterStatus::deserialize(seen).expect("a cluster")
    }

    fn seen() -> Value {
        let status = json!({
            "engine": {"in_force": 6, "lowest": 6, "highest": 6},
            "cluster": "c1", "copies": 2, "leader": 0, "state": "leading", "ready": true, "divergences": 0,
            "slots": {"chosen": 9, "published": 8, "checkpoint": 4}, "quarantine": null, "alarms": [],
            "shards": [
                {"shard": 0, "events": 5, "live_keys": 3, "keys_capacity": 8, "entities": 2, "entities_capacity": 32},
                {"shard": 1, "events": 6, "live_keys": 1, "keys_capacity": 8, "entities": 1, "entities_capacity": 32},
            ],
            "cores": [{"connections": 7}],
        });
        json!({"seen_by": 0, "replicas": [
            {"replica": 0, "http": "a:1", "reached": true, "problem": null, "status": status},
            {"replica": 1, "http": "b:1", "reached": false, "problem": "refused", "status": status},
        ]})
    }

    #[test]
    fn a_table_has_a_row_for_each_replica_and_no_numbers_of_one_that_is_not_reached() {
        let text = text(&read(&seen()), Some(12.4), "a:9");
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "cluster c1, copies 2, replica 0 leads, version 6 in force, 12 events/s");
        let cells = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>().join(" ");
        assert_eq!(cells(lines[2]), "0 leading 9 8 4 4/16 3/64 7 0 6 a:9");
        assert_eq!(cells(lines[3]), "1 not reached - - - -/- -/- - - - b:1");
        assert_eq!(lines[4], "replica 1 is not reached: refused");
    }

    #[test]
    fn each_home_has_its_share_of_entities_and_events() {
        let mut seen = seen();
        seen["replicas"][0]["status"]["shards"][1]["events_hosted"] = json!(8);
        let text = text(&read(&seen), None, "a:9");
        assert!(
            text.ends_with("hold 66, 33 % of the entities, and ran 0, 100 % of the shipped events"),
            "{text}"
        );
    }

    #[test]
    fn it_is_well_only_if_all_are_reached_and_ready() {
        let mut seen = seen();
        assert!(!is_well(&read(&seen)));
        seen["replicas"][1]["reached"] = json!(true);
        assert!(is_well(&read(&seen)));
        seen["replicas"][1]["status"]["ready"] = json!(false);
        assert!(!is_well(&read(&seen)));
        assert_eq!(events_of(&read(&seen)), 11);
    }

    #[test]
    fn a_shard_that_takes_no_new_key_cannot_be_overlooked() {
        let mut seen = seen();
        seen["replicas"][1]["reached"] = json!(true);
        assert!(is_well(&read(&seen)));
        seen["replicas"][0]["status"]["shards"][1]["live_keys"] = json!(8);
        assert!(!is_well(&read(&seen)));
        assert!(text(&read(&seen), None, "a:9").contains("replica 0: shard 1 is FULL: 8 keys are live"));
    }

    #[test]
    fn a_missing_lane_and_a_table_that_is_nearly_full_are_not_well() {
        for (path, value) in [
            ("/unreached", json!([2])),
            ("/shards/0/keys_capacity", json!(3)),
            ("/shards/0/entities", json!(32)),
        ] {
            let mut seen = seen();
            seen["replicas"][1]["reached"] = json!(true);
            seen["replicas"][0]["status"]["unreached"] = json!([]);
            *seen["replicas"][0]["status"].pointer_mut(path).expect("a member") = value;
            assert!(!is_well(&read(&seen)), "{path}");
        }
        let nearly = json!({"shards": [{"shard": 0, "live_keys": 95, "keys_capacity": 100, "entities": 0, "entities_capacity": 9}]});
        assert_eq!(
            troubles(&Status::deserialize(nearly).expect("a status")),
            ["shard 0 is NEARLY FULL: 95 of 100 keys are live"]
        );
    }

    #[test]
    fn u21_a_standing_alarm_and_a_connector_that_has_stopped_are_not_well() {
        let task = |stopped: bool| json!({"tasks": [{"name": "writer", "bad": 0, "lag": 0, "rate": 0, "records": 0, "stopped": stopped}]});
        for (member, value, expected) in [
            ("alarms", json!([{"text": "the access list is refused", "standing": true}]), false),
            ("alarms", json!([{"text": "the access list is refused", "ended_at_ms": 1}]), true),
            ("alarms", json!([{"text": "the disk fills up", "standing": true, "advisory": true}]), true),
            ("kafka", json!({"silent": true}), false),
            ("kafka", task(true), false),
            ("kafka", task(false), true),
        ] {
            let mut seen = seen();
            seen["replicas"][1]["reached"] = json!(true);
            seen["replicas"][1]["status"][member] = value.clone();
            assert_eq!(is_well(&read(&seen)), expected, "{value}");
        }
    }

    #[test]
    fn the_leader_is_named_though_the_first_replica_is_cut_off() {
        let mut seen = seen();
        seen["replicas"][0]["status"]["leader"] = Value::Null;
        seen["replicas"][1]["reached"] = json!(true);
        seen["replicas"][1]["status"]["leader"] = json!(1);
        assert!(text(&read(&seen), None, "a:9").starts_with("cluster c1, copies 2, replica 1 leads"));
    }

    #[test]
    fn a_quarantine_cannot_be_overlooked() {
        let mut seen = seen();
        seen["replicas"][0]["status"]["quarantine"] = json!("slot 7 differs");
        assert!(text(&read(&seen), None, "a:9").contains("replica 0 is QUARANTINED: slot 7 differs"));
    }
}
