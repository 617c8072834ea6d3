//! Subtrees of BLAKE3 in vectors of 256 bits, for the first processors with AVX-512 (B36).
//!
//! Skylake, Cascade Lake and Cooper Lake lower a core's clock by up to a quarter after an instruction of 512 bits, and
//! keep it low for a while. The crate `blake3` uses one for any input of several chunks. A replica hashes each
//! stripe, so all its other work would run at the low clock. Later processors hardly slow down, and have VBMI2.

use blake3::CHUNK_LEN;
use blake3::hazmat::{ChainingValue, left_subtree_len};

use crate::avx2::{LANES, Lanes};
use crate::tree::{PartHasher, subtree};

cpufeatures::new!(wide_support, "avx512f", "avx512vl");
cpufeatures::new!(vbmi2_support, "avx512vbmi2");

/// The lanes for these bytes, if the crate would lower the clock for them.
pub(crate) fn lanes_for(bytes: &[u8]) -> Option<Lanes> {
    let lowers_clock = bytes.len() > CHUNK_LEN && wide_support::get() && !vbmi2_support::get();
    lowers_clock.then(|| Lanes::detect().next())?
}

/// The two chaining values at the top of a subtree of several chunks, which begins at this offset of its input.
pub(crate) fn children(lanes: Lanes, bytes: &[u8], offset: u64) -> [ChainingValue; 2] {
    if bytes.len() > LEVEL_VALUES * CHUNK_LEN {
        let (left, right) = bytes.split_at(left_subtree_len(bytes.len() as u64) as usize);
        return [subtree(left, offset), subtree(right, offset + left.len() as u64)];
    }
    let mut level = Level::of_chunks(lanes, bytes, offset);
    while level.count > 2 {
        level.rise(lanes);
    }
    [level.values[0], level.values[1]]
}

/// The chaining values of one level of a subtree. Lanes that have no work leave any values behind them.
struct Level {
    values: [ChainingValue; LEVEL_VALUES],
    count: usize,
}

impl Level {
    fn of_chunks(lanes: Lanes, bytes: &[u8], offset: u64) -> Level {
        let (chunks, rest) = bytes.as_chunks::<CHUNK_LEN>();
        let mut values = [[0; 32]; LEVEL_VALUES];
        let numbers = (offset / CHUNK_LEN as u64..).step_by(LANES);
        for ((group, values), first) in chunks.chunks(LANES).zip(values.as_chunks_mut().0).zip(numbers) {
            let chunks = core::array::from_fn(|lane| group.get(lane).unwrap_or(&group[0]));
            *values = lanes.hash_chunks(chunks, u32::try_from(first).expect("an input has less than 4 TiB"));
        }
        if !rest.is_empty() {
            values[chunks.len()] = subtree(rest, offset + size_of_val(chunks) as u64);
        }
        Level { values, count: bytes.len().div_ceil(CHUNK_LEN) }
    }

    /// Each pair gives way to its parent. A last value without a partner rises as it is.
    fn rise(&mut self, lanes: Lanes) {
        let last = self.values[self.count - 1];
        let pairs = self.count / 2;
        for group in 0..pairs.div_ceil(LANES) {
            let parents = lanes.hash_parents(&self.values.as_chunks().0[group]);
            self.values.as_chunks_mut().0[group] = parents;
        }
        self.values[pairs] = last;
        self.count = self.count.div_ceil(2);
    }
}

const LEVEL_VALUES: usize = PartHasher::PART_BYTES / CHUNK_LEN;

#[cfg(test)]
mod tests {
    use blake3::hazmat::{HasherExt, Mode, merge_subtrees_non_root};

    use super::*;
    use crate::tree::tests::noise;

    /// The tests in `tree.rs` reach this code only on the processors that need it.
    #[test]
    fn b36_each_number_of_chunks_gives_the_subtree_of_the_crate_in_all_kinds_of_lanes() {
        let noise = noise(300 * CHUNK_LEN);
        for length in (2..300).flat_map(|chunks| [0, 1, 1023].map(|short| chunks * CHUNK_LEN - short)) {
            for offset in [0, 7 << 20, (4 << 40) - (1 << 20)] {
                let bytes = &noise[..length];
                let expected =
                    blake3::Hasher::new().set_input_offset(offset).update(bytes).finalize_non_root();
                for lanes in Lanes::detect() {
                    let [left, right] = children(lanes, bytes, offset);
                    assert_eq!(
                        merge_subtrees_non_root(&left, &right, Mode::Hash),
                        expected,
                        "{length} at {offset}"
                    );
                }
            }
        }
    }
}
