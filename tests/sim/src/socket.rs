//! Clients' connections: how many of the bytes that were sent have come is drawn.

use std::collections::VecDeque;

use assize_node::access::Caller;
use assize_node::{Again, ConnectionId};
use assize_wire::Slot;

use crate::outward::note_sent;
use crate::replica::Replica;

/// A client's connection, seen from both sides.
pub(crate) struct Socket {
    pub(crate) core: usize,
    pub(crate) id: ConnectionId,
    /// Sent by the client, not arrived.
    pub(crate) sent: VecDeque<u8>,
    /// Arrived, not consumed.
    pub(crate) arrived: Vec<u8>,
    pub(crate) needed: usize,
    /// The core looks at it again at its turn.
    pub(crate) held: bool,
    /// For the client.
    pub(crate) answered: Vec<u8>,
    /// The client does not read, and the socket takes nothing.
    pub(crate) is_deaf: bool,
    /// The core wants it closed.
    pub(crate) closing: bool,
    pub(crate) open: bool,
    /// What the replica had published when it went down, since the client may read its last answers after that.
    pub(crate) published_at_end: Option<Slot>,
}

impl Replica {
    /// A client connects to a core.
    pub fn connect(&mut self, core: usize) -> usize {
        self.connect_as(core, Caller::trusted([127, 0, 0, 1].into()))
    }

    /// A client connects that has proved who it is.
    pub fn connect_as(&mut self, core: usize, caller: Caller) -> usize {
        self.touch(core);
        let id = self.cores[core].handle_opened(caller);
        self.sockets.push(Socket {
            core,
            id,
            sent: VecDeque::new(),
            arrived: Vec::new(),
            needed: 1,
            held: false,
            answered: Vec::new(),
            is_deaf: false,
            closing: false,
            open: true,
            published_at_end: None,
        });
        self.run_core(core);
        self.sockets.len() - 1
    }

    /// The client sends.
    pub fn send(&mut self, socket: usize, bytes: &[u8]) {
        let socket = &mut self.sockets[socket];
        if socket.open && !socket.closing {
            socket.sent.extend(bytes);
        }
    }

    /// What the replica sent on this connection since it was asked last.
    pub fn receive(&mut self, socket: usize) -> Vec<u8> {
        std::mem::take(&mut self.sockets[socket].answered)
    }

    /// Whether the replica has sent something on this connection since it was asked last.
    pub fn has_received(&self, socket: usize) -> bool {
        !self.sockets[socket].answered.is_empty()
    }

    /// The answers that its cores have not sent yet, in bytes.
    pub fn unsent(&self) -> usize {
        self.cores.iter().map(|core| core.read_load().unsent).sum()
    }

    /// The client stops reading, or reads again.
    pub fn set_deaf(&mut self, socket: usize, is_deaf: bool) {
        self.sockets[socket].is_deaf = is_deaf;
        if self.sockets[socket].open && !is_deaf {
            self.carry_to_client(socket);
            self.run_core(self.sockets[socket].core);
        }
    }

    /// Sends what the core has for a client.
    pub(crate) fn carry_to_client(&mut self, socket: usize) {
        let socket = &mut self.sockets[socket];
        let core = &mut self.cores[socket.core];
        if socket.is_deaf {
            socket.closing |= core.is_given_up(socket.id);
            return;
        }
        let before = socket.answered.len();
        socket.closing |= core.take_bytes(socket.id, &mut socket.answered);
        note_sent(socket.core as u64, &socket.answered[before..]);
        // They are sent at once, and the socket asks for more.
        core.take_bytes(socket.id, &mut Vec::new());
    }

    /// Whether the connection is there and the replica does not want to close it.
    pub fn is_open(&self, socket: usize) -> bool {
        self.sockets[socket].open && !self.sockets[socket].closing
    }

    /// Whether the replica wants a connection closed that is not closed yet.
    pub fn is_closing(&self) -> bool {
        self.sockets.iter().any(|socket| socket.open && socket.closing)
    }

    /// Whether all that the client sent is with the core.
    pub fn has_arrived(&self, socket: usize) -> bool {
        self.sockets[socket].sent.is_empty()
    }

    /// The client goes, or what the replica closes is closed.
    pub fn close(&mut self, socket: usize) {
        let (core, id) = (self.sockets[socket].core, self.sockets[socket].id);
        if std::mem::replace(&mut self.sockets[socket].open, false) {
            self.touch(core);
            self.cores[core].handle_closed(id);
            self.run_core(core);
        }
    }

    pub(crate) fn arrive(&mut self, socket: usize) {
        let most = self.sockets[socket].sent.len() as u64;
        let count = if self.random.below(2) == 0 { most } else { 1 + self.random.below(most) } as usize;
        let state = &mut self.sockets[socket];
        state.arrived.extend(state.sent.drain(..count));
        if state.arrived.len() < state.needed {
            return;
        }
        self.look(socket);
        self.run_core(self.sockets[socket].core);
    }

    /// The core looks at what has arrived and was not consumed.
    fn look(&mut self, socket: usize) {
        let (core, id) = (self.sockets[socket].core, self.sockets[socket].id);
        self.touch(core);
        let state = &mut self.sockets[socket];
        let (consumed, again) = self.cores[core].handle_received(id, &state.arrived);
        state.arrived.drain(..consumed);
        state.held = again == Again::AtItsTurn;
        if let Again::WithBytes(needed) = again {
            state.needed = needed.max(1);
        }
    }

    /// Connections whose turn it is are looked at. True if there was one.
    pub(crate) fn give_turns(&mut self, core: usize) -> bool {
        let mut any = false;
        while let Some(id) = self.cores[core].poll_turn() {
            any = true;
            self.give_turn(core, id);
        }
        any
    }

    /// The same for one round of those that wait with a read.
    pub(crate) fn give_readers_turns(&mut self, core: usize) {
        while let Some(id) = self.cores[core].poll_reader() {
            self.give_turn(core, id);
        }
    }

    fn give_turn(&mut self, core: usize, id: ConnectionId) {
        let of_core = |socket: &Socket| socket.open && socket.core == core && socket.id == id;
        let socket = self.sockets.iter().position(of_core).expect("its connection is open");
        assert!(self.sockets[socket].held, "nobody waits on {id:?}");
        self.look(socket);
    }
}
