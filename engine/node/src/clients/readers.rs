//! Whose reads and queries a core takes next (B26 to B28). What it does not take yet waits with its client, as events
//! do: the frame stays in the socket's buffer, and nothing more is received on that connection.
//!
//! A read is *inside* from the moment it is taken until its last part is answered. Meanwhile it *reserves* the most
//! that its answer can take. Without these bounds:
//! 1. A client sends 20,000 scans, and does not wait for their answers.
//! 2. The core takes them all and runs them all. Their answers take a gigabyte.
//! 3. It hears no peer meanwhile, and loses the leadership.
//!
//! The frame of a large read takes memory before it can be looked at. So only a few connections at a time receive one.
//!
//! Invariants:
//! * `reserved` is at least the sum of what the connections have reserved. The rest is that of closed ones.
//! * `receiving` is the sum of what the connections are receiving.

use alloc::collections::VecDeque;

use assize_wire::canary::{self, Canary};
use assize_wire::frame::{Frame, FrameKind};
use assize_wire::message::{Consistency, Refused, RefusedCode};

use super::Clients;
use super::connections::{Connection, Connections};
use crate::limits::BUSY_RETRY_AFTER_US;
use crate::messages::{Asker, ConnectionId};
use crate::standing::Standing;

/// The reads that are inside a core, and the connections that wait to bring more.
#[derive(Debug, Default)]
pub(super) struct Readers {
    reserved: usize,
    /// The work that was taken since the last round ended.
    round_work: usize,
    /// In the order of their turns.
    waiting: VecDeque<Waiter>,
    /// One of them lacks only room in the core, so a newcomer stands behind it.
    is_contended: bool,
    /// Whose turn it is.
    given: Option<ConnectionId>,
    /// The frames of large reads that are being received or wait, in bytes.
    receiving: usize,
    /// Those who have sent the head of such a frame, with its length.
    senders: VecDeque<(ConnectionId, usize)>,
}

/// What a read or a query asks of a core.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wish {
    pub(crate) consistency: Consistency,
    /// The most that its answer takes.
    pub(crate) bytes: usize,
    /// In entities that are looked up.
    pub(crate) work: usize,
}

/// What has become of a read that came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Intake {
    /// It is to be sent to its homes.
    Taken,
    /// Its client was told why not.
    Refused,
    /// Its frame is to be left where it is.
    Waits,
}

#[derive(Clone, Copy, Debug)]
struct Waiter {
    id: ConnectionId,
    wish: Wish,
}

/// What stands in the way of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Obstacle {
    /// The replica answers no such read now.
    NotServing,
    /// Its client has not taken its answers for seconds. It may be blocked in sending, so it must not wait for ever.
    Unread,
    /// Its connection has its share.
    OwnShare,
    /// The core has all that it takes, or has taken enough for this round.
    Core,
}

impl Clients {
    /// Decides about the read that stands first among the bytes of a connection.
    pub(crate) fn take_read(&mut self, id: ConnectionId, request: u64, wish: Wish, at: &Standing) -> Intake {
        let overtakes = self.readers.is_contended && self.readers.given != Some(id);
        let obstacle = self.obstacle(Waiter { id, wish }, at).or(overtakes.then_some(Obstacle::Core));
        let refused = match obstacle {
            None => {
                self.readers.round_work += wish.work;
                self.end_receiving(id);
                return Intake::Taken;
            }
            Some(Obstacle::OwnShare | Obstacle::Core) => {
                self.readers.is_contended |= obstacle == Some(Obstacle::Core);
                self.readers.waiting.push_back(Waiter { id, wish });
                self.connections.hold(id, None);
                return Intake::Waits;
            }
            Some(Obstacle::NotServing) => at.not_answering(wish.consistency),
            Some(Obstacle::Unread) => Refused {
                code: RefusedCode::Busy,
                retry_after_us: BUSY_RETRY_AFTER_US,
                text: "earlier answers wait unread on this connection: read them first".into(),
            },
        };
        self.connections.refuse(id, request, &refused, false);
        self.end_receiving(id);
        Intake::Refused
    }

    /// Whether the rest of the frame that begins with `head` may be received now. It has `frame_bytes` in all.
    pub(crate) fn may_receive(&mut self, id: ConnectionId, head: &[u8], frame_bytes: usize) -> bool {
        if frame_bytes <= SMALL_FRAME_BYTES || !Frame::begins_as(head, FrameKind::Read) {
            return true;
        }
        if self.connections.look_at(id).is_some_and(|connection| connection.receiving == 0) {
            self.readers.senders.push_back((id, frame_bytes));
            if self.readers.senders.len() > 1 || self.next_sender().is_none() {
                self.connections.hold(id, None);
                return false;
            }
        }
        true
    }

    /// The first of those who wait to send a large read, if there is room for it now.
    fn next_sender(&mut self) -> Option<ConnectionId> {
        let has_room = self.has_room_for_sender();
        let (id, frame_bytes) = self.readers.senders.pop_front_if(|_| has_room)?;
        self.readers.receiving += frame_bytes;
        self.connections.get(id).expect("a connection leaves the queue when it goes").receiving = frame_bytes;
        Some(id)
    }

    fn has_room_for_sender(&self) -> bool {
        let Readers { receiving, senders, .. } = &self.readers;
        let fits = |bytes: usize| *receiving == 0 || receiving + bytes <= self.connections.limits.core_bytes;
        senders.front().is_some_and(|(_, bytes)| fits(*bytes) || canary::armed(Canary::ReadsUnbounded))
    }

