//! The logs of cores that an earlier start had and this one lacks (L13). Nobody writes them, but any core may read.
//!
//! 1. With each checkpoint, every core reports the first segment of each such log that it still wants.
//! 2. The superblock gets the lowest of these cuts, together with the checkpoint.
//! 3. Then the shell deletes the files below the cut. If a crash comes first, the next start does that.
//!
//! A log that is wholly given up keeps its cut, so a core that comes back goes on in a segment that was never used.

use alloc::vec::Vec;

use assize_wal::{LogCut, LogIdentity, Recovered, SegmentId};
use assize_wire::{LogId, ShardId, Slot, StreamTime};

use super::{LogIds, Retention, Stripes};
use crate::Output;
use crate::layout::Layout;
use crate::outbox::Outbox;

/// Those of them that still have files.
#[derive(Debug, Default)]
pub(crate) struct FormerLogs(Vec<FormerLog>);

#[derive(Debug)]
struct FormerLog {
    /// Of the core that wrote it.
    ids: LogIds,
    /// What the superblock says of it.
    cut: LogCut,
    /// What the superblock is to say once nothing of it is wanted.
    last_cut: LogCut,
    /// For each segment with records, the checksum of the record before its first one.
    previous: Vec<(SegmentId, u32)>,
    /// The segments that have a file, ascending.
    files: Vec<SegmentId>,
    retention: Retention,
}

/// What is still needed beside a checkpoint.
pub(crate) struct Needed<'a> {
    /// The checkpoint's slot.
    pub(crate) slot: Slot,
    /// The log above this slot is kept.
    pub(crate) log_from: Slot,
    /// Outcomes after this time are kept.
    pub(crate) outcomes_after: StreamTime,
    /// By shard, the number of the oldest live key.
    pub(crate) live_keys: &'a [(ShardId, u64)],
    /// The stripes of this core's shards.
    pub(crate) stripes: &'a Stripes,
}

impl FormerLogs {
    /// As recovery found them. `identity` is that of any log of the replica.
    pub(crate) fn new(layout: &Layout, identity: LogIdentity, recovered: &Recovered) -> FormerLogs {
        let mut logs = Vec::new();
        for cut in recovered.cuts(&[]) {
            let Some(core) = LogIds::core_of(cut.log) else { continue };
            let start = recovered.start(cut.log);
            // A frozen log may be the only copy of what it holds (E14).
            if layout.cores().any(|running| running == core) || start.is_frozen {
                continue;
            }
            let kept = (start.first_segment.0..start.prepared_end.0).map(SegmentId);
            let behind = start.prepared_end.max(SegmentId(cut.offset.div_ceil(identity.segment_bytes)));
            let ids = LogIds::of(core);
            logs.push(FormerLog {
                ids,
                cut,
                last_cut: LogCut {
                    offset: identity.start_of(behind),
                    first_segment: behind,
                    first_previous: 0,
                    ..cut
                },
                previous: start.previous,
                files: start.free.into_iter().chain(kept).collect(),
                retention: Retention::recovered(ids, recovered),
            });
        }
        FormerLogs(logs)
    }

    /// What this core lets the superblock say of them. `first_sent` is a log's first segment that a peer is sent.
    pub(crate) fn cuts(
        &self,
        needed: &Needed<'_>,
        first_sent: impl Fn(LogId) -> Option<SegmentId>,
    ) -> Vec<LogCut> {
        let cut = |log: &FormerLog| {
            log.cut_at(log.first_needed(needed).into_iter().chain(first_sent(log.cut.log)).min())
        };
        self.0.iter().map(cut).collect()
    }

    /// These cuts are durable. Has the shell delete the files that lie below a log's cut, and close them for this core.
    pub(crate) fn release(&mut self, cuts: &[LogCut], out: &mut Outbox) {
        let mut discarded = Vec::new();
        for log in &mut self.0 {
            if let Some(cut) = cuts.iter().find(|cut| cut.log == log.cut.log) {
                log.cut = *cut;
            }
            let given_up = log.files.extract_if(.., |segment| *segment < log.cut.first_segment);
            discarded.extend(given_up.map(|segment| (log.cut.log, segment)));
        }
        self.0.retain(|log| !log.files.is_empty());
        if !discarded.is_empty() {
            out.tell(Output::Purged { discarded, through: None });
        }
    }

    /// Whether only keys are left, which are hashes (U14).
    pub(crate) fn hold_only_keys(&self) -> bool {
        self.0.iter().all(|log| log.cut.log == log.ids.keys)
    }
}

impl FormerLog {
    /// By the rules for a log that a core writes. Each checkpoint writes its parts anew, so it needs no old ones.
    fn first_needed(&self, needed: &Needed<'_>) -> Option<SegmentId> {
        let log = self.cut.log;
        if log == self.ids.stripes {
            self.retention.first_of_stripes(needed.log_from, needed.stripes.wanted_in(log, needed.log_from))
        } else if log == self.ids.outcomes {
            self.retention.first_of_outcomes(needed.slot, needed.outcomes_after)
        } else if log == self.ids.keys {
            self.retention.first_of_keys(needed.live_keys)
        } else {
            None
        }
    }

    fn cut_at(&self, wanted: Option<SegmentId>) -> LogCut {
        let Some(wanted) = wanted else { return self.last_cut };
        // A log cannot begin with a segment whose first record is damaged, because that has the checksum for the cut.
        match self.previous.iter().rfind(|(segment, _)| *segment <= wanted) {
            Some(&(first_segment, first_previous)) if first_segment > self.cut.first_segment => {
                LogCut { first_segment, first_previous, ..self.cut }
            }
            _ => self.cut,
        }
    }
}
