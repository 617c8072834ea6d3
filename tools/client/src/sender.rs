//! The sender of an ordered source, without I/O. It numbers events, and keeps each until the log has decided it (K6).

use std::collections::VecDeque;
use std::fmt;

use assize_domain::SourceReason;
use assize_wire::event::{EventError, encode_event, encode_numbered};
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;
use assize_wire::source::{CARRIER_VERSION, COMMAND_VERSION, Command, NAME_BYTES_MAX, Progress, SourceId};
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EventKey, StreamTime};

use crate::error::ClientError;
use crate::event::AnswerOwned;

/// Send the first few of [`Sender::undecided`] to the leader in one request, and give all its answers to
/// [`Sender::handle_answers`]. Repeat that until none is left; after a lost connection, simply send again.
#[derive(Debug)]
pub struct Sender {
    name: String,
    origin: u64,
    key: EventKey,
    opened: Option<Progress>,
    /// The last number that was given out.
    numbered: u64,
    undecided: VecDeque<Vec<u8>>,
}

impl Sender {
    /// A sender whose first request opens the source. No other sender of it may have the same `random` bits.
    ///
    /// # Errors
    /// [`SourceError::Name`]
    pub fn new(name: &str, origin: u64, routing: Routing, random: u64) -> Result<Sender, SourceError> {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Err(SourceError::Name);
        }
        let key = SourceId::of(name).key_from(random, routing);
        let undecided = VecDeque::new();
        let mut sender = Sender { name: name.to_owned(), origin, key, opened: None, numbered: 0, undecided };
        sender.command(0, Command::Open { replaces: 0, origin, name });
        Ok(sender)
    }

    /// Where the source stood when this sender took it over; none before.
    #[must_use]
    pub fn opened(&self) -> Option<Progress> {
        self.opened
    }

    /// The last number that was given out or taken.
    #[must_use]
    pub fn numbered(&self) -> u64 {
        self.numbered
    }

    /// Queues an event under this number. A number that is taken asks whether it was the same event (K7).
    ///
    /// # Errors
    /// The payload is too long.
    pub fn push(
        &mut self,
        number: u64,
        domain: DomainId,
        version: u16,
        payload: &[u8],
    ) -> Result<(), EventError> {
        let mut bytes = Vec::new();
        encode_numbered(&mut bytes, self.key, number, domain, version, payload)?;
        self.undecided.push_back(bytes);
        self.numbered = self.numbered.max(number);
        Ok(())
    }

    /// Queues an event that takes its number only if it ends for good. No room for an entity refuses it as `full`.
    /// With a `key` and its deadline it is also a duplicate of whatever was submitted under that key. A conflict, a
    /// full table of keys or a passed deadline then refuse it, too.
    ///
    /// # Errors
    /// The payload is too long: the limit is 32 bytes lower than that of other events.
    pub fn push_carried(
        &mut self,
        number: u64,
        key: Option<(EventKey, StreamTime)>,
        (domain, version): (DomainId, u16),
        payload: &[u8],
    ) -> Result<(), EventError> {
        let mut event: Vec<u8> = Vec::new();
        match key {
            Some((key, deadline)) => encode_event(&mut event, key, deadline, domain, version, payload)?,
            None => encode_numbered(&mut event, self.key, number, domain, version, payload)?,
        }
        self.push(number, ENGINE, CARRIER_VERSION, &event)
    }

    /// Forgets the events that are queued, after the first of them was refused. Their numbers are free again.
    pub fn take_back(&mut self) {
        let first = self
            .undecided()
            .find_map(|bytes| assize_wire::event::Event::parse(bytes).ok()?.0.number()?.checked_sub(1));
        self.numbered = first.unwrap_or(self.numbered);
        self.undecided.clear();
    }

    /// Queues a skip over the numbers through this one, unless all are given out.
    pub fn skip_through(&mut self, through: u64) {
        if through > self.numbered {
            self.command(self.numbered + 1, Command::Skip { through });
            self.numbered = through;
        }
    }

    /// Queues the next number as an input that was no event.
    pub fn push_bad(&mut self) {
        self.command(self.numbered + 1, Command::Bad);
    }

    /// Queues what [`crate::Source::move_to`] does. Afterwards only a new sender knows where the source stands.
    pub fn move_to(&mut self, taken: u64) {
        self.command(0, Command::Move { taken });
    }

    pub(crate) fn command(&mut self, number: u64, command: Command<'_>) {
        self.push(number, ENGINE, COMMAND_VERSION, &command.encode()).expect("a command is short");
    }

    /// The encoded events that the log has not decided, in order.
    pub fn undecided(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.undecided.iter().map(Vec::as_slice)
    }

    /// Takes the answers to the first events of [`Sender::undecided`], and appends those that decide one to `decided`.
    ///
    /// # Errors
    /// [`SourceError::Refused`]: this sender can send nothing more.
    pub fn handle_answers(
        &mut self,
        answers: Vec<AnswerOwned>,
        decided: &mut Vec<AnswerOwned>,
    ) -> Result<(), SourceError> {
        for answer in answers {
            let AnswerOwned { status, reason, .. } = answer;
            // What follows an event that was not admitted meets a gap. All of it goes again.
            if !status.is_final() || reason == SourceReason::Gap.number() {
                break;
            }
            if !status.is_recorded() && status != Status::Duplicate {
                let number = self
                    .undecided()
                    .next()
                    .and_then(|bytes| assize_wire::event::Event::parse(bytes).ok()?.0.number());
                return Err(SourceError::Refused { number: number.unwrap_or_default(), status, reason });
            }
            self.undecided.pop_front();
            match (self.opened, Progress::parse(&answer.response)) {
                (None, Some(found)) if status == Status::Applied => {
                    (self.opened, self.numbered) = (Some(found), found.taken)
                }
                (None, found) => {
                    let (replaces, name) = (found.unwrap_or_default().sender, self.name.clone());
                    self.command(0, Command::Open { replaces, origin: self.origin, name: &name });
                }
                (Some(_), _) => decided.push(answer),
            }
        }
        Ok(())
    }
}

/// Why a source cannot be opened, or its events were not taken.
#[derive(Debug)]
#[non_exhaustive]
pub enum SourceError {
    /// The name is empty or too long.
    Name,
    /// The log did not take this event, nor any after it. Open the source again to go on.
    Refused {
        /// The event's number; 0 for opening.
        number: u64,
        /// `invalid`, or `conflict` if the number was another event's. [`Sender::push_carried`] names more.
        status: Status,
        /// A [`SourceReason`], or a reason of the engine or the domain.
        reason: u16,
    },
    /// The cluster cannot be reached. The queued events stay queued.
    Client(ClientError),
}

impl fmt::Display for SourceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SourceError::Name => write!(f, "the name of a source has 1 to {NAME_BYTES_MAX} bytes"),
            SourceError::Refused { number, status, reason } => match SourceReason::from_number(*reason) {
                Some(reason) => reason.fmt(f),
                None => write!(f, "event {number} of the source ended as {status}, reason {reason}"),
            },
            SourceError::Client(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for SourceError {}

impl From<ClientError> for SourceError {
    fn from(error: ClientError) -> SourceError {
        SourceError::Client(error)
    }
}
