//! Records of outcomes and keys are packed before they are written. Both are tables whose rows differ in few bytes, and
//! together they are more than half of what a replica would write.
//!
//! The payload is read as little-endian words of 8 bytes. Each word is stored as its difference (XOR) from the word one
//! row before it, without the bytes that are zero at its upper end. A packed payload is:
//!
//! | bytes | meaning |
//! |---|---|
//! | 4 | bytes of the payload, a multiple of 8 |
//! | 4 | words in a row |
//! | 8 for each word of a row | the first row, as it is |
//! | half a byte for each other word | how many bytes its difference has, 0 to 8; the lower half comes first |
//! | the rest | those bytes, then 8 zeros so that each difference can be read as a whole word |
//!
//! A general compressor searches for repetitions. Here their distance is known, so a word takes a few instructions and
//! no branch.

use alloc::vec::Vec;

use crate::block::BlockBuffer;
use crate::limits::{BLOCK_BYTES, PAYLOAD_BYTES_MAX};

type Word = [u8; WORD_BYTES];

/// The payload packed, if its record then takes fewer blocks. `packed` is memory for it.
pub(crate) fn pack<'a>(payload: &[u8], packed: &'a mut Vec<u8>) -> Option<&'a [u8]> {
    let (words, []) = payload.as_chunks::<WORD_BYTES>() else { return None };
    if BlockBuffer::record_bytes(payload.len()) == BLOCK_BYTES {
        return None;
    }
    let row = words_in_row(words);
    let (head, others) = ((1 + row) * WORD_BYTES, words.len() - row);
    let longest = head + others.div_ceil(2) + (others + 1) * WORD_BYTES;
    packed.resize(longest.max(packed.len()), 0);
    packed[..4].copy_from_slice(&(payload.len() as u32).to_le_bytes());
    packed[4..8].copy_from_slice(&(row as u32).to_le_bytes());
    packed[8..head].copy_from_slice(words[..row].as_flattened());
    let (lengths, bytes) = packed[head..].split_at_mut(others.div_ceil(2));
    let mut end = 0;
    let mut put = |word: &Word, above: &Word| {
        let difference = u64::from_le_bytes(*word) ^ u64::from_le_bytes(*above);
        let length = significant_bytes(difference);
        bytes[end..end + WORD_BYTES].copy_from_slice(&difference.to_le_bytes());
        end += usize::from(length);
        length
    };
    let (pairs, odd) = words[row..].as_chunks::<2>();
    for ((pair, above), length) in pairs.iter().zip(words.as_chunks::<2>().0).zip(&mut *lengths) {
        *length = put(&pair[0], &above[0]) | put(&pair[1], &above[1]) << 4;
    }
    if let [word] = odd {
        lengths[pairs.len()] = put(word, &words[others - 1]);
    }
    bytes[end..end + WORD_BYTES].fill(0);
    let packed = &packed[..head + others.div_ceil(2) + end + WORD_BYTES];
    (BlockBuffer::record_bytes(packed.len()) < BlockBuffer::record_bytes(payload.len())).then_some(packed)
}

/// The payload that was packed; none if [`pack`] cannot have made these bytes.
pub(crate) fn unpack(packed: &[u8]) -> Option<BlockBuffer> {
    let (length, rest) = packed.split_first_chunk()?;
    let (row, rest) = rest.split_first_chunk()?;
    let (length, row) = (u32::from_le_bytes(*length) as usize, u32::from_le_bytes(*row) as usize);
    if length > PAYLOAD_BYTES_MAX || !length.is_multiple_of(WORD_BYTES) || row == 0 {
        return None;
    }
    let others = (length / WORD_BYTES).checked_sub(row)?;
    let (first, rest) = rest.split_at_checked(row * WORD_BYTES)?;
    let (lengths, mut bytes) = rest.split_at_checked(others.div_ceil(2))?;
    let mut buffer = BlockBuffer::for_record(length);
    let (words, _) = buffer.extend_stale(length).as_chunks_mut::<WORD_BYTES>();
    words[..row].as_flattened_mut().copy_from_slice(first);
    for at in 0..others {
        let length = usize::from(lengths[at / 2] >> (at % 2 * 4) & 15);
        let difference = u64::from_le_bytes(*bytes.first_chunk()?) & LOW_BYTES.get(length)?;
        words[at + row] = (u64::from_le_bytes(words[at]) ^ difference).to_le_bytes();
        bytes = &bytes[length..];
    }
    (bytes == [0; WORD_BYTES]).then_some(buffer)
}

