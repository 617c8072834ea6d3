//! [`StoredState`]: the one way to read a state, whichever layout it has (Z42), and its entries in indexes (Z43, Z44).
//!
//! A state in the first layout has only its fields. In any later one its *mark* follows them: the layout's number, and
//! then [`NOT_FIRST`] if the bytes so far would read as the first layout. No state of that goes on with such a byte.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_domain::EntityId;
use assize_domain::reach::View;

use super::record::{self, Record, with_stored};
use super::walk::{VERSION, is_whole};
use crate::calls::without_reply;
use crate::data::Reader;
use crate::entity::{Kind, MISFIT, OtherLayout, split_state};
use crate::index::{Declared, Entered};
use crate::interface::{Code, Module, migrate};

/// An entity's state as a shard keeps it.
#[derive(Clone, Copy)]
pub(crate) struct StoredState<'a> {
    pub(crate) module: Option<&'a Module>,
    /// See [`Typed::has_marks`](crate::Typed).
    pub(crate) has_marks: bool,
    pub(crate) kind: &'a Kind,
    pub(crate) entity: EntityId,
    pub(crate) bytes: &'a [u8],
}

/// A state without its mark.
struct Unmarked<'a> {
    layout: u8,
    bytes: &'a [u8],
}

/// An entity's entries.
#[derive(Default)]
pub(crate) struct Entries {
    pub(crate) found: Vec<Entered>,
    /// Why some are missing.
    failure: Option<String>,
}

/// Reading.
impl<'a> StoredState<'a> {
    /// It in the layout in force, without a mark.
    ///
    /// # Errors
    /// Why it cannot be migrated.
    #[inline]
    pub(crate) fn current(&self) -> Result<Cow<'a, [u8]>, String> {
        if self.kind.stored().layout.number == 1 || !self.has_marks {
            return Ok(self.bytes.into());
        }
        self.current_of_marked()
    }

    #[inline(never)]
    fn current_of_marked(&self) -> Result<Cow<'a, [u8]>, String> {
        let Unmarked { layout, bytes } = self.unmarked();
        if layout == self.kind.stored().layout.number {
            return Ok(bytes.into());
        }
        let (former, _) = self.as_former().ok_or(MISFIT)?;
        let code = self.module.and_then(|module| module.code.as_deref()).filter(|_| former.migrates);
        self.migrate(code, &former.kind, self.kind).map(Cow::Owned)
    }

    /// The same within an event or a timer, where a panic is a fault.
    #[inline]
    pub(crate) fn current_or_fault(&self) -> Cow<'a, [u8]> {
        self.current().unwrap_or_else(|cause| panic!("{cause}"))
    }

    /// Its layout, if that is an earlier one, and its bytes without a mark.
    pub(crate) fn as_former(&self) -> Option<(&'static OtherLayout, &'a [u8])> {
        let Unmarked { layout, bytes } = self.unmarked();
        Some((self.kind.stored().others?.former(layout)?, bytes))
    }

    /// It as it is stored after its migration, if it awaits one.
    pub(crate) fn migrated(&self) -> Result<Option<Vec<u8>>, String> {
        let Cow::Owned(mut state) = self.current()? else { return Ok(None) };
        add_mark(self.kind, self.entity, &mut state);
        Ok(Some(state))
    }

    fn unmarked(&self) -> Unmarked<'a> {
        let is_first =
            self.kind.stored().layout.number == 1 || reads_as_first(self.kind, self.entity, self.bytes);
        match self.bytes {
            [bytes @ .., layout, NOT_FIRST] | [bytes @ .., layout] if !is_first => {
                Unmarked { layout: *layout, bytes }
            }
            bytes => Unmarked { layout: 1, bytes },
        }
    }

    /// It in a layout whose indexes are being filled or emptied. `None` if it has no entries there.
    fn in_layout(&self, other: &OtherLayout) -> Option<Result<Cow<'a, [u8]>, String>> {
        let Unmarked { layout, bytes } = self.unmarked();
        if other.number == layout {
            // One that does not fit was written under later types, and has left those indexes then.
            return fits(&other.kind, self.entity, bytes).then_some(Ok(bytes.into()));
        }
        let code = self.module?.next_code.as_deref();
        other.migrates.then(|| self.migrate(code, self.kind, &other.kind).map(Cow::Owned))
    }

    /// Runs the author's function. Both kinds are this one, in two layouts.
    fn migrate(&self, code: Option<&dyn Code>, from: &Kind, to: &Kind) -> Result<Vec<u8>, String> {
        let Unmarked { layout, bytes } = self.unmarked();
        let (head, old) = split_state(self.entity, bytes).ok_or(MISFIT)?;
        let checked = |new: Vec<u8>| {
            let before = Record::of(from, &[], old).ok_or(MISFIT)?;
            let after = Record::of(to, &[], &new).ok_or("its result does not fit the new layout")?;
            if to.stored().call.is_some()
                && without_reply(before.field(PROGRESS_AT)) != without_reply(after.field(PROGRESS_AT))
            {
                return Err("it must keep the call's `progress`".into());
            }
            Ok([head, &new].concat())
        };
        migrate(code, from.number, layout, old).and_then(checked).map_err(|cause| {
            format!("the migration of `{}` from layout {layout} has failed: {cause}", from.name)
        })
    }
}

