//! Every metric there is, by Prometheus' conventions: base units, `_total` on what only rises.

use crate::{CoreNumbers, Identity, LogNumbers, ProcessNumbers, Readings, ShardNumbers};

/// One metric.
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// By what it is asked for: for a counter with `_total`, for a histogram without `_bucket`, `_sum` and `_count`.
    pub name: &'static str,
    /// What it is.
    pub kind: Kind,
    /// `seconds`, `bytes`, or nothing for a count.
    pub unit: &'static str,
    /// What tells its samples apart.
    pub labels: &'static [&'static str],
    /// What it says.
    pub help: &'static str,
    pub(crate) value: Value,
}

/// What a metric is, as OpenMetrics has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// It rises and falls.
    Gauge,
    /// It rises from 0 as long as the process lives.
    Counter,
    /// Counts by how long something took.
    Histogram,
    /// Always 1; its labels are what it says.
    Info,
}

/// All that can be said at once.
#[derive(Clone, Debug)]
pub struct Scrape {
    /// Who says it.
    pub identity: Identity,
    /// What the system says of the process.
    pub process: ProcessNumbers,
    /// What the cores wrote.
    pub readings: Readings,
}

/// From where a metric has its samples.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Value {
    Identity,
    /// One sample for the replica.
    Replica(fn(&Scrape) -> u64),
    /// One sample, if the system says.
    Process(fn(&ProcessNumbers) -> Option<f64>),
    /// One for each value of a label.
    By(fn(&Scrape) -> Vec<(&'static str, u64)>),
    Core(fn(&CoreNumbers) -> u64),
    /// Where 0 means that there is none, it is left out.
    Log(fn(&LogNumbers) -> u64),
    Shard(fn(&ShardNumbers) -> u64),
    /// By shard and how events ended.
    Endings,
    /// By domain and what it decided.
    Domains,
    /// By the domain and the version of each sweep that is under way.
    Sweep(fn(&crate::SweepReadings) -> u64),
    StreamTime,
    Stages,
}

const fn gauge(
    name: &'static str,
    labels: &'static [&'static str],
    value: Value,
    help: &'static str,
) -> Metric {
    Metric { name, kind: Kind::Gauge, unit: "", labels, help, value }
}

const fn counter(
    name: &'static str,
    labels: &'static [&'static str],
    value: Value,
    help: &'static str,
) -> Metric {
    Metric { kind: Kind::Counter, ..gauge(name, labels, value, help) }
}

const fn in_unit(unit: &'static str, metric: Metric) -> Metric {
    Metric { unit, ..metric }
}

const ONE: &[&str] = &[];
const BY_CORE: &[&str] = &["core"];
const BY_LOG: &[&str] = &["core", "log"];
const BY_SHARD: &[&str] = &["shard"];

