//! A replica with an empty disk decides what it is: a founder, a newcomer, or a member that lost its disk (F1 to F3).
//!
//! It asks the others in rounds. Their reports are of different moments, so each decision must hold although a disk
//! was formatted or wiped meanwhile.

use alloc::vec::Vec;
use core::fmt;

use assize_wal::Superblock;
use assize_wire::{Ballot, ClusterId, Members, ReplicaId, ReplicaSet};

/// What a replica says of its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Report {
    /// It has nothing.
    Empty,
    /// It has nothing yet, and is about to take a cluster's parameters.
    Announced,
    /// It is formatted.
    Formatted(Formatted),
}

/// A disk that is formatted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Formatted {
    /// Its cluster.
    pub cluster: ClusterId,
    members: Members,
    known: ReplicaSet,
    connected: ReplicaSet,
    is_new: bool,
    has_vote: bool,
}

impl Formatted {
    /// Of a replica with these members, which is connected to some of them.
    #[must_use]
    pub fn of(superblock: &Superblock, members: Members, connected: ReplicaSet) -> Formatted {
        Formatted {
            cluster: superblock.cluster,
            members,
            known: superblock.generations.iter().map(|(id, _)| id).collect(),
            connected,
            is_new: is_new(superblock, members.next_id),
            has_vote: !superblock.rejoins,
        }
    }
}

/// Whether this disk votes only after it has met all founders (R9).
#[must_use]
pub fn is_founding(superblock: &Superblock, founders: u8) -> bool {
    is_new(superblock, founders) && !superblock.generation().is_rejoined()
}

/// Whether a disk has taken no part in its cluster yet. A restored one begins with the promise of its checkpoint.
fn is_new(superblock: &Superblock, founders: u8) -> bool {
    let has_met_all: bool = superblock.generations.iter().count() >= founders.into();
    let first: Ballot = superblock.checkpoint.filter(|_| !has_met_all).map_or(Ballot::NONE, |at| at.ballot);
    superblock.promised == first && superblock.list.is_none()
}

/// What an empty replica does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// It draws a new cluster.
    Found,
    /// It formats as a founder, with the parameters of this replica.
    Cofound(ReplicaId),
    /// It formats without a vote, with the parameters and the list of this replica.
    Rejoin(ReplicaId),
    /// It asks again.
    Wait(Wait),
}

/// What it waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The answers of these.
    Answers(ReplicaSet),
    /// The next step of a founder.
    Founding,
    /// A majority that has its disks. These have none.
    Majority(ReplicaSet),
    /// The end of another process with its id, to which this replica is connected.
    Twin(ReplicaId),
    /// A place among these members.
    Membership(ReplicaSet),
    /// A person, because these two are of different clusters.
    OneCluster(ReplicaId, ReplicaId),
}

/// An empty replica. It keeps nothing through a crash.
#[derive(Clone, Copy, Debug)]
pub struct Bootstrap {
    own: ReplicaId,
    founders: ReplicaSet,
    announced: Option<ClusterId>,
}

impl Bootstrap {
    /// `founders` are the replicas of its configuration.
    #[must_use]
    pub fn new(own: ReplicaId, founders: ReplicaSet) -> Bootstrap {
        Bootstrap { own, founders, announced: None }
    }

    /// What it tells the others, from before its next round on.
    #[must_use]
    pub fn report(&self) -> Report {
        self.announced.map_or(Report::Empty, |_| Report::Announced)
    }

