//! A replica with an empty disk decides what it is: a founder, a newcomer, or a member that lost its disk (F1 to F3).
//!
//! It asks the others in rounds. Their reports are of different moments, so each decision must hold although a disk
//! was formatted or wiped meanwhile.
//!
//! It can ask only those that its file names, and the members may have changed since. So it also listens for members
//! that dial it (F10), and a running replica checks what its file lacks (F11).
//!
//! Members that are down dial nobody. Two rules cover them: all founders' files must name the same replicas (F1), and a
//! newcomer gets a disk only once the file of a member is past founding without it (F13). So whichever files could
//! found together name every member that has a disk.
//!
//! Invariants:
//! 1. The silence that it waits for ends within [`SILENCE_NS`]. Once somebody has dialled, there is one (F10).
//! 2. It is announced only while its last round has met a cluster that it may found with others (F2).
//!
//! Each decision to format is also held against its rule, because nothing takes a format back.

use alloc::vec::Vec;
use core::fmt;

use assize_wal::Superblock;
use assize_wire::members::Wish;
use assize_wire::{Ballot, ClusterId, List, Members, ReplicaId, ReplicaSet};

use crate::limits::DIAL_PAUSE_NS_MAX;

/// For so long nobody must have dialled before a replica founds. A member may take turns between two addresses of
/// replica 0, and one dial may be lost.
pub const SILENCE_NS: u64 = 3 * DIAL_PAUSE_NS_MAX;

/// What a replica says of its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Report {
    /// It has nothing.
    Empty,
    /// It has nothing, and its file names other founders than that of the replica that asks.
    OtherFounders,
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
    /// What its file could found.
    founders: Founders,
}

/// The replicas with which a file could found a cluster: so many, with the ids from 0. With 0 it cannot found.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Founders(pub u8);

impl Founders {
    /// Of a file with `[cluster]` that names these replicas.
    #[must_use]
    pub fn of(named: ReplicaSet) -> Founders {
        Founders(if can_found(named) { named.count() as u8 } else { 0 })
    }

    /// Whether they could found a cluster without asking this replica.
    #[must_use]
    pub fn leave_out(self, member: ReplicaId) -> bool {
        (1..=member.0).contains(&self.0)
    }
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
            founders: Founders::default(),
        }
    }

    /// The same of a replica whose file could found with these.
    #[must_use]
    pub fn with_founders(self, founders: Founders) -> Formatted {
        Formatted { founders, ..self }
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
    /// So many more nanoseconds in which nobody dials it.
    Silence(u64),
    /// The addresses of these, which have dialled it as members of a cluster.
    Callers(ReplicaSet),
    /// Another file, because no cluster can begin with these replicas.
    Founders(ReplicaSet),
    /// The same founders in its own file and in those of these replicas.
    SameFounders(ReplicaSet),
    /// Its own id in the file of one of these members.
    Named(ReplicaSet),
}

/// What would happen to a member that lost its disk, because its file lacks the addresses of these members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hazard {
    /// It could found a second cluster while they are down.
    FoundsAgain(ReplicaSet),
    /// It could not find its cluster while only they run.
    Stranded(ReplicaSet),
}

impl Hazard {
    /// F11. `founders` are the replicas of the file, and `named` those members of which it has a present address.
    #[must_use]
    pub fn of(own: ReplicaId, founders: ReplicaSet, named: ReplicaSet, list: &List) -> Option<Hazard> {
        let others: ReplicaSet = list.summary().all.without(own);
        if others.iter().any(|id| Founders::of(founders).leave_out(id)) {
            return Some(Hazard::FoundsAgain(others.iter().filter(|id| !named.has(*id)).collect()));
        }
        let voters: ReplicaSet = list.those(|member| member.votes || member.wish == Wish::Vote);
        let names_nobody: bool = (others & named).is_empty();
        // A learner may be away for long, so a file needs one only if it has nobody else.
        let needed: ReplicaSet = if names_nobody { others } else { voters.without(own) };
        let lacking: ReplicaSet = needed.iter().filter(|id| !named.has(*id)).collect();
        if lacking.is_empty() {
            None
        } else if own.0 == 0 && can_found(founders) {
            Some(Hazard::FoundsAgain(lacking))
        } else if names_nobody || lacking.count() > voters.count() / 2 {
            Some(Hazard::Stranded(lacking))
        } else {
            None
        }
    }
}

