//! Which description may follow another (Z10). Stored states, logged events and kept responses must read as before.

use assize_typed::modules::{Description, EventType, Field, IdType, IndexType, KindType, Type};

/// Each change that is not allowed, with its remedy.
pub(crate) fn breaches(old: &Description, new: &Description) -> Vec<String> {
    let mut found = Breaches { old, new, found: Vec::new() };
    if old.id != new.id {
        found.add(format!("the domain's number was {0}: set `const ID: u16 = {0};`", old.id));
    }
    for kind in &old.kinds {
        match new.kind(kind.number) {
            Some(now) => found.compare_kinds(kind, now),
            None => found.add(format!(
                "the kind `{}` ({}) is gone: keep its number, and an event or a `#[reach(…)]` that names it",
                kind.name, kind.number
            )),
        }
    }
    found.compare_names("the event ", &old.events, &new.events, |event| &event.name);
    for event in &old.events {
        new.events
            .iter()
            .filter(|now| now.name == event.name)
            .for_each(|now| found.compare_events(event, now));
    }
    found.compare_names("the reason ", &old.reasons, &new.reasons, |name| name);
    found.compare("response", &old.response, &new.response);
    found.found
}

struct Breaches<'a> {
    old: &'a Description,
    new: &'a Description,
    found: Vec<String>,
}

impl Breaches<'_> {
    fn add(&mut self, breach: String) {
        self.found.push(breach);
    }

    fn compare_kinds(&mut self, old: &KindType, new: &KindType) {
        let name = &old.name;
        if *name != new.name {
            return self.add(format!(
                "kind {} was `{name}`, and is `{}`: keep the name and the number of a kind",
                old.number, new.name
            ));
        }
        for (has_changed, what) in [
            (
                old.id != new.id || old.has_default != new.has_default,
                format!("other ids than {}", self.id_in_words(&old.id)),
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
                self.add(format!("`{name}` has {what}: keep the kind as it was, add a new one, and move the entities by a sweep"));
            }
        }
        self.compare_fields(name, &old.fields, &new.fields);
        for index in new.indexes.iter().filter(|index| index.numbered).map(|index| &index.name) {
            if old.indexes.iter().all(|known| known.name != *index || !known.numbered) {
                self.add(format!(
                    "`{name}` exists, so its index `{index}` cannot be `numbered`: only a new kind takes that mark"
                ));
            }
        }
        let mut indexes: Vec<&String> = old.indexes.iter().map(|index| &index.name).collect();
        indexes.sort();
        indexes.dedup();
        for index in indexes {
            let [was, is] = [old, new].map(|kind| kind.indexes.iter().filter(|it| it.name == *index));
            // The loop above has named a new mark, for which a new name is no remedy.
            let is_newly_numbered = is.clone().any(|it| it.numbered) && !was.clone().any(|it| it.numbered);
            if !is_newly_numbered && !was.eq(is) {
                self.add(format!("the index `{index}` of `{name}` has changed or is gone: keep it, and add one with a new name"));
            }
        }
    }

    fn compare_events(&mut self, old: &EventType, new: &EventType) {
        let name = &old.name;
        self.compare(name, &old.holds, &new.holds);
        if (old.reach == Some(0)) != (new.reach == Some(0)) {
            self.add(format!(
                "`#[query]` of `{name}` has changed, and rights depend on that: add a new event instead"
            ));
        } else if let Some(kib) = old.reach.filter(|_| new.reach < old.reach) {
            self.add(format!("the event `{name}` has less reach: keep `#[reach(kib = {kib})]`"));
        }
    }

    /// Names each one that is gone, and the first of the others that has lost its place.
    fn compare_names<T>(&mut self, what: &str, old: &[T], new: &[T], name: impl Fn(&T) -> &String) {
        let has = |all: &[T], wanted: &T| all.iter().any(|it| name(it) == name(wanted));
        for lost in old.iter().filter(|it| !has(new, it)).map(&name) {
            self.add(format!("{what}`{lost}` was removed or renamed: keep it, also if no rule uses it"));
        }
        // Behind one that is gone, only a change of their order counts.
        let has_all = old.iter().all(|it| has(new, it));
        let mut pairs =
            old.iter().filter(|it| has(new, it)).zip(new.iter().filter(|it| has_all || has(old, it)));
        if let Some((moved, _)) = pairs.find(|(old, new)| name(old) != name(new)) {
            self.add(format!(
                "{what}`{}` has moved: keep the order, and add new ones at the end",
                name(moved)
            ));
        }
    }

    /// Compares fields or variants, and returns the new ones. If one is gone, they may be its new names.
    fn compare_parts<'n>(&mut self, path: &str, old: &[Field], new: &'n [Field]) -> Vec<&'n Field> {
        self.compare_names(&format!("in `{path}`, "), old, new, |part| &part.name);
        let mut added = Vec::new();
        for new in new {
            let Some(old) = old.iter().find(|old| old.name == new.name) else {
                added.push(new);
                continue;
            };
            let path = format!("{path}.{}", old.name);
            self.compare(&path, &old.holds, &new.holds);
            if old.added != new.added {
                let remedy = if old.added { "keep" } else { "remove" };
                self.add(format!("`#[added]` decides the bytes of `{path}`: {remedy} that mark"));
            }
        }
        if new.len() - added.len() == old.len() { added } else { Vec::new() }
    }

    fn compare_fields(&mut self, path: &str, old: &[Field], new: &[Field]) {
        for field in self.compare_parts(path, old, new).iter().filter(|field| !field.added) {
            self.add(format!(
                "`{path}.{}` is new, so stored values lack it: make it an `Option` with `#[added]`",
                field.name
            ));
        }
    }

    fn compare(&mut self, path: &str, old: &Type, new: &Type) {
        match (old, new) {
            (Type::Struct(old), Type::Struct(new)) => self.compare_fields(path, old, new),
            (Type::Enum(old), Type::Enum(new)) => _ = self.compare_parts(path, old, new),
            (Type::Option(old), Type::Option(new)) => self.compare(path, old, new),
            (Type::List(old, was), Type::List(new, is)) | (Type::Array(old, was), Type::Array(new, is))
                if was == is =>
            {
                self.compare(path, old, new);
            }
            (Type::Tuple(old), Type::Tuple(new)) if old.len() == new.len() => {
                old.iter().zip(new).for_each(|(old, new)| self.compare(path, old, new));
            }
            _ if old == new => {}
            _ => self.add(format!(
                "`{path}` was {}, and is {}: keep its type, and add a field or a variant for the new one",
                in_words(old, self.old),
                in_words(new, self.new)
            )),
        }
    }

    fn id_in_words(&self, id: &IdType) -> String {
        match id {
            IdType::Number => "u64".into(),
            IdType::Text(most) => format!("Text<{most}>"),
            IdType::Key(key) => format!("the key {}", in_words(key, self.old)),
        }
    }
}

