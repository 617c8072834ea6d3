//! What a shard is set up with, and which logic evaluates the events of a domain.
//!
//! A stripe runs under the versions that were in force when its slot was examined, whatever is in force when it runs
//! (P12, X15). So a [`LogicFinder`] is given the versions, and never asks the shard for them.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Display;

use assize_domain::reach::{PageBeside, Reach, Transition};
use assize_domain::{Domain, DomainRegistry, Homes};
use assize_wire::annex::Detail;
use assize_wire::outcome::{Outcome, Status};
use assize_wire::routing::Routing;
use assize_wire::{DomainId, EventKey, LogicVersion, LogicVersions, ShardId, Slot};

use super::declared::Variant;
use super::dictated::Dictated;
use super::fuel::Fuel;
use super::stripe::Task;

/// Catches panics of a domain; the shell has it, because catching needs `std` (D4).
pub trait PanicGuard: Send + Sync {
    /// Calls `body` once. True when it came back, false when it panicked.
    fn run(&self, body: &mut dyn FnMut()) -> bool;

    /// The same for a call that can be named if it hangs, or ends the process (D7).
    fn call(&self, _call: &DomainCall, body: &mut dyn FnMut()) -> bool {
        self.run(body)
    }

    /// A stripe has all its outcomes. From now on they may be published (D9).
    fn note_evaluated(&self, _shard: ShardId, _slot: Slot) {}

    /// The event that was last given to a domain ends as `fault`. Not every panic does: it may be that of a try (A4).
    fn tell_fault(&self, _slot: Slot, _key: EventKey) {}

    /// The engine itself ends an event as `fault`, and says why. The logs of `module` get that, too (Z27).
    fn tell_own_fault(&self, _slot: Slot, _key: EventKey, _module: Option<DomainId>, _why: &dyn Display) {}

    /// The cause of a fault that one of those two has told on any core of this replica. It is asked once (I12).
    fn take_cause(&self, _slot: Slot, _key: EventKey) -> Option<String> {
        None
    }

    /// A transaction has failed, and a member's note stays. A declared variant among the others would undo that (D9).
    fn note_kept_note(&self, _slot: Slot) {}

    /// A module is about to run an event or a query. What earlier runs have printed does not count (Z19).
    fn begin_module_run(&self) {}

    /// That run counts, and ends with this status.
    fn count_module_run(&self, _call: &DomainCall, _status: Status) {}
}

/// Hears of each run that counts, for a dry run of other rules (Z21). A replica that serves has none.
pub trait Witness: Send + Sync {
    /// An event has run. Its transaction may still undo it. Events come in no order, and once from each of their homes.
    fn hear(&self, outcome: &Outcome<'_>, changes: &mut dyn Iterator<Item = Transition<'_>>);
}

/// What a domain is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DomainCall {
    /// Why it is called.
    pub purpose: Purpose,
    /// Its number means nothing for a timer.
    pub variant: Variant,
    /// Only for [`Purpose::Event`].
    pub slot: Slot,
    /// Likewise. A member of a transaction has the key of that.
    pub key: EventKey,
}

impl DomainCall {
    /// A call that has no place in the log.
    #[inline(always)]
    #[must_use]
    pub fn outside_log(purpose: Purpose, domain: DomainId, payload: &[u8]) -> DomainCall {
        let variant = Variant::of(LogicVersion { domain, version: 0 }, payload);
        DomainCall { purpose, variant, slot: Slot::ZERO, key: EventKey(0) }
    }
}

/// Why a domain is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Purpose {
    /// It evaluates an event of the log, with its indexes and its note.
    Event = 1,
    /// It answers a query.
    Query,
    /// It names the entities of an event.
    Entities,
    /// It says when an entity is due, or with which event.
    Timer,
}

impl Purpose {
    /// All of them.
    pub const ALL: [Purpose; 4] = [Purpose::Event, Purpose::Query, Purpose::Entities, Purpose::Timer];
}

