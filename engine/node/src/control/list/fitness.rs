//! Whether the members could go on under a list (M11, M12): what each tells of itself, and what the leader sees.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use assize_wire::canary::{self, Canary};
use assize_wire::peer::{ControlMessage, Fitness, Unfit};
use assize_wire::{CoreId, Members, ReplicaId, ReplicaSet, Slot};

use crate::control::Control;
use crate::notices::ListWaits;
use crate::outbox::{Outbox, To};
use crate::standing::Standing;

/// What is known of how members stand.
#[derive(Debug, Default)]
pub(in crate::control) struct Survey {
    /// The peers that every shard of a core reaches.
    pub(in crate::control) lanes: BTreeMap<CoreId, ReplicaSet>,
    /// Of this replica's host, in bytes.
    pub(super) memory: u64,
    /// What each member told last, and when that came.
    told: BTreeMap<ReplicaId, (Fitness, u64)>,
    /// When the leader asked lately, and what it had published then; the oldest first.
    asked: VecDeque<(u64, Slot)>,
}

impl Survey {
    pub(in crate::control) fn handle_told(&mut self, from: ReplicaId, fitness: Fitness, now: u64) {
        self.told.insert(from, (fitness, now));
    }

    /// The next connection may be one to another disk.
    pub(in crate::control) fn forget(&mut self, peer: ReplicaId) {
        self.told.remove(&peer);
    }
}

impl Control {
    /// How this replica stands.
    pub(in crate::control) fn fitness(&self, at: &Standing) -> Fitness {
        let survey = &self.changes.survey;
        let with_shards = at.layout.cores().filter(|core| !at.layout.owned_by(*core).is_empty());
        let lanes = with_shards.map(|core| survey.lanes.get(&core).copied().unwrap_or_default());
        Fitness {
            list: self.docket.members().number,
            unfit: self
                .docket
                .unfit()
                .or((self.readiness.is_unfit() || at.stopping).then_some(Unfit::Ailing)),
            reaches: lanes.fold(self.meetings.raised(), |all, of_core| all & of_core),
            guards: self.docket.is_guarding(),
            published: self.told.published,
            memory: survey.memory,
            clock_ns: at.now.wall_ns,
        }
    }

    /// As leader: asks all members, as often as it sends heartbeats. True if it did.
    pub(super) fn ask_for_fitness(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let (now, timeout_ns, asked) =
            (at.now.monotonic_ns, self.election.timeout_ns(), &mut self.changes.survey.asked);
        if asked.back().is_some_and(|(last, _)| now < last + self.election.heartbeat_ns()) {
            return false;
        }
        asked.retain(|(at, _)| now < at + timeout_ns);
        asked.push_back((now, self.told.published));
        out.say_control(To::All, ControlMessage::FitnessWanted);
        true
    }

    /// What a member has told lately, under the present list.
    pub(super) fn fitness_of(&self, member: ReplicaId, at: &Standing) -> Option<Fitness> {
        if member == at.greeting.replica {
            return Some(self.fitness(at));
        }
        let (told, came) =
            self.changes.survey.told.get(&member).filter(|_| self.docket.connected().has(member))?;
        let is_fresh = at.now.monotonic_ns < came + 2 * self.election.timeout_ns();
        Some(*told).filter(|told| is_fresh && told.list == self.docket.members().number)
    }

    /// Whether a member that has published every slot still misses one. A power cut tore it, and it was never chosen.
    /// Only another slot in its place makes that member fit, and an idle cluster forms none (M11).
    pub(super) fn is_idle_beside_doubt(&self, at: &Standing) -> bool {
        let mut told = self.docket.members().all.iter().filter_map(|id| self.fitness_of(id, at));
        told.any(|told| told.unfit == Some(Unfit::Damaged) && told.published == self.docket.tip().slot)
    }

    /// Why the cluster could not go on under `next`, or must not change at all.
    pub(super) fn judge(&self, next: &Members, at: &Standing) -> Result<(), ListWaits> {
        let now = self.docket.members();
        if let Some(guarding) = now.all.iter().find(|id| self.fitness_of(*id, at).is_some_and(|it| it.guards))
        {
            return Err(ListWaits::Guards(guarding));
        }
        // Those who choose the list go on under it.
        if (next.voters, next.copies) == (now.voters, now.copies) {
            return Ok(());
        }
        let unfit = |id: ReplicaId| Some((id, self.why_unfit(id, next, at)?));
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

    fn why_unfit(&self, member: ReplicaId, next: &Members, at: &Standing) -> Option<Unfit> {
        let (own, now) = (at.greeting.replica, self.docket.members());
        let Some(told) = self.fitness_of(member, at) else { return Some(Unfit::Away) };
        if member == own {
            return told.unfit;
        }
        // A voter that stays has had its lanes counted before. One that is promoted needs every voter that is there.
        let mut there = self.docket.connected().without(member);
        there.insert(own);
        let mut needed = there.iter().filter(|id| now.voters.has(*id) || next.voters.has(*id));
        let agrees = self.clocks.agrees_with(member, at.now.wall_ns, at.now.monotonic_ns);
        let causes = [
            (self.changes.survey.asked.front().is_none_or(|(_, goal)| told.published < *goal), Unfit::Behind),
            (!now.voters.has(member) && needed.any(|id| !told.reaches.has(id)), Unfit::Lanes),
            (!agrees && !canary::armed(Canary::UnfitPromoted), Unfit::Clock),
            (!self.logic.is_in_force_at(member), Unfit::Logic),
        ];
        told.unfit.or_else(|| causes.into_iter().find_map(|(holds, unfit)| holds.then_some(unfit)))
    }
}
