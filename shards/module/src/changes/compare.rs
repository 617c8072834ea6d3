//! The changes that would misread stored states or logged events (Z10).
//!
//! Stored bytes hold no names, and a text or a list holds its length and not its limit. So those may change (Z39, Z40).

use std::cmp::Ordering;

use assize_typed::modules::{
    Description, EventType, Field, IndexField, IndexType, KindType, LayoutNumber, LayoutType, Type,
};

use super::events::{are_disjoint, formers_of, is_taken};
use super::language::Language;

/// Each change that is not allowed, with its remedy.
pub(crate) fn breaches(old: &Description, new: &Description, language: Language) -> Vec<String> {
    let mut found =
        Breaches { old: &old.kinds, new: &new.kinds, language, remedy: String::new(), found: Vec::new() };
    if old.id != new.id {
        let setting = language.either(format!("const ID: u16 = {};", old.id), format!("id: {}", old.id));
        found.add(format!("the domain's number was {}: set `{setting}`", old.id));
    }
    for kind in &old.kinds {
        let naming = language.either(
            "keep its number, and an event or a `#[reach(…)]` that names it",
            "keep it, with its number",
        );
        match new.kind(kind.number) {
            Some(now) => found.compare_kinds(kind, now),
            None => found.add(format!("the kind `{}` ({}) is gone: {naming}", kind.name, kind.number)),
        }
    }
    found.compare_all_events(&old.events, &new.events);
    let is_reason = |old: &String, now: &String| old == now || new.renamed_reasons.get(now) == Some(old);
    found.compare_order("the reason ", &old.reasons, &new.reasons, String::clone, is_reason, |name| {
        let was = language.either(language.was(name), format!("`renamedReasons: {{ NEW: \"{name}\" }}`"));
        format!("keep it, also if no rule uses it, or give its new name {was}")
    });
    found.found
}

/// Whether the new type reads all bytes of the old one alike, under the same names or former ones.
pub(super) fn keeps_bytes(old: &Type, new: &Type) -> bool {
    let mut found =
        Breaches { old: &[], new: &[], language: Language::Rust, remedy: String::new(), found: Vec::new() };
    found.compare("", old, new);
    found.found.is_empty()
}

/// Whether an index has the same entries in the new kind, provided that a migration keeps the values of its fields.
pub(super) fn keeps_index(old: &KindType, new: &KindType, name: &str) -> bool {
    let keeps_column = |was: &IndexField, is: &IndexField| {
        let keeps_field = |(before, now): (&Field, &Field)| {
            let is_same = if old.layout == new.layout { was.at == is.at } else { now.is_named(&before.name) };
            is_same && sorts_alike(&before.holds, &now.holds)
        };
        (was.of_key, was.needed, was.descends) == (is.of_key, is.needed, is.descends)
            && if was.of_key {
                was.at == is.at
            } else {
                old.fields.get(was.at).zip(new.fields.get(is.at)).is_some_and(keeps_field)
            }
    };
    let keeps = |was: &&IndexType, is: &&IndexType| {
        (was.appends, was.numbered) == (is.appends, is.numbered)
            && are_pairs(&was.equal, &is.equal, keeps_column)
            && are_pairs(&was.order, &is.order, keeps_column)
    };
    let [was, is] = [old, new].map(|kind| Vec::from_iter(kind.indexes.iter().filter(|it| it.name == name)));
    are_pairs(&was, &is, keeps)
}

pub(super) fn are_pairs<T>(one: &[T], other: &[T], is_pair: impl Fn(&T, &T) -> bool) -> bool {
    one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_pair(one, other))
}

/// An entry pads each field to its limit, and has only the number of a variant.
fn sorts_alike(old: &Type, new: &Type) -> bool {
    match (old, new) {
        (Type::Enum(_), Type::Enum(_)) => true,
        (Type::Option(old), Type::Option(new)) => sorts_alike(old, new),
        (Type::Array(old, was), Type::Array(new, is)) => was == is && sorts_alike(old, new),
        (Type::Tuple(old), Type::Tuple(new)) => are_pairs(old, new, sorts_alike),
        _ => old == new,
    }
}

pub(super) fn is_same_event(old: &EventType, new: &EventType) -> bool {
    old.name == new.name || new.was.contains(&old.name)
}

struct Breaches<'a> {
    old: &'a [KindType],
    new: &'a [KindType],
    language: Language,
    /// What allows any change of the type that is being compared.
    remedy: String,
    found: Vec<String>,
}

