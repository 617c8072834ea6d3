//! One connection of the load: its socket and session, the batches under way on it and those to be sent again.
//!
//! It does not use the client's `Core`. That keeps a record for each event, which costs far more than 5 % of the load's
//! CPU time. It also chooses its own connections and requests, and hides `busy` and what it sends again. A load sets
//! the first two, and reports the others.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::time::Duration;

use assize_wire::ClusterId;
use assize_wire::frame::FrameKind;
use assize_wire::message::{Answer, Order, RefusedCode};
use assize_wire::outcome::Status;
use mio::net::TcpStream;
use mio::{Interest, Registry, Token};

use super::batch::{Batch, BatchState};
use super::rest::{Carrier, Rest};
use super::worker::Context;
use assize_client::{Session, SessionError, SessionEvent, SiteId, Sites, Stream, Tick};

/// One connection to the leader, up or down.
pub(super) struct Connection {
    token: Token,
    /// The finder's term in which `to` led; what is sent in another is not for it.
    term: u64,
    /// The leader's site, and there the port of the shard's owner; none while nobody leads.
    to: Option<(SiteId, SocketAddr)>,
    /// The site's own address, for when the owner's port cannot be reached from here.
    pub detour: Option<SocketAddr>,
    attempts: usize,
    lost_at: Tick,
    cluster: ClusterId,
    /// The shards whose keys this connection carries, in turn, each with the lane that they make.
    shards: Vec<(u16, usize)>,
    next_shard: usize,
    stream: Option<Box<dyn Carrier>>,
    session: Option<Session>,
    batches: Vec<Batch>,
    free: Vec<usize>,
    /// Batches to be sent, again or because there was no credit for them.
    waiting: VecDeque<usize>,
    connect_at: u64,
    last_heard: u64,
    /// When an answer of any kind came, or it began to owe some.
    answered_at: u64,
    /// When an answer came from a leader, it began to owe some, or its silence was last found strange.
    progress_at: u64,
    pub welcomed_once: bool,
    /// What the last lost connection met, for people.
    pub last: String,
}

impl Connection {
    pub(super) fn new(token: Token, cluster: ClusterId, shards: Vec<(u16, usize)>) -> Connection {
        Connection {
            token,
            term: 0,
            to: None,
            detour: None,
            attempts: 0,
            lost_at: Tick::default(),
            cluster,
            shards,
            next_shard: 0,
            stream: None,
            session: None,
            batches: Vec::new(),
            free: Vec::new(),
            waiting: VecDeque::new(),
            connect_at: 0,
            last_heard: 0,
            answered_at: 0,
            progress_at: 0,
            welcomed_once: false,
            last: String::new(),
        }
    }

    /// Whether [`Connection::attend`] has something to do, now or later.
    pub(super) fn needs_attention(&self) -> bool {
        self.stream.is_none() || !self.waiting.is_empty()
    }

    /// Batches that are not answered in full.
    pub(super) fn outstanding(&self) -> usize {
        self.batches.len() - self.free.len()
    }

    /// Events that are not answered.
    pub(super) fn unanswered(&self) -> u64 {
        let open = self.batches.iter().filter(|batch| batch.state != BatchState::Free);
        open.map(|batch| u64::from(batch.missing)).sum()
    }

    /// The shard for whose owner this is.
    pub(super) fn shard(&self) -> usize {
        usize::from(self.shards[0].0)
    }

    /// Another replica leads, at this address for this connection, or none does. What was under way goes again.
    pub(super) fn follow(
        &mut self,
        term: u64,
        to: Option<(SiteId, SocketAddr)>,
        context: &mut Context<'_>,
        now: u64,
    ) {
        let is_owed = self.session.as_ref().is_some_and(Session::is_waiting);
        // While nobody leads the old connection stays: what is under way may still be answered.
        if to.is_some() && self.stream.is_some() && (self.to != to || is_owed) {
            self.close(context, "another replica leads".into());
        }
        // One that is down was perhaps lost after the leader was last heard of, and before this thread took that in.
        if to.is_some() && self.stream.is_none() {
            self.attempts = 0;
            self.connect_at = now;
            self.lost_at = Tick::default();
        }
        if to.is_some() {
            self.to = to;
        }
        self.term = term;
        context.attention = true;
    }

