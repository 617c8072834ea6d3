//! The clients' connections of one core: what was promised to each and what waits to be sent.

use alloc::vec::Vec;

use assize_wire::ShardId;
use assize_wire::frame::{FrameKind, FrameWriter};
use assize_wire::message::{Order, Refused, RefusedCode};

use crate::access::Caller;
use crate::limits::{
    CROWDED_UNSENT_BYTES_MAX, EVENTS_BUFFER_BYTES_MAX, HELLO_NS, IDLE_BUFFER_BYTES_MAX, PARTIAL_FRAME_NS,
    ReadLimits, UNREAD_SECONDS, UNREAD_SECONDS_MAX, UNSENT_BYTES_MAX,
};
use crate::messages::ConnectionId;

/// A request of which something waits for the connection's next turn. Its frame stands first among the bytes that were
/// not consumed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeldRequest {
    pub(crate) request: u64,
    /// Length of its frame.
    pub(crate) frame_bytes: usize,
    /// Where in the frame the next event begins.
    pub(crate) at: usize,
    /// The next event's index.
    pub(crate) next: u32,
    /// Events of the request.
    pub(crate) events: u32,
    /// The core's when it took the first of these.
    pub(crate) epoch: crate::admission::Epoch,
    /// Its number among the requests of this core.
    pub(crate) serial: u64,
    pub(crate) order: Order,
    /// The shard that takes all of it, if it is to stay whole.
    pub(crate) shard: Option<ShardId>,
}

/// One connection.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) caller: Caller,
    pub(crate) greeted: bool,
    has_submitted: bool,
    /// Events that were taken and not answered yet; at most the credit.
    pub(crate) unanswered: u32,
    pub(crate) held: Option<HeldRequest>,
    /// What its reads that are inside have reserved (B26).
    pub(crate) reserved: usize,
    /// The frame of a large read that it is receiving, or that waits in its buffer (B26).
    pub(crate) receiving: usize,
    /// Frames that wait to be sent.
    out: Vec<u8>,
    /// The bytes that its socket took last. They are sent when the socket asks for more.
    in_socket: usize,
    /// For so many seconds it has had unsent bytes, and its socket has not asked for more.
    unread_seconds: u32,
    /// Since when the client owes us the rest of a frame, or its `Hello`.
    waiting_since: Option<u64>,
    /// Nothing more is read; it is closed once `out` is sent.
    pub(crate) closing: bool,
    /// When [`Connections::close_stalled`] first saw it closing.
    closing_since: Option<u64>,
    /// Its client does not read: it is closed without sending anything more.
    pub(crate) given_up: bool,
    listed: bool,
}

impl Connection {
    /// Its answers that take the core's memory.
    pub(crate) fn unsent(&self) -> usize {
        self.out.len() + self.in_socket
    }

    /// Whether its client has stopped reading.
    pub(crate) fn is_unread(&self) -> bool {
        self.unread_seconds > UNREAD_SECONDS
    }
}

/// All connections of a core.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    places: Vec<Place>,
    free: Vec<u32>,
    /// Connections with something to send or to close, each once.
    dirty: Vec<ConnectionId>,
    open: usize,
    /// Events that are not answered, of those that are not closing.
    unanswered: u32,
    /// Events that were taken and not answered, also of connections that are gone: a client that connects again and
    /// again and sends the same must not get more in than others.
    inside: u32,
    /// The sum of [`Connection::unsent`].
    unsent: usize,
    pub(crate) limits: ReadLimits,
}

#[derive(Debug)]
struct Place {
    generation: u32,
    connection: Option<Connection>,
}

impl Connections {
    pub(crate) fn open(&mut self, caller: Caller, now: u64) -> ConnectionId {
        let index = self.free.pop().unwrap_or_else(|| {
            self.places.push(Place { generation: 0, connection: None });
            self.places.len() as u32 - 1
        });
        let place = &mut self.places[index as usize];
        place.connection = Some(Connection {
            caller,
            greeted: false,
            has_submitted: false,
            unanswered: 0,
            held: None,
            reserved: 0,
            receiving: 0,
            out: Vec::new(),
            in_socket: 0,
            unread_seconds: 0,
            waiting_since: Some(now),
            closing: false,
            closing_since: None,
            given_up: false,
            listed: false,
        });
        self.open += 1;
        ConnectionId { index, generation: place.generation }
    }

