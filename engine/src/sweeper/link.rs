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
    connection: Option<Connection<'a>>,
    /// Events and commands on all connections so far.
    sent: u64,
}

struct Connection<'a> {
    host: &'a Host,
    stream: Stream<TcpStream>,
    session: Session,
}

/// What came for one request, in the order of that.
#[derive(Default)]
struct Reply {
    answers: Vec<(u32, Answer)>,
    states: Vec<(u32, Option<Vec<u8>>)>,
    is_refused: bool,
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
            let reply =
                self.connection()?.ask(|session| session.read(0, Consistency::Linearizable, &refs))?;
            states.extend(reply.states.into_iter().map(|(_, state)| state));
        }
        Ok(states)
    }

    async fn submit(&mut self, events: &[Vec<u8>]) -> Result<Vec<Answer>, Halt> {
        let mut answers = Vec::new();
        while answers.len() < events.len() {
            let connection = self.connection()?;
            let request = fitting(&events[answers.len()..], connection.session.credit());
            let count = request.len() as u32;
            let reply =
                connection.ask(|session| session.submit(0, count, request.iter().map(Vec::as_slice)))?;
            self.sent += u64::from(count);
            answers.extend(reply.answers.into_iter().map(|(_, answer)| answer));
        }
        Ok(answers)
    }
}

impl<'a> Link<'a> {
    pub(super) fn new(host: &'a Host) -> Link<'a> {
        Link { host, connection: None, sent: 0 }
    }

    pub(super) fn close(&mut self) {
        self.connection = None;
    }

    pub(super) fn sent(&self) -> u64 {
        self.sent
    }

    fn connection(&mut self) -> Result<&mut Connection<'a>, Halt> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::new(self.host)?,
        };
        Ok(self.connection.insert(connection))
    }
}

impl<'a> Connection<'a> {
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
        let mut connection = Connection { host, stream, session: Session::new(host.agreed.cluster) };
        connection.await_reply(Instant::now())?;
        Ok(connection)
    }

    /// Makes a request, and repeats it while the replica refuses it as a whole.
    fn ask(&mut self, request: impl Fn(&mut Session)) -> Result<Reply, Halt> {
        let began = Instant::now();
        loop {
            request(&mut self.session);
            let mut reply = self.await_reply(began)?;
            if !reply.is_refused {
                reply.answers.sort_by_key(|(index, _)| *index);
                reply.states.sort_by_key(|(index, _)| *index);
                return Ok(reply);
            }
            self.host.pause_or_give_up(began, "the replica refuses its requests")?;
        }
    }

    fn await_reply(&mut self, began: Instant) -> Result<Reply, Halt> {
        let mut reply = Reply::default();
        while self.session.is_waiting() {
            match self.transfer() {
                Ok(()) => self.receive(&mut reply)?,
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                    self.host.pause_or_give_up(began, "its requests get no answer")?;
                }
                Err(error) => {
                    return Err(failed(format!("its connection to {}: {error}", self.host.address)));
                }
            }
        }
        Ok(reply)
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

    fn receive(&mut self, reply: &mut Reply) -> Result<(), Halt> {
        while let Some(event) = self.session.poll_event().map_err(failed)? {
            match event {
                SessionEvent::Answers { answers, .. } => {
                    for answer in answers {
                        let answer = answer.map_err(failed)?;
                        let AnswerOwned { status, reason, response, .. } = AnswerOwned::from_wire(&answer);
                        reply
                            .answers
                            .push((answer.index, Answer { status, reason, response: response.to_vec() }));
                    }
                }
                SessionEvent::States { states, .. } => {
                    for state in states {
                        let state = state.map_err(failed)?;
                        reply.states.push((state.index, state.state.map(<[u8]>::to_vec)));
                    }
                }
                SessionEvent::Refused { .. } => reply.is_refused = true,
                SessionEvent::Welcome(_) | SessionEvent::Pong => {}
            }
        }
        Ok(())
    }
}

impl Host {
    /// Between two tries of something that has not moved since `since`.
    fn pause_or_give_up(&self, since: Instant, why: &str) -> Result<(), Halt> {
        self.pause(AGAIN_AFTER)?;
        self.check_leads()?;
        if since.elapsed() < GIVEN_UP_AFTER { Ok(()) } else { Err(failed(why)) }
    }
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
