//! One core of a replica is made of parts that own their state, and `core.rs` is where they meet. What crosses two
//! parts stands there, so that a behaviour is found without looking through all of them.
//!
//! In every crate, files that import each other in a circle can only be understood together. So circles stay small.

use std::collections::{BTreeMap, BTreeSet};

use crate::allowances::LARGE_CIRCLES;
use crate::imports::{self, Imports};
use crate::tree::Source;
use crate::{report, tree};

const CIRCLE_FILES_MAX: usize = 8;

const NODE: &str = "engine/node/src/";

/// Which parts each part knows: whose types it takes, or whom it is lent. None knows the core.
const KNOWS: [(&str, &[&str]); 7] = [
    ("admission", &["storage"]),
    ("checkpoint", &["federation", "storage"]),
    ("clients", &["admission"]),
    ("control", &[]),
    ("execution", &["storage"]),
    ("federation", &[]),
    ("storage", &[]),
];

#[test]
fn parts_of_a_core_know_only_those_that_they_may() {
    let parts: Vec<&str> = KNOWS.iter().map(|(part, _)| *part).chain(["core"]).collect();
    let sources = tree::files(".rs");
    let mut found = Vec::new();
    for (part, may) in KNOWS {
        let own = format!("{NODE}{part}/");
        let mut known = BTreeSet::new();
        for source in sources.iter().filter(|source| source.path.starts_with(&own)) {
            let code = source.text.lines().filter(|line| !line.trim_start().starts_with("//"));
            let named = code.flat_map(|line| line.split("crate::").skip(1));
            let named = named.filter_map(|rest| parts.iter().find(|part| begins_with_word(rest, part)));
            for other in named.filter(|other| **other != part) {
                known.insert(*other);
                if !may.contains(other) {
                    found.push(format!(
                        "{}: {part} may not know {other}: pass it what it needs in core.rs",
                        source.path
                    ));
                }
            }
        }
        let unused = may.iter().filter(|other| !known.contains(**other));
        found.extend(unused.map(|other| format!("{part} no longer knows {other}: take it off the list")));
    }
    report(found);
}

fn begins_with_word(text: &str, word: &str) -> bool {
    text.strip_prefix(word)
        .is_some_and(|rest| !rest.starts_with(|next: char| next.is_alphanumeric() || next == '_'))
}

/// The Docket is one protocol, whose files follow its phases.
#[test]
fn no_type_of_the_engine_has_methods_in_more_than_five_files() {
    let (sources, mut files) = (tree::files(".rs"), BTreeMap::<_, BTreeSet<&str>>::new());
    for source in sources.iter().filter(|source| !source.path.contains("tests")) {
        for line in source.text.lines().filter(|line| line.starts_with("impl") && !line.contains(" for ")) {
            let name = line
                .split_once(if line.starts_with("impl<") { "> " } else { " " })
                .map_or("", |(_, rest)| rest);
            files
                .entry((source.path.split("/src/").next(), name.split([' ', '<']).next()))
                .or_default()
                .insert(&source.path);
        }
    }
    files.retain(|_, files| files.len() > 5);
    assert!(files.keys().map(|(_, name)| *name).eq([Some("Docket")]), "give a part its own type: {files:#?}");
}

#[test]
fn no_circle_of_imports_has_more_than_eight_files() {
    let imports = imports::of(&production_files());
    let mut large = circles(&imports);
    large.retain(|circle| circle.len() > CIRCLE_FILES_MAX);
    let allowed: Vec<BTreeSet<&str>> =
        LARGE_CIRCLES.iter().map(|files| files.iter().copied().collect()).collect();
    let mut found = Vec::new();
    for circle in large.iter().filter(|circle| !allowed.contains(circle)) {
        found.push(format!(
            "{} files import each other in a circle. Move names down to cut it:",
            circle.len()
        ));
        for file in circle {
            found.push(format!("  {file}"));
            for (other, names) in imports[*file].iter().filter(|(other, _)| circle.contains(other.as_str())) {
                found.push(format!("      takes {names:?} from {other}"));
            }
        }
    }
    for gone in allowed.iter().filter(|circle| !large.contains(circle)) {
        found.push(format!("{gone:?} is no circle any more: take it off LARGE_CIRCLES"));
    }
    report(found);
}

fn production_files() -> Vec<Source> {
    let mut sources = tree::files(".rs");
    let tests = tree::tests_of(&sources);
    sources.retain(|source| !tests.iter().any(|test| test.path == source.path && test.text == source.text));
    sources
}

/// The strongly connected components with more than one file.
fn circles(imports: &Imports) -> Vec<BTreeSet<&str>> {
    let reached: BTreeMap<&str, BTreeSet<&str>> =
        imports.keys().map(|file| (file.as_str(), reached_from(file, imports))).collect();
    let mut found = BTreeSet::new();
    for (file, others) in &reached {
        let circle: BTreeSet<&str> =
            others.iter().copied().filter(|other| reached[other].contains(file)).collect();
        if !circle.is_empty() {
            found.insert(circle);
        }
    }
    found.into_iter().collect()
}

/// What a file imports, what those import, and so on. The file is among them only if it lies in a circle.
fn reached_from<'a>(file: &'a str, imports: &'a Imports) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut open = vec![file];
    while let Some(next) = open.pop() {
        for other in imports[next].keys() {
            if reached.insert(other.as_str()) {
                open.push(other);
            }
        }
    }
    reached
}

#[test]
fn a_circle_has_only_the_files_that_reach_each_other() {
    let arrows = [("a", "b"), ("b", "c"), ("c", "a"), ("c", "d"), ("d", "e"), ("e", "d"), ("f", "a")];
    let mut imports = Imports::new();
    for (file, other) in arrows {
        imports.entry(file.to_owned()).or_default().insert(other.to_owned(), BTreeSet::new());
    }
    assert_eq!(circles(&imports), [BTreeSet::from(["a", "b", "c"]), BTreeSet::from(["d", "e"])]);
}
