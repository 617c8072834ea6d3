//! The list: who belongs to a cluster, and the parameters that may change (M1). Each change is a whole new list, in a
//! slot of its own. Little-endian, padded with zeros to a multiple of 16:
//!
//! | bytes | field |
//! |---|---|
//! | 0..4 | its number |
//! | 4, 5, 6, 7 | the next free id; `copies`, or 0 if it follows the voters; how many members; 0 |
//! | 8..16 | the TTL in nanoseconds |
//! | 16..24 | the stream time after which every key lives that long |
//! | 24..28, 28..32 | the capacities of keys and of entities |
//! | each member: 1, 1, 1, 1 | id, 1 if it votes, its wish, the length n of its host |
//! | 2, 8, 8, n | its port for peers, when it joined, the disk that was given the vote, the host in UTF-8 |

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::limits::{HOST_BYTES_MAX, LIST_BYTES_MAX, LISTS_MAX, MEMBERS_MAX, padded};
use crate::peer::Generation;
use crate::{ReplicaId, ReplicaSet, StreamTime};

/// The members and the parameters from one slot on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct List {
    /// Counts the lists. List 0 is what `format` was told, and no slot has it.
    pub number: u32,
    /// Every id below this one was given out.
    pub next_id: u8,
    /// What may change besides the members.
    pub parameters: Parameters,
    /// Keys from before this time may have had a shorter TTL (V12).
    pub keys_known_from: StreamTime,
    /// Ascending by id.
    pub members: Vec<Member>,
}

/// The parameters that a running cluster can change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Parameters {
    /// Equal digests that release an outcome; none if that is a majority of the voters.
    pub copies: Option<u8>,
    /// How long a key lives.
    pub ttl_ns: u64,
    /// Live keys of one shard.
    pub warden_capacity: u32,
    /// Entities of one shard.
    pub entity_capacity: u32,
}

/// One replica of a list.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// No other member ever has it.
    pub id: ReplicaId,
    /// Otherwise it is a learner.
    pub votes: bool,
    /// What the operator wants it to become.
    pub wish: Wish,
    /// Where its first core listens for peers.
    pub address: Address,
    /// When it was added; 0 if the cluster began with it.
    pub joined: StreamTime,
    /// The disk that it had when it was promoted (M9).
    pub disk: Generation,
}

/// What the operator wants a member to become. Whoever leads works towards that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Wish {
    /// A voter.
    Vote = 0,
    /// A learner.
    Learn = 1,
    /// No member.
    Go = 2,
}

/// A host and a port.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Address {
    /// A name or an IP address, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// What a list comes to for agreement and comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Members {
    /// The list's number.
    pub number: u32,
    /// Those whose promises, accepts and digests count.
    pub voters: ReplicaSet,
    /// The voters and the learners.
    pub all: ReplicaSet,
    /// Every id below this one was given out.
    pub next_id: u8,
    /// Equal digests that release an outcome.
    pub copies: u8,
}

impl Members {
    /// Those of list 0.
    #[must_use]
    pub fn first(replicas: u8, copies: u8) -> Members {
        let all = ReplicaSet::first(replicas);
        Members { number: 0, voters: all, all, next_id: replicas, copies }
    }

    /// Whether there is one member only (M14).
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.all.count() == 1
    }

    /// Whether this replica votes, and no other does.
    #[must_use]
    pub fn is_sole_voter(&self, replica: ReplicaId) -> bool {
        self.voters.has(replica) && self.voters.count() == 1
    }

    /// How many voters are a quorum.
    #[must_use]
    pub fn majority(&self) -> usize {
        self.voters.count() / 2 + 1
    }

    /// Whether this replica was a member, and never is one again.
    #[must_use]
    pub fn has_dropped(&self, replica: ReplicaId) -> bool {
        replica.0 < self.next_id && !self.all.has(replica)
    }
}

impl List {
    /// What it comes to for agreement and comparison.
    #[must_use]
    pub fn summary(&self) -> Members {
        let voters = self.those(|member| member.votes);
        let copies = self.parameters.copies_of(voters.count());
        Members { number: self.number, voters, all: self.those(|_| true), next_id: self.next_id, copies }
    }

    /// The members of which something is true.
    pub fn those(&self, is: impl Fn(&Member) -> bool) -> ReplicaSet {
        self.members.iter().filter(|member| is(member)).map(|member| member.id).collect()
    }

    /// The member with this id.
    #[must_use]
    pub fn member(&self, id: ReplicaId) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// Whether it names this very disk of a voter (M9).
    #[must_use]
    pub fn gives_vote_to(&self, id: ReplicaId, disk: Generation) -> bool {
        disk != Generation::NONE && self.member(id).is_some_and(|member| member.votes && member.disk == disk)
    }

