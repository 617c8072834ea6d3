//! A core's numbers on the board, where other threads read them.

use std::sync::Arc;

use assize_metrics::{Board, ControlNumbers, CoreNumbers, DomainNumbers, LogNumbers, STAGES, ShardNumbers};
use assize_node::{ControlGauges, Core, LogGauges, ShardGauges, StripeStages};
use assize_shards::Decided;
use assize_wal::Preparations;
use assize_wire::CoreId;
use assize_wire::outcome::Status;

/// What a core's sockets count of RDMA.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RdmaNumbers {
    pub(super) links: u64,
    pub(super) sent_bytes: u64,
    pub(super) failures: u64,
}

/// Where a core writes what it is at.
#[derive(Debug)]
pub struct Numbers {
    board: Arc<Board>,
    core: usize,
    written_ns: u64,
    pub(super) rdma: RdmaNumbers,
    pub(super) journal: [u64; 3],
}

impl Numbers {
    /// Of this core.
    #[must_use]
    pub fn new(board: Arc<Board>, core: CoreId) -> Numbers {
        Numbers { board, core: core.0.into(), written_ns: 0, rdma: RdmaNumbers::default(), journal: [0; 3] }
    }

    /// After a turn of a busy core: now and then.
    pub(super) fn write_now_and_then(
        &mut self,
        core: &Core,
        now_ns: u64,
        rdma: impl FnOnce() -> RdmaNumbers,
    ) {
        if now_ns >= self.written_ns + WRITTEN_EVERY_NS {
            (self.written_ns, self.rdma) = (now_ns, rdma());
            self.write(core);
        }
    }

    /// Before the core sleeps, perhaps for long. What it says of the outcome stream's log comes before what it says of
    /// shards ([`Board::outcomes`]).
    pub fn write(&self, core: &Core) {
        let gauges = core.gauges();
        self.board.write_core(
            self.core,
            &CoreNumbers {
                ready: gauges.ready.into(),
                readable_unready: (gauges.readable && !gauges.ready).into(),
                written_ms: self.board.now_ms(),
                quarantined: gauges.quarantined.into(),
                stopping: gauges.stopping.into(),
                connections: gauges.connections as u64,
                unanswered_events: gauges.unanswered_events.into(),
                turns: gauges.turns,
                busy_events: gauges.busy_events,
                segments_zeroed: gauges.segments_zeroed,
                outcomes_durable: gauges.outcomes_durable,
                stream_time_ns: gauges.stream_time.0,
                divergences: gauges.divergences,
                scrubbed_at_s: gauges.scrubbed_wall_ns / 1_000_000_000,
                bad_blocks: gauges.bad_blocks,
                repaired_records: gauges.repaired,
                damaged_records: gauges.damaged,
                copied_bytes: gauges.copied[0],
                copy_bytes: gauges.copied[1],
                journal_writes: self.journal[0],
                journal_bypasses: self.journal[1],
                journal_bytes: self.journal[2],
                rdma_links: self.rdma.links,
                rdma_sent_bytes: self.rdma.sent_bytes,
                rdma_failures: self.rdma.failures,
            },
        );
        if let Some(control) = core.control_gauges() {
            self.board.write_control(&of_control(&control));
        }
        for (log, gauges) in core.log_gauges().iter().enumerate() {
            self.board.write_log(self.core, log, &of_log(gauges));
        }
        for (seat, shard) in core.shard_gauges().enumerate() {
            let at = shard.shard.0.into();
            self.board.write_shard(at, &of_shard(&shard));
            for (place, logic) in
                shard.logic.iter().filter_map(|logic| Some((self.board.place_of(logic.domain.0)?, logic)))
            {
                let Decided { applied, rejected, faults } = shard.counters.domains.of(logic.domain);
                // A core counts fuel for all its shards together.
                let fuel = if seat == 0 { crate::fuel::used(logic) } else { crate::fuel::Used::default() };
                let numbers = DomainNumbers {
                    version: logic.version.into(),
                    applied,
                    rejected,
                    faults,
                    runs: fuel.events,
                    fuel: fuel.sum,
                    most_fuel: fuel.most,
                };
                self.board.write_domain(at, place, &numbers);
            }
        }
    }

    /// A stripe was published here.
    pub fn record_stages(&self, stripe: &StripeStages) {
        self.board.record_stages(self.core, stripe.events.into(), times(stripe));
    }
}

