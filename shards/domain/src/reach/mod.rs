//! Reach: events use entities that they do not name, and states and responses may be large (A1 to A7).
//!
//! `shards/typed/` implements this for `#[reach]`, keys and indexes. It is not offered for domains by hand, and may
//! change in any commit.

mod draft;
mod view;

pub use assize_wire::large::{LARGE_RESPONSE_BYTES_MAX, LARGE_STATE_BYTES_MAX, QUERY_RESPONSE_BYTES_MAX};
pub use draft::{Call, Change, Draft, Ended};
pub use view::{Savepoint, View};

use alloc::string::String;
use alloc::vec::Vec;

use serde_json::Value;

use crate::{EntityId, Event, Homes, NotationError, Payload, StreamTime, Verdict};

/// A version of a domain that has this evaluates all its events by it. Every later version must have it, too.
///
/// Only [`Reach::evaluate`] runs under a guard. The other methods must not panic, whatever bytes they get.
pub trait Reach: Sync {
    /// The largest [`Scope::changed_bytes`] of any event.
    fn changed_bytes_max(&self) -> usize;

    /// The most that an event in the log returns.
    fn response_bytes_max(&self) -> usize;

    /// What the event with this payload may do.
    fn scope(&self, payload: &[u8]) -> Scope;

    /// Evaluates an event. That may happen several times, and only the last counts (A3).
    fn evaluate(&self, event: &Event<'_>, now: StreamTime, view: View<'_>) -> Verdict;

    /// Whether an entity is the page of an index. Readers never see it, and a full table never refuses it.
    fn is_page(&self, _entity: EntityId) -> bool {
        false
    }

    /// Whether this version sweeps entities that exist, for a new index or for its author. The next one waits (A13).
    fn fills(&self) -> bool {
        false
    }

    /// The events of that sweep for one entity. None if they depend on its state, and that is not given.
    fn fill(&self, _entity: EntityId, _state: Option<&[u8]>) -> Option<Vec<Payload>> {
        Some(Vec::new())
    }

    /// The query for a page of an index.
    ///
    /// # Errors
    /// There is no such index, or a value does not fit it.
    fn scan(&self, _scan: &IndexScan) -> Result<Payload, NotationError> {
        Err(NotationError::new("this domain has no indexes"))
    }

    /// What that query has returned.
    fn page<'a>(&self, _response: &'a [u8]) -> Option<IndexPage<'a>> {
        None
    }

    /// For each index its `name`, its `kind`, and the fields of `equal` and `order`.
    fn indexes(&self) -> Vec<Value> {
        Vec::new()
    }

    /// The bytes that an entity has in indexes, or nothing if one lacks it. A page counts its entries below zero, so
    /// all entities together come to 0.
    fn tally(
        &self,
        _entity: EntityId,
        _state: &[u8],
        _page: &mut dyn FnMut(EntityId) -> Option<Vec<u8>>,
    ) -> Option<i64> {
        Some(0)
    }

    /// Compares the indexes with the entities, given the states of both.
    ///
    /// # Errors
    /// What differs.
    fn check(&self, _states: &alloc::collections::BTreeMap<EntityId, &[u8]>) -> Result<(), String> {
        Ok(())
    }
}

/// What one event may do. It follows from the event's bytes alone.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scope {
    /// It may use any entity in the partitions of its ids, and not only those that it names.
    pub follows: bool,
    /// It changes nothing, so the right to read allows it.
    pub is_query: bool,
    /// The most that its changes take, each with [`CHANGE_BYTES`] beside its state. Pages do not count.
    pub changed_bytes: usize,
}

impl Scope {
    /// Whether it needs every home: the kinds without a partition form one that lies on all of them (A1).
    #[must_use]
    pub fn is_everywhere(&self, homes: &Homes<'_>, named: &[EntityId]) -> bool {
        self.follows && named.iter().any(|entity| homes.partition(*entity).is_none())
    }
}

/// Which part of an index a caller wants. Values are JSON, or texts as a table has them.
#[derive(Clone, Debug, Default)]
pub struct IndexScan {
    /// The name of the index.
    pub index: String,
    /// Its kind of entity, if several have an index of that name.
    pub kind: Option<String>,
    /// One for each field of `equal`.
    pub equal: Vec<Value>,
    /// The first fields of `order` lie above these.
    pub after: Vec<Value>,
    /// They do not lie above these.
    pub until: Vec<Value>,
    /// The last comes first.
    pub reverse: bool,
    /// Entities at most; 0 is as many as a page takes.
    pub limit: u16,
    /// Where the page before has ended, or nothing.
    pub from: Vec<u8>,
}

/// Entities in the order of an index.
#[derive(Clone, Debug)]
pub struct IndexPage<'a> {
    /// Each with its state.
    pub entities: Vec<(EntityId, &'a [u8])>,
    /// The last one's entry if more follow, or nothing.
    pub next: &'a [u8],
}

/// Where a [`Draft`] finds the states from before its event.
pub trait Source {
    /// Appends an entity's state to `out`. `None` is a *miss*: the state is not at hand yet.
    fn load(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded>;

    /// The entity will probably be loaded soon.
    fn expect(&self, _entity: EntityId) {}

    /// Whether entities may lie on the disk.
    fn is_cold(&self) -> bool {
        false
    }
}

/// What a [`Source`] says beside the state.
#[derive(Clone, Copy, Debug)]
pub struct Loaded {
    /// Whether the entity exists.
    pub is_present: bool,
    /// Whether its home takes new entities (D5).
    pub has_room: bool,
    /// The source gets this back with a change.
    pub token: u32,
}

crate::reasons! {
    /// Why the engine turns down an event that reaches, or a query.
    ReachReason {
        /// A rejection (A5).
        TooMuch = 0xff30, "it uses more than 2,048 entities, changes more than 250, \
            or changes more bytes than its `#[reach(kib = …)]` allows";
        /// The cluster is at an older version.
        NeedsUpgrade = 0xff31, "this domain needs engine version 8: finish the cluster's upgrade with `assizectl upgrade`";
        /// It was sent as a query.
        NoQuery = 0xff32, "the version of the domain that is in force has no such query";
        /// Likewise.
        SeveralHomes = 0xff33, "this query needs several shards: submit it as an event";
    }
}

/// Entities that one event uses, pages included.
pub const USES_MAX: usize = 2048;

/// Entities that it changes, likewise.
pub const CHANGES_MAX: usize = 250;

/// What a change counts beside its state.
pub const CHANGE_BYTES: usize = 22;
