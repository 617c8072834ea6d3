//! Lets other threads walk over the entities of this replica's shards.

use std::time::Duration;

use assize_node::CoreMessage;
use assize_shards::Scanned;
use assize_wire::{DomainId, ShardId};

use crate::questions::Questions;
use crate::reactor::Mailbox;

/// Asks cores for steps of a walk.
pub(crate) struct Scanner {
    /// The owner of each shard.
    owners: Vec<Mailbox>,
    pub(crate) questions: Questions<Scanned>,
}

impl Scanner {
    pub(crate) fn new(owners: Vec<Mailbox>) -> Scanner {
        Scanner { owners, questions: Questions::default() }
    }

    /// One step. None if there is no such shard, or its core does not answer.
    pub(crate) fn step(&self, shard: ShardId, domain: DomainId, from: u32) -> Option<Scanned> {
        let owner = self.owners.get(usize::from(shard.0))?;
        self.questions.ask(owner, |ask| CoreMessage::Scan { ask, shard, domain, from }, ANSWERED_WITHIN)
    }
}

const ANSWERED_WITHIN: Duration = Duration::from_secs(10);
