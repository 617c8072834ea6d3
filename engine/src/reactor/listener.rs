//! Where a core accepts connections: of clients once it serves, of peers from the start.

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsRawFd, OwnedFd};

use io_uring::{opcode, types};
use socket2::{Domain, Protocol, Socket, Type};

use super::ring::{Ring, TAG_ACCEPT};

/// A bound socket on which nothing listens yet: its port is known, and whoever connects is refused.
#[derive(Debug)]
pub struct Listener {
    socket: Socket,
    address: SocketAddr,
}

impl Listener {
    /// Binds. Port 0 takes a free one.
    ///
    /// # Errors
    /// The address is in use or not of this host.
    pub fn bind(address: SocketAddr) -> io::Result<Listener> {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
        socket.set_reuse_address(true)?;
        socket.bind(&address.into())?;
        let address = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
        Ok(Listener { socket, address })
    }

    /// Where it is bound.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

/// Who connects to a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Audience {
    Clients,
    Peers,
}

impl Audience {
    /// As the user data of an accept names it.
    pub(super) fn from_slot(slot: u32) -> Audience {
        if slot == Audience::Clients as u32 { Audience::Clients } else { Audience::Peers }
    }
}

/// A listener that accepts, or will.
pub(super) struct Acceptor {
    listener: Option<Listener>,
    audience: Audience,
    /// When to accept again: the host had no descriptor or memory for another connection.
    due: Option<u64>,
}

impl Acceptor {
    pub(super) fn new(audience: Audience, listener: Option<Listener>) -> Acceptor {
        Acceptor { listener, audience, due: None }
    }

    pub(super) fn listen(&mut self, ring: &mut Ring) -> io::Result<()> {
        let Some(listener) = &self.listener else { return Ok(()) };
        listener.socket.listen(BACKLOG)?;
        listener.socket.set_nonblocking(true)?;
        self.arm(ring);
        Ok(())
    }

    pub(super) fn stop(&mut self) {
        if let Some(listener) = self.listener.take() {
            // This ends the poll that is in flight.
            let _ = listener.socket.shutdown(std::net::Shutdown::Both);
        }
    }

    /// The listener is readable: takes the connections that wait, and goes on, or pauses after a shortage.
    pub(super) fn accept(&mut self, now: u64, ring: &mut Ring) -> Vec<OwnedFd> {
        let mut accepted = Vec::new();
        while let Some(listener) = &self.listener
            && accepted.len() < ACCEPTED_AT_ONCE
        {
            match listener.socket.accept() {
                Ok((socket, _)) => accepted.push(socket.into()),
                Err(error) if is_shortage(&error) => {
                    // It would fail again at once, and again: others wait in the backlog until something is free.
                    let whose = self.audience;
                    tracing::warn!(%error, ?whose, "no more connections can be accepted: raise the limit on open files (ulimit -n)");
                    self.due = Some(now + ACCEPT_PAUSE_NS);
                    return accepted;
                }
                // None is left, or the next one broke while it waited.
                Err(_) => break,
            }
        }
        self.arm(ring);
        accepted
    }

    /// When to call [`Acceptor::handle_time`].
    pub(super) fn due(&self) -> Option<u64> {
        self.due
    }

    /// Accepts again after a shortage.
    pub(super) fn handle_time(&mut self, now: u64, ring: &mut Ring) {
        if self.due.take_if(|due| *due <= now).is_some() {
            self.arm(ring);
        }
    }

    fn arm(&mut self, ring: &mut Ring) {
        let Some(listener) = &self.listener else { return };
        let entry = opcode::PollAdd::new(types::Fd(listener.socket.as_raw_fd()), libc::POLLIN as u32).build();
        ring.push(entry.user_data(u64::from(TAG_ACCEPT) << 56 | self.audience as u64));
    }
}

/// Whether an accept failed for want of something that other connections may give back.
fn is_shortage(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOBUFS | libc::ENOMEM))
}

const BACKLOG: i32 = 4096;

/// Connections that one turn takes, so that it stays short.
const ACCEPTED_AT_ONCE: usize = 64;

/// How long a core accepts nobody after a shortage.
const ACCEPT_PAUSE_NS: u64 = 250_000_000;
