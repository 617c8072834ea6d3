//! Sweeps a domain's entities for a new version of its logic, or removes those that an earlier one left behind. The
//! leader walks over them and submits events, so every replica changes the same at the same positions.
//!
//! | file | is |
//! |---|---|
//! | `job.rs` | which events an entity gets |
//! | `bookmark.rs` | how far a sweep is, and where the log keeps that |
//! | `link.rs` | the connection to this replica, on which the events go |
//! | `pace.rs` | how a sweep takes turns with clients |

mod bookmark;
mod job;
mod link;
mod pace;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use assize_client::AnswerOwned;
use assize_domain::{Domain, LogicVersion};
use assize_gate::{Gate, crew};
use assize_metrics::{Board, ShardNumbers, SweepReadings};
use assize_module::Sweeping;
use assize_shards::Scanned;
use assize_wire::outcome::Status;
use assize_wire::{DomainId, EntityId, ShardId};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};

use crate::boot::Replica;
use crate::config::{Agreed, Config};
use crate::faces::reachable;
use crate::scanner::Scanner;
use bookmark::{Bookmark, Place, SourceNames};
use job::{Found, Job, Task};
use link::Link;
use pace::Pace;

/// Starts the sweeps of the versions in `[logic]`. Each ends when it is complete, or when the sender is dropped.
pub(crate) fn start(config: &Config, replica: &Replica) -> io::Result<(Sweeps, Sender<Infallible>)> {
    let (sweeping, wanted) = bounded(0);
    let host = Host {
        scanner: Arc::clone(&replica.scanner),
        board: Arc::clone(&replica.board),
        gate: Arc::clone(&replica.gate),
        agreed: replica.agreed.clone(),
        address: reachable(replica.addresses[0]),
        wanted,
    };
    let sweeps = Sweeps { host: Arc::new(host), filled: Arc::new(replica.filled()), started: Arc::default() };
    for logic in replica.domains.versions() {
        let is_wanted = |domain: &dyn Domain| match (Job::of(domain), config.logic.get(domain.name())) {
            (Some(Job::Fill(_)), Some(wanted)) => *wanted >= logic.version,
            (Some(Job::Remove(_)), Some(wanted)) => *wanted == logic.version,
            _ => false,
        };
        if replica.domains.get(logic).is_some_and(is_wanted) {
            sweeps.start(logic)?;
        }
    }
    Ok((sweeps, sweeping))
}

/// The sweeps of one start of a replica. Each has a thread.
#[derive(Clone)]
pub(crate) struct Sweeps {
    host: Arc<Host>,
    filled: Arc<dyn Fn(LogicVersion) + Send + Sync>,
    /// Whether each is complete.
    started: Arc<Mutex<BTreeMap<LogicVersion, Arc<AtomicBool>>>>,
}

impl Sweeps {
    /// Starts the sweep of a version, unless that has none or it was started. Says how far it is.
    pub(crate) fn start(&self, logic: LogicVersion) -> io::Result<Sweeping> {
        let domains = self.host.gate.live_domains.get();
        let Some(domain) = domains.get(logic).filter(|domain| Job::of(*domain).is_some()) else {
            return Ok(Sweeping::Done);
        };
        let mut started = self.started.lock().unwrap_or_else(PoisonError::into_inner);
        let is_stuck = |it: &SweepReadings| {
            it.domain == domain.name() && it.version == logic.version && it.stuck.is_some()
        };
        match started.get(&logic) {
            Some(is_complete) if is_complete.load(Ordering::Relaxed) => return Ok(Sweeping::Done),
            Some(_) if self.host.board.read().sweeps.iter().any(is_stuck) => return Ok(Sweeping::Stuck),
            Some(_) => return Ok(Sweeping::UnderWay),
            None => {}
        }
        let Sweeps { host, filled, .. } = self.clone();
        let is_complete = Arc::new(AtomicBool::new(false));
        let completed = Arc::clone(&is_complete);
        crew::spawn("sweeper", move || {
            let domain = domains.get(logic).expect("it was found above");
            let job = Job::of(domain).expect("it was found above");
            if Sweeper::new(&host, domain, job).run() && matches!(job, Job::Fill(_)) {
                completed.store(true, Ordering::Relaxed);
                filled(logic);
            }
            host.board.clear_sweep(domain.name(), domain.version());
        })?;
        started.insert(logic, is_complete);
        Ok(Sweeping::UnderWay)
    }
}

