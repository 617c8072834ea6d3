//! The way from HTTP into the engine: a thread that submits what came as any client does, over the wire protocol, under
//! the caller's keys, to whichever replica leads. A connection has one identity, so each identity gets a thread (S5).
//!
//! Each thread of the server has a gateway of its own (B35). The client library may wait for a name's address, so it
//! cannot run on that thread itself. Only the first gateway takes many identities, or threads, memory and the leader's
//! connections would multiply.

use std::collections::{BTreeMap, VecDeque};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use assize_client::{
    AnswerOwned, Client, ClientError, Completion, EntityRead, NewEvent, Options, Outcome, Ticket, Waker,
};
use assize_domain::TransactionReason;
use assize_gate::{Gate, crew};
use assize_wire::event::EventError;
use assize_wire::outcome::Status;
use assize_wire::submitters::Submitter;
use assize_wire::{ClusterId, DomainId, EntityId, EventKey, StreamTime};
use serde::Deserialize;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::bulletin::{Bulletin, Place};
use crate::problem::{DEADLINE_PASSED, NO_ROOM_FOR_KEYS, Problem};
use crate::quota::{Permit, Quota};
use crate::read_window::{Read, ReadWindow, Wanted};
use crate::stamps::LeaderClock;

/// Where events and reads go that came by HTTP.
#[derive(Clone, Debug)]
pub struct Gateway {
    by: Submitter,
    shared: Arc<Shared>,
    /// A permit for each event that is not decided.
    room: Quota,
    /// The same for reads, also those that go through the log: they never take the room of events (B30).
    read_room: Quota,
    waiting_max: usize,
}

#[derive(Debug)]
struct Shared {
    cluster: ClusterId,
    bulletin: Arc<Bulletin>,
    gate: Arc<Gate>,
    threads: Mutex<BTreeMap<Submitter, Way>>,
    clock: LeaderClock,
    /// The runtime of the connections.
    connections: OnceLock<Handle>,
    /// That of their thread, if it is pinned.
    cpu: Option<u32>,
    /// The gateway of the server's first thread, unless it is this one.
    first: Option<Arc<Shared>>,
}

impl Shared {
    fn send(self: &Arc<Shared>, by: Submitter, request: Request) -> Result<(), GatewayError> {
        let mut threads = self.threads();
        if !threads.contains_key(&by) {
            let max = threads.len();
            if let Some(first) = self.first.as_ref().filter(|_| max >= FURTHER_IDENTITIES_MAX) {
                drop(threads);
                return first.send(by, request);
            }
            let way = (max < IDENTITIES_MAX).then(|| Loop::start(Arc::clone(self), by)).flatten();
            threads.insert(by, way.ok_or(GatewayError::Identities { max })?);
        }
        let gathered: &mut Vec<Request> = &mut threads.get_mut(&by).expect("it was started above").gathered;
        gathered.push(request);
        if gathered.len() == 1 {
            // This runs after the connections that are ready now, so their requests share one wake and one frame.
            let shared = Arc::clone(self);
            self.connections.get_or_init(Handle::current).spawn(async move { shared.hand_on(by) });
        }
        Ok(())
    }

    fn threads(&self) -> MutexGuard<'_, BTreeMap<Submitter, Way>> {
        self.threads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn hand_on(&self, by: Submitter) {
        // A thread ends only under this lock, and not while requests are gathered for it.
        if let Some(Way { requests, waker, gathered }) = self.threads().get_mut(&by) {
            let _ = requests.send(std::mem::take(gathered));
            waker.wake();
        }
    }
}

/// To the thread of one identity.
#[derive(Debug)]
struct Way {
    requests: Sender<Vec<Request>>,
    waker: Waker,
    /// Requests that the thread has not been given yet.
    gathered: Vec<Request>,
}

/// What one caller wants.
#[derive(Debug)]
enum Request {
    Submit(Submission),
    Read(Read),
}

#[derive(Debug)]
struct Submission {
    events: Arc<Vec<NewEvent>>,
    order: Order,
    /// If nobody waits for the outcomes: told as soon as the events have keys and deadlines.
    accepted: oneshot::Sender<Vec<Accepted>>,
    /// Told once all of them are decided; none if nobody waits for that.
    decided: Option<oneshot::Sender<Vec<Submitted>>>,
    room: Permit,
}

/// In which order the events of one request take effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Order {
    /// In theirs, where they share an entity or a key.
    #[default]
    Entities,
    /// In any.
    Any,
}

/// An event that was taken in, to be submitted until its deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accepted {
    /// Its key: the caller's, or the one that was drawn.
    pub key: EventKey,
    /// Its deadline: the caller's, or the one that it was given.
    pub deadline: StreamTime,
}

