//! Whether the members could go on under a list (M11, M12): what each tells of itself, and what the leader sees.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use assize_consensus::Docket;
use assize_wire::canary::{self, Canary};
use assize_wire::peer::{ControlMessage, Fitness, Unfit};
use assize_wire::{CoreId, Members, ReplicaId, ReplicaSet, Slot};

use crate::control::{Clocks, Election, Logic, Meetings};
use crate::notices::{ListWaits, Notice};
use crate::outbox::{Outbox, To};
use crate::standing::Standing;

/// What membership reads of the other parts of the control core.
pub(in crate::control) struct View<'a> {
    pub(crate) at: &'a Standing,
    pub(crate) docket: &'a Docket,
    pub(crate) election: &'a Election,
    pub(crate) clocks: &'a Clocks,
    pub(crate) logic: &'a Logic,
    pub(crate) meetings: &'a Meetings,
    /// The whole replica has published through this slot.
    pub(crate) published: Slot,
    /// Any other replica had better lead.
    pub(crate) is_unfit: bool,
}

/// What is known of how members stand.
#[derive(Debug, Default)]
pub(in crate::control) struct Survey {
    /// The peers that every shard of a core reaches.
    pub(in crate::control) lanes: BTreeMap<CoreId, ReplicaSet>,
    /// Of this replica's host, in bytes.
    memory: u64,
    /// What each member told last, and when that came.
    told: BTreeMap<ReplicaId, (Fitness, u64)>,
    /// When the leader asked lately, and what it had published then; the oldest first.
    asked: VecDeque<(u64, Slot)>,
    /// What each replica shares with others when it fails, as it said last (C1).
    pub(in crate::control) failure_domains: BTreeMap<ReplicaId, u64>,
}

impl Survey {
    pub(super) fn new(memory: u64, failure_domain: (ReplicaId, u64)) -> Survey {
        Survey { memory, failure_domains: BTreeMap::from([failure_domain]), ..Survey::default() }
    }

    pub(in crate::control) fn handle_told(&mut self, from: ReplicaId, fitness: Fitness, now: u64) {
        self.told.insert(from, (fitness, now));
    }

    /// The next connection may be one to another disk.
    pub(in crate::control) fn forget(&mut self, peer: ReplicaId) {
        self.told.remove(&peer);
    }

    /// A peer says what it shares with others when it fails. Once every peer has, the operator is told if too few
    /// domains are left to compare outcomes between (C1).
    pub(in crate::control) fn handle_failure_domain(
        &mut self,
        peer: ReplicaId,
        domain: u64,
        members: &Members,
        out: &mut Outbox,
    ) {
        let Members { voters, copies, .. } = *members;
        let before = self.failure_domains.insert(peer, domain);
        let mut domains = self.failure_domains.clone();
        domains.retain(|replica, _| voters.has(*replica));
        if before == Some(domain) || domains.len() < voters.count() || !voters.has(peer) {
            return;
        }
        let shared = |replica, domain| domains.iter().any(|(other, of)| *other != replica && *of == domain);
        let sharing = domains.iter().filter(|(replica, domain)| shared(**replica, **domain));
        let sharing: Vec<ReplicaId> = sharing.map(|(replica, _)| *replica).collect();
        let distinct = domains.values().collect::<BTreeSet<_>>().len() as u8;
        if distinct <= copies && !sharing.is_empty() {
            out.notify(Notice::FailureDomains { distinct, copies, sharing });
        }
    }

    pub(super) fn check_invariants(&self) {
        assert!(
            self.asked.iter().is_sorted_by(|a, b| a.0 <= b.0 && a.1 <= b.1),
            "the leader's goals for its members move back"
        );
    }

    /// How this replica stands.
    pub(in crate::control) fn fitness(&self, view: &View<'_>) -> Fitness {
        let with_shards = view.at.layout.cores().filter(|core| !view.at.layout.owned_by(*core).is_empty());
        let lanes = with_shards.map(|core| self.lanes.get(&core).copied().unwrap_or_default());
        let is_ailing = view.is_unfit || view.at.stopping;
        // The leader needs its promise as soon as it votes. A refusal would cost an election timeout (M7).
        let is_too_young =
            view.docket.has_just_started() && !view.docket.members().voters.has(view.at.greeting.replica);
        Fitness {
            list: view.docket.members().number,
            unfit: view
                .docket
                .unfit()
                .or(is_ailing.then_some(Unfit::Ailing))
                .or(is_too_young.then_some(Unfit::Behind)),
            reaches: lanes.fold(view.meetings.raised(), |all, of_core| all & of_core),
            guards: view.docket.is_guarding(),
            published: view.published,
            memory: self.memory,
            clock_ns: view.at.now.wall_ns,
        }
    }