/// What a sweep uses of its replica.
struct Host {
    scanner: Arc<Scanner>,
    board: Arc<Board>,
    gate: Arc<Gate>,
    agreed: Agreed,
    address: SocketAddr,
    /// Closes when the replica ends.
    wanted: Receiver<Infallible>,
}

/// Why a sweep does not go on just now.
#[derive(Debug)]
enum Halt {
    /// The replica ends, or a later version is in force.
    Unwanted,
    /// The version is not in force yet, or this replica does not lead.
    Waits,
    /// Something has failed that may work at the next try.
    Failed(String),
}

impl Host {
    fn pause(&self, pause: Duration) -> Result<(), Halt> {
        match self.wanted.recv_timeout(pause) {
            Err(RecvTimeoutError::Timeout) => Ok(()),
            _ => Err(Halt::Unwanted),
        }
    }

    fn check_leads(&self) -> Result<(), Halt> {
        if self.board.read().control.leads == 1 { Ok(()) } else { Err(Halt::Waits) }
    }

    fn step(&self, shard: ShardId, domain: DomainId, from: u32) -> Result<Scanned, Halt> {
        let step = self.scanner.step(shard, domain, from);
        step.ok_or_else(|| Halt::Failed(format!("shard {shard} does not answer")))
    }
}

/// One sweep, as one replica knows it.
struct Sweeper<'a> {
    host: &'a Host,
    domain: &'a dyn Domain,
    job: Job<'a>,
    names: SourceNames,
    /// The slots through this one include all that ran before the version came into force.
    switched: Option<u64>,
    bookmark: Bookmark,
    link: Link<'a>,
    pace: Pace,
    /// Entities that this replica has looked at, and those of them that got events.
    seen: u64,
    swept: u64,
    /// When the sweep last moved, or last had to wait for its version or for the leadership.
    moved_at: Instant,
    /// Whether the log of this replica says that it sweeps.
    is_announced: bool,
    stuck: Option<String>,
}

/// The events for a stretch of the walk.
struct Batch {
    tasks: Vec<Task>,
    /// Where the walk goes on once they are applied.
    next: Place,
}

/// An entity whose event was not applied.
struct Failure {
    entity: EntityId,
    answer: AnswerOwned,
}