/// Indexes.
impl StoredState<'_> {
    /// Its entries in the indexes in force, and in those that are being filled.
    pub(crate) fn entries(&self) -> Entries {
        let mut entries = Entries {
            found: entries_without_code(self.kind, self.entity, self.bytes, VERSION),
            failure: None,
        };
        let mut add = |kind: &Kind, state: Result<Cow<'_, [u8]>, String>, known: &[Declared]| match state {
            Ok(state) => {
                let all = record::entries(kind, self.entity, &state, VERSION).into_iter();
                entries.found.extend(all.filter(|entered| known.iter().all(|it| it.name != entered.index)));
            }
            Err(cause) => entries.failure = Some(cause),
        };
        // An index that the migration changes was built from its results.
        if let Some((former, _)) = self.as_former()
            && former.kind.stored().indexes.len() < self.kind.stored().indexes.len()
        {
            add(self.kind, self.current(), former.kind.stored().indexes);
        }
        if let Some(filling) = self.filling()
            && let Some(state) = self.in_layout(filling)
        {
            add(&filling.kind, state, &[]);
        }
        entries
    }

    fn filling(&self) -> Option<&'static OtherLayout> {
        self.kind.stored().others?.filling.as_ref()
    }

    /// Follows a change of an entity in all indexes. It leaves those that are being emptied.
    pub(crate) fn move_entries(view: View<'_>, old: Option<StoredState<'_>>, new: Option<StoredState<'_>>) {
        if let Some(old) = old {
            old.leave_dropped_indexes(view);
        }
        if old.zip(new).is_some_and(|(old, new)| old.is_indexed_like(&new)) {
            return;
        }
        let [before, after] = [old, new].map(|state| state.map(|it| it.entries()).unwrap_or_default());
        // The next rules would else scan an index that lacks the entity.
        if let Some(cause) = after.failure {
            panic!("a publish is under way, and {cause}");
        }
        let misfit = |state: Option<StoredState<'_>>| state?.misfit(&|_| true);
        if let Some(index) =
            misfit(new).filter(|_| old.is_some_and(|it| it.as_former().is_some()) || misfit(old).is_none())
        {
            panic!("an entity must lie in the partition of the first id of its index `{index}`");
        }
        for entered in before.found.iter().filter(|entered| !after.found.contains(entered)) {
            entered.tree.remove(view, &entered.entry);
        }
        for entered in after.found.iter().filter(|entered| !before.found.contains(entered)) {
            entered.tree.insert(view, &entered.entry);
        }
    }

    fn leave_dropped_indexes(&self, view: View<'_>) {
        if let Some(emptying) = self.kind.stored().others.and_then(|others| others.emptying.as_ref())
            && let Some(Ok(state)) = self.in_layout(emptying)
        {
            let entries = record::entries(&emptying.kind, self.entity, &state, VERSION);
            entries.iter().for_each(|entered| entered.tree.discard(view, &entered.entry));
        }
    }

    /// True only if a later state of the entity surely has the same entries.
    fn is_indexed_like(&self, later: &StoredState<'_>) -> bool {
        let record = |state: &'_ StoredState<'_>, then: &dyn Fn(&Record<'_>) -> bool| {
            let Unmarked { layout, bytes } = state.unmarked();
            let fields =
                split_state(self.entity, bytes).filter(|_| layout == self.kind.stored().layout.number);
            fields.and_then(|(_, fields)| Record::of(self.kind, &[], fields)).is_some_and(|it| then(&it))
        };
        self.filling().is_none()
            && (self.kind.stored().indexes.is_empty()
                || record(self, &|old| record(later, &|new| old.is_indexed_like(new))))
    }

    /// What a walk does for it: it gets the layout in force, and leaves the indexes that are being emptied.
    pub(crate) fn migrate_in_place(&self, view: View<'_>) {
        let Some(migrated) = self.migrated().unwrap_or_else(|cause| panic!("{cause}")) else {
            return self.leave_dropped_indexes(view);
        };
        view.set(self.entity, 0, |out| out.extend_from_slice(&migrated));
        StoredState::move_entries(view, Some(*self), Some(StoredState { bytes: &migrated, ..*self }));
    }

    /// See [`Reach::try_migration`](assize_domain::reach::Reach::try_migration).
    pub(crate) fn try_migration(&self) -> Option<Result<Vec<&'static str>, String>> {
        if let Some(filling) = self.filling().filter(|filling| filling.migrates) {
            return self.in_layout(filling).map(|state| state.map(|_| Vec::new()));
        }
        let (former, old) = self.as_former()?;
        Some(self.current().map(|new| {
            let kept = former.kind.stored().indexes;
            if kept.is_empty() {
                return Vec::new();
            }
            let before = record::entries(&former.kind, self.entity, old, VERSION);
            let after = record::entries(self.kind, self.entity, &new, VERSION);
            let differs = |name: &&str| {
                let [before, after] = [&before, &after].map(|all| all.iter().filter(|it| it.index == *name));
                !before.eq(after)
            };
            kept.iter().map(|index| index.name).filter(differs).collect()
        }))
    }

    /// An index that has no place for it (A34). Of those in force only some `count`, unless it awaits a migration.
    pub(crate) fn misfit(&self, counts: &dyn Fn(&Declared) -> bool) -> Option<&'static str> {
        let find = |kind: &Kind, state: &dyn Fn() -> Option<Vec<u8>>, counts: &dyn Fn(&Declared) -> bool| {
            let mut indexes = kind.stored().indexes.iter().filter(|it| it.follows_id(kind) && counts(it));
            let state = indexes.clone().next().and_then(|_| state())?;
            let misfit = with_stored(kind, self.entity, &state, |record| {
                indexes.find(|index| record.values(index) != record.stored_values(index))
            });
            misfit.map(|index| index.name)
        };
        let current = || self.current().ok().map(Cow::into_owned);
        find(self.kind, &current, &|index| counts(index) || self.as_former().is_some()).or_else(|| {
            let filling = self.filling()?;
            find(&filling.kind, &|| self.in_layout(filling)?.ok().map(Cow::into_owned), &|_| true)
        })
    }
}

