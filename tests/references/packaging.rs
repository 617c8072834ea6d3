//! The configurations and command lines of the containers are accepted.

use std::fs;

use assize::cli::{Cli, Command};
use assize::config::{Agreed, ConfigFile, Cpu, Entropy};
use assize_node::agreed::DomainVersion;
use assize_wire::DomainId;
use clap::Parser;

use crate::tree;

const FOLDER: &str = "engine/packaging";

/// The three differ in their numbers alone, and what the containers run at their first start goes with them.
#[test]
fn the_containers_are_a_cluster() {
    let configs = (0..3).map(|replica| read(&format!("{FOLDER}/compose/replica-{replica}.toml")));
    let configs: Vec<String> = configs.collect();
    for (replica, text) in configs.iter().enumerate() {
        let neutral = |text: &str, replica: usize| {
            let names = [format!("Replica {replica}"), format!("replica = {replica}")];
            let names = names
                .into_iter()
                .chain([format!("container-{replica}"), format!("\"replica-{replica}:7400")]);
            let names = names.chain([format!("federation = \"replica-{replica}")]);
            names.fold(text.to_owned(), |text, name| text.replace(&name, "its own"))
        };
        assert_eq!(neutral(text, replica), neutral(&configs[0], 0), "replica {replica}");
        let config = ConfigFile::parse(text, "replica").unwrap_or_else(|error| panic!("{replica}: {error}"));
        assert!(config.config.federation.await_founders, "R9: the script formats any empty volume");
        let agreed = agreed(config.config.cores.shard_count() as u16);
        config.validate(&[Cpu(0)].into(), Some(&agreed)).unwrap_or_else(|error| panic!("{replica}: {error}"));
    }
}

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

/// What `start.sh` formats with.
fn agreed(shards: u16) -> Agreed {
    let script = read(&format!("{FOLDER}/compose/start.sh")).replace("\\\n", " ");
    let line = script.lines().find(|line| line.trim().starts_with("assize format")).expect("it formats");
    let hex =
        |line: String, name: &str, digits: usize| line.replace(&format!("\"${name}\""), &"c".repeat(digits));
    let line = hex(line.replace("\"$@\"", ""), "ASSIZE_CLUSTER", 32);
    let line = hex(hex(line, "ASSIZE_ROUTING_SEED", 16), "ASSIZE_BODY_SEED", 16);
    let Command::Format(command) = Cli::parse_from(line.split_whitespace()).command else {
        panic!("{line}");
    };
    let (id, version, name) = (DomainId(1), 1, "inventory".to_owned());
    let domains = vec![DomainVersion { id, version, name }];
    let entropy = Entropy::draw().expect("random bytes");
    let agreed = command.agreed.agreed(shards, domains, &entropy).expect("accepted");
    assert_eq!(agreed.replicas, 3);
    agreed
}

fn read(path: &str) -> String {
    fs::read_to_string(tree::top().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}