impl<'a> Sweeper<'a> {
    fn new(host: &'a Host, domain: &'a dyn Domain, job: Job<'a>) -> Sweeper<'a> {
        let names = SourceNames::of(&host.agreed, domain);
        Sweeper {
            host,
            domain,
            job,
            link: Link::new(host, names.clone()),
            names,
            switched: None,
            bookmark: Bookmark::default(),
            pace: Pace::default(),
            seen: 0,
            swept: 0,
            moved_at: Instant::now(),
            is_announced: false,
            stuck: None,
        }
    }

    /// True once the sweep is complete, whichever replica has done it.
    fn run(mut self) -> bool {
        while self.host.pause(BETWEEN_TRIES).is_ok() {
            match self.go_on() {
                Ok(()) => return true,
                Err(Halt::Unwanted) => break,
                Err(Halt::Failed(why)) if self.switched.is_some() && self.host.check_leads().is_ok() => {
                    if self.moved_at.elapsed() >= STUCK_AFTER {
                        self.show_stuck(why);
                    }
                }
                Err(_) => {
                    self.moved_at = Instant::now();
                    self.is_announced = false;
                    self.stuck = None;
                }
            }
            self.link.close();
        }
        false
    }

    /// Follows the bookmark, and moves it to the end if this replica leads.
    fn go_on(&mut self) -> Result<(), Halt> {
        self.check_in_force()?;
        self.bookmark.catch_up(self.names.read(self.host)?);
        let end = Place::end(&self.host.agreed);
        if self.bookmark.place >= end {
            return Ok(());
        }
        let domain = self.domain.name();
        let is_fill = matches!(self.job, Job::Fill(_));
        // Most replicas with a removal in `[logic]` have nothing to remove.
        if is_fill || self.bookmark.is_stored {
            self.show();
        } else {
            self.host.board.clear_sweep(domain, self.domain.version());
        }
        self.host.check_leads()?;
        if is_fill && !std::mem::replace(&mut self.is_announced, true) {
            let percent = self.bookmark.place.percent_of(end);
            tracing::info!(domain, version = self.domain.version(), percent, "sweeping for a new version");
        }
        loop {
            let began = Instant::now();
            let batch = self.look()?;
            let next = batch.next;
            let is_own = self.carry_out(batch)?;
            if is_own && next == end {
                self.log_end();
            }
            if self.bookmark.place >= end {
                return Ok(());
            }
            self.moved_at = Instant::now();
            self.stuck = None;
            self.show();
            self.take_turns(began)?;
        }
    }

    /// An entity that the older logic creates behind the walk would be missed. So all its slots must be published.
    fn check_in_force(&mut self) -> Result<(), Halt> {
        let step = self.host.step(ShardId(0), self.domain.id(), u32::MAX)?;
        let version = Some(self.domain.version());
        if step.logic > version && matches!(self.job, Job::Fill(_)) {
            return Err(Halt::Unwanted);
        }
        if step.logic < version {
            return Err(Halt::Waits);
        }
        let switched = *self.switched.get_or_insert(step.examined.0);
        if self.host.board.read().control.published < switched { Err(Halt::Waits) } else { Ok(()) }
    }

    /// Walks on from the bookmark, within one shard.
    fn look(&mut self) -> Result<Batch, Halt> {
        let shard = self.bookmark.place.shard();
        let mut batch = Batch { tasks: Vec::new(), next: self.bookmark.place };
        for _ in 0..BATCH_STEPS {
            let step = self.host.step(shard, self.domain.id(), batch.next.within_shard())?;
            self.seen += step.entities.len() as u64;
            let (in_use, mut found): (Vec<Found>, Vec<Found>) = step
                .entities
                .into_iter()
                .partition(|(id, state)| state.is_none() && self.job.needs_state(*id));
            found.extend(self.link.read(self.domain.id(), in_use.into_iter().map(|(id, _)| id))?);
            batch.tasks.extend(self.job.tasks(&found, &self.host.agreed));
            batch.next = Place::after(shard, step.next);
            if step.next.is_none() || batch.tasks.len() >= BATCH_EVENTS {
                break;
            }
        }
        Ok(batch)
    }

    /// Has a batch applied, and moves the bookmark behind it. False if the log shows that an earlier leader has come
    /// further: then the bookmark moves there.
    fn carry_out(&mut self, batch: Batch) -> Result<bool, Halt> {
        if batch.tasks.is_empty() && !self.bookmark.is_stored && self.seen < STORED_FROM_ENTITIES {
            self.bookmark.place = batch.next;
            return Ok(true);
        }
        // A new leader's shards may not have run the last slots of the old one yet. An open runs behind those.
        let place = self.bookmark.place;
        self.bookmark.catch_up(self.link.open()?);
        if self.bookmark.place > place {
            return Ok(false);
        }
        let swept = job::entities_of(&batch.tasks).len() as u64;
        self.apply(batch.tasks)?;
        self.swept += swept;
        self.bookmark.catch_up(self.link.store(batch.next)?);
        Ok(true)
    }

    /// Returns once every entity has got its events, or needs none any more. An event of a client may have come first,
    /// so an entity whose event was not applied is read again (A22).
    fn apply(&mut self, mut tasks: Vec<Task>) -> Result<(), Halt> {
        let mut tries: u32 = 0;
        loop {
            // A module that mends a sweep, or goes back, takes the place of this one.
            self.check_in_force()?;
            let answers = self.link.submit(self.domain.id(), tasks.iter().map(|task| &task.event))?;
            let mut failures: Vec<Failure> = Vec::new();
            let unsent = tasks.split_off(answers.len());
            for (task, answer) in tasks.into_iter().zip(answers) {
                if answer.status != Status::Applied {
                    let failure = |entity| Failure { entity, answer: answer.clone() };
                    failures.extend(task.entities.into_iter().map(failure));
                }
            }
            if failures.is_empty() {
                return Ok(());
            }
            self.host.pause(RETRY_PAUSE_MAX.min(RETRY_PAUSE_FIRST * (1 << tries.min(16))))?;
            tries += 1;
            let mut again = job::entities_of(&unsent);
            again.extend(failures.iter().map(|failure| failure.entity));
            let found = self.link.read(self.domain.id(), again.into_iter())?;
            tasks = self.job.tasks(&found, &self.host.agreed);
            let left = job::entities_of(&tasks);
            failures.retain(|failure| left.contains(&failure.entity));
            if let Some(first) = failures.first().filter(|_| tries >= STUCK_AFTER_TRIES) {
                self.show_stuck(self.explain(first, failures.len() - 1, &found));
            }
        }
    }

    fn explain(&self, Failure { entity, answer }: &Failure, others: usize, found: &[Found]) -> String {
        let name = job::name_of(self.domain, *entity, found);
        let reason = match self.host.gate.live_domains.get().reason_name(self.domain.id(), answer.reason) {
            _ if answer.reason == 0 => String::new(),
            Some(reason) => format!(" ({reason})"),
            None => format!(" (reason {})", answer.reason),
        };
        let others = if others > 0 { format!(", and {others} more have failed") } else { String::new() };
        format!("its event for {name} ends as `{}`{reason}{others}", answer.status)
    }

    fn take_turns(&mut self, began: Instant) -> Result<(), Halt> {
        let evaluated: u64 = self.host.board.read().shards.iter().map(ShardNumbers::events).sum();
        let of_others = evaluated.saturating_sub(self.link.sent());
        self.host.pause(self.pace.pause_after(began, Instant::now(), of_others))?;
        self.host.check_leads()
    }

    fn log_end(&self) {
        let domain = self.domain.name();
        let entities = self.swept;
        match self.job {
            Job::Fill(_) => tracing::info!(domain, entities, "the sweep is complete"),
            Job::Remove(_) if entities > 0 => {
                tracing::info!(domain, entities, "removed what older logic left")
            }
            Job::Remove(_) => {}
        }
    }

    fn show_stuck(&mut self, why: String) {
        if self.stuck.as_ref() != Some(&why) {
            tracing::warn!(
                code = %"sweep-repeated", domain = self.domain.name(), version = self.domain.version(), why,
                "an event of a sweep was not applied, so the sweep waits there and tries again"
            );
        }
        self.stuck = Some(why);
        self.show();
    }

    fn show(&self) {
        self.host.board.write_sweep(SweepReadings {
            domain: self.domain.name().to_owned(),
            version: self.domain.version(),
            percent: self.bookmark.place.percent_of(Place::end(&self.host.agreed)),
            events: self.bookmark.events,
            stuck: self.stuck.clone(),
        });
    }
}

/// Nothing wakes the sweeper when its replica begins to lead, so it looks this often.
const BETWEEN_TRIES: Duration = Duration::from_secs(1);

/// A batch ends with the step that brings it to so many events, or after so many steps. Clients wait behind it.
const BATCH_EVENTS: usize = 1000;
const BATCH_STEPS: usize = 16;

/// A sweep that needs no event writes nothing to the log, unless a second walk would take long.
const STORED_FROM_ENTITIES: u64 = 1_000_000;

/// The pause before an entity's next try doubles from the first to the last of these.
const RETRY_PAUSE_FIRST: Duration = Duration::from_millis(20);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(10);

/// A race with a client fails an event once, and an election fails a try or two. Neither needs an operator.
const STUCK_AFTER_TRIES: u32 = 3;
const STUCK_AFTER: Duration = Duration::from_secs(10);
