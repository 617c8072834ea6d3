//! A read that was taken goes to the homes of its entities, one part to each.

use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_shards::{AskedQuery, ReadEntity};
use assize_wire::large::{LARGE_STATE_BYTES_MAX, QUERY_RESPONSE_BYTES_MAX};
use assize_wire::limits::padded;
use assize_wire::message::{Query, Read};
use assize_wire::submitters::Submitter;
use assize_wire::{EntityId, ShardId};

use super::readers::Wish;
use crate::messages::{Asker, ConnectionRef, CoreMessage, ReadPart};
use crate::outbox::Outbox;
use crate::standing::Standing;

/// A read or a query of a client, on its way in.
#[derive(Clone, Copy)]
pub(crate) struct Dealing {
    pub(crate) connection: ConnectionRef,
    pub(crate) request: u64,
}

impl Wish {
    pub(crate) fn of_read(read: &Read<'_>, domains: &DomainRegistry) -> Wish {
        let entities = read.entities.len();
        Wish {
            consistency: read.consistency,
            bytes: part_bytes(entities, domains),
            work: PART_WORK + entities,
        }
    }

    pub(crate) fn of_query(query: &Query<'_>) -> Wish {
        Wish { consistency: query.consistency, bytes: QUERY_BYTES, work: PART_WORK }
    }
}

impl Dealing {
    /// Sends each entity to its home. Returns what the parts reserve.
    pub(crate) fn send_read(
        self,
        read: &Read<'_>,
        domains: &DomainRegistry,
        at: &Standing,
        out: &mut Outbox,
    ) -> usize {
        let mut homes: Vec<Vec<ReadEntity>> = (0..at.layout.shards()).map(|_| Vec::new()).collect();
        for (index, wanted) in (0..).zip(read.entities) {
            let home = domains.home_of(&at.routing, wanted.domain(), wanted.entity());
            homes[usize::from(home.0)].push(ReadEntity {
                index,
                domain: wanted.domain(),
                entity: wanted.entity(),
            });
        }
        let mut reserved = 0;
        for (home, entities) in (0..).map(ShardId).zip(homes).filter(|(_, entities)| !entities.is_empty()) {
            let asker = self.asker(part_bytes(entities.len(), domains));
            reserved += asker.reserved;
            let part = ReadPart { home, asker, consistency: read.consistency, entities, query: None };
            out.send(at.layout.owner(home), CoreMessage::Read(part));
        }
        reserved
    }

    /// Sends a query to the home that admission has found for it, or tells the client the reason why it is invalid.
    /// Returns what it reserves.
    pub(crate) fn send_query(
        self,
        query: &Query<'_>,
        by: Submitter,
        route: Result<(ShardId, &[EntityId]), u16>,
        at: &Standing,
        out: &mut Outbox,
    ) -> usize {
        let asker = self.asker(QUERY_BYTES);
        match route {
            Ok((home, named)) => {
                let domain = query.event.domain();
                let part = ReadPart {
                    home,
                    asker,
                    consistency: query.consistency,
                    entities: named
                        .iter()
                        .map(|entity| ReadEntity { index: 0, domain, entity: *entity })
                        .collect(),
                    query: Some(AskedQuery { event: query.event.bytes().to_vec(), by }.into()),
                };
                out.send(at.layout.owner(home), CoreMessage::Read(part));
            }
            Err(reason) => asker.tell_invalid(reason, out),
        }
        asker.reserved
    }

    fn asker(self, reserved: usize) -> Asker {
        Asker { connection: self.connection, request: self.request, reserved }
    }
}

/// The most that a part with so many entities takes.
fn part_bytes(entities: usize, domains: &DomainRegistry) -> usize {
    let reaches = domains.reaches().next().is_some();
    let state_bytes = if reaches { LARGE_STATE_BYTES_MAX } else { domains.state_bytes_max() };
    PART_BYTES + entities * (STATE_HEAD_BYTES + padded(state_bytes))
}

/// Far more than a part needs beside its states. So the bounds on bytes also bound the number of parts.
const PART_BYTES: usize = 2 << 10;

const QUERY_BYTES: usize = PART_BYTES + QUERY_RESPONSE_BYTES_MAX;

const STATE_HEAD_BYTES: usize = 16;

/// Taking a part in and answering it costs as much as looking up so many entities.
const PART_WORK: usize = 16;
