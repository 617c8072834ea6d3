//! `GET /v1/status`: what the replica is at.

use assize_api::{
    BackupStatus, Checkpoints, CoreStatus, DomainStatus, EngineStatus, LogStatus, Role, ShardStatus, Slots,
    StageStatus, Status, SweepStatus,
};
use assize_domain::notation::moment;
use assize_metrics::{
    ControlNumbers, DomainReadings, LOGS, LogNumbers, Readings, STAGES, ShardNumbers, StageReadings,
    SweepReadings,
};
use assize_node::access::{Caller, Right};
use assize_wire::{DomainId, ReplicaId};

use crate::bulletin::{Alarm, News, Passing};
use crate::{About, Faces};

/// From what the cores wrote, and what is on the bulletin. It lacks what this caller may not see.
pub(crate) fn status_for(faces: &Faces, caller: &Caller) -> Status {
    let mut status: Status = status(&faces.about, &faces.board.read(), faces.bulletin.read());
    status.alarms.iter_mut().for_each(|alarm| withhold(&mut alarm.text, caller));
    let domains = faces.domains();
    for shown in &mut status.domains {
        // The shards write their numbers a moment after a switch, and the hash must be that of the version.
        if let Some(domain) = domains.newest_of(DomainId(shown.id))
            && let Some(module) = crate::domains::module_status(domain)
        {
            domain.name().clone_into(&mut shown.name);
            shown.version = domain.version().into();
            shown.module = Some(module);
        }
    }
    status
}

/// Who leads; none if nobody is heard.
pub(crate) fn leader_of(control: &ControlNumbers) -> Option<u8> {
    control.leader.checked_sub(1)?.try_into().ok()
}

fn status(about: &About, readings: &Readings, news: News) -> Status {
    let About { cluster, replica, replicas, copies, version, engine, keys_live, began, .. } =
        about.under(news.list.as_ref());
    let control = &readings.control;
    let listed =
        news.list.as_ref().and_then(|list| list.member(ReplicaId(replica))).map(|member| &member.address);
    let port: u16 = about.federation_port;
    let elsewhere = listed.filter(|address| ![0, address.port].contains(&port)).map(|address| {
format!("the list has it at {address}, but it listens on port {port}: unless that is forwarded, run `assizectl members move`")
});
    let change = news.list.as_ref().map_or_else(Vec::new, |list| crate::members::unfulfilled(list));
    // The first slot of a new cluster switches to this version, so nobody can go back any more.
    let is_new = control.chosen == 0 && control.rejoins == 0;
    let connected = [control.connected, control.connected_64, control.connected_128, control.connected_192];
    // A start that has met damage has read no checkpoint, so only its lock knows the version.
    let goes_by_lock = is_new || readings.is_quarantined();
    let in_force = if goes_by_lock { control.engine.max(about.lock.into()) } else { control.engine };
    let [log, outcomes] = ["stripes", "outcomes"].map(place_of);
    let cores = readings.cores.iter().zip(&readings.logs).enumerate();
    let cores = cores.map(|(core, (numbers, logs))| CoreStatus {
        core,
        ready: numbers.ready == 1,
        connections: numbers.connections,
        unanswered_events: numbers.unanswered_events,
        log: log_status(&logs[log]),
        outcomes: log_status(&logs[outcomes]),
    });
    let cut_off = news.standing_alarm(crate::Passing::CutOff).map(str::to_owned);
    Status {
        cluster,
        replica,
        replicas,
        role: if control.learner == 1 { Role::Learner } else { Role::Voter },
        list: control.list,
        copies,
        version: version.to_owned(),
        engine: Some(EngineStatus { in_force, lowest: engine[0], highest: engine[1] }),
        keys_live_ms: keys_live.as_millis() as u64,
        uptime_s: began.elapsed().as_secs_f64(),
        state: readings.state().name().to_owned(),
        ready: readings.is_ready(),
        not_ready: news.why_not_ready(readings),
        unreached: news.unreached.into_iter().collect(),
        quarantined: readings.is_quarantined(),
        leads: control.leads == 1,
        leader: leader_of(control),
        connected: (0..=u8::MAX).filter(|id| connected[usize::from(id / 64)] >> (id % 64) & 1 == 1).collect(),
        ballot_round: control.ballot_round,
        quarantine: news.quarantine,
        alarms: news.alarms.into_iter().map(alarm_shown).collect(),
        kafka: news.kafka.map(|kafka| kafka.status()),
        backup: news.backup.map(|told| BackupStatus { published_slot: readings.last_change(), ..told }),
        slots: Slots {
            formed: control.formed,
            accepted: control.accepted,
            chosen: control.chosen,
            published: control.published,
            checkpoint: control.checkpoint,
        },
        stream_time_ns: readings.stream_time_ns(),
        stream_time: moment::to_text(readings.stream_time_ns()),
        divergences: readings.divergences(),
        troubles: troubles(readings).into_iter().chain(cut_off).collect(),
        sweeps: readings.sweeps.iter().map(sweep_status).collect(),
        warnings: elsewhere.into_iter().collect(),
        changing: change,
        change_waits: news.waits,
        checkpoints: Checkpoints {
            taken: control.checkpoints_taken,
            failed: control.checkpoints_failed,
            running: control.checkpoint_runs == 1,
        },
        cores: cores.collect(),
        shards: readings.shards.iter().enumerate().map(shard_status).collect(),
        domains: readings.domains.iter().map(domain_status).collect(),
        stages: STAGES.iter().zip(&readings.stages).map(stage_status).collect(),
    }
}

