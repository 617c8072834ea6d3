//! BLAKE3 of short inputs in the sixteen lanes of AVX-512, where those do not lower the clock (B36).
//!
//! Each step of BLAKE3 waits for the one before it, so sixteen lanes take hardly longer than eight.

use core::arch::x86_64::{
    __m512i, _mm512_add_epi32, _mm512_loadu_si512, _mm512_maskz_loadu_epi8, _mm512_ror_epi32,
    _mm512_set1_epi32, _mm512_setzero_si512, _mm512_shuffle_i32x4, _mm512_storeu_si512,
    _mm512_unpackhi_epi32, _mm512_unpackhi_epi64, _mm512_unpacklo_epi32, _mm512_unpacklo_epi64,
    _mm512_xor_si512,
};

use crate::groups::{hash_in_groups, last_block};
use crate::rounds::{BLOCK_BYTES, CHUNK_END, CHUNK_START, IV, ROOT, SCHEDULE, rounds};

cpufeatures::new!(support, "avx512f", "avx512bw", "avx512vbmi2");

/// It exists only on a processor that has these instructions.
#[derive(Clone, Copy)]
pub(crate) struct WideLanes(());

impl WideLanes {
    pub(crate) fn detect() -> Option<WideLanes> {
        support::get().then_some(WideLanes(()))
    }

    pub(crate) fn hash_each<'a>(
        self,
        inputs: impl Iterator<Item = &'a [u8]>,
        found: impl FnMut(usize, &[u8; 32]),
    ) {
        // SAFETY: `detect` has found the features of this function, or there would be no `self`.
        hash_in_groups(inputs, |group| unsafe { hash_group(group) }, found);
    }
}

#[target_feature(enable = "avx512f,avx512bw")]
fn hash_group(inputs: &[&[u8]; LANES]) -> [[u8; 32]; LANES] {
    let last = last_block(inputs[0]);
    let mut state = [_mm512_setzero_si512(); 16];
    for word in 0..8 {
        state[word] = _mm512_set1_epi32(IV[word].cast_signed());
    }
    for block in 0..=last {
        let mut message = [_mm512_setzero_si512(); LANES];
        let mut lengths = [0_u32; LANES];
        for lane in 0..LANES {
            let rest = &inputs[lane][block * BLOCK_BYTES..];
            let bytes = &rest[..rest.len().min(BLOCK_BYTES)];
            message[lane] = load_padded(bytes);
            lengths[lane] = bytes.len() as u32;
        }
        transpose(&mut message);
        let flags =
            if block == 0 { CHUNK_START } else { 0 } | if block == last { CHUNK_END | ROOT } else { 0 };
        for word in 0..4 {
            state[8 + word] = _mm512_set1_epi32(IV[word].cast_signed());
        }
        state[12] = _mm512_setzero_si512();
        state[13] = _mm512_setzero_si512();
        // SAFETY: the lengths have the size of a vector, and this load needs no alignment.
        state[14] = unsafe { _mm512_loadu_si512(lengths.as_ptr().cast()) };
        state[15] = _mm512_set1_epi32(flags);
        rounds!(state, message: 0 1 2 3 4 5 6);
        for word in 0..8 {
            state[word] = _mm512_xor_si512(state[word], state[word + 8]);
        }
    }
    transpose(&mut state);
    let mut hashes = [[0; 32]; LANES];
    for (hash, vector) in hashes.iter_mut().zip(state) {
        let mut bytes = [0; BLOCK_BYTES];
        // SAFETY: the bytes have the size of a vector, and this store needs no alignment.
        unsafe { _mm512_storeu_si512(bytes.as_mut_ptr().cast(), vector) };
        hash.copy_from_slice(&bytes[..32]);
    }
    hashes
}

/// The bytes of a block, and zeros behind them.
#[inline]
#[target_feature(enable = "avx512f,avx512bw")]
fn load_padded(bytes: &[u8]) -> __m512i {
    let mask = !u64::MAX.unbounded_shl(bytes.len() as u32);
    // SAFETY: the mask has no bit beyond the bytes, and the instruction touches no byte without a bit.
    unsafe { _mm512_maskz_loadu_epi8(mask, bytes.as_ptr().cast()) }
}

/// The specification's function G.
#[inline]
#[target_feature(enable = "avx512f")]
fn mix([mut a, mut b, mut c, mut d]: [__m512i; 4], [first, second]: [__m512i; 2]) -> [__m512i; 4] {
    a = _mm512_add_epi32(_mm512_add_epi32(a, first), b);
    d = _mm512_ror_epi32::<16>(_mm512_xor_si512(d, a));
    c = _mm512_add_epi32(c, d);
    b = _mm512_ror_epi32::<12>(_mm512_xor_si512(b, c));
    a = _mm512_add_epi32(_mm512_add_epi32(a, second), b);
    d = _mm512_ror_epi32::<8>(_mm512_xor_si512(d, a));
    c = _mm512_add_epi32(c, d);
    b = _mm512_ror_epi32::<7>(_mm512_xor_si512(b, c));
    [a, b, c, d]
}

/// Word `i` of vector `j` becomes word `j` of vector `i`.
#[inline]
#[target_feature(enable = "avx512f")]
fn transpose(vectors: &mut [__m512i; LANES]) {
    // First within each quarter of four vectors, and then the quarters.
    let mut quads = *vectors;
    for from in [0, 4, 8, 12] {
        let low = [0, 2].map(|at| _mm512_unpacklo_epi32(vectors[from + at], vectors[from + at + 1]));
        let high = [0, 2].map(|at| _mm512_unpackhi_epi32(vectors[from + at], vectors[from + at + 1]));
        quads[from] = _mm512_unpacklo_epi64(low[0], low[1]);
        quads[from + 1] = _mm512_unpackhi_epi64(low[0], low[1]);
        quads[from + 2] = _mm512_unpacklo_epi64(high[0], high[1]);
        quads[from + 3] = _mm512_unpackhi_epi64(high[0], high[1]);
    }
    for at in 0..4 {
        let even = [0, 8].map(|from| _mm512_shuffle_i32x4::<EVEN>(quads[from + at], quads[from + at + 4]));
        let odd = [0, 8].map(|from| _mm512_shuffle_i32x4::<ODD>(quads[from + at], quads[from + at + 4]));
        vectors[at] = _mm512_shuffle_i32x4::<EVEN>(even[0], even[1]);
        vectors[at + 4] = _mm512_shuffle_i32x4::<EVEN>(odd[0], odd[1]);
        vectors[at + 8] = _mm512_shuffle_i32x4::<ODD>(even[0], even[1]);
        vectors[at + 12] = _mm512_shuffle_i32x4::<ODD>(odd[0], odd[1]);
    }
}

const LANES: usize = 16;

/// A shuffle takes these quarters of both its vectors.
const EVEN: i32 = 0b10_00_10_00;
const ODD: i32 = 0b11_01_11_01;
