//! One replica whose memory is another at each start (G1).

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
fn g24_g36_events_come_to_the_same_over_starts_with_much_history_and_many_cold_keys() {
    let met = (0..cases(12)).map(|seed| Kind::History.pass(seed)).fold(Summary::default(), Summary::and);
    assert!(met.stored.history_rows > 0 && met.stored.key_reads > 0, "not all is reached: {}", met.stored);
}
