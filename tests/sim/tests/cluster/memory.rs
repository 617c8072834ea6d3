//! Memory decides when an event runs, and never its outcome (G1). No checker knows of budgets.

use assize_sim::cluster::runner::{Kind, Run, STEPS, Summary};
use assize_sim::seeds::{all_seeds, cases};

#[test]
fn g1_replicas_with_other_budgets_at_each_start_agree() {
    let run = |seed| Run { kind: Kind::Memory, seed, steps: STEPS }.run();
    let summaries = (0..cases(12)).map(|seed| run(seed).unwrap_or_else(|failure| panic!("{failure}")));
    let all = summaries.fold(Summary::default(), Summary::and);
    let stored = all.stored;
    let reached = [stored.key_reads, stored.page_reads, stored.spills, stored.full_merges, stored.waits];
    assert!(
        !reached.contains(&0) && all.taken_over > 0 || !all_seeds(),
        "the seeds do not reach everything: {all:?}"
    );
}
