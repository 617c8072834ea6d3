//! The threads that run sweeps, one for each version. `engine/node/src/sweep/` decides what they submit.
//!
//! | file | is |
//! |---|---|
//! | `link.rs` | the connection to this replica, on which the events go |
//! | `pace.rs` | how a sweep takes turns with clients |

mod link;
mod pace;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use assize_domain::{Domain, LogicVersion};
use assize_gate::{Gate, crew};
use assize_metrics::{Board, ShardNumbers, SweepReadings};
use assize_module::{Fit, STACK_BYTES, Sweeping, at_once};
use assize_node::sweep::{self, Advance, Halt, Job, MisfitSearch, Place, Searched, Sweep};
use assize_shards::Scanned;
use assize_wire::{DomainId, Hash, ShardId};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};

use crate::boot::Replica;
use crate::config::{Agreed, Config};
use crate::faces::reachable;
use crate::scanner::Scanner;
use link::Link;
use pace::{Pace, Stretch};

/// Starts the sweeps of the program's versions. Each waits until its version is in force, and ends when it is complete
/// or when the sender is dropped. Only a version in `[logic]` removes what older logic left.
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
    let sweeps = Sweeps {
        host: Arc::new(host),
        filled: Arc::new(replica.filled()),
        started: Arc::default(),
        search: Arc::default(),
    };
    for logic in replica.domains.versions() {
        let is_wanted = |domain: &dyn Domain| {
            Job::all_of(domain) != [Job::Remove] || config.logic.get(domain.name()) == Some(&logic.version)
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
    search: Arc<Mutex<Option<PausedSearch>>>,
}

/// A search that the repeat of a publish goes on with.
struct PausedSearch {
    /// Those of the version that it is for. Other code may migrate otherwise.
    version: (Option<String>, Option<Hash>),
    search: MisfitSearch,
    since: Instant,
}

impl Sweeps {
    /// Starts the sweep of a version, unless that has none or it was started. Says how far it is.
    pub(crate) fn start(&self, logic: LogicVersion) -> io::Result<Sweeping> {
        let domains = self.host.gate.live_domains.get();
        let Some(domain) = domains.get(logic).filter(|domain| !Job::all_of(*domain).is_empty()) else {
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
        let sweeps =
            Sweep::all_of(&domains, logic, &host.agreed, getrandom::u64().map_err(io::Error::other)?);
        // With a smaller stack it would interpret the module.
        let thread = std::thread::Builder::new().name("sweeper".into()).stack_size(STACK_BYTES);
        crew::spawn_as(thread, move || {
            let domain = domains.get(logic).expect("it was found above");
            let sweeper = Sweeper::new(&host, domain, sweeps);
            let is_removal = sweeper.is_removal();
            if sweeper.run() && !is_removal {
                completed.store(true, Ordering::Relaxed);
                filled(logic);
            }
            host.board.clear_sweep(domain.name(), domain.version());
        })?;
        started.insert(logic, is_complete);
        Ok(Sweeping::UnderWay)
    }

    pub(crate) fn leads(&self) -> bool {
        self.host.check_leads().is_ok()
    }

    /// Whether the cluster was restored, and nobody is known to have resumed its calls (I9).
    pub(crate) fn are_calls_held(&self) -> bool {
        at_once(sweep::are_calls_held(&mut Link::new(&self.host), &self.host.agreed)).unwrap_or(true)
    }

    /// Has the log say that calls may leave, unless it does.
    pub(crate) fn resume_calls(&self) -> Result<(), String> {
        let resume = || at_once(sweep::resume_calls(&mut Link::new(&self.host), &self.host.agreed));
        match self.are_calls_held().then(|| self.host.check_leads().and_then(|()| resume())) {
            None | Some(Ok(())) => Ok(()),
            Some(Err(Halt::Failed(why))) => Err(why),
            Some(Err(Halt::Waits | Halt::Unwanted)) => {
                Err("this replica does not lead: ask the one that does".into())
            }
        }
    }

    /// Looks for a while whether all entities fit the new indexes and the migrations of a version (A34, Z46).
    pub(crate) fn fit(&self, filling: &dyn Domain) -> Fit {
        let version = (filling.description(), filling.module().map(|facts| facts.hash));
        let mut paused = self.search.lock().unwrap_or_else(PoisonError::into_inner);
        let is_current = |it: &PausedSearch| it.version == version && it.since.elapsed() < SEARCH_KEPT_FOR;
        let mut search = paused.take().filter(is_current).map(|it| it.search).unwrap_or_default();
        let domains = self.host.gate.live_domains.get();
        let mut link = Link::new(&self.host);
        let began = Instant::now();
        while began.elapsed() < SEARCH_PAUSES_AFTER {
            match at_once(search.step(&mut link, &domains, &self.host.agreed, filling)) {
                Ok(Searched::AllFit(moved)) => return Fit::All { moved },
                Ok(Searched::Fails(why)) => return Fit::Fails(why),
                Ok(Searched::Misfit(why)) => return Fit::Misfit(why),
                Ok(Searched::GoesOn) => {}
                Err(_) => break,
            }
        }
        *paused = Some(PausedSearch { version, search, since: Instant::now() });
        Fit::Unknown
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

/// The sweep of one version, as one replica knows it.
struct Sweeper<'a> {
    host: &'a Host,
    domain: &'a dyn Domain,
    /// One for each job.
    sweeps: Vec<Sweep>,
    /// The slots through this one include all that ran before the version came into force.
    switched: Option<u64>,
    link: Link<'a>,
    pace: Pace,
    /// The most events of clients so far. They seem fewer while the shards have yet to count those of the sweep.
    of_clients: u64,
    /// When the sweep last moved, or last had to wait for its version or for the leadership.
    moved_at: Instant,
    /// Whether the log of this replica says that it sweeps.
    is_announced: bool,
    stuck: Option<String>,
}

impl<'a> Sweeper<'a> {
    fn new(host: &'a Host, domain: &'a dyn Domain, sweeps: Vec<Sweep>) -> Sweeper<'a> {
        Sweeper {
            host,
            domain,
            sweeps,
            link: Link::new(host),
            switched: None,
            pace: Pace::new(),
            of_clients: 0,
            moved_at: Instant::now(),
            is_announced: false,
            stuck: None,
        }
    }

    fn is_removal(&self) -> bool {
        self.sweeps[0].job() == Job::Remove
    }

    /// True once the sweep is complete, whichever replica has done it.
    fn run(mut self) -> bool {
        while self.pause(BETWEEN_TRIES).is_ok() {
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
            self.pace.note_failure();
            self.link.close();
        }
        false
    }

    /// Follows the bookmarks, and moves them to the end if this replica leads.
    fn go_on(&mut self) -> Result<(), Halt> {
        self.check_in_force()?;
        for sweep in &mut self.sweeps {
            at_once(sweep.catch_up(&mut self.link))?;
        }
        if self.sweeps.iter().all(Sweep::is_complete) {
            return Ok(());
        }
        let domain = self.domain.name();
        // Most replicas with a removal in `[logic]` have nothing to remove.
        if !self.is_removal() || self.sweeps[0].bookmark().is_stored {
            self.show();
        } else {
            self.host.board.clear_sweep(domain, self.domain.version());
        }
        self.host.check_leads()?;
        if !self.is_removal() && !std::mem::replace(&mut self.is_announced, true) {
            let percent = self.percent();
            tracing::info!(domain, version = self.domain.version(), percent, "backfilling for a new version");
        }
        let mut tries: u32 = 0;
        while let Some(next) = self.sweeps.iter().position(|sweep| !sweep.is_complete()) {
            // A module that mends a sweep, or goes back, takes the place of this one.
            self.check_in_force()?;
            let began = self.progress();
            self.sweeps[next].set_batch_events(self.pace.batch_events());
            let advance = at_once(self.sweeps[next].advance(&mut self.link, Place::MAX))?;
            self.moved_at = Instant::now();
            if let Advance::Stopped(why) = advance {
                tries += 1;
                self.pace.note_failure();
                if tries >= STUCK_AFTER_TRIES {
                    self.show_stuck(why);
                }
                self.host.pause(RETRY_PAUSE_MAX.min(RETRY_PAUSE_FIRST * (1 << (tries - 1).min(16))))?;
                self.host.check_leads()?;
            } else if !self.sweeps.iter().all(Sweep::is_complete) {
                tries = 0;
                self.stuck = None;
                self.show();
                self.take_turns(began)?;
            }
        }
        self.log_end();
        Ok(())
    }

    /// An entity that the older logic creates behind the walk would be missed. So all its slots must be published.
    fn check_in_force(&mut self) -> Result<(), Halt> {
        let step = self.host.step(ShardId(0), self.domain.id(), u32::MAX)?;
        let version = Some(self.domain.version());
        if step.logic > version && !self.is_removal() {
            return Err(Halt::Unwanted);
        }
        if step.logic < version {
            return Err(Halt::Waits);
        }
        let switched = *self.switched.get_or_insert(step.examined.0);
        if self.host.board.read().control.published < switched { Err(Halt::Waits) } else { Ok(()) }
    }

    fn take_turns(&mut self, began: Progress) -> Result<(), Halt> {
        let batch = self.progress().since(began);
        let pause = self.pace.note_batch(batch);
        self.pause(pause)?;
        self.host.check_leads()
    }

    fn pause(&mut self, pause: Duration) -> Result<(), Halt> {
        let began = self.progress();
        self.host.pause(pause)?;
        let paused = self.progress().since(began);
        self.pace.note_pause(paused);
        Ok(())
    }

    fn progress(&mut self) -> Progress {
        let evaluated: u64 = self.host.board.read().shards.iter().map(ShardNumbers::events).sum();
        self.of_clients = self.of_clients.max(evaluated.saturating_sub(self.link.sent()));
        Progress { at: Instant::now(), of_sweep: self.link.sent(), of_clients: self.of_clients }
    }

    fn log_end(&self) {
        let domain = self.domain.name();
        let entities: u64 = self.sweeps.iter().map(Sweep::swept).sum();
        if !self.is_removal() {
            tracing::info!(domain, entities, "the backfill is complete");
        } else if entities > 0 {
            tracing::info!(domain, entities, "removed what older logic left");
        }
    }

    fn show_stuck(&mut self, why: String) {
        if self.stuck.as_ref() != Some(&why) {
            tracing::warn!(
                code = %"sweep-repeated", domain = self.domain.name(), version = self.domain.version(),
                "an event of a backfill was not applied, so the backfill waits there and tries again"
            );
        }
        self.stuck = Some(why);
        self.show();
    }

    fn show(&self) {
        self.host.board.write_sweep(SweepReadings {
            domain: self.domain.name().to_owned(),
            version: self.domain.version(),
            percent: self.percent(),
            events: self.sweeps.iter().map(|sweep| sweep.bookmark().events).sum(),
            stuck: self.stuck.clone(),
        });
    }

    fn percent(&self) -> u8 {
        let sum: usize = self.sweeps.iter().map(|sweep| usize::from(sweep.bookmark().percent())).sum();
        (sum / self.sweeps.len()) as u8
    }
}

/// The events that a replica has evaluated until some moment.
#[derive(Clone, Copy)]
struct Progress {
    at: Instant,
    of_sweep: u64,
    of_clients: u64,
}

impl Progress {
    fn since(self, before: Progress) -> Stretch {
        Stretch {
            time: self.at - before.at,
            of_sweep: self.of_sweep - before.of_sweep,
            of_clients: self.of_clients - before.of_clients,
        }
    }
}

/// Nothing wakes the sweeper when its replica begins to lead, so it looks this often.
const BETWEEN_TRIES: Duration = Duration::from_millis(250);

/// A publish is answered after so long a search for a misfit, and its author repeats it.
const SEARCH_PAUSES_AFTER: Duration = Duration::from_secs(5);

/// A later repeat begins the search again, since the entities may have changed much.
const SEARCH_KEPT_FOR: Duration = Duration::from_secs(30);

/// The pause before an entity's next try doubles from the first to the last of these.
const RETRY_PAUSE_FIRST: Duration = Duration::from_millis(20);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(10);

/// A race with a client fails an event once, and an election fails a try or two. Neither needs an operator.
const STUCK_AFTER_TRIES: u32 = 3;
const STUCK_AFTER: Duration = Duration::from_secs(10);
