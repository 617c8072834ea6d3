//! The thread that reads the stored stream for all subscribers: one batch for each at a time, in turn, so that one that
//! reads everything from the beginning delays the others by no more than that. What it holds does not grow with their
//! number; what they have not taken yet they hold themselves, a batch each.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use assize_gate::crew;
use assize_metrics::Board;
use assize_node::Fresh;
use assize_wire::Slot;
use tokio::sync::{Semaphore, oneshot};

use super::archive::{Archive, Batch, OutcomesStart};
use super::filter::Filter;
use super::outcome_line::Form;
use super::{After, Ended, OUTCOME_SUBSCRIBERS_MAX};

/// The way to the thread.
#[derive(Clone, Debug)]
pub struct Outcomes {
    requests: Sender<Request>,
    /// A place for each subscriber.
    pub(super) places: Arc<Semaphore>,
}

/// The cores' way to the thread (L10). No core waits here.
#[derive(Clone, Debug, Default)]
pub struct Tap(Arc<(AtomicBool, OnceLock<Sender<Request>>)>);

impl Tap {
    /// Whether somebody follows the stream, or has just done so.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.0.0.load(Ordering::Relaxed)
    }

    /// Hands over what a shard has published.
    pub fn give(&self, fresh: Fresh) {
        // If the thread has ended, so has everybody who could read this.
        if let Some(requests) = self.0.1.get() {
            let _ = requests.send(Request::Fresh(fresh));
        }
    }
}

/// Where somebody wants to begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Begin {
    /// Behind what is published now.
    Now,
    /// With the oldest outcome that is kept.
    Oldest,
    /// Behind a position.
    After(After),
}

/// Where somebody does begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Opened {
    pub(super) after: After,
    /// What is published now.
    pub(super) published: Slot,
}

/// What somebody wants next.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) after: After,
    /// Outcomes of higher slots are not wanted.
    pub(super) through: Slot,
    /// So many at most.
    pub(super) limit: u64,
    pub(super) form: Form,
    pub(super) filter: Filter,
    /// Whoever has heard nothing for so long is told so.
    pub(super) heartbeat: Duration,
}

#[derive(Debug)]
enum Request {
    Fresh(Fresh),
    Open(Begin, OpenedTo),
    Next(Wanted, oneshot::Sender<Result<Batch, Ended>>),
}

type OpenedTo = oneshot::Sender<Result<Opened, Ended>>;

impl Outcomes {
    /// Starts the thread. `board` is where the cores say how far they are.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(start: OutcomesStart, tap: &Tap, board: Arc<Board>) -> io::Result<Outcomes> {
        let (requests, received) = channel();
        tap.0.1.get_or_init(|| requests.clone());
        let (tap, waiting) = (Arc::downgrade(&tap.0), Vec::new());
        let run = move || {
            Keeper {
                archive: Archive::open(start),
                board,
                received,
                opening: Vec::new(),
                waiting,
                has_news: false,
                tap,
                asked: None,
            }
            .run()
        };
        crew::spawn("outcomes", run)?;
        Ok(Outcomes { requests, places: Arc::new(Semaphore::new(OUTCOME_SUBSCRIBERS_MAX)) })
    }

    /// Where a subscriber begins who wants to begin there.
    pub(super) async fn open(&self, from: Begin) -> Result<Opened, Ended> {
        let (answer, answered) = oneshot::channel();
        self.ask(Request::Open(from, answer), answered).await
    }

    /// The next outcomes, once there are any; a batch of none once nothing has come for a heartbeat, or when
    /// nothing more is wanted.
    pub(super) async fn next(&self, wanted: Wanted) -> Result<Batch, Ended> {
        let (answer, answered) = oneshot::channel();
        self.ask(Request::Next(wanted, answer), answered).await
    }

    async fn ask<T>(
        &self,
        request: Request,
        answered: oneshot::Receiver<Result<T, Ended>>,
    ) -> Result<T, Ended> {
        // The thread ends when the last of these does.
        let _ = self.requests.send(request);
        answered.await.unwrap_or_else(|_| panic!("the thread that reads the outcome stream has ended"))
    }
}

struct Keeper {
    /// Or why it cannot be read, for everybody who asks from now on.
    archive: Result<Archive, Ended>,
    board: Arc<Board>,
    received: Receiver<Request>,
    /// New subscribers. They begin once a round, so a flood of them stops nobody who follows.
    opening: Vec<(Begin, OpenedTo)>,
    waiting: Vec<Waiting>,
    /// Something came during the last round.
    has_news: bool,
    /// Weak, or the thread would keep its own channel open.
    tap: Weak<(AtomicBool, OnceLock<Sender<Request>>)>,
    /// When a subscriber last asked or waited.
    asked: Option<Instant>,
}

struct Waiting {
    wanted: Wanted,
    since: Instant,
    answer: oneshot::Sender<Result<Batch, Ended>>,
}

