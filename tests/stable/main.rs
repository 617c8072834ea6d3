//! The Rust items that `engine/docs/reference/stable.md` offers are still what the newest release had.

mod surface;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use assize_test_support::tree;

use surface::Workspace;

/// The page offers their crate, but not these modules.
const HIDDEN: [&str; 2] = ["assize_domain::modules", "assize_domain::reach"];

/// The paths in the first column of the page's table.
fn offered() -> Vec<String> {
    let page = fs::read_to_string(tree::top().join("engine/docs/reference/stable.md")).expect("the page");
    let cells = page.lines().filter_map(|line| line.strip_prefix("| `")?.split("` |").next());
    cells.flat_map(|cell| cell.split("`, `")).map(str::to_owned).collect()
}

fn surface_of(checkout: &Path) -> BTreeSet<String> {
    let workspace = Workspace::read(checkout);
    let lines = offered().into_iter().flat_map(|path| workspace.surface(&path));
    lines.filter(|line| !HIDDEN.iter().any(|hidden| line.starts_with(hidden))).collect()
}

/// What keeps a program that was written against `released` from building with `today`.
fn breaks(released: &BTreeSet<String>, today: &BTreeSet<String>) -> BTreeSet<String> {
    let gone = released.difference(today).filter(|line| !line.ends_with(" is required"));
    let added = today.difference(released).filter(|line| {
        let (path, what) = line.split_once(' ').expect("a path, and what it is");
        let parent = path.rsplit_once("::").map_or("", |(parent, _)| parent);
        let is_member = what.starts_with("variant") || what.starts_with("field");
        is_member && released.contains(&format!("{parent} is exhaustive"))
            || what == "is required" && released.contains(&format!("{parent} trait"))
    });
    gone.map(|line| format!("gone: {line}")).chain(added.map(|line| format!("new: {line}"))).collect()
}

#[test]
fn programs_of_the_newest_release_still_build() {
    if let Some(checkout) = std::env::var_os("ASSIZE_RECORD") {
        let lines: String = surface_of(Path::new(&checkout)).into_iter().map(|line| line + "\n").collect();
        fs::write(tree::top().join("tests/stable/new.txt"), lines).expect("writing the list");
    }
    let today = surface_of(&tree::top());
    for path in offered() {
        assert!(
            today.iter().any(|line| line.starts_with(&path)),
            "the page offers {path}, which is not there"
        );
    }
    let released = include_str!("dc2637bb.txt").lines().map(str::to_owned).collect();
    let findings: Vec<String> = breaks(&released, &today).into_iter().collect();
    assert!(findings.is_empty(), "\n{}\n", findings.join("\n"));
}

#[test]
fn what_breaks_a_program_is_found_and_nothing_else() {
    let surface = |source: &str| {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("src")).unwrap();
        fs::write(folder.path().join("Cargo.toml"), "[package]\nname = \"a\"").unwrap();
        fs::write(folder.path().join("src/lib.rs"), source).unwrap();
        Workspace::read(folder.path()).surface("a").into_iter().collect()
    };
    let cases = [
        ("pub fn f(a: u8) {}", "mod m { pub fn f(b: u8) {} } pub use m::f; pub fn g() {}", 0),
        ("pub fn f(a: u8) {}", "pub fn f(a: u16) {}", 1),
        ("pub fn f() {}", "fn f() {}", 1),
        ("pub enum E { A }", "pub enum E { A, B }", 1),
        ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }", 0),
        ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }", 1),
        ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }", 1),
        ("pub struct S { a: u8 }", "pub struct S { a: u8, pub b: u8 }", 0),
        ("#[derive(Clone)] pub struct S; impl S { pub fn f(&self) {} }", "pub struct S;", 2),
        ("pub trait T {}", "pub trait T { fn f(); }", 1),
        ("pub trait T { fn f(); }", "pub trait T { fn f() {} fn g() {} }", 0),
    ];
    for (released, today, count) in cases {
        let found = breaks(&surface(released), &surface(today));
        assert_eq!(found.len(), count, "{released} became {today}: {found:?}");
    }
}
