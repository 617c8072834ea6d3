//! Lets other threads walk over the entities of this replica's shards, and find their failed events.

use std::time::Duration;

use assize_node::CoreMessage;
use assize_shards::{FailedWork, Scanned};
use assize_wire::{DomainId, ShardId};

use crate::questions::Questions;
use crate::reactor::Mailbox;

/// Asks cores for steps of a walk.
pub(crate) struct Scanner {
    /// The owner of each shard.
    owners: Vec<Mailbox>,
    pub(crate) questions: Questions<Scanned>,
    pub(crate) of_failed: Questions<FailedWork>,
}

impl Scanner {
    pub(crate) fn new(owners: Vec<Mailbox>) -> Scanner {
        Scanner { owners, questions: Questions::default(), of_failed: Questions::default() }
    }

    /// One step. None if there is no such shard, or its core does not answer.
    pub(crate) fn step(&self, shard: ShardId, domain: DomainId, from: u32) -> Option<Scanned> {
        let owner = self.owners.get(usize::from(shard.0))?;
        self.questions.ask(owner, |ask| CoreMessage::Scan { ask, shard, domain, from }, ANSWERED_WITHIN)
    }

    /// All that a shard has for an operator, or the failed event with one id. None likewise.
    pub(crate) fn failed_work(&self, shard: ShardId, only: Option<u64>) -> Option<FailedWork> {
        let owner = self.owners.get(usize::from(shard.0))?;
        self.of_failed.ask(owner, |ask| CoreMessage::FailedWork { ask, shard, only }, ANSWERED_WITHIN)
    }
}

const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
