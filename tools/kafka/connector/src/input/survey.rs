//! A thread asks the brokers about the input topics, so that no reader waits for a broker that is away.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rdkafka::error::RDKafkaErrorCode as Code;

use super::opening::Origins;
use crate::Failure;
use crate::task::Task;
use crate::topics::{Admin, COMPACTED, Ends, Topics};

/// The newest findings, by topic.
#[derive(Default)]
pub(crate) struct Survey {
    found: Mutex<BTreeMap<String, Result<Arc<Surveyed>, Missed>>>,
    hurried: (Mutex<bool>, Condvar),
}

/// One topic.
pub(crate) struct Surveyed {
    /// Before the first question.
    pub(crate) asked: Instant,
    /// When it was last found not to be compacted (K36).
    checked: Instant,
    pub(crate) id: u128,
    pub(crate) origins: Origins,
    /// Of the partitions that this program reads, and that have a leader.
    pub(crate) ends: BTreeMap<i32, Ends>,
}

/// Why nothing is known of a topic.
#[derive(Clone)]
pub(crate) struct Missed {
    pub(crate) failure: Failure,
    /// The brokers have answered: it is not there, not for this user, or compacted.
    pub(crate) is_absent: bool,
}

impl Survey {
    fn found(&self) -> MutexGuard<'_, BTreeMap<String, Result<Arc<Surveyed>, Missed>>> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// None before the first answer.
    pub(crate) fn of(&self, topic: &str) -> Option<Result<Arc<Surveyed>, Missed>> {
        self.found().get(topic).cloned()
    }

    /// Has the next round begin at once.
    pub(crate) fn hurry(&self) {
        *self.hurried.0.lock().unwrap_or_else(PoisonError::into_inner) = true;
        self.hurried.1.notify_one();
    }

    /// Between two rounds.
    pub(crate) fn rest(&self) {
        let hurried = self.hurried.0.lock().unwrap_or_else(PoisonError::into_inner);
        let woken = self.hurried.1.wait_timeout_while(hurried, Duration::from_secs(1), |hurried| !*hurried);
        *woken.unwrap_or_else(PoisonError::into_inner).0 = false;
    }

    /// Asks about a topic, and gives the tasks of its partitions their lag. An input comes with `admin`.
    pub(crate) fn ask(
        &self,
        topics: &Topics,
        admin: Option<&Admin>,
        topic: &str,
        tasks: &[(i32, Arc<Task>)],
    ) {
        let (asked, before) = (Instant::now(), self.of(topic).and_then(Result::ok));
        let missed = |failure| Missed { failure, is_absent: false };
        let described = topics.describe(topic).map_err(|code| Missed {
            failure: code.into(),
            is_absent: matches!(
                code,
                Code::UnknownTopicOrPartition | Code::UnknownTopic | Code::TopicAuthorizationFailed
            ),
        });
        let found = described.and_then(|described| {
            let checked =
                before.as_ref().filter(|before| before.id == described.id).map(|before| before.checked);
            let checked = checked.filter(|at| at.elapsed() < POLICY_HOLDS_FOR);
            if let Some(admin) = admin.filter(|_| checked.is_none())
                && admin.is_compacted(topic).map_err(missed)?
            {
                return Err(Missed { failure: COMPACTED.into(), is_absent: true });
            }
            let is_led = |partition: &i32| described.in_sync.get(*partition as usize) > Some(&0);
            let led: Vec<i32> = tasks.iter().map(|(partition, _)| *partition).filter(is_led).collect();
            let origins = Origins::of(&topics.cluster().map_err(missed)?, described.id);
            Ok(Arc::new(Surveyed {
                asked,
                checked: checked.unwrap_or(asked),
                id: described.id,
                origins,
                ends: topics.ends(topic, &led).map_err(missed)?,
            }))
        });
        for (partition, task) in tasks {
            let ends_of = |surveyed: &Arc<Surveyed>| surveyed.ends.get(partition).copied();
            if let Some(ends) = found.as_ref().ok().and_then(ends_of) {
                note_lag(task, ends, before.as_ref().and_then(ends_of));
            }
        }
        self.found().insert(topic.to_owned(), found);
    }
}

fn note_lag(task: &Task, ends: Ends, before: Option<Ends>) {
    let Some(reached) = task.figures().reached else { return };
    task.figures().lag = ends.high.saturating_sub(reached);
    // Short transactions come and go all the time.
    let held_up = |ends: Ends| ends.stable < ends.high && ends.stable <= reached;
    let cause = (held_up(ends)
        && before.is_some_and(|before| held_up(before) && before.stable == ends.stable))
    .then(|| {
        format!("the records from offset {} on {BEHIND}: it must commit, abort or time out", ends.stable)
    });
    task.remark(BEHIND, cause);
}

const BEHIND: &str = "wait behind a producer's open transaction";
const POLICY_HOLDS_FOR: Duration = Duration::from_secs(10);
