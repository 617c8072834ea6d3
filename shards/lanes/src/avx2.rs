//! BLAKE3 in the eight lanes of AVX2: of short inputs, each of which is the root of its own tree, and of the chunks and
//! parents of a long one.

use core::arch::x86_64::{
    __m256i, _mm256_add_epi32, _mm256_extract_epi64, _mm256_or_si256, _mm256_permute2x128_si256,
    _mm256_set1_epi32, _mm256_setr_epi32, _mm256_setr_epi64x, _mm256_setzero_si256, _mm256_shuffle_epi8,
    _mm256_slli_epi32, _mm256_srli_epi32, _mm256_unpackhi_epi32, _mm256_unpackhi_epi64,
    _mm256_unpacklo_epi32, _mm256_unpacklo_epi64, _mm256_xor_si256,
};

use blake3::hazmat::ChainingValue;

use crate::groups::{hash_in_groups, last_block};
use crate::rounds::{BLOCK_BYTES, CHUNK_BLOCKS, CHUNK_END, CHUNK_START, IV, PARENT, ROOT, SCHEDULE, rounds};

cpufeatures::new!(avx2_support, "avx2");
cpufeatures::new!(avx512_support, "avx512f", "avx512vl");

/// Defines the function that takes a block into the chaining values.
macro_rules! compress {
    ($name:ident, $features:literal) => {
        #[target_feature(enable = $features)]
        fn $name(chain: &mut [__m256i; 8], block: &Block<'_>) {
            let zero = _mm256_setzero_si256();
            let mut halves = [[zero; LANES]; 2];
            for (half, words) in halves.iter_mut().enumerate() {
                for lane in 0..LANES {
                    words[lane] = load(&block.bytes[lane].as_chunks().0[half]);
                }
                transpose(words);
            }
            let message: &[__m256i] = halves.as_flattened();
            let mut state = [zero; 16];
            state[..8].copy_from_slice(chain);
            for word in 0..4 {
                state[8 + word] = _mm256_set1_epi32(IV[word].cast_signed());
            }
            state[12] = in_lanes(block.counters);
            state[14] = in_lanes(block.lengths);
            state[15] = _mm256_set1_epi32(block.flags);
            rounds!(state, message: 0 1 2 3 4 5 6);
            for word in 0..8 {
                chain[word] = _mm256_xor_si256(state[word], state[word + 8]);
            }
        }
    };
}

compress!(compress, "avx2");
// The same source. The compiler then rotates in one instruction, and keeps the message in registers, too.
compress!(compress_with_avx512, "avx512f,avx512vl");

/// It exists only on a processor that has AVX2.
#[derive(Clone, Copy)]
pub(crate) struct Lanes {
    /// The processor can run this one.
    compress: Compress,
}

// SAFETY: whoever calls one knows that the processor has its features.
type Compress = unsafe fn(&mut [__m256i; 8], &Block<'_>);

pub(crate) type Chunk = [u8; blake3::CHUNK_LEN];

/// One block of each lane.
struct Block<'a> {
    bytes: [&'a [u8; BLOCK_BYTES]; LANES],
    /// The numbers of the chunks in their input.
    counters: [i32; LANES],
    lengths: [i32; LANES],
    flags: i32,
}

impl Lanes {
    /// Those that this processor has, the quickest first.
    pub(crate) fn detect() -> impl Iterator<Item = Lanes> {
        let wide = avx512_support::get().then_some(Lanes { compress: compress_with_avx512 });
        wide.into_iter().chain([Lanes { compress }]).filter(|_| avx2_support::get())
    }

    /// The chaining values of whole chunks that follow each other from the one with the number `first`.
    pub(crate) fn hash_chunks(self, chunks: [&Chunk; LANES], first: u32) -> [ChainingValue; LANES] {
        // SAFETY: `detect` has found AVX2, or there would be no `self`.
        unsafe { hash_chunks(self, chunks, first) }
    }

    /// The chaining value of the parent of each pair.
    pub(crate) fn hash_parents(self, children: &[ChainingValue; 2 * LANES]) -> [ChainingValue; LANES] {
        // SAFETY: as above.
        unsafe { hash_parents(self, children) }
    }

    pub(crate) fn hash_each<'a>(
        self,
        inputs: impl Iterator<Item = &'a [u8]>,
        found: impl FnMut(usize, &[u8; 32]),
    ) {
        // SAFETY: `detect` has found AVX2, or there would be no `self`.
        hash_in_groups(inputs, |group| unsafe { hash_group(self, group) }, found);
    }
}

