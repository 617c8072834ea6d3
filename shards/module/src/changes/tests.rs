//! Which descriptions may follow each other, and what they inherit.

use assize_test_modules::meters::{Amount, Meters, Number};
use assize_typed::modules::{
    Description, EventType, Field, IdType, KindType, LayoutNumber, LayoutType, Type,
};

use super::{
    Language, Plan, abandons_sweep, at_rest, blank, filling, forget_sweeps, going_back, is_filled_for,
};

fn breaches(old: &Description, new: &Description) -> Vec<String> {
    super::breaches(old, new, Language::Rust)
}

fn following(old: &Description, new: Description) -> Result<Description, String> {
    super::following(old, &new, &|_, _| false)
}

fn tally(change: impl FnOnce(&mut Description)) -> Description {
    let json = assize_test_modules::Tally::times(1).indexed().description.to_string();
    let mut description = Description::from_json(json.as_bytes()).unwrap();
    description.events[0].reach = Some(8);
    change(&mut description);
    description
}

fn note(added: bool) -> Field {
    Field { name: "note".into(), holds: Type::Option(Type::Bool.into()), added, ..Field::default() }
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
        (tally(|it| it.events.swap(1, 2)), "`drop` has moved"),
        (tally(|it| it.events[0].reach = None), "kib = 8"),
        (tally(|it| it.events[1].reach = Some(0)), "`#[query]`"),
        (tally(|it| it.reasons.clear()), "`nothing` was removed"),
        (tally(|it| it.kinds[0].fields[0].holds = Type::Signed(64)), "was u64, and is i64"),
        (tally(|it| it.kinds[0].fields[0].name = "sum".into()), "`#[was(\"total\")]`"),
        (tally(|it| it.kinds[0].layout = LayoutNumber(2)), "`#[layout(2, from(1, function))]`"),
        (tally(|it| _ = it.events.pop()), "`Name(RetiredEvent)`"),
        (tally(|it| amount(it).holds = Type::Unsigned(128)), "`#[layout(2)]` if it only takes more values"),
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
    assert_eq!(breaches(&new, &tally(|_| {})), [""; 0], "it is built anew without that mark");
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

/// The second field of the first event.
fn amount(description: &mut Description) -> &mut Field {
    let Type::Struct(fields) = &mut description.events[0].holds else { unreachable!() };
    &mut fields[1]
}

fn source(meters: &Meters) -> Description {
    let mut description = Description::from_json(meters.description().to_string().as_bytes()).unwrap();
    let of_kinds = description.kinds.iter_mut().flat_map(|kind| &mut kind.formers);
    of_kinds
        .chain(description.events.iter_mut().flat_map(|event| &mut event.formers))
        .for_each(|it| it.migrates = true);
    description
}

/// What is in force after these have been published in turn.
fn published(all: &[&Meters]) -> Description {
    all.iter().fold(blank(&source(all[0])), |old, next| {
        assert_eq!(breaches(&old, &source(next)), [""; 0]);
        at_rest(following(&old, source(next)).unwrap())
    })
}

fn changed(change: impl FnOnce(&mut Meters)) -> Meters {
    let mut meters = Meters::first();
    change(&mut meters);
    meters
}

fn in_cents() -> Meters {
    Meters::first().migrated(vec![Number::of("cents", 16, 0)], 0, 100)
}

#[test]
fn z47_all_breaches_come_at_once_in_the_language_of_the_author() {
    let new = tally(|it| {
        it.kinds[0].name = "meter".into();
        it.kinds[0].fields[0].holds = Type::List(Type::Text(9).into(), 3);
        it.kinds[0].fields.push(note(false));
        it.events.pop();
        it.events[0].reach = None;
        it.reasons.clear();
    });
    let found = super::breaches(&tally(|_| {}), &new, Language::TypeScript).join("\n");
    let remedies = [
        "`was: \"counter\"`",
        "was t.u64, and is t.list(t.text(9), 3)",
        "`layout(2, { … }).from(1, { … }, (old) => …)`",
        "`t.added(…)`",
        "`custom: retired`",
        "`reach(…, { kib: 8 })`",
        "`renamedReasons: { NEW: \"nothing\" }`",
    ];
    assert!(remedies.iter().all(|it| found.contains(it)) && !found.contains("#["), "{found}");
}

#[test]
fn z40_a_limit_may_rise_while_its_length_keeps_its_bytes_and_a_retired_field_stays_so() {
    let with_note = |note_bytes| source(&changed(|it| it.note_bytes = note_bytes));
    let is_refused = |(old, new)| !breaches(&with_note(old), &with_note(new)).is_empty();
    assert_eq!([(8, 255), (256, 999), (255, 256), (8, 7)].map(is_refused), [false, false, true, true]);
    let retired = changed(|it| it.state.fields[1].is_retired = true);
    let found = breaches(&published(&[&Meters::first(), &retired]), &source(&Meters::first()));
    assert!(found[0].contains("`meter.tier` is retired"), "{found:?}");
}

#[test]
fn z39_a_former_name_of_an_event_is_kept_and_never_used_again() {
    let renamed = changed(|it| it.event.change("raise"));
    let again = changed(|it| it.event.now = "raise".into());
    let old = published(&[&Meters::first(), &renamed, &again]);
    assert_eq!(old.events[0].was, ["add"]);
    let mut new = source(&again);
    new.events.push(EventType { name: "add".into(), ..new.events[1].clone() });
    assert!(breaches(&old, &new)[0].contains("rights may still name it so"));
}

#[test]
fn z42_a_function_must_take_what_is_stored_and_a_layout_never_goes_down() {
    let first = published(&[&Meters::first()]);
    let mut wrong = in_cents();
    wrong.former.as_mut().unwrap().state.fields[0].bytes = 4;
    assert!(breaches(&first, &source(&wrong))[0].contains("`meter (layout 1).total` was u64, and is u32"));
    let dropped = Meters { former: None, ..in_cents() };
    let last = published(&[&Meters::first(), &in_cents(), &dropped]);
    let LayoutType { holds, migrates, stored, .. } = &last.kinds[0].formers[0];
    assert_eq!((holds, migrates, stored), (&Type::Struct(first.kinds[0].fields.clone()), &false, &false));
    assert!(breaches(&last, &source(&Meters::first()))[0].contains("has layout 2 in the cluster"));
}

#[test]
fn z41_json_has_one_meaning_in_all_layouts_of_an_event() {
    let with =
        |name: &str, bytes| changed(|it| it.amounts.push(Amount { name: name.into(), bytes, factor: 1 }));
    let first = published(&[&Meters::first()]);
    assert_eq!(
        published(&[&Meters::first(), &with("amount", 16)]).events[0].formers[0].widens_to,
        Some(LayoutNumber(2))
    );
    assert!(breaches(&first, &source(&with("amount", 2)))[0].contains("clients send layout 1"));

    let mut same_name = source(&with("cents", 8));
    amount(&mut same_name).name = "amount".into();
    for old in [&first, &blank(&first)] {
        assert!(breaches(old, &same_name)[0].contains("the same JSON could be layout 1 or 2"));
    }
    let mut without_function = source(&with("cents", 8));
    without_function.events[0].formers.clear();
    assert!(breaches(&first, &without_function)[0].contains("clients send layout 1"));
    let old = published(&[&Meters::first(), &with("cents", 8)]);
    assert_eq!(breaches(&old, &without_function), [""; 0]);
    let plan = Plan::of(&old, &following(&old, without_function).unwrap()).to_string();
    assert!(plan.contains("Layout 1 of the event `add` is retired"), "{plan}");
}

#[test]
fn z44_an_index_is_built_anew_only_if_its_entries_change() {
    let indexed = changed(|it| it.indexes = vec![("by_total".into(), 0), ("by_tier".into(), 1)]);
    let old = published(&[&indexed]);
    let mut wider =
        indexed.clone().migrated(vec![Number::of("tier", 2, 7), Number::of("total", 16, 0)], 1, 1);
    wider.indexes = vec![("by_total".into(), 1), ("by_tier".into(), 0)];
    let names = |layout: &Option<LayoutType>| {
        Vec::from_iter(layout.iter().flat_map(|it| &it.indexes).map(|it| (it.name.clone(), it.alternate)))
    };
    let new = following(&old, source(&wider)).unwrap();
    assert_eq!(names(&new.kinds[0].emptying), [("by_total".into(), false)]);
    let before = filling(&old, &new).unwrap();
    assert_eq!(names(&before.kinds[0].filling), [("by_total".into(), true)]);
    assert_eq!(before.kinds[0].fields, old.kinds[0].fields);
    assert!(!Plan::of(&before, &following(&before, source(&indexed)).unwrap()).changes_types);
    let moved = super::following(&old, &source(&wider), &|_, name| name == "by_tier").unwrap();
    assert_eq!([&new, &moved].map(|it| is_filled_for(&before, it)), [true, false]);
}

#[test]
fn z47_the_plan_says_whether_going_back_stays_possible() {
    let indexed = changed(|it| it.indexes = vec![("by_total".into(), 0)]);
    let old = published(&[&indexed]);
    let with = |change: fn(&mut Meters)| {
        let mut new = indexed.clone();
        change(&mut new);
        let new = following(&old, source(&new)).unwrap();
        let says_so = Plan::of(&old, &new).to_string().contains("`--back` will be possible");
        assert_eq!(says_so, going_back(new, &source(&indexed)).is_ok());
        says_so
    };
    assert!(with(|it| it.state.fields[0].name.change("sum")));
    assert!(with(|it| it.is_drop_retired = true));
    assert!(with(|it| it.response_bytes = Some(16)));
    assert!(!with(|it| it.note_bytes = 9));
    assert!(!with(|it| it.state.fields[1].is_retired = true));
    assert!(!with(|it| it.indexes.clear()));
    assert!(!with(|it| it.amounts.push(Amount { name: "amount".into(), bytes: 8, factor: 1 })));
    assert!(!with(|it| *it = it.clone().migrated(it.state.fields.clone(), 0, 100)));
}

#[test]
fn z47_the_plan_names_what_readers_will_notice() {
    let old = published(&[&Meters::first()]);
    let new = changed(|it| {
        it.kind.change("gauge");
        it.state.fields[1].is_retired = true;
        it.response_bytes = Some(16);
    });
    let new = following(&old, source(&new)).unwrap();
    let plan = Plan::of(&old, &new).to_string();
    for words in
        ["`meter` is called `gauge`", "the field `tier` is retired", "response of `add` gets another type"]
    {
        assert!(plan.contains(words), "no {words} in {plan}");
    }
    assert_eq!(Plan::of(&new, &new).to_string(), "`--back` will be possible.");
}