    /// Whether a cluster can have it.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let voters = self.those(|member| member.votes).count();
        let is_sound = |member: &Member| {
            member.id.0 < self.next_id && (1..=HOST_BYTES_MAX).contains(&member.address.host.len())
        };
        let Parameters { copies, ttl_ns, warden_capacity, entity_capacity } = self.parameters;
        (1..=LISTS_MAX).contains(&self.number)
            && matches!(voters, 1 | 3 | 5)
            && self.members.len() <= MEMBERS_MAX
            && self.members.is_sorted_by(|below, above| below.id < above.id)
            && self.members.iter().all(is_sound)
            && copies.is_none_or(|copies| (1..=voters).contains(&copies.into()))
            && ttl_ns.min(warden_capacity.min(entity_capacity).into()) > 0
    }

    /// How many bytes it takes.
    #[must_use]
    pub fn encoded_bytes(&self) -> usize {
        padded(
            self.members
                .iter()
                .fold(HEAD_BYTES, |bytes, member| bytes + MEMBER_BYTES + member.address.host.len()),
        )
    }

    /// Appends its bytes.
    ///
    /// # Panics
    /// When it is not valid: the caller's own broken promise.
    pub fn encode(&self, out: &mut Vec<u8>) {
        assert!(self.is_valid(), "no cluster can have {self:?}");
        let (end, parameters) = (out.len() + self.encoded_bytes(), &self.parameters);
        out.extend(self.number.to_le_bytes());
        out.extend([self.next_id, parameters.copies.unwrap_or(0), self.members.len() as u8, 0]);
        out.extend(parameters.ttl_ns.to_le_bytes());
        out.extend(self.keys_known_from.0.to_le_bytes());
        out.extend(parameters.warden_capacity.to_le_bytes());
        out.extend(parameters.entity_capacity.to_le_bytes());
        for Member { id, votes, wish, address, joined, disk } in &self.members {
            out.extend([id.0, u8::from(*votes), *wish as u8, address.host.len() as u8]);
            out.extend(address.port.to_le_bytes());
            out.extend(joined.0.to_le_bytes());
            out.extend(disk.to_raw().to_le_bytes());
            out.extend(address.host.as_bytes());
        }
        out.resize(end, 0);
    }

    /// Reads a list that fills `bytes`. Whatever it accepts encodes to the same bytes again.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<List> {
        let rest = &mut &*bytes;
        let number = u32::from_le_bytes(take(rest)?);
        let [next_id, copies, count, _] = take(rest)?;
        let ttl_ns = u64::from_le_bytes(take(rest)?);
        let keys_known_from = StreamTime(u64::from_le_bytes(take(rest)?));
        let (warden_capacity, entity_capacity) =
            (u32::from_le_bytes(take(rest)?), u32::from_le_bytes(take(rest)?));
        let parameters =
            Parameters { copies: (copies > 0).then_some(copies), ttl_ns, warden_capacity, entity_capacity };
        let members = (0..count).map(|_| Member::take(rest)).collect::<Option<_>>()?;
        let list =
            Some(List { number, next_id, parameters, keys_known_from, members }).filter(List::is_valid)?;
        let mut again = Vec::new();
        list.encode(&mut again);
        (again == bytes).then_some(list)
    }
}

impl Parameters {
    /// `copies` for so many voters.
    #[must_use]
    pub fn copies_of(&self, voters: usize) -> u8 {
        self.copies.unwrap_or(voters as u8 / 2 + 1)
    }
}

impl Member {
    fn take(rest: &mut &[u8]) -> Option<Member> {
        let [id, votes, wish, host_bytes] = take(rest)?;
        let port = u16::from_le_bytes(take(rest)?);
        let joined = StreamTime(u64::from_le_bytes(take(rest)?));
        let disk = Generation::from_raw(u64::from_le_bytes(take(rest)?));
        let host = core::str::from_utf8(rest.split_off(..usize::from(host_bytes))?).ok()?.into();
        let wish = *[Wish::Vote, Wish::Learn, Wish::Go].get(usize::from(wish))?;
        Some(Member {
            id: ReplicaId(id),
            votes: votes == 1,
            wish,
            address: Address { host, port },
            joined,
            disk,
        })
    }
}

/// As it stands in a URL.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Address { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

const HEAD_BYTES: usize = 32;
const MEMBER_BYTES: usize = 22;

const _: () = assert!(padded(HEAD_BYTES + MEMBERS_MAX * (MEMBER_BYTES + HOST_BYTES_MAX)) <= LIST_BYTES_MAX);
