//! What became of an order to change the list, and why wishes wait. Each text names the way forward.

use core::fmt;

use assize_wire::ReplicaId;
use assize_wire::limits::MEMBERS_MAX;
use assize_wire::manifest::ChosenList;
use assize_wire::members::Address;
use assize_wire::peer::Unfit;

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
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListRefused {
    /// Another order is under way.
    #[error("somebody else's order is under way: see how that ends")]
    UnderWay,
    /// The operator saw another list than the newest, which has this number.
    #[error("the members have changed meanwhile, to list {0}: look at them, and order it again")]
    Changed(u32),
    /// No member ever had this id.
    #[error("there is no member {0}: `assizectl members` shows the ids")]
    NoSuchMember(ReplicaId),
    /// That member has this address.
    #[error(
        "{1} is the address of member {0}: choose another. To give that member a new disk, use `assizectl rejoin`"
    )]
    AddressTaken(ReplicaId, Address),
    /// There would be more than [`MEMBERS_MAX`] members.
    #[error("a cluster has {MEMBERS_MAX} members at most: remove one first")]
    TooManyMembers,
    /// Every id, or every number of a list, was given out.
    #[error(
        "all 255 ids were given out: replace a machine with `assizectl members move` and `assizectl rejoin`, \
         which keep its id"
    )]
    UsedUp,
    /// So many members would wish to vote.
    #[error(fmt = wrong_voters)]
    Voters(usize),
    /// `copies` would be more than the voters.
    #[error(
        "`copies` would be {copies} with {voters} voter(s), so nothing could be published: choose a lower number \
         with `assizectl members set --copies`, or `--copies majority`"
    )]
    Copies {
        /// `copies`.
        copies: u8,
        /// The voters.
        voters: usize,
    },
    /// A capacity would fall from this value.
    #[error("a capacity can only rise, and this one is {0}")]
    CapacityFalls(u32),
    /// This member's host lacks the memory.
    #[error(
        "full tables would take {} MiB, and the host of member {of} has {} MiB: choose less, or replace that \
         machine first",
        needs >> 20,
        has >> 20
    )]
    Memory {
        /// The member.
        of: ReplicaId,
        /// Bytes that it has.
        has: u64,
        /// Bytes that full tables take.
        needs: u64,
    },
    /// The cluster would survive fewer failures, and the operator has not confirmed that.
    #[error("the cluster survives the loss of {before} voter(s), and would survive that of {after}")]
    Weaker {
        /// How many it survives.
        before: usize,
        /// How many it would.
        after: usize,
    },
    /// This member may have the only copy of answered events, and the operator has not confirmed that it goes.
    #[error(
        "member {0} has withdrawn, so its disk may have the only copy of answered events: keep its data directory"
    )]
    OnlyCopy(ReplicaId),
    /// The cluster cannot change its list now.
    #[error(transparent)]
    Waits(ListWaits),
}

/// Why the next list is not formed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListWaits {
    /// So many members wish to vote, which is an even number.
    #[error("{0} members are to vote, and a cluster has 1, 3 or 5 voters: add or remove one more")]
    Even(usize),
    /// This member is needed as a voter.
    #[error("member {0} {1}")]
    Unfit(ReplicaId, Unfit),
    /// The new voters that are fit lie in too few failure domains.
    #[error(
        "the voters that are fit would be in {distinct} failure domain(s), and `copies` would be {copies}: start \
         the others, or give each a failure_domain of its own"
    )]
    Domains {
        /// In how many.
        distinct: usize,
        /// `copies`.
        copies: u8,
    },
    /// This member gives up none of its slots (N12).
    #[error(
        "member {0} guards its slots, since a disk was set back: start all other replicas, and let the one with \
         that disk rejoin"
    )]
    Guards(ReplicaId),
    /// The leader's slots are not published.
    #[error(
        "the cluster does not publish, so it cannot change: start the voters that are down, or give each a new \
         disk with `assizectl rejoin`. If it only answers very slowly, lower the load"
    )]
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

fn wrong_voters(voters: &usize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match voters {
        0 => f.write_str("no voter would be left: add the new voters first"),
        _ => write!(
            f,
            "{voters} members would vote, and 5 may: add the others with --learner, or use `replace`"
        ),
    }
}
