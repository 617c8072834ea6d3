//! An operator who changes the list at any moment, and the machines that come and go with it (M1 to M19).
//!
//! The operator orders only what leaves the faults survivable:
//!
//! * *Fragile* ids may lose their disks, find them damaged or have wrong clocks. They are a minority of all voters.
//! * A *wrong* id computes a wrong outcome. It is never to vote.
//!
//! Any new machine may come with a clock that is a day ahead: the cluster itself must keep that one from voting.

use std::sync::Arc;

use assize_node::{CoreMessage, ListChange, ListOrder, ParameterChange, ToControl};
use assize_shards::Rehearsal;
use assize_wal::memory::Random;
use assize_wire::members::{Address, Member, Parameters, Wish};
use assize_wire::peer::Generation;
use assize_wire::{List, ReplicaId, ReplicaSet, Slot, StreamTime};

use super::faults::DAY_NS;
use super::options::{ClusterOptions, IDS_MAX, REPLICAS_MAX};
use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::disk::Down;
use crate::seeds::trace;
use crate::shape::{EPOCH_NS, Shape};

/// How the members change.
#[derive(Clone, Copy, Debug)]
pub struct MemberHabits {
    /// One in so many steps the operator orders something.
    pub order_one_in: u64,
    /// How often that is a change of the parameters.
    pub set_percent: u64,
    /// How often a new machine's clock is a day ahead, until all is calm.
    pub wrong_clock_percent: u64,
    /// Bit n: id n is fragile, unless the cluster began with it.
    pub fragile: u64,
    /// The id that is wrong, if the cluster does not begin with it.
    pub wrong: Option<usize>,
}

impl MemberHabits {
    pub(super) fn draw(random: &mut Random) -> MemberHabits {
        MemberHabits {
            order_one_in: [100, 250, 600][random.below(3) as usize],
            set_percent: [5, 15, 50][random.below(3) as usize],
            wrong_clock_percent: [0, 0, 0, 60][random.below(4) as usize],
            fragile: random.next_u64() & random.next_u64(),
            wrong: (random.below(4) == 0).then(|| 1 + random.below(6) as usize),
        }
    }

    pub(super) fn is_wrong(&self, id: usize) -> bool {
        self.wrong == Some(id)
    }
}

/// What the operator goes by.
pub(super) struct Operator {
    options: ClusterOptions,
    habits: MemberHabits,
    first: List,
    /// How many addresses were made up.
    addresses: u64,
}

impl Operator {
    pub(super) fn new(options: &ClusterOptions) -> Option<Box<Operator>> {
        let shape: &Shape = &options.shapes[0];
        let member = |id: u8| Member {
            id: ReplicaId(id),
            votes: true,
            wish: Wish::Vote,
            address: Address { host: "first".into(), port: id.into() },
            joined: StreamTime(0),
            disk: Generation::NONE,
        };
        let first = List {
            number: 0,
            next_id: shape.replicas,
            parameters: Parameters {
                copies: Some(shape.copies).filter(|copies| *copies != shape.replicas / 2 + 1),
                ttl_ns: shape.ttl_ns,
                warden_capacity: shape.warden_capacity,
                entity_capacity: shape.entity_capacity,
            },
            keys_known_from: StreamTime(0),
            members: (0..shape.replicas).map(member).collect(),
        };
        let mut habits: MemberHabits = options.members?;
        habits.wrong.take_if(|wrong| *wrong < usize::from(shape.replicas));
        Some(Box::new(Operator { options: *options, habits, first, addresses: 0 }))
    }

    /// Whether a machine that came later is fragile. None for one that the cluster began with.
    pub(super) fn is_fragile(&self, id: usize) -> Option<bool> {
        (id >= self.first.members.len()).then(|| self.habits.fragile >> id & 1 == 1)
    }

    fn new_address(&mut self) -> Address {
        self.addresses += 1;
        Address { host: format!("machine-{}", self.addresses), port: 1 }
    }
}

impl ClusterWorld {
    /// The newest list that is chosen, if the members change in this run.
    #[must_use]
    pub fn list(&self) -> Option<&List> {
        self.checkers.newest_list.as_deref().or(self.operator.as_ref().map(|operator| &operator.first))
    }

    /// The replicas that the newest list has.
    pub(super) fn members(&self) -> Vec<usize> {
        let is_member =
            |at: &usize| self.list().is_none_or(|list| list.member(ReplicaId(*at as u8)).is_some());
        (0..self.cluster.replicas.len()).filter(is_member).collect()
    }

