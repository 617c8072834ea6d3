//! What the old code runs under while the indexes of the new code are filled (Z11, Z44).

use assize_typed::modules::{Description, IndexType, KindType, LayoutType, Type};

use super::compare::breaches;
use super::following::{empties, following_types, has_changed_kind, migrates};
use super::language::Language;

/// Whether the kind has no entries of this index so far.
fn lacks(before: &KindType, index: &IndexType) -> bool {
    before
        .indexes
        .iter()
        .all(|known| known.name != index.name || known.alternate != index.alternate || known.filling)
}

/// `new` as if it filled its indexes itself. A search or a dry run uses it so.
pub(crate) fn unfilled(old: &Description, mut new: Description) -> Description {
    for kind in &mut new.kinds {
        let Some(before) = old.kind(kind.number) else { continue };
        kind.indexes.iter_mut().for_each(|index| index.filling = lacks(before, index));
    }
    new
}

/// What the old code runs under, if `new` has indexes to be filled. It has the new kinds, because such an index may use
/// a new field.
pub(crate) fn filling(old: &Description, new: &Description) -> Option<Description> {
    let mut kinds = unfilled(old, new.clone()).kinds;
    kinds.iter().flat_map(|kind| &kind.indexes).find(|index| index.filling)?;
    for kind in &mut kinds {
        let before = old.kind(kind.number);
        kind.timer = before.is_some_and(|before| before.timer);
        let Some(before) = before else { continue };
        kind.sweeps.clone_from(&before.sweeps);
        kind.sweeping = None;
        if has_changed_kind(kind) {
            *kind = KindType { filling: beside(before, kind), ..before.clone() };
        }
    }
    Some(Description { kinds, reaches: true, ..old.clone() })
}

/// The old code cannot read such a kind, so that is only the source of entries. One that migrates is there even without
/// an index: each write must then show that its migration succeeds.
fn beside(before: &KindType, kind: &KindType) -> Option<LayoutType> {
    let unfilled = kind.indexes.iter().filter(|index| index.filling);
    let layout = LayoutType {
        number: kind.layout,
        holds: Type::Struct(kind.fields.clone()),
        migrates: kind.layout > before.layout,
        indexes: unfilled.map(|index| IndexType { filling: false, ..index.clone() }).collect(),
        ..LayoutType::default()
    };
    (layout.migrates || !layout.indexes.is_empty()).then_some(layout)
}

/// Whether it fills an index of its own types.
pub(crate) fn fills(description: &Description) -> bool {
    description.kinds.iter().flat_map(|kind| &kind.indexes).any(|index| index.filling)
}

/// Whether it fills indexes for other types than its own.
pub(crate) fn fills_for_next(description: &Description) -> bool {
    description.kinds.iter().any(|kind| kind.filling.is_some())
}

/// Whether those are just the ones that `new` lacks. `old` is at rest.
pub(crate) fn is_filled_for(old: &Description, new: &Description) -> bool {
    let is_alike = |wanted: &KindType| {
        old.kind(wanted.number).and_then(|it| it.filling.as_ref()) == wanted.filling.as_ref()
    };
    filling(old, new).is_some_and(|wanted| !fills(&wanted) && wanted.kinds.iter().all(is_alike))
}

/// What the old code runs under once other rules are wanted: it empties those indexes again.
pub(crate) fn abandoning(mut old: Description) -> Description {
    for kind in &mut old.kinds {
        kind.emptying = kind.filling.take();
    }
    old
}

/// What `new` runs under if it may follow `old` in all but the indexes that `old` is filling, and lacks those.
pub(crate) fn still_filling(old: &Description, new: &Description) -> Option<Description> {
    let mut source = Description { reaches: true, ..new.clone() };
    for kind in &mut source.kinds {
        let Some(before) = old.kind(kind.number) else { continue };
        let is_whole =
            |index: &IndexType| before.indexes.iter().any(|it| it.name == index.name && !it.filling);
        if !kind.indexes.iter().all(is_whole)
            || !kind.sweeps.iter().all(|number| before.sweeps.contains(number))
        {
            return None;
        }
        kind.indexes.extend(before.indexes.iter().filter(|index| index.filling).cloned());
        kind.sweeps.clone_from(&before.sweeps);
    }
    let may_follow = fills(old) && !fills_for_next(old) && breaches(old, &source, Language::Rust).is_empty();
    may_follow
        .then(|| following_types(old, &source, &|_, _| false))
        .filter(|next| !migrates(next) && !empties(next))
}
