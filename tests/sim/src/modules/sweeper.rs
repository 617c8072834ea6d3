//! What `engine/src/sweeper.rs` does for one start of a replica, around the production [`Sweep`]. Each version has a
//! future in place of a thread, and a connection to its own replica. Pauses count the steps of the world.
//!
//! A few entities must make many batches here. So a scan is cut short, and a batch goes in several requests.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use assize_domain::DomainRegistry;
use assize_module::Sweeping;
use assize_node::CoreMessage;
use assize_node::agreed::Agreed;
use assize_node::sweep::{Advance, Answer, Cluster, Halt, Place, SMALL_BATCH_EVENTS, Sweep};
use assize_shards::Scanned;
use assize_wal::memory::Random;
use assize_wire::frame::FrameKind;
use assize_wire::message::{Consistency, EntityRef, Read};
use assize_wire::{DomainId, EngineVersion, EntityId, LogicVersion, ShardId, Slot};

use super::edition::TALLY;
use crate::checkers::Checkers;
use crate::frames::{Said, frame, hello, parse_frames, submit};
use crate::replica::Replica;
use crate::seeds::trace;
use crate::shape::{AGREED_STRIPE_BYTES, CLUSTER, Shape};

/// How far each version's sweeps are, as the publisher hears it.
pub(super) type Readings = Rc<RefCell<BTreeMap<u16, Sweeping>>>;

/// The sweeps of one start. They end with their replica.
#[derive(Default)]
pub(crate) struct Sweeper {
    pub(super) readings: Readings,
    running: Vec<Running>,
    scans: u64,
    scanned: BTreeMap<u64, Scanned>,
}

/// The sweeps of one version.
struct Running {
    version: u16,
    /// It returns whether they are complete.
    work: Pin<Box<dyn Future<Output = bool>>>,
    desk: Rc<Desk>,
    awaited: Awaited,
    socket: Option<usize>,
    received: Vec<u8>,
}

/// Where the future and the world leave things for each other.
struct Desk {
    ask: Cell<Option<Ask>>,
    told: Cell<Option<Told>>,
    standing: Cell<Standing>,
}

#[derive(Clone, Copy)]
struct Standing {
    leads: bool,
    published: Slot,
    engine: EngineVersion,
}

enum Ask {
    Pause(u64),
    Scan { shard: ShardId, domain: DomainId, from: u32 },
    Read(Vec<EntityRef>),
    Submit(Vec<Vec<u8>>),
}

enum Awaited {
    Pause(u64),
    Scan(u64),
    /// So many states or answers, and those that have come.
    Reply(usize, Reply),
}

#[derive(Default)]
struct Reply {
    states: BTreeMap<u32, Option<Vec<u8>>>,
    answers: BTreeMap<u32, Answer>,
}

enum Told {
    Nothing,
    Scanned(Scanned),
    Reply(Reply),
}

impl Sweeper {
    pub(crate) fn handle_scanned(&mut self, ask: u64, scanned: Scanned) {
        self.scanned.insert(ask, scanned);
    }

    pub(crate) fn reading(&self, version: u16) -> Option<Sweeping> {
        self.readings.borrow().get(&version).copied()
    }

    /// Whether it waits for the log.
    pub(crate) fn is_submitting(&self) -> bool {
        self.running.iter().any(|running| matches!(running.awaited, Awaited::Reply(..)))
    }

    /// Starts the sweeps of each version that has none yet.
    fn start(
        &mut self,
        domains: &Arc<DomainRegistry>,
        shape: &Shape,
        standing: Standing,
        random: &mut Random,
    ) {
        for logic in domains.versions().filter(|logic| logic.domain == TALLY) {
            if self.reading(logic.version).is_some() {
                continue;
            }
            self.readings.borrow_mut().insert(logic.version, Sweeping::UnderWay);
            let sweeps = Sweep::all_of(domains, logic, &agreed(shape), random.next_u64());
            let desk =
                Rc::new(Desk { ask: Cell::new(None), told: Cell::new(None), standing: Cell::new(standing) });
            let line = Line {
                desk: Rc::clone(&desk),
                readings: Rc::clone(&self.readings),
                logic,
                switched: None,
                random: Random(random.next_u64()),
            };
            self.running.push(Running {
                version: logic.version,
                work: Box::pin(line.run(sweeps)),
                desk,
                awaited: Awaited::Pause(0),
                socket: None,
                received: Vec::new(),
            });
        }
    }
}

