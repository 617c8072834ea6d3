//! [`Source`]: a [`Sender`] with a blocking connection to whichever replica leads.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use assize_wire::limits::STRIPE_EVENTS_MAX;
use assize_wire::routing::Routing;
use assize_wire::source::Command;

use crate::sender::{Sender, SourceError};
use crate::{
    AnswerOwned, Client, ClientError, NewEvent, Options, Session, SessionError, SessionEvent, SiteId, Sites,
    Stream,
};

/// An open source. Its events take effect in the order of their numbers, each once, however long it is away.
#[derive(Debug)]
pub struct Source {
    sender: Sender,
    sites: Sites,
    options: Options,
    /// The site that is tried as the leader.
    site: usize,
    connection: Option<(Stream<TcpStream>, Session)>,
    decided: Vec<AnswerOwned>,
}

impl Client {
    /// Opens the source of this name, and takes it over from whoever sent before. Go on after [`Source::numbered`].
    ///
    /// # Errors
    /// [`SourceError`]
    pub fn source(&self, name: &str) -> Result<Source, SourceError> {
        self.source_from(name, 0)
    }

    /// The same for numbers that count something else, which `origin` names. Another origin than before is refused.
    ///
    /// # Errors
    /// [`SourceError`]
    pub fn source_from(&self, name: &str, origin: u64) -> Result<Source, SourceError> {
        let welcome = self.welcome();
        let routing = Routing { seed: welcome.routing_seed, shards: welcome.ports.len() as u16 };
        let sender = Sender::new(name, origin, routing, getrandom::u64().map_err(ClientError::Random)?)?;
        let (sites, options) =
            (self.shell.sites.clone(), Options { cluster: welcome.cluster, ..self.options.clone() });
        let mut source = Source { sender, sites, options, site: 0, connection: None, decided: Vec::new() };
        source.flush()?;
        Ok(source)
    }
}

impl Source {
    /// The number of the last event so far. After opening, the log has decided all through it.
    #[must_use]
    pub fn numbered(&self) -> u64 {
        self.sender.numbered()
    }

    /// Sends events under the next numbers and waits for their answers. Keys and deadlines play no part. An event whose
    /// first answer was lost is a `duplicate` without a response.
    ///
    /// # Errors
    /// [`SourceError`]. After a time-out call [`Source::flush`]: sending the events again would number them again.
    pub fn send(&mut self, events: &[NewEvent]) -> Result<Vec<AnswerOwned>, SourceError> {
        crate::core::check_lengths(events)?;
        for NewEvent { domain, version, payload, .. } in events {
            self.sender.push(self.numbered() + 1, *domain, *version, payload).map_err(ClientError::Event)?;
        }
        self.flush()
    }

    /// For queueing events, skips and bad inputs one by one, before a [`Source::flush`].
    pub fn sender(&mut self) -> &mut Sender {
        &mut self.sender
    }

    /// Says that the numbers through `taken` are decided and no others. A lower one lets events take effect again.
    ///
    /// # Errors
    /// [`SourceError`]
    pub fn move_to(mut self, taken: u64) -> Result<(), SourceError> {
        self.sender.command(0, Command::Move { taken });
        self.flush().map(drop)
    }

    /// Removes the source. Whoever opens its name again begins at 1.
    ///
    /// # Errors
    /// [`SourceError`]
    pub fn remove(mut self) -> Result<(), SourceError> {
        self.sender.command(0, Command::Remove);
        self.flush().map(drop)
    }

    /// Sends what is queued, and returns one answer for each.
    ///
    /// # Errors
    /// [`SourceError`]; a time-out when nothing was decided for [`Options::call_timeout`].
    pub fn flush(&mut self) -> Result<Vec<AnswerOwned>, SourceError> {
        let (mut since, mut pause, mut last) = (Instant::now(), Duration::ZERO, String::new());
        while let unanswered @ 1.. = { self.sender.undecided().len() } {
            if since.elapsed() > self.options.call_timeout {
                let waited = self.options.call_timeout;
                return Err(
                    ClientError::TimedOut { waited, unanswered, last, completions: Vec::new() }.into()
                );
            }
            // Without a pause, retries would spin during an election.
            thread::sleep(pause);
            match self.exchange() {
                Ok(answers) => self.sender.handle_answers(answers, &mut self.decided)?,
                Err(error) => {
                    last = error.to_string();
                    if let Some(denied) = error.downcast().ok().filter(SessionError::is_denied) {
                        return Err(ClientError::Refused(denied).into());
                    }
                    self.site = (self.site + 1) % self.sites.count();
                    self.sites.handle_unreachable();
                }
            }
            pause = (pause + self.options.backoff_min).min(self.options.backoff_max);
            if self.sender.undecided().len() < unanswered {
                (since, pause) = (Instant::now(), Duration::ZERO);
            }
        }
        Ok(std::mem::take(&mut self.decided))
    }

    /// One request and all its answers. After an error the connection is gone, so no late answer can be mistaken.
    fn exchange(&mut self) -> io::Result<Vec<AnswerOwned>> {
        let (mut stream, mut session) = self.connection.take().map_or_else(|| self.connect(), Ok)?;
        let mut all: Vec<(u32, AnswerOwned)> = Vec::new();
        loop {
            if !session.is_waiting() {
                let mut bytes = 0;
                let events = self.sender.undecided().take(STRIPE_EVENTS_MAX.min(session.credit() as usize));
                let fitting = events.take_while(|event| {
                    bytes += event.len();
                    bytes <= REQUEST_BYTES
                });
                let count = fitting.count();
                session.submit(0, count as u32, self.sender.undecided().take(count));
            }
            stream.write_all(session.output())?;
            stream.flush()?;
            session.handle_written(session.output().len());
            match stream.read(session.space())? {
                0 => return Err(io::Error::other("the replica closed the connection")),
                count => session.handle_received(count),
            }
            while let Some(event) = session.poll_event().map_err(io::Error::other)? {
                match event {
                    SessionEvent::Refused { refused, .. } => return Err(io::Error::other(refused.text)),
                    SessionEvent::Answers { whole, answers, .. } => {
                        for answer in answers {
                            let answer = answer.map_err(io::Error::other)?;
                            all.push((answer.index, AnswerOwned::from_wire(&answer)));
                        }
                        if whole {
                            self.connection = Some((stream, session));
                            all.sort_by_key(|(index, _)| *index);
                            return Ok(all.into_iter().map(|(_, answer)| answer).collect());
                        }
                    }
                    _ => {}
                }
            }
        }
    }

    fn connect(&self) -> io::Result<(Stream<TcpStream>, Session)> {
        let address = self.sites.address(SiteId(self.site), None)?;
        let stream = TcpStream::connect_timeout(&address, self.options.request_timeout)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(self.options.silence_timeout))?;
        stream.set_write_timeout(Some(self.options.silence_timeout))?;
        Ok((self.sites.stream(SiteId(self.site), stream)?, Session::new(self.options.cluster)))
    }
}

const REQUEST_BYTES: usize = 1 << 20;
