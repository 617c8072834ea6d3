//! What is so now, for one core: the time, who it is, whether it leads, and whether it still serves. Every part of the
//! core may look at it.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Display;

use assize_wal::Quarantine;
use assize_wire::manifest::ChosenList;
use assize_wire::members::Address;
use assize_wire::message::{Consistency, MemberAddresses, Refused, RefusedCode, Welcome};
use assize_wire::routing::Routing;
use assize_wire::{
    Ballot, ByReplica, ClusterId, CoreId, EngineVersion, Members, ReplicaId, ReplicaSet, Slot, StreamTime,
};

use crate::health::Watch;
use crate::layout::Layout;
use crate::lifetimes::Lifetimes;
use crate::limits::RETRY_AFTER_US;
use crate::notices::Ailment;

/// Of one core.
pub(crate) struct Standing {
    pub(crate) id: CoreId,
    pub(crate) layout: Arc<Layout>,
    pub(crate) routing: Routing,
    /// Which replica of which cluster this is, as clients are told.
    pub(crate) greeting: Greeting,
    /// The newest list that this core was told, if there was a change, and what it comes to.
    pub(crate) list: Option<ChosenList>,
    pub(crate) members: Members,
    /// Where each member's first core listens for clients, as it said last.
    pub(crate) client_ports: ByReplica<u16>,
    pub(crate) lifetimes: Lifetimes,
    pub(crate) now: Now,
    /// How far the wall clock has leapt from `now`, while that is held back (E10).
    pub(crate) leap_ns: i64,
    pub(crate) watch: Watch,
    /// Why the replica cannot serve now, though it did (R6).
    pub(crate) ailment: Option<Ailment>,
    /// The highest published stream time that this core knows.
    pub(crate) stream_time: StreamTime,
    /// How far the clock that clients are told is ahead of this replica's own, which alone may be wrong.
    pub(crate) clock_ahead_ns: i64,
    /// Later outcomes stay beyond the TTL (K22).
    pub(crate) outcomes_held_after: StreamTime,
    /// The last slot that this core knows chosen.
    pub(crate) chosen: Slot,
    /// The time of that slot. `stream_time` may be far older, on a core whose shards had no events for long.
    pub(crate) chosen_time: StreamTime,
    /// The version of the engine after that slot.
    pub(crate) engine: EngineVersion,
    /// Under which this replica leads and admits events, or [`Ballot::NONE`].
    pub(crate) ballot: Ballot,
    /// Which other replica leads, if one is known to.
    pub(crate) leader: Option<ReplicaId>,
    /// Whether clients may connect.
    pub(crate) listening: bool,
    pub(crate) told_serving: bool,
    pub(crate) stopping: bool,
    /// While it stops: so long events are waited for whose fate nobody here can tell any more.
    pub(crate) undecided_until: u64,
    pub(crate) drained: bool,
    /// Why this core executes, publishes and answers nothing (C5).
    pub(crate) quarantine: Option<Quarantine>,
}

impl Standing {
    /// The time that a slot would have now, as clients are told. Stream time stands still while nothing is ordered, and
    /// deadlines are judged at the time of a slot to come.
    pub(crate) fn time_to_come(&self) -> StreamTime {
        self.chosen_time.max(StreamTime(self.now.wall_ns.saturating_add_signed(self.clock_ahead_ns)))
    }

    /// The other members.
    pub(crate) fn peers(&self) -> ReplicaSet {
        self.members.all.without(self.greeting.replica)
    }

    /// Whether no other replica has a vote, and this one has.
    pub(crate) fn is_sole_voter(&self) -> bool {
        self.members.is_sole_voter(self.greeting.replica)
    }

    /// The TTL of the newest list.
    pub(crate) fn ttl_ns(&self) -> u64 {
        self.list.as_ref().map_or(self.greeting.warden_ttl_ns, |list| list.parameters.ttl_ns)
    }

