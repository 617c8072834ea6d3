//! Decides which rings of `assize serve` run. It does for each ring what a service manager does for a process.
//!
//! `engine/docs/operating/rings.md` promises what SIGHUP does, which failures restart a ring, and the exit code.

use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant, SystemTime};

use assize_domain::DomainRegistry;
use crossbeam_channel::{Receiver, Sender, at, never, select, unbounded};

use super::{Claim, RingError};
use crate::boot::BootError;
use crate::config::ConfigFile;
use crate::exit::{Exit, complain};
use crate::serve::{Life, Request, Setting};
use crate::signals::HANGUP;

/// All rings, in the order of the command line.
pub(super) struct Supervisor {
    rings: Vec<Watched>,
    domains: Arc<DomainRegistry>,
    /// The process is ending: no ring starts any more.
    stopping: bool,
}

impl Supervisor {
    pub(super) fn new(
        rings: impl Iterator<Item = (PathBuf, Claim)>,
        domains: Arc<DomainRegistry>,
    ) -> Supervisor {
        Supervisor {
            rings: rings.map(|(path, claim)| Watched::new(path, claim)).collect(),
            domains,
            stopping: false,
        }
    }

    /// Runs until no ring runs or may run again. The first ring whose last run failed gives the exit code.
    pub(super) fn run(mut self, requests: &Receiver<Request>) -> Exit {
        let (tell, ended) = unbounded();
        if self.rings.iter().all(|ring| ring.held) {
            assize_tools::host::notify_service_manager("READY=1");
        }
        while self.rings.iter().any(|ring| ring.running.is_some() || !self.stopping && ring.may_run_again()) {
            let due = self.rings.iter().enumerate().filter_map(|(index, ring)| Some((ring.due()?, index)));
            let due = due.min().filter(|_| !self.stopping);
            select! {
                recv(due.map_or_else(never, |(time, _)| at(time))) -> _ => {
                    let (_, index) = due.expect("only a ring that is due has a timer");
                    self.rings[index].start(index, &self.domains, &tell);
                }
                recv(ended) -> end => {
                    let (index, exit) = end.expect("this thread has a sender");
                    self.rings[index].handle_end(exit, self.stopping);
                }
                recv(requests) -> request => match request {
                    Ok(Request::Stop(HANGUP)) if self.stopping => {}
                    Ok(Request::Stop(HANGUP)) => self.rings.iter_mut().for_each(Watched::look),
                    Ok(request) => {
                        self.stopping |= matches!(request, Request::Stop(_));
                        self.rings.iter().for_each(|ring| ring.ask(request));
                    }
                    Err(_) => return complain(&"the signal thread has ended without a word", Exit::Internal),
                },
            }
        }
        self.rings.iter().map(|ring| ring.end).find(|end| *end != Exit::Success).unwrap_or(Exit::Success)
    }
}

/// One ring, whether it runs or not. It keeps its claim, so that it can always come back.
struct Watched {
    path: PathBuf,
    claim: Arc<Claim>,
    running: Option<(Sender<Request>, JoinHandle<()>)>,
    /// When it is to start. If it runs, it was asked to stop and starts after that.
    start_at: Option<Instant>,
    /// Whether its stop file was there at the last look.
    held: bool,
    /// The time of its configuration at the last look.
    modified: Option<SystemTime>,
    /// When it was restarted after a failure, within `RETRIES_WITHIN`.
    retries: Vec<Instant>,
    /// How its last run ended.
    end: Exit,
}

impl Watched {
    fn new(path: PathBuf, claim: Claim) -> Watched {
        let mut ring = Watched {
            path,
            claim: Arc::new(claim),
            running: None,
            start_at: Some(Instant::now()),
            held: false,
            modified: None,
            retries: Vec::new(),
            end: Exit::Success,
        };
        (ring.held, ring.modified) = ring.files();
        if ring.held {
            ring.hold();
        }
        ring
    }