/// What became of one event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Submitted {
    /// What it was submitted as.
    pub accepted: Accepted,
    /// What the log decided; none if its deadline passed and nobody answered.
    pub answer: Option<AnswerOwned>,
}

/// Why nothing was taken in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatewayError {
    /// An event is larger than the protocol allows. None of them was submitted.
    Event(EventError),
    /// No thread is left for another identity.
    Identities {
        /// How many have one.
        max: usize,
    },
    /// Too much is waited for already.
    Full {
        /// Events and reads that may be waited for.
        max: usize,
    },
}

impl Problem {
    /// Nothing was taken in.
    #[must_use]
    pub(crate) fn of_gateway(error: GatewayError) -> Problem {
        match error {
            GatewayError::Event(error) => Problem::malformed(error.to_string()),
            GatewayError::Identities { max } => {
                let detail = format!(
                    "a replica acts for at most {max} identities at once: ask another one, or wait a minute"
                );
                Problem::new(503, "Too many identities", detail)
            }
            GatewayError::Full { max } => {
                let detail = format!(
                    "{max} events or reads are waited for already ([http] waiting_max): send less at once, or try again \
                     later, under the same keys"
                );
                Problem::new(503, "Too much under way", detail)
            }
        }
    }

    /// Of an event that was not evaluated, with its reason in words; none of one that was.
    #[must_use]
    pub fn of(submitted: &Submitted, reason: Option<&str>) -> Option<Problem> {
        let Some(answer) = &submitted.answer else {
            let detail = format!(
                "its deadline passed without an answer: it may have taken effect, and it may still. To learn which, send it \
                 again under the same key with deadline_ns {}",
                submitted.accepted.deadline
            );
            return Some(Problem::new(504, "Outcome unknown", detail));
        };
        let (status, title, detail) = match answer.first_status {
            Status::Applied | Status::Rejected | Status::Duplicate => return None,
            Status::Conflict => (
                422,
                "Key in use",
                "this key is live with another event or for another identity. Draw a new one for a new event only: if this is a \
                 retry under another name, the event has taken effect, and a new key would apply it twice",
            ),
            Status::Full => {
                let detail = "as many keys are live as may be, each for one TTL after its event (`assizectl agreed` \
                    tells it): try again when some have run out, under the same key";
                (503, NO_ROOM_FOR_KEYS, detail)
            }
            Status::Expired => {
                let detail = "the deadline has passed, or is further ahead than keys live: this copy had no effect. \
                    An earlier one may have had, if its key has run out: give `since`, and this answer rules that out";
                (422, DEADLINE_PASSED, detail)
            }
            Status::Invalid if answer.reason == TransactionReason::TooLarge.number() => {
                (422, "Invalid event", "the transaction is too large, and nothing of it has taken effect")
            }
            Status::Invalid => (422, "Invalid event", "its domain cannot read the payload"),
            Status::Fault => (
                500,
                "Domain fault",
                "the domain's logic failed on this event, which changed nothing; the replica's log says why, and for a \
                 module so does `assize logs`. An operator may run it again: see `assizectl failed list`",
            ),
            Status::Busy | Status::NotLeader => (503, "Not admitted", "try again, under the same key"),
        };
        let reason = match (answer.reason, reason) {
            (0, None) => String::new(),
            (0, Some(words)) => format!(": {words}"),
            (number, None) => format!(" (reason {number})"),
            (number, Some(words)) => format!(": {words} (reason {number})"),
        };
        Some(Problem::new(status, title, format!("{detail}{reason}")))
    }
}

impl Gateway {
    /// Looks for the cluster's replicas, as the bulletin says where they are, once there is something to submit.
    #[must_use]
    pub fn new(cluster: ClusterId, bulletin: Arc<Bulletin>, gate: Arc<Gate>, waiting_max: usize) -> Gateway {
        let shared = Arc::new(Shared {
            cluster,
            bulletin,
            gate,
            threads: Mutex::default(),
            clock: LeaderClock::default(),
            connections: OnceLock::new(),
            cpu: None,
            first: None,
        });
        let room = || Quota::new(waiting_max);
        Gateway { by: Submitter::default(), shared, room: room(), read_room: room(), waiting_max }
    }

