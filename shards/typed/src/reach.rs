//! Evaluates the versions that need reach: for `#[reach]`, `#[query]`, keys, indexes or large values (A1).

use alloc::vec::Vec;

use assize_domain::reach::{
    CHANGE_BYTES, IndexPage, IndexScan, LARGE_RESPONSE_BYTES_MAX, LongKeyNote, Reach, Rejected, Scope, View,
};
use assize_domain::{
    Entities, EntityId, Event, NotationError, Payload, RESPONSE_BYTES_MAX, StreamTime, Verdict,
    WIDE_STATE_BYTES_MAX,
};

use crate::domain::{Rules, is_text_of};
use crate::entity::Kind;
use crate::envelope::{
    FILL, INSPECT, OWN_HEAD_BYTES, RESPONSE_HEAD_BYTES, SCAN, Wrapped, inspect, own_event,
};
use crate::index::page::{self, PageQuery};
use crate::index::{Declared, ENTRY_BYTES_MAX};
use crate::logic::Signature;
use crate::reason::OwnReason;
use crate::shape::{Shape, of_version};
use crate::{Time, Typed};

/// The bounds of one version. They depend on nothing that a later version adds.
pub(crate) struct Bounds {
    /// By variant.
    scopes: Vec<Scope>,
    /// Of any response, and of those of the author's events.
    response_bytes: usize,
    has_indexes: bool,
    answer_bytes: usize,
    /// A bit for each kind.
    pub(crate) kinds: u128,
    pub(crate) is_needed: bool,
}

impl Bounds {
    pub(crate) fn of(signature: &Signature, version: u16, kinds: &[Kind]) -> Bounds {
        let Shape::Enum(variants) = *signature.events else { unreachable!("other events do not compile") };
        let is_indexed = |kind: &Kind| indexes(kind).any(|index| index.since <= version);
        let scopes = (0..).zip(of_version(variants, version)).map(|(number, variant)| {
            let (mut follows, mut state_bytes): (bool, usize) = (false, 0);
            variant.shape.each_kind(version, &mut |named| {
                // The ids in a description know nothing of their states.
                let kind = kinds.iter().find(|kind| kind.number == named.number).unwrap_or(&named);
                (follows, state_bytes) =
                    (follows || is_indexed(kind), state_bytes.max(kind.state_bytes(version)));
            });
            let named: usize =
                (variant.shape.extent_in(version).ids * (CHANGE_BYTES + state_bytes)).min(60 << 10);
            match signature.reaches.iter().rfind(|it| it.variant == number && it.since <= version) {
                Some(it) => {
                    let changed_bytes = usize::from(it.kib) << 10;
                    Scope { follows: true, is_query: it.is_query, is_timer: false, changed_bytes }
                }
                None => Scope { follows, changed_bytes: named, ..Scope::default() },
            }
        });
        let scopes: Vec<Scope> = scopes.collect();
        let state_bytes: usize = kinds.iter().map(|kind| kind.state_bytes(version)).max().unwrap_or(0);
        let answer_bytes: usize = RESPONSE_HEAD_BYTES + signature.response.extent_in(version).bytes;
        // A page in the log has one entity at least. Without partitions every page goes through the log.
        let pages = kinds.iter().filter(|kind| is_indexed(kind)).map(|kind| match kind.is_partitioned {
            true => 4 + ENTRY_BYTES_MAX + OWN_HEAD_BYTES + kind.state_bytes(version),
            false => LARGE_RESPONSE_BYTES_MAX,
        });
        Bounds {
            response_bytes: pages.fold(answer_bytes.max(OWN_HEAD_BYTES + state_bytes), usize::max),
            has_indexes: kinds.iter().any(is_indexed),
            answer_bytes,
            kinds: kinds.iter().fold(0, |all, kind| all | 1 << kind.number),
            is_needed: scopes.iter().any(|scope| scope.follows)
                || kinds.iter().any(|kind| kind.key.is_some() || kind.is_compact || is_indexed(kind))
                || kinds.iter().flat_map(|kind| kind.stored().sweeps).any(|sweep| sweep.version <= version)
                || state_bytes > WIDE_STATE_BYTES_MAX
                || answer_bytes > RESPONSE_BYTES_MAX,
            scopes,
        }
    }
}