    /// The socket is gone. What is answered to it from here on is dropped: the client asks again with the same keys.
    pub(crate) fn close(&mut self, id: ConnectionId) {
        if let Some(connection) = self.look_at(id) {
            self.unsent -= connection.unsent();
            self.begin_closing(id);
            let place = &mut self.places[id.index as usize];
            place.connection = None;
            place.generation = place.generation.wrapping_add(1);
            self.free.push(id.index);
            self.open -= 1;
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.open
    }

    /// Events that clients who listen wait for.
    pub(crate) fn unanswered(&self) -> u32 {
        self.unanswered
    }

    /// Events that were taken from clients, whoever still listens, and that are not answered.
    pub(crate) fn inside(&self) -> u32 {
        self.inside
    }

    /// The answers of all connections that take the core's memory.
    pub(crate) fn unsent(&self) -> usize {
        self.unsent
    }

    /// So many events of this connection are to be answered.
    pub(crate) fn note_taken(&mut self, id: ConnectionId, events: u32) {
        self.inside += events;
        if let Some(connection) = self.get(id) {
            connection.unanswered += events;
            connection.has_submitted = true;
            let listens = !connection.closing;
            self.unanswered += if listens { events } else { 0 };
        }
    }

    /// So many of them were answered.
    pub(crate) fn note_answered(&mut self, id: ConnectionId, events: u32) {
        self.inside -= events;
        if let Some(connection) = self.get(id) {
            connection.unanswered -= events;
            let listens = !connection.closing;
            self.unanswered -= if listens { events } else { 0 };
        }
    }

    /// Nobody waits on it any more.
    fn begin_closing(&mut self, id: ConnectionId) {
        if let Some(connection) = self.get(id)
            && !core::mem::replace(&mut connection.closing, true)
        {
            let unanswered = connection.unanswered;
            self.unanswered -= unanswered;
        }
    }

    /// For each client who listens, how many events it waits for.
    pub(crate) fn awaited(&self) -> impl Iterator<Item = (ConnectionId, u32)> {
        let places = self.places.iter().enumerate();
        places.filter_map(|(index, Place { generation, connection })| {
            let connection = connection.as_ref().filter(|connection| !connection.closing)?;
            Some((ConnectionId { index: index as u32, generation: *generation }, connection.unanswered))
        })
    }

    pub(crate) fn get(&mut self, id: ConnectionId) -> Option<&mut Connection> {
        let place = self.places.get_mut(id.index as usize)?;
        place.connection.as_mut().filter(|_| place.generation == id.generation)
    }

    pub(crate) fn look_at(&self, id: ConnectionId) -> Option<&Connection> {
        let place = self.places.get(id.index as usize)?;
        place.connection.as_ref().filter(|_| place.generation == id.generation)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Connection> {
        self.places.iter().filter_map(|place| place.connection.as_ref())
    }

    /// Whether what is written to this connection will be sent.
    pub(crate) fn is_listening(&mut self, id: ConnectionId) -> bool {
        self.get(id).is_some_and(|connection| !connection.closing)
    }

    /// Appends frames to what waits to be sent; a reader that is too slow is closed (explicitly, not forgotten).
    pub(crate) fn write(&mut self, id: ConnectionId, write: impl FnOnce(&mut Vec<u8>)) {
        let Some(connection) = self.get(id) else { return };
        if connection.closing {
            return;
        }
        let before = connection.out.len();
        write(&mut connection.out);
        let waiting = connection.out.len();
        let is_unread = connection.is_unread();
        self.unsent += waiting - before;
        let is_too_slow = waiting > UNSENT_BYTES_MAX
            || waiting > CROWDED_UNSENT_BYTES_MAX && self.unsent > 2 * UNSENT_BYTES_MAX
            || is_unread && self.unsent > self.limits.unsent_bytes_max();
        if is_too_slow {
            self.give_up(id);
        } else {
            self.list(id);
        }
    }

    /// The socket has sent all that it took before. Moves what waits to the end of `out`, and says whether the
    /// connection is to be closed after that.
    pub(crate) fn take_bytes(&mut self, id: ConnectionId, out: &mut Vec<u8>) -> bool {
        let Some(connection) = self.get(id) else { return true };
        let sent = core::mem::replace(&mut connection.in_socket, connection.out.len());
        connection.unread_seconds = 0;
        if !out.is_empty() {
            out.append(&mut connection.out);
        } else if connection.out.is_empty() {
            // Else each connection that ever had large answers would keep their memory (B27).
            let kept_max =
                if connection.has_submitted { EVENTS_BUFFER_BYTES_MAX } else { IDLE_BUFFER_BYTES_MAX };
            for buffer in [out, &mut connection.out].into_iter().filter(|buffer| buffer.capacity() > kept_max)
            {
                *buffer = Vec::new();
            }
        } else {
            core::mem::swap(out, &mut connection.out);
        }
        let closing = connection.closing;
        self.unsent -= sent;
        closing
    }

    /// Closes a connection whose client does not read. What it was not sent it gets by asking again.
    fn give_up(&mut self, id: ConnectionId) {
        self.begin_closing(id);
        if let Some(connection) = self.get(id) {
            connection.given_up = true;
            let dropped = core::mem::take(&mut connection.out).len();
            self.unsent -= dropped;
            self.list(id);
        }
    }

    /// Closes all of them once they were sent what is written. Their clients ask again who leads.
    pub(crate) fn close_all(&mut self) {
        for index in 0..self.places.len() {
            let id = ConnectionId { index: index as u32, generation: self.places[index].generation };
            if self.get(id).is_some_and(|connection| connection.greeted) {
                self.begin_closing(id);
                self.list(id);
            }
        }
    }

    /// Closes all of them without another word.
    pub(crate) fn drop_all(&mut self) {
        for index in 0..self.places.len() {
            let generation = self.places[index].generation;
            self.give_up(ConnectionId { index: index as u32, generation });
        }
    }

    /// Puts a connection among those with something to send or to close.
    fn list(&mut self, id: ConnectionId) {
        if let Some(connection) = self.get(id)
            && !connection.listed
        {
            connection.listed = true;
            self.dirty.push(id);
        }
    }

    /// Sends `code` with a sentence. With `close`, nothing more is read or written after it.
    pub(crate) fn refuse(&mut self, id: ConnectionId, request: u64, refused: &Refused, close: bool) {
        self.write(id, |out| {
            let writer = FrameWriter::begin(out, FrameKind::Refused, request);
            refused.encode(out);
            writer.finish(out);
        });
        if close {
            self.begin_closing(id);
        }
    }

    /// Panics when what is counted is not what there is.
    pub(crate) fn check_invariants(&self) {
        let unsent: usize = self.iter().map(Connection::unsent).sum();
        assert!(unsent == self.unsent, "{unsent} bytes wait to be sent, {} counted", self.unsent);
        let listening = self.iter().filter(|connection| !connection.closing);
        let unanswered: u32 = listening.map(|connection| connection.unanswered).sum();
        assert!(unanswered == self.unanswered, "{unanswered} events wait, {} counted", self.unanswered);
    }

    /// The next connection with something to send or to close.
    pub(crate) fn poll_dirty(&mut self) -> Option<ConnectionId> {
        loop {
            let id = self.dirty.pop()?;
            if let Some(connection) = self.get(id) {
                connection.listed = false;
                return Some(id);
            }
        }
    }

    /// Something of a request waits for the connection's next turn. Meanwhile its client owes nothing.
    pub(crate) fn hold(&mut self, id: ConnectionId, request: Option<HeldRequest>) {
        if let Some(connection) = self.get(id) {
            (connection.held, connection.waiting_since) = (request, None);
        }
    }

    /// Remembers since when the client owes the rest of a frame: since the last whole one, if one `came` just now.
    pub(crate) fn note_partial(&mut self, id: ConnectionId, partial: bool, came: bool, now: u64) {
        if let Some(connection) = self.get(id) {
            let since = connection.waiting_since.filter(|_| !came).unwrap_or(now);
            connection.waiting_since = (partial || !connection.greeted).then_some(since);
        }
    }

    /// Closes those that have owed the rest of a frame, or their `Hello`, for too long, and gives those up that do not
    /// take the last words said to them, or whose answers take memory that others need (B27). It comes each second.
    pub(crate) fn close_stalled(&mut self, now: u64) {
        for index in 0..self.places.len() {
            let place = &mut self.places[index];
            let Some(connection) = &mut place.connection else { continue };
            let id = ConnectionId { index: index as u32, generation: place.generation };
            if connection.closing {
                let since = *connection.closing_since.get_or_insert(now);
                if now.saturating_sub(since) > PARTIAL_FRAME_NS && !connection.given_up {
                    self.give_up(id);
                }
                continue;
            }
            connection.unread_seconds += u32::from(connection.unsent() > 0);
            let limit = if connection.greeted { PARTIAL_FRAME_NS } else { HELLO_NS };
            if connection.unread_seconds > UNREAD_SECONDS_MAX && self.unsent > self.limits.unsent_bytes {
                self.give_up(id);
            } else if connection.waiting_since.is_some_and(|since| now.saturating_sub(since) > limit) {
                let refused = Refused {
                    code: RefusedCode::TimedOut,
                    retry_after_us: 0,
                    text: "no whole frame came for 10 seconds: the connection is closed".into(),
                };
                self.refuse(id, 0, &refused, true);
            }
        }
    }
}
