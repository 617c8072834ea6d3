//! One socket of a core, a client's or a peer's: its buffers, and what is in flight on it.

use std::io;
use std::os::fd::AsRawFd;
use std::sync::Arc;

use assize_gate::Pass;
use assize_node::{Again, ConnectionId, Core, Landing, LinkId};
use assize_tls::Records;
use assize_wire::frame::{Frame, FrameKind};
use io_uring::{opcode, squeue, types};

use super::ring::{TAG_RECEIVE, TAG_SEND};
use super::sockets::Carrier;

/// What a socket is to the core.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Client(ConnectionId),
    Peer(LinkId),
}

impl Owner {
    fn received(self, core: &mut Core, bytes: &[u8]) -> (usize, Again) {
        match self {
            Owner::Client(id) => core.handle_received(id, bytes),
            Owner::Peer(id) => {
                let (consumed, needed) = core.handle_peer_received(id, bytes);
                (consumed, Again::WithBytes(needed))
            }
        }
    }

    pub(super) fn take_bytes(self, core: &mut Core, out: &mut Vec<u8>) -> bool {
        match self {
            Owner::Client(id) => core.take_bytes(id, out),
            Owner::Peer(id) => core.take_peer_bytes(id, out),
        }
    }

    pub(super) fn is_given_up(self, core: &mut Core) -> bool {
        match self {
            Owner::Client(id) => core.is_given_up(id),
            Owner::Peer(id) => core.is_peer_given_up(id),
        }
    }

    pub(super) fn closed(self, core: &mut Core) {
        match self {
            Owner::Client(id) => core.handle_closed(id),
            Owner::Peer(id) => core.handle_peer_closed(id),
        }
    }
}

/// One socket. Its buffers' addresses are the kernel's while something is in flight.
pub(super) struct Socket {
    pub(super) pass: Arc<Pass>,
    tls: Option<Box<Tls>>,
    pub(super) owner: Owner,
    /// The second carrier of a link, where RDMA is on. It takes the same bytes as TCP would.
    pub(super) rdma: Option<Box<Carrier>>,
    /// Received and not consumed: `input[consumed..filled]`.
    input: Vec<u8>,
    filled: usize,
    /// Bytes that must be there before the core can use them.
    needed: usize,
    /// Where the rest of a long frame of a peer is received.
    landing: Option<Landing>,
    pub(super) receiving: bool,
    /// The core looks at its bytes again at its turn, and nothing more is received before.
    held: bool,
    /// What is being sent: `output[sent..]`.
    output: Vec<u8>,
    sent: usize,
    pub(super) sending: bool,
    /// Nothing more is received; it goes once everything is sent.
    pub(super) closing: bool,
    /// It is broken or the other side is gone; it goes once nothing is in flight.
    pub(super) dead: bool,
}

/// With TLS the kernel sees only sealed bytes: it receives into `records`, and sends the socket's `output`.
struct Tls {
    records: Records,
    /// What the core gave and is not sealed yet: `plain[sealed..]`.
    plain: Vec<u8>,
    sealed: usize,
}

impl Socket {
    pub(super) fn new(
        pass: Arc<Pass>,
        records: Option<Records>,
        owner: Owner,
        rdma: Option<Box<Carrier>>,
    ) -> Socket {
        Socket {
            pass,
            tls: records.map(|records| Box::new(Tls { records, plain: Vec::new(), sealed: 0 })),
            owner,
            rdma,
            input: vec![0; INPUT_BYTES],
            filled: 0,
            needed: 1,
            landing: None,
            receiving: false,
            held: false,
            output: Vec::new(),
            sent: 0,
            sending: false,
            closing: false,
            dead: false,
        }
    }

    /// Whether the kernel holds addresses of its buffers.
    pub(super) fn is_busy(&self) -> bool {
        self.receiving || self.sending
    }

    /// Takes in bytes that came.
    pub(super) fn take(&mut self, bytes: usize, core: &mut Core) {
        match &mut self.tls {
            Some(tls) => tls.records.handle_received(bytes),
            None => self.take_plain(bytes, core),
        }
    }

    /// Opens the records that are there, for as long as the core takes more. It comes before each receive (S11).
    pub(super) fn open_records(&mut self, core: &mut Core) -> io::Result<()> {
        while self.is_open()
            && let Some(tls) = &mut self.tls
        {
            self.input.resize(self.input.len().max(self.needed).max(self.filled + 1), 0);
            match tls
                .records
                .open(self.landing.as_mut().map_or(&mut self.input[self.filled..], Landing::rest))?
            {
                0 => break,
                bytes => self.take_plain(bytes, core),
            }
        }
        Ok(())
    }

