//! The serial model of the catalog and of `Tally` (Z2, Z3, Z6, Z7, Z12). It runs no WebAssembly. At a switch it reads
//! the edition's label from the code in its own catalog, and computes by that from the next slot on.

use std::collections::BTreeMap;
use std::sync::Arc;

use assize_domain::modules::CATALOG;
use assize_domain::{EngineReason, TIMER_TAG};
use assize_test_modules::DOOMED;
use assize_wire::event::Event;
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;
use assize_wire::{DomainId, EngineVersion, EntityId, Hash, LogicVersion, Slot};

use super::books::{COUNTER, kind_of};
use super::books_model::{InForce, is_fill, total_in};
use super::edition::{ADD, COUNT, DROP, Edition, RECUR, SPIN, TALLY};
use crate::checkers::hold;
use crate::model::digest_state;

/// The states of both domains.
pub(crate) type States = BTreeMap<(DomainId, u128), Vec<u8>>;

/// Whether this model has that domain.
pub(crate) fn is_of_modules(domain: DomainId) -> bool {
    domain == TALLY || domain == CATALOG.domain
}

/// Whether only a leader submits such an event. It needs no place for its key (T6).
pub(crate) fn is_leaders_own(event: &Event<'_>) -> bool {
    event.domain() == CATALOG.domain || event.domain() == TALLY && event.payload()[0] == TIMER_TAG
}

#[derive(Default)]
pub(crate) struct ModelModules {
    states: Arc<States>,
    snapshots: BTreeMap<Slot, Arc<States>>,
    has_catalog: bool,
    /// Each version of `Tally` that has come into force.
    pub(crate) versions: BTreeMap<u16, Switched>,
    /// The edition in force, behind those that `--back` would take.
    lineage: Vec<Edition>,
    /// What the last event has changed, until that is digested.
    changed: Changes,
    /// Events that a module has evaluated.
    pub(crate) evaluated: u64,
    /// Those that have added an entity to a new index.
    pub(crate) filled: u64,
    /// Transactions with one of them that were applied.
    pub(crate) transactions: u64,
    /// In a run of `Books`.
    pub(crate) in_force: Option<InForce>,
    /// The entities of the module that were removed, in that order.
    pub(crate) removed: Vec<u128>,
}

/// What a transaction puts back if it fails.
pub(crate) struct Savepoint {
    states: Arc<States>,
    removed: usize,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Switched {
    pub(crate) slot: Slot,
    pub(crate) edition: Edition,
    /// The version that it has taken back.
    pub(crate) undoes: Option<u16>,
    /// It only fills an index, with the code of the version before it (Z11).
    pub(crate) fills: bool,
    /// An event has come behind the switch (Z16).
    pub(crate) is_followed: bool,
}

pub(super) type Changes = Vec<(u128, Option<Vec<u8>>)>;

/// The response and the changes of an applied event.
pub(super) type Applied = (Vec<u8>, Changes);

/// The status and the reason of an event that is not applied.
pub(super) type Failed = (Status, u16);

/// The shards as homes of all domains (D5).
pub(crate) struct Homes<'a> {
    pub(crate) routing: Routing,
    pub(crate) engine: EngineVersion,
    pub(crate) entities: &'a mut [usize],
    pub(crate) is_full: &'a dyn Fn(usize) -> bool,
}

impl ModelModules {
    pub(crate) fn edition(&self) -> Option<Edition> {
        self.lineage.last().copied()
    }

    pub(crate) fn version(&self) -> Option<u16> {
        self.versions.keys().next_back().copied()
    }

    pub(crate) fn states_after(&self, slot: Slot) -> Arc<States> {
        self.snapshots.get(&slot).cloned().unwrap_or_default()
    }

    /// Counters whose timers are due.
    pub(crate) fn timers(&self) -> usize {
        self.entities(COUNTER).filter(|(counter, _)| self.is_due(*counter)).count()
    }

    /// The entities and the pages of the module.
    pub(crate) fn of_module(&self) -> impl Iterator<Item = (u128, &[u8])> {
        self.states.range((TALLY, 0)..).map(|((_, id), state)| (*id, &state[..]))
    }

    pub(crate) fn savepoint(&self) -> Savepoint {
        Savepoint { states: Arc::clone(&self.states), removed: self.removed.len() }
    }

    pub(crate) fn roll_back(&mut self, to: Savepoint) {
        self.states = to.states;
        self.removed.truncate(to.removed);
    }

