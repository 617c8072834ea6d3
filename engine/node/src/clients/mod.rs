//! The clients of one core: this part reads their frames, keeps each client's credit and writes their answers. It never
//! decides about an event.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Clients`]: who is connected, and what has come of a request |
//! | `connections.rs` | what was promised to each client, and what waits to be sent |
//! | `frames.rs` | what clients send: taken in, answered at once, or refused |
//! | `turns.rs` | whose events the core takes next |
//! | `readers.rs` | whose reads and queries it takes next |
//! | `dealing.rs` | a read goes to the homes of its entities |
//! | `answers.rs` | what clients are told of published events |

mod answers;
mod connections;
mod dealing;
mod frames;
mod readers;
mod turns;

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_wire::message::{Refused, RefusedCode};
use assize_wire::submitters::Submitter;

pub(crate) use connections::HeldRequest;
use connections::{Connection, Connections};
pub(crate) use dealing::Dealing;
pub(crate) use frames::Request;
use readers::Readers;
pub(crate) use readers::{Intake, Wish};
use turns::Turns;

use crate::access::Caller;
use crate::limits::{ReadLimits, UsherLimits};
use crate::messages::ConnectionId;
use crate::standing::Standing;

/// When a connection's bytes are to be looked at again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Again {
    /// Once there are so many in all.
    WithBytes(usize),
    /// When [`Core::poll_turn`](crate::Core::poll_turn) or [`Core::poll_reader`](crate::Core::poll_reader) names the
    /// connection. Nothing more is to be received on it before.
    AtItsTurn,
}

/// The clients of one core.
pub(crate) struct Clients {
    connections: Connections,
    turns: Turns,
    readers: Readers,
    /// For the names of rights.
    domains: Arc<DomainRegistry>,
    /// Events that a client may have under way.
    credit_events: u32,
    connections_max: usize,
    stalled_checked: u64,
}

impl Clients {
    pub(crate) fn new(limits: &UsherLimits, domains: Arc<DomainRegistry>) -> Clients {
        Clients {
            connections: Connections::default(),
            turns: Turns::new(limits),
            readers: Readers::default(),
            domains,
            credit_events: limits.credit_events,
            connections_max: limits.connections_max,
            stalled_checked: 0,
        }
    }

    /// From now on the core has these domains, and these limits.
    pub(crate) fn adopt(&mut self, domains: Arc<DomainRegistry>, limits: &UsherLimits) {
        self.domains = domains;
        self.turns.resize(limits);
    }

    /// For now at most so many events may be inside (Z9).
    pub(crate) fn trust_only(&mut self, events: u32) {
        self.turns.trusted = events.clamp(1, self.turns.trusted);
    }

    pub(crate) fn trusted_events(&self) -> u32 {
        self.turns.trusted
    }

    /// From now on reads have these bounds.
    pub(crate) fn limit_reads(&mut self, limits: ReadLimits) {
        self.connections.limits = limits;
    }

    /// A client connected. One too many is told so and closed.
    pub(crate) fn open(&mut self, caller: Caller, now: u64) -> ConnectionId {
        let id = self.connections.open(caller, now);
        let max = self.connections_max;
        if self.connections.len() > max {
            let text = alloc::format!("this core serves {max} connections and no more");
            let refused = Refused { code: RefusedCode::TooManyConnections, retry_after_us: 0, text };
            self.connections.refuse(id, 0, &refused, true);
        }
        id
    }

    /// Whose events come on a connection.
    pub(crate) fn submitter(&mut self, id: ConnectionId) -> Submitter {
        self.connections.get(id).map(|connection| connection.caller.by).unwrap_or_default()
    }

    /// The socket of a connection is gone. True if it has reads inside.
    pub(crate) fn close(&mut self, id: ConnectionId) -> bool {
        let has_reads = self.forget_reader(id);
        self.connections.close(id);
        has_reads
    }

    /// Closes all connections once they were sent what is written.
    pub(crate) fn close_all(&mut self) {
        self.connections.close_all();
    }

    /// Closes all connections without another word.
    pub(crate) fn drop_all(&mut self) {
        self.connections.drop_all();
    }

