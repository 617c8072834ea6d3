//! Sockets and a clock around [`Core`]: it connects, reads and writes where the core says so, and decides nothing.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_tls::{Stream, TlsError};
use assize_wire::message::RefusedCode::{BadFrame, Denied, OtherCluster};
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};

use crate::clock::Tick;
use crate::core::{Core, LaneAction, LaneId};
use crate::error::{ClientError, SessionError};
use crate::finder::SiteId;
use crate::sites::Sites;

/// The I/O of one client.
#[derive(Debug)]
pub(super) struct Shell {
    poll: Poll,
    /// Lives as long as `poll`: epoll forgets a wake-up whose file descriptor is closed before it looks.
    waker: Arc<mio::Waker>,
    /// Somebody called [`Waker::wake`], and no [`crate::Client::poll`] has ended for it yet.
    pub woken: bool,
    events: Events,
    streams: Vec<Option<Stream<TcpStream>>>,
    /// By site: a connection with TLS, kept for the next question while nobody leads (S16).
    spares: Vec<Option<Stream<TcpStream>>>,
    pub sites: Sites,
    start: Instant,
    /// What the last failed attempt met, for people.
    last: String,
    /// For each site why it refused us for good, if it did.
    refused: Vec<Option<SessionError>>,
    /// For each site whether the last attempt failed.
    failed: Vec<bool>,
    /// The leader has denied a request in this turn.
    denied: Option<SessionError>,
}

impl Shell {
    pub(super) fn new(sites: Sites) -> Result<Shell, ClientError> {
        let poll = Poll::new().map_err(ClientError::Poll)?;
        let waker = mio::Waker::new(poll.registry(), WAKE).map_err(ClientError::Poll)?;
        Ok(Shell {
            poll,
            waker: Arc::new(waker),
            woken: false,
            events: Events::with_capacity(64),
            streams: Vec::new(),
            spares: (0..sites.count()).map(|_| None).collect(),
            start: Instant::now(),
            last: String::new(),
            refused: vec![None; sites.count()],
            failed: vec![false; sites.count()],
            denied: None,
            sites,
        })
    }

    /// Ends a wait from another thread.
    pub(super) fn waker(&self) -> Waker {
        Waker(Arc::clone(&self.waker))
    }

    /// Addresses that were given.
    pub(super) fn sites(&self) -> usize {
        self.sites.given()
    }

    /// Why no replica will ever serve us, if all have refused us for good. A dead address does not hold
    /// up a refusal of who we are: `localhost` often has one.
    pub(super) fn refused(&self) -> Option<&SessionError> {
        let mut refusals = self.refused.iter().flatten();
        let has_refused = |site: usize| self.refused[site].is_some();
        let is_dead_twin = |site: usize| self.failed[site] && self.sites.twin(site).is_some_and(has_refused);
        if (0..self.sites()).all(|site| has_refused(site) || is_dead_twin(site)) {
            return refusals.next();
        }
        let is_about_us = |error: &&SessionError| matches!(error, SessionError::Refused(refused) if refused.code != OtherCluster);
        refusals.find(is_about_us).filter(|_| self.failed[..self.sites()].iter().all(|failed| *failed))
    }

    /// Sites that deny us. Once they are a majority, no election will help.
    fn denials(&self) -> usize {
        self.refused[..self.sites()].iter().flatten().filter(|error| error.is_denied()).count()
    }

    /// What went wrong last. A refusal says more than the lost connections after it.
    pub(super) fn last(&self) -> String {
        self.refused.iter().flatten().next().map_or_else(|| self.last.clone(), ToString::to_string)
    }

