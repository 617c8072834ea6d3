//! A gate with real certificates, on loopback sockets, without a replica behind it.

mod authorities;
mod files;
use assize_test_support::fuzz::tls as fuzz;
mod lists;
mod place;
mod proofs;
mod records;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn s23_a_strangers_bytes_prove_nothing(data in prop::collection::vec(any::<u8>(), 0..16)) {
        fuzz::handshake(&data);
        fuzz::proof(&data);
    }
}
