//! A thread asks a core, and waits. The replica's own thread brings the answer.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use assize_node::CoreMessage;
use crossbeam_channel::{RecvTimeoutError, Sender, bounded};

use crate::reactor::Mailbox;

pub(crate) struct Questions<Answer> {
    asks: AtomicU64,
    /// None once nobody brings answers any more.
    waiting: Mutex<Option<HashMap<u64, Sender<Answer>>>>,
}

impl<Answer> Default for Questions<Answer> {
    fn default() -> Questions<Answer> {
        Questions { asks: AtomicU64::new(0), waiting: Mutex::new(Some(HashMap::new())) }
    }
}

impl<Answer> Questions<Answer> {
    /// Sends the message for a new number. None if no answer comes in time.
    pub(crate) fn ask(
        &self,
        core: &Mailbox,
        message: impl FnOnce(u64) -> CoreMessage,
        within: Duration,
    ) -> Option<Answer> {
        self.ask_while(core, message, within, || false)
    }

    /// The same, but after each such time it waits again if `waits` says so.
    pub(crate) fn ask_while(
        &self,
        core: &Mailbox,
        message: impl FnOnce(u64) -> CoreMessage,
        within: Duration,
        mut waits: impl FnMut() -> bool,
    ) -> Option<Answer> {
        let ask = self.asks.fetch_add(1, Ordering::Relaxed);
        let (answer, answered) = bounded(1);
        self.waiting().as_mut()?.insert(ask, answer);
        core.post(message(ask));
        core.wake();
        let answer = loop {
            match answered.recv_timeout(within) {
                Err(RecvTimeoutError::Timeout) if waits() => {}
                answer => break answer.ok(),
            }
        };
        self.waiting().as_mut()?.remove(&ask);
        answer
    }

    pub(crate) fn answer(&self, ask: u64, answer: Answer) {
        if let Some(asker) = self.waiting().as_mut().and_then(|waiting| waiting.remove(&ask)) {
            // The caller may have given up just now.
            let _ = asker.send(answer);
        }
    }

    /// The replica ends: nobody waits for an answer any more.
    pub(crate) fn close(&self) {
        *self.waiting() = None;
    }

    fn waiting(&self) -> MutexGuard<'_, Option<HashMap<u64, Sender<Answer>>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
