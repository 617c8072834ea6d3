//! Damage to a segment that a replica may have open.
//!
//! It goes past the page cache, as the replica's own writes do. Where a direct write meets a dirty page, Linux fails
//! the next flush of that file with EIO, and the replica would stop for that in place of the damage.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use assize_wal::{BLOCK_BYTES, Block};
use rustix::fs::OFlags;
use zerocopy::IntoBytes;

/// Changes these bytes of a segment, and writes the blocks around them back. The file keeps its time, as after decay.
pub(crate) fn decay(segment: &Path, bytes: Range<u64>, change: impl FnOnce(&mut [u8])) {
    let direct = OFlags::DIRECT.bits().cast_signed();
    let file = File::options().read(true).write(true).custom_flags(direct).open(segment).unwrap();
    let time = file.metadata().unwrap().modified().unwrap();
    let from = bytes.start - bytes.start % BLOCK_BYTES as u64;
    let within = (bytes.start - from) as usize..(bytes.end - from) as usize;
    let mut blocks = vec![Block::ZERO; within.end.div_ceil(BLOCK_BYTES)];
    file.read_exact_at(blocks.as_mut_bytes(), from).unwrap();
    change(&mut blocks.as_mut_bytes()[within]);
    file.write_all_at(blocks.as_bytes(), from).unwrap();
    file.set_modified(time).unwrap();
    file.sync_all().unwrap();
}
