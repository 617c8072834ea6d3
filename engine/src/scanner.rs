//! Lets other threads walk over the entities of this replica's shards.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use assize_node::CoreMessage;
use assize_shards::Scanned;
use assize_wire::{DomainId, ShardId};
use crossbeam_channel::{Sender, bounded};

use crate::reactor::Mailbox;

/// Asks cores for steps of a walk. The replica's own thread brings their answers.
pub(crate) struct Scanner {
    /// The owner of each shard.
    owners: Vec<Mailbox>,
    asks: AtomicU64,
    /// None once nobody brings answers any more.
    waiting: Mutex<Option<Waiting>>,
}

type Waiting = HashMap<u64, Sender<Scanned>>;

impl Scanner {
    pub(crate) fn new(owners: Vec<Mailbox>) -> Scanner {
        Scanner { owners, asks: AtomicU64::new(0), waiting: Mutex::new(Some(Waiting::new())) }
    }

    /// One step. None if there is no such shard, or its core does not answer.
    pub(crate) fn step(&self, shard: ShardId, domain: DomainId, from: u32) -> Option<Scanned> {
        let owner = self.owners.get(usize::from(shard.0))?;
        let (ask, (answer, answered)) = (self.asks.fetch_add(1, Ordering::Relaxed), bounded(1));
        self.waiting().as_mut()?.insert(ask, answer);
        owner.post(CoreMessage::Scan { ask, shard, domain, from });
        owner.wake();
        let scanned = answered.recv_timeout(ANSWERED_WITHIN).ok();
        self.waiting().as_mut()?.remove(&ask);
        scanned
    }

    pub(crate) fn answer(&self, ask: u64, scanned: Scanned) {
        if let Some(answer) = self.waiting().as_mut().and_then(|waiting| waiting.remove(&ask)) {
            // The caller may have given up just now.
            let _ = answer.send(scanned);
        }
    }

    /// The replica ends: nobody waits for a step any more.
    pub(crate) fn close(&self) {
        *self.waiting() = None;
    }

    fn waiting(&self) -> MutexGuard<'_, Option<Waiting>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
