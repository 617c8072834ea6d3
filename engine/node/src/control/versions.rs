//! Which versions of the engine and of the domains' logic are in force, and when a leader orders another one (P12, R5).
//!
//! The engine's (V1 to V8) moves one way only, and by an operator's order, when every voter is there and speaks the
//! wanted one: until then any replica may go back to an older program. Where no program can go back, because the
//! cluster is at a version that none of them speaks, the first leader orders the lowest one by itself. A new
//! cluster's first slot brings the newest one that the connected voters have (V13).
//!
//! Every replica says in the handshake which versions its program has. A leader whose operator wants a higher one than
//! is in force orders it once every voter that it is connected to has it. Who was away and lacks it stops when it comes
//! to that slot ([`Output::LogicMissing`](crate::Output)), rather than evaluate what it cannot.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_wire::canary::{self, Canary};
use assize_wire::manifest::Manifest;
use assize_wire::version::ENGINE;
use assize_wire::{
    Control, DomainId, EngineVersion, LogicVersion, LogicVersions, ReplicaId, ReplicaSet, Slot, Speaks,
};

use crate::notices::SwitchEnd;

/// The versions that a replica's program has.
#[derive(Clone, Debug)]
pub struct Program {
    /// Of the engine.
    pub speaks: Speaks,
    /// Of the domains' logic.
    pub logic: Vec<LogicVersion>,
    /// Those of them that reach, and whether each fills an index. A peer does not say that.
    pub(crate) reaching: BTreeMap<LogicVersion, bool>,
    /// What it begins a new cluster with (V13). A peer does not say that either.
    pub(crate) first: LogicVersions,
}

impl Program {
    /// Of a program with these domains.
    #[must_use]
    pub fn of(domains: &DomainRegistry) -> Program {
        let reaching = domains
            .versions()
            .filter_map(|logic| Some((logic, domains.get(logic)?.reach()?.fills())))
            .collect();
        Program {
            speaks: domains.speaks(),
            logic: domains.versions().collect(),
            reaching,
            first: LogicVersions::NONE,
        }
    }

    /// The same program orders these versions if it forms a cluster's first slot, whatever its disk is locked for.
    #[must_use]
    pub fn beginning_with(self, first: LogicVersions) -> Program {
        Program { first, ..self }
    }

    fn has(&self, version: LogicVersion) -> bool {
        match version.domain {
            // What a program speaks no more it still evaluates (V3).
            ENGINE => version.version <= self.speaks.highest.0,
            _ => self.logic.contains(&version),
        }
    }
}

/// What the control core starts with.
#[derive(Clone, Debug)]
pub struct LogicStart {
    /// What this replica's program has.
    pub program: Program,
    /// What its operator wants, as far as it is above what is in force.
    pub wanted: LogicVersions,
}

/// The control core's part of it.
#[derive(Debug)]
pub(crate) struct Logic {
    program: Program,
    /// This replica.
    own: ReplicaId,
    /// The other members.
    pub(super) others: ReplicaSet,
    /// The version for which the data directory was locked at the start.
    lock: EngineVersion,
    /// The version of the engine that an operator has ordered.
    ordered: Option<EngineVersion>,
    wanted: LogicVersions,
    /// After the last slot that the cores were told.
    in_force: LogicVersions,
    /// What the programs of connected voters have.
    peers: BTreeMap<ReplicaId, Program>,
    /// A slot with control events is accepted here and not chosen. Until it is, or another value is, none is ordered.
    formed: Option<Slot>,
    /// Ordered, and not in this program: the cores are told no slot above it.
    missing: Option<LogicVersion>,
    /// The domains that come from the log and not from programs: the modules, and their catalog.
    published: Vec<DomainId>,
}