/// Whether a cluster can begin with these replicas.
#[must_use]
pub fn can_found(founders: ReplicaSet) -> bool {
    [1, 3, 5].map(ReplicaSet::first).contains(&founders)
}

/// An empty replica. It keeps nothing through a crash.
#[derive(Clone, Copy, Debug)]
pub struct Bootstrap {
    own: ReplicaId,
    founders: ReplicaSet,
    announced: Option<ClusterId>,
    /// What its last round came to.
    decided: Option<Decision>,
    /// Those that have dialled it, and have not said since that they are empty.
    callers: ReplicaSet,
    /// From then on it has listened for long enough, unless somebody dials.
    silent_enough_at_ns: u64,
}

impl Bootstrap {
    /// `founders` are the replicas of its configuration. It has its port for peers open since `listens_since_ns`, if it
    /// has one.
    #[must_use]
    pub fn new(own: ReplicaId, founders: ReplicaSet, listens_since_ns: Option<u64>) -> Bootstrap {
        Bootstrap {
            own,
            founders,
            announced: None,
            decided: None,
            callers: ReplicaSet::default(),
            silent_enough_at_ns: listens_since_ns.map_or(0, |since| since + SILENCE_NS),
        }
    }

    /// What it tells the others, from before its next round on.
    #[must_use]
    pub fn report(&self) -> Report {
        self.announced.map_or(Report::Empty, |_| Report::Announced)
    }

    /// Takes the answers of one round, and the replicas that have dialled it since the round before.
    ///
    /// # Panics
    /// If the round has asked this replica itself, or another one twice. That one's vote would count twice.
    pub fn decide(&mut self, heard: &[(ReplicaId, Report)], dialled: ReplicaSet, now_ns: u64) -> Decision {
        let answered: ReplicaSet = heard.iter().map(|(id, _)| *id).collect();
        let is_one_round = answered.count() == heard.len() && !answered.has(self.own);
        assert!(is_one_round, "replica {} has heard {heard:?}", self.own);
        let was_announced = self.announced;
        let decision = self.judge(heard, dialled, now_ns);
        match decision {
            Decision::Found => self.check_founding(heard, now_ns),
            Decision::Cofound(_) => self.check_cofounding(heard, was_announced),
            Decision::Rejoin(from) => self.check_rejoining(heard, from),
            Decision::Wait(_) => {}
        }
        self.decided = Some(decision);
        decision
    }