fn destination(kind: &KindType) -> Option<&str> {
    kind.call.as_ref().map(|call| call.to.as_str())
}

/// As an author writes it.
fn in_words(holds: &Type, description: &Description) -> String {
    let inner = |holds: &Type| in_words(holds, description);
    match holds {
        Type::Unit => "()".into(),
        Type::Bool => "bool".into(),
        Type::Unsigned(bits) => format!("u{bits}"),
        Type::Signed(bits) => format!("i{bits}"),
        Type::Decimal(scale) => format!("Decimal<{scale}>"),
        Type::Time => "Time".into(),
        Type::Uuid => "Uuid".into(),
        Type::Text(most) => format!("Text<{most}>"),
        Type::Label(most) => format!("Label<{most}>"),
        Type::Verbatim(most) => format!("Verbatim<{most}>"),
        Type::Id(number) => {
            format!("Id<{}> of kind {number}", description.kind(*number).map_or("", |kind| &kind.name))
        }
        Type::Option(value) => format!("Option<{}>", inner(value)),
        Type::List(item, most) => format!("List<{}, {most}>", inner(item)),
        Type::Array(item, count) => format!("[{}; {count}]", inner(item)),
        Type::Tuple(items) => format!("({})", items.iter().map(inner).collect::<Vec<_>>().join(", ")),
        Type::Struct(_) => "a struct".into(),
        Type::Enum(_) => "an enum".into(),
    }
}

