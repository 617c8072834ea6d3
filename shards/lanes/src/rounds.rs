//! What lanes of any width share: the constants and the order of the steps in the BLAKE3 specification, section 2.

/// It calls the `mix` of its caller. A macro, because the state stays in registers only if every index is a constant.
macro_rules! rounds {
    ($state:ident, $message:ident: $($round:literal)*) => {$(
        rounds!(@mix $state $message $round: 0 [0 4 8 12] 2 [1 5 9 13] 4 [2 6 10 14] 6 [3 7 11 15]);
        rounds!(@mix $state $message $round: 8 [0 5 10 15] 10 [1 6 11 12] 12 [2 7 8 13] 14 [3 4 9 14]);
    )*};
    (@mix $state:ident $message:ident $round:literal: $($word:literal [$($at:literal)*])*) => {$(
        let words = [$message[SCHEDULE[$round][$word]], $message[SCHEDULE[$round][$word + 1]]];
        [$($state[$at]),*] = mix([$($state[$at]),*], words);
    )*};
}

pub(crate) use rounds;

pub(crate) const BLOCK_BYTES: usize = 64;
pub(crate) const CHUNK_BLOCKS: usize = 16;

pub(crate) const CHUNK_START: i32 = 1;
pub(crate) const CHUNK_END: i32 = 2;
pub(crate) const PARENT: i32 = 4;
pub(crate) const ROOT: i32 = 8;

pub(crate) const IV: [u32; 8] =
    [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a, 0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19];

/// By round, the order in which it takes the words of the message.
pub(crate) const SCHEDULE: [[usize; 16]; 7] = {
    const PERMUTATION: [usize; 16] = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
    let mut rounds = [[0; 16]; 7];
    let mut at = 0;
    while at < 7 * 16 {
        rounds[at / 16][at % 16] = if at < 16 { at } else { rounds[at / 16 - 1][PERMUTATION[at % 16]] };
        at += 1;
    }
    rounds
};