    fn judge(&mut self, heard: &[(ReplicaId, Report)], dialled: ReplicaSet, now_ns: u64) -> Decision {
        for (id, report) in heard {
            if matches!(report, Report::Empty | Report::OtherFounders) {
                self.callers.remove(*id);
            }
        }
        for id in dialled.iter() {
            self.callers.insert(id);
            self.silent_enough_at_ns = now_ns + SILENCE_NS;
        }
        let (own, announced) = (self.own, self.announced.take());
        let silent =
            |among: ReplicaSet| heard.iter().fold(among.without(own), |rest, (id, _)| rest.without(*id));
        let disks: Vec<(ReplicaId, &Formatted)> = disks_of(heard).collect();
        let whose = |is_so: &dyn Fn(&Formatted) -> bool| {
            disks.iter().find(|(_, disk)| is_so(disk)).map(|(id, _)| *id)
        };
        let Some(&(from, &Formatted { cluster, members, .. })) =
            disks.iter().max_by_key(|(_, disk)| disk.members.number)
        else {
            let obstacle: Option<Wait> = self.obstacle_to_founding(silent(self.founders), heard, now_ns);
            return obstacle.map_or(Decision::Found, Decision::Wait);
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
        // F13. A disk that replaces a lost one adds no member, and must not wait for a person.
        if whose(&|disk| disk.known.has(own) || !disk.founders.leave_out(own)).is_none() {
            return Decision::Wait(Wait::Named(disks.iter().map(|(id, _)| *id).collect()));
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

    /// F1, F10. No formatted disk has answered, and the `silent` founders have not answered at all.
    fn obstacle_to_founding(
        &self,
        silent: ReplicaSet,
        heard: &[(ReplicaId, Report)],
        now_ns: u64,
    ) -> Option<Wait> {
        let are_empty: bool = heard.iter().all(|(_, report)| *report == Report::Empty);
        let differing: ReplicaSet =
            heard.iter().filter(|(_, report)| *report == Report::OtherFounders).map(|(id, _)| *id).collect();
        // If the file has a caller's address, the operator needs to hear why nobody answers there.
        if self.callers.iter().any(|id| !silent.has(id)) {
            Some(Wait::Callers(self.callers))
        } else if !silent.is_empty() {
            Some(Wait::Answers(silent))
        } else if !can_found(self.founders) {
            Some(Wait::Founders(self.founders))
        } else if !differing.is_empty() {
            Some(Wait::SameFounders(differing))
        } else if self.own.0 > 0 || !are_empty {
            Some(Wait::Founding)
        } else if now_ns < self.silent_enough_at_ns {
            Some(Wait::Silence(self.silent_enough_at_ns - now_ns))
        } else {
            None
        }
    }

    fn check_founding(&self, heard: &[(ReplicaId, Report)], now_ns: u64) {
        assert!(self.own.0 == 0 && can_found(self.founders), "F1, F11: {self:?} founds");
        for founder in self.founders.without(self.own).iter() {
            assert!(
                heard.contains(&(founder, Report::Empty)),
                "F1: replica {founder} is not empty in {heard:?}"
            );
        }
        assert!(
            self.callers.is_empty() && now_ns >= self.silent_enough_at_ns,
            "F10: {self:?} founds at {now_ns}"
        );
    }

    fn check_cofounding(&self, heard: &[(ReplicaId, Report)], was_announced: Option<ClusterId>) {
        for (id, disk) in disks_of(heard) {
            assert_eq!(
                was_announced,
                Some(disk.cluster),
                "F2: what it had announced, and replica {id}'s cluster"
            );
            assert!(disk.is_new && !disk.known.has(self.own), "F2: replica {id} has taken part: {disk:?}");
        }
    }

    fn check_rejoining(&self, heard: &[(ReplicaId, Report)], from: ReplicaId) {
        let (_, newest) = disks_of(heard).find(|(id, _)| *id == from).expect("F3: it rejoins by a disk");
        let mut votes = 0;
        for (id, disk) in disks_of(heard) {
            assert!(!disk.connected.has(self.own), "F3: replica {id} is connected to replica {}", self.own);
            votes += usize::from(disk.has_vote && newest.members.voters.has(id));
        }
        assert!(votes >= newest.members.majority(), "F3: {votes} of {:?} have answered", newest.members);
    }

    /// # Panics
    /// When an invariant at the head of this file is broken.
    pub fn check_invariants(&self, now_ns: u64) {
        assert!(self.silent_enough_at_ns <= now_ns + SILENCE_NS, "F10: at {now_ns} it is {self:?}");
        assert!(self.callers.is_empty() || self.silent_enough_at_ns >= SILENCE_NS, "F10: {self:?}");
        let may_cofound = matches!(self.decided, Some(Decision::Cofound(_) | Decision::Wait(Wait::Founding)));
        assert!(self.announced.is_none() || may_cofound, "F2: {self:?}");
    }
}

/// The formatted disks among the answers.
fn disks_of(heard: &[(ReplicaId, Report)]) -> impl Iterator<Item = (ReplicaId, &Formatted)> {
    heard.iter().filter_map(|(id, report)| match report {
        Report::Formatted(disk) => Some((*id, disk)),
        Report::Empty | Report::OtherFounders | Report::Announced => None,
    })
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::Answers(silent) => write!(f, "it waits for the answers of replicas {silent}"),
            Wait::Founding => f.write_str("it waits until replica 0 has created the cluster"),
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
            Wait::Silence(_) => f.write_str("it listens for the members of a cluster that may exist"),
            Wait::Callers(callers) => write!(
                f,
                "a cluster exists already: its members {callers} have dialled this replica. Name all members in \
                 [federation] replicas. To begin anew, stop them and restart this replica"
            ),
            Wait::Founders(founders) => write!(
                f,
                "all of replicas {founders} are empty, and they cannot create a cluster: that takes 1, 3 or 5 \
                 addresses in [federation] replicas, with ids from 0"
            ),
            Wait::SameFounders(differing) => write!(
                f,
                "the files of replicas {differing} name other initial members, so a cluster may exist elsewhere. \
                 Give all replicas the same [federation] replicas"
            ),
            Wait::Named(members) => write!(
                f,
                "the files of members {members} lack this replica, so they could found another cluster. Name all \
                 members in their [federation] replicas. That needs no restart"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use assize_wire::members::{Address, Member, Parameters};

    use super::*;

    fn decide(own: u8, heard: &[(u8, Report)]) -> Decision {
        let heard: Vec<_> = heard.iter().map(|(id, report)| (ReplicaId(*id), *report)).collect();
        listening(own, &[0, 1, 2]).decide(&heard, set(&[]), SILENCE_NS)
    }

    fn listening(own: u8, founders: &[u8]) -> Bootstrap {
        Bootstrap::new(ReplicaId(own), set(founders), Some(0))
    }

    fn set(ids: &[u8]) -> ReplicaSet {
        ids.iter().copied().map(ReplicaId).collect()
    }

    fn all_say(ids: &[u8], report: Report) -> Vec<(ReplicaId, Report)> {
        ids.iter().map(|id| (ReplicaId(*id), report)).collect()
    }

    fn list_of(voters: &[u8], learners: &[u8]) -> List {
        let member = |id: &u8| Member {
            id: ReplicaId(*id),
            votes: voters.contains(id),
            wish: if voters.contains(id) { Wish::Vote } else { Wish::Learn },
            address: Address { host: "host".into(), port: 1 },
            joined: Default::default(),
            disk: Default::default(),
        };
        List {
            number: 1,
            next_id: 9,
            parameters: Parameters { copies: None, ttl_ns: 1, warden_capacity: 1, entity_capacity: 1 },
            keys_known_from: Default::default(),
            members: voters.iter().chain(learners).map(member).collect(),
        }
    }

    fn hazard(own: u8, file: &[u8], list: &List) -> Option<Hazard> {
        Hazard::of(ReplicaId(own), set(file), set(file), list)
    }

    fn serving(list: &List) -> Report {
        Report::Formatted(Formatted {
            cluster: ClusterId(1),
            members: list.summary(),
            known: set(&[]),
            connected: set(&[]),
            is_new: false,
            has_vote: true,
            founders: Founders::default(),
        })
    }

    #[test]
    fn f10_a_replica_founds_only_after_it_has_listened() {
        let mut alone = listening(0, &[0]);
        assert_eq!(alone.decide(&[], set(&[]), 1), Decision::Wait(Wait::Silence(SILENCE_NS - 1)));
        assert_eq!(alone.decide(&[], set(&[]), SILENCE_NS), Decision::Found);
        let mut without_port = Bootstrap::new(ReplicaId(0), set(&[0]), None);
        assert_eq!(without_port.decide(&[], set(&[]), 0), Decision::Found);
    }

    #[test]
    fn f10_a_member_that_has_dialled_stops_a_founding_until_it_is_empty() {
        let empty = all_say(&[1, 2], Report::Empty);
        let mut grown = listening(0, &[0, 1, 2]);
        let called = Decision::Wait(Wait::Callers(set(&[4])));
        assert_eq!(grown.decide(&empty, set(&[4]), 1), called);
        assert_eq!(grown.decide(&empty, set(&[]), 100 * SILENCE_NS), called, "it may only be down");

        let mut wiped_first = listening(0, &[0, 1, 2]);
        let mut round = |dialled: &[u8], now_ns| wiped_first.decide(&empty, set(dialled), now_ns);
        assert_eq!(round(&[1], SILENCE_NS), Decision::Wait(Wait::Callers(set(&[1]))));
        assert_eq!(round(&[], SILENCE_NS), Decision::Wait(Wait::Silence(SILENCE_NS)));
        assert_eq!(round(&[], 2 * SILENCE_NS), Decision::Found);
    }

    #[test]
    fn f11_any_number_of_addresses_rejoins_and_only_one_three_or_five_found() {
        let report: Report = serving(&list_of(&[0, 1, 2], &[3]));
        let decide = |heard: &[_]| listening(0, &[0, 1, 2, 3]).decide(heard, set(&[1]), SILENCE_NS);
        assert!(matches!(decide(&all_say(&[1, 2], report)), Decision::Rejoin(_)));
        for founders in [&[0, 1][..], &[0, 1, 2, 3], &[0, 3, 4], &[3, 4, 5]] {
            let empty = all_say(&founders[1..], Report::Empty);
            let decision = listening(founders[0], founders).decide(&empty, set(&[]), SILENCE_NS);
            assert_eq!(decision, Decision::Wait(Wait::Founders(set(founders))));
        }
    }

    #[test]
    fn f11_the_hazard_of_a_file_follows_the_members() {
        let founds_again = |ids: &[u8]| Some(Hazard::FoundsAgain(set(ids)));
        let stranded = |ids: &[u8]| Some(Hazard::Stranded(set(ids)));
        let first: &[u8] = &[0, 1, 2];
        assert_eq!(hazard(0, &[0], &list_of(first, &[])), founds_again(&[1, 2]));
        assert_eq!(hazard(0, &[0], &list_of(&[0], &[1])), founds_again(&[1]));
        assert_eq!(hazard(1, &[1], &list_of(first, &[])), stranded(&[0, 2]));
        assert_eq!(hazard(0, first, &list_of(&[0, 1, 2, 3, 4], &[])), founds_again(&[3, 4]));
        assert_eq!(hazard(1, first, &list_of(&[0, 1, 2, 3, 4], &[])), founds_again(&[3, 4]));
        assert_eq!(hazard(1, &[0, 1, 2, 3], &list_of(&[0, 1, 2, 3, 4], &[])), None);
        assert_eq!(hazard(2, first, &list_of(&[2, 3, 4], &[])), founds_again(&[3, 4]));
        assert_eq!(hazard(3, &[0, 1, 2, 3], &list_of(&[3, 4, 5], &[])), stranded(&[4, 5]));
        assert_eq!(hazard(0, &[0, 1, 2, 3, 4], &list_of(first, &[])), None);
        assert_eq!(hazard(0, first, &list_of(first, &[3])), founds_again(&[3]));
        assert_eq!(hazard(0, first, &list_of(&[0], &[])), None);
    }

    /// Every file and every list among seven ids. Whoever is no member answers that it is empty.
    #[test]
    fn f11_a_file_without_a_hazard_founds_nothing_and_finds_every_majority() {
        let subsets: Vec<Vec<u8>> =
            (0..128_u8).map(|bits| (0..7).filter(|id| bits >> id & 1 == 1).collect()).collect();
        for voters in subsets.iter().filter(|ids| matches!(ids.len(), 3 | 5)) {
            let list: List = list_of(voters, &[]);
            let own: u8 = voters[0];
            let others: &[u8] = &voters[1..];
            for file in subsets.iter().filter(|ids| ids.contains(&own) && hazard(own, ids, &list).is_none()) {
                for kept in subsets.iter().filter(|ids| ids.iter().all(|id| others.contains(id))) {
                    let report = |id: &u8| if kept.contains(id) { serving(&list) } else { Report::Empty };
                    let asked = file.iter().filter(|id| **id != own);
                    let heard: Vec<_> = asked.map(|id| (ReplicaId(*id), report(id))).collect();
                    let decision = listening(own, file).decide(&heard, set(&[]), SILENCE_NS);
                    let finds_list: bool = kept.iter().any(|id| file.contains(id));
                    assert!(kept.is_empty() || decision != Decision::Found, "{file:?} of {voters:?}");
                    assert!(finds_list || kept.len() <= voters.len() / 2, "{file:?} of {voters:?}");
                }
            }
        }
    }

    #[test]
    fn f13_a_newcomer_waits_until_one_file_cannot_found_without_it() {
        let Report::Formatted(disk) = serving(&list_of(&[0, 1, 2], &[3])) else { unreachable!() };
        let outdated: Formatted = disk.with_founders(Founders(3));
        let beside = |other| decide(3, &[(0, Report::Formatted(outdated)), (1, Report::Formatted(other))]);
        assert_eq!(beside(outdated), Decision::Wait(Wait::Named(set(&[0, 1]))));
        for other in [disk, disk.with_founders(Founders(5)), Formatted { known: set(&[3]), ..outdated }] {
            assert!(matches!(beside(other), Decision::Rejoin(_)), "{other:?}");
        }
        let differing = decide(0, &[(1, Report::OtherFounders), (2, Report::Empty)]);
        assert_eq!(differing, Decision::Wait(Wait::SameFounders(set(&[1]))));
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
            founders: Founders::default(),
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
