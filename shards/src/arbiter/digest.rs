//! The digest of one stripe: blake3 over its preamble and its pieces, by index (`piece.rs`).
//!
//! It hashes whole blocks while they are in the cache. Unless the pieces are kept for a peer that differs (C6), the
//! next ones then take their place there.

use alloc::vec::Vec;

use assize_lanes::PartHasher;
use assize_wire::Hash;

use super::piece::{PieceAt, write_preamble};
use super::rules::Rules;
use super::stripe::ChosenStripe;
use crate::Evaluated;
use crate::prefetch::prefetch_spare;

/// The bytes that the digest of a stripe covers, as far as they are known.
#[derive(Default)]
pub(super) struct Digested {
    /// Pieces are appended to this, or lie in it already.
    pub(super) bytes: Vec<u8>,
    /// The length of the preamble; 0 between two stripes.
    preamble: usize,
    /// The composed pieces end here. The bytes below `hashed` are hashed.
    composed: usize,
    hashed: usize,
    hasher: PartHasher,
}

impl Digested {
    /// Begins a stripe whose pieces will take about so many bytes.
    pub(super) fn begin(&mut self, stripe: &ChosenStripe, rules: &Rules, expected_bytes: usize) {
        self.bytes.clear();
        if rules.keeps_pieces && expected_bytes >= LARGE_BYTES {
            // Pieces that fill their buffer are kept without a copy.
            self.bytes = Vec::new();
        }
        self.bytes.reserve(expected_bytes);
        write_preamble(stripe, rules, &mut self.bytes);
        self.preamble = self.bytes.len();
        self.composed = self.preamble;
        self.hashed = 0;
    }

    pub(super) fn has_begun(&self) -> bool {
        self.preamble > 0
    }

    /// Appends a piece that lies in another buffer, and says where it lies here.
    #[inline(always)]
    pub(super) fn copy_in(&mut self, piece: PieceAt, buffer: &[u8]) -> PieceAt {
        let from = self.bytes.len() as u32;
        self.bytes.extend_from_slice(piece.read(buffer));
        PieceAt { from, ..piece }
    }

    /// The next piece is composed, and does not change any more.
    #[inline(always)]
    pub(super) fn note_composed(&mut self, piece: PieceAt) {
        self.composed = piece.end();
        prefetch_spare(&mut self.bytes, USUAL_PIECE_BYTES);
    }

    /// Hashes the whole blocks that are composed. Without `keeps` it drops them, and later pieces move.
    pub(super) fn hash_blocks(&mut self, keeps: bool) {
        let through = PartHasher::bytes_to_add(self.composed);
        if through <= self.hashed {
            return;
        }
        self.hasher.add(&self.bytes[self.hashed..through]);
        if keeps {
            self.hashed = through;
        } else {
            self.bytes.drain(..through);
            self.composed -= through;
            self.hashed = 0;
        }
    }

    /// All pieces are composed. Returns the digest, and the pieces if they were kept.
    pub(super) fn finish(&mut self, keeps: bool) -> (Hash, Evaluated) {
        let digest = Hash(self.hasher.finish(&self.bytes[self.hashed..]));
        let preamble = core::mem::take(&mut self.preamble);
        let pieces = if keeps { Evaluated::behind(preamble, &mut self.bytes) } else { Evaluated::default() };
        (digest, pieces)
    }
}

const LARGE_BYTES: usize = 16 << 10;

/// An outcome and two short states.
const USUAL_PIECE_BYTES: usize = 192;
