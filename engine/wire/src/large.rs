//! Large values, which only domains that reach have (A7). They need version 8 of the engine.
//!
//! Wherever a state's length has one byte, [`LARGE`] says that two more follow. No released state was that long.

use alloc::vec::Vec;

/// Bytes of a large state: its row fits the page of a run.
pub const LARGE_STATE_BYTES_MAX: usize = 3900;

/// Bytes of a large response.
pub const LARGE_RESPONSE_BYTES_MAX: usize = 4096;

/// Bytes of the response to a query that is not logged.
pub const QUERY_RESPONSE_BYTES_MAX: usize = 60 << 10;

/// Bytes of an event's outcome and changes, as digests cover them.
pub const LARGE_PIECE_BYTES_MAX: usize = 60 << 10;

/// In place of a length of 253 or more.
pub const LARGE: u8 = 253;

/// Appends a state behind its length.
#[inline]
pub fn push_state(state: &[u8], out: &mut Vec<u8>) {
    match u16::try_from(state.len()).expect("a state's length fits two bytes").to_le_bytes() {
        [length @ ..LARGE, 0] => out.push(length),
        [low, high] => out.extend_from_slice(&[LARGE, low, high]),
    }
    out.extend_from_slice(state);
}

/// Takes a state off the front of `bytes`, which follow the first byte of its length. Each length has one form.
#[inline]
pub fn take_state<'a>(first: u8, bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    if first < LARGE {
        return bytes.split_off(..usize::from(first));
    }
    let length: usize = u16::from_le_bytes(bytes.split_off(..2)?.try_into().ok()?).into();
    bytes
        .split_off(..length)
        .filter(|_| first == LARGE && (LARGE.into()..=LARGE_STATE_BYTES_MAX).contains(&length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a7_each_length_has_one_form_and_short_ones_keep_theirs() {
        for length in 0..=LARGE_STATE_BYTES_MAX {
            let (state, mut bytes) = ([7].repeat(length), Vec::new());
            push_state(&state, &mut bytes);
            assert_eq!(bytes.len(), length + if length < 253 { 1 } else { 3 });
            assert_eq!(take_state(bytes[0], &mut &bytes[1..]), Some(&state[..]));
        }
        assert_eq!(take_state(LARGE, &mut &[1, 0, 7][..]), None);
    }
}
