//! The description that new code runs under. It inherits what the source no longer says, and old bytes still need.

use assize_typed::modules::{
    Description, EventType, Field, IndexType, KindType, LayoutNumber, LayoutType, Type,
};

use super::compare::{is_same_event, keeps_bytes, keeps_index};
use super::events::formers_of;

/// Says of an index, by its kind and its name, whether a migration moves any entity in it.
pub(crate) type Moves<'a> = &'a dyn Fn(u8, &str) -> bool;

/// What the first version of a domain follows.
pub(crate) fn blank(first: &Description) -> Description {
    Description { kinds: Vec::new(), events: Vec::new(), reasons: Vec::new(), ..first.clone() }
}

/// What the new code runs under: it runs each sweep that has not run, and remembers those that have.
pub(crate) fn following(
    old: &Description,
    source: &Description,
    moves: Moves<'_>,
) -> Result<Description, String> {
    let mut new = following_types(old, source, moves);
    for kind in &mut new.kinds {
        let Some(before) = old.kind(kind.number) else { continue };
        kind.sweeps.retain(|number| !before.sweeps.contains(number));
        if kind.sweeps.len() > 1 {
            return Err(format!(
                "`{}` has the sweeps {:?}, and none of them has ended: publish one at a time",
                kind.name, kind.sweeps
            ));
        }
        kind.sweeping = kind.sweeps.pop();
        kind.sweeps = before.sweeps.iter().copied().chain(kind.sweeping).collect();
        new.reaches |= kind.sweeping.is_some();
        if let Some(index) = kind.indexes.iter().find(|it| it.numbered && moves(kind.number, &it.name)) {
            return Err(format!(
                "the migration of `{}` changes a field of its `numbered` index `{}`: keep those values, or drop the index",
                kind.name, index.name
            ));
        }
    }
    // A mended backfill might bring other migrations, and that index has the results of these.
    if has_index_of_migration(&new) && new.kinds.iter().any(|kind| kind.sweeping.is_some()) {
        return Err(
            "it has a new backfill, and a migration that needs an index built: publish one at a time".into(),
        );
    }
    Ok(new)
}

/// The same with the sweeps of the source.
pub(crate) fn following_types(old: &Description, source: &Description, moves: Moves<'_>) -> Description {
    let mut new = source.clone();
    new.reaches |= old.reaches || new.kinds.iter().any(|kind| kind.layout.0 > 1);
    for kind in &mut new.kinds {
        let declared = std::mem::take(&mut kind.formers);
        if let Some(before) = old.kind(kind.number) {
            follow_kind(before, kind, moves);
        }
        for former in &mut kind.formers {
            former.migrates = declared.iter().any(|declared| declared.number == former.number);
        }
    }
    for event in &mut new.events {
        follow_event(old.events.iter().find(|old| is_same_event(old, event)), event);
    }
    new.former_responses = old.former_responses.clone();
    new.former_responses.extend(replaced(Some(&old.response), Some(&new.response)));
    new
}

fn follow_kind(before: &KindType, kind: &mut KindType, moves: Moves<'_>) {
    let is_kept =
        |index: &IndexType| keeps_index(before, kind, &index.name) && !moves(kind.number, &index.name);
    let (kept, dropped): (Vec<IndexType>, Vec<IndexType>) = before.indexes.iter().cloned().partition(is_kept);
    for index in &mut kind.indexes {
        let alternate_in =
            |all: &[IndexType]| all.iter().find(|it| it.name == index.name).map(|it| it.alternate);
        index.alternate = alternate_in(&kept).or(alternate_in(&dropped).map(|it| !it)).unwrap_or(false);
    }
    let layout_with = |indexes| LayoutType {
        number: before.layout,
        holds: Type::Struct(before.fields.clone()),
        indexes,
        ..LayoutType::default()
    };
    kind.emptying = if dropped.is_empty() { before.emptying.clone() } else { Some(layout_with(dropped)) };
    kind.formers.clone_from(&before.formers);
    if kind.layout > before.layout {
        kind.formers.push(LayoutType { stored: true, ..layout_with(kept) });
    }
}

fn follow_event(before: Option<&EventType>, event: &mut EventType) {
    let Some(before) = before else {
        event.formers = formers_of(None, event);
        return;
    };
    let mut was: Vec<String> =
        before.was.iter().chain(&event.was).filter(|it| **it != event.name).cloned().collect();
    was.sort();
    was.dedup();
    if event.retired {
        // A retry must still find its bytes, and its first answer.
        *event = EventType { name: event.name.clone(), was, retired: true, ..before.clone() };
        return;
    }
    event.was = was;
    event.formers = formers_of(Some(before), event);
    event.former_responses = before.former_responses.clone();
    event.former_responses.extend(replaced(before.response.as_ref(), event.response.as_ref()));
}

/// The old type of a response, if the new one does not read what was kept of that.
fn replaced(old: Option<&Type>, new: Option<&Type>) -> Option<Type> {
    old.filter(|old| !new.is_some_and(|new| keeps_bytes(old, new))).cloned()
}

