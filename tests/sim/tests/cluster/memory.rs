//! Memory decides when an event runs, and never its outcome (G1). No checker knows of budgets.

use assize_sim::cluster::runner::{Kind, Run, STEPS, Summary};
use assize_sim::seeds::{all_seeds, counted_cases};

#[test]
fn g1_replicas_with_other_budgets_at_each_start_agree() {
    let run = |seed| Run { kind: Kind::Memory, seed, steps: STEPS }.run();
    let summaries =
        (0..counted_cases(12)).map(|seed| run(seed).unwrap_or_else(|failure| panic!("{failure}")));
    let all = summaries.fold(Summary::default(), Summary::and);
    let stored = all.stored;
    let reached = [stored.key_reads, stored.page_reads, stored.spills, stored.full_merges, stored.waits];
    assert!(
        !reached.contains(&0) && all.taken_over > 0 || !all_seeds(),
        "the seeds do not reach everything: {all:?}"
    );
}

/// A2 to A4, A6 to A8, A11.
#[test]
fn a3_events_that_reach_come_to_the_same_wherever_their_entities_lie() {
    let all = (0..counted_cases(7)).map(|seed| Kind::Reach.pass(seed)).fold(Summary::default(), Summary::and);
    assert!(
        all.stored.page_reads > 0 && all.checkpoints > 0 || !all_seeds(),
        "the seeds do not reach everything: {all:?}"
    );
}
