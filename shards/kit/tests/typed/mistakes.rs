//! An author's mistakes, given to the compiler. Each is one edit of a small domain that is right.

use std::process::{Command, Output};
use std::{env, fs};

use assize_domain::{ENTITY_STATE_BYTES_MAX, EVENT_ENTITIES_MAX};
use assize_wire::limits::EVENT_PAYLOAD_BYTES_MAX;

const RIGHT: &str = r#"
use assize_typed::*;
#[derive(Entity)] #[entity(kind = 1, id = u64)] struct Cart { total: u64, }
#[derive(Entity)] #[entity(kind = 2, id = u64)] struct Item { price: u64, }
#[derive(Data)] struct Grown { old: u8, #[since(2)] new: Option<u8>, }
#[derive(Data)] enum Shop { Add { cart: Id<Cart>, item: Id<Item>, }, }
#[derive(Reason)] enum Refusal { Closed }
impl Logic for Shop {
    const NAME: &str = "shop";
    type Response = ();
    type Reason = Refusal;
    fn apply(self, _: &mut Tx) -> Result<Self::Response, Refusal> { reject(Refusal::Closed) }
}
fn main() {
    let panics = |probe| std::panic::catch_unwind(probe).is_err();
    print!("{:?}", Typed::<Shop>::register(&mut Default::default(), panics).map_err(|error| error.to_string()));
}
"#;

/// Compiles a program, and runs it if that worked.
fn build_and_run(source: &str, overflow_checks: bool) -> (bool, String) {
    let (folder, own) = (tempfile::tempdir().unwrap(), env::current_exe().unwrap());
    let built = own.parent().unwrap();
    let files = fs::read_dir(built).unwrap().map(|file| file.unwrap().path());
    let is_library = |name: &str| name.starts_with("libassize_typed-") && name.ends_with(".rlib");
    let libraries = files.filter(|path| is_library(path.file_name().unwrap().to_str().unwrap()));
    let library = libraries.max_by_key(|path| path.metadata().unwrap().modified().unwrap()).unwrap();
    fs::write(folder.path().join("shop.rs"), source).unwrap();
    let mut rustc = Command::new(std::path::Path::new(env!("CARGO")).with_file_name("rustc"));
    rustc.current_dir(&folder).args(["shop.rs", "--edition=2024", "-Awarnings", "-L"]).arg(built);
    rustc
        .arg(format!("--extern=assize_typed={}", library.display()))
        .arg(format!("-Coverflow-checks={overflow_checks}"));
    let Output { status, stderr, .. } = rustc.output().unwrap();
    let said = if status.success() {
        Command::new(folder.path().join("shop")).output().unwrap().stdout
    } else {
        stderr
    };
    (status.success(), String::from_utf8(said).unwrap())
}

#[test]
fn a_domain_without_overflow_checks_is_refused() {
    assert_eq!(build_and_run(RIGHT, true), (true, "Ok(())".to_owned()));
    let (_, said) = build_and_run(RIGHT, false);
    assert!(said.contains("'shop' was built without overflow checks"), "{said}");
}

#[test]
fn a_kind_that_only_a_state_names_is_checked_at_registration() {
    let source = RIGHT
        .replace("total: u64", "last: Id<Item>")
        .replace("item: Id<Item>,", "")
        .replace("kind = 2", "kind = 1");
    let (_, said) = build_and_run(&source, true);
    assert!(said.contains("shop::Cart and shop::Item have the same kind"), "{said}");
}

#[test]
fn a_timer_with_events_of_another_domain_is_refused() {
    let logic = &RIGHT[RIGHT.find("impl Logic").unwrap()..RIGHT.find("fn main").unwrap()];
    let other = "#[derive(Data)] enum Mail { Send(Id<Cart>) }
        fn remind(cart: Id<Cart>, _: &Cart) -> Option<(Time, Mail)> { Some((Time(0), Mail::Send(cart))) }";
    let source =
        RIGHT.replace("kind = 1", "kind = 1, timer = remind") + other + &logic.replace("Shop", "Mail");
    let (_, said) = build_and_run(&source, true);
    assert!(said.contains("the timer of shop::Cart must give events of domain 'shop'"), "{said}");
}

