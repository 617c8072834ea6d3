//! A small slot takes one record: its accept encloses the stripes that it names (L12).
//!
//! Such a record has the header of an accept, is marked as packed, and has no twin. Its payload is little-endian:
//!
//! | bytes | meaning |
//! |---|---|
//! | 8 | the length of the accept |
//! | 8 | a bit for each shard whose stripe is enclosed |
//! | that length | the accept |
//! | the rest | those stripes, in the order and with the lengths that the manifest names |

use alloc::vec::Vec;

use assize_wire::StripeId;
use assize_wire::accept::Accept;

use crate::block::BlockBuffer;

/// The payload of such a record.
#[derive(Debug)]
pub struct Enclosed<'a> {
    /// What the record of the accept alone would have.
    pub accept: &'a [u8],
    /// In the manifest's order.
    pub stripes: Vec<(StripeId, &'a [u8])>,
}

impl<'a> Enclosed<'a> {
    /// None if it is no such payload.
    #[must_use]
    pub fn parse(payload: &'a [u8]) -> Option<Enclosed<'a>> {
        let accept: &[u8] = Enclosed::accept_in(payload)?;
        let (shards, rest) = payload[8..].split_first_chunk()?;
        let mut rest: &[u8] = &rest[accept.len()..];
        let mut stripes: Vec<(StripeId, &[u8])> = Vec::new();
        for named in Accept::parse(accept).ok()?.manifest.stripes {
            if u64::from_le_bytes(*shards).checked_shr(named.id.shard.0.into())? & 1 == 1 {
                stripes.push((named.id, rest.split_off(..named.bytes as usize)?));
            }
        }
        rest.is_empty().then_some(Enclosed { accept, stripes })
    }

    /// The accept alone, whatever follows it.
    pub(crate) fn accept_in(payload: &[u8]) -> Option<&[u8]> {
        let length = usize::try_from(u64::from_le_bytes(*payload.first_chunk()?)).ok()?;
        payload.get(16..)?.get(..length)
    }

    /// Its record, without the header.
    #[must_use]
    pub fn encode(&self) -> BlockBuffer {
        let shards: u64 = self.stripes.iter().map(|(id, _)| 1 << id.shard.0).sum();
        let head: [[u8; 8]; 2] = [self.accept.len() as u64, shards].map(u64::to_le_bytes);
        let parts = [head.as_flattened(), self.accept]
            .into_iter()
            .chain(self.stripes.iter().map(|(_, bytes)| *bytes));
        let mut buffer = BlockBuffer::for_record(parts.clone().map(<[u8]>::len).sum());
        parts.for_each(|part| buffer.extend_from_slice(part));
        buffer
    }
}
