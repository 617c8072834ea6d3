//! [`Source`]: a [`Sender`] with a blocking connection to whichever replica leads.

use assize_wire::source::Command;

use crate::sender::{Sender, SourceError};
use crate::{AnswerOwned, Client, ClientError, NewEvent, SenderTurn, SourceLink};

/// An open source. Its events take effect in the order of their numbers, each once, however long it is away.
#[derive(Debug)]
pub struct Source {
    sender: Sender,
    link: SourceLink,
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
        let link = self.source_link();
        let mut source = Source { sender: link.sender(name, origin)?, link, decided: Vec::new() };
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
        self.sender.move_to(taken);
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
    /// [`SourceError`]; a time-out when nothing was decided for [`crate::Options::call_timeout`].
    pub fn flush(&mut self) -> Result<Vec<AnswerOwned>, SourceError> {
        let mut turn = [SenderTurn {
            sender: &mut self.sender,
            decided: std::mem::take(&mut self.decided),
            refused: None,
        }];
        let flushed = self.link.flush(&mut turn);
        let [SenderTurn { decided, refused, .. }] = turn;
        self.decided = decided;
        flushed?;
        refused.map_or_else(|| Ok(std::mem::take(&mut self.decided)), Err)
    }
}
