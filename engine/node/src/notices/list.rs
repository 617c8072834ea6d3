//! What became of an order to change the list, and why wishes wait. Each text names the way forward.

use core::fmt;

use assize_wire::limits::MEMBERS_MAX;
use assize_wire::manifest::ChosenList;
use assize_wire::members::Address;
use assize_wire::peer::Unfit;
use assize_wire::{EngineVersion, ReplicaId};

/// What became of an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListEnd {
    /// The newest list has what was ordered, since now or from before. None if that is list 0.
    Listed(Option<ChosenList>),
    /// Nothing was done: this replica does not lead. Who does, as far as it knows.
    NotLeading(Option<ReplicaId>),
    /// Nothing was done.
    Refused(ListRefused),
    /// This replica lost leadership before it was decided. The same order may be given again.
    Lost,
}

/// Why an order is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListRefused {
    /// This version of the engine is in force, and it has no lists.
    OldEngine(EngineVersion),
    /// Another order is under way.
    UnderWay,
    /// The operator saw another list than the newest, which has this number.
    Changed(u32),
    /// No member ever had this id.
    NoSuchMember(ReplicaId),
    /// That member has this address.
    AddressTaken(ReplicaId, Address),
    /// There would be more than [`MEMBERS_MAX`] members.
    TooManyMembers,
    /// Every id, or every number of a list, was given out.
    UsedUp,
    /// So many members would wish to vote.
    Voters(usize),
    /// `copies` would be more than the voters.
    Copies {
        /// `copies`.
        copies: u8,
        /// The voters.
        voters: usize,
    },
    /// A capacity would fall from this value.
    CapacityFalls(u32),
    /// This member's host lacks the memory.
    Memory {
        /// The member.
        of: ReplicaId,
        /// Bytes that it has.
        has: u64,
        /// Bytes that full tables take.
        needs: u64,
    },
    /// The cluster would survive fewer failures, and the operator has not confirmed that.
    Weaker {
        /// How many it survives.
        before: usize,
        /// How many it would.
        after: usize,
    },
    /// This member may have the only copy of answered events, and the operator has not confirmed that it goes.
    OnlyCopy(ReplicaId),
    /// The cluster cannot change its list now.
    Waits(ListWaits),
}

/// Why the next list is not formed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListWaits {
    /// So many members wish to vote, which is an even number.
    Even(usize),
    /// This member is needed as a voter.
    Unfit(ReplicaId, Unfit),
    /// The new voters that are fit lie in too few failure domains.
    Domains {
        /// In how many.
        distinct: usize,
        /// `copies`.
        copies: u8,
    },
    /// This member gives up none of its slots (N12).
    Guards(ReplicaId),
    /// The leader's slots are not published.
    Unpublished,
}

impl ListRefused {
    /// Whether the same order is carried out if the operator confirms it.
    #[must_use]
    pub fn wants_confirmation(&self) -> bool {
        matches!(self, ListRefused::Weaker { .. } | ListRefused::OnlyCopy(_))
    }
}

impl fmt::Display for ListEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ListEnd::Listed(list) => write!(f, "list {} has it", list.as_ref().map_or(0, |list| list.number)),
            ListEnd::NotLeading(Some(leader)) => write!(f, "replica {leader} leads: order it there"),
            ListEnd::NotLeading(None) => f.write_str("this replica does not lead, and hears nobody who does"),
            ListEnd::Refused(refused) => refused.fmt(f),
            ListEnd::Lost => {
                f.write_str("this replica lost leadership before it was decided: order it again")
            }
        }
    }
}

impl fmt::Display for ListRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ListRefused::OldEngine(version) => write!(
                f,
                "version {version} of the engine is in force, and it cannot change members or parameters: run this \
                 program on all replicas, then `assizectl upgrade`"
            ),
            ListRefused::UnderWay => f.write_str("somebody else's order is under way: see how that ends"),
            ListRefused::Changed(number) => {
                write!(f, "the members have changed meanwhile, to list {number}: look at them, and order it again")
            }
            ListRefused::NoSuchMember(id) => write!(f, "there is no member {id}: `assizectl members` shows the ids"),
            ListRefused::AddressTaken(id, address) => write!(
                f,
                "{address} is the address of member {id}: choose another. To give that member a new disk, use \
                 `assizectl rejoin`"
            ),
            ListRefused::TooManyMembers => write!(f, "a cluster has {MEMBERS_MAX} members at most: remove one first"),
            ListRefused::UsedUp => f.write_str(
                "all 255 ids were given out: replace a machine with `assizectl members move` and `assizectl rejoin`, \
                 which keep its id",
            ),
            ListRefused::Voters(0) => f.write_str("no voter would be left: add the new voters first"),
            ListRefused::Voters(voters) => {
                write!(f, "{voters} members would vote, and 5 may: add the others with --learner, or use `replace`")
            }
            ListRefused::Copies { copies, voters } => write!(
                f,
                "`copies` would be {copies} with {voters} voter(s), so nothing could be published: choose a lower \
                 number with `assizectl members set --copies`, or `--copies majority`"
            ),
            ListRefused::CapacityFalls(now) => write!(f, "a capacity can only rise, and this one is {now}"),
            ListRefused::Memory { of, has, needs } => write!(
                f,
                "full tables would take {} MiB, and the host of member {of} has {} MiB: choose less, or replace that \
                 machine first",
                needs >> 20,
                has >> 20
            ),
            ListRefused::Weaker { before, after } => {
                write!(f, "the cluster survives the loss of {before} voter(s), and would survive that of {after}")
            }
            ListRefused::OnlyCopy(id) => write!(
                f,
                "member {id} has withdrawn, so its disk may have the only copy of answered events: keep its data \
                 directory"
            ),
            ListRefused::Waits(waits) => waits.fmt(f),
        }
    }
}

impl fmt::Display for ListWaits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ListWaits::Even(voters) => {
                write!(f, "{voters} members wish to vote, and a cluster has 1, 3 or 5 voters: add or remove one more")
            }
            ListWaits::Unfit(id, unfit) => write!(f, "member {id} {unfit}"),
            ListWaits::Domains { distinct, copies } => write!(
                f,
                "the voters that are fit would lie in {distinct} failure domain(s), and `copies` would be {copies}: \
                 start the others, or give each a failure_domain of its own"
            ),
            ListWaits::Guards(id) => write!(
                f,
                "member {id} guards its slots, since a disk was set back: start all other replicas, and let the one \
                 with that disk rejoin"
            ),
            ListWaits::Unpublished => f.write_str(
                "the cluster does not publish, so it cannot change: start the voters that are down, or give each a \
                 new disk with `assizectl rejoin`. If it only answers very slowly, lower the load",
            ),
        }
    }
}
