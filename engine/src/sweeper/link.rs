//! A sweep's connection to its own replica. Unlike the client library it follows no other leader, and it stops waiting
//! as soon as the replica ends.

use std::fmt::Display;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use assize_client::{AnswerOwned, Session, SessionEvent, SiteId, Sites, Stream};
use assize_node::sweep::{Answer, Cluster, Halt};
use assize_shards::Scanned;
use assize_wire::message::{Consistency, EntityRef};
use assize_wire::{DomainId, EngineVersion, EntityId, ShardId};

use super::Host;

/// It connects at its first use. After an error, [`Link::close`] must come next.
pub(super) struct Link<'a> {
    host: &'a Host,
    /// Reads have their own, because answers may be due on the other one meanwhile.
    for_reads: Option<Connection<'a>>,
    for_events: Option<Connection<'a>>,
    /// Events and commands on all connections so far.
    sent: u64,
}

struct Connection<'a> {
    host: &'a Host,
    stream: Stream<TcpStream>,
    session: Session,
    /// So many events of the next submit have their requests. A request's tag is the place of its first event.
    requested: usize,
    reply: Reply,
}

/// What has come for the requests under way, each with its place.
#[derive(Default)]
struct Reply {
    answers: Vec<(u32, Answer)>,
    states: Vec<(u32, Option<Vec<u8>>)>,
}

impl Cluster for Link<'_> {
    fn engine(&self) -> EngineVersion {
        EngineVersion(self.host.board.read().control.engine as u16)
    }

    async fn scan(&mut self, shard: ShardId, domain: DomainId, from: u32) -> Result<Scanned, Halt> {
        self.host.step(shard, domain, from)
    }

    async fn read(&mut self, domain: DomainId, entities: &[EntityId]) -> Result<Vec<Option<Vec<u8>>>, Halt> {
        let mut states = Vec::new();
        for ids in entities.chunks(READ_TOGETHER) {
            let refs: Vec<EntityRef> = ids.iter().map(|id| EntityRef::new(domain, *id)).collect();
            let connection = Connection::kept_in(&mut self.for_reads, self.host)?;
            connection.session.read(0, Consistency::Linearizable, &refs);
            connection.await_reply()?;
            states.extend(in_order(&mut connection.reply.states));
        }
        Ok(states)
    }

    async fn submit(&mut self, events: &[Vec<u8>]) -> Result<Vec<Answer>, Halt> {
        let connection = Connection::kept_in(&mut self.for_events, self.host)?;
        while connection.reply.answers.len() < events.len() {
            connection.request(events);
            connection.await_reply()?;
        }
        connection.requested = 0;
        self.sent += events.len() as u64;
        Ok(in_order(&mut connection.reply.answers).collect())
    }

    async fn send_ahead(&mut self, events: &[Vec<u8>]) -> Result<(), Halt> {
        let connection = Connection::kept_in(&mut self.for_events, self.host)?;
        connection.request(events);
        // What does not go now goes with `submit`, which also meets any failure again.
        while !connection.session.output().is_empty() && connection.transfer().is_ok() {}
        Ok(())
    }
}

impl<'a> Link<'a> {
    pub(super) fn new(host: &'a Host) -> Link<'a> {
        Link { host, for_reads: None, for_events: None, sent: 0 }
    }

    pub(super) fn close(&mut self) {
        self.for_reads = None;
        self.for_events = None;
    }

    pub(super) fn sent(&self) -> u64 {
        self.sent
    }
}

impl<'a> Connection<'a> {
    fn kept_in<'k>(
        kept: &'k mut Option<Connection<'a>>,
        host: &'a Host,
    ) -> Result<&'k mut Connection<'a>, Halt> {
        let connection = match kept.take() {
            Some(connection) => connection,
            None => Connection::new(host)?,
        };
        Ok(kept.insert(connection))
    }

