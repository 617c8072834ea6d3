//! The inner loop of the logs' packing, for processors that can squeeze the bytes of a vector together.
//! `wal/src/packing.rs` has the layout, and the same loop for all other processors.

use core::arch::x86_64::{
    __m512i, _MM_HINT_T0, _mm_cvtsi128_si64, _mm_prefetch, _mm512_cvtepi64_epi8, _mm512_loadu_si512,
    _mm512_lzcnt_epi64, _mm512_maskz_compress_epi8, _mm512_set1_epi64, _mm512_srli_epi64, _mm512_srlv_epi64,
    _mm512_storeu_si512, _mm512_sub_epi64, _mm512_test_epi8_mask, _mm512_xor_si512, _pext_u64,
};

use crate::EightWords;

cpufeatures::new!(support, "avx512f", "avx512bw", "avx512cd", "avx512vbmi2", "bmi2", "popcnt");

/// See [`crate::pack_differences`].
pub(crate) fn pack(
    words: &[EightWords],
    above: &[EightWords],
    lengths: &mut [[u8; 4]],
    bytes: &mut [u8],
) -> Option<usize> {
    // SAFETY: the processor has just said that it has each of these features.
    support::get().then(|| unsafe { pack_with_avx512(words, above, lengths, bytes) })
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