    /// Whether the newest list lets a replica vote.
    pub(super) fn votes(&self, at: usize) -> bool {
        self.list().is_none_or(|list| list.member(ReplicaId(at as u8)).is_some_and(|member| member.votes))
    }

    /// Sets up a machine for each new id, and switches off each that says that it was removed.
    pub(super) fn follow_list(&mut self) {
        let (Some(operator), Some(list)) = (&self.operator, &self.checkers.newest_list) else { return };
        self.clients.ttl_ns = list.parameters.ttl_ns;
        let known: usize = self.cluster.replicas.len();
        for at in known..list.next_id.into() {
            let random: &mut Random = &mut self.faults.random;
            let mut shape =
                Shape { replica: ReplicaId(at as u8), ..operator.options.shapes[at % REPLICAS_MAX] };
            let slot = Slot(self.checkers.log().len() as u64 + random.below(10));
            shape.rehearsal = operator.habits.is_wrong(at).then_some(Rehearsal::WrongOutcome(slot));
            self.cluster.add_machine(&operator.options, shape);
            let replica = &mut self.cluster.replicas[at];
            replica.lose_disk(EPOCH_NS + self.cluster.now_ns, Some(list.clone()));
            if self.faults.is_calm {
                self.cluster.replicas[at].calm();
            } else {
                let is_ahead: bool = random.below(100) < operator.habits.wrong_clock_percent;
                replica.wall_offset_ns = self.faults.all_ahead_ns + if is_ahead { DAY_NS } else { 0 };
            }
            self.faults.restart_later(at, self.cluster.now_ns);
        }
        (known..self.cluster.replicas.len()).for_each(|at| self.checkers.lost_disk(at));
        for at in 0..self.cluster.replicas.len() {
            if self.cluster.replicas[at].removed && !self.cluster.replicas[at].retired {
                hold!("members", !self.members().contains(&at), "M18: replica {at} is a member, and exits");
                self.retire(at);
            }
        }
    }

    fn retire(&mut self, at: usize) {
        trace!("replica {at} is switched off for good");
        if !self.cluster.replicas[at].cores.is_empty() {
            self.down(at, Down::Process);
        }
        self.cluster.replicas[at].retired = true;
    }

    /// Perhaps the operator orders something.
    pub(super) fn perhaps_change_list(&mut self) {
        let Some(habits) = self.operator.as_ref().map(|operator| operator.habits) else { return };
        if !self.faults.comes(habits.order_one_in) {
            return;
        }
        // Mostly the operator gives a change the time to come about.
        let waits = |list: &List| {
            let wishing: ReplicaSet = list.those(|member| member.wish == Wish::Vote);
            wishing.count() % 2 == 1 && wishing != list.summary().voters
        };
        if self.list().is_some_and(waits) && self.faults.random.below(8) > 0 {
            return;
        }
        let change = match self.faults.random.below(100) < habits.set_percent {
            true => Some(self.draw_parameters()),
            false => (0..8).find_map(|_| self.draw_change()),
        };
        change.into_iter().for_each(|change| self.order(change));
    }

    /// Gives the leader an order, or any replica while nobody leads. It depends on the newest list.
    pub fn order(&mut self, change: ListChange) {
        let (Some(operator), Some(list)) = (&self.operator, self.list()) else { return };
        let (seen, first) = (Some(list.number), operator.first.clone());
        let any = self.faults.random.below(self.cluster.replicas.len() as u64) as usize;
        let at: usize = self.cluster.leader().unwrap_or(any);
        let replica = &mut self.cluster.replicas[at];
        if replica.is_up() {
            trace!("replica {} is ordered {change:?} after {seen:?}", replica.shape.replica);
            let order = Arc::new(ListOrder { change, seen, confirmed: true, first, memory: 0 });
            let (shell, control) = (replica.cores.len(), usize::from(replica.shape.layout().control.0));
            replica.channels[shell][control]
                .push_back(CoreMessage::Control(ToControl::Order { ask: 0, order }));
        }
    }

    fn draw_parameters(&mut self) -> ListChange {
        let now: Parameters = self.list().expect("the members change").parameters;
        let random: &mut Random = &mut self.faults.random;
        let mut change = ParameterChange::default();
        match random.below(6) {
            0 | 1 => change.copies = Some([None, Some(1), Some(1), Some(3)][random.below(4) as usize]),
            2 | 3 => change.ttl_ns = Some([50, 100, 400, 3_600_000][random.below(4) as usize] * 1_000_000),
            4 => change.warden_capacity = Some(now.warden_capacity + 1 + random.below(60) as u32),
            _ => change.entity_capacity = Some(now.entity_capacity + 1 + random.below(3) as u32),
        }
        ListChange::Set(change)
    }