    fn end_receiving(&mut self, id: ConnectionId) {
        if let Some(connection) = self.connections.get(id) {
            self.readers.receiving -= core::mem::take(&mut connection.receiving);
        }
    }

    /// The parts of a read that was taken have reserved so many bytes.
    pub(crate) fn note_reserved(&mut self, id: ConnectionId, bytes: usize) {
        self.readers.reserved += bytes;
        if let Some(connection) = self.connections.get(id) {
            connection.reserved += bytes;
        }
    }

    /// A part of a read has ended with these frames.
    pub(crate) fn end_read(&mut self, asker: Asker, frames: &[u8]) {
        let id = asker.connection.connection;
        self.readers.reserved -= asker.reserved;
        if let Some(connection) = self.connections.get(id) {
            connection.reserved -= asker.reserved;
        }
        self.connections.write(id, |out| out.extend_from_slice(frames));
    }

    /// A connection whose read may come in now, or is to be refused. After the last one a new round begins.
    pub(crate) fn next_reader(&mut self, at: &Standing) -> Option<ConnectionId> {
        if let Some(sender) = self.next_sender() {
            return Some(sender);
        }
        let next = self.find_reader(at);
        self.readers.given = next.place.and_then(|place| self.readers.waiting.remove(place)).map(|it| it.id);
        if self.readers.given.is_none() {
            self.readers.is_contended = next.is_contended;
            self.readers.round_work = 0;
        }
        self.readers.given
    }

    /// Whether [`Clients::next_reader`] would name a connection, now or in the next round.
    pub(crate) fn has_reader(&self, at: &Standing) -> bool {
        let is_round_over = self.readers.round_work >= self.connections.limits.round_work;
        self.has_room_for_sender()
            || !self.readers.waiting.is_empty() && (is_round_over || self.find_reader(at).place.is_some())
    }

    /// A connection is gone. True if it has reads inside.
    pub(super) fn forget_reader(&mut self, id: ConnectionId) -> bool {
        self.readers.waiting.retain(|waiter| waiter.id != id);
        self.readers.senders.retain(|(sender, _)| *sender != id);
        self.end_receiving(id);
        self.connections.get(id).is_some_and(|connection| connection.reserved > 0)
    }

    /// What the reads that are inside have reserved, whoever still listens.
    pub(crate) fn reserved(&self) -> usize {
        self.readers.reserved
    }

    /// Nobody overtakes a read that lacks only room in the core. Else small reads would keep a large one out.
    fn find_reader(&self, at: &Standing) -> Next {
        let mut is_contended = false;
        for (place, waiter) in self.readers.waiting.iter().enumerate() {
            match self.obstacle(*waiter, at) {
                Some(Obstacle::OwnShare) => {}
                Some(Obstacle::Core) => is_contended = true,
                None if is_contended => {}
                None | Some(Obstacle::NotServing | Obstacle::Unread) => {
                    return Next { place: Some(place), is_contended };
                }
            }
        }
        Next { place: None, is_contended }
    }

    fn obstacle(&self, Waiter { id, wish }: Waiter, at: &Standing) -> Option<Obstacle> {
        let connection = self.connections.look_at(id).filter(|connection| !connection.closing);
        // One that is closing hears nothing more, and leaves the queue with its socket.
        let Some(connection) = connection else { return Some(Obstacle::OwnShare) };
        if !at.answers_reads(wish.consistency) {
            return Some(Obstacle::NotServing);
        }
        if canary::armed(Canary::ReadsUnbounded) {
            return None;
        }
        let Readers { reserved, round_work, .. } = self.readers;
        let limits = &self.connections.limits;
        if let Some(obstacle) = self.own_obstacle(connection, wish) {
            return Some(obstacle);
        }
        let has_room = reserved == 0 || reserved + wish.bytes <= limits.core_bytes;
        (!has_room || round_work >= limits.round_work).then_some(Obstacle::Core)
    }

    /// A read that is larger than a share comes in alone.
    fn own_obstacle(&self, connection: &Connection, wish: Wish) -> Option<Obstacle> {
        let limits = &self.connections.limits;
        let unsent = self.connections.unsent();
        if unsent <= limits.unsent_bytes {
            let fits =
                connection.reserved == 0 || connection.reserved + wish.bytes <= limits.connection_bytes;
            return (!fits).then_some(Obstacle::OwnShare);
        }
        // Some clients do not keep up. Now the answers that wait count against each one's share, which is small.
        let has = connection.reserved + connection.unsent();
        if has + wish.bytes <= limits.least_bytes || has == 0 && unsent <= limits.unsent_bytes_max() {
            return None;
        }
        Some(if connection.is_unread() { Obstacle::Unread } else { Obstacle::OwnShare })
    }
}

impl Readers {
    /// The turn that [`Clients::next_reader`] gave is over.
    pub(super) fn end_turn(&mut self) {
        self.given = None;
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self, connections: &Connections) {
        let reserved: usize = connections.iter().map(|connection| connection.reserved).sum();
        assert!(reserved <= self.reserved, "B26: {reserved} bytes are reserved, {} counted", self.reserved);
        let receiving: usize = connections.iter().map(|connection| connection.receiving).sum();
        assert_eq!(receiving, self.receiving, "B26: the frames that are being received");
    }
}

/// Who has the next turn.
struct Next {
    place: Option<usize>,
    is_contended: bool,
}

/// Every connection has a buffer of this size anyway.
const SMALL_FRAME_BYTES: usize = 16 << 10;