pub(crate) fn indexes(kind: &Kind) -> impl Iterator<Item = &'static Declared> + Clone + use<> {
    kind.stored().indexes.iter()
}

/// The id of [`FILL`] or [`SCAN`], which of them it is, and what follows.
fn own(payload: &[u8]) -> Option<(EntityId, u8, &[u8])> {
    let ([id @ .., which], rest) = payload.strip_prefix(&[INSPECT])?.split_first_chunk::<OWN_HEAD_BYTES>()?;
    Some((EntityId(u128::from_le_bytes(*id)), *which, rest))
}

impl<L: Rules> Typed<L> {
    /// The entity that one of those names.
    pub(crate) fn named_by_own(&self, payload: &[u8]) -> Option<EntityId> {
        match own(payload).filter(|_| self.bounds.is_needed)? {
            (entity, FILL, []) => Some(entity),
            (EntityId(0), SCAN, rest) => {
                Some(PageQuery::parse(&self.kinds_in_use, self.version, rest)?.tree.root)
            }
            _ => None,
        }
    }

    fn add_to_indexes(&self, entity: EntityId, view: View<'_>) {
        let kind: Option<&Kind> = self.kinds_in_use.iter().find(|kind| kind.has(entity));
        let entries = kind
            .zip(view.get(entity))
            .map(|(kind, state)| (kind.stored().entries)(kind, entity, &state, self.version));
        entries.into_iter().flatten().for_each(|(tree, entry)| tree.insert(view, &entry));
    }

    /// Why the rules must not see an event.
    #[inline(never)]
    pub(crate) fn refuse(
        &self,
        timer: Option<EntityId>,
        bytes: &[u8],
        texts: &[(EntityId, &[u8])],
        now: Time,
        view: View<'_>,
    ) -> Option<OwnReason> {
        if !texts
            .iter()
            .all(|(entity, text)| is_text_of(&self.kinds, *entity, text, view.get(*entity).as_deref()))
        {
            return Some(OwnReason::WrongId);
        }
        let is_due = |entity| {
            view.may_use(entity)
                && view.get(entity).is_some_and(|state| self.is_due(entity, &state, now, bytes))
        };
        (!timer.is_none_or(is_due)).then_some(OwnReason::NotDue)
    }

    fn is_filled(&self, kind: &Kind) -> bool {
        indexes(kind).any(|index| index.since > 1 && index.since == self.version)
    }
}

impl<L: Rules> Reach for Typed<L> {
    fn changed_bytes_max(&self) -> usize {
        self.bounds.scopes.iter().map(|scope| scope.changed_bytes).max().unwrap_or(0)
    }

    fn response_bytes_max(&self) -> usize {
        self.bounds.response_bytes
    }

    fn response_bytes_of(&self, payload: &[u8]) -> usize {
        if payload.first() == Some(&INSPECT) { self.bounds.response_bytes } else { self.bounds.answer_bytes }
    }

    fn is_scan(&self, payload: &[u8]) -> bool {
        self.has_scans() && matches!(own(payload), Some((_, SCAN, _)))
    }

    fn has_scans(&self) -> bool {
        self.bounds.has_indexes
    }

    fn outline(&self, payload: &[u8], entities: &mut Entities, note: &mut LongKeyNote<'_>) -> bool {
        self.name_entities(payload, Some(note), entities).is_some()
    }

    fn scope(&self, payload: &[u8]) -> Scope {
        match (own(payload), Wrapped::of(payload)) {
            (Some((_, which, _)), _) => Scope { follows: true, is_query: which == SCAN, ..Scope::default() },
            (_, Wrapped::Inspect(_)) => Scope { is_query: true, ..Scope::default() },
            (_, Wrapped::Event(timer, bytes)) => {
                let scope = bytes.first().and_then(|at| self.bounds.scopes.get(usize::from(*at)));
                Scope { is_timer: timer.is_some(), ..scope.copied().unwrap_or_default() }
            }
        }
    }

