//! Local reads: of this replica itself, whether it leads or not, over connections of their own that are kept.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use assize_client::{EntityRead, Session, SessionError, SessionEvent};
use assize_gate::{Gate, Io};
use assize_wire::event::Event;
use assize_wire::message::{Consistency, EntityRef, Query};
use assize_wire::submitters::Submitter;
use assize_wire::{ClusterId, DomainId, EntityId};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Mutex, Semaphore};

/// Reads of this replica.
#[derive(Clone)]
pub struct LocalReader {
    cluster: ClusterId,
    address: SocketAddr,
    gate: Arc<Gate>,
    /// Connections that nobody uses now.
    idle: Arc<Mutex<Vec<Connection>>>,
    /// A read takes a connection, and the core has only so many for all its clients (B33).
    turns: Arc<Semaphore>,
}

struct Connection {
    stream: Box<dyn Io>,
    session: Session,
    by: Submitter,
}

/// Why nothing was read.
#[derive(Debug)]
pub enum LocalError {
    /// The replica's port for clients, of this process, cannot be used.
    Io(io::Error),
    /// It refuses, or says what cannot be.
    Session(SessionError),
}

impl fmt::Display for LocalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LocalError::Io(error) => write!(f, "this replica does not take clients: {error}"),
            LocalError::Session(SessionError::Refused(refused)) => f.write_str(&refused.text),
            LocalError::Session(error) => write!(f, "this replica does not answer: {error}"),
        }
    }
}

impl LocalReader {
    /// Of the replica of this cluster whose clients connect there.
    #[must_use]
    pub fn new(cluster: ClusterId, address: SocketAddr, gate: Arc<Gate>) -> LocalReader {
        LocalReader {
            cluster,
            address,
            gate,
            idle: Arc::default(),
            turns: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
        }
    }

    /// An entity as of the last slot that this replica has published, or a later one.
    ///
    /// # Errors
    /// [`LocalError`]
    pub async fn read(&self, domain: DomainId, entity: EntityId) -> Result<EntityRead, LocalError> {
        let entities = [EntityRef::new(domain, entity)];
        self.ask(Submitter::default(), &|session| session.read(0, Consistency::Local, &entities)).await
    }

    /// The same for a query, whose answer is the state of the result. Its rules may ask for the caller (S36).
    pub(crate) async fn query(&self, by: Submitter, event: Event<'_>) -> Result<EntityRead, LocalError> {
        self.ask(by, &|session| session.query(0, &Query { consistency: Consistency::Local, event })).await
    }

    async fn ask(
        &self,
        by: Submitter,
        wanted: &(dyn Fn(&mut Session) + Sync),
    ) -> Result<EntityRead, LocalError> {
        let _turn = self.turns.acquire().await;
        let kept = self.take_idle(by).await;
        let (read, connection) = match kept {
            // It may have been closed meanwhile.
            Some(connection) => match connection.read(wanted).await {
                Ok(read) => read,
                Err(LocalError::Session(error)) => return Err(LocalError::Session(error)),
                Err(LocalError::Io(_)) => self.connect(by).await?.read(wanted).await?,
            },
            None => self.connect(by).await?.read(wanted).await?,
        };
        self.idle.lock().await.push(connection);
        Ok(read)
    }

    /// A connection of this identity. If there is none, the oldest other one may have to make room.
    async fn take_idle(&self, by: Submitter) -> Option<Connection> {
        let mut idle = self.idle.lock().await;
        let found = idle.iter().rposition(|connection| connection.by == by).map(|at| idle.remove(at));
        if found.is_none() && idle.len() > self.turns.available_permits() {
            idle.remove(0);
        }
        found
    }

    async fn connect(&self, by: Submitter) -> Result<Connection, LocalError> {
        let stream = self.gate.dial_own(self.address, by).await.map_err(LocalError::Io)?;
        Ok(Connection { stream, session: Session::new(self.cluster), by })
    }
}

impl Connection {
    /// Reads, and gives the connection back if it can be used again.
    async fn read(
        mut self,
        wanted: &(dyn Fn(&mut Session) + Sync),
    ) -> Result<(EntityRead, Connection), LocalError> {
        let mut asked = false;
        loop {
            if self.session.is_welcomed() && !asked {
                asked = true;
                wanted(&mut self.session);
            }
            while !self.session.output().is_empty() {
                let written = self.stream.write(self.session.output()).await.map_err(LocalError::Io)?;
                self.session.handle_written(written);
            }
            self.stream.flush().await.map_err(LocalError::Io)?;
            let read = self.stream.read(self.session.space()).await.map_err(LocalError::Io)?;
            if read == 0 {
                return Err(LocalError::Io(io::ErrorKind::UnexpectedEof.into()));
            }
            self.session.handle_received(read);
            while let Some(event) = self.session.poll_event().map_err(LocalError::Session)? {
                match event {
                    SessionEvent::States { states, .. } => {
                        let slot = states.slot;
                        let Some(first) = states.into_iter().next() else { continue };
                        let state =
                            first.map_err(|error| LocalError::Session(SessionError::Message(error)))?;
                        let state = state.state.map(<[u8]>::to_vec);
                        return Ok((EntityRead { slot, state }, self));
                    }
                    SessionEvent::Refused { refused, .. } => {
                        return Err(LocalError::Session(SessionError::Refused(refused)));
                    }
                    SessionEvent::Welcome(_) | SessionEvent::Answers { .. } | SessionEvent::Pong => {}
                }
            }
        }
    }
}

const CONNECTIONS_MAX: usize = 8;
