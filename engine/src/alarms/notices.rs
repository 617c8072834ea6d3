//! Puts a core's notices into the log, and among the alarms.

use std::time::Instant;

use assize_http::Passing;
use assize_node::{Condition, Level, LogFields, Notice};
use tracing::field::display;

use crate::logging::RateLimited;

/// Writes their lines. A bad disk may have thousands of damaged records, so few of those get a line each second.
pub(crate) struct NoticeLog {
    began: Instant,
    damaged: RateLimited,
    repaired: RateLimited,
}

impl NoticeLog {
    pub(crate) fn new() -> NoticeLog {
        let limited = || RateLimited::per_second(RECORD_LINES_PER_SECOND);
        NoticeLog { began: Instant::now(), damaged: limited(), repaired: limited() }
    }

    pub(crate) fn log(&mut self, notice: &Notice) {
        if let Some(suppressed) = self.admit(notice, self.began.elapsed().as_nanos() as u64) {
            write_line(notice, (suppressed > 0).then_some(suppressed));
        }
    }

    /// None if it gets no line. Otherwise it says how many like it have got none since the last line.
    fn admit(&mut self, notice: &Notice, now_ns: u64) -> Option<u64> {
        match notice {
            Notice::BadBlock { .. } | Notice::RecordDecayed { .. } => self.damaged.admit(now_ns),
            Notice::BlockRepaired { .. } => self.repaired.admit(now_ns),
            _ => Some(0),
        }
    }
}

fn write_line(notice: &Notice, suppressed: Option<u64>) {
    let (code, level) = notice.code_and_level();
    let LogFields { from, leader, slot, ballot, digest } = notice.fields();
    let (from, leader, slot) =
        (from.map(|from| from.0), leader.map(|leader| leader.0), slot.map(|slot| slot.0));
    let (ballot, digest) = (ballot.map(display), digest.map(display));
    match level {
        Level::Info | Level::Over(_) => {
            tracing::info!(from, leader, slot, ballot, digest, suppressed, %code, "{notice}")
        }
        Level::Warning => tracing::warn!(from, leader, slot, ballot, digest, suppressed, %code, "{notice}"),
        Level::Alarm(_) => tracing::error!(from, leader, slot, ballot, digest, suppressed, %code, "{notice}"),
    }
}

/// Raises or ends its alarm, if it has one.
pub(crate) fn post(bulletin: &assize_http::Bulletin, notice: &Notice) {
    match notice.code_and_level().1 {
        Level::Alarm(condition) => bulletin.alarm(notice.to_string(), condition.map(passing)),
        Level::Over(condition) => bulletin.over(passing(condition)),
        Level::Info | Level::Warning => {}
    }
}

fn passing(condition: Condition) -> Passing {
    match condition {
        Condition::ClocksApart => Passing::ClocksApart,
        Condition::StreamTimeAhead => Passing::StreamTime,
        Condition::ClockLeapt => Passing::ClockLeapt,
        Condition::BadBlocks(core) => Passing::BadBlocks(core.0),
        Condition::DiskFull(core) => Passing::DiskFull(core.0),
        Condition::CopiesMissing(shard) => Passing::CopiesMissing(shard.0),
        Condition::NotReady => Passing::NotReady,
        Condition::SetBack(peer) => Passing::SetBack(peer.0),
    }
}

const RECORD_LINES_PER_SECOND: u32 = 10;

#[cfg(test)]
mod tests {
    use assize_wire::LogId;

    use super::*;

    #[test]
    fn dense_damage_gets_ten_lines_a_second_and_hides_no_other_notice() {
        let mut log = NoticeLog::new();
        let decayed = Notice::RecordDecayed { log: LogId(0), fault: "a wrong checksum".into() };
        assert_eq!((0..1000).filter_map(|at| log.admit(&decayed, at)).count(), 10);
        assert_eq!(log.admit(&Notice::ReadyAgain, 1000), Some(0));
        assert_eq!(log.admit(&decayed, 1_000_000_000), Some(990));
    }
}
