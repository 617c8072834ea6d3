//! Puts a core's notices into the log, and among the alarms.

use assize_http::Passing;
use assize_node::{Condition, Level, LogFields, Notice};
use tracing::field::display;

/// Writes its line.
pub(crate) fn log(notice: &Notice) {
    let (code, level) = notice.code_and_level();
    let LogFields { from, leader, slot, ballot, digest } = notice.fields();
    let (from, leader, slot) =
        (from.map(|from| from.0), leader.map(|leader| leader.0), slot.map(|slot| slot.0));
    let (ballot, digest) = (ballot.map(display), digest.map(display));
    let mut text = notice.to_string();
    // Responses and states stay out of the log (S33).
    if let (Notice::DivergenceReport(_), Some(at)) = (notice, text.find(": expected ")) {
        text.replace_range(
            at..,
            ". Before this replica restarts, `assizectl divergence show` has both results",
        );
    }
    if let (Notice::TimerStuck(_), Some(at)) = (notice, text.find("The entity is ")) {
        text.replace_range(at.., "`assizectl status` names the entity");
    }
    match level {
        Level::Info | Level::Over(_) => tracing::info!(from, leader, slot, ballot, digest, %code, "{text}"),
        Level::Warning => tracing::warn!(from, leader, slot, ballot, digest, %code, "{text}"),
        Level::Alarm(_) => tracing::error!(from, leader, slot, ballot, digest, %code, "{text}"),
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
