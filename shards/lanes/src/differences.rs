//! The inner loop of the logs' packing, for processors that can squeeze or shuffle the bytes of a vector.
//! `wal/src/packing.rs` has the layout, and the same loop for all other processors.

use core::arch::x86_64::{
    __m512i, _MM_HINT_T0, _mm_cvtsi128_si64, _mm_loadu_si128, _mm_prefetch, _mm_shuffle_epi8,
    _mm_storeu_si128, _mm256_castsi256_si128, _mm256_cmpeq_epi8, _mm256_extracti128_si256,
    _mm256_loadu_si256, _mm256_movemask_epi8, _mm256_setzero_si256, _mm256_xor_si256, _mm512_cvtepi64_epi8,
    _mm512_loadu_si512, _mm512_lzcnt_epi64, _mm512_maskz_compress_epi8, _mm512_set1_epi64, _mm512_srli_epi64,
    _mm512_srlv_epi64, _mm512_storeu_si512, _mm512_sub_epi64, _mm512_test_epi8_mask, _mm512_xor_si512,
    _pext_u64,
};

use crate::EightWords;

cpufeatures::new!(support, "avx512f", "avx512bw", "avx512cd", "avx512vbmi2", "bmi2", "popcnt");
cpufeatures::new!(avx2_support, "avx2");

/// See [`crate::pack_differences`].
pub(crate) fn pack(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> Option<usize> {
    // SAFETY: the processor has just said that it has each of these features.
    let squeezed = support::get().then(|| unsafe { pack_with_avx512(words, above, lengths, bytes) });
    // SAFETY: likewise.
    squeezed.or_else(|| avx2_support::get().then(|| unsafe { pack_with_avx2(words, above, lengths, bytes) }))
}

/// One shuffle joins two differences, and one store writes both.
#[target_feature(enable = "avx2")]
fn pack_with_avx2(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> usize {
    let mut end = 0;
    for ((words, above), lengths) in words.iter().zip(above).zip(lengths) {
        let room: &mut [u8; 64] = bytes[end..].first_chunk_mut().expect("there is room for the longest");
        _mm_prefetch::<_MM_HINT_T0>(words.as_ptr().cast::<i8>().wrapping_add(AHEAD_BYTES));
        _mm_prefetch::<_MM_HINT_T0>(room.as_ptr().cast::<i8>().wrapping_add(AHEAD_BYTES));
        let mut used = 0;
        for half in 0..2 {
            // SAFETY: four words have the 32 bytes of a vector, and this load needs no alignment.
            let load = |words: &EightWords| unsafe { _mm256_loadu_si256(words[4 * half..].as_ptr().cast()) };
            let differences = _mm256_xor_si256(load(words), load(above));
            let zeros =
                _mm256_movemask_epi8(_mm256_cmpeq_epi8(differences, _mm256_setzero_si256())).to_le_bytes();
            let pairs = [_mm256_castsi256_si128(differences), _mm256_extracti128_si256::<1>(differences)];
            for pair in 0..2 {
                let first = LENGTHS[usize::from(zeros[2 * pair])];
                let second = LENGTHS[usize::from(zeros[2 * pair + 1])];
                // SAFETY: a length is 8 at most. So it has a shuffle, and earlier pairs leave 16 bytes of `room`.
                unsafe {
                    let shuffle = _mm_loadu_si128(SHUFFLES.as_ptr().add(first.into()).cast());
                    _mm_storeu_si128(
                        room.as_mut_ptr().add(used).cast(),
                        _mm_shuffle_epi8(pairs[pair], shuffle),
                    );
                }
                used += usize::from(first) + usize::from(second);
                lengths[2 * half + pair] = first | second << 4;
            }
        }
        end += used;
    }
    end
}

#[target_feature(enable = "avx512f,avx512bw,avx512cd,avx512vbmi2,bmi2,popcnt")]
fn pack_with_avx512(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> usize {
    let mut end = 0;
    for ((words, above), lengths) in words.iter().zip(above).zip(lengths) {
        let room: &mut [u8; 64] = bytes[end..].first_chunk_mut().expect("there is room for the longest");
        // The payload has mostly left the cache, and the processor does not prefetch across the end of a page.
        _mm_prefetch::<_MM_HINT_T0>(words.as_ptr().cast::<i8>().wrapping_add(AHEAD_BYTES));
        _mm_prefetch::<_MM_HINT_T0>(room.as_ptr().cast::<i8>().wrapping_add(AHEAD_BYTES));
        let differences = _mm512_xor_si512(load(words), load(above));
        let zeros = _mm512_lzcnt_epi64(differences);
        let significant = _mm512_srlv_epi64(_mm512_set1_epi64(-1), zeros);
        let kept = _mm512_test_epi8_mask(significant, significant);
        // SAFETY: `room` has the 64 bytes of a vector, and this store needs no alignment.
        unsafe {
            _mm512_storeu_si512(room.as_mut_ptr().cast(), _mm512_maskz_compress_epi8(kept, differences))
        };
        end += kept.count_ones() as usize;
        let each = _mm512_srli_epi64::<3>(_mm512_sub_epi64(_mm512_set1_epi64(64 + 7), zeros));
        let each = _mm_cvtsi128_si64(_mm512_cvtepi64_epi8(each)).cast_unsigned();
        *lengths = (_pext_u64(each, 0x0f0f_0f0f_0f0f_0f0f) as u32).to_le_bytes();
    }
    end
}

#[inline]
#[target_feature(enable = "avx512f")]
fn load(words: &EightWords) -> __m512i {
    // SAFETY: eight words have the 64 bytes of a vector, and this load needs no alignment.
    unsafe { _mm512_loadu_si512(words.as_ptr().cast()) }
}

const AHEAD_BYTES: usize = 2048;

/// By a bit for each byte of a word that is zero, its length.
static LENGTHS: [u8; 256] = {
    let mut lengths = [0; _];
    let mut zeros = 0;
    while zeros < lengths.len() {
        lengths[zeros] = 8 - (zeros as u8).leading_ones() as u8;
        zeros += 1;
    }
    lengths
};

/// By the length of the first word of two, what moves the second one up to it.
static SHUFFLES: [[u8; 16]; 9] = {
    let mut shuffles = [[0; _]; _];
    let mut at = 0;
    while at < 9 * 16 {
        let length = at / 16;
        let place = at % 16;
        shuffles[length][place] = if place < length { place } else { place + 8 - length } as u8;
        at += 1;
    }
    shuffles
};

#[cfg(test)]
mod tests {
    use super::*;

    /// The test in `packing.rs` reaches only the quickest loop of its processor.
    #[test]
    fn shuffles_pack_each_two_lengths_without_the_upper_zeros() {
        let word =
            |length: usize| 0x8100_7f06_0500_0302_u64.unbounded_shr(64 - 8 * length as u32).to_le_bytes();
        for (first, second) in (0..81).map(|both| (both / 9, both % 9)).filter(|_| avx2_support::get()) {
            let words = core::array::from_fn(|at| word([first, second][at % 2]));
            let (mut lengths, mut bytes) = ([[0; 4]; 2], [0; 128]);
            // SAFETY: the processor has AVX2.
            let end = unsafe { pack_with_avx2(&[words; 2], &[[[0; 8]; 8]; 2], &mut lengths, &mut bytes) };
            assert_eq!(bytes[..end], [&word(first)[..first], &word(second)[..second]].concat().repeat(8));
            assert_eq!(lengths, [[(first + 16 * second) as u8; 4]; 2]);
        }
    }
}
