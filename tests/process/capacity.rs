//! What a replica says of the rate that it carries, and what a load says when the table of keys is full.

use serde_json::Value;

use crate::ctl::ctl;
use crate::faces::{adjust_body, ask_until, post};
use crate::site::{Settings, Site, assize_load, text};

#[test]
fn the_rate_is_told_and_a_full_table_is_no_success() {
    let site = Site::new(Settings::small());
    let rate = "it carries 10 new events/s on average";
    let said = text(
        &site
            .run("format", &["--warden-capacity", "6000", "--warden-ttl", "10m", "--entity-capacity", "4Ki"]),
    );
    assert!(said.contains(rate), "{said}");
    let said = text(&site.run("doctor", &[]));
    assert!(said.contains(rate), "{said}");
    let mut engine = site.start();
    engine.wait_until_said(rate, 1);

    let options = [
        "--seconds",
        "2",
        "--warmup",
        "0",
        "--batch",
        "500",
        "--connections",
        "2",
        "--accounts",
        "10",
        "--json",
        "-",
    ];
    let load = assize_load().arg(engine.address()).args(options).output().expect("running it");
    assert!(load.status.code() == Some(11) && text(&load).contains("refused as `full`"), "{}", text(&load));
    let report: Value = serde_json::from_slice(&load.stdout).expect("a report");
    let counted = report["rate_per_s"].as_f64().unwrap() * report["seconds"].as_f64().unwrap();
    assert!(counted <= 6000.0, "the rate counts {counted} events");

    ask_until(&engine, "/v1/status", |answer| answer.body.contains("95 % of its room for 6000 keys"));
    ctl(&["status", "--http", &engine.http()], 11);
    let refused = post(&engine, None, &adjust_body(1, 1));
    assert!(refused.status == 503 && refused.head.contains("retry-after: 60"), "{}", refused.head);
}