/// What the old code runs under while new indexes are filled, if `new` has any for a kind that exists (Z11). It has the
/// new kinds, because such an index may use a new field.
pub(crate) fn filling(old: &Description, new: &Description) -> Option<Description> {
    let mut kinds = new.kinds.clone();
    for kind in &mut kinds {
        let before = old.kind(kind.number);
        kind.timer = before.is_some_and(|before| before.timer);
        let Some(before) = before else { continue };
        kind.sweeps.clone_from(&before.sweeps);
        for index in &mut kind.indexes {
            index.filling = before.indexes.iter().all(|known| known.name != index.name);
        }
    }
    let filling = Description { kinds, reaches: true, ..old.clone() };
    fills(&filling).then_some(filling)
}

/// What `new` runs under if it may follow `old` in all but the indexes that `old` is filling, and lacks those.
pub(crate) fn still_filling(old: &Description, new: &Description) -> Option<Description> {
    let mut next = Description { reaches: true, ..new.clone() };
    for kind in &mut next.kinds {
        let Some(before) = old.kind(kind.number) else { continue };
        let is_known = |index: &IndexType| before.indexes.iter().any(|known| known == index);
        if !kind.indexes.iter().all(is_known)
            || !kind.sweeps.iter().all(|number| before.sweeps.contains(number))
        {
            return None;
        }
        kind.indexes.extend(before.indexes.iter().filter(|index| index.filling).cloned());
        kind.sweeps.clone_from(&before.sweeps);
    }
    (fills(old) && breaches(old, &next).is_empty()).then_some(next)
}

pub(crate) fn fills(description: &Description) -> bool {
    description.kinds.iter().flat_map(|kind| &kind.indexes).any(|index| index.filling)
}

/// What the new code runs under: it runs each sweep that has not run, and remembers those that have.
pub(crate) fn following(old: &Description, mut new: Description) -> Result<Description, String> {
    new.reaches |= old.reaches;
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
    }
    Ok(new)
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