/// The entries that follow from a state in its own layout. A scan of a numbered index needs those.
pub(super) fn entries_without_code(
    kind: &Kind,
    entity: EntityId,
    bytes: &[u8],
    version: u16,
) -> Vec<Entered> {
    let stored = StoredState { module: None, has_marks: true, kind, entity, bytes };
    let kind = stored.as_former().map_or(kind, |(former, _)| &former.kind);
    record::entries(kind, entity, stored.unmarked().bytes, version)
}

/// Appends the mark to a state in the layout in force, if that needs one.
pub(crate) fn add_mark(kind: &Kind, entity: EntityId, state: &mut Vec<u8>) {
    let stored = kind.stored();
    if stored.layout.number > 1 && stored.others.is_some() {
        state.push(stored.layout.number);
        if reads_as_first(kind, entity, state) {
            state.push(NOT_FIRST);
        }
    }
}

fn reads_as_first(kind: &Kind, entity: EntityId, state: &[u8]) -> bool {
    kind.stored()
        .others
        .and_then(|others| others.former(1))
        .is_some_and(|first| fits(&first.kind, entity, state))
}

fn fits(kind: &Kind, entity: EntityId, state: &[u8]) -> bool {
    split_state(entity, state)
        .is_some_and(|(_, fields)| is_whole(kind.stored().shape, Reader::state(kind, fields)))
}

const NOT_FIRST: u8 = u8::MAX;

/// The place of `progress` among the fields of a call.
const PROGRESS_AT: usize = 2;
