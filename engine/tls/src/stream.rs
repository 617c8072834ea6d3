//! A client's socket, blocking or not, with TLS or without.

use std::io::{self, ErrorKind, Read, Write};
use std::time::{Duration, Instant};

use rustls::ClientConnection;

use crate::records::closed;
use crate::{Identity, Protocol, Records};

/// Reads and writes like its socket. The first write shakes hands, so it must be tried again when the socket is
/// readable, too. A write that would block must be repeated with bytes that begin the same.
#[derive(Debug)]
pub struct Stream<S> {
    /// The socket underneath.
    pub socket: S,
    tls: Option<Box<Tls>>,
}

#[derive(Debug)]
struct Tls {
    records: Records,
    /// Until the handshake is over.
    introducing: Option<Identity>,
    /// What is still to come of the other side's proof, and the bits in which it has differed so far.
    expected: Vec<u8>,
    differs: u8,
    /// Sealed and not sent: `output[sent..]`.
    output: Vec<u8>,
    sent: usize,
    /// The caller's bytes in `output`. They count as written once all is sent, so no caller has to flush.
    taken: usize,
    /// Something was read since the last write.
    answered: bool,
    began: Instant,
}

impl<S: Read + Write> Stream<S> {
    /// Without TLS.
    pub fn plain(socket: S) -> Stream<S> {
        Stream { socket, tls: None }
    }

    /// With TLS, to the replica at `host`, which is the `site`th that the client knows.
    ///
    /// # Errors
    /// No certificate can name such a host.
    pub fn tls(
        socket: S,
        identity: &Identity,
        (site, host): (usize, &str),
        protocol: Protocol,
    ) -> io::Result<Stream<S>> {
        let (name, protocol) = identity.0.callee(site, host.trim_matches(['[', ']']), protocol);
        let keys = identity.0.keys();
        let (config, name) = keys.calling(&name, protocol)?;
        let connection = ClientConnection::new(config, name).map_err(io::Error::other)?;
        let (records, introducing) = (Records::new(connection.into(), keys), Some(identity.clone()));
        Ok(Stream {
            socket,
            tls: Some(Box::new(Tls {
                records,
                introducing,
                expected: Vec::new(),
                differs: 0,
                output: Vec::new(),
                sent: 0,
                taken: 0,
                answered: false,
                began: Instant::now(),
            })),
        })
    }

    /// After a read that did not fill its buffer: whether the socket was empty.
    pub fn is_drained(&self) -> bool {
        self.tls.as_ref().is_none_or(|tls| !tls.records.was_filled())
    }

    /// Whether it can replace a new connection and save a handshake: the last write was answered, or none was sent
    /// yet. A busy replica never finishes a handshake with clients that begin again after each time-out.
    pub fn is_worth_keeping(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| {
            tls.answered || tls.introducing.is_some() && tls.began.elapsed() < HANDSHAKE_WITHIN
        })
    }

    /// Ends the handshake on a blocking socket, for somebody who does the further I/O.
    ///
    /// # Errors
    /// The handshake failed.
    pub fn into_records(mut self) -> io::Result<(S, Option<Records>)> {
        self.flush()?;
        Ok((self.socket, self.tls.map(|tls| tls.records)))
    }
}

impl Tls {
    fn shake_hands(&mut self, socket: &mut (impl Read + Write)) -> io::Result<()> {
        while let Some(identity) = &self.introducing {
            if !self.records.connection().is_handshaking() {
                let introduction = identity.0.introduction(self.records.connection())?;
                self.records.seal(&introduction, &mut self.output);
                self.expected = identity.0.expected(self.records.connection());
                self.introducing = None;
                break;
            }
            let advanced = self.records.advance();
            // After a failure this is the alert that tells the other side why.
            self.records.seal(&[], &mut self.output);
            let sent = self.send(socket);
            if !advanced? {
                sent?;
                self.receive(socket)?;
            }
        }
        Ok(())
    }

    fn receive(&mut self, socket: &mut impl Read) -> io::Result<()> {
        let bytes = socket.read(self.records.space())?;
        self.records.handle_received(bytes);
        if bytes == 0 { Err(closed()) } else { Ok(()) }
    }

    fn send(&mut self, socket: &mut impl Write) -> io::Result<()> {
        while self.sent < self.output.len() {
            match socket.write(&self.output[self.sent..])? {
                0 => return Err(ErrorKind::WriteZero.into()),
                bytes => self.sent += bytes,
            }
        }
        self.output.clear();
        self.sent = 0;
        Ok(())
    }

    fn read(&mut self, socket: &mut impl Read, plain: &mut [u8]) -> io::Result<usize> {
        // If a read ended the handshake, nothing would wake the write that waits for that.
        if self.introducing.is_some() {
            return Err(ErrorKind::WouldBlock.into());
        }
        while !self.expected.is_empty() {
            let mut came: Vec<u8> = vec![0; self.expected.len()];
            match self.records.open(&mut came)? {
                0 => self.receive(socket)?,
                // All of it is read before it is judged, so that nobody can guess it byte by byte.
                bytes => {
                    self.differs |= self.expected.drain(..bytes).zip(came).fold(0, |all, (a, b)| all | a ^ b)
                }
            }
        }
        if self.differs != 0 {
            return Err(
                crate::TlsError::Other("the replica does not prove the cluster's secret".into()).into()
            );
        }
        loop {
            match self.records.open(plain)? {
                0 if !plain.is_empty() => self.receive(socket)?,
                bytes => {
                    self.answered = true;
                    return Ok(bytes);
                }
            }
        }
    }
}

impl<S: Read + Write> Read for Stream<S> {
    fn read(&mut self, plain: &mut [u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else { return self.socket.read(plain) };
        match tls.read(&mut self.socket, plain) {
            // Frames and HTTP answers have lengths, so one that is cut off shows without `close_notify`.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(0),
            read => read,
        }
    }
}

impl<S: Read + Write> Write for Stream<S> {
    fn write(&mut self, plain: &[u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else { return self.socket.write(plain) };
        tls.shake_hands(&mut self.socket)?;
        tls.records.check()?;
        tls.answered = false;
        if tls.taken == 0 {
            tls.taken = plain.len().min(SEALED_AT_ONCE_BYTES);
            tls.records.seal(&plain[..tls.taken], &mut tls.output);
            tls.records.check()?;
        }
        tls.send(&mut self.socket)?;
        Ok(std::mem::take(&mut tls.taken))
    }

    fn flush(&mut self) -> io::Result<()> {
        if let Some(tls) = &mut self.tls {
            tls.shake_hands(&mut self.socket)?;
            tls.send(&mut self.socket)?;
        }
        self.socket.flush()
    }
}

const HANDSHAKE_WITHIN: Duration = Duration::from_secs(10);

/// The replica opens one piece while the next is sealed.
const SEALED_AT_ONCE_BYTES: usize = 256 << 10;