    fn new(host: &'a Host) -> Result<Connection<'a>, Halt> {
        let connect = || {
            let socket = TcpStream::connect_timeout(&host.address, CONNECTED_WITHIN)?;
            socket.set_nodelay(true)?;
            socket.set_read_timeout(Some(TURN))?;
            socket.set_write_timeout(Some(TURN))?;
            let sites = Sites::new(&[host.address.to_string()]).map_err(io::Error::other)?;
            sites.with_identity(host.gate.engine_identity()).stream(SiteId(0), socket)
        };
        let stream =
            connect().map_err(|error| failed(format!("it cannot connect to {}: {error}", host.address)))?;
        let session = Session::new(host.agreed.cluster);
        let mut connection = Connection { host, stream, session, requested: 0, reply: Reply::default() };
        connection.await_reply()?;
        Ok(connection)
    }

    /// Makes requests for those of these events that have none, as far as the credit goes. So they wait behind the
    /// clients only once.
    fn request(&mut self, events: &[Vec<u8>]) {
        while let request @ [_, ..] = fitting(&events[self.requested..], self.session.credit_left()) {
            self.session.submit(
                self.requested as u64,
                request.len() as u32,
                request.iter().map(Vec::as_slice),
            );
            self.requested += request.len();
        }
    }

    fn await_reply(&mut self) -> Result<(), Halt> {
        let began = Instant::now();
        while self.session.is_waiting() {
            match self.transfer() {
                Ok(()) => self.receive()?,
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                    self.host.pause_or_give_up(began)?;
                }
                Err(error) => {
                    return Err(failed(format!("its connection to {}: {error}", self.host.address)));
                }
            }
        }
        Ok(())
    }

    fn transfer(&mut self) -> io::Result<()> {
        if !self.session.output().is_empty() {
            let written = self.stream.write(self.session.output())?;
            self.session.handle_written(written);
            return Ok(());
        }
        match self.stream.read(self.session.space())? {
            0 => return Err(io::Error::other("the replica has closed it")),
            count => self.session.handle_received(count),
        }
        Ok(())
    }

    fn receive(&mut self) -> Result<(), Halt> {
        let reply = &mut self.reply;
        while let Some(event) = self.session.poll_event().map_err(failed)? {
            match event {
                SessionEvent::Answers { tag, answers, .. } => {
                    for answer in answers {
                        let answer = answer.map_err(failed)?;
                        let AnswerOwned { status, reason, response, .. } = AnswerOwned::from_wire(&answer);
                        reply.answers.push((
                            tag as u32 + answer.index,
                            Answer { status, reason, response: response.to_vec() },
                        ));
                    }
                }
                SessionEvent::States { states, .. } => {
                    for state in states {
                        let state = state.map_err(failed)?;
                        reply.states.push((state.index, state.state.map(<[u8]>::to_vec)));
                    }
                }
                SessionEvent::Refused { .. } => return Err(failed("the replica refuses its requests")),
                SessionEvent::Welcome(_) | SessionEvent::Pong => {}
            }
        }
        Ok(())
    }
}

impl Host {
    /// Between two tries of something that has not moved since `since`.
    fn pause_or_give_up(&self, since: Instant) -> Result<(), Halt> {
        self.pause(AGAIN_AFTER)?;
        self.check_leads()?;
        if since.elapsed() < GIVEN_UP_AFTER { Ok(()) } else { Err(failed("its requests get no answer")) }
    }
}

/// Takes all that has come, by its places.
fn in_order<T>(placed: &mut Vec<(u32, T)>) -> impl Iterator<Item = T> {
    placed.sort_by_key(|(place, _)| *place);
    placed.drain(..).map(|(_, item)| item)
}

/// The first of these events, as far as they go into one request.
fn fitting(events: &[Vec<u8>], credit: u32) -> &[Vec<u8>] {
    let mut bytes = 0;
    let fits = |event: &&Vec<u8>| {
        bytes += event.len();
        bytes <= REQUEST_BYTES
    };
    &events[..events.iter().take(credit.min(REQUEST_EVENTS) as usize).take_while(fits).count()]
}

fn failed(why: impl Display) -> Halt {
    Halt::Failed(why.to_string())
}

/// How soon a sweeper that waits for answers notices the end of its replica.
const TURN: Duration = Duration::from_millis(100);

const CONNECTED_WITHIN: Duration = Duration::from_secs(1);
const AGAIN_AFTER: Duration = Duration::from_millis(10);
const GIVEN_UP_AFTER: Duration = Duration::from_secs(30);

const REQUEST_EVENTS: u32 = 4096;
const REQUEST_BYTES: usize = 1 << 20;

/// States may be large.
const READ_TOGETHER: usize = 64;
