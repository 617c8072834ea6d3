//! Loops in vector instructions that not every processor has. Their results are the same on every processor.
//!
//! Choosing such a loop at run time needs unsafe code, which the crates that call them forbid.
#![no_std]

extern crate alloc;

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "x86_64")]
mod avx512;
#[cfg(target_arch = "x86_64")]
mod differences;
#[cfg(target_arch = "x86_64")]
mod groups;
#[cfg(target_arch = "x86_64")]
mod narrow;
#[cfg(target_arch = "x86_64")]
mod rounds;
mod tree;

pub use tree::{PartHasher, PieceHasher, hash};

/// Little-endian words that are packed in one go.
pub type EightWords = [[u8; 8]; 8];

/// Writes each word's difference (XOR) from the one `above` it to `bytes`, without the zeros at its upper end, and its
/// length to half a byte of `lengths`. Returns how many bytes they take, or `None` if the processor cannot do this.
///
/// # Panics
/// When `bytes` has less room than the words take.
#[cfg_attr(not(target_arch = "x86_64"), expect(unused_variables, reason = "only x86 has such a loop"))]
pub fn pack_differences(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> Option<usize> {
    #[cfg(target_arch = "x86_64")]
    return differences::pack(words, above, lengths, bytes);
    #[cfg(not(target_arch = "x86_64"))]
    None
}

/// Tells `found` the place and the BLAKE3 of each input, in any order.
///
/// The crate `blake3` fills its vector registers only from one long input. A shard hashes millions of rows of a few
/// blocks each, so this gives each lane an input of its own.
pub fn hash_each<'a>(inputs: impl Iterator<Item = &'a [u8]>, mut found: impl FnMut(usize, &[u8; 32])) {
    #[cfg(target_arch = "x86_64")]
    if let Some(lanes) = avx512::WideLanes::detect() {
        return lanes.hash_each(inputs, found);
    } else if let Some(lanes) = avx2::Lanes::detect().next() {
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
        for copies in [1, 7, 8, 11, 16, 19] {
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
            for slower in avx2::Lanes::detect() {
                found.clear();
                slower.hash_each(inputs.iter().copied(), |place, hash| found.push((place, *hash)));
                found.sort_unstable();
                assert!(found == expected, "{copies} of each length, in eight lanes");
            }
        }
    }
}