    /// The events of a slot have run. A start from its checkpoint must find the module in force.
    pub(crate) fn end_slot(&mut self, slot: Slot) {
        self.snapshots.insert(slot, Arc::clone(&self.states));
        if let Some(version) = self.version() {
            hold!("modules", self.code(version).is_some(), "Z6: slot {slot} damages version {version}");
        }
    }

    pub(crate) fn switch(&mut self, slot: Slot, to: LogicVersion) {
        let had_catalog = std::mem::replace(&mut self.has_catalog, true);
        hold!("modules", had_catalog != (to == CATALOG), "Z6: the catalog joins first and once, not {to}");
        if to == CATALOG {
            return;
        }
        hold!("modules", Some(to.version) > self.version(), "slot {slot} switches down to {to}");
        let Some((holder, code)) = self.code(to.version) else {
            panic!("[modules] Z6: slot {slot} switches to {to}, which is not stored")
        };
        let edition = Edition::in_code(&code).expect("each edition has its label");
        self.in_force = edition.sweeps.then(|| InForce::load(to, &self.states));
        let fills =
            self.edition() == Some(edition) && self.in_force.as_ref().is_some_and(InForce::fills_index);
        let undoes = self.version().filter(|_| holder != to.version && !fills);
        if undoes.is_some() {
            self.lineage.pop();
            hold!("modules", self.edition() == Some(edition), "Z12: {to} goes back to {edition:?}");
        } else if !fills {
            self.lineage.push(edition);
        }
        self.versions.insert(to.version, Switched { slot, edition, undoes, fills, is_followed: false });
    }

    /// The code of a version that is sealed and whole, and the version that has stored it.
    fn code(&self, version: u16) -> Option<(u16, Vec<u8>)> {
        self.piece(SEAL, version, 0)?;
        let record = self.piece(RECORD, version, 0)?;
        self.blob(DESCRIPTION, &record[40..])?;
        self.blob(CODE, &record[2..40])
    }

    /// `named` has its holder, its length and its hash.
    fn blob(&self, sort: u128, named: &[u8]) -> Option<(u16, Vec<u8>)> {
        let holder = u16::from_le_bytes([named[0], named[1]]);
        let bytes = (0..).map_while(|piece| self.piece(sort, holder, piece)).collect::<Vec<_>>().concat();
        (Hash::of(&bytes).0 == named[6..]).then_some((holder, bytes))
    }

    fn piece(&self, sort: u128, version: u16, piece: u128) -> Option<&[u8]> {
        let id = sort << 120 | u128::from(TALLY.0) << 80 | u128::from(version) << 64 | piece << 32;
        self.states.get(&(CATALOG.domain, id)).map(Vec::as_slice)
    }

    /// The log has an event. Its outcome proves the slots before it, also if that is `expired`.
    pub(crate) fn note_event(&mut self) {
        if let Some(last) = self.versions.values_mut().next_back() {
            last.is_followed = true;
        }
    }

    /// Evaluates an event, and returns its response.
    pub(crate) fn apply(&mut self, event: &Event<'_>, homes: &mut Homes<'_>) -> Result<Vec<u8>, Failed> {
        let domain = event.domain();
        self.evaluated += u64::from(domain == TALLY);
        self.filled += u64::from(domain == TALLY && is_fill(event.payload()));
        let (response, mut changes) =
            if domain == TALLY { self.tally(event.payload())? } else { self.catalog(event.payload())? };
        let is_partitioned = self.edition().is_some_and(Edition::is_partitioned);
        let routing = homes.routing;
        let books = self.in_force.as_ref().filter(|_| domain == TALLY);
        let home = |id: u128| match (domain, books) {
            (TALLY, Some(books)) => books.domains.home_of(&routing, TALLY, EntityId(id)).0.into(),
            (TALLY, _) if is_partitioned => (id >> 32) as u32 as usize % usize::from(routing.shards),
            (TALLY, _) => routing.home_of(TALLY, EntityId(id)).0.into(),
            _ => 0,
        };
        let mut new =
            changes.iter().filter(|(id, state)| state.is_some() && !self.states.contains_key(&(domain, *id)));
        if new.any(|(id, _)| (homes.is_full)(home(*id))) {
            return Err((Status::Rejected, EngineReason::NoRoom as u16));
        }
        if let Some(books) = books {
            changes = books.with_pages(event, &changes, &self.states, homes.engine);
        }
        for (id, state) in &changes {
            self.removed.extend((domain == TALLY && state.is_none()).then_some(*id));
            let states = Arc::make_mut(&mut self.states);
            homes.entities[home(*id)] -= usize::from(states.remove(&(domain, *id)).is_some());
            homes.entities[home(*id)] += usize::from(state.is_some());
            states.extend(state.clone().map(|state| ((domain, *id), state)));
        }
        self.changed = changes;
        Ok(response)
    }