    fn evaluate(&self, event: &Event<'_>, now: StreamTime, view: View<'_>) -> Verdict {
        match (own(event.payload()), Wrapped::of(event.payload())) {
            (Some((entity, FILL, _)), _) => self.add_to_indexes(entity, view),
            (Some((.., rest)), _) => match PageQuery::parse(&self.kinds_in_use, self.version, rest) {
                Some(query) => query.answer(view),
                None => return Verdict::Rejected(OwnReason::Malformed.number()),
            },
            (_, Wrapped::Inspect(entity)) => {
                let state: Option<Vec<u8>> =
                    view.get(entity).filter(|_| !self.is_page(entity)).map(|state| state.to_vec());
                return inspect(entity, state.as_deref(), |piece| {
                    view.respond(|out| out.extend_from_slice(piece))
                });
            }
            (_, Wrapped::Event(timer, bytes)) => {
                return L::run_reaching(self, timer, bytes, Time(now.0), view);
            }
        }
        Verdict::Applied
    }

    fn note(&self, event: &Event<'_>, now: StreamTime, rejected: Rejected<'_>, view: View<'_>) -> bool {
        let Wrapped::Event(_, bytes) = Wrapped::of(event.payload()) else { return false };
        L::run_note(self, bytes, Time(now.0), rejected, view)
    }

    fn is_page(&self, entity: EntityId) -> bool {
        crate::index::is_page(entity)
    }

    fn has_history(&self) -> bool {
        self.kinds_in_use.iter().any(|kind| kind.stored().is_history)
    }

    fn fills(&self) -> bool {
        !self.swept.is_empty() || self.kinds_in_use.iter().any(|kind| self.is_filled(kind))
    }

    fn fill(&self, entity: EntityId, state: Option<&[u8]>) -> Option<Vec<Payload>> {
        let mut events: Vec<Payload> = Vec::new();
        for kind in self.kinds_in_use.iter().filter(|kind| kind.has(entity)) {
            if self.is_filled(kind) {
                let mut payload: Payload = own_event(INSPECT, entity);
                payload.bytes.push(FILL);
                events.push(payload);
            }
            if self.swept.contains(&kind.number) {
                events.extend(L::ask_sweep(self, kind, entity, state?));
            }
        }
        Some(events)
    }

    fn scan(&self, scan: &IndexScan) -> Result<Payload, NotationError> {
        page::query(&self.kinds_in_use, scan)
    }

    fn page<'a>(&self, response: &'a [u8]) -> Option<IndexPage<'a>> {
        page::parse(response)
    }

    fn indexes(&self) -> Vec<serde_json::Value> {
        let of_kind = |kind: &Kind| {
            let (kind, kept) = (kind.name, indexes(kind).filter(|index| index.since <= self.version));
            kept.map(move |index| index.describe(kind))
        };
        self.kinds_in_use.iter().flat_map(of_kind).collect()
    }

    fn tally(
        &self,
        entity: EntityId,
        state: &[u8],
        page: &mut dyn FnMut(EntityId) -> Option<Vec<u8>>,
    ) -> Option<i64> {
        if self.is_page(entity) {
            return Some(-(crate::index::Tree::entry_bytes(state) as i64));
        }
        let kinds = self.kinds_in_use.iter().filter(|kind| kind.has(entity));
        // An index that is declared twice may enter an entity under one value, and then does so once.
        let entries: alloc::collections::BTreeSet<_> =
            kinds.flat_map(|kind| (kind.stored().entries)(kind, entity, state, self.version)).collect();
        entries.iter().map(|(tree, entry)| Some(tree.counted_bytes(entry, page)? as i64)).sum()
    }

    fn check(
        &self,
        states: &alloc::collections::BTreeMap<EntityId, &[u8]>,
    ) -> Result<(), alloc::string::String> {
        crate::index::check(&self.kinds_in_use, self.version, states)
    }
}