/// An alarm about a first difference ends with the event's key and its results, which need the right `follow`. A
/// replica gets them, and withholds them from its own callers. This goes by the text: a peer's status has no more.
pub(crate) fn withhold(alarm: &mut String, caller: &Caller) {
    let may_see = caller.check(Right::Follow).or(caller.check(Right::Replicate)).is_ok();
    if let Some(at) = alarm.find(": key ").filter(|_| !may_see && alarm.contains(" differs from replica ")) {
        alarm.replace_range(at.., ". The right `follow` shows the event");
    }
}

fn place_of(log: &str) -> usize {
    match LOGS.iter().position(|name| *name == log) {
        Some(at) => at,
        None => panic!("{log} is none of a core's logs {LOGS:?}"),
    }
}

fn alarm_shown(Alarm { at_ms, text, ended_at_ms, standing, about }: Alarm) -> assize_api::Alarm {
    assize_api::Alarm {
        at_ms,
        text,
        ended_at_ms,
        standing,
        advisory: about.is_some_and(Passing::is_advisory),
    }
}

fn log_status(numbers: &LogNumbers) -> LogStatus {
    let LogNumbers { bytes_written, writes, flushes, bytes_used, bytes_max, .. } = *numbers;
    LogStatus { bytes_written, writes, flushes, bytes_used, bytes_max }
}

fn shard_status((shard, numbers): (usize, &ShardNumbers)) -> ShardStatus {
    ShardStatus {
        shard,
        executed_slot: numbers.executed,
        live_keys: numbers.live_keys,
        keys_capacity: numbers.keys_capacity,
        entities: numbers.entities,
        entities_capacity: numbers.entities_capacity,
        events_hosted: numbers.events_hosted,
        events: numbers.events(),
        applied: numbers.applied,
        rejected: numbers.rejected,
        duplicates: numbers.duplicates,
        stripes: numbers.stripes,
        entities_borrowed: numbers.entities_borrowed,
        entities_lent: numbers.entities_lent,
        copies_matched: numbers.copies_matched,
        outcomes_held: numbers.outcomes_held,
        timers: numbers.timers,
        calls_open: numbers.calls_open,
        calls_parked: numbers.calls_parked,
        failed_events: numbers.failed_events,
        timers_overdue_s: numbers.timers_overdue_s,
    }
}

fn domain_status(readings: &DomainReadings) -> DomainStatus {
    let DomainReadings { domain, numbers } = readings;
    DomainStatus {
        id: domain.id,
        name: domain.name.clone(),
        version: numbers.version,
        applied: numbers.applied,
        rejected: numbers.rejected,
        faults: numbers.faults,
        mean_fuel: numbers.fuel.checked_div(numbers.runs),
        most_fuel: (numbers.runs > 0).then_some(numbers.most_fuel),
        module: None,
    }
}

