//! A journal in a mapped file (J2, J11).
#![cfg(target_arch = "x86_64")]

use std::sync::Arc;

use assize_device::JournalFile;
use assize_device::dax::Medium;
use assize_wal::journal::{JOURNAL_BYTES_MIN, Taken};
use assize_wal::operation::{Operation, OperationId};
use assize_wal::{BlockBuffer, SegmentId, Superblock};
use assize_wire::{ClusterId, LogId, ReplicaId};
use tempfile::TempDir;

/// Runs `work` in a child that the kernel kills at any system call but read, write and exit. Says whether it lived.
fn without_system_calls(work: impl FnOnce()) -> bool {
    // SAFETY: the child takes no lock, since `work` allocates nothing, and it never returns into the test.
    unsafe {
        let child = libc::fork();
        assert!(child >= 0);
        if child == 0 {
            let failed = libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_STRICT);
            work();
            libc::syscall(libc::SYS_exit, failed);
        }
        let mut status = 0;
        assert_eq!(libc::waitpid(child, &raw mut status, 0), child);
        status == 0
    }
}

#[test]
fn j2_a_write_is_complete_without_a_system_call() {
    let folder = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (log, superblock) = (LogId(0), Superblock::first(ClusterId(1), ReplicaId(0), 1, 1 << 20));
    let file = JournalFile::new(folder.path(), &superblock, log);
    let mut journaled = file.begin(JOURNAL_BYTES_MIN, Medium::PageCache, &mut Vec::new()).unwrap();
    let write = |number: u64| {
        let mut buffer = BlockBuffer::for_record(100);
        buffer.extend_from_slice(&[7; 100]);
        let (id, buffers) = (OperationId { log, number }, vec![Arc::new(buffer)]);
        Operation::Write { id, segment: SegmentId(0), offset: number * 4096, buffers, flush: true }
    };
    // The first one gives the queue its memory.
    assert!(matches!(journaled.take(write(0)), Taken::Durable(_)));
    let second = write(1);
    assert!(without_system_calls(|| assert!(matches!(journaled.take(second), Taken::Durable(_)))));
    assert_eq!(file.read(false).unwrap().records.len(), 2, "the child's write is in the file");
    let asks_the_kernel = || assert!(rustix::process::getppid().is_some());
    assert!(!without_system_calls(asks_the_kernel), "a system call goes unnoticed");
}

#[test]
fn j9_only_the_journals_of_the_same_replicas_earlier_disk_are_removed() {
    let folder = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let files = [(1, "ours"), (2, "theirs"), (3, "ours")].map(|(disk, label)| {
        let file = JournalFile::new(
            folder.path(),
            &Superblock::first(ClusterId(1), ReplicaId(0), disk, 1 << 20),
            LogId(0),
        );
        drop(file.begin(JOURNAL_BYTES_MIN, Medium::PageCache, &mut Vec::new()).unwrap());
        assize_device::journals::remove_predecessors(std::slice::from_ref(&file), label.as_bytes());
        file.path
    });
    assert_eq!(files.map(|path| path.exists()), [false, true, true]);
}
