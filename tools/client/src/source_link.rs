//! [`SourceLink`]: one blocking connection to whichever replica leads, for the senders of any number of sources.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use assize_wire::limits::STRIPE_EVENTS_MAX;
use assize_wire::routing::Routing;

use crate::sender::{Sender, SourceError};
use crate::{
    AnswerOwned, Client, ClientError, Options, Roster, Session, SessionError, SessionEvent, SiteId, Sites,
    Stream,
};

/// The events of all senders share its requests. A source that is refused holds up no other.
#[derive(Debug)]
pub struct SourceLink {
    routing: Routing,
    sites: Sites,
    roster: Roster,
    options: Options,
    /// The site that is tried as the leader.
    site: usize,
    connection: Option<(Stream<TcpStream>, Session)>,
}

/// One sender's part in a [`SourceLink::flush`].
#[derive(Debug)]
#[non_exhaustive]
pub struct SenderTurn<'a> {
    /// Whose queued events are sent.
    pub sender: &'a mut Sender,
    /// One answer for each of them that the log has taken.
    pub decided: Vec<AnswerOwned>,
    /// Why the log did not take the next one.
    pub refused: Option<SourceError>,
}

impl<'a> SenderTurn<'a> {
    /// Nothing is decided yet.
    pub fn of(sender: &'a mut Sender) -> SenderTurn<'a> {
        SenderTurn { sender, decided: Vec::new(), refused: None }
    }

    fn waiting(&self) -> usize {
        if self.refused.is_some() { 0 } else { self.sender.undecided().len() }
    }
}

impl Client {
    /// A link to this client's cluster. It connects when it first sends.
    #[must_use]
    pub fn source_link(&self) -> SourceLink {
        let welcome = self.welcome();
        SourceLink {
            routing: Routing { seed: welcome.routing_seed, shards: welcome.ports.len() as u16 },
            sites: self.shell.sites.clone(),
            roster: self.core.roster().clone(),
            options: Options { cluster: welcome.cluster, ..self.options.clone() },
            site: 0,
            connection: None,
        }
    }
}

impl SourceLink {
    /// A sender whose first flush opens the source of this name, as [`Client::source_from`] does.
    ///
    /// # Errors
    /// [`SourceError`]
    pub fn sender(&self, name: &str, origin: u64) -> Result<Sender, SourceError> {
        Sender::new(name, origin, self.routing, getrandom::u64().map_err(ClientError::Random)?)
    }

    /// Whether the leader that it last spoke to takes [`Sender::push_carried`].
    #[must_use]
    pub fn takes_carriers(&self) -> bool {
        self.connection.as_ref().is_some_and(|(_, session)| session.keeps_order())
    }

    /// Sends until each sender is refused, or has nothing queued.
    ///
    /// # Errors
    /// A time-out when nothing was decided for [`Options::call_timeout`], or a missing right. What is undecided stays
    /// queued.
    pub fn flush(&mut self, turns: &mut [SenderTurn<'_>]) -> Result<(), ClientError> {
        let waiting = |turns: &[SenderTurn<'_>]| turns.iter().map(SenderTurn::waiting).sum::<usize>();
        let (mut since, mut pause, mut last) = (Instant::now(), Duration::ZERO, String::new());
        while let unanswered @ 1.. = waiting(turns) {
            if since.elapsed() > self.options.call_timeout {
                let waited = self.options.call_timeout;
                return Err(ClientError::TimedOut { waited, unanswered, last, completions: Vec::new() });
            }
            // Without a pause, retries would spin during an election.
            thread::sleep(pause);
            match self.exchange(turns) {
                Ok(answers) => {
                    let mut answers = answers.into_iter();
                    for turn in turns.iter_mut().filter(|turn| turn.waiting() > 0) {
                        let own = answers.by_ref().take(turn.waiting()).collect();
                        turn.refused = turn.sender.handle_answers(own, &mut turn.decided).err();
                    }
                }
                Err(error) => {
                    last = error.to_string();
                    if let Some(denied) = error.downcast().ok().filter(SessionError::is_denied) {
                        return Err(ClientError::Refused(denied));
                    }
                    self.sites.follow(&self.roster);
                    self.site = self.sites.after(self.site);
                    self.sites.handle_unreachable();
                }
            }
            pause = (pause + self.options.backoff_min).min(self.options.backoff_max);
            if waiting(turns) < unanswered {
                (since, pause) = (Instant::now(), Duration::ZERO);
            }
        }
        Ok(())
    }

    /// One request and all its answers. After an error the connection is gone, so no late answer can be mistaken.
    fn exchange(&mut self, turns: &[SenderTurn<'_>]) -> io::Result<Vec<AnswerOwned>> {
        let (mut stream, mut session) = self.connection.take().map_or_else(|| self.connect(), Ok)?;
        let queued = || turns.iter().flat_map(|turn| turn.sender.undecided().take(turn.waiting()));
        let mut all: Vec<(u32, AnswerOwned)> = Vec::new();
        loop {
            if !session.is_waiting() {
                let mut bytes = 0;
                let fitting =
                    queued().take(STRIPE_EVENTS_MAX.min(session.credit() as usize)).take_while(|event| {
                        bytes += event.len();
                        bytes <= REQUEST_BYTES
                    });
                let count = fitting.count();
                session.submit(0, count as u32, queued().take(count));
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
                    SessionEvent::Welcome(_) => {
                        if session.list() < self.roster.list() {
                            return Err(io::Error::other("the replica does not know the present members"));
                        }
                        session.ask_members();
                    }
                    _ => session
                        .take_members()
                        .into_iter()
                        .for_each(|members| self.roster.handle_members(members)),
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
