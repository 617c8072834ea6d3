//! All sockets of one core: clients' and peers'.
//!
//! Invariant: a socket and its buffers live until no operation on it is in flight; the kernel holds their addresses.

mod rdma;

use std::sync::Arc;

use assize_gate::{Admitted, Pass, Port};
use assize_node::LinkId;
use assize_node::{ConnectionId, Core};
use assize_tls::{Records, TlsError};
use socket2::SockRef;

use super::Arrival;
use super::ring::Ring;
use super::socket::{Owner, Socket};
use crate::rdma::Rdma;
pub(super) use rdma::Carrier;
use rdma::Driver;

/// All sockets of a core.
pub(super) struct Sockets {
    /// Why TLS with a peer failed, until the process is told.
    pub(super) peer_failure: Option<String>,
    places: Vec<Option<Socket>>,
    free: Vec<u32>,
    /// By the index of a connection: its place here.
    by_connection: Vec<u32>,
    /// By the index of a link: its place here.
    by_link: Vec<u32>,
    /// Sends in flight.
    sending: usize,
    rdma: Option<Driver>,
}

impl Sockets {
    pub(super) fn new(rdma: Option<Rdma>) -> Sockets {
        Sockets {
            peer_failure: None,
            places: Vec::new(),
            free: Vec::new(),
            by_connection: Vec::new(),
            by_link: Vec::new(),
            sending: 0,
            rdma: rdma.map(Driver::new),
        }
    }

    pub(super) fn is_sending(&self) -> bool {
        self.sending > 0 || self.with_carrier().any(Socket::is_sending_by_rdma)
    }

    /// Takes in a connection from another thread.
    pub(super) fn arrive(&mut self, arrival: Arrival, core: &mut Core, ring: &mut Ring) {
        let (link, Admitted { pass, records, proofs, .. }) = match arrival {
            Arrival::Accepted(Port::Federation, admitted, _) => (core.handle_peer_accepted(), admitted),
            Arrival::Accepted(_, Admitted { pass, records, caller, .. }, _) => {
                return self.open(pass, records, Owner::Client(core.handle_opened(caller)), core, ring);
            }
            Arrival::Dialed(dial, Some(admitted)) => {
                (core.handle_peer_dialed(dial.peer, dial.lane), admitted)
            }
            Arrival::Dialed(dial, None) => return core.handle_peer_dial_failed(dial.peer, dial.lane),
            Arrival::Fitted(fitted) => return self.fitted(fitted, core, ring),
        };
        core.handle_peer_proofs(link, proofs);
        self.open(pass, records, Owner::Peer(link), core, ring);
    }

    pub(super) fn received(&mut self, place: u32, result: i32, core: &mut Core, ring: &mut Ring) {
        let has_moved = self.socket(place).receives_by_rdma();
        if has_moved {
            // The peer's last words have arrived before it closed. The socket stays meanwhile, since it is receiving.
            self.take_completions(core, ring);
        }
        let socket = self.socket(place);
        socket.receiving = false;
        if socket.dead || result == 0 || (has_moved && result > 0) || (result < 0 && !is_retry(result)) {
            // Bytes may still come after the socket was shut down: a receive of a whole frame ends with its part.
            return self.end(place, core);
        }
        if result > 0 {
            socket.take(result as usize, core);
        }
        self.receive(place, core, ring);
        self.tend(place, core, ring);
    }

    pub(super) fn sent(&mut self, place: u32, result: i32, core: &mut Core, ring: &mut Ring) {
        self.sending -= 1;
        let socket = self.socket(place);
        socket.sending = false;
        if socket.dead || (result < 0 && !is_retry(result)) {
            return self.end(place, core);
        }
        socket.went(result.max(0) as usize);
        self.send(place, core, ring);
    }

    /// Gives connections whose turn it is a look from the core. True if there was one.
    pub(super) fn give_turns(&mut self, core: &mut Core, ring: &mut Ring) -> bool {
        let mut any = false;
        while let Some(id) = core.poll_turn() {
            any = true;
            self.give_turn(id, core, ring);
        }
        any
    }

    /// The same for those that wait with a read. It is one round of the core's reads.
    pub(super) fn give_readers_turns(&mut self, core: &mut Core, ring: &mut Ring) {
        while let Some(id) = core.poll_reader() {
            self.give_turn(id, core, ring);
        }
    }

    fn give_turn(&mut self, id: ConnectionId, core: &mut Core, ring: &mut Ring) {
        let place = self.by_connection[id.index as usize];
        self.socket(place).give(core);
        self.receive(place, core, ring);
    }

    /// Sends what the core has for a client.
    pub(super) fn flush(&mut self, id: ConnectionId, core: &mut Core, ring: &mut Ring) {
        self.flush_place(self.by_connection[id.index as usize], Owner::Client(id), core, ring);
    }

