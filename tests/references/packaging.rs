//! What the README begins with is in the manifests.

use std::fs;

use crate::tree;

/// `cargo run`, with which the README begins, means the engine, of all binaries of the workspace.
#[test]
fn cargo_run_runs_the_engine() {
    let manifest = |folder: &str| -> toml::Table {
        fs::read_to_string(tree::top().join(folder).join("Cargo.toml"))
            .expect("a manifest")
            .parse()
            .expect("TOML")
    };
    let top = manifest(".");
    let members = top["workspace"]["default-members"].as_array().expect("a list").iter();
    let named =
        members.filter_map(|member| manifest(member.as_str()?)["package"].get("default-run").cloned());
    assert_eq!(named.collect::<Vec<_>>(), ["assize".into()]);
}
