//! A damaged record is put together again, and its own checksum says whether that has succeeded (E6 to E8).

use alloc::vec::Vec;

use crate::block::{Block, BlockBuffer};
use crate::header::{CHECKSUM_AT, LogIdentity, RecordFault, RecordHeader, checksum_of};
use crate::limits::RECORD_HEADER_BYTES;
use crate::log::{ReadRecord, check_record_or};
use crate::packing::{pack, unpack};

/// A record whose header is known.
#[derive(Clone, Copy, Debug)]
pub struct Salvage {
    /// Its log.
    pub identity: LogIdentity,
    /// As it was written.
    pub header: RecordHeader,
}

impl Salvage {
    /// The record, if the payload in these blocks is whole: the damage lies before or behind it.
    #[must_use]
    pub fn of_blocks(&self, blocks: &[u8]) -> Option<BlockBuffer> {
        self.sealed(copy(self.stored(blocks)?)).ok()
    }

    /// The record, if this is the payload that it was given.
    #[must_use]
    pub fn of_payload(&self, payload: &[u8]) -> Option<BlockBuffer> {
        let mut buffer = BlockBuffer::for_record(payload.len());
        if !(self.header.packed && pack(payload, &mut buffer)) {
            buffer.extend_from_slice(payload);
        }
        (buffer.payload_len() == self.header.payload_bytes as usize).then(|| self.sealed(buffer).ok())?
    }

    /// The record, if one bit of the payload in these blocks explains the wrong checksum.
    ///
    /// That spends up to 25 of the checksum's 32 bits. So it is a guess, until a second check confirms it.
    #[must_use]
    pub fn guess(&self, blocks: &[u8]) -> Option<BlockBuffer> {
        let mut stored = self.stored(blocks)?.to_vec();
        let syndrome = self.sealed(copy(&stored)).err()?;
        let bit = bit_of(syndrome, self.header.record_bytes() - RECORD_HEADER_BYTES)?;
        *stored.get_mut(bit / 8)? ^= 1 << (bit % 8);
        self.sealed(copy(&stored)).ok()
    }

    /// Whether the header's second check confirms a guess.
    #[must_use]
    pub fn confirms(&self, guess: &BlockBuffer) -> bool {
        self.header.digest == xxhash_rust::xxh3::xxh3_64(guess.payload())
    }

    /// The record, if these blocks surely differ from it in one bit. That is decay, unless it was never durable.
    #[must_use]
    pub fn corrected(&self, blocks: &[u8]) -> Option<BlockBuffer> {
        let record =
            self.of_blocks(blocks).or_else(|| self.guess(blocks)).filter(|record| self.confirms(record))?;
        let bits: u32 = record
            .as_blocks_bytes()
            .iter()
            .zip(blocks)
            .map(|(right, found)| (right ^ found).count_ones())
            .sum();
        (bits == 1).then_some(record)
    }

    /// The payload that such a record was given.
    #[must_use]
    pub fn unpacked(&self, record: BlockBuffer) -> Option<BlockBuffer> {
        if self.header.packed { unpack(record.payload()) } else { Some(record) }
    }

    fn stored<'a>(&self, blocks: &'a [u8]) -> Option<&'a [u8]> {
        blocks.get(RECORD_HEADER_BYTES..RECORD_HEADER_BYTES + self.header.payload_bytes as usize)
    }

    /// The error has the bits in which the checksums differ.
    fn sealed(&self, mut buffer: BlockBuffer) -> Result<BlockBuffer, u32> {
        match self.header.seal(&self.identity, &mut buffer) ^ self.header.checksum {
            0 => Ok(buffer),
            syndrome => Err(syndrome),
        }
    }
}

/// A buffer with this payload.
#[must_use]
pub fn copy(payload: &[u8]) -> BlockBuffer {
    let mut buffer = BlockBuffer::for_record(payload.len());
    buffer.extend_from_slice(payload);
    buffer
}

/// As [`crate::log::check_record`], for those who cannot wait for a repair: it corrects one wrong bit in memory (E8).
pub fn check_or_correct(
    identity: &LogIdentity,
    offset: u64,
    blocks: Vec<Block>,
) -> Result<ReadRecord, RecordFault> {
    check_record_or(identity, offset, blocks, |header, blocks| {
        Salvage { identity: *identity, header }.corrected(blocks)
    })
}

/// The bit of a whole record, header included, that would explain its wrong checksum. It is a guess, too.
pub(crate) fn suspect_bit(identity: &LogIdentity, record: &[u8]) -> Option<usize> {
    let stored = u32::from_le_bytes(*record[CHECKSUM_AT..].first_chunk()?);
    match stored ^ checksum_of(identity, record) {
        0 => None,
        syndrome if syndrome.is_power_of_two() => Some(8 * CHECKSUM_AT + syndrome.trailing_zeros() as usize),
        syndrome => bit_of(syndrome, record.len()),
    }
}

/// The bit among the last so many `bytes` that changes their CRC by `syndrome`.
fn bit_of(syndrome: u32, bytes: usize) -> Option<usize> {
    // A wrong last bit changes a CRC by its polynomial, and each earlier one by one more shift of that.
    let changes =
        core::iter::successors(Some(CRC32C), |change| Some((change >> 1) ^ (CRC32C * (change & 1))));
    (0..8 * bytes).rev().zip(changes).find(|(_, change)| *change == syndrome).map(|(bit, _)| bit)
}

/// The polynomial, with its bits reversed.
const CRC32C: u32 = 0x82f6_3b78;