    /// None if what was drawn is not to be ordered.
    fn draw_change(&mut self) -> Option<ListChange> {
        let (list, leader): (List, Option<usize>) = (self.list()?.clone(), self.cluster.leader());
        let (operator, random) = (self.operator.as_mut()?, &mut self.faults.random);
        let mut wishing: ReplicaSet = list.those(|member| member.wish == Wish::Vote);
        let mut any = || {
            let any: &Member = &list.members[random.below(list.members.len() as u64) as usize];
            leader
                .and_then(|at| list.member(ReplicaId(at as u8)))
                .filter(|_| random.below(3) == 0)
                .unwrap_or(any)
        };
        let (one, other): (&Member, &Member) = (any(), any());
        let (kind, mut next_id): (u64, u8) = (random.below(16), list.next_id);
        let mut newcomer = |vote: bool, wishing: &mut ReplicaSet| {
            if vote {
                wishing.insert(ReplicaId(next_id));
            }
            next_id += 1;
            operator.new_address()
        };
        let change = match kind {
            0..4 => {
                let count: usize = if wishing.count() % 2 == 1 && kind > 0 { 2 } else { 1 };
                ListChange::Add {
                    addresses: (0..count).map(|_| newcomer(true, &mut wishing)).collect(),
                    vote: true,
                }
            }
            4 => ListChange::Add { addresses: vec![newcomer(false, &mut wishing)], vote: false },
            5..9 if one.wish != Wish::Go => {
                wishing.remove(one.id);
                ListChange::Replace(one.id, newcomer(one.wish == Wish::Vote, &mut wishing))
            }
            9..13 => {
                let ids =
                    if wishing.count() % 2 == 1 && one.votes { vec![one.id, other.id] } else { vec![one.id] };
                wishing = ids.iter().fold(wishing, |wishing, id| wishing.without(*id));
                ListChange::Remove(ids)
            }
            13 => ListChange::Move(one.id, operator.new_address()),
            _ => {
                let vote: bool = one.wish != Wish::Vote;
                wishing =
                    if vote { wishing.iter().chain([one.id]).collect() } else { wishing.without(one.id) };
                ListChange::Add { addresses: vec![one.address.clone()], vote }
            }
        };
        let has_wrong: bool = wishing.iter().any(|id| operator.habits.is_wrong(id.0.into()));
        // An even number is no set of voters yet, and stays one order away from a good one.
        let fragile: usize = wishing.iter().filter(|id| self.is_of_the_minority(id.0.into())).count();
        (usize::from(next_id) <= IDS_MAX && !has_wrong && fragile <= wishing.count() / 2).then_some(change)
    }

    /// All is calm: every wish must come true. Then whoever is no member is switched off, whether it knows or not.
    pub(super) fn fulfil_wishes(&mut self) {
        self.wait_within("every wish is fulfilled", FULFILLED_STEPS, |world| {
            let Some(list) = world.list() else { return true };
            let wishing: ReplicaSet = list.those(|member| member.wish == Wish::Vote);
            let goes: bool = list.members.iter().any(|member| member.wish == Wish::Go);
            if wishing == list.summary().voters && !goes && world.has_no_list_under_way() {
                return true;
            }
            if wishing.count().is_multiple_of(2) && world.cluster.steps.is_multiple_of(ORDERED_EVERY_STEPS) {
                let one = wishing.iter().max_by_key(|id| world.is_of_the_minority(id.0.into()));
                world.order(match list.parameters.copies {
                    Some(_) => {
                        ListChange::Set(ParameterChange { copies: Some(None), ..ParameterChange::default() })
                    }
                    None => ListChange::Remove(one.into_iter().collect()),
                });
            }
            false
        });
        let members: Vec<usize> = self.members();
        (0..self.cluster.replicas.len()).filter(|at| !members.contains(at)).for_each(|at| self.retire(at));
    }

    /// A leader that has the newest list and no order has decided every slot that may hold another.
    fn has_no_list_under_way(&self) -> bool {
        let Some(leader) = self.cluster.leader().map(|at| &self.cluster.replicas[at]) else { return false };
        let gauges = leader.cores.iter().find_map(assize_node::Core::control_gauges);
        let is_newest = |number: u32| self.list().is_some_and(|list| list.number == number);
        leader.is_ready()
            && leader.is_quiet()
            && gauges.is_some_and(|gauges| is_newest(gauges.members.number) && !gauges.changes_list)
    }
}

/// Wishes take several lists, each with its election.
const FULFILLED_STEPS: u64 = 400_000;

const ORDERED_EVERY_STEPS: u64 = 100;
