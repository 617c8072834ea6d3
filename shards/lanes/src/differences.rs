//! The inner loop of the logs' packing, for processors with AVX-512.
//! `wal/src/packing.rs` has the layout, and the same loop for all other processors.

use core::arch::x86_64::{
    __m512i, _MM_HINT_T0, _mm_cvtsi64_si128, _mm_cvtsi128_si64, _mm_prefetch, _mm512_cvtepi64_epi8,
    _mm512_cvtepu8_epi64, _mm512_i64scatter_epi64, _mm512_loadu_si512, _mm512_lzcnt_epi64,
    _mm512_maskz_compress_epi8, _mm512_set1_epi64, _mm512_srli_epi64, _mm512_srlv_epi64, _mm512_storeu_si512,
    _mm512_sub_epi64, _mm512_test_epi8_mask, _mm512_xor_si512, _pext_u64,
};

use crate::EightWords;

cpufeatures::new!(squeezing, "avx512f", "avx512bw", "avx512cd", "avx512vbmi2", "bmi2", "popcnt");
cpufeatures::new!(scattering, "avx512f", "avx512cd", "bmi2");

/// See [`crate::pack_differences`].
pub(crate) fn pack(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> Option<usize> {
    if squeezing::get() {
        // SAFETY: the processor has just said that it has each of this function's features.
        return Some(unsafe { pack_by_squeezing(words, above, lengths, bytes) });
    }
    // SAFETY: likewise.
    scattering::get().then(|| unsafe { pack_by_scattering(words, above, lengths, bytes) })
}

/// One instruction moves the bytes that count together.
#[target_feature(enable = "avx512f,avx512bw,avx512cd,avx512vbmi2,bmi2,popcnt")]
fn pack_by_squeezing(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> usize {
    let mut end = 0;
    for ((words, above), lengths) in words.iter().zip(above).zip(lengths) {
        let room = room_at(bytes, end);
        let differences = differences_of(words, above);
        let significant = _mm512_srlv_epi64(_mm512_set1_epi64(-1), _mm512_lzcnt_epi64(differences));
        let kept = _mm512_test_epi8_mask(significant, significant);
        // SAFETY: `room` has the 64 bytes of a vector, and this store needs no alignment.
        unsafe {
            _mm512_storeu_si512(room.as_mut_ptr().cast(), _mm512_maskz_compress_epi8(kept, differences))
        };
        end += kept.count_ones() as usize;
        *lengths = in_half_bytes(lengths_of(differences));
    }
    end
}

/// Older processors lack that instruction. A scatter stores its words in order, so each covers the zeros of the last.
#[target_feature(enable = "avx512f,avx512cd,bmi2")]
fn pack_by_scattering(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> usize {
    let mut end = 0;
    for ((words, above), lengths) in words.iter().zip(above).zip(lengths) {
        let room = room_at(bytes, end);
        let differences = differences_of(words, above);
        let each = lengths_of(differences);
        // Each byte becomes the sum of the lengths up to its own.
        let ends = each.wrapping_mul(0x0101_0101_0101_0101);
        let starts = _mm512_cvtepu8_epi64(_mm_cvtsi64_si128((ends << 8).cast_signed()));
        // SAFETY: no length is above 8, so the last word starts at byte 56 of `room` or before. None needs alignment.
        unsafe { _mm512_i64scatter_epi64::<1>(room.as_mut_ptr().cast(), starts, differences) };
        end += (ends >> 56) as usize;
        *lengths = in_half_bytes(each);
    }
    end
}

#[inline]
#[target_feature(enable = "sse")]
fn room_at(bytes: &mut [u8], end: usize) -> &mut [u8; 64] {
    let room = bytes[end..].first_chunk_mut().expect("there is room for the longest");
    _mm_prefetch::<_MM_HINT_T0>(room.as_ptr().cast::<i8>().wrapping_add(AHEAD_BYTES));
    room
}

#[inline]
#[target_feature(enable = "avx512f")]
fn differences_of(words: &EightWords, above: &EightWords) -> __m512i {
    // The payload has mostly left the cache, and the processor does not prefetch across the end of a page.
    _mm_prefetch::<_MM_HINT_T0>(words.as_ptr().cast::<i8>().wrapping_add(AHEAD_BYTES));
    _mm512_xor_si512(load(words), load(above))
}

/// A byte for each word: how many bytes it has below the zeros at its upper end.
#[inline]
#[target_feature(enable = "avx512f,avx512cd")]
fn lengths_of(words: __m512i) -> u64 {
    let each = _mm512_srli_epi64::<3>(_mm512_sub_epi64(_mm512_set1_epi64(64 + 7), _mm512_lzcnt_epi64(words)));
    _mm_cvtsi128_si64(_mm512_cvtepi64_epi8(each)).cast_unsigned()
}

#[inline]
#[target_feature(enable = "bmi2")]
fn in_half_bytes(lengths: u64) -> [u8; 4] {
    (_pext_u64(lengths, 0x0f0f_0f0f_0f0f_0f0f) as u32).to_le_bytes()
}

#[inline]
#[target_feature(enable = "avx512f")]
fn load(words: &EightWords) -> __m512i {
    // SAFETY: eight words have the 64 bytes of a vector, and this load needs no alignment.
    unsafe { _mm512_loadu_si512(words.as_ptr().cast()) }
}

const AHEAD_BYTES: usize = 2048;

#[cfg(test)]
mod tests {
    use super::*;

    /// The test in `wal/src/packing.rs` reaches only the way that this processor prefers.
    #[test]
    fn scattering_writes_the_bytes_that_count() {
        if !scattering::get() {
            return;
        }
        let words: EightWords = [0x01, 0, 0x0300_0002, 0, 0, u64::MAX, 0x0400, 0x05].map(u64::to_le_bytes);
        let mut lengths = [[0; 4]];
        let mut bytes = [0; 64];
        // SAFETY: the processor has just said that it has each of this function's features.
        let end = unsafe { pack_by_scattering(&[words], &[[[0; 8]; 8]], &mut lengths, &mut bytes) };
        assert_eq!(lengths, [[0x01, 0x04, 0x80, 0x12]]);
        assert_eq!(bytes[..end], [1, 2, 0, 0, 3, 255, 255, 255, 255, 255, 255, 255, 255, 0, 4, 5]);
    }
}
