//! The journals at a start. Each step may be cut off, and the next start repeats it (J7 to J9):
//! 1. The disk gets what the journals of the last start hold, and recovery reads it there.
//! 2. The journals of this start are emptied and stamped.
//! 3. The superblock names them.
//! 4. The others are removed.

use std::os::unix::ffi::OsStrExt;

use assize_device::dax::{Mapping, Medium};
use assize_device::journals::{Drained, remove_predecessors};
use assize_device::{DataDirectory, JournalError};
use assize_node::agreed::Journals;
use assize_setup::journals_of;
use assize_wal::Superblock;
use assize_wal::journal::Journaled;

use crate::config::Config;

/// Step 1.
pub(super) fn drain(
    directory: &DataDirectory,
    superblock: &Superblock,
) -> Result<Vec<Drained>, JournalError> {
    let drained = journals_of(superblock).into_iter().map(|journal| journal.drain(directory));
    let drained: Vec<Drained> = drained.collect::<Result<_, _>>()?;
    if !drained.is_empty() {
        let records: usize = drained.iter().map(Drained::records).sum();
        tracing::info!(records, "copied what the journals held to the disk");
    }
    Ok(drained)
}

/// Stored parameters that name the journals of this configuration, if it has any.
pub(super) fn named(config: &Config, parameters: Vec<u8>) -> Vec<u8> {
    let Some(directory) = config.log.journal_directory() else { return parameters };
    Journals { directory: directory.as_os_str().as_bytes(), count: config.cores.thread_count() as u16 }
        .add_to(parameters)
}

/// Step 2, for the superblock that is about to be written. What stays in `drained` is for step 4.
pub(super) fn begin(
    config: &Config,
    next: &Superblock,
    drained: &mut Vec<Drained>,
) -> Result<Vec<Journaled<Mapping>>, JournalError> {
    if config.log.journal_directory().is_some() {
        exit_at_bus_errors();
    }
    journals_of(next)
        .iter()
        .map(|journal| journal.begin(config.log.journal_bytes, medium(config), drained))
        .collect()
}

/// Step 4.
pub(super) fn remove_others(directory: &DataDirectory, superblock: &Superblock, drained: Vec<Drained>) {
    drained.into_iter().for_each(Drained::remove);
    let Ok(root) = directory.root().canonicalize() else { return };
    let label: String = format!("{} {} {}", superblock.cluster, superblock.replica, root.display());
    if let files @ 1.. = remove_predecessors(&journals_of(superblock), label.as_bytes()) {
        tracing::info!(files, "removed the empty journals of this replica's earlier disk");
    }
}

/// A store to a poisoned line, or behind the end of a file that was cut, raises SIGBUS. That is a failed write (L3).
fn exit_at_bus_errors() {
    extern "C" fn tell(_: libc::c_int) {
        let line: &[u8] =
            b"assize: a bus error: the memory of a journal has failed, or its file was cut. Check `dmesg`\n";
        // SAFETY: a handler may make both calls.
        unsafe {
            libc::write(libc::STDERR_FILENO, line.as_ptr().cast(), line.len());
            libc::_exit(crate::exit::Exit::Device as libc::c_int);
        }
    }
    // SAFETY: the handler neither allocates nor locks.
    unsafe { libc::signal(libc::SIGBUS, tell as extern "C" fn(libc::c_int) as usize) };
}

/// What the journals must lie in.
pub(crate) fn medium(config: &Config) -> Medium {
    if config.rehearsal.volatile_journals { Medium::PageCache } else { Medium::Dax }
}
