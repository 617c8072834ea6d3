//! Reads obey the same edge as answers (C8): a state is told once its slot is published by the whole replica. A
//! linearizable read, with peers, is told once it is known as well that this replica still led after the state was
//! read: by its lease, or because a majority has confirmed it since (P11). A local one any replica answers, leading
//! or not.

use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_shards::{ReadAnswer, ReadEntity};
use assize_wire::canary::{self, Canary};
use assize_wire::frame::{FrameKind, FrameWriter};
use assize_wire::large::LARGE_STATE_BYTES_MAX;
use assize_wire::limits::{FRAME_PAYLOAD_BYTES_MAX, WIDE_STATE_BYTES_MAX};
use assize_wire::message::{EntityState, Query, QueryAnswer, Read, States};
use assize_wire::outcome::Status;
use assize_wire::{Ballot, EntityId, ShardId, Slot};

use crate::messages::{ConnectionId, ConnectionRef, CoreMessage, ToControl};
use crate::outbox::Outbox;
use crate::standing::Standing;

/// Reads of one core.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// Who asked, by the token that the shard was given.
    asked: Vec<Asked>,
    next_token: u64,
    /// Answers whose slot is not published yet, or that wait for a majority.
    held: Vec<Held>,
    next_watch: u64,
    /// The whole replica has published through this slot, as far as this core was told.
    published: Slot,
}

#[derive(Debug)]
struct Asked {
    token: u64,
    /// Under which this replica led when it was asked: under another one, somebody else may have led in between. None
    /// of a local read, to which it is all the same.
    ballot: Option<Ballot>,
    connection: ConnectionRef,
    request: u64,
}

#[derive(Debug)]
struct Held {
    watch: u64,
    local: bool,
    connection: ConnectionRef,
    request: u64,
    answer: ReadAnswer,
}

impl Reads {
    /// None, of a replica that has published through this slot.
    pub(crate) fn after(published: Slot) -> Reads {
        Reads { published, ..Reads::default() }
    }

    /// Somebody reads under this ballot, if it is as of a leader. Returns the token that the shard is given.
    pub(crate) fn begin(&mut self, connection: ConnectionRef, request: u64, ballot: Option<Ballot>) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        self.asked.push(Asked { token, ballot, connection, request });
        token
    }

    /// A shard's answer: told at once if its slot is published, else held.
    pub(crate) fn answer(&mut self, answer: ReadAnswer, at: &Standing, out: &mut Outbox) {
        let Some(asked) = self.asked.iter().position(|asked| asked.token == answer.token) else {
            panic!("an answer to read {}, which was not asked", answer.token);
        };
        let Asked { ballot, connection, request, .. } = self.asked.swap_remove(asked);
        if ballot.is_some_and(|ballot| ballot != at.ballot || ballot == Ballot::NONE) {
            refuse(connection, request, at, out);
            return;
        }
        let local = ballot.is_none();
        let alone =
            at.members.is_alone() || (canary::armed(Canary::AloneForEver) && at.greeting.replicas == 1);
        let unasked = local || alone || canary::armed(Canary::ReadUnconfirmed);
        let published = answer.slot <= self.published && unasked;
        if published || canary::armed(Canary::ReadBeforePublished) {
            tell(connection, request, &answer, out);
        } else {
            self.next_watch += 1;
            let watch = self.next_watch;
            let message = ToControl::WatchRead { slot: answer.slot, core: at.id, watch, ballot };
            self.held.push(Held { watch, local, connection, request, answer });
            out.send_control(at, message);
        }
    }

    /// The whole replica has published through `slot`.
    pub(crate) fn handle_published_through(&mut self, slot: Slot) {
        self.published = self.published.max(slot);
    }

    /// A held answer may be told.
    pub(crate) fn release(&mut self, watch: u64, out: &mut Outbox) {
        // Those of a leadership that ended were refused.
        if let Some(held) = self.held.iter().position(|held| held.watch == watch) {
            let Held { connection, request, answer, .. } = self.held.swap_remove(held);
            tell(connection, request, &answer, out);
        }
    }

    /// Whoever waits for a linearizable read is sent to the replica that leads now.
    pub(crate) fn refuse_leading(&mut self, at: &Standing, out: &mut Outbox) {
        let of_leader: Vec<Held> = self.held.extract_if(.., |held| !held.local).collect();
        for Held { connection, request, .. } in of_leader {
            refuse(connection, request, at, out);
        }
    }

    /// Nobody who waits for a read is told anything.
    pub(crate) fn forget(&mut self) {
        self.asked.clear();
        self.held.clear();
    }
}