impl Replica {
    /// Each sweep goes on whose wait is over.
    pub(crate) fn sweep(&mut self, checkers: &mut Checkers) {
        let standing = Standing {
            leads: self.leads().is_some(),
            published: self.watermarks().published,
            engine: EngineVersion(checkers.model.engine),
        };
        let domains = self.modules.domains();
        self.modules.sweeper.start(&domains, &self.shape, standing, &mut self.random);
        for mut running in std::mem::take(&mut self.modules.sweeper.running) {
            running.desk.standing.set(standing);
            if let Some(told) = self.poll_told(&mut running) {
                running.desk.told.set(Some(told));
                if let Poll::Ready(is_complete) =
                    running.work.as_mut().poll(&mut Context::from_waker(Waker::noop()))
                {
                    trace!(
                        "replica {}, version {}: swept {is_complete}",
                        self.shape.replica, running.version
                    );
                    self.hang_up(&mut running);
                    if is_complete {
                        checkers.swept(running.version);
                    }
                    continue;
                }
                self.carry_ask(&mut running, checkers);
            }
            self.modules.sweeper.running.push(running);
        }
    }

    fn poll_told(&mut self, running: &mut Running) -> Option<Told> {
        // The patience of a real sweeper may end at any moment, and its events may still be under way then.
        let gives_up = self.random.below(GIVES_UP_ONE_IN) == 0;
        let (count, reply) = match &mut running.awaited {
            Awaited::Pause(steps) => {
                *steps = steps.saturating_sub(1);
                return (*steps == 0).then_some(Told::Nothing);
            }
            Awaited::Scan(ask) => {
                let scanned = self.modules.sweeper.scanned.remove(ask).map(Told::Scanned);
                return scanned.or(gives_up.then_some(Told::Nothing));
            }
            Awaited::Reply(count, reply) => (*count, reply),
        };
        let socket = running.socket.expect("it has sent its request there");
        let mut is_lost = gives_up || !self.is_open(socket);
        running.received.extend(self.receive(socket));
        for said in parse_frames(&mut running.received) {
            match said {
                Said::Answers { answers, .. } => {
                    for (index, ended) in answers {
                        let answer =
                            Answer { status: ended.status, reason: ended.reason, response: ended.response };
                        reply.answers.insert(index, answer);
                    }
                }
                Said::States { states, .. } => reply.states.extend(states),
                Said::Refused { .. } => is_lost = true,
                Said::Welcome | Said::Pong => {}
            }
        }
        if is_lost {
            self.hang_up(running);
            return Some(Told::Nothing);
        }
        (reply.answers.len() + reply.states.len() == count).then(|| Told::Reply(std::mem::take(reply)))
    }

    fn carry_ask(&mut self, running: &mut Running, checkers: &mut Checkers) {
        running.awaited = match running.desk.ask.take().expect("a sweep waits only for what it has asked") {
            Ask::Pause(steps) => Awaited::Pause(steps),
            Ask::Scan { shard, domain, from } => {
                self.modules.sweeper.scans += 1;
                let ask = self.modules.sweeper.scans;
                let owner = usize::from(self.shape.layout().owner(shard).0);
                self.channels[self.cores.len()][owner].push_back(CoreMessage::Scan {
                    ask,
                    shard,
                    domain,
                    from,
                });
                Awaited::Scan(ask)
            }
            Ask::Read(entities) => {
                let read = Read { consistency: Consistency::Linearizable, entities: &entities };
                self.request(running, &frame(FrameKind::Read, 1, |out| read.encode(out)), entities.len())
            }
            Ask::Submit(events) => {
                events.iter().for_each(|event| checkers.submitted(event));
                self.request(running, &submit(1, &events), events.len())
            }
        };
    }

    fn request(&mut self, running: &mut Running, frame: &[u8], count: usize) -> Awaited {
        if !self.listening[0] || self.halted[0] {
            return Awaited::Pause(0);
        }
        let socket = *running.socket.get_or_insert_with(|| {
            let socket = self.connect(0);
            self.send(socket, &hello());
            socket
        });
        self.send(socket, frame);
        Awaited::Reply(count, Reply::default())
    }

    fn hang_up(&mut self, running: &mut Running) {
        running.received.clear();
        running.socket.take().into_iter().for_each(|socket| self.close(socket));
    }
}

/// How the sweeps of one version talk to their replica.
struct Line {
    desk: Rc<Desk>,
    readings: Readings,
    logic: LogicVersion,
    /// The slots through this one include all that ran before the version came into force.
    switched: Option<Slot>,
    random: Random,
}

impl Line {
    async fn run(mut self, sweeps: Vec<Sweep>) -> bool {
        for mut sweep in sweeps {
            while let Err(halt) = self.go_on(&mut sweep).await {
                if halt == Halt::Unwanted {
                    return false;
                }
                self.show(Sweeping::UnderWay);
                self.pause().await;
            }
        }
        self.show(Sweeping::Done);
        true
    }

    fn draw_batch_events(&mut self) -> usize {
        if self.random.below(2) == 0 { 1 } else { SMALL_BATCH_EVENTS }
    }

