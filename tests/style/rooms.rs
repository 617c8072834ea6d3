//! One core of a replica is made of parts that own their state, and `core.rs` is where they meet. What crosses two
//! parts stands there, so that a behaviour is found without looking through all of them.

use std::collections::BTreeSet;

use crate::{report, tree};

const NODE: &str = "engine/node/src/";

/// Files with methods of the whole core.
const WHOLE_CORE: [&str; 5] = ["core.rs", "core/roles.rs", "gauges.rs", "inputs.rs", "start.rs"];

/// Which parts each part knows: whose types it takes, or whom it is lent. None knows the core.
const KNOWS: [(&str, &[&str]); 7] = [
    ("admission", &["storage"]),
    ("checkpoint", &["federation", "storage"]),
    ("clients", &["admission", "storage"]),
    ("control", &[]),
    ("execution", &["storage"]),
    ("federation", &[]),
    ("storage", &[]),
];

#[test]
fn few_files_reach_across_all_parts_of_a_core() {
    let sources = tree::files(".rs");
    let reach = |text: &str| text.lines().any(|line| line.starts_with("impl Core {"));
    let found: Vec<&str> = sources
        .iter()
        .filter(|source| reach(&source.text))
        .filter_map(|source| source.path.strip_prefix(NODE))
        .collect();
    let new = found.iter().filter(|path| !WHOLE_CORE.contains(path)).map(|path| {
        format!("{NODE}{path}: give these methods to the part that owns what they change, or write them in core.rs")
    });
    let gone = WHOLE_CORE.iter().filter(|path| !found.contains(path));
    let gone = gone
        .map(|path| format!("{NODE}{path} no longer has methods of the whole core: take it off the list"));
    report(new.chain(gone).collect());
}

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
