//! The bytes in which a replica tells an empty one of its disk (F1).
//!
//! The first byte is 0 for an empty disk, 1 for one that has announced itself, and 2 for a formatted one. Five words
//! follow a 2: the slot that it was restored to, and a bit for each connected replica. The rest is its superblock.

use assize_node::agreed::Agreed;
use assize_node::bootstrap::{Formatted, Report};
use assize_wal::{BLOCK_BYTES, Block, Superblock};
use assize_wire::ReplicaSet;

/// What an empty replica needs of a formatted one.
#[derive(Clone, Debug)]
pub struct PeerDisk {
    /// It lacks the key of the records.
    pub superblock: Superblock,
    /// What that holds.
    pub agreed: Agreed,
    /// The archived slot that it began with, or 0.
    pub restored: u64,
}

/// The report of a replica that is not formatted.
#[must_use]
pub fn of_empty(report: Report) -> Vec<u8> {
    vec![u8::from(report == Report::Announced)]
}

/// The report of one that is.
#[must_use]
pub fn of_formatted(superblock: Superblock, restored: u64, connected: [u64; 4]) -> Vec<u8> {
    let blocks: Vec<Block> = Superblock { record_key: 0, ..superblock }.encode();
    let words = [restored].into_iter().chain(connected).flat_map(u64::to_le_bytes);
    [2].into_iter().chain(words).chain(blocks.iter().flat_map(|block| block.0)).collect()
}

/// Reads either.
#[must_use]
pub fn parse(bytes: &[u8]) -> Option<(Report, Option<PeerDisk>)> {
    let ([restored, connected @ ..], rest): ([u64; 5], &[u8]) = match bytes {
        [0] => return Some((Report::Empty, None)),
        [1] => return Some((Report::Announced, None)),
        [2, rest @ ..] => assize_wire::source::words(rest)?,
        _ => return None,
    };
    let blocks: Vec<Block> = rest.as_chunks::<BLOCK_BYTES>().0.iter().copied().map(Block).collect();
    let superblock = Superblock::decode(&blocks).ok()?;
    let agreed = Agreed::decode(&superblock.parameters).ok()?;
    let disk = Formatted::of(
        &superblock,
        agreed.members(superblock.list.as_deref()),
        ReplicaSet::from_words(connected),
    );
    Some((Report::Formatted(disk), Some(PeerDisk { superblock, agreed, restored })))
}