#[test]
fn one_mistake_in_an_attribute_is_one_error() {
    let scan = "tx.scan(Cart::big(3), ..).next().map_or(Ok(()), |cart| tx.get(cart).map(drop))";
    let scans = RIGHT.replace("_: &mut Tx", "tx: &mut Tx").replace("reject(Refusal::Closed)", scan);
    let indexed = |index: &str| scans.replace("struct Cart", &format!("#[index(big, {index})] struct Cart"));
    assert_eq!(build_and_run(&indexed("equal(total)"), true), (true, "Ok(())".to_owned()));
    for (source, words) in [
        (indexed("equal(totall)"), "neither the entity nor its key has this field"),
        (indexed("equal(total), order(desc(totall))"), "neither the entity nor its key has this field"),
        (RIGHT.replace("kind = 1", "kind = 1, larg"), "expected `kind`"),
        (RIGHT.replace("enum Shop", "#[reach(kib = 99)] enum Shop"), "expected 1 to 60"),
        (RIGHT.replace("{ Closed }", "{ Closed, Late(u8) }"), "a reason is only a name"),
    ] {
        let (_, said) = build_and_run(&source, true);
        assert!(said.contains(words) && said.contains("aborting due to 1 previous error"), "{said}");
    }
}

#[test]
fn s35_a_mark_that_would_protect_nothing_does_not_compile() {
    let nested = "#[derive(Data)] enum Inner { #[internal] Hidden } #[derive(Data)] enum Shop { Other(Id<Cart>), Nested { inner: Inner },";
    for source in [
        RIGHT.replace("enum Shop", "#[internal] enum Shop"),
        RIGHT.replace("{ cart: Id<Cart>", "{ #[internal] cart: Id<Cart>"),
        RIGHT.replace("struct Grown", "#[internal] struct Grown"),
        RIGHT.replace("#[derive(Data)] enum Shop {", nested),
    ] {
        let (is_built, said) = build_and_run(&source, true);
        assert!(!is_built && said.contains("`internal` belongs on a variant"), "{said}");
    }
}

#[test]
fn a_rule_can_print_as_the_guide_shows() {
    let page = include_str!("../../../../engine/docs/coding/reports.md");
    let (_, recipe) = page.split_once("## Print from a rule").unwrap();
    let lines = recipe.split("```").nth(1).unwrap().strip_prefix("rust").unwrap();
    let rules = RIGHT[..RIGHT.find("fn main").unwrap()]
        .replace("_: &mut Tx", "tx: &mut Tx")
        .replace("reject(Refusal::Closed)", &format!("let Shop::Add {{ cart, .. }} = self; {lines} Ok(())"));
    let (_, said) = build_and_run(&format!("#![no_std] {rules} fn main() {{}}"), true);
    assert_eq!(said, "");
}

