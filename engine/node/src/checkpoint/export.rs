//! A checkpoint's runs on their way to a peer (G22). Each range of hashes is merged into one record of entities, so the
//! peer gets what it would get of a whole checkpoint, whatever its own budget is.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_shards::RangeRead;
use assize_wal::{Block, BlockBuffer, Log, OperationId};
use zerocopy::IntoBytes;

use super::send::Asked;
use crate::storage::location_of;

/// Ranges that are being read for peers.
#[derive(Debug, Default)]
pub(super) struct Exports(Vec<Export>);

#[derive(Debug)]
struct Export {
    asked: Asked,
    range: RangeRead,
    /// The numbers of its places.
    reads: BTreeMap<OperationId, usize>,
    /// Those that were read a second time.
    repeated: Vec<usize>,
}

impl Exports {
    /// Reads a range through `log`. The record, if nothing has to be read for it.
    pub(super) fn begin(&mut self, asked: Asked, mut range: RangeRead, log: &mut Log) -> Option<BlockBuffer> {
        if range.is_whole() {
            return Some(record_of(&range));
        }

        let reads = core::iter::from_fn(|| range.poll_wanted())
            .map(|(number, place)| (log.read_blocks(location_of(log.identity(), place)), number))
            .collect();
        self.0.push(Export { asked, range, reads, repeated: Vec::new() });
        None
    }

    /// Blocks have come, or cannot be read. If that ends a range: who asked, and the record unless it is gone.
    pub(super) fn handle_blocks(
        &mut self,
        id: OperationId,
        blocks: Option<Vec<Block>>,
        log: &mut Log,
    ) -> Option<(Asked, Option<BlockBuffer>)> {
        let at: usize = self.0.iter().position(|export| export.reads.contains_key(&id))?;
        let Export { range, reads, repeated, .. } = &mut self.0[at];
        let is_sound: bool =
            blocks.is_some_and(|blocks| range.fill(reads[&id], blocks.as_bytes().to_vec()).is_ok());
        let number = reads[&id];
        if !is_sound && !repeated.contains(&number) {
            repeated.push(number);
            reads.insert(log.read_suspect(location_of(log.identity(), range.place(number))), number);
            return None;
        }
        (!is_sound || range.is_whole()).then_some(())?;
        let Export { asked, range, .. } = self.0.swap_remove(at);
        Some((asked, is_sound.then(|| record_of(&range))))
    }
}

fn record_of(range: &RangeRead) -> BlockBuffer {
    let entities: Vec<u8> = range.entities();
    let mut buffer = BlockBuffer::for_record(entities.len());
    buffer.extend_from_slice(&entities);
    buffer
}