    /// One for the connections of this runtime, which hands their requests on. It shares the bounds and the clock.
    pub(crate) fn for_thread(
        &self,
        connections: &Handle,
        cpu: Option<u32>,
        first: Option<&Gateway>,
    ) -> Gateway {
        let shared = Shared {
            cluster: self.shared.cluster,
            bulletin: Arc::clone(&self.shared.bulletin),
            gate: Arc::clone(&self.shared.gate),
            threads: Mutex::default(),
            clock: self.shared.clock.clone(),
            connections: connections.clone().into(),
            cpu,
            first: first.map(|first| Arc::clone(&first.shared)),
        };
        Gateway { shared: Arc::new(shared), ..self.clone() }
    }

    /// The same for events that only read.
    pub(crate) fn reading(&self) -> Gateway {
        Gateway { room: self.read_room.clone(), ..self.clone() }
    }

    /// The same in this identity's name.
    pub(crate) fn acting_for(&self, by: Submitter) -> Gateway {
        Gateway { by, ..self.clone() }
    }

    /// The identity that it acts for.
    pub(crate) fn by(&self) -> Submitter {
        self.by
    }

    pub(crate) fn clock(&self) -> &LeaderClock {
        &self.shared.clock
    }

    /// Ends when the leader's clock was heard within the last second. Only an answer is sure to bring it.
    pub(crate) async fn hear_clock(&self) {
        if self.clock().now(Duration::from_secs(1)).is_none()
            && let Some(domain) = self.shared.gate.live_domains.get().iter().next()
        {
            // The replica reads in its own name, and tells nobody of the state.
            let _ = self.acting_for(Submitter::default()).read(domain.id(), EntityId(0)).await;
        }
    }

    /// Ends all threads, which give up what is not decided. Nobody may wait for an answer any more.
    pub fn close(&self) {
        for Way { requests, waker, .. } in std::mem::take(&mut *self.shared.threads()).into_values() {
            drop(requests);
            waker.wake();
        }
    }

    /// Submits events and waits until all of them are decided. Dropping the future gives them up: what is under way may
    /// take effect, and nothing is sent again.
    ///
    /// # Errors
    /// [`GatewayError`]
    pub async fn submit(
        &self,
        events: Arc<Vec<NewEvent>>,
        order: Order,
    ) -> Result<Vec<Submitted>, GatewayError> {
        let (decided, outcomes) = oneshot::channel();
        let accepted = self.take(events, order, Some(decided))?;
        // The thread says so much before it says what became of them.
        drop(accepted);
        Ok(outcomes.await.unwrap_or_else(|_| panic!("the gateway's thread has ended")))
    }

    /// Takes events in, to be submitted until they are decided, or until their deadlines: as long as this replica runs.
    ///
    /// # Errors
    /// [`GatewayError`]
    pub async fn accept(
        &self,
        events: Arc<Vec<NewEvent>>,
        order: Order,
    ) -> Result<Vec<Accepted>, GatewayError> {
        let accepted = self.take(events, order, None)?;
        Ok(accepted.await.unwrap_or_else(|_| panic!("the gateway's thread has ended")))
    }

    /// Reads an entity linearizably, from whichever replica leads.
    ///
    /// # Errors
    /// [`GatewayError::Full`]
    pub async fn read(&self, domain: DomainId, entity: EntityId) -> Result<EntityRead, GatewayError> {
        Ok(self.read_all(domain, &[entity]).await?.remove(0))
    }

    /// The same of several entities, some at a time.
    pub(crate) async fn read_all(
        &self,
        domain: DomainId,
        entities: &[EntityId],
    ) -> Result<Vec<EntityRead>, GatewayError> {
        let mut all = Vec::with_capacity(entities.len());
        for some in entities.chunks(self.waiting_max.div_ceil(16)) {
            let mut reads = Vec::new();
            for entity in some {
                let (answer, read) = oneshot::channel();
                let room = self.take_room(&self.read_room, 1)?;
                self.send(Request::Read(Read { wanted: Wanted::Entity(domain, *entity), answer, room }))?;
                reads.push(read);
            }
            for read in reads {
                all.push(read.await.unwrap_or_else(|_| panic!("the gateway's thread has ended")));
            }
        }
        Ok(all)
    }

    /// Runs a query at whichever replica leads. Its answer is the state of the result.
    pub(crate) async fn query(&self, query: NewEvent) -> Result<EntityRead, GatewayError> {
        query.check().map_err(GatewayError::Event)?;
        let (answer, read) = oneshot::channel();
        let room = self.take_room(&self.read_room, 1)?;
        self.send(Request::Read(Read { wanted: Wanted::Query(query), answer, room }))?;
        Ok(read.await.unwrap_or_else(|_| panic!("the gateway's thread has ended")))
    }