#[target_feature(enable = "avx2")]
fn hash_group(lanes: Lanes, inputs: &[&[u8]; LANES]) -> [[u8; 32]; LANES] {
    let last = last_block(inputs[0]);
    // Each input ends in the middle of its window, so zeros follow it. A copy of a fixed length needs no call.
    let mut windows = [[0; 2 * BLOCK_BYTES]; LANES];
    let mut lengths = [0; LANES];
    for lane in 0..LANES {
        let input = inputs[lane];
        match input.last_chunk::<BLOCK_BYTES>() {
            Some(end) => windows[lane][..BLOCK_BYTES].copy_from_slice(end),
            None => windows[lane][BLOCK_BYTES - input.len()..BLOCK_BYTES].copy_from_slice(input),
        }
        lengths[lane] = (input.len() - last * BLOCK_BYTES) as i32;
    }
    let padded = core::array::from_fn(|lane| {
        let block = &windows[lane][BLOCK_BYTES - lengths[lane] as usize..];
        block.first_chunk().expect("a block of zeros follows the input")
    });
    let mut chain = IV.map(|word| _mm256_set1_epi32(word.cast_signed()));
    // SAFETY: `detect` has found the features of this function.
    let mut compress = |block: Block<'_>| unsafe { (lanes.compress)(&mut chain, &block) };
    let mut flags = CHUNK_START;
    for block in 0..last {
        let bytes = core::array::from_fn(|lane| &inputs[lane].as_chunks().0[block]);
        compress(Block { bytes, counters: [0; LANES], lengths: WHOLE, flags });
        flags = 0;
    }
    compress(Block { bytes: padded, counters: [0; LANES], lengths, flags: flags | CHUNK_END | ROOT });
    values_of(chain)
}

#[target_feature(enable = "avx2")]
fn hash_chunks(lanes: Lanes, chunks: [&Chunk; LANES], first: u32) -> [ChainingValue; LANES] {
    let counters = core::array::from_fn(|lane| first.wrapping_add(lane as u32).cast_signed());
    let mut chain = IV.map(|word| _mm256_set1_epi32(word.cast_signed()));
    for block in 0..CHUNK_BLOCKS {
        let bytes = core::array::from_fn(|lane| &chunks[lane].as_chunks().0[block]);
        let flags = match block {
            0 => CHUNK_START,
            LAST_BLOCK => CHUNK_END,
            _ => 0,
        };
        // SAFETY: `detect` has found the features of this function.
        unsafe { (lanes.compress)(&mut chain, &Block { bytes, counters, lengths: WHOLE, flags }) };
    }
    values_of(chain)
}

#[target_feature(enable = "avx2")]
fn hash_parents(lanes: Lanes, children: &[ChainingValue; 2 * LANES]) -> [ChainingValue; LANES] {
    let bytes = core::array::from_fn(|lane| &children.as_flattened().as_chunks().0[lane]);
    let mut chain = IV.map(|word| _mm256_set1_epi32(word.cast_signed()));
    let block = Block { bytes, counters: [0; LANES], lengths: WHOLE, flags: PARENT };
    // SAFETY: `detect` has found the features of this function.
    unsafe { (lanes.compress)(&mut chain, &block) };
    values_of(chain)
}

/// What each lane has come to.
#[inline]
#[target_feature(enable = "avx2")]
fn values_of(mut chain: [__m256i; 8]) -> [[u8; 32]; LANES] {
    transpose(&mut chain);
    let mut values = [[0; 32]; LANES];
    for (value, vector) in values.iter_mut().zip(chain) {
        *value = store(vector);
    }
    values
}

