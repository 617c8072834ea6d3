//! Each rule of the manual has a spec, and each test that a spec names exists.

use std::collections::BTreeSet;

use assize_test_support::tree;

/// A comment right above a spec's rule may end with this, and the name of a test function or of a canary.
const TEST: &str = "Test: ";

#[test]
fn every_rule_of_the_manual_is_in_a_spec() {
    let page =
        std::fs::read_to_string(tree::top().join("engine/docs/internals/rules.md")).expect("the rules");
    let cells = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" |").next());
    let codes = cells.filter(|cell| *cell != "code").flat_map(|cell| cell.split(", "));
    let specs: String = crate::specs().into_iter().map(|spec| spec.text).collect();
    let cited: BTreeSet<&str> = specs.split(|c: char| !c.is_alphanumeric()).collect();
    let missing: BTreeSet<&str> = codes.filter(|code| !cited.contains(code)).collect();
    assert!(missing.is_empty(), "write a spec for {missing:?}");
}

#[test]
fn every_test_that_a_spec_names_exists() {
    let others = [".java", ".py", ".ts"]
        .into_iter()
        .flat_map(tree::files)
        .filter(|file| file.path.starts_with("tests/") || file.path.contains("/tests/"));
    let tests: String = others.map(|file| file.text).chain([crate::test_text()]).collect();
    for spec in crate::specs() {
        for (_, name) in spec.text.lines().filter_map(|line| line.split_once(TEST)) {
            let forms = [
                format!("fn {name}("),
                format!("void {name}("),
                format!("def {name}("),
                format!("test({name:?},"),
                format!("Canary::{name},"),
            ];
            assert!(forms.iter().any(|form| tests.contains(form)), "{}: no test is called {name}", spec.path);
        }
    }
}

/// Whether the rule whose name begins at this byte names its test.
pub(crate) fn names_its_test(spec: &str, at: usize) -> bool {
    spec[..at].lines().nth_back(1).is_some_and(|above| above.contains(TEST))
}
