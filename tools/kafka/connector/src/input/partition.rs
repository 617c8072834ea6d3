//! One partition of an input: where it stands, and the records that wait.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use assize_client::{Sender, SourceError};
use assize_domain::{DomainId, DomainRegistry, EngineReason, SourceReason};

use super::deadline::Deadline;
use super::record::Said;
use crate::Failure;
use crate::native::Fetched;
use crate::task::{RETRIED_AFTER, Task};

pub(super) struct Partition<'a> {
    pub(super) topic: &'a str,
    pub(super) number: i32,
    pub(super) domain: DomainId,
    pub(super) has_keys: bool,
    pub(super) task: Arc<Task>,
    /// None while it is closed.
    pub(super) open: Option<Open>,
    /// When it is opened next.
    pub(super) due: Instant,
    /// This reader has cleared the source's origin, so that the next open sets the topic's.
    pub(super) moved: bool,
    /// Whether the consumer fetches it.
    pub(super) assigned: bool,
    /// The bad records that were taken last, and the offset after them.
    pub(super) bad_run: (u32, u64),
    /// The number of a record that the cluster will never take, and why.
    pub(super) refused: Option<(u64, &'static str)>,
    /// Carriers of the next round at most. All behind a refused one are logged in vain, so a refusal makes it small.
    pub(super) window: usize,
}

/// A partition whose source this reader has.
pub(super) struct Open {
    pub(super) sender: Sender,
    pub(super) deadline: Option<Deadline>,
    pub(super) topic_id: u128,
    /// Its origin lacks the topic's id: it is new, or a release without K25 has read it.
    pub(super) unbound: bool,
    pub(super) stage: Stage,
    pub(super) waiting: VecDeque<Item>,
    /// The numbers of the bad ones that have their copy.
    pub(super) copied: BTreeSet<u64>,
    /// What has gone wrong behind them. The partition stops once they are taken.
    pub(super) then: Option<Failure>,
}

impl Open {
    /// The deadline under which the reader before may have sent the next records (K26).
    pub(super) fn inherited_ns(&self) -> Option<u64> {
        self.deadline.as_ref()?.inherited_ns()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// It waits for ends that were asked for after this time.
    Opened(Instant),
    /// It fetches the last event again (K11).
    Comparing,
    Reading,
}

/// What the offsets below `next` come to.
pub(super) struct Item {
    pub(super) next: u64,
    pub(super) what: What,
}

pub(super) enum What {
    Event(Fetched, Said),
    Bad(Fetched, String),
    /// A large event that the log has decided.
    Decided,
    Tombstone,
    /// The partition's end, behind markers or aborted records.
    End,
}

impl Partition<'_> {
    /// Closes it with an error. Records that wait are fetched again.
    pub(super) fn stop(&mut self, failure: &Failure) {
        self.task.fail(failure);
        (self.open, self.due) = (None, Instant::now() + RETRIED_AFTER);
    }

    /// Closes it, to be opened at once.
    pub(super) fn begin_again(&mut self) {
        (self.open, self.due) = (None, Instant::now());
    }

    /// An error that needs an operator.
    pub(super) fn stuck(&self, why: &str) -> Failure {
        let Partition { topic, number, .. } = self;
        format!("{why}. Decide with `assize kafka move --topic {topic} --partition {number} --to start|end|OFFSET`").into()
    }

    /// The log has refused a numbered event, so the sender can send nothing more.
    pub(super) fn handle_refusal(&mut self, error: SourceError, domains: &DomainRegistry) {
        match error {
            SourceError::Refused { number, reason, .. } if reason == EngineReason::BadEntities.number() => {
                self.refused = Some((number, "it is larger than this cluster accepts"));
                self.begin_again();
            }
            SourceError::Refused { number, reason, .. } if reason == EngineReason::Internal.number() => {
                self.refused = Some((number, EngineReason::Internal.words()));
                self.begin_again();
            }
            error => self.stop(&self.explain(error, domains)),
        }
    }

    pub(super) fn explain(&self, error: SourceError, domains: &DomainRegistry) -> Failure {
        match error {
            SourceError::Refused { reason, .. } if reason == SourceReason::OtherOrigin.number() => {
                self.stuck(OTHER_HISTORY)
            }
            SourceError::Refused { reason, .. } if reason == SourceReason::TooMany.number() => {
                "its shard has 1,024 ordered sources already. A partition takes one, and two with `key`"
                    .into()
            }
            SourceError::Refused { number: number @ 1.., reason, .. }
                if SourceReason::from_number(reason).is_none() =>
            {
                let words = domains.reason(self.domain, reason).unwrap_or("no reason is known");
                format!(
                    "offset {} waits for logic that the cluster does not have in force: {words}",
                    number - 1
                )
                .into()
            }
            other => other.into(),
        }
    }
}

pub(crate) const OTHER_HISTORY: &str = "the topic has another history than was read: it was created anew, has lost records, \
     or is in another Kafka cluster";
