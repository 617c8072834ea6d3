//! What the pages name is there: paths, links, functions and rules.

use std::fs;

use crate::{report, tree};

#[test]
fn every_path_in_the_tables_exists() {
    let text = fs::read_to_string(tree::top().join("engine/docs/internals/contributing.md"))
        .expect("the page for contributors");
    let mut findings = Vec::new();
    for heading in ["component", "task"] {
        let rows = table(&text, heading);
        if rows.is_empty() {
            findings.push(format!(
                "engine/docs/internals/contributing.md: no table whose first column is '{heading}'"
            ));
        }
        for row in rows {
            let paths = paths(row);
            if paths.is_empty() {
                findings
                    .push(format!("engine/docs/internals/contributing.md: a row names no path in backticks or as a link: {row}"));
            }
            for path in paths.iter().filter(|path| !tree::top().join(path).exists()) {
                findings
                    .push(format!("engine/docs/internals/contributing.md: '{path}' does not exist: {row}"));
            }
        }
    }
    report(findings);
}

/// A row of a table also says in which file of the Arbiter its function lies.
#[test]
fn every_function_that_the_architecture_names_exists() {
    let page = "engine/docs/internals/architecture.md";
    let text = fs::read_to_string(tree::top().join(page)).expect("the page on the architecture");
    let mut methods = Vec::new();
    for source in tree::files(".rs").iter().filter(|source| source.path.starts_with("shards/src/")) {
        methods.extend(methods_in(&source.text).into_iter().map(|method| (method, source.path.clone())));
    }
    let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_' && letter != ':');
    let named: Vec<&str> =
        words.map(|word| word.trim_end_matches(':')).filter(|word| word.contains("::")).collect();
    assert!(named.len() > 40, "{page} names {} functions", named.len());
    let unknown = named.iter().filter(|name| methods.iter().all(|(method, _)| method != *name));
    let mut findings: Vec<String> = unknown.map(|name| format!("{page}: there is no {name}")).collect();
    for row in text.lines().filter(|line| line.starts_with("| `") && line.contains(".rs` |")) {
        let ticked: Vec<&str> = row.split('`').skip(1).step_by(2).collect();
        if !methods.contains(&(ticked[0].to_owned(), format!("shards/src/arbiter/{}", ticked[1]))) {
            findings.push(format!("{page}: {} is not in {}", ticked[0], ticked[1]));
        }
    }
    report(findings);
}

/// Each method of a file as `Type::method`.
fn methods_in(source: &str) -> Vec<String> {
    let first_word = |text: &str| text.split(['<', '(', ' ']).next().unwrap_or_default().to_owned();
    let mut methods = Vec::new();
    let mut of_type = None;
    for line in source.lines() {
        if line.starts_with("impl") {
            let head = line.trim_end_matches(" {");
            let behind_generics = head.split_once(if head.starts_with("impl<") { "> " } else { " " });
            of_type = head.split_once(" for ").or(behind_generics).map(|(_, name)| first_word(name));
        } else if line == "}" {
            of_type = None;
        } else if let (Some(of_type), Some((_, name))) = (&of_type, line.split_once(" fn ")) {
            methods.push(format!("{of_type}::{}", first_word(name)));
        }
    }
    methods
}

#[test]
fn every_link_of_every_page_leads_somewhere() {
    let mut findings = Vec::new();
    for page in tree::files(".md") {
        let links = page.text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        let broken = links.filter(|link| !link.contains("://")).filter(|link| {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let own = tree::top().join(&page.path);
            let target = if file.is_empty() { own } else { own.with_file_name(file) };
            let has_anchor = |text: String| text.lines().filter_map(anchor_of).any(|known| known == anchor);
            !target.exists() || !anchor.is_empty() && !fs::read_to_string(target).is_ok_and(has_anchor)
        });
        findings.extend(broken.map(|link| format!("{}: {link} is not there", page.path)));
    }
    report(findings);
}

#[test]
fn every_page_is_in_the_manual_and_in_its_index() {
    let index = fs::read_to_string(tree::top().join("engine/docs/README.md")).expect("the index");
    let is_found = |path: &str| match path.strip_prefix("engine/docs/") {
        Some(page) => page == "README.md" || index.contains(&format!("]({page})")),
        // The clients are packages, and take their pages along.
        None if path.starts_with("tools/client") => true,
        None => ["README.md", "bench/README.md", "bench/results/README.md"].contains(&path),
    };
    let lost = tree::files(".md").into_iter().filter(|page| !is_found(&page.path));
    report(
        lost.map(|page| format!("{}: put it into engine/docs/, and into the index there", page.path))
            .collect(),
    );
}

#[test]
fn every_rule_that_a_comment_cites_is_written_down() {
    let text =
        fs::read_to_string(tree::top().join("engine/docs/internals/rules.md")).expect("the page of rules");
    let rows = table(&text, "code").into_iter().filter_map(|row| row.split('|').nth(1));
    let known: Vec<&str> = rows.flat_map(|codes| codes.split(',').map(str::trim)).collect();
    let is_code = |word: &&str| {
        word.strip_prefix(|first| "PXDWCLRVBNKSOHGMTJQE".contains(first))
            .is_some_and(|rest| rest.len() <= 2 && rest.parse::<u8>().is_ok())
    };
    let mut findings = Vec::new();
    for source in tree::files(".rs") {
        let comments = source.text.lines().filter(|line| line.trim_start().starts_with("//"));
        let cited = comments.flat_map(|line| line.split(|c: char| !c.is_alphanumeric())).filter(is_code);
        findings.extend(
            cited.filter(|code| !known.contains(code)).map(|code| format!("{}: no rule {code}", source.path)),
        );
    }
    report(findings);
}

/// What a link calls a heading, as GitHub derives it.
fn anchor_of(line: &str) -> Option<String> {
    let heading = line.strip_prefix('#')?.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    Some(heading.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect())
}

/// The rows of every table whose first column has this heading.
fn table<'a>(text: &'a str, heading: &str) -> Vec<&'a str> {
    let mut rows = Vec::new();
    let mut inside = false;
    for line in text.lines() {
        if !line.starts_with('|') {
            inside = false;
        } else if inside {
            rows.extend((!line.starts_with("|-") && !line.starts_with("| -")).then_some(line));
        } else {
            let first = line.split('|').nth(1).unwrap_or_default();
            inside = first.trim().trim_matches('*').to_lowercase().starts_with(heading);
        }
    }
    rows
}

/// What a row names as a path: link targets, and words in backticks that look like one.
fn paths(row: &str) -> Vec<String> {
    let links = row.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
    let links = links.filter(|link| !link.contains("://") && !link.is_empty());
    let ticked = row.split('`').skip(1).step_by(2).filter(|word| {
        let is_file = [".rs", ".md", ".toml", ".allium"].iter().any(|ending| word.ends_with(ending));
        !word.contains([' ', '<', '*', ':', '{']) && !word.starts_with('/') && (word.contains('/') || is_file)
    });
    links.chain(ticked).map(str::to_owned).collect()
}

#[test]
fn paths_are_read_from_links_and_backticks() {
    let text = "| Component | where |\n|---|---|\n| [Usher](engine/node/README.md#a) | `engine/node/`, `cargo run` |\n\nx\n";
    let rows = table(text, "component");
    assert_eq!(rows.len(), 1);
    assert_eq!(paths(rows[0]), ["engine/node/README.md", "engine/node/"]);
    assert!(table(text, "task").is_empty());
}
