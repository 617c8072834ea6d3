//! Tells the operator that failed events wait, or that a shard has no room for more (I11).

use assize_http::{Bulletin, Passing};
use assize_metrics::Readings;

/// What the operator was told.
#[derive(Default)]
pub(super) struct FailedAlarm {
    told: Option<&'static str>,
}

impl FailedAlarm {
    pub(super) fn look(&mut self, readings: &Readings, bulletin: &Bulletin) {
        let shards = &readings.shards;
        let text = match shards.iter().map(|shard| shard.failed_events).sum() {
            _ if !readings.is_ready() => return,
            0 => None,
            _ if shards.iter().any(|shard| shard.failed_events_full > 0) => Some(FULL),
            _ => Some(WAITING),
        };
        if std::mem::replace(&mut self.told, text) == text {
            return;
        }
        bulletin.over(Passing::FailedEvents);
        if let Some(text) = text {
            tracing::warn!(code = %"failed-events", "{text}");
            bulletin.alarm(text.to_owned(), Some(Passing::FailedEvents));
        }
    }
}

const WAITING: &str = "events have ended as `fault`, and wait for an operator: see `assizectl failed list`";
const FULL: &str =
    "a shard has no room for more failed events, and keeps no new ones: see `assizectl failed list`";
