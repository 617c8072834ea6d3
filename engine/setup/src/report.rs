//! The bytes in which a replica tells an empty one of its disk (F1).
//!
//! The first byte is 0 for an empty disk, 1 for one that has announced itself, and 2 for a formatted one. Five words
//! follow a 2: the slot that it was restored to, and a bit for each connected replica. Then comes its superblock.
//!
//! One more byte ends a 0 and a 2: how many founders its file has. Programs before 0.5.0 leave it out.

use assize_node::agreed::Agreed;
use assize_node::bootstrap::{Formatted, Founders, Report};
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
pub fn of_empty(report: Report, founders: Founders) -> Vec<u8> {
    if report == Report::Announced { vec![1] } else { vec![0, founders.0] }
}

/// The report of one that is.
#[must_use]
pub fn of_formatted(
    superblock: Superblock,
    restored: u64,
    connected: [u64; 4],
    founders: Founders,
) -> Vec<u8> {
    let blocks: Vec<Block> = Superblock { record_key: 0, ..superblock }.encode();
    let words = [restored].into_iter().chain(connected).flat_map(u64::to_le_bytes);
    [2].into_iter().chain(words).chain(blocks.iter().flat_map(|block| block.0)).chain([founders.0]).collect()
}

/// Reads either, for a replica whose file has these founders.
#[must_use]
pub fn parse(bytes: &[u8], own: Founders) -> Option<(Report, Option<PeerDisk>)> {
    let ([restored, connected @ ..], rest): ([u64; 5], &[u8]) = match bytes {
        [0, theirs] if *theirs != own.0 => return Some((Report::OtherFounders, None)),
        [0] | [0, _] => return Some((Report::Empty, None)),
        [1] => return Some((Report::Announced, None)),
        [2, rest @ ..] => assize_wire::source::words(rest)?,
        _ => return None,
    };
    let (blocks, last) = rest.as_chunks::<BLOCK_BYTES>();
    let blocks: Vec<Block> = blocks.iter().copied().map(Block).collect();
    let superblock = Superblock::decode(&blocks).ok()?;
    let agreed = Agreed::decode(&superblock.parameters).ok()?;
    let disk = Formatted::of(
        &superblock,
        agreed.members(superblock.list.as_deref()),
        ReplicaSet::from_words(connected),
    )
    .with_founders(Founders(last.first().copied().unwrap_or(0)));
    Some((Report::Formatted(disk), Some(PeerDisk { superblock, agreed, restored })))
}
