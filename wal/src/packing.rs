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

use core::cell::Cell;

use assize_lanes::{EightWords, pack_differences};

use crate::block::BlockBuffer;
use crate::limits::{BLOCK_BYTES, PAYLOAD_BYTES_MAX};

type Word = [u8; WORD_BYTES];

/// False for a large payload of which a sample says that packing saves less than an eighth (L14). Changed states of
/// unequal lengths form no table.
pub(crate) fn is_worth_packing(payload: &[u8]) -> bool {
    if payload.len() < SAMPLED_BYTES_MIN {
        return true;
    }
    let (words, _) = payload.as_chunks::<WORD_BYTES>();
    let sample = words[words_in_row(words)..].iter().zip(words).step_by(SAMPLE_STEP);
    let sampled = sample.len();
    let zeros: usize =
        sample.map(|(word, above)| upper_zeros(u64::from_le_bytes(*word) ^ u64::from_le_bytes(*above))).sum();
    // Each word must save one byte, and the half byte for its length.
    2 * zeros >= 3 * sampled
}

/// Packs the payload into an empty buffer, if its record then takes fewer blocks. Says whether it did.
pub(crate) fn pack(payload: &[u8], buffer: &mut BlockBuffer) -> bool {
    let (words, []) = payload.as_chunks::<WORD_BYTES>() else { return false };
    if BlockBuffer::record_bytes(payload.len()) == BLOCK_BYTES {
        return false;
    }
    let row = words_in_row(words);
    let (head, others) = ((1 + row) * WORD_BYTES, words.len() - row);
    let packed = buffer.extend_stale(head + others.div_ceil(2) + (others + 1) * WORD_BYTES);
    packed[..4].copy_from_slice(&(payload.len() as u32).to_le_bytes());
    packed[4..8].copy_from_slice(&(row as u32).to_le_bytes());
    packed[8..head].copy_from_slice(words[..row].as_flattened());
    let (lengths, bytes) = packed[head..].split_at_mut(others.div_ceil(2));
    let (blocks, rest) = words[row..].as_chunks::<TOGETHER>();
    let above = words.as_chunks().0;
    let end = pack_differences(blocks, above, lengths.as_chunks_mut().0, bytes)
        .unwrap_or_else(|| pack_blocks(blocks, above, lengths.as_chunks_mut().0, bytes));
    let (mut last, mut above, mut last_lengths) =
        ([[0; WORD_BYTES]; TOGETHER], [[0; WORD_BYTES]; TOGETHER], [0; TOGETHER / 2]);
    last[..rest.len()].copy_from_slice(rest);
    above[..rest.len()].copy_from_slice(&words[others - rest.len()..others]);
    let mut last_bytes = [0; TOGETHER * WORD_BYTES];
    let length = pack_block(&last, &above, &mut last_lengths, &mut last_bytes);
    lengths[blocks.len() * TOGETHER / 2..].copy_from_slice(&last_lengths[..rest.len().div_ceil(2)]);
    bytes[end..end + length].copy_from_slice(&last_bytes[..length]);
    bytes[end + length..][..WORD_BYTES].fill(0);
    let packed_bytes = head + others.div_ceil(2) + end + length + WORD_BYTES;
    let is_shorter = BlockBuffer::record_bytes(packed_bytes) < BlockBuffer::record_bytes(payload.len());
    buffer.truncate(if is_shorter { packed_bytes } else { 0 });
    is_shorter
}

/// The same as [`pack_differences`] on any processor.
fn pack_blocks(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; TOGETHER / 2]],
    bytes: &mut [u8],
) -> usize {
    let mut end = 0;
    for ((words, above), lengths) in words.iter().zip(above).zip(lengths) {
        let room = bytes[end..].first_chunk_mut().expect("there is room for the longest");
        end += pack_block(words, above, lengths, room);
    }
    end
}

