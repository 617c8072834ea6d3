//! Where the bytes of a value go, and copies of short values.
//!
//! A copy of a fixed width takes a few instructions, and a call of `memcpy` dozens. So keys and texts are kept with
//! zeros behind them, and those are copied along where there is room.

/// Takes the bytes of a value, piece by piece.
pub trait Sink {
    /// The next piece.
    fn put(&mut self, piece: &[u8]);

    /// The same for the first `length` of these bytes. The others are zeros.
    #[inline(always)]
    fn put_padded(&mut self, padded: &[u8], length: usize) {
        self.put(&padded[..length]);
    }
}

impl<F: FnMut(&[u8])> Sink for F {
    #[inline(always)]
    fn put(&mut self, piece: &[u8]) {
        self(piece);
    }
}

/// The rest of a buffer that has room for the value. Bytes behind the value may become zeros.
pub(crate) struct Room<'a>(pub(crate) &'a mut [u8]);

impl Sink for Room<'_> {
    #[inline(always)]
    fn put(&mut self, piece: &[u8]) {
        let (taken, rest) = core::mem::take(&mut self.0).split_at_mut(piece.len());
        taken.copy_from_slice(piece);
        self.0 = rest;
    }

    #[inline(always)]
    fn put_padded(&mut self, padded: &[u8], length: usize) {
        if padded.len() > WIDE_BYTES {
            return self.put(&padded[..length]);
        }
        match self.0.get_mut(..padded.len()) {
            Some(room) => room.copy_from_slice(padded),
            None => copy_exactly(&padded[..length], self.0),
        }
        self.0 = &mut core::mem::take(&mut self.0)[length..];
    }
}

/// The compiler would join this with the copy of a fixed width, into one call of `memcpy`.
#[cold]
#[inline(never)]
fn copy_exactly(bytes: &[u8], room: &mut [u8]) {
    room[..bytes.len()].copy_from_slice(bytes);
}

/// The first `length` of these bytes, and then zeros.
#[inline(always)]
pub(crate) fn padded<const N: usize>(bytes: &[u8], length: usize) -> [u8; N] {
    let width = N.min(MASKED_BYTES);
    if length > width || bytes.len() < width {
        return padded_slowly(&bytes[..length]);
    }
    let mask = &MASKS[MASKED_BYTES - length..][..width];
    let mut all = [0; N];
    let (words, _) = all[..width].as_chunks_mut();
    for (at, word) in words.iter_mut().enumerate() {
        let word_of = |bytes: &[u8]| u64::from_le_bytes(bytes[..width].as_chunks().0[at]);
        *word = (word_of(bytes) & word_of(mask)).to_le_bytes();
    }
    for at in size_of_val(words)..width {
        all[at] = bytes[at] & mask[at];
    }
    all
}

#[cold]
#[inline(never)]
fn padded_slowly<const N: usize>(bytes: &[u8]) -> [u8; N] {
    let mut all = [0; N];
    all[..bytes.len()].copy_from_slice(bytes);
    all
}

/// Beyond this width the zeros cost more than the call.
const WIDE_BYTES: usize = 64;
const MASKED_BYTES: usize = 32;
const MASKS: &[u8] = [[u8::MAX; MASKED_BYTES], [0; MASKED_BYTES]].as_flattened();