    /// As leader: asks all members, as often as it sends heartbeats. True if it did.
    pub(super) fn ask_for_fitness(&mut self, view: &View<'_>, out: &mut Outbox) -> bool {
        let (now, timeout_ns, asked) =
            (view.at.now.monotonic_ns, view.election.timeout_ns(), &mut self.asked);
        if asked.back().is_some_and(|(last, _)| now < last + view.election.heartbeat_ns()) {
            return false;
        }
        asked.retain(|(at, _)| now < at + timeout_ns);
        asked.push_back((now, view.published));
        out.say_control(To::All, ControlMessage::FitnessWanted);
        true
    }

    /// What a member has told lately, under the present list.
    pub(super) fn fitness_of(&self, member: ReplicaId, view: &View<'_>) -> Option<Fitness> {
        if member == view.at.greeting.replica {
            return Some(self.fitness(view));
        }
        let (told, came) = self.told.get(&member).filter(|_| view.docket.connected().has(member))?;
        let is_fresh = view.at.now.monotonic_ns < came + 2 * view.election.timeout_ns();
        Some(*told).filter(|told| is_fresh && told.list == view.docket.members().number)
    }

    /// Whether a member that has published every slot still misses one. A power cut tore it, and it was never chosen.
    /// Only another slot in its place makes that member fit, and an idle cluster forms none (M11).
    pub(in crate::control) fn is_idle_beside_doubt(&self, view: &View<'_>) -> bool {
        let mut told = view.docket.members().all.iter().filter_map(|id| self.fitness_of(id, view));
        told.any(|told| told.unfit == Some(Unfit::Damaged) && told.published == view.docket.tip().slot)
    }

    /// Why the cluster could not go on under `next`, or must not change at all.
    pub(super) fn judge(&self, next: &Members, view: &View<'_>) -> Result<(), ListWaits> {
        let now = view.docket.members();
        if let Some(guarding) =
            now.all.iter().find(|id| self.fitness_of(*id, view).is_some_and(|it| it.guards))
        {
            return Err(ListWaits::Guards(guarding));
        }
        // Those who choose the list go on under it.
        if (next.voters, next.copies) == (now.voters, now.copies) {
            return Ok(());
        }
        let unfit = |id: ReplicaId| Some((id, self.why_unfit(id, next, view)?));
        let fit = next.voters.iter().filter(|id| unfit(*id).is_none());
        let promoted = next.voters.iter().filter(|id| !now.voters.has(*id)).find_map(unfit);
        let needed = next.majority().max(next.copies.into());
        let missed = next.voters.iter().find_map(unfit).filter(|_| fit.clone().count() < needed);
        if let Some((id, unfit)) = promoted.or(missed) {
            return Err(ListWaits::Unfit(id, unfit));
        }
        let distinct = fit.filter_map(|id| self.failure_domains.get(&id)).collect::<BTreeSet<_>>().len();
        if distinct < next.copies.into() {
            return Err(ListWaits::Domains { distinct, copies: next.copies });
        }
        Ok(())
    }

    fn why_unfit(&self, member: ReplicaId, next: &Members, view: &View<'_>) -> Option<Unfit> {
        let (own, now) = (view.at.greeting.replica, view.docket.members());
        let Some(told) = self.fitness_of(member, view) else { return Some(Unfit::Away) };
        if member == own {
            return told.unfit;
        }
        // A voter that stays has had its lanes counted before. One that is promoted needs every voter that is there.
        let mut there = view.docket.connected().without(member);
        there.insert(own);
        let mut needed = there.iter().filter(|id| now.voters.has(*id) || next.voters.has(*id));
        let agrees = view.clocks.agrees_with(member, view.at.now.wall_ns, view.at.now.monotonic_ns);
        let causes = [
            (self.asked.front().is_none_or(|(_, goal)| told.published < *goal), Unfit::Behind),
            (!now.voters.has(member) && needed.any(|id| !told.reaches.has(id)), Unfit::Lanes),
            (!agrees && !canary::armed(Canary::UnfitPromoted), Unfit::Clock),
            (!view.logic.is_in_force_at(member), Unfit::Logic),
        ];
        told.unfit.or_else(|| causes.into_iter().find_map(|(holds, unfit)| holds.then_some(unfit)))
    }
}