/// Says how many bytes the differences take. With a fixed number of words the compiler checks no bounds.
#[inline(always)]
fn pack_block(
    words: &[Word; TOGETHER],
    above: &[Word; TOGETHER],
    lengths: &mut [u8; TOGETHER / 2],
    bytes: &mut [u8; TOGETHER * WORD_BYTES],
) -> usize {
    let (mut skipped, mut all_zeros) = (0, 0);
    for at in 0..TOGETHER {
        let end = at * WORD_BYTES - skipped;
        let difference = u64::from_le_bytes(words[at]) ^ u64::from_le_bytes(above[at]);
        let zeros = upper_zeros(difference);
        bytes[end..end + WORD_BYTES].copy_from_slice(&difference.to_le_bytes());
        skipped += zeros;
        all_zeros += (zeros as u32) << (4 * at);
    }
    *lengths = (0x8888_8888 - all_zeros).to_le_bytes();
    TOGETHER * WORD_BYTES - skipped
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
    let unpacked = unpack_blocks(lengths, &mut bytes, words, row);
    for at in unpacked..others {
        let length = usize::from(lengths[at / 2] >> (at % 2 * 4) & 15);
        let difference = u64::from_le_bytes(*bytes.first_chunk()?) & LOW_BYTES.get(length)?;
        words[at + row] = (u64::from_le_bytes(words[at]) ^ difference).to_le_bytes();
        bytes = &bytes[length..];
    }
    (bytes == [0; WORD_BYTES]).then_some(buffer)
}

/// Unpacks the words behind the first row eight at a time, and says how many. It stops before the end of `bytes` is
/// near, and at a length that no word has.
fn unpack_blocks(lengths: &[u8], bytes: &mut &[u8], words: &mut [Word], row: usize) -> usize {
    // A row may be shorter than a block, so a word may depend on one of its own block.
    let words = Cell::from_mut(words).as_slice_of_cells();
    let above = words.as_chunks::<TOGETHER>().0;
    let blocks = words[row..].as_chunks::<TOGETHER>().0;
    let mut unpacked = 0;
    for ((block, above), lengths) in blocks.iter().zip(above).zip(lengths.as_chunks().0) {
        let lengths = u32::from_le_bytes(*lengths);
        let has_long_one = lengths >> 3 & (lengths | lengths >> 1 | lengths >> 2) & 0x1111_1111 != 0;
        // Any half bytes stay within so many, so the compiler checks no bounds.
        let Some(window) = bytes.first_chunk::<{ 16 * TOGETHER }>().filter(|_| !has_long_one) else { break };
        let mut end = 0;
        for at in 0..TOGETHER {
            let length = (lengths >> (4 * at) & 15) as usize;
            let whole = u64::from_le_bytes(*window[end..].first_chunk().expect("the window has room"));
            let difference = whole & LOW_BYTES[length.min(WORD_BYTES)];
            block[at].set((u64::from_le_bytes(above[at].get()) ^ difference).to_le_bytes());
            end += length;
        }
        *bytes = &bytes[end..];
        unpacked += TOGETHER;
    }
    unpacked
}

/// The length of a row depends on the domain's responses, so a sample from the middle decides.
fn words_in_row(words: &[Word]) -> usize {
    let sample = &words[words.len() / 2..][..SAMPLE_WORDS + ROW_WORDS_MAX];
    let bytes = |row: &usize| -> usize {
        let pairs = sample[ROW_WORDS_MAX..].iter().zip(&sample[ROW_WORDS_MAX - row..]);
        let differences = pairs.map(|(word, above)| u64::from_le_bytes(*word) ^ u64::from_le_bytes(*above));
        differences.map(|difference| WORD_BYTES - upper_zeros(difference)).sum()
    };
    (1..=ROW_WORDS_MAX).min_by_key(bytes).expect("there are lengths to choose from")
}

/// How many bytes at the upper end are zero.
fn upper_zeros(word: u64) -> usize {
    // Counting leading zeros is slow on some processors, unless the program is built for newer ones alone.
    word.swap_bytes().trailing_zeros() as usize / 8
}

