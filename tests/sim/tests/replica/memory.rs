//! One replica whose memory is another at each start (G1).

use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::runner::{Kind, Run, STEPS, Summary};
use assize_sim::options::Faults;
use assize_sim::seeds::cases;

#[test]
fn g1_a_replica_does_the_same_under_every_budget() {
    let mut met = Summary::default();
    for (done, seed) in (0..60).enumerate() {
        met = met.and(Kind::SingleMemory.pass(seed));
        let stored = &met.stored;
        let reached = [stored.key_reads, stored.page_reads, stored.spills, stored.full_merges, stored.waits];
        if done as u64 >= cases(30) && !reached.contains(&0) && stored.merges > stored.full_merges {
            return;
        }
    }
    panic!("not all is reached: {}", met.stored);
}

/// A read taken for "absent" would apply a retry twice, or answer with a wrong balance. The model knows better.
#[test]
fn g3_no_outcome_follows_from_a_damaged_read() {
    let run = |seed| Run { kind: Kind::SingleMemory, seed, steps: STEPS }.run();
    let summaries = (6..100).step_by(8).map(|seed| run(seed).unwrap_or_else(|failure| panic!("{failure}")));
    let stored = summaries.fold(Summary::default(), Summary::and).stored;
    assert!(stored.damaged >= 10, "too few reads were damaged: {stored}");
}

#[test]
fn g15_a_power_cut_in_a_merge_loses_nothing() {
    let run = |seed| {
        let mut options = Kind::SingleMemory.options(seed);
        options.faults.power_percent = 100;
        options.of_replica = Faults { down_one_in: 500, ..Faults::NONE };
        Run { kind: Kind::SingleMemory, seed, steps: STEPS }.run_with(options)
    };
    let summaries = (0..16).map(|seed| run(seed).unwrap_or_else(|failure| panic!("{failure}")));
    let stored = summaries.fold(Summary::default(), Summary::and).stored;
    assert!(stored.merges_cut >= 5, "too few merges were cut: {stored}");
}

#[test]
fn g46_g47_events_come_to_the_same_before_a_late_index_has_come() {
    let mut met = Summary::default();
    for seed in 0..100 {
        met = met.and(Kind::Late.pass(seed));
        if met.stored.bare_runs >= 100 && met.stored.bare_tables >= 20 {
            return;
        }
    }
    panic!("too little was bare: {}", met.stored);
}

#[test]
fn g46_a_bare_table_that_cannot_be_read_is_made_anew_from_its_keys() {
    assert_eq!(ClusterWorld::tables_decay_while_bare(1).replica().stored().damaged, 0);
}

#[test]
fn g46_a_bare_run_whose_summary_cannot_be_read_is_damage() {
    assert_eq!(ClusterWorld::runs_decay_while_bare(1).replica().stored().damaged, 1);
}

#[test]
fn g49_a_peer_waits_for_the_late_index_and_then_takes_the_checkpoint_over() {
    assert_eq!(ClusterWorld::rebuilt_beside_late_peers(1).cluster.replicas[2].seen.taken_over, 1);
}
