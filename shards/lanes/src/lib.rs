//! BLAKE3 of many short inputs at once.
//!
//! The crate `blake3` fills its vector registers only from one long input. A shard hashes millions of rows of a few
//! blocks each, so this crate gives each lane an input of its own. The hashes are the same on every processor.
#![no_std]

#[cfg(target_arch = "x86_64")]
mod avx2;

/// Tells `found` the place and the hash of each input, in any order.
pub fn hash_each<'a>(inputs: impl Iterator<Item = &'a [u8]>, mut found: impl FnMut(usize, &[u8; 32])) {
    #[cfg(target_arch = "x86_64")]
    if let Some(lanes) = avx2::Lanes::detect().next() {
        return lanes.hash_each(inputs, found);
    }
    inputs.enumerate().for_each(|(place, input)| found(place, blake3::hash(input).as_bytes()));
}

#[cfg(test)]
mod tests {
    extern crate std;

    use std::vec::Vec;

    use super::*;

    #[test]
    fn each_length_gives_the_hash_of_the_crate_in_full_groups_and_in_the_rest() {
        let mut bytes = [0; 2000];
        blake3::Hasher::new().finalize_xof().fill(&mut bytes);
        for copies in [1, 7, 8, 11] {
            let inputs: Vec<&[u8]> = (0..1100)
                .flat_map(|length| (0..copies).map(move |from| from..from + length))
                .map(|at| &bytes[at])
                .collect();
            let expected: Vec<(usize, [u8; 32])> =
                inputs.iter().map(|input| blake3::hash(input).into()).enumerate().collect();
            let mut found = Vec::new();
            hash_each(inputs.iter().copied(), |place, hash| found.push((place, *hash)));
            found.sort_unstable();
            assert!(found == expected, "{copies} of each length");
            #[cfg(target_arch = "x86_64")]
            for slower in avx2::Lanes::detect().skip(1) {
                found.clear();
                slower.hash_each(inputs.iter().copied(), |place, hash| found.push((place, *hash)));
                found.sort_unstable();
                assert!(found == expected, "{copies} of each length, without AVX-512");
            }
        }
    }
}
