//! The way of one call: the log counts an attempt, the request leaves, and the log hears how that has ended (I2).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use assize_client::{AnswerOwned, NewEvent};
use assize_domain::calls::{Calls, Request};
use assize_domain::{Domain, DomainId, Payload};
use assize_gate::Gate;
use assize_http::{Bulletin, Gateway, Order};
use assize_node::DueCall;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{RwLock, Semaphore};
use tokio::time::timeout;

use super::backlog::Backlog;
use super::keys::Keys;
use super::receiver::{Ended, Receiver};
use super::troubles::Troubles;
use crate::config::Destination;
use crate::sweeper::Sweeps;

pub(super) struct Caller {
    queues: BTreeMap<String, Queue>,
    gate: Arc<Gate>,
    gateway: Gateway,
    keys: Keys,
    sweeps: Sweeps,
    notes: Mutex<Notes>,
    /// Each call reads it from its attempt to its report.
    under_way: RwLock<()>,
}

/// The calls to one destination.
struct Queue {
    receiver: Arc<Receiver>,
    /// One for each request that may be under way.
    turns: Semaphore,
    /// One for each call that may wait for a turn.
    places: Semaphore,
    backlog: Mutex<Backlog>,
}

/// What the calls share. No task holds it while it waits.
struct Notes {
    /// These wait for a turn or for a step, and their timers may fire again meanwhile.
    taken: BTreeSet<DueCall>,
    /// Of the calls that cannot leave at all.
    barred: Backlog,
    is_held: bool,
    troubles: Troubles,
}

impl Caller {
    pub(super) fn new(
        destinations: &BTreeMap<String, Destination>,
        gate: Arc<Gate>,
        gateway: Gateway,
        keys: Keys,
        sweeps: Sweeps,
        bulletin: Arc<Bulletin>,
    ) -> Caller {
        let queue = |destination: &Destination| Queue {
            receiver: Arc::new(Receiver::new(destination.clone())),
            turns: Semaphore::new(destination.at_once.into()),
            places: Semaphore::new(PLACES),
            backlog: Mutex::new(Backlog::of_queue(destination.at_once)),
        };
        let queues = destinations.iter().map(|(name, it)| (name.clone(), queue(it))).collect();
        let troubles = Troubles::new(bulletin);
        let notes = Notes { taken: BTreeSet::new(), barred: Backlog::of_barred(), is_held: true, troubles };
        Caller { queues, gate, gateway, keys, sweeps, notes: Mutex::new(notes), under_way: RwLock::new(()) }
    }

    /// Returns when the replica ends, and the requests that are under way have had time for their reports (I17).
    pub(super) async fn run(self: Arc<Caller>, mut due: UnboundedReceiver<Vec<DueCall>>) {
        loop {
            let calls = match timeout(Duration::from_secs(1), due.recv()).await {
                Ok(Some(calls)) => calls,
                Ok(None) => return drop(timeout(LAST_REPORTS_WITHIN, self.under_way.write()).await),
                Err(_) => Vec::new(),
            };
            let notes = &mut *locked(&self.notes);
            notes.troubles.look(|| self.sweeps.leads());
            if notes.is_held && !self.sweeps.are_calls_held() {
                notes.is_held = false;
                notes.troubles.end(HELD);
            }
            for call in calls.into_iter().filter(|call| notes.taken.insert(*call)) {
                tokio::spawn(Arc::clone(&self).make(call));
            }
        }
    }

    async fn make(self: Arc<Caller>, call: DueCall) {
        let queue = self.queue_of(call);
        let turn = match queue {
            Some(queue) => queue.await_turn().await,
            None => None,
        };
        let Some((queue, turn)) = queue.zip(turn) else {
            let delay = match queue {
                Some(queue) => locked(&queue.backlog).postpone(Instant::now()),
                None => locked(&self.notes).barred.postpone(Instant::now()),
            };
            self.step(call.domain, |calls| calls.postpone(call.entity, delay.as_millis() as u32)).await;
            locked(&self.notes).taken.remove(&call);
            return;
        };
        let Ok(_under_way) = self.under_way.try_read() else { return };
        let began = Instant::now();
        let request = self.attempt(call, queue.receiver.timeout()).await;
        locked(&self.notes).taken.remove(&call);
        if let Some(request) = request {
            self.send(call.domain, queue, request, turn, began).await;
        }
    }

