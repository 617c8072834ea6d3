//! What the engine knows of modules: rules that were published to a running cluster. `shards/module/` runs them.

use alloc::vec::Vec;

use assize_wire::{DomainId, EntityId, Hash, LogicVersion, LogicVersions, Slot};

/// The domain whose entities hold the modules. It joins a cluster at the first publish.
///
/// A program may have a domain of its own with this number. Its cluster then takes no modules.
pub const CATALOG: LogicVersion = LogicVersion { domain: DomainId(255), version: 1 };

/// The most fuel of one event, and that of all events of a transaction.
pub const FUEL_MAX: u32 = 10_000_000;

/// Says how much fuel the modules have spent for its caller so far. Only a difference means anything.
pub type FuelGauge = fn() -> u64;

/// Gives the states of entities of the catalog, unless they cannot be read.
pub type ReadCatalog<'a> = dyn FnMut(&[EntityId]) -> Option<Vec<Option<Vec<u8>>>> + 'a;

/// What an operator sees of a module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ModuleFacts {
    /// The hash of its code, as the cluster stores it.
    pub hash: Hash,
    /// Whether it runs as machine code here. No outcome depends on that.
    pub is_compiled: bool,
}

/// What a loader or a publisher asks of its own replica.
#[derive(Clone, Debug)]
pub enum Request {
    /// The states of these entities of the catalog.
    Read(Vec<EntityId>),
    /// Which versions are in force, if this replica leads.
    InForce,
    /// Submits events of the catalog. The reply comes when they have ended, in whatever way.
    Store(Vec<Vec<u8>>),
    /// Brings a version into force.
    Switch {
        /// That version.
        to: LogicVersion,
        /// The one that must be in force until then.
        follows: Option<u16>,
    },
}

/// What the replica says to a [`Request`].
#[derive(Clone, Debug)]
pub enum Reply {
    /// One for each entity.
    States(Vec<Option<Vec<u8>>>),
    /// The versions.
    InForce(LogicVersions),
    /// The events have ended.
    Stored,
    /// The version evaluates all slots above this one.
    Switched(Slot),
    /// Another switch has come first.
    Overtaken,
    /// This replica does not lead, or has lost the lead meanwhile.
    NotLeading,
}

/// Whether something may be named so: it may stand in a path, and is not mistaken for a number.
#[must_use]
pub fn is_name(name: &str) -> bool {
    let rest = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    name.starts_with(|first: char| first.is_ascii_lowercase()) && name.bytes().all(rest)
}
