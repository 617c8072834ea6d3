//! Bounded, repeatable fuzzing: the parsers on arbitrary bytes, and on whole values with bytes changed, cut or grown.
//! `tests/fuzz` runs the same functions without bounds.

use assize_test_support::fuzz::wire;
use assize_test_support::fuzz::wire_seeds::seeds;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};

const CASES: u32 = 20_000;

/// The same cases in every run, so that a failure is a failure for everyone.
fn runner() -> TestRunner {
    let config = ProptestConfig { cases: CASES, failure_persistence: None, ..ProptestConfig::default() };
    TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha))
}

#[test]
fn arbitrary_bytes_never_panic() {
    let bytes = prop::collection::vec(any::<u8>(), 0..400);
    let run = |data: Vec<u8>| {
        wire::TARGETS.iter().for_each(|(_, target)| target(&data));
        Ok(())
    };
    runner().run(&bytes, run).unwrap();
}

#[test]
fn whole_values_with_bytes_changed_cut_or_grown_never_panic() {
    let seeds = seeds();
    let changes = prop::collection::vec((any::<Index>(), any::<u8>()), 0..6);
    let strategy =
        (0..seeds.len(), changes, any::<Index>(), prop::collection::vec(any::<u8>(), 0..40), 0u8..3);
    let run = |(seed, changes, cut, tail, shape): (usize, Vec<(Index, u8)>, Index, Vec<u8>, u8)| {
        let mut data: Vec<u8> = seeds[seed].clone();
        for (at, byte) in changes {
            let at = at.index(data.len());
            data[at] = byte;
        }
        match shape {
            0 => {}
            1 => data.truncate(cut.index(data.len() + 1)),
            _ => data.extend(tail),
        }
        wire::TARGETS.iter().for_each(|(_, target)| target(&data));
        Ok(())
    };
    runner().run(&strategy, run).unwrap();
}