    /// Gives the passage the notes that the core has read, and the core what the queue pair has received.
    pub(super) fn read_rdma(&mut self, core: &mut Core) -> io::Result<()> {
        while self.is_open()
            && let (Some(carrier), Owner::Peer(id)) = (&mut self.rdma, self.owner)
        {
            while let Some(note) = core.poll_peer_note(id) {
                carrier.passage.handle_note(&note);
            }
            if !carrier.passage.has_arrived() {
                break;
            }
            let space = match (&mut self.tls, &mut self.landing) {
                (Some(tls), _) => tls.records.space(),
                (None, Some(landing)) => landing.rest(),
                (None, None) => {
                    self.input.resize(self.input.len().max(self.needed).max(self.filled + 1), 0);
                    &mut self.input[self.filled..]
                }
            };
            let bytes = carrier.passage.read(space);
            self.take(bytes, core);
            self.open_records(core)?;
        }
        Ok(())
    }

    /// Sends on the queue pair what it takes. Returns how many bytes, and whether the peer's device has all there are.
    pub(super) fn write_rdma(&mut self, core: &mut Core) -> (usize, bool) {
        let mut written = 0;
        while let Some(carrier) = &mut self.rdma {
            if self.output.is_empty() {
                return (written, !carrier.passage.is_sending());
            }
            let bytes = carrier.passage.write(&self.output[self.sent..]);
            written += bytes;
            self.sent += bytes;
            // Without credit the core keeps its bytes, and so sees a slow peer (Q5).
            if self.sent < self.output.len() {
                break;
            }
            self.refill_output(core);
        }
        (written, false)
    }

    pub(super) fn receives_by_rdma(&self) -> bool {
        self.rdma.as_ref().is_some_and(|carrier| carrier.passage.receives())
    }

    pub(super) fn sends_by_rdma(&self) -> bool {
        self.rdma.as_ref().is_some_and(|carrier| carrier.passage.sends())
    }

    /// Whether bytes wait for credits, or for the peer's device.
    pub(super) fn is_sending_by_rdma(&self) -> bool {
        let is_unfinished = self.rdma.as_ref().is_some_and(|carrier| carrier.passage.is_sending());
        self.sends_by_rdma() && !self.dead && (is_unfinished || self.sent < self.output.len())
    }

    /// Gives bytes to the core if there are enough.
    fn take_plain(&mut self, bytes: usize, core: &mut Core) {
        if let Some(landing) = &mut self.landing {
            if landing.handle_received(bytes)
                && let (Owner::Peer(id), Some(landing)) = (self.owner, self.landing.take())
            {
                core.handle_peer_landed(id, landing);
            }
            return;
        }
        self.filled += bytes;
        let is_cramped = self.filled == self.input.len()
            && matches!(self.owner, Owner::Client(_))
            && Frame::begins_as(&self.input, FrameKind::Submit);
        if self.filled >= self.needed {
            self.give(core);
        }
        // What does not fit waits for the core's next long step, and then misses the stripe of the events before it.
        if is_cramped && !self.held && self.input.len() < GROWN_INPUT_BYTES_MAX {
            self.input.resize((2 * self.input.len()).min(GROWN_INPUT_BYTES_MAX), 0);
        }
    }

    /// Gives the core what it has not consumed.
    pub(super) fn give(&mut self, core: &mut Core) {
        let (consumed, again) = self.owner.received(core, &self.input[..self.filled]);
        let was_large_read = consumed > INPUT_BYTES
            && matches!(self.owner, Owner::Client(_))
            && Frame::begins_as(&self.input, FrameKind::Read);
        if consumed > 0 {
            self.input.copy_within(consumed..self.filled, 0);
            self.filled -= consumed;
        }
        // The core counts that memory as free from now on (B26).
        if was_large_read {
            self.input = self.input[..INPUT_BYTES.max(self.filled)].to_vec();
        }
        self.held = again == Again::AtItsTurn;
        if let Again::WithBytes(needed) = again {
            self.needed = needed.max(1);
        }
        // A long frame of a peer goes where it is to stay.
        if let Owner::Peer(id) = self.owner
            && self.needed.saturating_sub(self.filled) > LANDING_FROM_BYTES
        {
            self.landing = core.begin_peer_landing(id, &self.input[..self.filled]);
            if self.landing.is_some() {
                (self.filled, self.needed) = (0, 1);
            }
        }
    }

