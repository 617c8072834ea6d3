//! Sweeps: the leader walks over a domain's entities and submits events for them, so every replica changes the same at
//! the same positions (A20 to A22, A34). A replica, the simulator and a restore each run this on their own [`Cluster`].
//!
//! | file | is |
//! |---|---|
//! | `job.rs` | what a version sweeps for, and which events an entity gets |
//! | `walk.rs` | the order of the entities, and one step through them |
//! | `bookmark.rs` | how far a job is, and where the log keeps that |
//! | `sender.rs` | the events of one ordered source |
//! | `held_calls.rs` | the source that lets the calls of a restored cluster leave |
//! | `misfits.rs` | the search for an entity that does not fit a new index or a migration |
//!
//! The functions are `async` only so that the simulator can run them between its other events.

mod bookmark;
mod held_calls;
mod job;
mod misfits;
mod sender;
mod walk;

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::{Domain, DomainRegistry, Event, SourceReason};
use assize_shards::Scanned;
use assize_wire::outcome::Status;
use assize_wire::source::{Command, SourceId, SweepNote};
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EngineVersion, EntityId, LogicVersion, ShardId};

use crate::agreed::Agreed;
pub use bookmark::Bookmark;
use bookmark::SourceNames;
pub use held_calls::{are_calls_held, resume_calls};
pub use job::Job;
use job::Task;
pub use misfits::{MisfitSearch, Searched};
use sender::Sender;
pub use walk::Place;
use walk::Walk;

/// What a sweep needs of the replica that it runs in.
pub trait Cluster {
    /// The version of the engine that is in force.
    fn engine(&self) -> EngineVersion;

    /// One step of a walk over a shard of this replica. The entities of domain 0 are the ordered sources.
    fn scan(
        &mut self,
        shard: ShardId,
        domain: DomainId,
        from: u32,
    ) -> impl Future<Output = Result<Scanned, Halt>>;

    /// The states of these entities, in their order.
    fn read(
        &mut self,
        domain: DomainId,
        entities: &[EntityId],
    ) -> impl Future<Output = Result<Vec<Option<Vec<u8>>>, Halt>>;

    /// Submits encoded events of one source, and returns an answer for each, in their order. This replica's shards have
    /// run them by then.
    fn submit(&mut self, events: &[Vec<u8>]) -> impl Future<Output = Result<Vec<Answer>, Halt>>;

    /// The next [`Cluster::submit`] will begin with these events, and they may run from now on. A later call has
    /// the same ones first.
    fn send_ahead(&mut self, _: &[Vec<u8>]) -> impl Future<Output = Result<(), Halt>> {
        async { Ok(()) }
    }
}

/// The least that keeps a sweep going at a fair rate. See [`Sweep::set_batch_events`].
pub const SMALL_BATCH_EVENTS: usize = 500;

/// How an event has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// Its status.
    pub status: Status,
    /// The reason for a rejection or for `invalid`.
    pub reason: u16,
    /// What it has returned.
    pub response: Vec<u8>,
}

/// Why a sweep does not go on just now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Halt {
    /// The replica ends, or a later version is in force.
    Unwanted,
    /// The version is not in force yet, or this replica does not lead.
    Waits,
    /// Something has failed that may work at the next try.
    Failed(String),
}

/// What one batch has come to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Advance {
    /// The bookmark has moved, or is where it was to go.
    Moved,
    /// The job waits at an entity, for this reason. The next batch reads the entity again (A22).
    Stopped(String),
}

/// One job of one version, as one replica knows it.
///
/// Any replica may call [`Sweep::catch_up`]. The leader calls [`Sweep::advance`] until [`Sweep::is_complete`], once all
/// slots of the earlier version are published. After a [`Halt`] it simply calls again.
pub struct Sweep {
    domains: Arc<DomainRegistry>,
    logic: LogicVersion,
    job: Job,
    agreed: Agreed,
    names: SourceNames,
    bookmark: Bookmark,
    /// None unless this sweep knows which numbers the log has taken.
    senders: Option<Senders>,
    /// From here on it looks for the id of its next sender. No two tries share one, so an open shuts earlier tries out.
    sender_from: u64,
    batch_events: usize,
    /// The last batch has stopped, so the next one has only one event.
    has_stopped: bool,
    /// Entities that this replica has looked at.
    seen: u64,
    /// Those of them that have got events.
    swept: u64,
}

struct Senders {
    events: Sender,
    place: Sender,
}

/// The events for a stretch of the walk.
struct Batch {
    tasks: Vec<Task>,
    /// Where the walk goes on once they are applied.
    next: Place,
    steps: usize,
}

impl Batch {
    fn at(next: Place) -> Batch {
        Batch { tasks: Vec::new(), next, steps: 0 }
    }
}