    /// What a client is told that connects now.
    pub(crate) fn welcome(&self, credit_events: u32) -> Welcome {
        let (greeting, stream_time) = (&self.greeting, self.time_to_come());
        // A client proves from the TTL that an event never took effect, so it hears none that older keys lacked (V12).
        let known_for =
            self.list.as_ref().map_or(u64::MAX, |list| stream_time.0.saturating_sub(list.keys_known_from.0));
        Welcome {
            cluster: greeting.cluster,
            replica: greeting.replica,
            leader: self.is_admitting().then_some(greeting.replica).or(self.leader),
            routing_seed: self.routing.seed,
            stream_time,
            warden_ttl_ns: self.ttl_ns().min(known_for.max(1)),
            credit_events,
            replicas: self.members.voters.count() as u8,
            copies: self.members.copies,
            durable: greeting.durable,
            ports: greeting.ports.clone(),
            next_slot: self.chosen.next(),
        }
    }

    /// Where clients reach the members. Before the first change they have nothing to learn here.
    pub(crate) fn member_addresses(&self) -> MemberAddresses {
        let members = self.list.iter().flat_map(|list| &list.members);
        let at = |id, host: &str| (id, Address { host: host.into(), port: self.client_ports[id] });
        MemberAddresses {
            list: self.members.number,
            members: members.map(|it| at(it.id, &it.address.host)).collect(),
        }
    }

    /// Whether events are admitted.
    pub(crate) fn is_admitting(&self) -> bool {
        !self.stopping && self.ballot != Ballot::NONE
    }

    /// Whether such a read can be answered.
    pub(crate) fn answers_reads(&self, consistency: Consistency) -> bool {
        match consistency {
            Consistency::Linearizable => self.is_admitting(),
            Consistency::Local => {
                self.told_serving && !self.stopping && self.quarantine.is_none() && !self.is_stale()
            }
        }
    }

    /// What a client is told whose read cannot be answered.
    pub(crate) fn not_answering(&self, consistency: Consistency) -> Refused {
        let refused = self.not_admitting();
        if consistency == Consistency::Linearizable {
            return refused;
        }
        let why: &dyn Display = match &self.ailment {
            _ if self.stopping => &"it is stopping",
            _ if self.quarantine.is_some() => &"it is quarantined, or being rebuilt",
            Some(ailment) => ailment,
            None => &"it has not caught up with its cluster",
        };
        Refused { text: alloc::format!("this replica answers no local read: {why}"), ..refused }
    }

    /// Whether another replica is known to lead.
    pub(crate) fn follows(&self) -> bool {
        self.leader.is_some() && self.ballot == Ballot::NONE
    }

    /// What a client is told while none are.
    pub(crate) fn not_admitting(&self) -> Refused {
        if self.stopping {
            let text = "this replica is stopping; try the same keys again".into();
            return Refused { code: RefusedCode::NotServing, retry_after_us: RETRY_AFTER_US, text };
        }
        self.not_leader()
    }

    /// Whether the replica knows that what it has is old.
    pub(crate) fn is_stale(&self) -> bool {
        self.ailment.is_some_and(Ailment::is_stale)
    }

    /// What a client is told that asks a replica that does not lead.
    pub(crate) fn not_leader(&self) -> Refused {
        let text = match self.leader {
            Some(leader) => alloc::format!("replica {leader} leads: send the same keys there"),
            None => "no replica leads just now, or none is known to: try the same keys again".into(),
        };
        Refused { code: RefusedCode::NotLeader { leader: self.leader }, retry_after_us: RETRY_AFTER_US, text }
    }
}

/// The time of an input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// A clock that never moves back, in nanoseconds, for intervals.
    pub monotonic_ns: u64,
    /// The host's wall clock, in nanoseconds since the Unix epoch, for stream time.
    pub wall_ns: u64,
}

/// What a client is told of the replica when it connects.
#[derive(Clone, Debug)]
pub struct Greeting {
    /// The cluster.
    pub cluster: ClusterId,
    /// This replica.
    pub replica: ReplicaId,
    /// How long a key stays live, in nanoseconds. This and the next two are those of list 0.
    pub warden_ttl_ns: u64,
    /// Voting replicas.
    pub replicas: u8,
    /// Equal digests that publishing needs.
    pub copies: u8,
    /// Whether the data directory survives a power cut.
    pub durable: bool,
    /// For each shard the port of its core.
    pub ports: Vec<u16>,
}