    /// Connects and sends again what is due. Returns when it next needs attention.
    pub(super) fn attend(
        &mut self,
        registry: &Registry,
        sites: &Sites,
        context: &mut Context<'_>,
        now: u64,
    ) -> u64 {
        if self.stream.is_none() {
            // A lost one is made again only after the leader was heard of: it may be gone.
            let confirmed = context.finder.leader().is_some_and(|found| found.confirmed_at >= self.lost_at);
            return match self.to {
                Some(to) if confirmed && self.connect_at <= now => {
                    self.connect(registry, sites, to, context, now);
                    if self.stream.is_none() { self.connect_at } else { u64::MAX }
                }
                Some(_) if confirmed => self.connect_at,
                _ => u64::MAX,
            };
        }
        let mut next = u64::MAX;
        for _ in 0..self.waiting.len() {
            let Some(at) = self.waiting.pop_front() else { break };
            let due = self.batches[at].retry_at;
            if due > now {
                next = next.min(due);
                self.waiting.push_back(at);
            } else if !self.send(at, context, now) {
                self.waiting.push_back(at);
            }
        }
        next
    }

    /// Whether a new batch may be started.
    pub(super) fn has_room(&self, context: &Context<'_>) -> bool {
        if !self.is_current(context) {
            return false;
        }
        let session = self.session.as_ref().filter(|session| session.is_welcomed());
        session.is_some_and(|session| {
            self.waiting.is_empty()
                && self.outstanding() < context.depth
                && session.credit_left() >= (context.plan.batch as u32).min(session.credit())
        })
    }

    /// Whether it leads to the leader.
    fn is_current(&self, context: &Context<'_>) -> bool {
        self.term == context.finder.term() && context.finder.leader().is_some()
    }

    /// Whether a shard's events go over it.
    pub(super) fn carries(&self, shard: u16) -> bool {
        self.shards.iter().any(|(carried, _)| *carried == shard)
    }

    /// Makes a new batch for the shard whose turn it is, and sends it.
    pub(super) fn start(&mut self, context: &mut Context<'_>, intended: u64, now: u64) {
        let (shard, lane) = self.shards[self.next_shard];
        self.next_shard = (self.next_shard + 1) % self.shards.len();
        self.begin((shard, lane), intended, context, now);
    }

    /// Makes a new batch for this shard, and sends it.
    pub(super) fn start_for(&mut self, shard: u16, context: &mut Context<'_>, now: u64) {
        let of_shard = self.shards.iter().find(|(carried, _)| *carried == shard);
        let (shard, lane) = *of_shard.expect("it carries the shard");
        self.begin((shard, lane), now, context, now);
    }

    fn begin(&mut self, (shard, lane): (u16, usize), intended: u64, context: &mut Context<'_>, now: u64) {
        let at = self.free.pop().unwrap_or_else(|| {
            self.batches.push(Batch::default());
            self.batches.len() - 1
        });
        let batch = &mut self.batches[at];
        batch.clear(shard, lane, intended);
        context.fill(batch, now);
        if !self.send(at, context, now) {
            self.waiting.push_back(at);
            context.attention = true;
        }
    }

    /// Sends the open events of a batch, as far as the credit goes; false if it must wait.
    fn send(&mut self, at: usize, context: &mut Context<'_>, now: u64) -> bool {
        if !self.is_current(context) {
            return false;
        }
        let Some(session) = self.session.as_mut().filter(|session| session.is_welcomed()) else {
            return false;
        };
        let batch = &mut self.batches[at];
        // Credit for most of the rest is waited for, or a rest would go out in ever smaller pieces.
        if session.credit_left() < batch.missing.min(session.credit().div_ceil(2)) {
            return false;
        }
        let count = batch.choose(session.credit_left());
        if batch.resubmitted {
            context.stats.resubmitted += u64::from(count);
        }
        if !session.is_waiting() {
            self.last_heard = now;
            self.answered_at = now;
            self.progress_at = now;
        }
        batch.state = BatchState::Sent;
        batch.hint_us = None;
        if session.output().is_empty() {
            context.to_flush.push(self.token.0);
        }
        session.submit_in(Order::Any, at as u64, count, batch.chosen());
        // What is small goes together with what else this turn sends: a system call costs more than an event.
        if session.output().len() >= SENT_AT_ONCE_BYTES {
            self.flush(context, now);
        }
        true
    }

    fn connect(
        &mut self,
        registry: &Registry,
        sites: &Sites,
        (site, address): (SiteId, SocketAddr),
        context: &mut Context<'_>,
        now: u64,
    ) {
        let address = self.detour.filter(|_| self.attempts % 2 == 1).unwrap_or(address);
        let http = context
            .plan
            .http
            .as_ref()
            .map(|http| (http, &http.places[(self.token.0 + self.attempts) % http.places.len()]));
        let address = http.map_or(address, |(_, (_, address))| *address);
        self.attempts += 1;
        let connected = TcpStream::connect(address).and_then(|mut stream| -> io::Result<Box<dyn Carrier>> {
            registry.register(&mut stream, self.token, Interest::READABLE | Interest::WRITABLE)?;
            // Without it a small request waits for the acknowledgement of the one before.
            stream.set_nodelay(true)?;
            let (Some((targets, (host, _))), Some(leader)) = (http, context.finder.leader()) else {
                return Ok(Box::new(sites.stream(site, stream)?));
            };
            let stream = match &context.plan.identity {
                None => Stream::plain(stream),
                Some(identity) => Stream::tls(
                    stream,
                    identity,
                    (0, host.rsplit_once(':').unwrap_or_default().0),
                    assize_tls::Protocol::Http,
                )?,
            };
            Ok(Box::new(Rest::new(stream, host, targets, &leader.welcome)))
        });
        match connected {
            Ok(stream) => {
                self.stream = Some(stream);
                self.session = Some(Session::new(self.cluster));
                self.last_heard = now;
                self.answered_at = now;
                self.progress_at = now;
            }
            Err(error) => self.lose(context, now, format!("{address}: {error}")),
        }
    }

