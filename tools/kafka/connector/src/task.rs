//! A task is the reader of one partition, or the writer. It begins again after any failure (K19).

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

use assize_api::KafkaTask;
use assize_domain::notation::moment;
use assize_tools::aside;

use crate::Failure;

/// What a task's thread shares with the others.
#[derive(Default)]
pub(crate) struct Task {
    over: AtomicBool,
    figures: Mutex<Figures>,
}

/// What the replica is told of a task.
#[derive(Default)]
pub(crate) struct Figures {
    name: String,
    pub(crate) records: u64,
    pub(crate) bad: u64,
    rate: u64,
    pub(crate) lag: u64,
    pub(crate) stopped: bool,
    pub(crate) last_error: Option<String>,
    /// A reader's next offset, or the slot that the writer has reached.
    pub(crate) reached: Option<u64>,
    /// The writer has written all outcomes through this stream time.
    pub(crate) written_ns: Option<u64>,
    reported: Option<(Instant, u64)>,
}

impl Task {
    pub(crate) fn named(name: String) -> Arc<Task> {
        Arc::new(Task { figures: Mutex::new(Figures { name, ..Figures::default() }), ..Task::default() })
    }

    /// Runs `work` on a thread until the task is over.
    pub(crate) fn start(
        name: String,
        mut work: impl FnMut(&Task) -> Result<(), Failure> + Send + 'static,
    ) -> Arc<Task> {
        let task = Task::named(name);
        let own = Arc::clone(&task);
        thread::spawn(move || {
            while own.goes_on() {
                if let Err(failure) = work(&own) {
                    own.fail(&failure);
                    // Time to hear from the group whether the task is still this program's.
                    thread::sleep(RETRIED_AFTER);
                }
            }
        });
        task
    }

    pub(crate) fn end(&self) {
        self.over.store(true, Ordering::Relaxed);
    }

    pub(crate) fn goes_on(&self) -> bool {
        !self.over.load(Ordering::Relaxed)
    }

    pub(crate) fn figures(&self) -> MutexGuard<'_, Figures> {
        self.figures.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn fail(&self, failure: &Failure) {
        let mut figures = self.figures();
        if !figures.stopped || figures.last_error.as_ref() != Some(&failure.0) {
            let now = moment::to_text(UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64);
            aside::say(format_args!("{now} {}: {failure}", figures.name));
        }
        (figures.stopped, figures.last_error) = (true, Some(failure.0.clone()));
    }

    /// Something is wrong that stops nothing.
    pub(crate) fn note_bad(&self, count: u64, what: String) {
        let mut figures = self.figures();
        (figures.bad, figures.last_error) = (figures.bad + count, Some(what));
    }

    /// Shows a condition that stops nothing, or takes it back when it is over. Its text has `sign` in it.
    pub(crate) fn remark(&self, sign: &str, condition: Option<String>) {
        let mut figures = self.figures();
        if !figures.stopped {
            let before = figures.last_error.take().filter(|text| !text.contains(sign));
            figures.last_error = condition.or(before);
        }
    }

    /// Its figures, with the rate since the last call.
    pub(crate) fn report(&self) -> KafkaTask {
        let mut figures = self.figures();
        let records = figures.records;
        if let Some((then, before)) = figures.reported.replace((Instant::now(), records)) {
            figures.rate = ((records - before) as f64 / then.elapsed().as_secs_f64()) as u64;
        }
        let Figures { bad, rate, lag, stopped, .. } = *figures;
        KafkaTask {
            name: figures.name.clone(),
            records,
            bad,
            rate,
            lag,
            stopped,
            last_error: figures.last_error.clone(),
        }
    }
}

/// Long enough to hear from the group that another one has the task, and not to take it back.
pub(crate) const RETRIED_AFTER: Duration = Duration::from_secs(2);

/// For a command that competes with a running task, which may fence it.
pub(crate) fn again<T>(mut work: impl FnMut() -> Result<T, Failure>) -> Result<T, Failure> {
    for _ in 0..4 {
        if let Ok(done) = work() {
            return Ok(done);
        }
        // The other side needs a moment to fail, and then waits longer than this.
        thread::sleep(RETRIED_AFTER / 8);
    }
    work()
}