/// Every metric, in the order in which they are exposed.
pub const METRICS: &[Metric] = &[
    Metric {
        name: "assize_replica_info",
        kind: Kind::Info,
        unit: "",
        labels: &["cluster", "replica", "version"],
        help: "Which replica of which cluster this is, and its program's version",
        value: Value::Identity,
    },
    gauge(
        "assize_replicas",
        ONE,
        Value::Replica(|all| all.identity.replicas.into()),
        "Replicas of the cluster that vote",
    ),
    gauge(
        "assize_learners",
        ONE,
        Value::Replica(|all| all.readings.control.learners),
        "Replicas of the cluster without a vote",
    ),
    gauge(
        "assize_is_learner",
        ONE,
        Value::Replica(|all| all.readings.control.learner),
        "1 if this replica has no vote by the list of members",
    ),
    gauge(
        "assize_list_number",
        ONE,
        Value::Replica(|all| all.readings.control.list),
        "Number of the newest list of members that this replica knows: it rises with every change",
    ),
    gauge(
        "assize_copies",
        ONE,
        Value::Replica(|all| all.identity.copies.into()),
        "Replicas that must have computed the same before an outcome is published",
    ),
    gauge(
        "assize_state",
        &["state"],
        Value::By(|all| {
            let now = all.readings.state();
            crate::State::ALL.map(|state| (state.name(), u64::from(state == now))).into()
        }),
        "1 for what the replica is doing now, 0 for everything else that it might do",
    ),
    gauge(
        "assize_ready",
        ONE,
        Value::Replica(|all| all.readings.is_ready().into()),
        "1 if this replica stands where the cluster does and may be asked",
    ),
    gauge(
        "assize_quarantined",
        ONE,
        Value::Replica(|all| all.readings.is_quarantined().into()),
        "1 if this replica publishes and answers nothing until it is rebuilt",
    ),
    gauge(
        "assize_leads",
        ONE,
        Value::Replica(|all| all.readings.control.leads),
        "1 if this replica leads the cluster and admits events",
    ),
    gauge(
        "assize_leader_known",
        ONE,
        Value::Replica(|all| u64::from(all.readings.control.leader > 0)),
        "1 if this replica knows who leads",
    ),
    gauge(
        "assize_ballot_round",
        ONE,
        Value::Replica(|all| all.readings.control.ballot_round),
        "Round of the highest ballot that this replica promised: it rises with every election",
    ),
    gauge(
        "assize_slot",
        &["mark"],
        Value::By(|all| {
            let control = &all.readings.control;
            Vec::from([
                ("formed", control.formed),
                ("accepted", control.accepted),
                ("chosen", control.chosen),
                ("published", control.published),
                ("checkpoint", control.checkpoint),
            ])
        }),
        "How far the log has come here, by mark; checkpoint is the slot of the active one",
    ),
    in_unit(
        "seconds",
        gauge(
            "assize_stream_time_seconds",
            ONE,
            Value::StreamTime,
            "The highest published stream time, which is the time that events are evaluated at, since the Unix epoch",
        ),
    ),
    counter(
        "assize_divergences_total",
        ONE,
        Value::Replica(|all| all.readings.divergences()),
        "Results found to differ that ought to be the same, of this replica or of another: any is an alarm",
    ),
    gauge(
        "assize_engine_version",
        ONE,
        Value::Replica(|all| all.readings.control.engine),
        "The version of the engine that is in force",
    ),
    counter(
        "assize_checkpoints_taken_total",
        ONE,
        Value::Replica(|all| all.readings.control.checkpoints_taken),
        "Checkpoints that became active",
    ),
    counter(
        "assize_checkpoints_failed_total",
        ONE,
        Value::Replica(|all| all.readings.control.checkpoints_failed),
        "Checkpoints that came to nothing, so that the one before stayed active",
    ),
    gauge(
        "assize_checkpoint_running",
        ONE,
        Value::Replica(|all| all.readings.control.checkpoint_runs),
        "1 while a checkpoint is taken, compared with those of others, written, or copied from another replica by a \
         state transfer",
    ),
    gauge(
        "assize_core_ready",
        BY_CORE,
        Value::Core(|core| core.ready),
        "1 if a core stands where the cluster does and may be asked",
    ),
    gauge(
        "assize_connections",
        BY_CORE,
        Value::Core(|core| core.connections),
        "Connections of clients to a core",
    ),
    gauge(
        "assize_unanswered_events",
        BY_CORE,
        Value::Core(|core| core.unanswered_events),
        "Events that a core took from clients who wait for their answers",
    ),
    counter(
        "assize_turns_total",
        BY_CORE,
        Value::Core(|core| core.turns),
        "Turns that clients had whose requests had to wait, because more came than the core gets done",
    ),
    counter(
        "assize_busy_events_total",
        BY_CORE,
        Value::Core(|core| core.busy_events),
        "Events that were answered busy, because their shard had no place for any for a second",
    ),
    in_unit(
        "bytes",
        counter(
            "assize_log_written_bytes_total",
            BY_LOG,
            Value::Log(|log| log.bytes_written),
            "What a core wrote to one of its logs, headers and padding included",
        ),
    ),
    counter(
        "assize_log_writes_total",
        BY_LOG,
        Value::Log(|log| log.writes),
        "Writes to a log, each with all the records that were there by then",
    ),
    counter(
        "assize_log_flushes_total",
        BY_LOG,
        Value::Log(|log| log.flushes),
        "Flushes of a log to the disk, with a write or by themselves",
    ),
    counter(
        "assize_log_segments_total",
        BY_LOG,
        Value::Log(|log| log.segments),
        "Segments that a log was given to write to",
    ),
    counter(
        "assize_log_segments_zeroed_total",
        BY_CORE,
        Value::Core(|core| core.segments_zeroed),
        "Of the segments that a core's log of batches was given, those that were new and written with zeros all over",
    ),
    in_unit(
        "bytes",
        gauge(
            "assize_log_used_bytes",
            BY_LOG,
            Value::Log(|log| log.bytes_used),
            "What a log keeps: checkpoints let it give up the oldest part",
        ),
    ),
    in_unit(
        "bytes",
        gauge(
            "assize_log_max_bytes",
            BY_LOG,
            Value::Log(|log| log.bytes_max),
            "What a log may keep by [log] bytes_max or outcome_bytes_max; events are refused as busy before it is reached",
        ),
    ),
    in_unit(
        "seconds",
        gauge(
            "assize_scrub_finished_time_seconds",
            BY_CORE,
            Value::Core(|core| core.scrubbed_at_s),
            "When a core last finished checking all that its logs keep, since 1970; 0 before the first time",
        ),
    ),
    counter(
        "assize_scrub_bad_blocks_total",
        BY_CORE,
        Value::Core(|core| core.bad_blocks),
        "Damaged places that those checks found; each check counts them again",
    ),
    counter(
        "assize_repaired_records_total",
        BY_CORE,
        Value::Core(|core| core.repaired_records),
        "Damaged records that a core has made whole",
    ),
    gauge(
        "assize_damaged_records",
        BY_CORE,
        Value::Core(|core| core.damaged_records),
        "Damaged records of which a core has found no copy",
    ),
    counter(
        "assize_journal_writes_total",
        BY_CORE,
        Value::Core(|core| core.journal_writes),
        "Group commits that a core's journal took",
    ),
    counter(
        "assize_journal_bypasses_total",
        BY_CORE,
        Value::Core(|core| core.journal_bypasses),
        "Group commits that were too large for it, and waited for the disk",
    ),
    in_unit(
        "bytes",
        gauge(
            "assize_journal_used_bytes",
            BY_CORE,
            Value::Core(|core| core.journal_bytes),
            "What a core's journal holds, and the disk lacks",
        ),
    ),
    gauge(
        "assize_rdma_links",
        BY_CORE,
        Value::Core(|core| core.rdma_links),
        "Links of a core to peers that RDMA carries in both directions",
    ),
    in_unit(
        "bytes",
        counter(
            "assize_rdma_sent_bytes_total",
            BY_CORE,
            Value::Core(|core| core.rdma_sent_bytes),
            "Bytes that a core sent to peers by RDMA",
        ),
    ),
    counter(
        "assize_rdma_failures_total",
        BY_CORE,
        Value::Core(|core| core.rdma_failures),
        "Links and attempts of a core on which RDMA failed",
    ),
    gauge(
        "assize_shard_executed_slot",
        BY_SHARD,
        Value::Shard(|shard| shard.executed),
        "The last slot that a shard executed",
    ),
    gauge(
        "assize_shard_live_keys",
        BY_SHARD,
        Value::Shard(|shard| shard.live_keys),
        "Idempotency keys in a shard's table of keys that are younger than the time they live",
    ),
    gauge(
        "assize_shard_keys_capacity",
        BY_SHARD,
        Value::Shard(|shard| shard.keys_capacity),
        "Live keys that a shard's table of keys takes; beyond them events are answered as full",
    ),
    gauge(
        "assize_shard_calls_open",
        BY_SHARD,
        Value::Shard(|shard| shard.calls_open),
        "Calls to the outside in a shard that have not ended, and go on by themselves",
    ),
    gauge(
        "assize_shard_calls_parked",
        BY_SHARD,
        Value::Shard(|shard| shard.calls_parked),
        "Calls to the outside in a shard that wait for an operator",
    ),
    gauge(
        "assize_shard_failed_events",
        BY_SHARD,
        Value::Shard(|shard| shard.failed_events),
        "Events that have ended as fault, and that a shard keeps for an operator",
    ),
    counter(
        "assize_shard_failed_events_not_kept_total",
        BY_SHARD,
        Value::Shard(|shard| shard.failed_events_not_kept),
        "Events that have ended as fault while their shard had no room to keep them",
    ),
    gauge(
        "assize_shard_timers",
        BY_SHARD,
        Value::Shard(|shard| shard.timers),
        "Entities of a shard that have a timer",
    ),
    in_unit(
        "seconds",
        gauge(
            "assize_shard_timers_overdue_seconds",
            BY_SHARD,
            Value::Shard(|shard| shard.timers_overdue_s),
            "For how long the first timer of a shard has been due",
        ),
    ),
    gauge(
        "assize_shard_entities",
        BY_SHARD,
        Value::Shard(|shard| shard.entities),
        "Entities at home in a shard",
    ),
    gauge(
        "assize_shard_entities_capacity",
        BY_SHARD,
        Value::Shard(|shard| shard.entities_capacity),
        "Entities at which a shard takes no new ones",
    ),
    gauge(
        "assize_shard_cold_keys",
        BY_SHARD,
        Value::Shard(|shard| shard.cold_keys),
        "Live keys of a shard that are stored on the disk only",
    ),
    counter(
        "assize_shard_key_reads_total",
        BY_SHARD,
        Value::Shard(|shard| shard.key_reads),
        "Reads of a shard for keys that are stored on the disk",
    ),
    gauge(
        "assize_shard_cached_entities",
        BY_SHARD,
        Value::Shard(|shard| shard.cached),
        "Entities that a shard holds in memory",
    ),
    counter(
        "assize_shard_cache_misses_total",
        BY_SHARD,
        Value::Shard(|shard| shard.loads),
        "Entities that a shard looked for in its runs",
    ),
    counter(
        "assize_shard_page_reads_total",
        BY_SHARD,
        Value::Shard(|shard| shard.page_reads),
        "Pages of runs that a shard read for such entities",
    ),
    counter(
        "assize_shard_history_rows_total",
        BY_SHARD,
        Value::Shard(|shard| shard.history_rows),
        "Entities that a shard created as history, past its cache",
    ),
    counter(
        "assize_shard_memory_waits_total",
        BY_SHARD,
        Value::Shard(|shard| shard.waits),
        "Times that a slot waited until a shard had made room in memory, or had written the rows of a late checkpoint",
    ),
    gauge(
        "assize_shard_runs",
        BY_SHARD,
        Value::Shard(|shard| shard.runs),
        "Sorted runs in which a shard keeps entities",
    ),
    counter(
        "assize_shard_merges_total",
        BY_SHARD,
        Value::Shard(|shard| shard.merges),
        "Merges of runs that a shard has ended",
    ),
    in_unit(
        "bytes",
        gauge(
            "assize_shard_run_bytes",
            BY_SHARD,
            Value::Shard(|shard| shard.run_bytes),
            "Bytes of a shard's log of runs",
        ),
    ),
    in_unit(
        "bytes",
        gauge(
            "assize_shard_summary_bytes",
            BY_SHARD,
            Value::Shard(|shard| shard.summary_bytes),
            "Memory with which a shard finds keys and entities on its disk",
        ),
    ),
    counter(
        "assize_shard_events_total",
        &["shard", "status"],
        Value::Endings,
        "Events that a shard evaluated, by how they ended",
    ),
    counter(
        "assize_domain_events_total",
        &["domain", "status"],
        Value::Domains,
        "Events that a domain decided, by what it decided",
    ),
    gauge(
        "assize_sweep_done_percent",
        &["domain", "version"],
        Value::Sweep(|sweep| sweep.percent.into()),
        "How far a backfill (sweep) is, while it is under way",
    ),
    gauge(
        "assize_sweep_stuck",
        &["domain", "version"],
        Value::Sweep(|sweep| sweep.stuck.is_some().into()),
        "Whether a backfill (sweep) cannot go on, as the leader sees it",
    ),
    counter(
        "assize_shard_stripes_total",
        BY_SHARD,
        Value::Shard(|shard| shard.stripes),
        "Batches of events (stripes) that a shard evaluated",
    ),
    counter(
        "assize_shard_stripes_divided_total",
        BY_SHARD,
        Value::Shard(|shard| shard.stripes_divided),
        "Batches that a shard divided into independent groups while they waited for entities",
    ),
    counter(
        "assize_shard_stripes_shipped_total",
        BY_SHARD,
        Value::Shard(|shard| shard.stripes_shipped),
        "Batches whose events a shard sent to the homes of their entities",
    ),
    counter(
        "assize_shard_stripes_borrowing_total",
        BY_SHARD,
        Value::Shard(|shard| shard.stripes_borrowing),
        "Batches for which a shard fetched entities from other shards",
    ),
    counter(
        "assize_shard_stripes_asking_total",
        BY_SHARD,
        Value::Shard(|shard| shard.stripes_asking),
        "Batches for which a shard asked about keys",
    ),
    counter(
        "assize_shard_events_hosted_total",
        BY_SHARD,
        Value::Shard(|shard| shard.events_hosted),
        "Events from other shards that ran at a shard, as the home of their entities",
    ),
    counter(
        "assize_shard_entities_borrowed_total",
        BY_SHARD,
        Value::Shard(|shard| shard.entities_borrowed),
        "Entities of other shards that a shard's events needed",
    ),
    counter(
        "assize_shard_entities_lent_total",
        BY_SHARD,
        Value::Shard(|shard| shard.entities_lent),
        "Entities of a shard that events of other shards needed",
    ),
    counter(
        "assize_shard_copies_matched_total",
        BY_SHARD,
        Value::Shard(|shard| shard.copies_matched),
        "Batches of a shard that were published because enough replicas had computed the same",
    ),
    gauge(
        "assize_shard_outcomes_held",
        BY_SHARD,
        Value::Shard(|shard| shard.outcomes_held),
        "Batches of a shard that were evaluated here and wait until enough replicas have computed the same",
    ),
    Metric {
        kind: Kind::Histogram,
        ..in_unit(
            "seconds",
            gauge(
                "assize_stage_seconds",
                &["stage"],
                Value::Stages,
                "How long events took to reach a stage from the one before; accepted_to_published is the whole way",
            ),
        )
    },
    in_unit(
        "seconds",
        gauge(
            "process_start_time_seconds",
            ONE,
            Value::Process(|process| Some(process.start_seconds)),
            "When this program began, since the Unix epoch",
        ),
    ),
    in_unit(
        "seconds",
        counter(
            "process_cpu_seconds_total",
            ONE,
            Value::Process(|process| process.cpu_seconds),
            "CPU time of all threads, in user and kernel mode",
        ),
    ),
    in_unit(
        "bytes",
        gauge(
            "process_resident_memory_bytes",
            ONE,
            Value::Process(|process| process.resident_bytes),
            "Memory that the process has in RAM",
        ),
    ),
    in_unit(
        "bytes",
        gauge(
            "process_virtual_memory_bytes",
            ONE,
            Value::Process(|process| process.virtual_bytes),
            "Address space of the process",
        ),
    ),
    gauge(
        "process_open_fds",
        ONE,
        Value::Process(|process| process.open_fds),
        "Open file descriptors of the process",
    ),
    gauge(
        "process_max_fds",
        ONE,
        Value::Process(|process| process.max_fds),
        "File descriptors that the process may open",
    ),
];