impl Sweep {
    /// The jobs of a version, in the order in which they run. No other replica or start may use the same `random`.
    #[must_use]
    pub fn all_of(
        domains: &Arc<DomainRegistry>,
        logic: LogicVersion,
        agreed: &Agreed,
        random: u64,
    ) -> Vec<Sweep> {
        let jobs = domains.get(logic).map(Job::all_of).unwrap_or_default();
        let sweep = |job| Sweep {
            domains: Arc::clone(domains),
            logic,
            job,
            agreed: agreed.clone(),
            names: SourceNames::of(agreed, logic, job),
            bookmark: Bookmark::first(agreed.shard_count),
            senders: None,
            sender_from: random,
            batch_events: SMALL_BATCH_EVENTS,
            has_stopped: false,
            seen: 0,
            swept: 0,
        };
        jobs.into_iter().map(sweep).collect()
    }

    /// What it sweeps for.
    #[must_use]
    pub fn job(&self) -> Job {
        self.job
    }

    /// How far it is, as far as this replica has seen.
    #[must_use]
    pub fn bookmark(&self) -> Bookmark {
        self.bookmark
    }

    /// Whether it has met all entities, whichever replica has led.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.bookmark.place >= Place::end(self.bookmark.shards)
    }

    /// The entities for which this replica has had events applied.
    #[must_use]
    pub fn swept(&self) -> u64 {
        self.swept
    }

    /// Each later batch ends with the step that brings it to so many events. That changes no event.
    pub fn set_batch_events(&mut self, events: usize) {
        self.batch_events = events;
    }

    /// The source in which 0.4.0 has kept the place of this version.
    #[must_use]
    pub fn released_place(&self) -> SourceId {
        SourceId::of(&self.names.released_place)
    }

    /// How far this job has come with an event of the log, if that was applied and has moved its bookmark.
    #[must_use]
    pub fn place_in(&self, event: &Event<'_>) -> Option<Place> {
        event.number().filter(|_| event.domain() == ENGINE)?;
        let (source, _) = SourceId::in_key(event.key());
        if source == SourceId::of(&self.names.events) {
            return SweepNote::of(event).map(|note| Place::decode(note.place));
        }
        let Command::Skip { through } = Command::parse(event.payload())? else { return None };
        let is_own =
            [&self.names.place, &self.names.released_place].iter().any(|name| SourceId::of(name) == source);
        is_own.then_some(Place::before(through))
    }

    /// Reads the bookmark as this replica's shards have it. That needs no leader, and writes nothing.
    ///
    /// # Errors
    /// [`Halt`]
    pub async fn catch_up(&mut self, cluster: &mut impl Cluster) -> Result<(), Halt> {
        self.bookmark.catch_up(self.names.read(cluster, self.agreed.shard_count).await?);
        Ok(())
    }

    /// Stores a bookmark of 0.4.0 under today's names, if there is one. Its own name depends on the cluster's id, so a
    /// restored cluster would not find it.
    ///
    /// # Errors
    /// [`Halt`]
    pub async fn carry_over(&mut self, cluster: &mut impl Cluster) -> Result<(), Halt> {
        self.catch_up(cluster).await?;
        if self.bookmark.place.walked > self.names.stored_place(cluster, self.agreed.shard_count).await? {
            self.senders = Some(self.open(cluster).await?);
        }
        Ok(())
    }

    /// Has the events of one batch applied, for entities up to `until`, and moves the bookmark behind them.
    ///
    /// # Errors
    /// [`Halt`]
    pub async fn advance(&mut self, cluster: &mut impl Cluster, until: Place) -> Result<Advance, Halt> {
        let mut senders = match self.senders.take() {
            Some(senders) => senders,
            None => {
                self.catch_up(cluster).await?;
                if self.pass_over(cluster, until).await? {
                    return Ok(Advance::Moved);
                }
                self.open(cluster).await?
            }
        };
        let mut batch = Batch::at(self.bookmark.place);
        let stop = self.apply(cluster, &mut senders.events, &mut batch, until).await?;
        self.has_stopped = stop.is_some();
        if let Some(why) = stop {
            return Ok(Advance::Stopped(why));
        }
        self.bookmark.place = self.bookmark.place.max(batch.next);
        // A carrier has stored a place, and a second request would wait behind the clients once more.
        let is_carried = !self.job.may_repeat() && !batch.tasks.is_empty();
        if !is_carried || batch.next >= until || self.is_complete() {
            senders.place.skip_through(cluster, self.bookmark.place.walked).await?;
        }
        self.senders = Some(senders);
        Ok(Advance::Moved)
    }

    /// Moves on without a word to the log, while that is harmless and no entity has needed an event. True if it has.
    async fn pass_over(&mut self, cluster: &mut impl Cluster, until: Place) -> Result<bool, Halt> {
        if self.bookmark.is_stored || !self.job.may_repeat() || self.seen >= STORED_FROM_ENTITIES {
            return Ok(self.is_complete());
        }
        let mut batch = Batch::at(self.bookmark.place);
        while batch.tasks.is_empty() && self.extend(cluster, &mut batch, until).await? {}
        if batch.tasks.is_empty() {
            self.bookmark.place = self.bookmark.place.max(batch.next);
        }
        Ok(batch.tasks.is_empty())
    }

    /// Takes the sources over. Whatever an earlier try has sent is decided after that, so the bookmark is exact.
    async fn open(&mut self, cluster: &mut impl Cluster) -> Result<Senders, Halt> {
        let events = self.open_source(cluster, &self.names.events.clone()).await?;
        let mut place = self.open_source(cluster, &self.names.place.clone()).await?;
        self.catch_up(cluster).await?;
        place.skip_through(cluster, self.bookmark.place.walked).await?;
        Ok(Senders { events, place })
    }

    async fn open_source(&mut self, cluster: &mut impl Cluster, name: &str) -> Result<Sender, Halt> {
        let key = SourceId::of(name).key_from(self.sender_from, self.agreed.routing());
        self.sender_from = SourceId::in_key(key).1.wrapping_add(1);
        Sender::open(cluster, name, self.bookmark.shards.into(), key).await
    }

    /// Takes the next step of the walk. False if the batch was complete.
    async fn extend(
        &mut self,
        cluster: &mut impl Cluster,
        batch: &mut Batch,
        until: Place,
    ) -> Result<bool, Halt> {
        let until = until.min(Place::end(self.bookmark.shards));
        let events = if self.has_stopped { 1 } else { self.batch_events };
        let steps = (BATCH_STEPS * self.batch_events).div_ceil(SMALL_BATCH_EVENTS);
        if batch.next >= until || batch.tasks.len() >= events || batch.steps == steps {
            return Ok(false);
        }
        let walk = Walk {
            domains: &self.domains,
            domain: self.logic.domain,
            routing: self.agreed.routing(),
            shards: self.bookmark.shards,
        };
        let (found, next) = walk.step(cluster, batch.next, until).await?;
        self.seen += found.len() as u64;
        batch.tasks.extend(self.job.tasks(self.domain(), &found, &self.agreed));
        batch.next = next;
        batch.steps += 1;
        if self.has_stopped && batch.tasks.len() > 1 {
            batch.tasks.truncate(1);
            batch.next = batch.tasks[0].place;
        }
        Ok(true)
    }

    /// Fills the batch, whose first events run meanwhile. Then moves the bookmark over the tasks up to the first that
    /// fails, and says why that one has.
    async fn apply(
        &mut self,
        cluster: &mut impl Cluster,
        sender: &mut Sender,
        batch: &mut Batch,
        until: Place,
    ) -> Result<Option<String>, Halt> {
        let mut events = Vec::new();
        let mut unsendable = None;
        while unsendable.is_none() && self.extend(cluster, batch, until).await? {
            let mut new = batch.tasks[events.len()..].iter();
            let engine = cluster.engine();
            let encode = |task| self.encode(task, sender, engine).map(|event| events.push(event));
            unsendable = new.try_for_each(encode).err();
            cluster.send_ahead(&events).await?;
        }
        let answers = if events.is_empty() { Vec::new() } else { cluster.submit(&events).await? };
        for (task, answer) in batch.tasks.iter().zip(answers) {
            if answer.status != Status::Applied {
                return self.explain(task, &answer).map(Some);
            }
            self.bookmark.place = task.place;
            self.bookmark.events += 1;
            self.swept += task.entities;
        }
        Ok(unsendable)
    }

    /// A task's event under the next number, or why it cannot be sent.
    fn encode(&self, task: &Task, sender: &mut Sender, engine: EngineVersion) -> Result<Vec<u8>, String> {
        let is_carried = !self.job.may_repeat();
        if is_carried && !engine.carries_sweeps() {
            return Err(NEEDS_UPGRADE.into());
        }
        let event = task.event.as_ref().map_err(String::clone)?;
        let encoded = sender.encode(self.logic, event, is_carried.then_some(task.place));
        encoded.map_err(|_| format!("its event for {} is too long", task.name(self.domain())))
    }

    /// Why the job waits at this entity. It is a [`Halt`] if the failure has nothing to do with the entity.
    fn explain(&self, task: &Task, &Answer { status, reason, .. }: &Answer) -> Result<String, Halt> {
        if let Some(reason) = SourceReason::from_number(reason) {
            return Err(Halt::Failed(format!("its events are refused: {reason}")));
        }
        if !matches!(status, Status::Rejected | Status::Fault | Status::Invalid | Status::Full) {
            return Err(Halt::Failed(format!("its events are {status}")));
        }
        let reason = match self.domains.reason_name(self.logic.domain, reason) {
            _ if reason == 0 => String::new(),
            Some(name) => format!(" ({name})"),
            None => format!(" (reason {reason})"),
        };
        Ok(format!("its event for {} ends as `{status}`{reason}", task.name(self.domain())))
    }

    fn domain(&self) -> &dyn Domain {
        self.domains.get(self.logic).expect("its job is one of this version")
    }
}

/// A small batch also ends after so many steps.
const BATCH_STEPS: usize = 16;

/// A job that may repeat and needs no event writes nothing to the log, unless a second walk would take long.
const STORED_FROM_ENTITIES: u64 = 1_000_000;

const NEEDS_UPGRADE: &str =
    "its events need engine version 10: finish the cluster's upgrade with `assizectl upgrade`";
