//! What a domain's schema is for: HTTP serves it and a load draws from it. And `assize new`, short of building.

use std::fs;

use serde_json::{Value, json};

use crate::faces::ask_with;
use crate::site::{Settings, Site, assize, assize_load, text};

#[test]
fn a_schema_is_served_and_a_load_draws_from_it() {
    let site = Site::formatted(Settings::small());
    let engine = site.start();
    let get =
        |path: &str| serde_json::from_str::<Value>(&ask_with(&engine, "GET", path, "", "").body).unwrap();
    let (domain, document) = (get("/v1/domains/telemetry"), get("/v1/openapi.json"));
    assert_eq!(
        (&domain["name"], &domain["id"], &domain["versions"]),
        (&json!("telemetry"), &json!(2), &json!([1, 2, 3]))
    );
    assert_eq!(domain["schema"]["event"]["anyOf"][0]["required"], json!(["configure"]));
    let schemas = &document["components"]["schemas"];
    assert_eq!(schemas["telemetry.event"], domain["schema"]["event"]);
    assert_eq!(schemas["inventory.state.item"]["type"], "object");
    assert_eq!(get("/v1/domains/nothing")["status"], 400);

    let load = |events: &str| {
        let options = [
            "--domain",
            "inventory",
            "--events",
            events,
            "--accounts",
            "9",
            "--seconds",
            "0.2",
            "--json",
            "-",
        ];
        // A slow host answers only the first requests, so those have enough events.
        assize_load()
            .arg(engine.address())
            .args(["--connections", "2", "--batch", "200"])
            .args(options)
            .output()
            .unwrap()
    };
    let report: Value = serde_json::from_slice(&load("adjust,set_limits").stdout).unwrap();
    assert!(
        report["applied"].as_u64() > Some(0) && report["errors"] == 0 && report["workload"] == "drawn",
        "{report}"
    );
    assert!(text(&load("sell")).contains("inventory has no event 'sell'; expected some of adjust, "));
}

#[test]
fn a_new_crate_has_its_name_everywhere_and_overwrites_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let new = |arguments: &[&str]| {
        let output = assize().arg("new").args(arguments).current_dir(&folder).output().unwrap();
        (output.status.code().unwrap(), text(&output))
    };
    assert_eq!(new(&["rbank"]).0, 0);
    assert!(fs::read_to_string(folder.path().join("rbank/src/lib.rs")).unwrap().contains(" Rbank::Open {"));
    assert_eq!(new(&["box-office"]).0, 0);
    let read = |path: &str| fs::read_to_string(folder.path().join("box-office").join(path)).unwrap();
    assert!(
        read("src/lib.rs").contains("impl Logic for BoxOffice {\n    const NAME: &str = \"box-office\";")
    );
    assert!(read("src/main.rs").contains("main!(box_office::BoxOffice)"));
    let manifest: toml::Table = read("Cargo.toml").parse().unwrap();
    assert_eq!(
        manifest["profile"]["release"]["package"]["box-office"]["overflow-checks"].as_bool(),
        Some(true)
    );
    for (arguments, words) in [
        (&["box-office"][..], "box-office/Cargo.toml exists"),
        (&["../up"], "is no name"),
        (&["hold"], "choose another"),
        (&["shop", "--source", "."], "holds no source of Assize"),
    ] {
        let (code, said) = new(arguments);
        assert!(code == 2 && said.contains(words), "{said}");
    }
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 2);
}