    /// Sends what the core has for a peer.
    pub(super) fn flush_link(&mut self, id: LinkId, core: &mut Core, ring: &mut Ring) {
        self.flush_place(self.by_link[id.index as usize], Owner::Peer(id), core, ring);
    }

    /// Shuts all sockets down, which completes what is in flight on them.
    pub(super) fn shut_down(&mut self) {
        self.places.iter_mut().flatten().for_each(Socket::shut_down);
    }

    /// Takes in the completion of a receive that the core does not hear of.
    pub(super) fn discard_received(&mut self, place: u32) {
        self.socket(place).receiving = false;
    }

    /// The same of a send.
    pub(super) fn discard_sent(&mut self, place: u32) {
        self.sending -= 1;
        self.socket(place).sending = false;
    }

    /// Whether the kernel holds a buffer of any socket.
    pub(super) fn is_busy(&self) -> bool {
        self.places.iter().flatten().any(Socket::is_busy)
    }

    /// Takes a connected socket in.
    fn open(
        &mut self,
        pass: Arc<Pass>,
        records: Option<Records>,
        owner: Owner,
        core: &mut Core,
        ring: &mut Ring,
    ) {
        let options = SockRef::from(&pass.socket);
        // Both are advice: a socket without them still works, and a dead one shows at its first use.
        let _ = options.set_tcp_nodelay(true);
        let _ = options.set_keepalive(true);
        let place = self.free.pop().unwrap_or_else(|| {
            self.places.push(None);
            self.places.len() as u32 - 1
        });
        let driver = self.rdma.as_mut().filter(|_| matches!(owner, Owner::Peer(_)));
        let carrier = driver.map(|driver| driver.carrier(place));
        self.places[place as usize] = Some(Socket::new(pass, records, owner, carrier));
        let (places, index) = match owner {
            Owner::Client(id) => (&mut self.by_connection, id.index as usize),
            Owner::Peer(id) => (&mut self.by_link, id.index as usize),
        };
        if places.len() <= index {
            places.resize(index + 1, u32::MAX);
        }
        places[index] = place;
        self.receive(place, core, ring);
    }

    fn flush_place(&mut self, place: u32, owner: Owner, core: &mut Core, ring: &mut Ring) {
        let socket = self.socket(place);
        assert_eq!(socket.owner, owner, "place {place} is another's");
        if socket.dead {
            return;
        }
        if owner.is_given_up(core) {
            return self.end(place, core);
        }
        if socket.sending {
            return;
        }
        self.send(place, core, ring);
    }

    fn receive(&mut self, place: u32, core: &mut Core, ring: &mut Ring) {
        let socket = self.socket(place);
        if let Err(error) = socket.open_records(core).and_then(|()| socket.read_rdma(core)) {
            // In TLS 1.3 a dialer hears only now that its certificate was refused.
            if let (Owner::Peer(_), Some(why), Ok(peer)) =
                (socket.owner, TlsError::inside(&error), socket.pass.socket.peer_addr())
            {
                self.peer_failure = Some(format!("no TLS with the replica at {}: {why}", peer.ip()));
            }
            return self.end(place, core);
        }
        if !socket.is_open() || socket.receiving {
            return;
        }
        let entry = socket.receive_entry(place);
        ring.push(entry);
    }

    fn send(&mut self, place: u32, core: &mut Core, ring: &mut Ring) {
        let socket = self.socket(place);
        let Some(entry) = socket.send_entry(place, core) else {
            if socket.sends_by_rdma() {
                return self.send_by_rdma(place, core);
            }
            if socket.closing {
                self.end(place, core);
            }
            return;
        };
        self.sending += 1;
        ring.push(entry);
    }

    /// Shuts a socket down, and frees it once nothing is in flight on it.
    fn end(&mut self, place: u32, core: &mut Core) {
        let socket = self.socket(place);
        socket.shut_down();
        if !socket.is_busy() {
            socket.owner.closed(core);
            if let (Owner::Peer(_), Some(driver)) = (socket.owner, &mut self.rdma) {
                driver.forget(place);
            }
            self.places[place as usize] = None;
            self.free.push(place);
        }
    }

    fn socket(&mut self, place: u32) -> &mut Socket {
        match &mut self.places[place as usize] {
            Some(socket) => socket,
            None => panic!("an operation on place {place}, where no socket is"),
        }
    }
}

impl Drop for Sockets {
    fn drop(&mut self) {
        for socket in self.places.drain(..).flatten() {
            if socket.is_busy() {
                // The kernel may still use its buffers.
                std::mem::forget(socket);
            }
        }
    }
}

fn is_retry(result: i32) -> bool {
    matches!(-result, libc::EINTR | libc::EAGAIN)
}
