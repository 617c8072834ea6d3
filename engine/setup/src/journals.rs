//! Which journals a data directory relies on (J9).

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use assize_device::JournalFile;
use assize_node::LogIds;
use assize_node::agreed::Journals;
use assize_wal::Superblock;
use assize_wire::CoreId;

/// Those that a superblock names, by core.
#[must_use]
pub fn journals_of(superblock: &Superblock) -> Vec<JournalFile> {
    let Some(Journals { directory, count }) = Journals::named_in(&superblock.parameters) else {
        return Vec::new();
    };
    let directory: &Path = Path::new(OsStr::from_bytes(directory));
    (0..count).map(|core| JournalFile::new(directory, superblock, LogIds::of(CoreId(core)).stripes)).collect()
}