/// What earlier code runs under when it comes back: today's description, with its own timers, fuel and
/// internal events (Z12).
/// It goes on with an unfinished sweep that it has, too.
pub(crate) fn going_back(mut today: Description, earlier: &Description) -> Result<Description, String> {
    today.fuel = earlier.fuel;
    for (event, known) in today.events.iter_mut().zip(&earlier.events) {
        event.internal = known.internal;
    }
    for kind in &mut today.kinds {
        let known = earlier.kind(kind.number);
        if known.is_some_and(|known| known.fields != kind.fields) {
            return Err(format!(
                "the kind `{}` has changed, so the earlier code cannot read its states: \
                 revert the rule in the source, keep the type as it is, and publish that",
                kind.name
            ));
        }
        kind.timer = known.is_some_and(|known| known.timer);
        if let Some(known) = known {
            kind.call.clone_from(&known.call);
        }
        kind.sweeping =
            known.and_then(|known| known.sweeps.iter().copied().find(|number| !kind.sweeps.contains(number)));
        kind.sweeps.extend(kind.sweeping);
    }
    Ok(today)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(change: impl FnOnce(&mut Description)) -> Description {
        let json = assize_test_modules::Tally::times(1).indexed().description.to_string();
        let mut description = Description::from_json(json.as_bytes()).unwrap();
        description.events[0].reach = Some(8);
        change(&mut description);
        description
    }

    fn note(added: bool) -> Field {
        Field { name: "note".into(), holds: Type::Option(Type::Bool.into()), added }
    }

    #[test]
    fn z10_what_only_appends_may_follow() {
        let new = tally(|it| {
            it.kinds[0].fields.push(note(true));
            it.kinds[0].timer = true;
            it.kinds.push(KindType { number: 2, name: "other".into(), ..KindType::default() });
            it.events.push(EventType { name: "more".into(), ..it.events[1].clone() });
            it.events[0].reach = Some(9);
            it.reasons.push("more".into());
        });
        assert_eq!(breaches(&tally(|_| {}), &new), [""; 0]);
    }

    #[test]
    fn z10_each_breach_is_named_with_its_remedy() {
        for (new, words) in [
            (tally(|it| it.id = 9), "const ID: u16 = 700"),
            (tally(|it| it.kinds.clear()), "`counter` (1) is gone"),
            (tally(|it| it.kinds[0].name = "meter".into()), "was `counter`"),
            (tally(|it| it.kinds[0].id = IdType::Text(9)), "other ids than u64"),
            (tally(|it| it.kinds[0].partitioned = true), "another partition"),
            (tally(|it| it.kinds[0].compact = true), "`compact`"),
            (tally(|it| it.kinds[0].fields.push(note(false))), "with `#[added]`"),
            (tally(|it| it.kinds[0].fields.insert(0, note(true))), "`total` has moved"),
            (tally(|it| it.kinds[0].fields[0].added = true), "remove that mark"),
            (tally(|it| it.kinds[0].indexes[0].order[0].descends = true), "index `by_total`"),
            (tally(|it| it.events.swap(1, 2)), "`drop` has moved"),
            (tally(|it| it.events[0].reach = None), "kib = 8"),
            (tally(|it| it.events[1].reach = Some(0)), "`#[query]`"),
            (tally(|it| it.reasons.clear()), "`nothing` was removed"),
            (tally(|it| it.response = Type::Signed(64)), "was u64, and is i64"),
        ] {
            let found = breaches(&tally(|_| {}), &new);
            assert!(found.len() == 1 && found[0].contains(words), "{words}: {found:?}");
        }
    }

    #[test]
    fn z10_a_field_that_has_moved_hides_no_other_breach() {
        let new = tally(|it| {
            it.kinds[0].fields[0].holds = Type::Bool;
            it.kinds[0].fields.insert(0, note(false));
        });
        let found = breaches(&tally(|_| {}), &new).join("\n");
        assert!(
            ["`total` has moved", "and is bool", "`counter.note` is new"].iter().all(|it| found.contains(it)),
            "{found}"
        );
    }

    #[test]
    fn a29_only_a_new_kind_gets_a_numbered_index() {
        let new = tally(|it| it.kinds[0].indexes[0].numbered = true);
        let found = breaches(&tally(|it| it.kinds[0].indexes.clear()), &new);
        assert!(found.len() == 1 && found[0].contains("cannot be `numbered`"), "{found:?}");
        assert_eq!(breaches(&tally(|_| {}), &new), found);
        assert!(breaches(&new, &tally(|_| {}))[0].contains("has changed"));
        assert_eq!([breaches(&tally(|it| it.kinds.clear()), &new), breaches(&new, &new)].concat(), [""; 0]);
    }

    #[test]
    fn z11_a_sweep_runs_again_only_if_it_has_not_ended() {
        let new = tally(|it| it.kinds[0].sweeps = vec![2]);
        let mut sweeping = following(&tally(|_| {}), new.clone()).unwrap();
        assert_eq!(sweeping.kinds[0].sweeping, Some(2));
        let without = following(&sweeping, tally(|_| {})).unwrap();
        assert_eq!(following(&without, new.clone()).unwrap().kinds[0].sweeping, None);
        forget_sweeps(&mut sweeping);
        assert_eq!(following(&sweeping, new).unwrap().kinds[0].sweeping, Some(2));
    }

    #[test]
    fn z11_an_unfinished_sweep_is_neither_overtaken_nor_lost_by_going_back() {
        let with_sweep = |number| tally(|it| it.kinds[0].sweeps = vec![number]);
        let stuck = following(&tally(|_| {}), with_sweep(2)).unwrap();
        let mut inherited = stuck.clone();
        forget_sweeps(&mut inherited);
        let is_refused = |next| abandons_sweep(&stuck, &following(&inherited, next).unwrap()).is_some();
        assert_eq!([with_sweep(2), with_sweep(3), tally(|_| {})].map(is_refused), [false, true, true]);
        let back_to = |earlier| going_back(inherited.clone(), &earlier).unwrap().kinds[0].sweeping;
        assert_eq!([with_sweep(2), tally(|_| {})].map(back_to), [Some(2), None]);
    }

    #[test]
    fn z12_earlier_code_comes_back_unless_a_kind_has_changed() {
        let earlier = tally(|_| {});
        let today = tally(|it| it.reasons.push("more".into()));
        assert_eq!(going_back(today.clone(), &earlier), Ok(today));
        assert_eq!(going_back(tally(|it| it.events[1].internal = true), &earlier).as_ref(), Ok(&earlier));
        assert!(
            going_back(tally(|it| it.kinds[0].fields.push(note(true))), &earlier)
                .unwrap_err()
                .contains("`counter`")
        );
    }
}