const WORD_BYTES: usize = 8;
/// Words that are packed in one go.
const TOGETHER: usize = 8;
const ROW_WORDS_MAX: usize = 24;
const SAMPLE_WORDS: usize = 128;
/// A smaller payload gives too few samples, and takes little time to pack.
const SAMPLED_BYTES_MIN: usize = 256 << 10;
/// It is prime, so that the samples meet each column of a table.
const SAMPLE_STEP: usize = 251;

/// By their number, the mask of a word's lowest bytes.
const LOW_BYTES: [u64; WORD_BYTES + 1] =
    [0, !0 >> 56, !0 >> 48, !0 >> 40, !0 >> 32, !0 >> 24, !0 >> 16, !0 >> 8, !0];

const _: () = assert!(
    (SAMPLE_WORDS + ROW_WORDS_MAX) * WORD_BYTES < BLOCK_BYTES / 3,
    "the sample lies within the second half of a payload of more than one block"
);

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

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
        let mut buffer = BlockBuffer::for_record(0);
        buffer.extend_from_slice(&[0xff; 20_000]);
        buffer.clear();
        pack(payload, &mut buffer).then(|| buffer.payload().to_vec())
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

    /// A repair packs a record again, perhaps on another machine, and needs the old checksum (E7).
    #[test]
    fn every_processor_packs_differences_of_each_length_to_the_same_bytes() {
        let differences =
            (0..=64).flat_map(|bits| [1 << 63, u64::MAX].map(|top: u64| top.unbounded_shr(bits)));
        let words: Vec<Word> =
            differences.cycle().take(130 * TOGETHER).map(|it| (it ^ 7).to_le_bytes()).collect();
        let above = [[7_u64.to_le_bytes(); TOGETHER]; 130];
        let (mut lengths, mut bytes) = ([[0; 4]; 130], [0; 130 * 64]);
        let end = pack_blocks(words.as_chunks().0, &above, &mut lengths, &mut bytes);
        assert_eq!((end, lengths[0], lengths[2]), (4608, [0x88; 4], [0x77; 4]));
        let (mut other_lengths, mut other_bytes) = ([[0; 4]; 130], [0; 130 * 64]);
        if let Some(other) =
            pack_differences(words.as_chunks().0, &above, &mut other_lengths, &mut other_bytes)
        {
            assert_eq!((other_lengths, &other_bytes[..other]), (lengths, &bytes[..end]));
        }
    }

    #[test]
    fn a_length_that_no_word_has_is_refused_wherever_it_stands() {
        let packed = packed(&table(4000, &[8, 0, 8, 0])).expect("it saves blocks");
        let row = usize::from(packed[4]);
        // One length grows by as much as a later one shrinks, so that only its own size is wrong.
        for (at, wrong) in (0..16).flat_map(|at| (9..16).map(move |wrong| (at, wrong))) {
            let mut spoilt = packed.clone();
            let lengths = &mut spoilt[(1 + row) * WORD_BYTES..];
            assert_eq!([lengths[at], lengths[at + 1]], [0x08; 2]);
            lengths[at] = wrong;
            lengths[at + 1] = 16 - wrong;
            assert!(unpack(&spoilt).is_none(), "{wrong} at {at}");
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
    fn l14_a_large_payload_is_worth_packing_if_that_saves_an_eighth() {
        let words = SAMPLED_BYTES_MIN / WORD_BYTES;
        // These save 1.5 and 0.5 bytes of a word.
        assert!(is_worth_packing(&table(words, &[8, 8, 8, 0])));
        assert!(!is_worth_packing(&table(words, &[8, 8, 8, 4])));
        assert!(is_worth_packing(&table(words - 1, &[8, 8, 8, 4])), "a small one is always tried");
        // Its middle looks like noise.
        let mixed = [table(words / 3, &[0]), table(words, &[8])].concat();
        assert!(is_worth_packing(&mixed));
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
