//! The slots of a replica that does not run, evaluated again: from its checkpoint on, by the same shards, one slot
//! after the other. Nothing is written, nobody is asked, and nothing is published (D1: whatever the cores were, the
//! outcomes are the same).

mod disk;

pub use disk::{OfflineDisk, Scratch};

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use assize_consensus::LogTip;
use assize_domain::DomainRegistry;
use assize_domain::modules::ReadCatalog;
use assize_shards::disk::Damage;
use assize_shards::{
    Budget, Exchange, PanicGuard, Published, ReadEntity, ReadRequest, Scanned, Shard, StateDigest,
};
use assize_wal::{DeviceError, Recovered};
use assize_wire::checkpoint::SumDigest;
use assize_wire::manifest::{Manifest, Ordered};
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EntityId, Hash, LogicVersion, LogicVersions, ReplicaId, ShardId, Slot};

use crate::agreed::Agreed;
use crate::boot::{ReadError, restore_shard, tip};
use crate::messages::ReplayedSlot;

/// All shards of a replica, at one slot.
///
/// Invariant: between calls every shard stands at the same slot, and nothing of any shard is lent.
pub struct Retrace {
    /// By id.
    shards: Vec<Shard>,
    pub(crate) domains: Arc<DomainRegistry>,
    /// What evaluates the next slot (R5).
    logic: LogicVersions,
    /// Where they stand.
    tip: LogTip,
    /// The slots so far that have switched logic or ordered a list.
    controlling: Vec<Manifest>,
    /// The events and variants that end as `fault` (D4, D9).
    declared: Vec<(Slot, assize_wire::EventKey)>,
    disk: OfflineDisk,
    load: LoadModules,
}