    /// Looks after a connection that owes something: is the replica there, and does it lead? Closes one that does not
    /// even answer pings.
    pub(super) fn check_silence(&mut self, context: &mut Context<'_>, now: u64) {
        let Some(session) = self.session.as_mut().filter(|session| session.is_waiting()) else {
            return;
        };
        let is_over = |since: u64, limit: Duration| now.saturating_sub(since) > limit.as_nanos() as u64;
        if is_over(self.last_heard, context.plan.silence_timeout)
            || is_over(self.answered_at, context.plan.answer_timeout)
        {
            return self.lose(context, now, "the connection fell silent".into());
        }
        if is_over(self.progress_at, context.plan.request_timeout) {
            self.progress_at = now;
            if session.is_welcomed() {
                session.ping();
            }
            if self.is_current(context) {
                context.finder.handle_stalled(Tick(now));
            }
            self.flush(context, now);
        }
    }

    /// The socket is ready for something.
    pub(super) fn handle_ready(&mut self, context: &mut Context<'_>, now: u64) {
        self.flush(context, now);
        if let Err(why) = self.receive(context, now) {
            self.lose(context, now, why);
        }
    }

    fn receive(&mut self, context: &mut Context<'_>, now: u64) -> Result<(), String> {
        loop {
            let (Some(stream), Some(session)) = (&mut self.stream, &mut self.session) else {
                return Ok(());
            };
            let space = session.space();
            let room = space.len();
            let count = match stream.read(space) {
                Ok(0) => return Err("the engine closed the connection".into()),
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error)
                    if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::NotConnected) =>
                {
                    return Ok(());
                }
                Err(error) => return Err(error.to_string()),
            };
            let is_drained = count < room && stream.is_drained();
            session.handle_received(count);
            self.last_heard = now;
            self.read_events(context, now).map_err(|error| {
                if error.is_denied() {
                    context.shared.denied.get_or_init(|| error.clone());
                }
                error.to_string()
            })?;
            // A short read emptied the socket; what comes later, an end included, is a new edge.
            if is_drained && !context.closing {
                return Ok(());
            }
        }
    }

    fn read_events(&mut self, context: &mut Context<'_>, now: u64) -> Result<(), SessionError> {
        let Some(session) = &mut self.session else {
            return Ok(());
        };
        while let Some(event) = session.poll_event()? {
            if let Some(told) = event.stream_time() {
                context.clock.handle_told(told, Tick(now));
            }
            match event {
                SessionEvent::Answers { tag, whole, answers } => {
                    let at = tag as usize;
                    let (batch, site) = (&mut self.batches[at], self.to.map(|(site, _)| site));
                    let mut shown = Shown::Alive;
                    for answer in answers {
                        let answer = answer.map_err(SessionError::Message)?;
                        shown = shown.max(Shown::by(answer.status));
                        settle(batch, &answer, site, context, now)?;
                    }
                    self.answered_at = now;
                    if shown >= Shown::Leads {
                        self.progress_at = now;
                        context.shared.handle_leading(now);
                        context.finder.handle_progress();
                    }
                    if shown >= Shown::Decides {
                        context.shared.handle_decided(now);
                    }
                    if whole && batch.missing == 0 {
                        context.record(batch.intended, now);
                        context.stats.calls_failed += u64::from(batch.failed);
                        context.stats.calls_retried += u64::from(batch.resubmitted && !batch.failed);
                        batch.state = BatchState::Free;
                        self.free.push(at);
                    } else if whole {
                        come_back(batch, context, now);
                        self.waiting.push_back(at);
                    }
                }
                SessionEvent::Refused { tag, refused } => {
                    let batch = &mut self.batches[tag as usize];
                    self.answered_at = now;
                    match (refused.code, self.to) {
                        (RefusedCode::NotLeader { leader }, Some((site, _))) => {
                            // It waits for a leader, and not for a time.
                            batch.resubmitted = true;
                            context.finder.handle_not_leader(site, leader, Tick(now));
                        }
                        (code, _) => {
                            context.stats.counts.busy += u64::from(batch.missing);
                            batch.hint_us = Some(refused.retry_after_us);
                            if code == RefusedCode::NotServing {
                                context.finder.handle_doubt(Tick(now));
                            }
                        }
                    }
                    come_back(batch, context, now);
                    self.waiting.push_back(tag as usize);
                }
                SessionEvent::Welcome(welcome) => {
                    if context.finder.leader().is_some_and(|found| found.welcome.replica != welcome.replica) {
                        // Another replica is published under the number that the leader told.
                        return Err(SessionError::UnexpectedFrame { kind: FrameKind::Welcome });
                    }
                    self.welcomed_once = true;
                    self.attempts = 0;
                }
                SessionEvent::States { .. } | SessionEvent::Pong => {}
            }
        }
        Ok(())
    }

    /// Sends what the socket takes.
    pub(super) fn flush(&mut self, context: &mut Context<'_>, now: u64) {
        while let (Some(stream), Some(session)) = (&mut self.stream, &mut self.session) {
            if session.output().is_empty() {
                return;
            }
            match stream.write(session.output()) {
                Ok(count) => session.handle_written(count),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error)
                    if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::NotConnected) =>
                {
                    return;
                }
                Err(error) => return self.lose(context, now, error.to_string()),
            }
        }
    }

    /// The connection is gone, and perhaps the leader.
    fn lose(&mut self, context: &mut Context<'_>, now: u64, why: String) {
        if self.is_current(context) {
            context.finder.handle_doubt(Tick(now));
        }
        self.close(context, why);
        self.lost_at = Tick(now);
        self.connect_at = now + (BACKOFF_MIN_NS << self.attempts.min(CONNECT_DOUBLINGS));
    }

    /// Closes the connection: everything under way goes again, same keys, same bytes.
    fn close(&mut self, context: &mut Context<'_>, why: String) {
        if self.session.as_ref().is_some_and(Session::is_welcomed) {
            context.stats.reconnects += 1;
        }
        self.stream = None;
        self.session = None;
        self.last = why;
        for (at, batch) in self.batches.iter_mut().enumerate() {
            if batch.state == BatchState::Sent {
                batch.state = BatchState::Waiting;
                batch.retry_at = 0;
                batch.resubmitted = true;
                self.waiting.push_back(at);
            }
        }
        context.attention = true;
    }
}

