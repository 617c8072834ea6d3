//! Each rule of the manual has a spec, and each test that a spec names exists.

use std::collections::BTreeSet;

use assize_test_support::tree;

/// Rules that no spec has. This list may only become shorter.
const UNSPECIFIED: &str = "\
    X3 X7 X12 X13 D3 D6 W6 W7 L1 L11 G9 G11 G21 R6 R7 V2 V3 V7 V9 H2 H5 H6 H7 H8 M15 M16 B2 B3 B4 B5 B6 \
    B7 B9 B10 B18 B13 B14 B20 N25 O1 O2 O3 O4 O5 O6 O13 O18 K1 K3 K5 K6 K9 K15 K16 K13 K14 K18 K19 K20 \
    K21 K23 S10 Q6";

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
    let excused: BTreeSet<&str> = UNSPECIFIED.split(' ').collect();
    assert!(missing.is_subset(&excused), "write a spec for {:?}", &missing - &excused);
    assert!(excused.is_subset(&missing), "take {:?} off the list", &excused - &missing);
}

#[test]
fn every_test_that_a_spec_names_exists() {
    let others =
        [".java", ".py"].into_iter().flat_map(tree::files).filter(|file| file.path.starts_with("tests/"));
    let tests: String = others.map(|file| file.text).chain([crate::test_text()]).collect();
    for spec in crate::specs() {
        for (_, name) in spec.text.lines().filter_map(|line| line.split_once(TEST)) {
            let forms = [
                format!("fn {name}("),
                format!("void {name}("),
                format!("def {name}("),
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
