//! Recovery of all logs, each read in a thread of its own: one log is read as another one's checksums are computed.

use std::panic::resume_unwind;
use std::thread;

use assize_device::DataDirectory;
use assize_node::boot::scan_at_start;
use assize_wal::Superblock;
use assize_wal::recovery::{AcceptRead, Peers, Recovered, RecoveryError, flush_logs, judge};

/// What a start may rely on.
///
/// # Errors
/// [`RecoveryError`]: nothing was changed.
pub(super) fn recover(
    directory: &DataDirectory,
    superblock: &Superblock,
    peers: Peers,
) -> Result<Recovered, RecoveryError> {
    let logs = flush_logs(&mut directory.clone(), superblock)?;
    let scans = thread::scope(|scope| {
        let scan = |log| move || scan_at_start(&mut directory.clone(), superblock, log, peers);
        let spawn = |log| thread::Builder::new().spawn_scoped(scope, scan(log)).map_err(|_| log);
        let threads: Vec<_> = logs.into_iter().map(spawn).collect();
        let scans = threads.into_iter().map(|thread| match thread {
            Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            // The host gives no more threads.
            Err(log) => scan(log)(),
        });
        scans.collect::<Result<_, _>>()
    })?;
    judge(scans, superblock, &mut AcceptRead::parse, peers)
}
