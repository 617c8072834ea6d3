//! What the operator is told of a disk before events suffer: an outcome stream that fills, and a bad block (G19, G20).

use std::time::{Duration, Instant};

use assize_client::{Client, NewEvent, Options};

use crate::decay::decay;
use crate::engine::{DEADLINE, Engine};
use crate::faces::ask_until;
use crate::load::adjust;
use crate::site::{Settings, Site};

/// Damages the first record of core 0's outcome stream, in place.
pub(crate) fn spoil_first_outcomes(site: &Site) {
    let path = site.data().join("log-00001").join(format!("segment-{:016x}", 0));
    decay(&path, 130..135, |bytes| bytes.copy_from_slice(b"decay"));
}

#[test]
fn g19_g20_a_stream_that_fills_and_a_bad_block_that_a_start_skips_are_told_of() {
    let log: &str = "outcome_bytes_max = \"16MiB\"\nscrub_every = \"1s\"";
    let mut site = Site::new(Settings { log, ..Settings::with_checkpoints(vec![vec![0]]) });
    site.format(&["--warden-capacity", "2Mi", "--entity-capacity", "4Ki"]);
    let mut engine: Engine = site.start();
    let options = Options { call_timeout: Duration::from_secs(5), ..Options::default() };
    let mut client = Client::connect(&[engine.address()], options).expect("a client");
    let events: Vec<NewEvent> = (0..4_000).map(|item| adjust(item % 50, 1)).collect();
    let until: Instant = Instant::now() + 4 * DEADLINE;
    let status = |engine: &Engine| ask_until(engine, "/v1/status", |answer| answer.status == 200).body;
    while !status(&engine).contains("the outcome stream fills up") {
        // It may be full before the next look, and then refuses.
        let _answers = client.submit(&events);
        assert!(Instant::now() < until, "no alarm comes:\n{}", engine.said());
    }
    engine.wait_until_said("% of 16MiB", 1);
    drop(client);
    engine.stop();

    spoil_first_outcomes(&site);
    site.settings.log = "outcome_bytes_max = \"64MiB\"\nscrub_every = \"1s\"";
    let mut engine: Engine = site.start();
    engine.wait_until_said("bad block in log 1 (outcomes), segment 0, offset 0", 1);
    ask_until(&engine, "/v1/status", |answer| answer.body.contains("restore a backup"));
    assert!(engine.client().submit(&events[..1]).expect("an answer")[0].took_effect(), "it serves on");
    engine.stop();
}
