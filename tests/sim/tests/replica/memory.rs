//! One replica whose memory is another at each start (G1).

use assize_sim::runner::{Run, STEPS, Summary};
use assize_sim::scenario::Scenario;

/// Seeds 1 and 61 have a shard that needs room in its ring on the way to a checkpoint's slot (G5).
#[test]
fn g1_a_replica_does_the_same_under_every_budget() {
    let run = |seed| Run { scenario: Scenario::Memory, seed, steps: STEPS }.run();
    let summaries = (0..30).chain([61]).map(|seed| run(seed).unwrap_or_else(|failure| panic!("{failure}")));
    let stored = summaries.fold(Summary::default(), Summary::and).stored;
    let reached = [stored.key_reads, stored.page_reads, stored.spills, stored.full_merges, stored.waits];
    assert!(!reached.contains(&0) && stored.merges > stored.full_merges, "not all is reached: {stored}");
}
