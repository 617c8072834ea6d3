//! One file turns a version of the engine into named flags. No other file of the product knows a version by its number.

use crate::{report, tree};

const FLAGS: &str = "engine/wire/src/version.rs";

#[test]
fn one_file_compares_versions_of_the_engine_with_constants() {
    let sources = tree::files(".rs");
    let tests = tree::tests_of(&sources);
    let mut findings = Vec::new();
    for source in sources.iter().filter(|source| source.path != FLAGS) {
        let test_bytes = tests.iter().find(|test| test.path == source.path).map_or(0, |test| test.text.len());
        let product = &source.text[..source.text.len() - test_bytes];
        for (line, number) in product.lines().zip(1..).filter(|(line, _)| knows_a_version(line)) {
            findings.push(format!("{}:{number}: use a flag of {FLAGS} in `{}`", source.path, line.trim()));
        }
    }
    report(findings);
}

#[test]
fn a_number_and_a_comparison_are_found_and_a_flag_is_not() {
    for line in [
        "let lock = EngineVersion::V7;",
        "const SINCE: EngineVersion = EngineVersion(6);",
        "if engine >= assize_wire::EngineVersion::TRIAL {",
        "if EngineVersion::FIRST != engine {",
        "if readings.control.engine < 8 {",
        "if logic.engine().0 == 9 {",
    ] {
        assert!(knows_a_version(line), "{line}");
    }
    for line in ["if engine.has_runs() {", "_ => EngineVersion::NEWEST,", "EngineVersion(raw.engine.get())"] {
        assert!(!knows_a_version(line), "{line}");
    }
}

/// Whether the line names a version by its number, or compares one with a constant.
fn knows_a_version(line: &str) -> bool {
    let is_number = |text: &str| text.starts_with(|first: char| first.is_ascii_digit());
    let is_constant = |word: &str| word.contains("EngineVersion::");
    let is_engine = |word: &str| word.trim_end_matches(".0").trim_end_matches("()").ends_with("engine");
    let has_number =
        ["EngineVersion::V", "EngineVersion("].iter().any(|name| line.split(name).skip(1).any(is_number));
    let words: Vec<&str> = line.split_whitespace().collect();
    let compares = words.array_windows().any(|&[left, operator, right]| {
        matches!(operator, "<" | "<=" | "==" | "!=" | ">=" | ">")
            && (is_constant(left) || is_constant(right) || is_engine(left) && is_number(right))
    });
    has_number || compares
}
