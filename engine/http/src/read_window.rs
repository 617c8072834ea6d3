//! The reads of one thread of the gateway (B33). They share a connection with events, and a core leaves a connection's
//! frames in the socket while many of its reads are open. So few requests go out at a time, and the others wait here.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use assize_client::{Client, EntityRead, NewEvent};
use assize_wire::{DomainId, EntityId, ReplicaId};
use tokio::sync::oneshot;

use crate::quota::Permit;

/// One read, and who waits for it.
#[derive(Debug)]
pub(crate) struct Read {
    pub(crate) wanted: Wanted,
    pub(crate) answer: oneshot::Sender<EntityRead>,
    pub(crate) room: Permit,
}

#[derive(Debug)]
pub(crate) enum Wanted {
    Entity(DomainId, EntityId),
    Query(NewEvent),
}

#[derive(Default)]
pub(crate) struct ReadWindow {
    waiting: VecDeque<Read>,
    /// By the client's number for the request.
    sent: BTreeMap<u64, Sent>,
}

/// One request: a query, or some entities.
struct Sent {
    reads: Vec<Read>,
    to: Option<ReplicaId>,
    at: Instant,
}

impl ReadWindow {
    pub(crate) fn push(&mut self, read: Read) {
        self.waiting.push_back(read);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.sent.is_empty()
    }

    /// Gives the client what the window has room for.
    pub(crate) fn send(&mut self, client: &mut Client) {
        while self.sent.len() < REQUESTS_MAX
            && let Some(first) = self.waiting.pop_front()
        {
            if first.answer.is_closed() {
                continue;
            }
            let mut reads = Vec::from([first]);
            let number = if let Wanted::Query(query) = &reads[0].wanted {
                client.enqueue_query(query).expect("its length was checked")
            } else {
                while reads.len() < ENTITIES_MAX
                    && let Some(next) = self.waiting.pop_front_if(|next| next.entity().is_some())
                {
                    reads.extend((!next.answer.is_closed()).then_some(next));
                }
                client.enqueue_reads(reads.iter().filter_map(Read::entity))
            };
            self.sent.insert(number, Sent { reads, to: client.leader(), at: Instant::now() });
        }
    }

    pub(crate) fn answer(&mut self, number: u64, states: Vec<EntityRead>) {
        let Some(sent) = self.sent.remove(&number) else { return };
        for (Read { answer, room, .. }, state) in sent.reads.into_iter().zip(states) {
            // Before the answer: who has it may ask again at once.
            drop(room);
            // Whoever asked may be gone.
            let _ = answer.send(state);
        }
    }

    /// What nobody waits for is not sent, and not sent again. A request keeps its place while the leader may still work
    /// on it, or callers that leave at once would send without a bound.
    pub(crate) fn forget_abandoned(&mut self, client: &mut Client) {
        self.waiting.retain(|read| !read.answer.is_closed());
        let leader = client.leader();
        let is_over = |sent: &Sent| {
            let may_run = leader.is_some() && sent.to == leader && sent.at.elapsed() < RUNS_WITHIN;
            !may_run && sent.reads.iter().all(|read| read.answer.is_closed())
        };
        for (number, _) in self.sent.extract_if(.., |_, sent| is_over(sent)) {
            client.forget_read(number);
        }
    }
}

impl Read {
    fn entity(&self) -> Option<(DomainId, EntityId)> {
        match self.wanted {
            Wanted::Entity(domain, entity) => Some((domain, entity)),
            Wanted::Query(_) => None,
        }
    }
}

/// Fewer than a core takes of one connection.
const REQUESTS_MAX: usize = 16;

/// Of one request. So many of the largest states are about as long as the answer to a query.
const ENTITIES_MAX: usize = 16;

/// A leader that is silent for so long is replaced. A request that is still open then will get no answer.
const RUNS_WITHIN: Duration = Duration::from_secs(10);
