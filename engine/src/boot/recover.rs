//! Recovery of all logs, each read in a thread of its own: one log is read as another one's checksums are computed.
//! And what a start does about the damage that recovery has found.

use std::panic::resume_unwind;
use std::thread;

use assize_device::DataDirectory;
use assize_node::LogIds;
use assize_node::boot::scan_at_start;
use assize_wal::recovery::{AcceptRead, Corrected, Peers, Recovered, RecoveryError, flush_logs, judge};
use assize_wal::{DeviceError, Superblock};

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

/// Writes corrected records again, and keeps what is cut off. Both come before the cuts are recorded (E24, E25).
pub(super) fn repair(directory: &DataDirectory, recovered: &Recovered) -> Result<(), DeviceError> {
    for Corrected { location, blocks } in &recovered.corrected {
        directory.rewrite(*location, blocks)?;
        let holds = LogIds::purpose(location.log);
        tracing::warn!(code = %"block-repaired", "a bad block of {holds} is repaired, at {location}. Check the disk");
    }
    let slot = recovered.accepted_through.next();
    for end in &recovered.cut_off {
        let at = end.records[0];
        if end.looks_torn {
            tracing::warn!(code = %"write-torn", "slot {slot} is cut off as a write that a crash has torn, at {at}");
        } else {
            let name = format!("slot-{slot}-log-{}-start-{}", at.log, recovered.incarnation);
            directory.keep_cut_off(&name, &end.records)?;
        }
    }
    Ok(())
}