#[test]
fn mistakes_are_compile_errors_in_plain_words() {
    let (state, ids, response) =
        (ENTITY_STATE_BYTES_MAX, EVENT_ENTITIES_MAX, assize_domain::reach::LARGE_RESPONSE_BYTES_MAX);
    let (total, item, texts) = ("total: u64,", "item: Id<Item>,", EVENT_PAYLOAD_BYTES_MAX / 256);
    let cases: &[(&str, &str, &str)] = &[
        (total, &format!("note: Text<{state}>"), &format!("a state of `Cart` can take {} bytes", state + 1)),
        (
            item,
            &format!("items: List<Id<Item>, {ids}>"),
            &format!("the event `add` can hold {} ids", ids + 1),
        ),
        (item, &format!("notes: List<Text<255>, {texts}>"), "the event `add` can take"),
        (
            "Response = ()",
            &format!("Response = List<u16, {}>", response / 2),
            "a response of `shop` can take",
        ),
        (item, "note: Text<4097>", "longer than 4096"),
        (total, "total: f64", "`f64` cannot be part of an event, a state or a response"),
        (item, "note: String", "for a `String` use `Text<N>`"),
        ("kind = 2", "kind = 1", "`shop::Cart` and `shop::Item` both have kind 1"),
        ("kind = 2", "kind = 128", "a kind is a number from 1 to 127"),
        ("kind = 2, id = u64", "kind = 2, id = bool", "`bool` cannot be an entity's id"),
        ("kind = 2, id = u64", "kind = 2, id = (shop: u8, name: Text<60>)", "may have 47 bytes"),
        ("kind = 2, id = u64", "kind = 2, id = (shop: u8, n: u8), partition = n", "the first field of a key"),
        ("kind = 2, id = u64", "kind = 2, id = (shop: u8, n: u8 = 0)", "only the first of two fields"),
        (
            "struct Cart",
            "#[index(big, equal(total), sparse)] struct Cart",
            "a sparse index needs an `Option`",
        ),
        ("struct Cart", "#[index(big, equal(desc(total)))] struct Cart", "expected the name of a field"),
        (item, "name: Label<256>", "a `Label` of 1 to 255 bytes"),
        ("kind = 2, id = u64", "kind = 2", "an entity needs a kind and the type of its ids"),
        (item, "grown: Id<Grown>", "`Grown` is no entity"),
        ("new: Option<u8>", "new: u8", "a field with `since` must be an `Option`"),
        ("new: Option<u8>,", "new: Option<u8>, late: u8", "put new fields at the end"),
        ("Add {", "#[since(2)] Drop(Id<Cart>), Add {", "put new variants at the end"),
        (item, "grown: Grown, more: u8", "may only stand last and in no list"),
        (item, "grown: List<Grown, 2>", "may only stand last and in no list"),
        (item, "twice: Option<Option<u8>>", "JSON writes as null"),
        ("Add {", "Close, Add {", "the event `close` touches no entity"),
        ("Add {", "Inspect {", "exists in every typed domain"),
        ("Add {", "Pair(Id<Cart>, u8), Add {", "JSON needs names for these fields"),
        (total, "id: u64", "has its `id` already"),
        (total, "#[owner] total: u64", "`#[owner]` belongs on an `Id`"),
        ("{ Closed }", "{ Closed, Late(u8) }", "a reason is only a name"),
    ];
    for (right, wrong, words) in cases {
        let (built, said) = build_and_run(&RIGHT.replace(right, wrong), true);
        assert!(!built && said.contains(words), "{wrong}: {said}");
    }
}

#[test]
fn a29_an_index_that_cannot_be_numbered_is_refused() {
    let index = "#[index(all, order(price, n), numbered)]";
    let right =
        RIGHT.replace("kind = 2, id = u64)]", &format!("kind = 2, id = (shop: u8, n: u64))] {index}"));
    assert_eq!(build_and_run(&right, true), (true, "Ok(())".to_owned()));
    for (part, wrong, words) in [
        ("n: u64", "n: u32", "whose last field is a `u64`"),
        ("shop: u8", "shop: Text<4>", "a key of numbers, times and UUIDs"),
        ("price, n)", "n, price)", "`order` must end with the last field of the key"),
        ("price, n)", "price, desc(n))", "must not descend"),
        ("numbered", "numbered, appends", "cannot have `appends`"),
        ("numbered", "numbered, since = 2", "a kind that exists cannot get it"),
        (index, &index.repeat(2), "cannot be declared twice"),
    ] {
        let (built, said) = build_and_run(&right.replace(part, wrong), true);
        assert!(!built && said.contains(words), "{wrong}: {said}");
    }
}