    /// Follows the bookmark, and moves it to the end if this replica leads.
    async fn go_on(&mut self, sweep: &mut Sweep) -> Result<(), Halt> {
        self.check_in_force().await?;
        sweep.catch_up(self).await?;
        while !sweep.is_complete() {
            if !self.desk.standing.get().leads {
                return Err(Halt::Waits);
            }
            sweep.set_batch_events(self.draw_batch_events());
            let advance = sweep.advance(self, Place::MAX).await;
            trace!(
                "version {}, {:?}: {advance:?} at {:x?}",
                self.logic.version,
                sweep.job(),
                sweep.bookmark()
            );
            if advance? == Advance::Moved {
                self.show(Sweeping::UnderWay);
            } else {
                self.show(Sweeping::Stuck);
                self.pause().await;
            }
            self.check_in_force().await?;
        }
        Ok(())
    }

    async fn check_in_force(&mut self) -> Result<(), Halt> {
        let step = self.scan(ShardId(0), TALLY, u32::MAX).await?;
        match step.logic.cmp(&Some(self.logic.version)) {
            std::cmp::Ordering::Greater => Err(Halt::Unwanted),
            std::cmp::Ordering::Equal
                if self.desk.standing.get().published >= *self.switched.get_or_insert(step.examined) =>
            {
                Ok(())
            }
            _ => Err(Halt::Waits),
        }
    }

    fn show(&self, sweeping: Sweeping) {
        self.readings.borrow_mut().insert(self.logic.version, sweeping);
    }

    async fn pause(&mut self) {
        let steps = self.random.below(PAUSE_STEPS_MAX);
        self.ask(Ask::Pause(steps)).await;
    }

    async fn ask(&self, ask: Ask) -> Told {
        self.desk.told.set(None);
        self.desk.ask.set(Some(ask));
        poll_fn(|_| self.desk.told.take().map_or(Poll::Pending, Poll::Ready)).await
    }

    async fn reply(&self, ask: Ask) -> Result<Reply, Halt> {
        let Told::Reply(reply) = self.ask(ask).await else { return Err(unanswered()) };
        Ok(reply)
    }
}

impl Cluster for Line {
    fn engine(&self) -> EngineVersion {
        self.desk.standing.get().engine
    }

    async fn scan(&mut self, shard: ShardId, domain: DomainId, from: u32) -> Result<Scanned, Halt> {
        let Told::Scanned(mut step) = self.ask(Ask::Scan { shard, domain, from }).await else {
            return Err(unanswered());
        };
        // The end of any range of hashes will do, also one that leaves the step empty.
        let cut = step.places.get(self.random.below(CUT_WITHIN) as usize).copied();
        if let Some(next) = cut.filter(|next| *next > from) {
            step.places.retain(|place| *place < next);
            step.entities.truncate(step.places.len());
            step.next = Some(next);
        }
        Ok(step)
    }

    async fn read(&mut self, domain: DomainId, entities: &[EntityId]) -> Result<Vec<Option<Vec<u8>>>, Halt> {
        let entities = entities.iter().map(|entity| EntityRef::new(domain, *entity)).collect();
        Ok(self.reply(Ask::Read(entities)).await?.states.into_values().collect())
    }

    async fn submit(&mut self, events: &[Vec<u8>]) -> Result<Vec<Answer>, Halt> {
        let mut answers = Vec::new();
        for events in events.chunks([3, 8, 40][self.random.below(3) as usize]) {
            answers.extend(self.reply(Ask::Submit(events.to_vec())).await?.answers.into_values());
        }
        Ok(answers)
    }
}

fn unanswered() -> Halt {
    Halt::Failed("its request gets no answer".into())
}

/// A sweep looks only at the cluster, the routing and the entities of an event.
fn agreed(shape: &Shape) -> Agreed {
    Agreed {
        cluster: CLUSTER,
        replicas: shape.replicas,
        copies: shape.copies,
        shard_count: shape.shards,
        warden_ttl_ns: shape.ttl_ns,
        warden_capacity: shape.warden_capacity.into(),
        entity_capacity: shape.entity_capacity.into(),
        event_payload_bytes_max: 4096,
        event_entities_max: 16,
        stripe_bytes_max: AGREED_STRIPE_BYTES,
        stripe_events_max: 8190,
        window_max: 8,
        capacity_window: 8,
        clock_skew_ns_max: shape.clock_skew_ns,
        clock_rate_error_ppm_max: shape.leases.clock_rate_error_ppm,
        routing_seed: shape.routing().seed,
        body_seed: crate::shape::BODY_SEED,
        domains: Vec::new(),
    }
}

const GIVES_UP_ONE_IN: u64 = 8000;
const PAUSE_STEPS_MAX: u64 = 600;

/// A step ends before one of so many first entities.
const CUT_WITHIN: u64 = 3;