/// Kinds and events.
impl Breaches<'_> {
    fn compare_kinds(&mut self, old: &KindType, new: &KindType) {
        let name = &old.name;
        let language = self.language;
        if *name != new.name && new.was.as_ref() != Some(name) {
            let was = language.either(language.was(name), format!("`was: \"{name}\"`"));
            let change = format!("kind {} was `{name}`, and is `{}`", old.number, new.name);
            self.add(format!("{change}: give it {was} if you have renamed it, or else another number"));
        }
        for (has_changed, what) in [
            (
                old.id != new.id || old.has_default != new.has_default,
                format!("other ids than {}", language.id(&old.id, self.old)),
            ),
            (
                old.partitioned != new.partitioned || old.partition != new.partition,
                "another partition".into(),
            ),
            (old.compact != new.compact, "a change of `compact`".into()),
            // An open call would reach a second receiver, which does not know its key.
            (destination(old) != destination(new), "another destination for its calls".into()),
        ] {
            if has_changed {
                self.add(format!("`{name}` has {what}: keep the kind as it was, add a new one, and move the entities by a backfill"));
            }
        }
        let [before, now] = [old, new].map(|kind| LayoutType {
            number: kind.layout,
            holds: Type::Struct(kind.fields.clone()),
            ..LayoutType::default()
        });
        self.remedy = format!("give `{name}` {}", language.migration_of(new, old.layout, next(old.layout)));
        self.compare_layouts(name, [&before, &now], [&old.formers, &new.formers]);
        if new.layout > old.layout && new.former(old.layout).is_none() {
            let migration = language.migration_of(new, old.layout, new.layout);
            self.add(format!(
                "`{name}` is stored in layout {}, and has no function from that: write {migration}",
                old.layout
            ));
        }
        for index in new.indexes.iter().filter(|index| index.numbered).map(|index| &index.name) {
            if !keeps_index(old, new, index) {
                self.add(format!(
                    "`{name}` exists, so its new or changed index `{index}` cannot be `numbered`: only a new kind takes that mark"
                ));
            }
        }
    }

    fn compare_all_events(&mut self, old: &[EventType], new: &[EventType]) {
        let language = self.language;
        self.compare_order(
            "the event ",
            old,
            new,
            |event| event.name.clone(),
            is_same_event,
            |name| {
                let retired = language.either("`Name(RetiredEvent)`".into(), format!("`{name}: retired`"));
                format!("keep its place with {retired}, or give its new name {}", language.was(name))
            },
        );
        for event in new {
            let before = old.iter().find(|old| is_same_event(old, event));
            if let Some(other) = old.iter().find(|it| it.was.contains(&event.name) && Some(*it) != before) {
                self.add(format!(
                    "the event `{}` was once called `{}`, and rights may still name it so: choose another name",
                    other.name, event.name
                ));
            }
            if !event.retired {
                // A cluster that never had a retired event does not know its type.
                self.compare_events(before.filter(|before| before.holds != Type::Unit), event);
            }
        }
    }

    fn compare_events(&mut self, old: Option<&EventType>, new: &EventType) {
        let name = &new.name;
        let language = self.language;
        let formers = formers_of(old, new);
        for (at, former) in formers.iter().enumerate().filter(|(_, former)| former.migrates) {
            let later = formers[at + 1..].iter().filter(|it| is_taken(it)).map(|it| (it.number, &it.holds));
            if let Some((number, _)) =
                later.chain([(new.layout, &new.holds)]).find(|(_, it)| !are_disjoint(&former.holds, it))
            {
                self.add(format!(
                    "the same JSON could be layout {} or {number} of the event `{name}`: give a field whose meaning has \
                     changed a new name. If the new layout only takes more values, remove the function",
                    former.number
                ));
            }
        }
        let Some(old) = old else { return };
        let [before, now] = [old, new].map(|event| LayoutType {
            number: event.layout,
            holds: event.holds.clone(),
            ..LayoutType::default()
        });
        self.remedy = format!(
            "give `{name}` {} if it only takes more values, or else {}",
            language.layout(next(old.layout)),
            language.migration(old.layout, next(old.layout))
        );
        self.compare_layouts(name, [&before, &now], [&old.formers, &new.formers]);
        if !old.retired && formers.iter().any(|former| former.number == old.layout && !is_taken(former)) {
            let migration = language.migration(old.layout, new.layout);
            self.add(format!(
                "clients send layout {} of the event `{name}`, which the new one does not take: write {migration}",
                old.layout
            ));
        }
        if (old.reach == Some(0)) != (new.reach == Some(0)) {
            let query = language.either("`#[query]`", "`query`");
            self.add(format!(
                "{query} of `{name}` has changed, and rights depend on that: add a new event instead"
            ));
        } else if let Some(kib) = old.reach.filter(|_| new.reach < old.reach) {
            let reach =
                language.either(format!("#[reach(kib = {kib})]"), format!("reach(…, {{ kib: {kib} }})"));
            self.add(format!("the event `{name}` has less reach: keep `{reach}`"));
        }
    }

    /// Each pair has what the cluster knows, and what the source says.
    fn compare_layouts(
        &mut self,
        name: &str,
        [old, new]: [&LayoutType; 2],
        [known, declared]: [&[LayoutType]; 2],
    ) {
        let language = self.language;
        match new.number.cmp(&old.number) {
            Ordering::Less => self.add(format!(
                "`{name}` has layout {} in the cluster, and {} here: publish the newest source, which has {}",
                old.number,
                new.number,
                language.layout(old.number)
            )),
            Ordering::Equal => self.compare(name, &old.holds, &new.holds),
            Ordering::Greater => {}
        }
        for declared in declared {
            if let Some(known) = known.iter().chain([old]).find(|known| known.number == declared.number) {
                self.remedy = format!("declare layout {} in `from` as the cluster has it", known.number);
                self.compare(&format!("{name} (layout {})", known.number), &known.holds, &declared.holds);
            }
        }
    }
}

