//! When the full stripes of a cluster's only shard wait for each other, because the evaluator is behind (B37).
//!
//! A busy shard frees one place of its window at a time. If a stripe took that place at once, each would have writes,
//! flushes and messages of its own. While the chosen stripes are work enough, the next ones lose nothing by waiting.
//! They are then sealed together, and share all that.

/// How long the last stripes of one shard took.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// From the sealing of a stripe until it was chosen.
    choice_ns: u64,
    /// The runs of the last two stripes.
    runs_ns: [u64; 2],
    last_run_ended: u64,
}

impl Backlog {
    pub(super) fn note_chosen(&mut self, sealed: u64, now: u64) {
        self.choice_ns = now - sealed;
    }

    pub(super) fn note_evaluated(&mut self, chosen: u64, now: u64) {
        self.runs_ns = [now - chosen.max(self.last_run_ended), self.runs_ns[0]];
        self.last_run_ended = now;
    }

    /// Whether so many chosen stripes keep the evaluator busy, even if the next is sealed only after one of them.
    pub(super) fn lasts(&self, unevaluated: usize) -> bool {
        // One run may have waited for a checkpoint or for the disk.
        let run_ns = self.runs_ns[0].min(self.runs_ns[1]);
        unevaluated > STRIPES_AHEAD && (unevaluated as u64 - 1) * run_ns > MARGIN * self.choice_ns
    }
}

/// So many stripes are never too many: the next one loads its entities while the first one runs.
const STRIPES_AHEAD: usize = 2;

/// The next choice may take so many times as long as the last, since it is about more stripes.
const MARGIN: u64 = 2;