/// What an answer shows of who gave it. Each one shows what those before it do, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Shown {
    /// It is there.
    Alive,
    /// It leads.
    Leads,
    /// It decides events. Only this ends a gap: an engine that tells everybody `busy` serves nobody.
    Decides,
}

impl Shown {
    fn by(status: Status) -> Shown {
        match status {
            Status::NotLeader => Shown::Alive,
            status if status.is_final() => Shown::Decides,
            _ => Shown::Leads,
        }
    }
}

/// Takes an answer to an event of the batch.
fn settle(
    batch: &mut Batch,
    answer: &Answer<'_>,
    site: Option<SiteId>,
    context: &mut Context<'_>,
    now: u64,
) -> Result<(), SessionError> {
    let Some(event) = batch.open_event(answer.index) else {
        return Err(SessionError::TooManyAnswers { number: 0 });
    };
    if answer.status.is_final() {
        let errors = context.stats.counts.errors;
        context.settle(batch, event, answer, now);
        if context.stats.counts.errors > errors {
            context.stats.note_error(answer.status, answer.first_status);
            batch.failed = true;
        }
        batch.close(event);
    } else if let (Status::NotLeader, Some(site)) = (answer.status, site) {
        batch.resubmitted = true;
        context.finder.handle_not_leader(site, None, Tick(now));
    } else {
        context.stats.counts.busy += 1;
        batch.hint_us = Some(batch.hint_us.unwrap_or(0).max(answer.retry_after_us));
    }
    Ok(())
}

/// The request is over and some of its events are open: told to come back, or never sent for want of credit.
fn come_back(batch: &mut Batch, context: &mut Context<'_>, now: u64) {
    batch.state = BatchState::Waiting;
    batch.retry_at = 0;
    if let Some(hint_us) = batch.hint_us {
        let backoff = BACKOFF_MIN_NS << batch.attempts.min(BACKOFF_DOUBLINGS);
        batch.attempts += 1;
        batch.resubmitted = true;
        batch.retry_at = now + backoff.max(u64::from(hint_us) * 1000);
    }
    context.attention = true;
}

/// Requests of so many bytes do not wait for others.
const SENT_AT_ONCE_BYTES: usize = 16 << 10;

const BACKOFF_MIN_NS: u64 = 1_000_000;

/// Busy: up to about half a second.
const BACKOFF_DOUBLINGS: u32 = 9;

/// Connecting: up to 64 ms, so that the gap of a restart is the engine's and not this wait.
const CONNECT_DOUBLINGS: usize = 6;

#[cfg(test)]
mod tests;
