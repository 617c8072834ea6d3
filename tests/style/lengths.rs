//! How wide lines, and how long functions and files may be.

use crate::tree::Source;
use crate::{report, tree};

/// rustfmt keeps code within 110, but leaves comments alone, and lines whose strings or tables it cannot break.
const COMMENT_CHARACTERS_MAX: usize = 120;
const CODE_CHARACTERS_MAX: usize = 140;
const FILE_LINES_MAX: usize = 1000;
const FUNCTION_LINES_MAX: usize = 100;

#[test]
fn lines_are_not_too_wide() {
    let mut findings = Vec::new();
    for source in tree::files(".rs") {
        for (number, line) in source.text.lines().enumerate() {
            let characters = line.chars().count();
            let accepted = match line.trim_start().starts_with("//") {
                true => COMMENT_CHARACTERS_MAX,
                false => CODE_CHARACTERS_MAX,
            };
            if characters > accepted {
                findings.push(format!(
                    "{}:{}: {characters} characters; expected {accepted}",
                    source.path,
                    number + 1
                ));
            }
        }
    }
    report(findings);
}

#[test]
fn files_are_short() {
    let lengths: Vec<_> =
        tree::files(".rs").iter().map(|source| (source.path.clone(), source.text.lines().count())).collect();
    report(too_long(&lengths, FILE_LINES_MAX));
}

#[test]
fn functions_are_short() {
    let lengths: Vec<_> = tree::files(".rs").iter().flat_map(functions).collect();
    report(too_long(&lengths, FUNCTION_LINES_MAX));
}

fn too_long(lengths: &[(String, usize)], limit: usize) -> Vec<String> {
    let long = lengths.iter().filter(|(_, lines)| *lines > limit);
    long.map(|(name, lines)| format!("{name}: {lines} lines, at most {limit}: split it by concept")).collect()
}

/// Each function's `path::name` and its lines. rustfmt puts the closing brace under the first letter of the item.
fn functions(source: &Source) -> Vec<(String, usize)> {
    let lines: Vec<_> = source.text.lines().collect();
    let mut found = Vec::new();
    for (start, line) in lines.iter().enumerate() {
        let Some(name) = function_name(line) else { continue };
        let indent = line.len() - line.trim_start().len();
        let close = format!("{}}}", " ".repeat(indent));
        let signature_end = lines[start..].iter().find(|line| line.ends_with(['{', '}', ';']));
        let has_body = signature_end.is_some_and(|line| line.ends_with('{'));
        if let Some(length) = lines[start..].iter().position(|line| *line == close).filter(|_| has_body) {
            found.push((format!("{}::{name}", source.path), length + 1));
        }
    }
    found
}

fn function_name(line: &str) -> Option<&str> {
    let mut rest = line.trim_start();
    for modifier in ["pub ", "pub(crate) ", "pub(super) ", "const ", "async ", "unsafe ", "extern \"C\" "] {
        rest = rest.strip_prefix(modifier).unwrap_or(rest);
    }
    let rest = rest.strip_prefix("fn ")?;
    rest.split(|c: char| !c.is_alphanumeric() && c != '_').next()
}

#[test]
fn functions_are_found_with_their_lengths() {
    let source = Source {
        path: "a.rs".into(),
        text:
            "impl A {\n    fn a(\n    );\n    pub const fn b(\n        c: u8,\n    ) {\n        d();\n    }\n    fn e() {}\n}\n"
                .into(),
    };
    assert_eq!(functions(&source), [("a.rs::b".to_owned(), 5)]);
}