fn sweep_status(readings: &SweepReadings) -> SweepStatus {
    let SweepReadings { domain, version, percent, events, stuck } = readings.clone();
    SweepStatus { domain, version, percent, events, stuck }
}

fn stage_status((stage, readings): (&&'static str, &StageReadings)) -> StageStatus {
    let us = |ns: u64| ns as f64 / 1000.0;
    let events = readings.events();
    StageStatus {
        stage: (*stage).to_owned(),
        events,
        mean_us: readings.sum_ns / 1000.0 / events.max(1) as f64,
        p50_us: us(readings.quantile_ns(0.5)),
        p99_us: us(readings.quantile_ns(0.99)),
        p999_us: us(readings.quantile_ns(0.999)),
        max_us: us(readings.max_ns),
        counts: readings.occupied().collect(),
    }
}

fn troubles(readings: &Readings) -> Vec<String> {
    let sum = |of: fn(&assize_metrics::CoreNumbers) -> u64| readings.cores.iter().map(of).sum::<u64>();
    let (damaged, copied, all) =
        (sum(|core| core.damaged_records), sum(|core| core.copied_bytes), sum(|core| core.copy_bytes));
    let overdue_s = readings.shards.iter().map(|shard| shard.timers_overdue_s).max().unwrap_or(0);
    let parked: u64 = readings.shards.iter().map(|shard| shard.calls_parked).sum();
    let left = all.saturating_sub(copied);
    let troubles = [
        (damaged > 0).then(|| format!("damaged records without a copy: {damaged}")),
        (overdue_s > 30).then(|| format!("a timer is {overdue_s} s overdue")),
        (parked > 0).then(|| format!("parked calls: {parked}. See `assizectl calls list --parked`")),
        (all > 0).then(|| {
            format!(
                "it copies a peer's checkpoint: {} MiB are done, and {} MiB are left",
                copied >> 20,
                left >> 20
            )
        }),
    ];
    let stuck =
        readings.sweeps.iter().filter_map(|SweepReadings { domain, version, percent, stuck, .. }| {
            Some(format!("the backfill of {domain} {version} is stuck at {percent} %: {}", stuck.as_ref()?))
        });
    troubles.into_iter().flatten().chain(stuck).collect()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use assize_metrics::{Board, CoreNumbers, DomainName, DomainNumbers};
    use serde_json::{Value, json};

    use super::*;

    fn status_of(board: &Board) -> Value {
        let about = About {
            federation_port: 7500,
            routing: assize_wire::routing::Routing { seed: 1, shards: 1 },
            cluster: "c1".to_owned(),
            replica: 1,
            replicas: 3,
            copies: 2,
            version: "0.1.0",
            engine: [6, 7],
            lock: 6,
            keys_live: Duration::from_secs(60),
            began: Instant::now(),
        };
        serde_json::to_value(status(&about, &board.read(), News::default())).expect("a status is JSON")
    }

    #[test]
    fn what_a_dashboard_reads_has_these_names() {
        let domain = DomainName { id: 7, name: "devices".to_owned() };
        let board = Board::new(1, 1).with_domains(vec![domain]);
        board.write_domain(
            0,
            0,
            &DomainNumbers {
                version: 2,
                applied: 3,
                rejected: 2,
                faults: 1,
                runs: 6,
                fuel: 600,
                most_fuel: 400,
            },
        );
        board.write_control(&ControlNumbers {
            leader: 3,
            connected: 0b101,
            ballot_round: 4,
            chosen: 9,
            ..ControlNumbers::default()
        });
        board.write_core(0, &CoreNumbers { ready: 1, stream_time_ns: 5, ..CoreNumbers::default() });
        let log = LogNumbers {
            bytes_written: 8192,
            writes: 2,
            flushes: 1,
            bytes_used: 4096,
            bytes_max: 1 << 20,
            ..LogNumbers::default()
        };
        board.write_log(0, 1, &log);
        board.write_shard(
            0,
            &ShardNumbers { applied: 3, rejected: 2, duplicates: 1, ..ShardNumbers::default() },
        );
        board.record_stages(0, 2, [1_000, 0, 0, 0, 0, 10_000]);
        let mut status = status_of(&board);
        assert!(status["uptime_s"].as_f64().is_some_and(|uptime| uptime >= 0.0), "{status}");
        status["uptime_s"] = json!(12.5);
        let none = json!({ "bytes_written": 0, "writes": 0, "flushes": 0, "bytes_used": 0, "bytes_max": 0 });
        let stages = status["stages"].take();
        let shards = json!([{
            "shard": 0, "executed_slot": 0, "live_keys": 0, "keys_capacity": 0, "entities": 0,
            "entities_capacity": 0, "events": 6, "applied": 3, "rejected": 2, "duplicates": 1, "stripes": 0,
            "entities_borrowed": 0, "entities_lent": 0, "copies_matched": 0, "outcomes_held": 0,
            "timers": 0, "timers_overdue_s": 0, "calls_open": 0, "calls_parked": 0, "failed_events": 0,
            "events_hosted": 0
        }]);
        let mut expected = json!({
            "engine": {"in_force": 0, "lowest": 6, "highest": 7},
            "cluster": "c1", "replica": 1, "replicas": 3, "copies": 2, "version": "0.1.0", "keys_live_ms": 60_000,
            "uptime_s": 12.5,
            "state": "following", "ready": true, "quarantined": false, "leads": false, "leader": 2,
            "connected": [0, 2], "ballot_round": 4,
            "slots": { "formed": 0, "accepted": 0, "chosen": 9, "published": 0, "checkpoint": 0 },
            "quarantine": null, "alarms": [], "stream_time_ns": 5,
            "stream_time": "1970-01-01T00:00:00.000000005Z", "divergences": 0,
            "checkpoints": { "taken": 0, "failed": 0, "running": false },
            "cores": [{ "core": 0, "ready": true, "connections": 0, "unanswered_events": 0, "log": none, "outcomes": {
                "bytes_written": 8192, "writes": 2, "flushes": 1, "bytes_used": 4096, "bytes_max": 1 << 20
            }}],
            "shards": shards,
            "domains": [{ "id": 7, "name": "devices", "version": 2, "applied": 3, "rejected": 2, "faults": 1,
                "mean_fuel": 100, "most_fuel": 400 }],
            "stages": null,
        });
        // The macro takes no more members.
        (expected["list"], expected["role"]) = (json!(0), json!("voter"));
        assert_eq!(status, expected);
        let whole_way = json!({
            "stage": "accepted_to_published", "events": 2, "mean_us": 10.0, "p50_us": 10.0, "p99_us": 10.0,
            "p999_us": 10.0, "max_us": 10.0, "counts": [[10_000, 2]]
        });
        assert_eq!(stages[5], whole_way);
        assert_eq!(stages.as_array().map(Vec::len), Some(6));
    }

    #[test]
    fn a_replica_that_could_not_read_its_state_tells_the_version_of_its_lock() {
        let board = Board::new(1, 1);
        board.write_control(&ControlNumbers { engine: 5, chosen: 9, ..ControlNumbers::default() });
        board.write_core(0, &CoreNumbers { quarantined: 1, ..CoreNumbers::default() });
        assert_eq!(status_of(&board)["engine"]["in_force"], 6);
    }

    #[test]
    fn e16_damage_overdue_timers_and_a_copy_are_told() {
        let mut readings = Readings {
            cores: vec![Default::default()],
            shards: vec![Default::default()],
            ..Readings::default()
        };
        assert!(troubles(&readings).is_empty());
        let core = &mut readings.cores[0];
        (core.damaged_records, core.copied_bytes, core.copy_bytes, readings.shards[0].timers_overdue_s) =
            (2, 3 << 20, 8 << 20, 31);
        let told = troubles(&readings);
        assert!(
            told[0].ends_with('2')
                && told[1].contains("31 s")
                && told[2].contains("3 MiB are done, and 5 MiB"),
            "{told:?}"
        );
    }
}