    /// Whether the stop file is there, and the time of the configuration.
    fn files(&self) -> (bool, Option<SystemTime>) {
        (
            self.path.with_added_extension("stop").exists(),
            self.path.metadata().and_then(|file| file.modified()).ok(),
        )
    }

    /// Follows what the operator has changed. A ring whose files are the same stays as it is, also one that failed.
    fn look(&mut self) {
        let (held, modified) = self.files();
        let before =
            (std::mem::replace(&mut self.held, held), std::mem::replace(&mut self.modified, modified));
        if before == (held, modified) {
            return;
        }
        if held {
            return self.hold();
        }
        match ConfigFile::load(&self.path).map_err(BootError::Config).and_then(|file| self.claim.check(&file))
        {
            Ok(()) => {
                self.retries.clear();
                self.start_at = Some(Instant::now());
                self.ask(Request::Stop(HANGUP));
            }
            Err(error) => {
                tracing::error!(
                    code = %"ring-unchanged", ring = %self.claim.ring(),
                    "the replica stays as it is, because its configuration is refused: {error}"
                );
                // The operator may mend the cause in another file, and ask again.
                (self.held, self.modified) = before;
            }
        }
    }

    fn hold(&mut self) {
        tracing::warn!(code = %"ring-stopped", ring = %self.claim.ring(), "a stop file keeps the replica from running");
        self.start_at = None;
        self.ask(Request::Stop(HANGUP));
    }

    fn ask(&self, request: Request) {
        if let Some((requests, _)) = &self.running {
            // It may have ended just now.
            let _ = requests.send(request);
        }
    }

    /// A ring that keeps failing does not keep the process alive: the service manager can try as well.
    fn may_run_again(&self) -> bool {
        self.held || self.start_at.is_some() && self.retries.len() <= QUICK_RETRIES
    }

    fn due(&self) -> Option<Instant> {
        self.start_at.filter(|_| self.running.is_none())
    }

    fn start(&mut self, index: usize, domains: &Arc<DomainRegistry>, ended: &Sender<(usize, Exit)>) {
        self.start_at = None;
        let ((asked, requests), ended) = (unbounded(), ended.clone());
        let setting = Setting::Supervised(Arc::clone(&self.claim));
        let life = Life { path: self.path.clone(), domains: Arc::clone(domains), requests, setting };
        // The supervisor outlives every ring.
        let live = move || ended.send((index, RingError::exit_of(&life.live(None)))).unwrap_or_default();
        match thread::Builder::new().name("ring".to_owned()).spawn(live) {
            Ok(thread) => self.running = Some((asked, thread)),
            Err(error) => {
                let text = format!("starting a thread: {error} ring={}", self.claim.ring());
                self.handle_end(complain(&text, Exit::Host), false);
            }
        }
    }

    fn handle_end(&mut self, exit: Exit, stopping: bool) {
        // A panic there has ended the process already.
        let _ = self.running.take().map(|(_, thread)| thread.join());
        self.end = exit;
        self.retries.retain(|retry| retry.elapsed() < RETRIES_WITHIN);
        let (ring, code) = (self.claim.ring(), exit.code());
        if exit == Exit::Success {
            tracing::info!(%ring, "the replica has stopped");
        } else if exit.may_pass() && !stopping && !self.held {
            tracing::warn!(code, %ring, "the replica has failed and starts again");
            self.retries.push(Instant::now());
            let pause = if self.retries.len() <= QUICK_RETRIES { RETRY_AFTER } else { 10 * RETRY_AFTER };
            self.start_at = Some(Instant::now() + pause);
        } else {
            tracing::error!(code, %ring, "the replica has failed and stays down");
            // The operator asked for a restart before this failure was known.
            self.start_at = None;
        }
    }
}

const RETRY_AFTER: Duration = Duration::from_secs(1);
const QUICK_RETRIES: usize = 5;
const RETRIES_WITHIN: Duration = Duration::from_secs(300);
