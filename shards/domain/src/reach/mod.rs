//! Reach: events use entities that they do not name, and states and responses may be large (A1 to A7).
//!
//! `shards/typed/` implements this for `#[reach]`, keys and indexes. It is not offered for domains by hand, and may
//! change in any commit.

mod draft;
mod excess;
mod meter;
mod rows;
mod view;

pub use assize_wire::large::{LARGE_RESPONSE_BYTES_MAX, LARGE_STATE_BYTES_MAX, QUERY_RESPONSE_BYTES_MAX};
pub use draft::{Draft, Ended, UsedPage};
pub use excess::{Excess, Limit};
pub use view::{Opened, OutOfReach, Savepoint, View};

use alloc::string::String;
use alloc::vec::Vec;

use assize_wire::EngineVersion;
use serde_json::Value;

use crate::{Entities, EntityId, Event, Homes, NotationError, Payload, StreamTime, Verdict};

/// A version of a domain that has this evaluates all its events by it. Every later version must have it, too.
///
/// Only [`Reach::evaluate`] and [`Reach::note`] run under a guard. The other methods must not panic, whatever bytes
/// they get.
pub trait Reach: Sync {
    /// The largest [`Scope::changed_bytes`] of any event.
    fn changed_bytes_max(&self) -> usize;

    /// The most that an event in the log returns.
    fn response_bytes_max(&self) -> usize;

    /// The same of the event with this payload.
    fn response_bytes_of(&self, _payload: &[u8]) -> usize {
        self.response_bytes_max()
    }

    /// Whether the event with this payload asks for a page of an index. From version 9 of the engine on it may return
    /// [`LARGE_RESPONSE_BYTES_MAX`], whatever the other events return (A18).
    fn is_scan(&self, _payload: &[u8]) -> bool {
        false
    }

    /// The most that the event with this payload may return under this version of the engine.
    fn response_room(&self, payload: &[u8], engine: EngineVersion) -> usize {
        let is_large = engine >= EngineVersion::V9 && self.is_scan(payload);
        if is_large { LARGE_RESPONSE_BYTES_MAX } else { self.response_bytes_max() }
    }

    /// Whether any event is a scan.
    fn has_scans(&self) -> bool {
        false
    }

    /// Fills an empty list as [`Domain::entities`](crate::Domain::entities) does, but may put a *stand-in* with the
    /// same home in place of a name that costs a hash (A26). False if it cannot: the caller then forgets what it has
    /// got, and asks that method.
    fn outline(&self, _payload: &[u8], _entities: &mut Entities, _note: &mut LongKeyNote<'_>) -> bool {
        false
    }

    /// What the event with this payload may do.
    fn scope(&self, payload: &[u8]) -> Scope;

    /// Evaluates an event. That may happen several times, and only the last counts (A3).
    fn evaluate(&self, event: &Event<'_>, now: StreamTime, view: View<'_>) -> Verdict;

    /// Runs after `evaluate` has rejected an event with a response, on the states from before the event's transaction.
    /// If it returns true, what it has changed stays (A16).
    fn note(&self, _event: &Event<'_>, _now: StreamTime, _rejected: Rejected<'_>, _view: View<'_>) -> bool {
        false
    }

    /// Whether an entity is the page of an index. Readers never see it, and a full table never refuses it.
    fn is_page(&self, _entity: EntityId) -> bool {
        false
    }