/// The same description once its walk and its sweeps are over. It may still have filled indexes for later rules.
pub(crate) fn at_rest(mut description: Description) -> Description {
    for kind in &mut description.kinds {
        kind.sweeping = None;
        kind.emptying = None;
        kind.indexes.iter_mut().for_each(|index| index.filling = false);
        for former in &mut kind.formers {
            former.stored = false;
            former.indexes.clear();
        }
    }
    description
}

pub(crate) fn raises_layout(old: &Description, new: &Description) -> bool {
    new.kinds.iter().any(|kind| old.kind(kind.number).is_some_and(|before| before.layout < kind.layout))
}

/// Whether some entities may have an earlier layout.
pub(crate) fn migrates(description: &Description) -> bool {
    description.kinds.iter().flat_map(|kind| &kind.formers).any(|former| former.stored)
}

/// Whether an index relies on its migration to keep some fields. A function that takes over must keep them, too.
pub(crate) fn migrates_within_index(description: &Description) -> bool {
    let formers = description.kinds.iter().flat_map(|kind| &kind.formers);
    let indexes = formers.flat_map(|former| &former.indexes);
    indexes.flat_map(|index| index.equal.iter().chain(&index.order)).any(|field| !field.of_key)
}

pub(crate) fn empties(description: &Description) -> bool {
    description.kinds.iter().any(|kind| kind.emptying.is_some())
}

/// Whether entries follow from the results of migrations, so that no other code may take the place of this.
pub(crate) fn awaits_walk(description: &Description) -> bool {
    has_index_of_migration(description)
        || description.kinds.iter().flat_map(|kind| &kind.emptying).any(|it| it.migrates)
}

fn has_index_of_migration(description: &Description) -> bool {
    let has =
        |kind: &KindType| kind.formers.iter().any(|it| it.stored && it.indexes.len() < kind.indexes.len());
    description.kinds.iter().any(has)
}

/// Why `next` cannot take over the walk of `old`, which has not ended.
pub(crate) fn obstacle(old: &Description, next: &Description) -> Option<String> {
    if !migrates(old) && !empties(old) {
        return None;
    }
    next.kinds.iter().find_map(|kind| {
        let before = old.kind(kind.number)?;
        if let Some(former) = kind.formers.iter().find(|former| former.stored && !former.migrates) {
            return Some(format!(
                "some `{}` still has layout {}: keep the function from that",
                kind.name, former.number
            ));
        }
        let has_other_indexes =
            kind.emptying != before.emptying || kind.indexes.len() != before.indexes.len();
        has_other_indexes.then(|| "a migration is stuck: mend it first, and then change the indexes".into())
    })
}

/// The sweeps of this version have not ended. So a later module that has them goes on with them.
pub(crate) fn forget_sweeps(description: &mut Description) {
    for kind in &mut description.kinds {
        let unfinished = kind.sweeping.take();
        kind.sweeps.retain(|number| Some(*number) != unfinished);
    }
}

/// Why `next` must not follow a version whose sweep is stuck. Its rules would take that sweep for complete.
pub(crate) fn abandons_sweep(stuck: &Description, next: &Description) -> Option<String> {
    stuck.kinds.iter().find_map(|kind| {
        let number = kind.sweeping.filter(|_| next.kind(kind.number).is_none_or(|next| next.sweeping != kind.sweeping))?;
        Some(format!(
            "sweep {number} of `{}` is stuck, and this module lacks it: mend that sweep, or give it up with `--back`",
            kind.name
        ))
    })
}

/// Whether a replica needs version 10 of the engine to read it.
pub(crate) fn needs_changes_of_types(description: &Description) -> bool {
    let has_changed = |event: &EventType| {
        event.retired
            || !event.was.is_empty()
            || event.layout.0 > 1
            || event.response.is_some()
            || has_marks(&event.holds)
    };
    description.kinds.iter().any(has_changed_kind)
        || description.events.iter().any(has_changed)
        || has_marks(&description.response)
        || !description.former_responses.is_empty()
        || !description.renamed_reasons.is_empty()
}

/// Whether anything was done to it but to append.
pub(super) fn has_changed_kind(kind: &KindType) -> bool {
    kind.was.is_some()
        || kind.layout != LayoutNumber::default()
        || kind.filling.is_some()
        || kind.emptying.is_some()
        || kind.indexes.iter().any(|index| index.alternate)
        || kind.fields.iter().any(is_marked)
}

fn is_marked(field: &Field) -> bool {
    field.was.is_some() || field.retired || has_marks(&field.holds)
}

fn has_marks(holds: &Type) -> bool {
    match holds {
        Type::Option(inner) | Type::List(inner, _) | Type::Array(inner, _) => has_marks(inner),
        Type::Tuple(items) => items.iter().any(has_marks),
        Type::Struct(fields) | Type::Enum(fields) => fields.iter().any(is_marked),
        _ => false,
    }
}
