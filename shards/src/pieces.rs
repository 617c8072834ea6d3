//! A summary is a few arrays. They are written, read and checked in pieces, as if they lay one after the other.

use alloc::vec::Vec;

use assize_wire::routing::hash_of_body;

/// Bytes of each piece but the last. A record of one fits the smallest segment.
pub(crate) const PIECE_BYTES: usize = 60 << 10;

/// How many pieces the arrays come to.
pub(crate) fn count(arrays: &[&[u8]]) -> usize {
    arrays.iter().map(|array| array.len()).sum::<usize>().div_ceil(PIECE_BYTES)
}

/// The piece with this number.
pub(crate) fn gather(arrays: &[&[u8]], number: usize) -> Vec<u8> {
    let (mut skip, mut piece): (usize, Vec<u8>) = (number * PIECE_BYTES, Vec::new());
    for array in arrays {
        let rest: &[u8] = array.get(skip..).unwrap_or_default();
        piece.extend_from_slice(&rest[..rest.len().min(PIECE_BYTES - piece.len())]);
        skip = skip.saturating_sub(array.len());
    }
    piece
}

/// Puts a piece back. False if it is not as long as the piece with this number is.
pub(crate) fn scatter(arrays: &mut [&mut [u8]], number: usize, mut piece: &[u8]) -> bool {
    let mut skip: usize = number * PIECE_BYTES;
    let all: usize = arrays.iter().map(|array| array.len()).sum();
    if piece.len() != all.saturating_sub(skip).min(PIECE_BYTES) {
        return false;
    }
    for array in arrays {
        let length: usize = array.len();
        let rest: &mut [u8] = array.get_mut(skip..).unwrap_or_default();
        let (own, after) = piece.split_at(rest.len().min(piece.len()));
        rest[..own.len()].copy_from_slice(own);
        (piece, skip) = (after, skip.saturating_sub(length));
    }
    true
}

/// What the scrubber compares a piece with (G19).
pub(crate) fn check_of(piece: &[u8]) -> u64 {
    hash_of_body(piece, 0)
}

const _: () = assert!(cfg!(target_endian = "little"), "arrays of words are stored as they lie in memory");

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn arrays_come_back_from_their_pieces() {
        let lengths = [3, 0, PIECE_BYTES - 3, PIECE_BYTES + 1, 7];
        let arrays = lengths.map(|length| (0..length).map(|at| (at % 251) as u8).collect::<Vec<u8>>());
        let (slices, mut back) =
            (arrays.each_ref().map(Vec::as_slice), lengths.map(|length| vec![0; length]));
        assert_eq!(count(&slices), 3);
        for number in 0..3 {
            let (piece, mut into) = (gather(&slices, number), back.each_mut().map(Vec::as_mut_slice));
            assert!(!scatter(&mut into, number, &piece[1..]) && scatter(&mut into, number, &piece));
        }
        assert_eq!(back, arrays);
    }
}