    /// Whether any of its kinds is history, and so grows for as long as it serves (G30).
    fn has_history(&self) -> bool {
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

/// Hears the place of each stand-in in an outline, and its key.
pub type LongKeyNote<'a> = dyn FnMut(usize, &[u8]) + 'a;

/// The name that a stand-in stands for, given the blake3 of its key. That lies between its partition and its kind.
#[inline]
#[must_use]
pub fn name_of_stand_in(stand_in: EntityId, hash: &[u8; 32]) -> EntityId {
    let mut name = stand_in.0.to_le_bytes();
    name[4..15].copy_from_slice(&hash[..11]);
    EntityId(u128::from_le_bytes(name))
}

/// One event, and all that it may see.
pub struct Call<'a> {
    /// Its logic.
    pub reach: &'a dyn Reach,
    /// The placement of that logic.
    pub homes: Homes<'a>,
    /// The event.
    pub event: Event<'a>,
    /// The entities that it names.
    pub named: &'a [EntityId],
    /// Its stream time.
    pub now: StreamTime,
    /// The version of the engine that is in force for it.
    pub engine: EngineVersion,
    /// The states before it.
    pub source: &'a dyn Source,
    /// A longer response is a fault.
    pub response_bytes_max: usize,
}

/// An entity that the last run has written.
pub struct Change<'a> {
    /// Which.
    pub entity: EntityId,
    /// Its new state, unless it is gone.
    pub state: Option<&'a [u8]>,
    /// As its source gave it.
    pub loaded: Loaded,
    /// See [`Reach::is_page`].
    pub is_page: bool,
    /// See [`View::mark_history`].
    pub is_history: bool,
    /// The run has only appended to this page. If its source has [shown](Source::show) it, `state` may have only the
    /// new bytes.
    pub is_append: bool,
    /// So many bytes of `state` stand before that append. Otherwise 0.
    pub unchanged: usize,
}

impl<'a> Change<'a> {
    /// The new bytes of a page that the run has only appended to.
    #[inline(always)]
    #[must_use]
    pub fn appended(&self) -> Option<&'a [u8]> {
        self.state.filter(|_| self.is_append).map(|state| &state[self.unchanged..])
    }
}

/// A changed entity or page with both its states. `None` is absent.
#[derive(Clone, Copy, Debug)]
pub struct Transition<'a> {
    /// Which.
    pub entity: EntityId,
    /// As the event has found it.
    pub before: Option<&'a [u8]>,
    /// As the event leaves it.
    pub after: Option<&'a [u8]>,
}

/// How the rules have rejected an event. Its outcome holds both, so an undo can take the same note again (Y21).
#[derive(Clone, Copy, Debug)]
pub struct Rejected<'a> {
    /// The domain's reason.
    pub reason: u16,
    /// It is not empty.
    pub response: &'a [u8],
}

/// What one event may do. It follows from the event's bytes alone.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scope {
    /// It may use any entity in the partitions of its ids, and not only those that it names.
    pub follows: bool,
    /// It changes nothing, so the right to read allows it.
    pub is_query: bool,
    /// A timer has given it, so from version 9 on a full table refuses none of its entities (A12).
    pub is_timer: bool,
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

    /// The same without what earlier members of the event's transaction have changed.
    fn load_committed(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        self.load(entity, out)
    }

    /// Lets `look` see a page where it lies, if it exists and is at hand. A source that does so must take a change that
    /// has only the appended bytes (A28).
    fn show(&self, _page: EntityId, _look: &mut dyn FnMut(&[u8])) -> Option<Loaded> {
        None
    }

    /// A source may call an entity absent before it is sure, so that it need not wait for memory. It makes sure here,
    /// at the end of a run. False means that one of them was a miss.
    fn confirm_absent(&self) -> bool {
        true
    }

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
        /// A rejection, in place of that of the rules (A16).
        NoteNeedsUpgrade = 0xff34, "the rules reject it and keep a note, which needs engine version 9: \
            finish the cluster's upgrade with `assizectl upgrade`";
        /// A client gives this `fault` itself (U35).
        QueryLost = 0xff3f, "the replica that had the query did not answer. The query may have stopped it, so no other \
            replica was asked";
    }
}

/// Entities that one event uses.
pub const USES_MAX: usize = 2048;

/// Entities that it changes.
pub const CHANGES_MAX: usize = 250;

/// What a change counts beside its state.
pub const CHANGE_BYTES: usize = 22;

/// One run asks for so many loads at most.
pub const MISSES_MAX: u32 = 256;
