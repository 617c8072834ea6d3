//! One core of a replica is made of parts that own their state, and `core.rs` is where they meet. What crosses two
//! parts stands there, so that a behaviour is found without looking through all of them.

use std::collections::{BTreeMap, BTreeSet};

use crate::{report, tree};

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