/// What examining, running and composing share, and never change.
pub(crate) struct Rules {
    pub(crate) shard: ShardId,
    pub(crate) routing: Routing,
    /// Whether stripes take turns at the homes of their entities. The only shard of a replica needs no turns while it
    /// has all entities in memory, and no domain reaches.
    pub(crate) takes_turns: bool,
    /// Whether the events of a stripe travel where they can (X14).
    pub(crate) ships: bool,
    pub(crate) body_seed: u64,
    pub(crate) domains: Arc<DomainRegistry>,
    pub(crate) guard: Arc<dyn PanicGuard>,
    /// Whether the pieces of a stripe are kept, for a peer that differs (C6).
    pub(crate) keeps_pieces: bool,
    /// What the outcome stream gets about each event's entities.
    pub(crate) detail: Detail,
    /// Events and variants that end as `fault` without being evaluated, as an operator has declared (D4, D9).
    pub(crate) declared: Vec<(Slot, EventKey)>,
    /// Outcomes that events of the present slot get without running (Y21).
    pub(crate) dictated: Dictated,
    pub(crate) witness: Option<Arc<dyn Witness>>,
}

impl Rules {
    /// Counts fuel from now on.
    #[inline]
    pub(crate) fn fuel(&self) -> Fuel {
        Fuel::from_now(self.domains.fuel_gauge())
    }

    /// Whether one of these versions reaches.
    pub(crate) fn reaches(&self, versions: &LogicVersions) -> bool {
        versions
            .iter()
            .any(|version| self.domains.get(version).is_some_and(|domain| domain.reach().is_some()))
    }

    /// A bit for each shard of the replica.
    pub(super) fn all_shards(&self) -> u64 {
        u64::MAX >> (64 - self.routing.shards)
    }

    /// The logic of a domain under these versions. `None` for a domain that the cluster does not have.
    fn logic_of(&self, domain: DomainId, versions: &LogicVersions) -> Option<Logic<'_>> {
        let version = LogicVersion { domain, version: versions.get(domain)? };
        let Some(found) = self.domains.get(version) else {
            panic!("a slot is to be evaluated by {version}, which this program does not have (R5)")
        };
        Some(Logic {
            id: domain,
            version: version.version,
            domain: found,
            state_bytes_max: found.state_bytes_max(),
            homes: self.domains.homes(version),
            reach: found.reach(),
            is_module: found.module().is_some(),
        })
    }
}

/// One version of one domain.
#[derive(Clone, Copy)]
pub(super) struct Logic<'a> {
    pub(super) id: DomainId,
    pub(super) version: u16,
    pub(super) domain: &'a dyn Domain,
    pub(super) state_bytes_max: usize,
    /// Where its entities are at home.
    pub(super) homes: Homes<'a>,
    /// What evaluates its events if it reaches.
    pub(super) reach: Option<&'a dyn Reach>,
    pub(super) is_module: bool,
}

impl Logic<'_> {
    pub(super) fn pages_beside(&self) -> &[PageBeside] {
        self.reach.map_or(&[], Reach::pages_beside)
    }

    #[inline(always)]
    pub(super) fn variant_of(&self, payload: &[u8]) -> Variant {
        Variant::of(LogicVersion { domain: self.id, version: self.version }, payload)
    }

    /// The call that evaluates an event.
    #[inline(always)]
    pub(super) fn call_for(&self, task: Task<'_>) -> DomainCall {
        let variant = self.variant_of(task.event.payload());
        DomainCall { purpose: Purpose::Event, variant, slot: task.slot, key: task.unique_key() }
    }
}

/// Finds the logic of events. It remembers the last one, because most events are of the domain of the one before.
pub(super) struct LogicFinder<'a> {
    rules: &'a Rules,
    versions: &'a LogicVersions,
    last: Option<Logic<'a>>,
}

impl<'a> LogicFinder<'a> {
    pub(super) fn new(rules: &'a Rules, versions: &'a LogicVersions) -> LogicFinder<'a> {
        LogicFinder { rules, versions, last: None }
    }

    /// `None` for a domain that the cluster does not have.
    #[inline]
    pub(super) fn find(&mut self, domain: DomainId) -> Option<&Logic<'a>> {
        if self.last.as_ref().is_none_or(|last| last.id != domain) {
            self.last = self.rules.logic_of(domain, self.versions);
        }
        self.last.as_ref()
    }
}