/// The length of a row depends on the domain's responses, so a sample from the middle decides.
fn words_in_row(words: &[Word]) -> usize {
    let sample = &words[words.len() / 2..][..SAMPLE_WORDS + ROW_WORDS_MAX];
    let bytes = |row: &usize| -> usize {
        let pairs = sample[ROW_WORDS_MAX..].iter().zip(&sample[ROW_WORDS_MAX - row..]);
        let differences = pairs.map(|(word, above)| u64::from_le_bytes(*word) ^ u64::from_le_bytes(*above));
        differences.map(|difference| usize::from(significant_bytes(difference))).sum()
    };
    (1..=ROW_WORDS_MAX).min_by_key(bytes).expect("there are lengths to choose from")
}

fn significant_bytes(word: u64) -> u8 {
    // Counting leading zeros is slow on some processors, unless the program is built for newer ones alone.
    (8 - word.swap_bytes().trailing_zeros() / 8) as u8
}

const WORD_BYTES: usize = 8;
const ROW_WORDS_MAX: usize = 24;
const SAMPLE_WORDS: usize = 128;

/// By their number, the mask of a word's lowest bytes.
const LOW_BYTES: [u64; WORD_BYTES + 1] =
    [0, !0 >> 56, !0 >> 48, !0 >> 40, !0 >> 32, !0 >> 24, !0 >> 16, !0 >> 8, !0];

const _: () = assert!(
    (SAMPLE_WORDS + ROW_WORDS_MAX) * WORD_BYTES < BLOCK_BYTES / 3,
    "the sample lies within the second half of a payload of more than one block"
);

#[cfg(test)]
mod tests {
    use assize_wire::Hash;

    use super::*;

    /// So many words in rows of which each column has so many bytes that vary.
    fn table(words: usize, columns: &[usize]) -> Vec<u8> {
        let word = |at: usize| {
            let (column, mut word) = (at % columns.len(), [0; 8]);
            word.fill(column as u8 + 1);
            word[..columns[column]].copy_from_slice(&Hash::of(&at.to_le_bytes()).0[..columns[column]]);
            word
        };
        (0..words).flat_map(word).collect()
    }

    fn packed(payload: &[u8]) -> Option<Vec<u8>> {
        pack(payload, &mut Vec::from([0xff; 20_000])).map(Vec::from)
    }

    #[test]
    fn a_table_takes_what_varies_in_it_and_comes_back_whole() {
        for columns in [&[8, 8, 5, 0, 1, 0, 2, 2][..], &[8, 8, 8, 0, 0, 1, 3], &[0], &[7, 6, 4, 0, 0]] {
            for words in [4000, 4001] {
                let payload = table(words, columns);
                let packed = packed(&payload).expect("it saves blocks");
                let varying = words * columns.iter().sum::<usize>() / columns.len();
                assert!(packed.len() < varying + words / 2 + 256, "{columns:?}");
                assert_eq!(unpack(&packed).expect("it was packed").payload(), payload);
            }
        }
    }

    #[test]
    fn what_saves_no_block_is_not_packed() {
        for payload in [&table(4000, &[8])[..], &table(496, &[0]), &table(4000, &[0])[1..], &[]] {
            assert!(packed(payload).is_none(), "{} bytes", payload.len());
        }
        assert!(packed(&table(497, &[0])).is_some());
    }

    #[test]
    fn the_layout_stays_as_it_is() {
        let mut bytes = Vec::from([32, 0, 0, 0, 1, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 9, 0x02, 0x01, 1, 1, 2]);
        bytes.extend([0; 8]);
        let words = [7, 0x106, 0x106, 0x104].map(|low: u64| (9 << 56 | low).to_le_bytes());
        assert_eq!(unpack(&bytes).expect("it is whole").payload(), words.as_flattened());
        assert!((0..bytes.len()).all(|end| unpack(&bytes[..end]).is_none()));
        for (at, wrong) in [(0, 33), (3, 255), (4, 0), (4, 5), (16, 0x09), (16, 0x03), (16, 0x01)] {
            let mut bytes = bytes.clone();
            bytes[at] = wrong;
            assert!(unpack(&bytes).is_none(), "{wrong} at {at}");
        }
    }
}