#[inline]
#[target_feature(enable = "avx2")]
fn in_lanes([a, b, c, d, e, f, g, h]: [i32; LANES]) -> __m256i {
    _mm256_setr_epi32(a, b, c, d, e, f, g, h)
}

/// The specification's function G. A rotation by whole bytes is one shuffle.
#[inline]
#[target_feature(enable = "avx2")]
fn mix([mut a, mut b, mut c, mut d]: [__m256i; 4], [first, second]: [__m256i; 2]) -> [__m256i; 4] {
    let by_16 = _mm256_setr_epi64x(BY_16[0], BY_16[1], BY_16[0], BY_16[1]);
    let by_8 = _mm256_setr_epi64x(BY_8[0], BY_8[1], BY_8[0], BY_8[1]);
    a = _mm256_add_epi32(_mm256_add_epi32(a, first), b);
    d = _mm256_shuffle_epi8(_mm256_xor_si256(d, a), by_16);
    c = _mm256_add_epi32(c, d);
    b = _mm256_xor_si256(b, c);
    b = _mm256_or_si256(_mm256_srli_epi32::<12>(b), _mm256_slli_epi32::<20>(b));
    a = _mm256_add_epi32(_mm256_add_epi32(a, second), b);
    d = _mm256_shuffle_epi8(_mm256_xor_si256(d, a), by_8);
    c = _mm256_add_epi32(c, d);
    b = _mm256_xor_si256(b, c);
    b = _mm256_or_si256(_mm256_srli_epi32::<7>(b), _mm256_slli_epi32::<25>(b));
    [a, b, c, d]
}

/// Word `i` of vector `j` becomes word `j` of vector `i`.
#[inline]
#[target_feature(enable = "avx2")]
fn transpose(vectors: &mut [__m256i; 8]) {
    let mut quads = *vectors;
    for from in [0, 4] {
        let [a, b, c, d] = [0, 1, 2, 3].map(|at| vectors[from + at]);
        let low = [_mm256_unpacklo_epi32(a, b), _mm256_unpacklo_epi32(c, d)];
        let high = [_mm256_unpackhi_epi32(a, b), _mm256_unpackhi_epi32(c, d)];
        quads[from] = _mm256_unpacklo_epi64(low[0], low[1]);
        quads[from + 1] = _mm256_unpackhi_epi64(low[0], low[1]);
        quads[from + 2] = _mm256_unpacklo_epi64(high[0], high[1]);
        quads[from + 3] = _mm256_unpackhi_epi64(high[0], high[1]);
    }
    for at in 0..4 {
        vectors[at] = _mm256_permute2x128_si256::<0x20>(quads[at], quads[at + 4]);
        vectors[at + 4] = _mm256_permute2x128_si256::<0x31>(quads[at], quads[at + 4]);
    }
}

/// The compiler makes one instruction of this, and it needs no pointer.
#[inline]
#[target_feature(enable = "avx2")]
fn load(bytes: &[u8; 32]) -> __m256i {
    let word = |at: usize| i64::from_le_bytes(bytes.as_chunks().0[at]);
    _mm256_setr_epi64x(word(0), word(1), word(2), word(3))
}

#[inline]
#[target_feature(enable = "avx2")]
fn store(vector: __m256i) -> [u8; 32] {
    let words = [
        _mm256_extract_epi64::<0>(vector).to_le_bytes(),
        _mm256_extract_epi64::<1>(vector).to_le_bytes(),
        _mm256_extract_epi64::<2>(vector).to_le_bytes(),
        _mm256_extract_epi64::<3>(vector).to_le_bytes(),
    ];
    let mut bytes = [0; 32];
    bytes.copy_from_slice(words.as_flattened());
    bytes
}

pub(crate) const LANES: usize = 8;
const LAST_BLOCK: usize = CHUNK_BLOCKS - 1;
const WHOLE: [i32; LANES] = [BLOCK_BYTES as i32; LANES];

/// The bytes of four words after a rotation to the right.
const BY_16: [i64; 2] = [0x0504_0706_0100_0302, 0x0d0c_0f0e_0908_0b0a];
const BY_8: [i64; 2] = [0x0407_0605_0003_0201, 0x0c0f_0e0d_080b_0a09];