    /// Takes the answers of one round.
    pub fn decide(&mut self, heard: &[(ReplicaId, Report)]) -> Decision {
        let (own, announced) = (self.own, self.announced.take());
        let silent =
            |among: ReplicaSet| heard.iter().fold(among.without(own), |rest, (id, _)| rest.without(*id));
        let disks: Vec<(ReplicaId, &Formatted)> = heard
            .iter()
            .filter_map(
                |(id, report)| if let Report::Formatted(disk) = report { Some((*id, disk)) } else { None },
            )
            .collect();
        let whose = |is_so: &dyn Fn(&Formatted) -> bool| {
            disks.iter().find(|(_, disk)| is_so(disk)).map(|(id, _)| *id)
        };
        let Some(&(from, &Formatted { cluster, members, .. })) =
            disks.iter().max_by_key(|(_, disk)| disk.members.number)
        else {
            return match silent(self.founders) {
                silent if !silent.is_empty() => Decision::Wait(Wait::Answers(silent)),
                _ if own.0 == 0 && heard.iter().all(|(_, report)| *report == Report::Empty) => {
                    Decision::Found
                }
                _ => Decision::Wait(Wait::Founding),
            };
        };
        if let Some(other) = whose(&|disk| disk.cluster != cluster) {
            return Decision::Wait(Wait::OneCluster(from, other));
        }
        if !members.all.has(own) {
            return Decision::Wait(Wait::Membership(members.all));
        }
        if whose(&|disk| !disk.is_new || disk.known.has(own)).is_none() {
            if !silent(members.all).is_empty() {
                return Decision::Wait(Wait::Answers(silent(members.all)));
            }
            // Replica 0 may have been wiped since it answered, and would then found a second cluster beside this disk.
            // So this one announces itself, and formats only if the cluster is still there after that.
            self.announced = Some(cluster);
            return if announced == self.announced {
                Decision::Cofound(from)
            } else {
                Decision::Wait(Wait::Founding)
            };
        }
        // A disk that rejoins puts its predecessor out of use for good. That one may run, or be needed for a majority.
        if let Some(peer) = whose(&|disk| disk.connected.has(own)) {
            return Decision::Wait(Wait::Twin(peer));
        }
        let lacking: ReplicaSet = disks
            .iter()
            .filter(|(_, disk)| disk.has_vote)
            .fold(members.voters, |rest, (id, _)| rest.without(*id));
        match members.voters.count() - lacking.count() {
            votes if votes >= members.majority() => Decision::Rejoin(from),
            votes if votes + silent(lacking).count() >= members.majority() => {
                Decision::Wait(Wait::Answers(silent(lacking)))
            }
            _ => Decision::Wait(Wait::Majority(lacking)),
        }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::Answers(silent) => write!(f, "it waits for the answers of replicas {silent}"),
            Wait::Founding => f.write_str("it waits until replica 0 has founded the cluster"),
            Wait::Majority(lacking) => write!(
                f,
                "the cluster has no majority without the disks of replicas {lacking}. Bring those disks back, or follow \
                 engine/docs/operating/lost-majority.md"
            ),
            Wait::Twin(peer) => write!(
                f,
                "replica {peer} is connected to another process with this id. Stop that one, or correct the id"
            ),
            Wait::Membership(all) => {
                write!(f, "the members are {all}. `assizectl members add` gives a new machine its id")
            }
            Wait::OneCluster(one, other) => {
                write!(f, "replicas {one} and {other} belong to different clusters. Stop the wrong one")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(own: u8, heard: &[(u8, Report)]) -> Decision {
        let heard: Vec<_> = heard.iter().map(|(id, report)| (ReplicaId(*id), *report)).collect();
        Bootstrap::new(ReplicaId(own), ReplicaSet::first(3)).decide(&heard)
    }

    #[test]
    fn f1_founding_needs_every_founder() {
        assert_eq!(decide(0, &[(1, Report::Empty), (2, Report::Empty)]), Decision::Found);
        assert!(matches!(decide(0, &[(1, Report::Empty)]), Decision::Wait(Wait::Answers(_))));
        assert_eq!(decide(0, &[(1, Report::Empty), (2, Report::Announced)]), Decision::Wait(Wait::Founding));
        assert_eq!(decide(1, &[(0, Report::Empty), (2, Report::Empty)]), Decision::Wait(Wait::Founding));
    }

    #[test]
    fn f3_an_empty_disk_displaces_no_disk_that_runs_or_is_needed() {
        let (members, none) = (Members::first(3, 2), ReplicaSet::default());
        let full = Formatted {
            cluster: ClusterId(1),
            members,
            known: none,
            connected: none,
            is_new: false,
            has_vote: true,
        };
        let beside = |own, other| decide(own, &[(1, Report::Formatted(full)), (2, Report::Formatted(other))]);
        assert!(matches!(beside(0, full), Decision::Rejoin(_)));
        assert!(matches!(beside(3, full), Decision::Wait(Wait::Membership(_))));
        assert!(matches!(
            beside(0, Formatted { connected: members.all, ..full }),
            Decision::Wait(Wait::Twin(_))
        ));
        assert!(matches!(
            beside(0, Formatted { has_vote: false, ..full }),
            Decision::Wait(Wait::Majority(_))
        ));
        assert!(matches!(
            beside(0, Formatted { cluster: ClusterId(2), ..full }),
            Decision::Wait(Wait::OneCluster(..))
        ));
    }
}
