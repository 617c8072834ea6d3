//! Seals and opens the records of one connection. It does no I/O, so a core can drive it from its ring (S11).

use std::fmt;
use std::io::{self, Read, Write};
use std::sync::Arc;

use rustls::Connection;

use crate::{Keys, TlsError};

/// A connection of rustls, with the bytes that it has not looked at yet.
pub struct Records {
    connection: Connection,
    keys: Arc<Keys>,
    /// Received and not opened: `input[from..to]`.
    input: Vec<u8>,
    from: usize,
    to: usize,
    /// Why it ended, if TLS failed.
    failure: Option<TlsError>,
}

impl Records {
    /// Takes a connection over at any stage, with whatever it holds already.
    #[must_use]
    pub fn new(mut connection: Connection, keys: Arc<Keys>) -> Records {
        // `seal` empties it after each record.
        connection.set_buffer_limit(None);
        Records { connection, keys, input: vec![0; INPUT_BYTES_MIN], from: 0, to: 0, failure: None }
    }

    /// For what the handshake established.
    #[must_use]
    pub fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Where to receive, once [`Records::open`] has nothing more.
    ///
    /// # Panics
    /// If bytes are left that were not opened.
    pub fn space(&mut self) -> &mut [u8] {
        assert_eq!(self.from, self.to, "received bytes would be overwritten");
        // Only a connection that fills its buffer gets a larger one.
        if self.to == self.input.len() {
            self.input.resize((4 * self.to).min(INPUT_BYTES_MAX), 0);
        }
        (self.from, self.to) = (0, 0);
        &mut self.input
    }

    /// So many bytes came into [`Records::space`].
    pub fn handle_received(&mut self, bytes: usize) {
        self.to = bytes;
    }

    /// Whether the last receive filled its space, so that the socket may hold more.
    pub(crate) fn was_filled(&self) -> bool {
        self.to == self.input.len()
    }

    /// Opens as much as fits, and says how much. Less than `plain` holds means that more must be received.
    ///
    /// # Errors
    /// A [`TlsError`], or `UnexpectedEof` once the other side has closed and all was read.
    pub fn open(&mut self, plain: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < plain.len() {
            match self.connection.reader().read(&mut plain[filled..]) {
                Ok(0) if filled == 0 => return Err(closed()),
                Ok(0) => break,
                Ok(bytes) => filled += bytes,
                Err(_) if self.advance()? => {}
                Err(_) => break,
            }
        }
        Ok(filled)
    }

    /// Gives rustls some of what was received; false if nothing is left.
    pub(crate) fn advance(&mut self) -> io::Result<bool> {
        self.check()?;
        if self.from == self.to {
            return Ok(false);
        }
        match self.connection.read_tls(&mut &self.input[self.from..self.to])? {
            0 => return Err(closed()),
            bytes => self.from += bytes,
        }
        self.failure =
            self.connection.process_new_packets().err().map(|error| TlsError::of(&error, &self.keys));
        self.check().map(|()| true)
    }

    /// The failure that ended the connection, again.
    pub(crate) fn check(&self) -> io::Result<()> {
        self.failure.clone().map_or(Ok(()), |failure| Err(failure.into()))
    }

    /// Appends the records of `plain`, behind whatever rustls itself has to say. After a failure it drops `plain`.
    pub fn seal(&mut self, plain: &[u8], sealed: &mut Vec<u8>) {
        self.take_output(sealed);
        // One record at a time stays in the cache between its copies.
        for record in plain.chunks(RECORD_BYTES) {
            if let Err(error) = self.connection.writer().write_all(record) {
                self.failure.get_or_insert_with(|| TlsError::Other(format!("TLS failed: {error}")));
                return;
            }
            self.take_output(sealed);
        }
    }

    /// Appends `close_notify`, the first time.
    pub fn close(&mut self, sealed: &mut Vec<u8>) {
        self.connection.send_close_notify();
        self.take_output(sealed);
    }

    fn take_output(&mut self, sealed: &mut Vec<u8>) {
        while self.connection.wants_write() {
            self.connection.write_tls(sealed).expect("a vector takes everything");
        }
    }
}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Records({} bytes to open)", self.to - self.from)
    }
}

pub(crate) fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the other side closed the connection")
}

/// Not a whole number of pages. rustls copies each record to five bytes behind the start of a page, and from the start
/// of another page that copy is several times slower on AMD Zen.
const RECORD_BYTES: usize = (16 << 10) - 64;
const INPUT_BYTES_MIN: usize = 4 << 10;
const INPUT_BYTES_MAX: usize = 1 << 20;