    /// Whether more is to be received.
    pub(super) fn is_open(&self) -> bool {
        !self.closing && !self.dead && !self.held
    }

    /// The entry that receives what comes next.
    pub(super) fn receive_entry(&mut self, place: u32) -> squeue::Entry {
        self.receiving = true;
        if let Some(carrier) = self.rdma.as_mut().filter(|carrier| carrier.passage.receives()) {
            return receive(&self.pass, &raw mut carrier.stray, 1, 0, place);
        }
        if let Some(tls) = &mut self.tls {
            let space = tls.records.space();
            return receive(&self.pass, space.as_mut_ptr(), space.len(), 0, place);
        }
        if let Some(landing) = &mut self.landing {
            let rest = landing.rest();
            return receive(&self.pass, rest.as_mut_ptr(), rest.len(), libc::MSG_WAITALL, place);
        }
        if self.input.len() < self.needed {
            self.input.resize(self.needed, 0);
        }
        // A frame whose length is known is waited for whole: one completion instead of one for each segment. The
        // stretch behind it is left to the next receive.
        let missing = self.needed.saturating_sub(self.filled);
        let (room, flags) = if missing > WHOLE_FROM_BYTES {
            (missing, libc::MSG_WAITALL)
        } else {
            (self.input.len() - self.filled, 0)
        };
        let pointer = self.input[self.filled..].as_mut_ptr();
        receive(&self.pass, pointer, room, flags, place)
    }

    /// Takes in bytes that went.
    pub(super) fn went(&mut self, bytes: usize) {
        self.sent += bytes;
    }

    /// The entry that sends what is there, if anything is for TCP: what was left over, or what the core has now.
    pub(super) fn send_entry(&mut self, place: u32, core: &mut Core) -> Option<squeue::Entry> {
        if self.sent == self.output.len() {
            self.refill_output(core);
        }
        if self.output.is_empty() || self.sends_by_rdma() {
            return None;
        }
        let rest = &self.output[self.sent..];
        let descriptor = types::Fd(self.pass.socket.as_raw_fd());
        let entry = opcode::Send::new(descriptor, rest.as_ptr(), rest.len() as u32)
            .flags(libc::MSG_NOSIGNAL | libc::MSG_WAITALL)
            .build()
            .user_data(u64::from(TAG_SEND) << 56 | u64::from(place));
        self.sending = true;
        Some(entry)
    }

    fn refill_output(&mut self, core: &mut Core) {
        self.output.clear();
        self.sent = 0;
        let mut take_batch = |frames: &mut Vec<u8>| {
            self.closing |= self.owner.take_bytes(core, frames);
            if let Some(carrier) = &mut self.rdma {
                carrier.passage.begin_batch(frames);
            }
        };
        let Some(Tls { records, plain, sealed }) = self.tls.as_deref_mut() else {
            return take_batch(&mut self.output);
        };
        if *sealed == plain.len() {
            plain.clear();
            *sealed = 0;
            take_batch(plain);
        }
        let piece = &plain[*sealed..plain.len().min(*sealed + SEALED_AT_ONCE_BYTES)];
        records.seal(piece, &mut self.output);
        *sealed += piece.len();
        if self.closing && piece.is_empty() {
            records.close(&mut self.output);
        }
    }

    /// It is of no more use: ends an operation in flight, if there is one.
    pub(super) fn shut_down(&mut self) {
        self.dead = true;
        if let Some(carrier) = &mut self.rdma {
            carrier.passage.end();
        }
        // An error says that it is down already.
        let _ = self.pass.socket.shutdown(std::net::Shutdown::Both);
    }
}

fn receive(pass: &Pass, to: *mut u8, bytes: usize, flags: i32, place: u32) -> squeue::Entry {
    opcode::Recv::new(types::Fd(pass.socket.as_raw_fd()), to, bytes as u32)
        .flags(flags)
        .build()
        .user_data(u64::from(TAG_RECEIVE) << 56 | u64::from(place))
}

/// Sealing more would hold the core up for over a millisecond.
const SEALED_AT_ONCE_BYTES: usize = 4 << 20;

/// What one connection may receive at once before a larger frame is announced.
const INPUT_BYTES: usize = 16 << 10;

/// The same for a client whose events keep filling that. One large request of events takes as much.
const GROWN_INPUT_BYTES_MAX: usize = 256 << 10;

/// Frames of peers missing more than this are received where they are to stay.
const LANDING_FROM_BYTES: usize = 8 << 10;

/// Frames missing more than this are received whole.
const WHOLE_FROM_BYTES: usize = 64 << 10;