impl Logic {
    /// With `in_force` before the first slot that the cores are told; `accepted` are the slots from there on that the
    /// start found, of which none was told.
    pub(crate) fn new<'a>(
        start: LogicStart,
        (own, members, lock): (ReplicaId, ReplicaSet, EngineVersion),
        in_force: LogicVersions,
        accepted: impl Iterator<Item = &'a Manifest>,
    ) -> Logic {
        let LogicStart { program, wanted } = start;
        let (peers, ordered, formed, missing) = (BTreeMap::new(), None, None, None);
        let others = members.without(own);
        let mut logic = Logic {
            program,
            own,
            others,
            lock,
            ordered,
            wanted,
            in_force,
            peers,
            formed,
            missing,
            published: Vec::new(),
        };
        accepted.for_each(|manifest| logic.handle_formed(manifest));
        logic
    }

    pub(crate) fn handle_connected(&mut self, peer: ReplicaId, has: Program) {
        self.peers.insert(peer, has);
    }

    /// The shell has added modules to the program. Returns what is in force, and is neither compiled in nor a module.
    pub(super) fn handle_loaded(&mut self, domains: &DomainRegistry) -> Option<LogicVersion> {
        self.program.logic = domains.versions().collect();
        let published = domains.iter().filter(|it| it.module().is_some() || domains.is_catalog(it.id()));
        self.published = published.map(|domain| domain.id()).collect();
        self.missing = self.in_force.iter().find(|version| !self.program.has(*version));
        self.missing
    }

    /// After the last slot that the cores were told.
    pub(super) fn in_force(&self) -> &LogicVersions {
        &self.in_force
    }

    pub(crate) fn handle_disconnected(&mut self, peer: ReplicaId) {
        self.peers.remove(&peer);
    }

    /// An operator orders a version of the engine (V6). Returns at once what stands against it.
    pub(crate) fn order(&mut self, version: EngineVersion) -> Option<SwitchEnd> {
        if self.in_force.engine() >= version {
            return Some(SwitchEnd::InForce(self.in_force.engine()));
        }
        let mut lacking = self.lacking(version);
        if !self.program.has(of_engine(version)) {
            lacking.insert(0, self.own);
        }
        if !lacking.is_empty() {
            return Some(SwitchEnd::Lacking(lacking));
        }
        self.ordered = Some(version);
        None
    }

    /// The order is over.
    pub(super) fn forget_order(&mut self) {
        self.ordered = None;
    }

    /// The version of the engine that is in force.
    pub(crate) fn engine(&self) -> EngineVersion {
        self.in_force.engine()
    }

    /// Whether this program speaks the version in force, and does not only replay it.
    fn is_spoken(&self) -> bool {
        self.engine() >= self.program.speaks.lowest
    }

    /// Voters that do not speak a version, or are not there to say so; this one is not among them.
    fn lacking(&self, version: EngineVersion) -> Vec<ReplicaId> {
        if canary::armed(Canary::SwitchAlone) {
            return Vec::new();
        }
        let speaks = |peer: &ReplicaId| self.peers.get(peer).is_some_and(|has| has.has(of_engine(version)));
        self.others.iter().filter(|peer| !speaks(peer)).collect()
    }

    /// The version of the engine that a leader orders now.
    fn engine_to_order(&self) -> Option<Control> {
        let (in_force, lowest) = (self.in_force.engine(), self.program.speaks.lowest);
        let ordered = self.ordered.filter(|ordered| *ordered > in_force && self.lacking(*ordered).is_empty());
        let programs = self.peers.values().chain([&self.program]);
        let first = programs.map(|has| has.speaks.highest).fold(self.first_engine(), EngineVersion::min);
        let version = if in_force < lowest { Some(first.max(lowest)) } else { ordered };
        version.map(|version| Control::SwitchLogic(of_engine(version)))
    }

    /// What a cluster goes to whose version no program speaks. A disk that rejoins has a low lock also in a new one.
    fn first_engine(&self) -> EngineVersion {
        self.lock.max(self.program.first.engine())
    }

    /// SwitchOrdered: what a leader orders in its next slot.
    pub(crate) fn to_order(&self) -> Vec<Control> {
        if self.formed.is_some() {
            return Vec::new();
        }
        // A domain joins by a switch from no version, once the cluster has left the versions that are only replayed.
        let higher = |wanted: &LogicVersion| {
            self.in_force.get(wanted.domain).map_or(self.is_spoken(), |version| version < wanted.version)
        };
        let everywhere = |wanted: &LogicVersion| {
            self.program.has(*wanted) && self.peers.values().all(|has| has.has(*wanted))
        };
        // Requests wait only for the engine's switch, so a new cluster's first slot brings its domains' versions, too.
        let mut wanted = if self.is_spoken() { LogicVersions::NONE } else { self.program.first };
        self.wanted.iter().for_each(|version| wanted.set(version));
        let domains = wanted
            .iter()
            .filter(|wanted| !self.published.contains(&wanted.domain))
            .filter(higher)
            .filter_map(|wanted| self.towards(wanted))
            .filter(everywhere)
            .map(Control::SwitchLogic);
        match self.engine_to_order() {
            Some(engine) if self.is_spoken() => Vec::from([engine]),
            engine => engine.into_iter().chain(domains).take(assize_wire::limits::DOMAINS_MAX).collect(),
        }
    }

    /// The next version on the way to this one. None is passed before its indexes are filled (A13), and none reaches
    /// under a version of the engine that is only replayed (A7).
    fn towards(&self, wanted: LogicVersion) -> Option<LogicVersion> {
        let in_force: Option<u16> = self.in_force.get(wanted.domain);
        let mut on_the_way = self
            .program
            .reaching
            .range(LogicVersion { version: in_force.unwrap_or(wanted.version), ..wanted }..wanted);
        let next: LogicVersion =
            on_the_way.find(|(_, fills)| **fills).map_or(wanted, |(filling, _)| *filling);
        let may_run = self.is_spoken() || !self.program.reaching.contains_key(&next);
        (may_run && Some(next.version) != in_force).then_some(next)
    }

    /// Every entity is in the indexes that this version added.
    pub(crate) fn handle_filled(&mut self, version: LogicVersion) {
        self.program.reaching.insert(version, false);
    }

    /// Whether a control event is open, or about to be ordered.
    pub(super) fn is_switching(&self) -> bool {
        self.formed.is_some() || !self.to_order().is_empty()
    }

    /// Whether a peer's program has all that is in force.
    pub(super) fn is_in_force_at(&self, peer: ReplicaId) -> bool {
        let mut compiled = self.in_force.iter().filter(|version| !self.published.contains(&version.domain));
        self.peers.get(&peer).is_some_and(|program| compiled.all(|version| program.has(version)))
    }

    /// A slot is accepted here.
    pub(crate) fn handle_formed(&mut self, manifest: &Manifest) {
        // Only the first release began a cluster without a switch.
        if manifest.controls.is_empty() {
            self.program.first = LogicVersions::NONE;
        } else {
            self.formed = Some(manifest.slot);
        }
    }

    /// SwitchChosen, LackingStops: a slot is about to be told to the cores. What it switches to and this program lacks
    /// is returned; the slots above it are not to be told.
    pub(crate) fn handle_chosen(&mut self, manifest: &Manifest) -> Option<LogicVersion> {
        self.program.first = LogicVersions::NONE;
        self.formed = self.formed.filter(|formed| *formed > manifest.slot);
        for version in manifest.switches() {
            self.in_force.set(version);
            if !self.program.has(version) {
                self.missing = Some(version);
            }
        }
        self.missing
    }

    /// Whether the cores may be told another slot.
    pub(crate) fn is_complete(&self) -> bool {
        self.missing.is_none()
    }
}