    /// As the Arbiter digests what the last event has changed.
    pub(crate) fn digest_changes(&mut self, domain: DomainId, digested: &mut Vec<u8>) {
        digested.push(self.changed.len() as u8);
        for (id, state) in self.changed.drain(..) {
            digested.extend(domain.0.to_le_bytes());
            digested.extend(id.to_le_bytes());
            let is_page = domain == TALLY && kind_of(id) == 0;
            digest_state(digested, state.as_deref(), is_page);
        }
    }

    fn catalog(&self, payload: &[u8]) -> Result<Applied, Failed> {
        let (what, first, rest) = split(payload);
        let ids = (0..).map(|piece: u128| first + (piece << 32));
        if what == REMOVE {
            return Ok((Vec::new(), ids.take(rest[0].into()).map(|id| (id, None)).collect()));
        }
        let changes: Changes = ids.zip(rest.chunks(128).map(|piece| Some(piece.to_vec()))).collect();
        if changes.iter().any(|(id, _)| self.states.contains_key(&(CATALOG.domain, *id))) {
            return Err((Status::Rejected, EXISTS));
        }
        Ok((if first >> 120 == SEAL { first.to_le_bytes()[8..12].to_vec() } else { Vec::new() }, changes))
    }

    fn tally(&self, payload: &[u8]) -> Result<Applied, Failed> {
        let edition = self.edition().expect("[modules] Z8: no event is admitted before its domain");
        let (what, counter, rest) = split(payload);
        if what == TIMER_TAG {
            return if self.is_due(counter) { self.tally(rest) } else { Err((Status::Rejected, NOT_DUE)) };
        }
        if edition.sweeps {
            return self.books(edition, payload);
        }
        let amount = u64::from_le_bytes(rest.try_into().unwrap());
        let answer = |number: u64, changes: Changes| Ok(answer(number, changes));
        match what {
            ADD if edition.factor() == 0 => Err((Status::Fault, 0)),
            ADD if amount == 0 => Err((Status::Rejected, NOTHING)),
            ADD => {
                let total = self.total(counter).unwrap_or(0) + amount * edition.factor();
                answer(total, vec![(counter, Some(total.to_le_bytes().into()))])
            }
            DROP if self.total(counter).is_none() => Err((Status::Rejected, NOT_FOUND)),
            DROP => answer(0, vec![(counter, None)]),
            COUNT => answer(1, Vec::new()),
            SPIN if (1..edition.fuel()).contains(&amount) => answer(0, Vec::new()),
            SPIN | RECUR => Err((Status::Fault, 0)),
            _ => panic!("nobody submits event {what}"),
        }
    }

    pub(super) fn total(&self, entity: u128) -> Option<u64> {
        self.states.get(&(TALLY, entity)).map(|state| total_in(state))
    }

    fn is_due(&self, counter: u128) -> bool {
        self.edition().is_some_and(Edition::has_timer) && self.total(counter) == Some(DOOMED)
    }
}

pub(super) fn answer(number: u64, changes: Changes) -> Applied {
    ([&[0][..], &number.to_le_bytes()].concat(), changes)
}

/// The events of both domains begin with one byte and an id.
pub(crate) fn split(payload: &[u8]) -> (u8, u128, &[u8]) {
    let (id, rest) = payload[1..].split_first_chunk().unwrap();
    (payload[0], u128::from_le_bytes(*id), rest)
}

// The top bytes of the catalog's ids.
const RECORD: u128 = 1;
const SEAL: u128 = 2;
const CODE: u128 = 3;
const DESCRIPTION: u128 = 4;

// An event of the catalog, and its reason.
const REMOVE: u8 = 2;
const EXISTS: u16 = 2;

// The reasons of `Tally`.
const NOTHING: u16 = 1;
pub(super) const NOT_FOUND: u16 = 257;
const NOT_DUE: u16 = 259;
