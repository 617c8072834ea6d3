//! What the engine says to an operator is in the operator's guide, with what to do, and the guide quotes nothing that
//! the engine does not say.

use std::collections::BTreeSet;

use crate::{report, tree};

const GUIDE: &str = "engine/docs/operating/";

/// Where what is said is put into words, beside the messages of the log.
const WORDED: [&str; 2] = ["engine/src/boot/error.rs", "engine/setup/src/format.rs"];

/// Where a text has so many words it is a message, and not a part of one.
const MESSAGE_WORDS: usize = 12;

#[test]
fn every_message_is_in_the_guide() {
    let pages = tree::files(".md").into_iter().filter(|page| page.path.starts_with(GUIDE));
    let guide: String = pages.map(|page| page.text).collect();
    let quoted = quoted(&guide);
    let sources: Vec<_> = tree::files(".rs")
        .into_iter()
        .filter(|source| {
            ["engine/", "wal/", "tools/ctl/src/archive/follow/"]
                .iter()
                .any(|part| source.path.starts_with(part))
        })
        .map(|source| (source.path, spoken(&source.text)))
        .collect();
    let mut findings = Vec::new();
    for text in &quoted {
        let is_said =
            |(_, spoken): &(String, String)| literals(spoken).iter().any(|said| said.contains(text));
        if !sources.iter().any(is_said) {
            findings.push(format!("{GUIDE}: nothing says '{text}'"));
        }
    }
    for (path, spoken) in &sources {
        let worded = if WORDED.contains(&path.as_str()) { literals(spoken) } else { Vec::new() };
        let worded = worded.into_iter().filter(|said| said.split_whitespace().count() >= MESSAGE_WORDS);
        for said in worded.chain(logged(spoken)) {
            if !quoted.iter().any(|text| said.contains(text)) {
                findings.push(format!("{GUIDE}: say what to do about '{said}', of {path}"));
            }
        }
    }
    report(findings);
}

/// Monitors match on codes, since texts may change.
#[test]
fn every_warning_and_alarm_has_its_code_in_the_guide() {
    let pages = tree::files(".md").into_iter().filter(|page| page.path.starts_with(GUIDE));
    let guide: String = pages.map(|page| page.text).collect();
    let in_guide: BTreeSet<&str> =
        guide.split("(code `").skip(1).filter_map(|rest| rest.split('`').next()).collect();
    let source =
        std::fs::read_to_string(tree::top().join("engine/node/src/notices/codes.rs")).expect("the codes");
    let arms = source.split("(\"").skip(1).filter_map(|arm| arm.split_once("\", "));
    let needs_advice = |level: &str| !level.starts_with("Level::Info") && !level.starts_with("Level::Over");
    let mut codes: BTreeSet<&str> =
        arms.filter(|(_, level)| needs_advice(level)).map(|(code, _)| code).collect();
    let sources = tree::files(".rs");
    for source in sources.iter().filter(|source| !source.path.starts_with("tests/")) {
        for call in
            ["tracing::error!(", "tracing::warn!("].iter().flat_map(|call| source.text.split(call).skip(1))
        {
            let (fields, rest) = call.split_once('"').expect("a text");
            assert!(fields.contains("code"), "{}: give a code to \"{rest:.60}", source.path);
            codes.extend(rest.split('"').next().filter(|_| fields.ends_with("code = %")));
        }
    }
    assert!(codes.contains("disk-full"), "{codes:?}");
    assert_eq!(codes, in_guide, "each code has a row that says what to do, and each row's code exists");
}

/// What stands in backticks in the first column of the tables that are headed *it says*.
fn quoted(guide: &str) -> Vec<String> {
    let (mut found, mut inside) = (Vec::new(), false);
    for line in guide.lines() {
        match line.strip_prefix("| `") {
            _ if !line.starts_with('|') => inside = false,
            _ if line.starts_with("| it says |") => inside = true,
            Some(row) if inside => found.extend(row.split('`').next().map(str::to_owned)),
            _ => {}
        }
    }
    found
}

/// A source without comments, tests and attributes other than `#[error]`, and its broken texts in one piece.
fn spoken(source: &str) -> String {
    let source = source.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
    let is_silent =
        |line: &str| line.starts_with("//") || line.starts_with("#[") && !line.starts_with("#[error(");
    let lines = source.lines().filter(|line| !is_silent(line.trim_start()));
    let mut joined = String::new();
    let mut goes_on = false;
    for line in lines {
        let line = if goes_on { line.trim_start() } else { line };
        goes_on = line.ends_with('\\');
        joined.push_str(line.trim_end_matches('\\'));
        joined.push_str(if goes_on { "" } else { "\n" });
    }
    joined
}

/// The texts in quotes.
fn literals(source: &str) -> Vec<String> {
    let plain = source.replace("\\\"", "'").replace("'\"'", "' '");
    plain.split('"').skip(1).step_by(2).map(str::to_owned).collect()
}

/// The messages of warnings and errors that are more than what another text says.
fn logged(source: &str) -> Vec<String> {
    let calls = ["tracing::error!(", "tracing::warn!("];
    let begins = calls.iter().flat_map(|call| source.match_indices(call));
    let message = |(at, _): (usize, &str)| {
        let call = source[at..].split(");").next().unwrap_or_default();
        literals(&format!("{call}\"")).into_iter().rfind(|text| text.contains(' '))
    };
    begins.filter_map(message).collect()
}

#[test]
fn messages_are_found_in_sources() {
    let source = "// \"no\"\nf(\"a \\\n   b {c}\", '\"');\ntracing::warn!(%x, \"it is gone: d\");\n#[cfg(test)]\nmod tests { \"no\" }";
    let spoken = spoken(source);
    assert_eq!(literals(&spoken), ["a b {c}", "it is gone: d"]);
    assert_eq!(logged(&spoken), ["it is gone: d"]);
    assert_eq!(literals(&self::spoken("#[must_use = \"no\"]\n#[error(\"e\")]")), ["e"]);
    assert_eq!(quoted("| it says | b |\n|---|---|\n| `x y` | z |\n\n| c |\n| `d` |\n"), ["x y"]);
}