    /// None if the call must not leave. The operator hears why.
    fn queue_of(&self, call: DueCall) -> Option<&Queue> {
        let domains = self.gate.live_domains.get();
        let domain = domains.newest_of(call.domain)?;
        let to = domain.calls()?.destination(call.entity)?;
        let name = domain.name();
        let notes = &mut *locked(&self.notes);
        if notes.is_held {
            notes.troubles.raise(HELD, || HELD_TEXT.to_owned());
            return None;
        }
        let queue = self.queues.get(to).filter(|queue| queue.receiver.serves(name));
        if queue.is_none() {
            notes.troubles.raise(&format!("{name}.{to}"), || {
                format!(
                    "calls of {name} wait, because this replica has no section [calls.{to}] with \"{name}\" among its \
                     `domains`: add that to every replica"
                )
            });
        }
        queue
    }

    /// An answer comes only once enough replicas have computed it, and with it the state of the call.
    async fn attempt(&self, call: DueCall, within: Duration) -> Option<Request> {
        let answer =
            self.step(call.domain, |calls| calls.attempt(call.entity, within.as_millis() as u32)).await;
        let answer = answer.filter(AnswerOwned::took_effect)?;
        let domains = self.gate.live_domains.get();
        let domain: &dyn Domain = domains.newest_of(call.domain)?;
        domain.calls()?.request(call.entity, domain.notation()?.inspected(&answer.response)??)
    }

    async fn send(&self, domain: DomainId, queue: &Queue, request: Request, turn: Turn<'_>, began: Instant) {
        let receiver = Arc::clone(&queue.receiver);
        let sending = tokio::task::spawn_blocking(move || {
            // By now the log may have given up on this attempt, and an operator may have settled the call.
            let is_late = began.elapsed() > receiver.timeout();
            (
                if is_late {
                    Ended::Unsent("the log was too slow".to_owned())
                } else {
                    receiver.send(&request)
                },
                request,
            )
        });
        let Ok((ended, request)) = sending.await else { return };
        drop(turn);
        locked(&queue.backlog).note_turn(began.elapsed());
        locked(&self.notes).troubles.note_request(queue.receiver.url(), ended.failure());
        self.step(domain, |calls| calls.report(&request, &ended.heard())).await;
    }

    /// Submits a step, and waits for its answer.
    async fn step(&self, domain: DomainId, make: impl FnOnce(&dyn Calls) -> Payload) -> Option<AnswerOwned> {
        let Payload { version, bytes } = make(self.gate.live_domains.get().newest_of(domain)?.calls()?);
        let events = Arc::new(vec![NewEvent::new(domain, version, bytes).with_key(self.keys.next())]);
        self.gateway.submit(events, Order::Any).await.ok()?.pop()?.answer
    }
}

type Turn<'a> = tokio::sync::SemaphorePermit<'a>;

impl Queue {
    /// None if the call should be postponed. A call that waited for longer would count as a stuck timer.
    async fn await_turn(&self) -> Option<Turn<'_>> {
        let _place = self.places.try_acquire().ok()?;
        timeout(Duration::from_secs(2), self.turns.acquire()).await.ok()?.ok()
    }
}

fn locked<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

const PLACES: usize = 16_384;

/// The rest of a stop may take ten seconds, and the whole 15 (H9).
const LAST_REPORTS_WITHIN: Duration = Duration::from_secs(4);

const HELD: &str = "held";
const HELD_TEXT: &str = "this cluster was restored, so it holds all calls. Compare `assizectl calls list` with the \
    receivers' records, and then run `assizectl calls resume`, unless this is a rehearsal";