/// Sends each entity of a client's read to its home.
pub(crate) fn send_to_homes(
    id: ConnectionId,
    request: u64,
    read: &Read<'_>,
    domains: &DomainRegistry,
    at: &Standing,
    out: &mut Outbox,
) {
    let mut homes: Vec<Vec<ReadEntity>> = (0..at.layout.shards()).map(|_| Vec::new()).collect();
    for (index, wanted) in read.entities.iter().enumerate() {
        let home = domains.home_of(&at.routing, wanted.domain(), wanted.entity());
        homes[usize::from(home.0)].push(ReadEntity {
            index: index as u32,
            domain: wanted.domain(),
            entity: wanted.entity(),
        });
    }
    let connection = ConnectionRef { core: at.id, connection: id };
    for (home, entities) in homes.into_iter().enumerate() {
        if !entities.is_empty() {
            let home = ShardId(home as u16);
            let consistency = read.consistency;
            let message = CoreMessage::Read { home, connection, request, consistency, entities, query: None };
            out.send(at.layout.owner(home), message);
        }
    }
}

/// Sends a query to the home that admission has found for it, or tells the client why it is invalid.
pub(crate) fn send_query(
    id: ConnectionId,
    request: u64,
    query: &Query<'_>,
    route: Result<(ShardId, &[EntityId]), u16>,
    at: &Standing,
    out: &mut Outbox,
) {
    let (connection, Query { consistency, event }) = (ConnectionRef { core: at.id, connection: id }, *query);
    match route {
        Ok((home, named)) => {
            let entities = named
                .iter()
                .map(|entity| ReadEntity { index: 0, domain: event.domain(), entity: *entity })
                .collect();
            let query = Some(event.bytes().to_vec());
            out.send(
                at.layout.owner(home),
                CoreMessage::Read { home, connection, request, consistency, entities, query },
            );
        }
        Err(reason) => {
            let states = Vec::from([(0, Some(QueryAnswer::encode((Status::Invalid, reason), &[])))]);
            tell(connection, request, &ReadAnswer { token: 0, slot: Slot::ZERO, states }, out);
        }
    }
}

fn refuse(connection: ConnectionRef, request: u64, at: &Standing, out: &mut Outbox) {
    let mut bytes = Vec::new();
    let writer = FrameWriter::begin(&mut bytes, FrameKind::Refused, request);
    at.not_leader().encode(&mut bytes);
    writer.finish(&mut bytes);
    out.send(connection.core, CoreMessage::Frames { connection, answered: 0, bytes });
}

fn tell(connection: ConnectionRef, request: u64, answer: &ReadAnswer, out: &mut Outbox) {
    let mut bytes = Vec::new();
    let is_large: bool = answer
        .states
        .iter()
        .any(|(_, state)| state.as_ref().is_some_and(|state| state.len() > WIDE_STATE_BYTES_MAX));
    for states in answer.states.chunks(if is_large { LARGE_STATES_OF_A_FRAME } else { usize::MAX }) {
        let writer = FrameWriter::begin(&mut bytes, FrameKind::States, request);
        bytes.extend_from_slice(&States::header(states.len() as u32, answer.slot));
        for (index, state) in states {
            EntityState { index: *index, state: state.as_deref() }.encode(&mut bytes);
        }
        writer.finish(&mut bytes);
    }
    out.send(connection.core, CoreMessage::Frames { connection, answered: 0, bytes });
}

const LARGE_STATES_OF_A_FRAME: usize = FRAME_PAYLOAD_BYTES_MAX / (32 + LARGE_STATE_BYTES_MAX);