fn of_engine(version: EngineVersion) -> LogicVersion {
    LogicVersion { domain: ENGINE, version: version.0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;
    use assize_wire::{Hash, StreamTime};

    const fn of(version: u16) -> LogicVersion {
        LogicVersion { domain: DomainId(1), version }
    }

    fn has(logic: Vec<LogicVersion>) -> Program {
        Program { speaks: Speaks::THIS, logic, reaching: BTreeMap::new(), first: LogicVersions::NONE }
    }

    fn at(engine: EngineVersion, version: u16) -> LogicVersions {
        [of_engine(engine), of(version)].into_iter().collect()
    }

    fn slot(number: u64, controls: Vec<Control>) -> Manifest {
        let (slot, previous) = (Slot(number), Hash::ZERO);
        Manifest { slot, time: StreamTime(1), previous, checkpoint: false, stripes: Vec::new(), controls }
    }

    fn logic(registered: Vec<LogicVersion>) -> Logic {
        let [wanted, in_force] = [2, 1].map(|version| at(EngineVersion::V9, version));
        Logic::new(
            LogicStart { program: has(registered), wanted },
            (ReplicaId(0), ReplicaSet::first(3), EngineVersion::V9),
            in_force,
            core::iter::empty(),
        )
    }

    /// SwitchOrdered: what an earlier start ordered is not ordered again before it is known whether it was chosen.
    #[test]
    fn r5_what_was_ordered_before_a_restart_is_not_ordered_again() {
        let order = vec![Control::SwitchLogic(of(2))];
        let found = [slot(1, Vec::new()), slot(2, order.clone()), slot(3, Vec::new())];
        let [wanted, in_force] = [2, 1].map(|version| at(EngineVersion::V9, version));
        let start = LogicStart { program: has(vec![of(1), of(2)]), wanted };
        let mut logic = Logic::new(
            start,
            (ReplicaId(0), ReplicaSet::first(3), EngineVersion::V9),
            in_force,
            found.iter(),
        );
        assert_eq!(logic.to_order(), []);
        assert_eq!(logic.handle_chosen(&found[0]), None);
        assert_eq!(logic.to_order(), []);
        assert_eq!(logic.handle_chosen(&found[1]), None);
        assert_eq!(logic.to_order(), [], "it is in force");
    }

    /// SwitchOrdered
    #[test]
    fn r5_it_is_ordered_when_all_who_are_there_have_it_and_once() {
        let order = vec![Control::SwitchLogic(of(2))];
        let mut logic = logic(vec![of(1), of(2)]);
        logic.handle_connected(ReplicaId(1), has(vec![of(1)]));
        assert_eq!(logic.to_order(), []);
        logic.handle_connected(ReplicaId(1), has(vec![of(1), of(2)]));
        assert_eq!(logic.to_order(), order);
        logic.handle_connected(ReplicaId(2), has(vec![of(1), of(3)]));
        assert_eq!(logic.to_order(), []);
        logic.handle_disconnected(ReplicaId(2));
        assert_eq!(logic.to_order(), order);
        logic.handle_formed(&slot(7, order.clone()));
        assert_eq!(logic.to_order(), []);
        // Another leader has filled the slot otherwise.
        assert_eq!(logic.handle_chosen(&slot(7, Vec::new())), None);
        assert_eq!(logic.to_order(), order);
        // SwitchChosen
        logic.handle_formed(&slot(8, order.clone()));
        assert_eq!(logic.handle_chosen(&slot(8, order)), None);
        assert_eq!((logic.to_order(), logic.is_complete()), (Vec::new(), true));
    }

    /// EngineOrdered, EngineLacking (V6): every voter must be there and have it, and an operator must want it.
    #[test]
    fn v6_the_engine_switches_by_order_once_every_voter_has_the_version() {
        let trial = || Program { speaks: Speaks::TRIAL, ..has(vec![of(1)]) };
        let start = LogicStart { program: trial(), wanted: LogicVersions::NONE };
        let in_force = at(EngineVersion::V9, 1);
        let mut logic = Logic::new(
            start,
            (ReplicaId(0), ReplicaSet::first(3), EngineVersion::V9),
            in_force,
            core::iter::empty(),
        );
        let to = EngineVersion::TRIAL;
        logic.handle_connected(ReplicaId(1), trial());
        assert_eq!(logic.order(to), Some(SwitchEnd::Lacking(vec![ReplicaId(2)])));
        logic.handle_connected(ReplicaId(2), has(vec![of(1)]));
        assert_eq!(logic.order(to), Some(SwitchEnd::Lacking(vec![ReplicaId(2)])));
        logic.handle_connected(ReplicaId(2), trial());
        assert_eq!((logic.to_order(), logic.order(to)), (Vec::new(), None));
        let switch = vec![Control::SwitchLogic(of_engine(to))];
        assert_eq!(logic.to_order(), switch);
        // One goes back to the older program before the slot is formed.
        logic.handle_connected(ReplicaId(2), has(vec![of(1)]));
        assert_eq!(logic.to_order(), []);
        logic.handle_connected(ReplicaId(2), trial());
        logic.handle_formed(&slot(4, switch.clone()));
        assert_eq!(logic.handle_chosen(&slot(4, switch)), None);
        assert_eq!((logic.engine(), logic.to_order()), (to, Vec::new()));
        assert_eq!(logic.order(EngineVersion::V9), Some(SwitchEnd::InForce(to)), "never back");
    }

    /// LowestOrdered (V4): a cluster with data of a version that its programs only replay.
    #[test]
    fn v4_the_first_leader_orders_the_lowest_version_that_its_program_speaks() {
        for old in (5..=8).map(EngineVersion) {
            let start = LogicStart { program: has(vec![of(1)]), wanted: LogicVersions::NONE };
            let place = (ReplicaId(0), ReplicaSet::first(3), old);
            let mut logic = Logic::new(start, place, at(old, 1), core::iter::empty());
            let switch = vec![Control::SwitchLogic(of_engine(EngineVersion::V9))];
            assert_eq!((logic.engine(), logic.to_order()), (old, switch.clone()));
            assert_eq!(logic.handle_chosen(&slot(9, switch)), None);
            assert_eq!((logic.engine(), logic.to_order()), (EngineVersion::V9, Vec::new()));
        }
    }

    #[test]
    fn v13_only_the_first_slot_brings_the_newest_versions_that_all_have() {
        let rejoining = || {
            let program = has(vec![of(1), of(2)]).beginning_with(at(EngineVersion::NEWEST, 2));
            let start = LogicStart { program, wanted: LogicVersions::NONE };
            let place = (ReplicaId(0), ReplicaSet::first(3), EngineVersion::V9);
            Logic::new(start, place, [of(1)].into_iter().collect(), core::iter::empty())
        };
        let switch = |engine| Control::SwitchLogic(of_engine(engine));
        let mut new = rejoining();
        assert_eq!(new.to_order(), [switch(EngineVersion::NEWEST), Control::SwitchLogic(of(2))]);
        let speaks = Speaks { highest: EngineVersion::V9, ..Speaks::THIS };
        new.handle_connected(ReplicaId(1), Program { speaks, ..has(vec![of(1)]) });
        assert_eq!(new.to_order(), [switch(EngineVersion::V9)]);

        let mut old = rejoining();
        old.handle_formed(&slot(1, Vec::new()));
        assert_eq!(old.to_order(), [switch(EngineVersion::V9)]);
    }

    /// LackingStops, and never back to a lower version.
    #[test]
    fn r5_who_lacks_what_is_ordered_goes_no_further() {
        let mut behind = logic(vec![of(1)]);
        assert_eq!(behind.to_order(), []);
        assert_eq!(behind.handle_chosen(&slot(3, vec![Control::SwitchLogic(of(2))])), Some(of(2)));
        assert!(!behind.is_complete());
        let mut ahead = logic(vec![of(2), of(3)]);
        assert_eq!(ahead.handle_chosen(&slot(3, vec![Control::SwitchLogic(of(3))])), None);
        assert_eq!(ahead.to_order(), []);
    }
}
