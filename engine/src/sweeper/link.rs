//! A sweep's connection to its own replica. Unlike the client library it follows no other leader, and it stops waiting
//! as soon as the replica ends.

use std::fmt::Display;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use assize_client::{AnswerOwned, Sender, Session, SessionEvent, SiteId, Sites, SourceError, Stream};
use assize_domain::{Payload, SourceReason};
use assize_wire::message::{Consistency, EntityRef};
use assize_wire::routing::Routing;
use assize_wire::{DomainId, EntityId};

use super::bookmark::{Bookmark, Place, SourceNames};
use super::job::Found;
use super::{Halt, Host};

/// It connects at its first use. After an error, [`Link::close`] must come next.
pub(super) struct Link<'a> {
    host: &'a Host,
    names: SourceNames,
    connection: Option<Connection<'a>>,
    senders: Option<Senders>,
    /// Events and commands on all connections so far.
    sent: u64,
}

struct Senders {
    events: Sender,
    place: Sender,
}

struct Connection<'a> {
    host: &'a Host,
    stream: Stream<TcpStream>,
    session: Session,
}

/// What came for one request, in the order of that.
#[derive(Default)]
struct Reply {
    answers: Vec<(u32, AnswerOwned)>,
    states: Vec<(u32, Option<Vec<u8>>)>,
    is_refused: bool,
}

impl<'a> Link<'a> {
    pub(super) fn new(host: &'a Host, names: SourceNames) -> Link<'a> {
        Link { host, names, connection: None, senders: None, sent: 0 }
    }

    pub(super) fn close(&mut self) {
        self.connection = None;
        self.senders = None;
    }

    pub(super) fn sent(&self) -> u64 {
        self.sent
    }

    /// Those of these entities that exist, each with its state.
    pub(super) fn read(
        &mut self,
        domain: DomainId,
        ids: impl Iterator<Item = EntityId>,
    ) -> Result<Vec<Found>, Halt> {
        let ids: Vec<EntityId> = ids.collect();
        let mut found = Vec::new();
        for ids in ids.chunks(READ_TOGETHER) {
            let refs: Vec<EntityRef> = ids.iter().map(|id| EntityRef::new(domain, *id)).collect();
            let reply =
                self.connection()?.ask(|session| session.read(0, Consistency::Linearizable, &refs))?;
            let states = ids.iter().zip(reply.states).map(|(id, (_, state))| (*id, state));
            found.extend(states.filter(|(_, state)| state.is_some()));
        }
        Ok(found)
    }

    /// Takes the sources over from an earlier leader, and says where they stand.
    pub(super) fn open(&mut self) -> Result<Bookmark, Halt> {
        self.with_senders(|_, _| Ok(()))?;
        Ok(self.bookmark())
    }

    /// Notes in the log that all entities before this place are swept.
    pub(super) fn store(&mut self, place: Place) -> Result<Bookmark, Halt> {
        self.with_senders(|link, senders| {
            senders.place.skip_through(place.0);
            link.flush(&mut senders.place).map(drop)
        })?;
        Ok(self.bookmark())
    }

    /// Submits events, and returns their answers. Those end with the first event that is invalid.
    pub(super) fn submit<'e>(
        &mut self,
        domain: DomainId,
        events: impl Iterator<Item = &'e Payload>,
    ) -> Result<Vec<AnswerOwned>, Halt> {
        self.with_senders(|link, Senders { events: sender, .. }| {
            for Payload { version, bytes } in events {
                sender.push(sender.numbered() + 1, domain, *version, bytes).map_err(failed)?;
            }
            link.flush(sender)
        })
    }

    fn bookmark(&self) -> Bookmark {
        self.senders.as_ref().map_or_else(Bookmark::default, |senders| Bookmark {
            place: Place(senders.place.numbered()),
            events: senders.events.numbered(),
            is_stored: true,
        })
    }

    /// The senders stay only if `work` succeeds, because nobody knows what the log has taken otherwise.
    fn with_senders<T>(
        &mut self,
        work: impl FnOnce(&mut Self, &mut Senders) -> Result<T, Halt>,
    ) -> Result<T, Halt> {
        let mut senders = match self.senders.take() {
            Some(senders) => senders,
            None => {
                let SourceNames { events, place } = self.names.clone();
                Senders { events: self.open_source(&events)?, place: self.open_source(&place)? }
            }
        };
        let result = work(self, &mut senders)?;
        self.senders = Some(senders);
        Ok(result)
    }

    fn open_source(&mut self, name: &str) -> Result<Sender, Halt> {
        let routing = Routing { seed: self.host.agreed.routing_seed, shards: self.host.agreed.shard_count };
        let mut sender = Sender::new(name, 0, routing, getrandom::u64().map_err(failed)?).map_err(failed)?;
        self.flush(&mut sender)?;
        sender.opened().map(|_| sender).ok_or_else(|| failed("the log does not open its source"))
    }

    /// Sends what is queued until the log has decided all of it, or has called one event invalid.
    fn flush(&mut self, sender: &mut Sender) -> Result<Vec<AnswerOwned>, Halt> {
        let mut decided = Vec::new();
        let mut moved_at = Instant::now();
        while sender.undecided().len() > 0 {
            let connection = self.connection()?;
            let count = fitting(sender, connection.session.credit());
            let reply =
                connection.ask(|session| session.submit(0, count as u32, sender.undecided().take(count)))?;
            self.sent += count as u64;
            let answers: Vec<AnswerOwned> = reply.answers.into_iter().map(|(_, answer)| answer).collect();
            let before = decided.len();
            match sender.handle_answers(answers.clone(), &mut decided) {
                Ok(()) if answers[0].status.is_final() && answers[0].reason != SourceReason::Gap.number() => {
                    moved_at = Instant::now();
                }
                Ok(()) => {
                    self.host.pause_or_give_up(moved_at, &format!("its events are {}", answers[0].status))?
                }
                Err(SourceError::Refused { number: 1.., reason, .. })
                    if SourceReason::from_number(reason).is_none() =>
                {
                    decided.push(answers[decided.len() - before].clone());
                    sender.take_back();
                }
                Err(error) => return Err(failed(error)),
            }
        }
        Ok(decided)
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
                        reply.answers.push((answer.index, AnswerOwned::from_wire(&answer)));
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

/// How many of the queued events go into the next request.
fn fitting(sender: &Sender, credit: u32) -> usize {
    let mut bytes = 0;
    let fits = |event: &&[u8]| {
        bytes += event.len();
        bytes <= REQUEST_BYTES
    };
    sender.undecided().take(credit.min(REQUEST_EVENTS) as usize).take_while(fits).count()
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
