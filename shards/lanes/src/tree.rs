//! BLAKE3 of a long input, which comes at once or in parts. It equals what the crate `blake3` gives.
//!
//! The tree of chunks is that of the BLAKE3 specification, section 2.1. On some processors `narrow.rs` hashes its
//! subtrees, and on all others the crate does.

use alloc::vec::Vec;

use blake3::hazmat::{self, ChainingValue, HasherExt, Mode};

/// The BLAKE3 of an input that may be long. Unlike [`blake3::hash`], it does not lower the clock of the core (B36).
#[must_use]
pub fn hash(input: &[u8]) -> [u8; 32] {
    #[cfg(target_arch = "x86_64")]
    if let Some(lanes) = crate::narrow::lanes_for(input) {
        let [left, right] = crate::narrow::children(lanes, input, 0);
        return root(&left, &right);
    }
    blake3::hash(input).into()
}

/// Computes the same as [`hash`] from the parts of an input.
#[derive(Clone, Debug, Default)]
pub struct PartHasher {
    parts: u32,
    /// A whole subtree for each bit of `parts` that is set, by the number of that bit.
    subtrees: [ChainingValue; u32::BITS as usize],
}

impl PartHasher {
    /// So many chunks keep all lanes busy, and are still in the cache when their caller has written them.
    pub const PART_BYTES: usize = 128 << 10;

    /// Takes in the parts that follow. The input must not end with them.
    ///
    /// # Panics
    /// When a part is not whole.
    pub fn add(&mut self, parts: &[u8]) {
        assert!(parts.len().is_multiple_of(PartHasher::PART_BYTES), "{} bytes of parts", parts.len());
        for part in parts.chunks(PartHasher::PART_BYTES) {
            let height = self.parts.trailing_ones() as usize;
            let newest = subtree(part, self.offset());
            self.subtrees[height] =
                self.subtrees[..height].iter().fold(newest, |right, left| parent(left, &right));
            self.parts += 1;
        }
    }

    /// The hash of an input that ends with these bytes. The next input may begin then.
    ///
    /// # Panics
    /// When parts were added and `rest` is empty.
    pub fn finish(&mut self, rest: &[u8]) -> [u8; 32] {
        if self.parts == 0 {
            return hash(rest);
        }
        assert!(!rest.is_empty(), "the input has ended with a part that was added");
        let (parts, last) = rest.split_at(PartHasher::bytes_to_add(rest.len()));
        self.add(parts);
        let highest = self.parts.ilog2() as usize;
        let mut right = subtree(last, self.offset());
        for height in (0..highest).filter(|height| self.parts >> height & 1 == 1) {
            right = parent(&self.subtrees[height], &right);
        }
        self.parts = 0;
        root(&self.subtrees[highest], &right)
    }

    /// How many of so many bytes may be added, while nobody knows whether more will follow.
    #[must_use]
    pub fn bytes_to_add(known: usize) -> usize {
        known.saturating_sub(1) / PartHasher::PART_BYTES * PartHasher::PART_BYTES
    }

    fn offset(&self) -> u64 {
        u64::from(self.parts) * PartHasher::PART_BYTES as u64
    }
}

/// Computes the same from pieces of any length, which it copies.
#[derive(Debug, Default)]
pub struct PieceHasher {
    hasher: PartHasher,
    unhashed: Vec<u8>,
}

impl PieceHasher {
    /// Takes in the bytes that follow.
    pub fn add(&mut self, piece: &[u8]) {
        self.unhashed.extend_from_slice(piece);
        let through = PartHasher::bytes_to_add(self.unhashed.len());
        self.hasher.add(&self.unhashed[..through]);
        self.unhashed.drain(..through);
    }

    /// The hash of the pieces so far.
    #[must_use]
    pub fn hash(&self) -> [u8; 32] {
        self.hasher.clone().finish(&self.unhashed)
    }
}

/// The chaining value of the bytes that begin at this offset of a longer input.
pub(crate) fn subtree(bytes: &[u8], offset: u64) -> ChainingValue {
    #[cfg(target_arch = "x86_64")]
    if let Some(lanes) = crate::narrow::lanes_for(bytes) {
        let [left, right] = crate::narrow::children(lanes, bytes, offset);
        return parent(&left, &right);
    }
    blake3::Hasher::new().set_input_offset(offset).update(bytes).finalize_non_root()
}

fn parent(left: &ChainingValue, right: &ChainingValue) -> ChainingValue {
    hazmat::merge_subtrees_non_root(left, right, Mode::Hash)
}

fn root(left: &ChainingValue, right: &ChainingValue) -> [u8; 32] {
    hazmat::merge_subtrees_root(left, right, Mode::Hash).into()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const PART: usize = PartHasher::PART_BYTES;

    pub(crate) fn noise(length: usize) -> Vec<u8> {
        let mut bytes = alloc::vec![0; length];
        blake3::Hasher::new().finalize_xof().fill(&mut bytes);
        bytes
    }

    #[test]
    fn b36_an_input_has_the_hash_of_the_crate_however_it_is_divided() {
        let bytes = noise(10 * PART);
        let mut hasher = PartHasher::default();
        assert_eq!(blake3::hash(&[]), hasher.finish(&[]));
        for parts in 0..9 {
            for last in [1, 1024, 1025, 4096, 5000, PART - 1, PART] {
                let input = &bytes[..parts * PART + last];
                let expected = blake3::hash(input);
                assert_eq!(expected, hash(input), "{parts} parts and {last} bytes");
                for piece_bytes in [1000, PART, 2 * PART + 1] {
                    let mut pieces = PieceHasher::default();
                    input.chunks(piece_bytes).for_each(|piece| pieces.add(piece));
                    assert_eq!(expected, pieces.hash(), "{} bytes in pieces of {piece_bytes}", input.len());
                }
                for added in 0..=parts {
                    let (added, rest) = input.split_at(added * PART);
                    added.chunks(3 * PART).for_each(|some| hasher.add(some));
                    assert_eq!(expected, hasher.finish(rest), "{} and {} bytes", added.len(), rest.len());
                }
            }
        }
    }

    #[test]
    #[should_panic(expected = "has ended with a part")]
    fn an_input_that_ends_with_an_added_part_gets_no_wrong_hash() {
        let mut hasher = PartHasher::default();
        hasher.add(&noise(PART));
        hasher.finish(&[]);
    }
}