    pub(super) fn now(&self) -> Tick {
        Tick(u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    /// One turn: does what is due, waits at most until `until` for something to happen, and takes it in.
    pub(super) fn turn(&mut self, core: &mut Core, until: Tick) -> Result<(), ClientError> {
        let now = self.now();
        core.handle_timeout(now);
        self.sites.follow(core.roster());
        self.streams.resize_with(core.lanes(), || None);
        for lane in (0..core.lanes()).map(LaneId) {
            match core.poll_lane(lane, now) {
                LaneAction::None => {}
                LaneAction::Connect(site, port) => self.connect(core, lane, (site, port), now),
                LaneAction::Close => self.close(core, lane),
            }
            self.write(core, lane);
        }
        if core.leader().is_some() {
            self.spares.fill_with(|| None);
        }
        let now = self.now();
        // Rounded up by epoll to its milliseconds; a wait that is over is not waited for.
        let wait = core.next_timeout(now).min(until).since(now);
        match self.poll.poll(&mut self.events, Some(wait.min(Duration::from_secs(60)))) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(ClientError::Poll(error)),
            _ => {}
        }
        self.woken |= self.events.iter().any(|event| event.token() == WAKE);
        let lanes = self.events.iter().map(mio::event::Event::token).filter(|token| *token != WAKE);
        let ready: Vec<LaneId> = lanes.map(|token| LaneId(token.0)).collect();
        for lane in ready {
            self.read(core, lane);
            self.write(core, lane);
        }
        if core.welcome().is_some_and(|welcome| self.denials() > usize::from(welcome.replicas / 2))
            && let Some(denied) = self.refused()
        {
            self.denied = Some(denied.clone());
            self.refused.fill(None);
        }
        if let Some(denied) = self.denied.take() {
            // Another lane may carry a part of the same call, and its refusal must not fail the next call.
            for lane in self.sites.count()..self.streams.len() {
                if self.streams[lane].is_some() {
                    self.close(core, LaneId(lane));
                }
            }
            return Err(ClientError::Refused(denied));
        }
        core.handle_timeout(self.now());
        for lane in (0..self.streams.len()).map(LaneId) {
            self.write(core, lane);
        }
        Ok(())
    }

    fn connect(&mut self, core: &mut Core, lane: LaneId, to: (SiteId, Option<u16>), now: Tick) {
        let address = self.sites.address(to.0, to.1);
        let (registry, interest) = (self.poll.registry(), Interest::READABLE | Interest::WRITABLE);
        let connected = address.and_then(|address| {
            let leads_there =
                |spare: &mut Stream<TcpStream>| spare.socket.peer_addr().is_ok_and(|peer| peer == address);
            if let Some(mut spare) = self.spares[to.0.0].take_if(leads_there) {
                return registry.reregister(&mut spare.socket, Token(lane.0), interest).map(|()| spare);
            }
            let mut socket = TcpStream::connect(address)?;
            registry.register(&mut socket, Token(lane.0), interest)?;
            self.sites.stream(to.0, socket)
        });
        match connected {
            Ok(stream) => {
                // Small requests must not wait for the acknowledgement of earlier ones; a socket that cannot be told
                // so still works.
                let _ = stream.socket.set_nodelay(true);
                self.streams[lane.0] = Some(stream);
                core.handle_connected(lane, now);
            }
            Err(error) => self.fail(core, lane, &error),
        }
    }

    /// The core wants it: it is not needed, or is silent.
    fn close(&mut self, core: &mut Core, lane: LaneId) {
        if core.is_silent(lane) {
            self.last = "the connection fell silent".into();
        }
        let stream = self.streams[lane.0].take();
        if let Some(spare) = self.spares.get_mut(lane.0) {
            *spare = stream.filter(Stream::is_worth_keeping);
        }
        core.handle_lost(lane, self.now());
    }

    fn read(&mut self, core: &mut Core, lane: LaneId) {
        loop {
            let Some(stream) = self.streams.get_mut(lane.0).and_then(Option::as_mut) else {
                return;
            };
            match stream.read(core.space(lane)) {
                Ok(0) => return self.lose(core, lane, "the replica closed the connection".into()),
                Ok(count) => {
                    if let Err(error) = core.handle_received(lane, count, self.now()) {
                        let why = error.to_string();
                        self.note_refusal(lane, error);
                        return self.lose(core, lane, why);
                    }
                    if lane.0 < self.sites.count() {
                        (self.refused[lane.0], self.failed[lane.0]) = (None, false);
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::NotConnected => return,
                Err(error) => return self.fail(core, lane, &error),
            }
        }
    }

    fn write(&mut self, core: &mut Core, lane: LaneId) {
        while !core.output(lane).is_empty() {
            let Some(stream) = self.streams.get_mut(lane.0).and_then(Option::as_mut) else {
                return;
            };
            match stream.write(core.output(lane)) {
                Ok(count) => core.handle_written(lane, count),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // A connection still being made says one of these; epoll tells when it is there.
                Err(error)
                    if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::NotConnected) =>
                {
                    return;
                }
                Err(error) => return self.fail(core, lane, &error),
            }
        }
    }

    fn fail(&mut self, core: &mut Core, lane: LaneId, error: &io::Error) {
        if TlsError::inside(error).is_some() && lane.0 < self.sites.count() {
            let site = self.sites.name(SiteId(lane.0));
            self.note_refusal(lane, SessionError::denied(format!("{site}: {error}")));
        }
        self.lose(core, lane, error.to_string());
    }

    /// A lane's connection failed.
    fn lose(&mut self, core: &mut Core, lane: LaneId, why: String) {
        self.streams[lane.0] = None;
        // That nobody listens on `::1` must not hide what happened on `127.0.0.1`.
        if self.last.is_empty() || self.sites.twin(lane.0).is_none_or(|twin| self.failed[twin]) {
            self.last = why;
        }
        core.handle_lost(lane, self.now());
        if lane.0 < self.sites.count() {
            self.failed[lane.0] = true;
            self.sites.handle_unreachable();
        }
    }

    fn note_refusal(&mut self, lane: LaneId, error: SessionError) {
        let for_good = match &error {
            SessionError::OtherCluster => true,
            SessionError::Refused(refused) => matches!(refused.code, OtherCluster | BadFrame | Denied),
            _ => false,
        };
        if for_good && let Some(refused) = self.refused.get_mut(lane.0) {
            *refused = Some(error);
        } else if error.is_denied() {
            self.denied = Some(error);
        }
    }
}

/// Ends a wait of a [`crate::Client`] from another thread.
#[derive(Clone, Debug)]
pub struct Waker(Arc<mio::Waker>);

impl Waker {
    /// Ends the [`crate::Client::poll`] that is under way, or else the next one, whatever becomes of this waker.
    pub fn wake(&self) {
        if let Err(error) = self.0.wake() {
            panic!("an eventfd of one's own cannot be written: {error}");
        }
    }
}

/// No lane has this number.
const WAKE: Token = Token(usize::MAX);