/// Types.
impl Breaches<'_> {
    fn add(&mut self, breach: String) {
        self.found.push(breach);
    }

    /// Names each one that is gone, and the first of the others that has lost its place.
    fn compare_order<T>(
        &mut self,
        what: &str,
        old: &[T],
        new: &[T],
        name: impl Fn(&T) -> String,
        is_same: impl Fn(&T, &T) -> bool,
        remedy: impl Fn(&str) -> String,
    ) {
        let stays = |old: &&T| new.iter().any(|new| is_same(old, new));
        for lost in old.iter().filter(|it| !stays(it)).map(&name) {
            self.add(format!("{what}`{lost}` was removed or renamed: {}", remedy(&lost)));
        }
        // Behind one that is gone, only a change of their order counts.
        let has_all = old.iter().all(|it| stays(&it));
        let known = new.iter().filter(|new| has_all || old.iter().any(|old| is_same(old, new)));
        if let Some((moved, _)) = old.iter().filter(stays).zip(known).find(|(old, new)| !is_same(old, new)) {
            self.add(format!(
                "{what}`{}` has moved: keep the order, and add new ones at the end",
                name(moved)
            ));
        }
    }

    /// Compares fields or variants, and returns the new ones. If one is gone, they may be its new names.
    fn compare_parts<'n>(
        &mut self,
        path: &str,
        old: &[Field],
        new: &'n [Field],
        are_fields: bool,
    ) -> Vec<&'n Field> {
        let language = self.language;
        let remedy = self.remedy.clone();
        let is_same = |old: &Field, new: &Field| new.is_named(&old.name);
        self.compare_order(
            &format!("in `{path}`, "),
            old,
            new,
            |part| part.name.clone(),
            is_same,
            |name| {
                let retired = language.either(
                    ", or keep its place with `Retired<…>`",
                    ", or keep its place with `t.retired(…)`",
                );
                format!(
                    "give its new name {}{}, or {remedy}",
                    language.was(name),
                    if are_fields { retired } else { "" }
                )
            },
        );
        let mut added = Vec::new();
        for new in new {
            let Some(old) = old.iter().find(|old| is_same(old, new)) else {
                added.push(new);
                continue;
            };
            let path = format!("{path}.{}", old.name);
            self.compare(&path, &old.holds, &new.holds);
            if old.added != new.added {
                let remedy = if old.added { "keep" } else { "remove" };
                self.add(format!("{} decides the bytes of `{path}`: {remedy} that mark", language.added()));
            }
            if old.retired && !new.retired {
                self.add(format!("`{path}` is retired, so its values are lost: keep it so, and add a field"));
            }
        }
        if new.len() - added.len() == old.len() { added } else { Vec::new() }
    }

    fn compare(&mut self, path: &str, old: &Type, new: &Type) {
        // Above 255 a length takes a second byte.
        let is_raised = |was: &u16, is: &u16| was <= is && (*was > 255) == (*is > 255);
        match (old, new) {
            (Type::Struct(old), Type::Struct(new)) => {
                for field in self.compare_parts(path, old, new, true).iter().filter(|field| !field.added) {
                    let added = self
                        .language
                        .either("make it an `Option` with `#[added]`", "append it as `t.added(…)`");
                    self.add(format!(
                        "`{path}.{}` is new, so stored values lack it: {added}, or {}",
                        field.name, self.remedy
                    ));
                }
            }
            (Type::Enum(old), Type::Enum(new)) => _ = self.compare_parts(path, old, new, false),
            (Type::Option(old), Type::Option(new)) => self.compare(path, old, new),
            (Type::List(old, was), Type::List(new, is)) if is_raised(was, is) => self.compare(path, old, new),
            (Type::Array(old, was), Type::Array(new, is)) if was == is => self.compare(path, old, new),
            (Type::Tuple(old), Type::Tuple(new)) if old.len() == new.len() => {
                old.iter().zip(new).for_each(|(old, new)| self.compare(path, old, new));
            }
            (Type::Text(was), Type::Text(is)) if is_raised(was, is) => {}
            (Type::Label(was), Type::Label(is)) | (Type::Verbatim(was), Type::Verbatim(is)) if was <= is => {}
            _ if old == new => {}
            _ => self.add(format!(
                "`{path}` was {}, and is {}, which has other bytes: {}",
                self.language.holds(old, self.old),
                self.language.holds(new, self.new),
                self.remedy
            )),
        }
    }
}

fn destination(kind: &KindType) -> Option<&str> {
    kind.call.as_ref().map(|call| call.to.as_str())
}

fn next(layout: LayoutNumber) -> LayoutNumber {
    LayoutNumber(layout.0 + 1)
}