    fn take(
        &self,
        events: Arc<Vec<NewEvent>>,
        order: Order,
        decided: Option<oneshot::Sender<Vec<Submitted>>>,
    ) -> Result<oneshot::Receiver<Vec<Accepted>>, GatewayError> {
        events.iter().try_for_each(NewEvent::check).map_err(GatewayError::Event)?;
        let weight: usize = events.iter().map(NewEvent::weight).sum();
        // One transaction cannot come in parts.
        let room = self
            .take_room(&self.room, if events.len() == 1 { weight.min(self.waiting_max) } else { weight })?;
        let (accepted, told) = oneshot::channel();
        self.send(Request::Submit(Submission { events, order, accepted, decided, room }))?;
        Ok(told)
    }

    fn take_room(&self, room: &Quota, count: usize) -> Result<Permit, GatewayError> {
        room.take(count).ok_or(GatewayError::Full { max: self.waiting_max })
    }

    fn send(&self, request: Request) -> Result<(), GatewayError> {
        self.shared.send(self.by, request)
    }
}

/// The thread's state.
struct Loop {
    client: Client,
    shared: Arc<Shared>,
    by: Submitter,
    /// Where the client was told that the replicas are.
    places: BTreeMap<u8, Place>,
    /// The client has a site for each id below this. It learns of later members from the replicas.
    sites: usize,
    received: Receiver<Vec<Request>>,
    /// What came before any replica had welcomed the client: a deadline needs stream time.
    early: VecDeque<Request>,
    /// By number: what is not decided as a whole.
    open: BTreeMap<u64, Open>,
    of_tickets: BTreeMap<Ticket, (u64, usize)>,
    reads: ReadWindow,
    submissions: u64,
}

struct Open {
    tickets: Vec<Ticket>,
    done: Vec<Option<Submitted>>,
    left: usize,
    decided: Option<oneshot::Sender<Vec<Submitted>>>,
    room: Permit,
}

impl Loop {
    /// None if the host has no thread or descriptor left.
    fn start(shared: Arc<Shared>, by: Submitter) -> Option<Way> {
        let options = Options { cluster: shared.cluster, ..Options::default() };
        let sites = shared.bulletin.read().places.last_key_value().map_or(0, |(id, _)| usize::from(*id) + 1);
        let nowhere = vec![None; sites];
        let client = Client::of_replicas_as(&nowhere, options, shared.gate.acting_for(by)).ok()?;
        let ((requests, received), waker) = (channel(), client.waker().ok()?);
        let state = Loop {
            client,
            shared,
            by,
            places: BTreeMap::new(),
            sites,
            received,
            early: VecDeque::new(),
            open: BTreeMap::new(),
            of_tickets: BTreeMap::new(),
            reads: ReadWindow::default(),
            submissions: 0,
        };
        crew::spawn("gateway", move || state.run()).ok()?;
        Some(Way { requests, waker, gathered: Vec::new() })
    }

    /// Waits for requests. If none comes for long, the thread gives up its place and its connections.
    fn next_requests(&self) -> Option<Vec<Request>> {
        self.received.recv_timeout(IDLE).ok().or_else(|| {
            let mut threads = self.shared.threads();
            if !threads.get(&self.by)?.gathered.is_empty() {
                return Some(Vec::new());
            }
            self.received.try_recv().inspect_err(|_| drop(threads.remove(&self.by))).ok()
        })
    }

    fn run(mut self) {
        crate::threads::place(&self.shared.gate, self.shared.cpu);
        let mut swept: Instant = Instant::now();
        loop {
            if self.open.is_empty() && self.reads.is_empty() && self.early.is_empty() {
                // Its client looks for a leader as long as it is asked to wait: not for nobody.
                let Some(requests) = self.next_requests() else { return };
                self.early.extend(requests);
            }
            loop {
                match self.received.try_recv() {
                    Ok(requests) => self.early.extend(requests),
                    Err(TryRecvError::Empty) => break,
                    Err(TryRecvError::Disconnected) => return,
                }
            }
            self.follow_places();
            if self.client.is_welcomed() {
                while let Some(request) = self.early.pop_front() {
                    self.take(request);
                }
                self.reads.send(&mut self.client);
            }
            match self.client.poll(TURN) {
                Ok(done) if done.is_empty() => {}
                Ok(done) => {
                    self.shared.clock.set(self.client.stream_time());
                    done.into_iter().for_each(|completion| self.complete(completion));
                }
                Err(ClientError::Refused(why)) => {
                    self.shared.gate.trouble(format!("the leader refuses this replica: {why}"))
                }
                Err(error) => panic!("the gateway cannot wait for sockets: {error}"),
            }
            while let Some((number, states)) = self.client.poll_read() {
                self.shared.clock.set(self.client.stream_time());
                self.reads.answer(number, states);
            }
            if swept.elapsed() >= SWEPT_EVERY {
                swept = Instant::now();
                self.forget_abandoned();
            }
        }
    }