/// Adds the modules among some versions to a registry, or says why it cannot. This crate runs no WebAssembly.
pub type LoadModules =
    fn(Arc<DomainRegistry>, &LogicVersions, &mut ReadCatalog<'_>) -> Result<Arc<DomainRegistry>, String>;

impl Retrace {
    /// As the active checkpoint has them, or before slot 1 if there is none. `budget` is that of each shard.
    ///
    /// # Errors
    /// [`RetraceError`]: the checkpoint cannot be read, or was evaluated by logic that is not here.
    pub fn restore(
        mut disk: OfflineDisk,
        budget: Budget,
        agreed: &Agreed,
        recovered: &Recovered,
        domains: Arc<DomainRegistry>,
        guard: &Arc<dyn PanicGuard>,
        load: LoadModules,
    ) -> Result<Retrace, RetraceError> {
        let checkpoint = recovered.checkpoint.as_ref();
        if checkpoint.is_some_and(|checkpoint| checkpoint.parts.is_empty()) {
            return Err(RetraceError::ToBeRebuilt);
        }
        let first_part = checkpoint.and_then(|checkpoint| checkpoint.parts.first());
        let logic = first_part.map_or_else(|| agreed.logic(), |part| part.head.logic);
        let at = checkpoint.map_or(Slot::ZERO, |checkpoint| checkpoint.at.slot);
        if let Some(logic) =
            lacking(&logic, &domains).filter(|it| it.domain == ENGINE || !domains.meets_modules(&logic))
        {
            return Err(RetraceError::LogicMissing { slot: at.next(), logic });
        }
        let shard = |shard| {
            let mut config = agreed.shard_config(ShardId(shard), ReplicaId(0), logic, budget);
            // Nobody else is asked; and what each event changed is kept, as where there are peers to differ from.
            config.members = assize_wire::Members::first(3, 1);
            restore_shard(
                &mut *disk.reader,
                disk.identity,
                checkpoint,
                config,
                Arc::clone(&domains),
                Arc::clone(guard),
            )
            .map(|shard| shard.with_declared_faults(&recovered.declared))
        };
        let shards = (0..agreed.shard_count).map(shard).collect::<Result<_, _>>();
        let shards: Vec<Shard> = shards.map_err(RetraceError::Read)?;
        for shard in &shards {
            shard
                .store
                .audit(|place| disk.read(place, false))
                .map_err(|damage| RetraceError::Damaged { shard: shard.id(), damage })?;
        }
        let mut states = Retrace {
            shards,
            domains,
            logic,
            tip: tip(recovered),
            controlling: Vec::new(),
            declared: recovered.declared.clone(),
            disk,
            load,
        };
        while states.serve_disk()? {}
        states.load_modules()?;
        match lacking(&logic, &states.domains) {
            Some(logic) => Err(RetraceError::LogicMissing { slot: at.next(), logic }),
            None => Ok(states),
        }
    }

    /// The program's domains, with the modules that are in force.
    #[must_use]
    pub fn domains(&self) -> &Arc<DomainRegistry> {
        &self.domains
    }

    /// The versions that evaluate the next slot.
    #[must_use]
    pub fn logic(&self) -> LogicVersions {
        self.logic
    }

    /// Reads the modules that are in force from the states as they stand (Z7).
    fn load_modules(&mut self) -> Result<(), RetraceError> {
        if !self.domains.meets_modules(&self.logic) {
            return Ok(());
        }
        let Retrace { load, logic, .. } = *self;
        let mut failure = None;
        let loaded = load(Arc::clone(&self.domains), &logic, &mut |ids| {
            self.shards[0].read_catalog(0, ids);
            while self.serve_disk().map_err(|error| failure = Some(error)).ok()? {}
            self.shards[0].poll_read().map(crate::execution::states_in_order)
        });
        self.domains = loaded.map_err(|why| failure.unwrap_or(RetraceError::Module(why)))?;
        self.shards.iter_mut().for_each(|shard| shard.adopt(Arc::clone(&self.domains)));
        Ok(())
    }

    /// Does a step of the shards' chores, and what they ask of their disk. True if there was anything.
    pub(crate) fn serve_disk(&mut self) -> Result<bool, RetraceError> {
        self.shards.iter_mut().try_fold(false, |any, shard| Ok(self.disk.serve(shard)? | any))
    }

    /// The slot that was evaluated last.
    #[must_use]
    pub fn slot(&self) -> Slot {
        self.tip.slot
    }

    /// The same with its time and the hash of its manifest, which the next one chains to.
    #[must_use]
    pub fn tip(&self) -> LogTip {
        self.tip
    }

    /// Nothing happens in the slots through this one: a restored cluster skips them.
    pub fn skip_to(&mut self, slot: Slot) {
        self.shards.iter_mut().for_each(|shard| shard.skip_to(slot));
        self.tip.slot = slot;
    }

    /// The slots since the checkpoint that have switched logic or ordered a list.
    #[must_use]
    pub fn controlling(&self) -> &[Manifest] {
        &self.controlling
    }

    /// These events end as `fault` from now on (D4).
    pub fn declare(&mut self, declared: &[(Slot, assize_wire::EventKey)]) {
        self.shards = self.shards.drain(..).map(|shard| shard.with_declared_faults(declared)).collect();
        self.declared = declared.to_vec();
    }

    /// The declared variants, as entries for a cluster that begins with these states. Its rules are as deadly (D9).
    #[must_use]
    pub fn lasting_declarations(&self) -> Vec<(Slot, assize_wire::EventKey)> {
        let variants: alloc::collections::BTreeSet<assize_shards::Variant> =
            self.declared.iter().filter_map(|(_, key)| assize_shards::Variant::of_key(*key)).collect();
        variants.into_iter().flat_map(|variant| variant.entries(&[self.tip.slot])).collect()
    }

    /// All shards as they stand, by id: for a checkpoint of them.
    pub fn shards_mut(&mut self) -> &mut [Shard] {
        &mut self.shards
    }

    /// Evaluates the next slot: what came of each of its stripes, by shard.
    ///
    /// # Errors
    /// [`RetraceError`]: what evaluates it is not here, or what came of it is not what was published (C4). Then the
    /// states are of no use.
    pub fn evaluate(&mut self, slot: ReplayedSlot) -> Result<Vec<Published>, RetraceError> {
        let ReplayedSlot { ordered, stripes, digests } = slot;
        let number = ordered.manifest.slot;
        let tip = LogTip { slot: number, hash: ordered.hash, time: ordered.manifest.time };
        if let Some(logic) = lacking(&self.logic, &self.domains) {
            return Err(RetraceError::LogicMissing { slot: number, logic });
        }
        if !ordered.manifest.controls.is_empty() {
            self.controlling.push(ordered.manifest.clone());
        }
        self.run(&Arc::new(ordered), stripes)?;
        self.tip = tip;
        let mut published: Vec<Published> = Vec::new();
        for shard in &mut self.shards {
            // Copies are for peers, and there are none.
            while shard.poll_copy().is_some() {}
            while let Some(mut stripe) = shard.poll_published() {
                // The Clerk keeps it, for peers that would ask.
                stripe.evaluated = shard.clerk().evaluated(stripe.slot).cloned().unwrap_or_default();
                published.push(stripe);
            }
        }
        for (shard, expected) in digests {
            let found = published.iter().find(|found| found.shard == shard).map(|found| found.digest);
            if found != Some(expected) {
                let found = found.unwrap_or_default();
                return Err(RetraceError::Contradicted { slot: number, shard, expected, found });
            }
        }
        Ok(published)
    }

    fn run(
        &mut self,
        ordered: &Arc<Ordered>,
        mut stripes: Vec<(ShardId, assize_shards::StripeBytes)>,
    ) -> Result<(), RetraceError> {
        ordered.manifest.switches().for_each(|version| self.logic.set(version));
        if ordered.manifest.switches().next().is_some() {
            self.load_modules()?;
        }
        for shard in &mut self.shards {
            let own = stripes.iter().position(|(of, _)| *of == shard.id());
            let stripe = own.map(|at| stripes.swap_remove(at).1);
            shard.handle_chosen(Arc::clone(ordered), stripe, false);
        }
        assert!(
            stripes.is_empty(),
            "slot {} has stripes of shards that there are none of",
            ordered.manifest.slot
        );
        let mut under_way: VecDeque<(ShardId, ShardId, Exchange)> = VecDeque::new();
        loop {
            for shard in &mut self.shards {
                let from = shard.id();
                shard.run();
                while let Some((to, message)) = shard.poll_exchange() {
                    under_way.push_back((from, to, message));
                }
            }
            if !self.serve_disk()? && under_way.is_empty() {
                break;
            }
            while let Some((from, to, message)) = under_way.pop_front() {
                self.shards[usize::from(to.0)].handle_exchange(from, message);
            }
        }
        let slot = ordered.manifest.slot;
        let stuck = self.shards.iter().find(|shard| shard.executed() != slot);
        assert!(stuck.is_none(), "slot {slot} does not come to its end in shard {:?}", stuck.map(Shard::id));
        Ok(())
    }

    /// An entity's state, or nothing if it is absent.
    ///
    /// # Errors
    /// [`RetraceError`]: it cannot be read.
    pub fn state(
        &mut self,
        agreed: &Agreed,
        domain: DomainId,
        entity: EntityId,
    ) -> Result<Option<Vec<u8>>, RetraceError> {
        let home = usize::from(self.domains.home_of(&agreed.routing(), domain, entity).0);
        self.shards[home].handle_read(ReadRequest {
            token: 0,
            entities: alloc::vec![ReadEntity { index: 0, domain, entity }],
        });
        while self.serve_disk()? {}
        let answer = self.shards[home].poll_read();
        let states = answer.unwrap_or_else(|| panic!("entity {entity} is lent and no slot runs")).states;
        Ok(states.into_iter().next().and_then(|(_, state)| state))
    }

    /// One step of a walk over a shard. The entities of domain 0 are the ordered sources.
    ///
    /// # Errors
    /// [`RetraceError`]: they cannot be read.
    pub fn scan(&mut self, shard: ShardId, domain: DomainId, from: u32) -> Result<Scanned, RetraceError> {
        let shard = usize::from(shard.0);
        self.shards[shard].handle_scan(0, domain, from);
        while self.serve_disk()? {}
        Ok(self.shards[shard].store.poll_scanned().expect("the disk has answered").1)
    }

    /// What all entities come to: as every replica has it that executed the same slots.
    #[must_use]
    pub fn digest(&self) -> Option<(Slot, Hash)> {
        StateDigest::of_all(&self.shards.iter().map(Shard::state_digest).collect::<Vec<_>>())
    }

    /// What all entities and sources come to, on any number of shards.
    #[must_use]
    pub fn portable_digest(&self) -> Hash {
        let mut sum = SumDigest::EMPTY;
        self.shards.iter().for_each(|shard| sum.join(shard.portable_digest()));
        Hash::of(&[&self.counts().0.to_le_bytes()[..], &sum.to_bytes()].concat())
    }

    /// Entities that exist, and keys that are live.
    #[must_use]
    pub fn counts(&self) -> (u64, u64) {
        let counts = self.shards.iter().map(|shard| (shard.counters().entities, shard.counters().live_keys));
        counts.fold((0, 0), |sum, counts| (sum.0 + counts.0, sum.1 + counts.1))
    }
}

/// Why slots cannot be evaluated again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RetraceError {
    /// A record cannot be read.
    #[error(transparent)]
    Read(ReadError),
    /// What evaluates a slot is not among the domains of this program.
    #[error(fmt = logic_missing)]
    LogicMissing {
        /// The first slot that it evaluates.
        slot: Slot,
        /// What is missing.
        logic: LogicVersion,
    },
    /// What came of a stripe is not what was published of it.
    #[error(
        "slot {slot}, shard {shard}: the digest {expected} was published and evaluating it again gives {found}. \
         Nothing from this slot on can be relied upon: test this machine's memory and disk, and ask another replica"
    )]
    Contradicted {
        /// The slot.
        slot: Slot,
        /// The stripe's shard.
        shard: ShardId,
        /// What was published.
        expected: Hash,
        /// What came of it now.
        found: Hash,
    },
    /// What was evaluated there is to be replaced by a checkpoint of the others (R3).
    #[error(
        "what this replica evaluated is to be replaced by a checkpoint of the others: it has no states until it \
         was started and has caught up"
    )]
    ToBeRebuilt,
    /// Keys or entities that are needed are damaged.
    #[error("shard {shard} is damaged: {damage}. Check the disk, and use another replica or backup")]
    Damaged {
        /// Whose.
        shard: ShardId,
        /// What is wrong.
        damage: Damage,
    },
    /// What does not fit the memory cannot be written to the scratch file.
    #[error(transparent)]
    Scratch(DeviceError),
    /// A module that is in force cannot be loaded, and why.
    #[error("{0}")]
    Module(String),
}

/// What is in force and a program does not have.
fn lacking(logic: &LogicVersions, domains: &DomainRegistry) -> Option<LogicVersion> {
    let engine = LogicVersion { domain: ENGINE, version: logic.engine().0 };
    let newer = (logic.engine() > domains.speaks().highest).then_some(engine);
    newer.or_else(|| logic.iter().find(|logic| domains.get(*logic).is_none()))
}

fn logic_missing(slot: &Slot, logic: &LogicVersion, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match logic.domain {
        ENGINE => write!(
            f,
            "slot {slot} goes by {logic}, which this program does not have: use the one that serves the cluster"
        ),
        domain => write!(
            f,
            "slot {slot} is evaluated by version {} of domain {}, which this program does not have: use the one that \
             serves the cluster",
            logic.version, domain.0
        ),
    }
}

#[cfg(test)]
mod tests;