fn of_control(control: &ControlGauges) -> ControlNumbers {
    let (marks, members) = (control.watermarks, control.members);
    let [connected, connected_64, connected_128, connected_192] = control.connected.to_words();
    ControlNumbers {
        leads: control.leads.into(),
        leader: control.leader.map_or(0, |leader| u64::from(leader.0) + 1),
        connected,
        connected_64,
        connected_128,
        connected_192,
        list: members.number.into(),
        learners: (members.all.count() - members.voters.count()) as u64,
        learner: (!control.votes).into(),
        // Rounds begin anew under each list, and whoever reads this expects it to rise.
        ballot_round: u64::from(control.promised.list()) << 32 | control.promised.round(),
        formed: marks.formed.0,
        accepted: marks.accepted.0,
        chosen: marks.chosen.0,
        published: marks.published.0,
        checkpoint: control.checkpoint.0,
        rejoins: control.rejoins.into(),
        checkpoint_runs: control.checkpoint_runs.into(),
        checkpoints_taken: control.checkpoints_taken,
        checkpoints_failed: control.checkpoints_failed,
        engine: control.engine.0.into(),
        switch_slot: control.switch.map_or(0, |switch| switch.slot.0),
        switch_manifest: control.switch.map_or(0, |switch| assize_node::archive::fingerprint(switch.hash)),
    }
}

fn of_log(log: &LogGauges) -> LogNumbers {
    let Preparations { zeros, some_zeros, unwritten, recycled } = log.counters.preparations;
    LogNumbers {
        bytes_written: log.counters.bytes_written,
        writes: log.counters.writes,
        flushes: log.counters.flushes,
        segments: zeros + some_zeros + unwritten + recycled,
        bytes_used: log.bytes_used,
        bytes_max: log.bytes_max.unwrap_or_default(),
    }
}

fn of_shard(shard: &ShardGauges<'_>) -> ShardNumbers {
    let counters = shard.counters;
    ShardNumbers {
        executed: shard.executed.0,
        outcomes_written: shard.outcomes_written.0,
        outcomes_last: shard.outcomes_last.0,
        live_keys: counters.live_keys,
        timers: shard.timers,
        calls_open: shard.calls.open,
        calls_parked: shard.calls.parked,
        failed_events: shard.failed.count() as u64,
        failed_events_full: shard.failed.is_full().into(),
        failed_events_not_kept: shard.failed.not_kept(),
        timers_overdue_s: shard.timers_overdue_ns / 1_000_000_000,
        keys_capacity: shard.keys_capacity,
        entities: counters.entities,
        entities_capacity: shard.entities_capacity,
        cold_keys: shard.storage.cold_keys,
        key_reads: shard.storage.key_reads,
        cached: shard.storage.cached,
        loads: shard.storage.loads,
        page_reads: shard.storage.page_reads,
        history_rows: shard.storage.history_rows,
        waits: shard.storage.waits,
        runs: shard.storage.runs,
        merges: shard.storage.merges,
        run_bytes: shard.run_bytes,
        summary_bytes: shard.storage.summary_bytes,
        applied: counters.endings.of(Status::Applied),
        rejected: counters.endings.of(Status::Rejected),
        faults: counters.endings.of(Status::Fault),
        duplicates: counters.endings.of(Status::Duplicate),
        conflicts: counters.endings.of(Status::Conflict),
        full: counters.endings.of(Status::Full),
        expired: counters.endings.of(Status::Expired),
        invalid: counters.endings.of(Status::Invalid),
        stripes: counters.stripes,
        stripes_divided: counters.stripes_divided,
        stripes_shipped: counters.stripes_shipped,
        stripes_borrowing: counters.stripes_borrowing,
        stripes_asking: counters.stripes_asking,
        events_hosted: counters.events_hosted,
        entities_borrowed: counters.entities_borrowed,
        entities_lent: counters.entities_lent,
        copies_matched: shard.copies_matched,
        outcomes_held: shard.outcomes_held,
    }
}

/// How long each of [`STAGES`] took, in nanoseconds.
pub(super) fn times(stripe: &StripeStages) -> [u64; STAGES.len()] {
    let StripeStages { accepted, sealed, durable, chosen, evaluated, published, .. } = *stripe;
    [
        sealed.saturating_sub(accepted),
        durable.saturating_sub(sealed),
        chosen.saturating_sub(durable),
        evaluated.saturating_sub(chosen),
        published.saturating_sub(evaluated),
        published.saturating_sub(accepted),
    ]
}

/// How often a core that is busy writes, in nanoseconds: often enough for somebody who looks on.
const WRITTEN_EVERY_NS: u64 = 10_000_000;
