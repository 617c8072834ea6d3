//! Pages and packaged files say what the programs do: their keys, options, routes, metrics and canaries.

mod canaries;
mod packaging;
mod pages;

use assize_test_support::tree;

/// Fails with every finding on a line of its own.
fn report(findings: Vec<String>) {
    assert!(findings.is_empty(), "\n{}", findings.join("\n"));
}