    /// Tells the client where replicas are that have said so, or that are elsewhere now.
    fn follow_places(&mut self) {
        let Some(places) = Some(&self.shared.bulletin.for_events.load().places)
            .filter(|places| **places != self.places)
            .cloned()
        else {
            return;
        };
        let gone = self.places.keys().filter(|id| !places.contains_key(id)).map(|id| usize::from(*id));
        gone.filter(|replica| *replica < self.sites).for_each(|replica| self.client.forget_address(replica));
        for (id, place) in &places {
            let replica = usize::from(*id);
            if replica >= self.sites || self.places.get(id) == Some(place) {
                continue;
            }
            place.client().into_iter().for_each(|address| self.client.set_address(replica, address));
        }
        self.places = places;
    }

    fn take(&mut self, request: Request) {
        match request {
            Request::Submit(submission) => self.submit(submission),
            Request::Read(read) => self.reads.push(read),
        }
    }

    fn submit(&mut self, Submission { events, order, accepted, decided, room }: Submission) {
        if decided.as_ref().is_some_and(oneshot::Sender::is_closed) {
            return;
        }
        let number = self.submissions;
        self.submissions += 1;
        self.client.set_domains(self.shared.gate.live_domains.get());
        let tickets = match order {
            Order::Entities => self.client.enqueue_in_order(&events),
            Order::Any => events.iter().map(|event| self.client.enqueue(event)).collect(),
        };
        let tickets =
            tickets.unwrap_or_else(|error| panic!("events that were looked at cannot be submitted: {error}"));
        self.of_tickets.extend(tickets.iter().enumerate().map(|(at, ticket)| (*ticket, (number, at))));
        // Who waits for the outcome hears the deadline with it. Until then a wrong one may be mended.
        let known =
            tickets.iter().filter(|_| decided.is_none()).filter_map(|ticket| self.client.pending(*ticket));
        let told = known.map(|(key, deadline)| Accepted { key, deadline }).collect();
        // Whoever waits for the outcomes only does not listen.
        let _ = accepted.send(told);
        if events.is_empty() {
            let _ = decided.map(|decided| decided.send(Vec::new()));
            return;
        }
        let (done, left) = (vec![None; events.len()], events.len());
        self.open.insert(number, Open { tickets, done, left, decided, room });
    }

    fn complete(&mut self, Completion { ticket, key, deadline, outcome }: Completion) {
        let Some((number, at)) = self.of_tickets.remove(&ticket) else {
            panic!("nobody submitted what completes as {ticket}");
        };
        let Some(open) = self.open.get_mut(&number) else {
            panic!("submission {number} is decided as a whole, and {ticket} belongs to it");
        };
        let answer = match outcome {
            Outcome::Answered(answer) => Some(answer),
            Outcome::Unknown => None,
        };
        open.done[at] = Some(Submitted { accepted: Accepted { key, deadline }, answer });
        open.left -= 1;
        if open.left == 0
            && let Some(open) = self.open.remove(&number)
        {
            let Open { done, decided, room, .. } = open;
            // Before the answer: who has it may send as much again at once.
            drop(room);
            // Whoever asked may be gone.
            let _ = decided.map(|decided| decided.send(done.into_iter().flatten().collect()));
        }
    }

    /// What nobody waits for any more is not sent again.
    fn forget_abandoned(&mut self) {
        let is_gone = |open: &Open| open.decided.as_ref().is_some_and(oneshot::Sender::is_closed);
        for (_, open) in self.open.extract_if(.., |_, open| is_gone(open)) {
            for ticket in open.tickets {
                if self.of_tickets.remove(&ticket).is_some() {
                    self.client.forget(ticket);
                }
            }
        }
        self.reads.forget_abandoned(&mut self.client);
        self.early.retain(|request| match request {
            Request::Submit(Submission { decided, .. }) => {
                !decided.as_ref().is_some_and(oneshot::Sender::is_closed)
            }
            Request::Read(read) => !read.answer.is_closed(),
        });
    }
}

/// So often at most it looks at all that is open.
const SWEPT_EVERY: Duration = Duration::from_millis(5);

const IDLE: Duration = Duration::from_secs(60);
const IDENTITIES_MAX: usize = 128;

/// Of each gateway but the first.
const FURTHER_IDENTITIES_MAX: usize = 4;

/// A wake that came to nothing is made up for after so long; so is a caller that went.
const TURN: Duration = Duration::from_millis(100);