impl Keeper {
    fn run(mut self) {
        self.tell_if_unreadable();
        loop {
            // What is written is looked at all the time: what nobody noted before its segment is given up is lost here.
            let turn = match (self.has_news, self.waiting.is_empty()) {
                (true, _) => Duration::ZERO,
                (false, true) => IDLE_TURN,
                (false, false) => TURN,
            };
            match self.received.recv_timeout(turn) {
                Ok(request) => self.take(request),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            self.take_all();
            self.has_news = false;
            for (from, answer) in std::mem::take(&mut self.opening) {
                self.begin(from, answer);
            }
            if !self.waiting.is_empty() {
                self.asked = Some(Instant::now());
            }
            self.want_fresh();
            for waiting in std::mem::take(&mut self.waiting) {
                self.serve(waiting);
                // What the cores hand over must not pile up during a long round.
                self.take_all();
            }
            // Afterwards, since this reads the disk.
            self.advance();
        }
    }

    fn want_fresh(&self) {
        let wanted = self.archive.is_ok() && self.asked.is_some_and(|asked| asked.elapsed() < FRESH_KEPT_FOR);
        // The cores read this line in every turn, so it is written only when it changes.
        if let Some(tap) = self.tap.upgrade().filter(|tap| tap.0.load(Ordering::Relaxed) != wanted) {
            tap.0.store(wanted, Ordering::Relaxed);
        }
    }

    fn take_all(&mut self) {
        while let Ok(request) = self.received.try_recv() {
            self.take(request);
        }
    }

    /// It reads the disk, so it does nothing for a caller that has left.
    fn begin(&mut self, from: Begin, answer: OpenedTo) {
        if answer.is_closed() {
            return;
        }
        self.asked = Some(Instant::now());
        self.want_fresh();
        self.advance();
        // Whoever asked may be gone, here and below.
        let _ = answer.send(self.open(from));
    }

    fn take(&mut self, request: Request) {
        self.has_news = true;
        match request {
            Request::Fresh(fresh) => {
                if let Ok(archive) = &mut self.archive {
                    archive.push(fresh);
                }
            }
            Request::Open(from, answer) => self.opening.push((from, answer)),
            Request::Next(wanted, answer) => {
                self.waiting.push(Waiting { wanted, since: Instant::now(), answer });
            }
        }
    }

    fn advance(&mut self) {
        let Ok(archive) = &mut self.archive else { return };
        let (written, durable) = self.board.outcomes();
        if let Err(ended) = archive.advance(&written, &durable) {
            self.archive = Err(ended);
            self.tell_if_unreadable();
        }
    }

    fn tell_if_unreadable(&self) {
        if let Err(error) = &self.archive {
            tracing::error!(
                code = %"outcomes-unreadable", ?error,
                "the stored outcomes cannot be read: nobody can follow them until the next start"
            );
        }
    }

    fn open(&mut self, from: Begin) -> Result<Opened, Ended> {
        self.check_quarantine()?;
        let archive = self.archive.as_mut().map_err(|ended| ended.clone())?;
        // The last outcomes may not be stored yet. Whoever wants all that is published waits for them.
        let published = archive.complete().max(Slot(self.board.read().control.published));
        // What was given up meanwhile is noticed first.
        archive.check(After::Slot(published))?;
        let after = match from {
            Begin::Now => After::Slot(published),
            Begin::Oldest => archive.oldest(),
            Begin::After(after) => after,
        };
        archive.check(after)?;
        Ok(Opened { after, published })
    }

    fn serve(&mut self, waiting: Waiting) {
        if waiting.answer.is_closed() {
            return;
        }
        let Wanted { after, through, limit, form, ref filter, heartbeat } = waiting.wanted;
        let quarantine = self.check_quarantine();
        let archive = self.archive.as_mut().map_err(|ended| ended.clone());
        let batch =
            quarantine.and(archive).and_then(|archive| archive.batch(after, through, limit, form, filter));
        let over = |batch: &Batch| batch.after.whole_slot() >= through;
        let still = waiting.since.elapsed() >= heartbeat;
        match batch {
            Ok(batch) if batch.outcomes == 0 && !over(&batch) && !still => {
                // What holds nothing need not be looked through again.
                let wanted = Wanted { after: batch.after, ..waiting.wanted };
                self.waiting.push(Waiting { wanted, ..waiting });
            }
            Ok(batch) if batch.outcomes == 0 && !over(&batch) && !self.board.read().is_ready() => {
                drop(waiting.answer.send(Err(Ended::NotReady)));
            }
            answer => drop(waiting.answer.send(answer)),
        }
    }

    fn check_quarantine(&self) -> Result<(), Ended> {
        if self.board.is_quarantined() { Err(Ended::Quarantined) } else { Ok(()) }
    }
}

/// How often what is written is looked at while somebody waits for it, and while nobody does.
const TURN: Duration = Duration::from_millis(10);
const IDLE_TURN: Duration = Duration::from_millis(250);

/// Cores go on handing their outcomes over for so long after the last subscriber, who may be about to come back.
const FRESH_KEPT_FOR: Duration = Duration::from_secs(5);