    /// What a connection left of what came is looked at again when this says. `partial`: it is the beginning of a
    /// frame; `came`: a whole one came before it.
    pub(crate) fn end_of_bytes(
        &mut self,
        id: ConnectionId,
        partial: bool,
        came: bool,
        needed: usize,
        now: u64,
    ) -> Again {
        self.connections.note_partial(id, partial, came, now);
        // The first bytes of a frame count: since then the rest is owed, and what cannot become a frame is refused.
        Again::WithBytes(if partial { needed } else { 1 })
    }

    /// The turn that [`Clients::next_turn`] or [`Clients::next_reader`] gave is over.
    pub(crate) fn end_turn(&mut self) {
        self.turns.end();
        self.readers.end_turn();
    }

    /// See [`Turns::throttle`].
    pub(crate) fn throttle(&mut self, halvings: u32, now: u64) {
        self.turns.throttle(halvings, now);
    }

    /// A connection that may bring more events. `refused`: none are admitted, and each is to hear that.
    pub(crate) fn next_turn(&mut self, refused: bool) -> Option<ConnectionId> {
        loop {
            let id = self.turns.next(self.connections.inside(), refused)?;
            if self.connections.get(id).is_some_and(|connection| connection.held.is_some()) {
                return Some(id);
            }
            self.turns.end();
        }
    }

    /// Appends whole frames to what a connection is to be sent, which answer so many events.
    pub(crate) fn write_frames(&mut self, id: ConnectionId, answered: u32, bytes: &[u8], now: u64) {
        self.connections.write(id, |out| out.extend_from_slice(bytes));
        self.note_answered(id, answered, now);
    }

    /// The next connection that has bytes to send or is to be closed.
    pub(crate) fn poll_connection(&mut self) -> Option<ConnectionId> {
        self.connections.poll_dirty()
    }

    /// Whether a connection's client does not read.
    pub(crate) fn is_given_up(&mut self, id: ConnectionId) -> bool {
        self.connections.get(id).is_some_and(|connection| connection.given_up)
    }

    /// Moves the bytes that wait to be sent on a connection to the end of `out`; true if it is to be closed after them.
    pub(crate) fn take_bytes(&mut self, id: ConnectionId, out: &mut Vec<u8>) -> bool {
        self.connections.take_bytes(id, out)
    }

    /// Closes connections that stand still, now and then.
    pub(crate) fn handle_time(&mut self, at: &Standing) {
        let now = at.now.monotonic_ns;
        self.turns.handle_time(now);
        if now >= self.stalled_checked + STALLED_CHECK_NS {
            self.stalled_checked = now;
            self.connections.close_stalled(now);
        }
    }

    /// When [`Clients::handle_time`] has something to do.
    pub(crate) fn next_due(&self) -> Option<u64> {
        self.turns
            .next_due()
            .or((self.connections.len() > 0).then_some(self.stalled_checked + STALLED_CHECK_NS))
    }

    /// How many are connected.
    pub(crate) fn len(&self) -> usize {
        self.connections.len()
    }

    /// Events that clients who listen wait for.
    pub(crate) fn unanswered(&self) -> u32 {
        self.connections.unanswered()
    }

    /// Events that were taken and not answered, whoever still listens.
    pub(crate) fn inside(&self) -> u32 {
        self.connections.inside()
    }

    /// For each client who listens, how many events it waits for.
    pub(crate) fn awaited(&self) -> impl Iterator<Item = (ConnectionId, u32)> {
        self.connections.awaited()
    }

    /// The bytes that wait to be sent, counted connection by connection.
    pub(crate) fn count_unsent(&self) -> usize {
        self.connections.iter().map(Connection::unsent).sum()
    }

    /// How many turns were given.
    pub(crate) fn turns(&self) -> u64 {
        self.turns.count()
    }

    /// Panics when what is counted is not what there is.
    pub(crate) fn check_invariants(&self) {
        self.connections.check_invariants();
        self.readers.check_invariants(&self.connections);
    }
}

/// How often connections are looked at for being stalled.
const STALLED_CHECK_NS: u64 = 1_000_000_000;
