//! The scrubber (G19): reads all that the logs of outcomes, parts, keys and runs keep, slowly, once in each period.
//!
//! A pass begins with the oldest segments, which a start does not read (G20). The log of stripes is left out: each
//! start reads all of it, and each checkpoint gives it up.

use alloc::vec::Vec;

use assize_wal::{Log, ReadFault, RecordLocation};

use crate::standing::Standing;

/// The scrubber of one core.
#[derive(Debug, Default)]
pub(crate) struct Scrubber {
    /// From the beginning of one pass to that of the next. Without it nothing is scrubbed.
    pub(crate) period_ns: Option<u64>,
    /// When the next pass begins, or the next read of this one.
    due: Option<u64>,
    pass: Option<Pass>,
    is_reading: bool,
    /// Wall time at the end of the last pass, 0 before that.
    pub(crate) finished_wall_ns: u64,
    /// Places that passes found damaged since this start.
    pub(crate) bad_blocks: u64,
    /// Those that nobody has begun to repair.
    pub(crate) suspects: Vec<RecordLocation>,
}

#[derive(Debug)]
struct Pass {
    began: u64,
    bytes_per_second: u64,
}

impl Scrubber {
    /// Notes what the last read has found, and asks for the next one if that is due.
    pub(super) fn step<'a>(&mut self, logs: impl Iterator<Item = &'a mut Log>, at: &Standing) {
        let Some(period_ns) = self.period_ns else { return };
        let now: u64 = at.now.monotonic_ns;
        let due: u64 = *self.due.get_or_insert(now + period_ns.min(FIRST_PASS_AFTER_NS));
        if now < due && !self.is_reading {
            return;
        }
        let mut logs: Vec<&mut Log> = logs.collect();
        while let Some(fault) = logs.iter_mut().find_map(|log| log.poll_decayed()) {
            let (ReadFault::Device { location, .. } | ReadFault::Record { location, .. }) = fault;
            self.suspects.push(location);
            self.bad_blocks += 1;
        }
        self.is_reading = logs.iter().any(|log| log.is_scrubbing());
        if now >= due && !self.is_reading {
            self.read_on(&mut logs, period_ns, at);
        }
    }

    /// When [`Scrubber::step`] has something to do, unless it waits for the disk.
    pub(crate) fn next_due(&self) -> Option<u64> {
        self.due.filter(|_| !self.is_reading)
    }

    fn read_on(&mut self, logs: &mut [&mut Log], period_ns: u64, at: &Standing) {
        let now: u64 = at.now.monotonic_ns;
        let pass: &Pass = self.pass.get_or_insert_with(|| {
            logs.iter_mut().for_each(|log| log.begin_scrub());
            let bytes: u64 = logs.iter().map(|log| log.bytes_used()).sum();
            // Half of the period, so that a pass ends in time on a busy disk, too.
            let needed: u128 = 2 * u128::from(bytes) * u128::from(SECOND_NS) / u128::from(period_ns);
            let bytes_per_second: u64 = u64::try_from(needed).unwrap_or(u64::MAX).max(BYTES_PER_SECOND_MIN);
            Pass { began: now, bytes_per_second }
        });
        // Runs and keys first: a start cannot do without them.
        if let Some(bytes) = logs.iter_mut().rev().find_map(|log| log.scrub()) {
            (self.due, self.is_reading) =
                (Some(now + u64::from(bytes) * SECOND_NS / pass.bytes_per_second), true);
        } else {
            self.due = Some((pass.began + period_ns).max(now + period_ns / 4));
            (self.pass, self.finished_wall_ns) = (None, at.now.wall_ns);
        }
    }
}

const SECOND_NS: u64 = 1_000_000_000;

/// A start has the disk to itself for so long.
const FIRST_PASS_AFTER_NS: u64 = 30 * SECOND_NS;

/// Any disk can spare so much, and a replica that is restarted each hour still has 14 GiB checked.
const BYTES_PER_SECOND_MIN: u64 = 4 << 20;
