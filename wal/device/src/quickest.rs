//! Which way to make a write durable suits this disk. One call instead of two saves wake-ups; but there are disks on
//! which it takes milliseconds longer. So both are timed at each start.

use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

use assize_wal::{BLOCK_BYTES, Block};
use io_uring::{IoUring, opcode, squeue, types};
use zerocopy::IntoBytes;

use crate::direct::DurabilityMode;
use crate::directory::direct_options;

/// One call, unless it is clearly slower in this folder, or cannot be tried there.
#[must_use]
pub fn quickest(folder: &Path) -> DurabilityMode {
    time_both(folder).map_or(DurabilityMode::WriteThenFdatasync, choose)
}

/// Of the medians of two calls and of one.
fn choose((two_calls, one_call): (Duration, Duration)) -> DurabilityMode {
    // What one call saves while the disk works does not show here.
    if one_call > two_calls * 5 / 4 { DurabilityMode::WriteThenFdatasync } else { DurabilityMode::WriteDsync }
}

/// The medians, in turn, so that what disturbs one disturbs the other.
fn time_both(folder: &Path) -> io::Result<(Duration, Duration)> {
    // It never gets a name: nothing is left behind, whenever this process ends.
    let file = direct_options().custom_flags(libc::O_DIRECT | libc::O_TMPFILE).open(folder)?;
    for at in 0..BLOCKS {
        file.write_all_at(ZEROS.as_bytes(), at * BLOCK_BYTES as u64)?;
    }
    file.sync_all()?;
    let mut ring = IoUring::new(2)?;
    let fd = types::Fd(file.as_raw_fd());
    let mut took = [Vec::new(), Vec::new()];
    for at in 0..BLOCKS {
        let write = || {
            let bytes = ZEROS.as_bytes();
            opcode::Write::new(fd, bytes.as_ptr(), bytes.len() as u32).offset(at * BLOCK_BYTES as u64)
        };
        let flush = opcode::Fsync::new(fd).flags(types::FsyncFlags::DATASYNC).build();
        let two_calls = [write().build().flags(squeue::Flags::IO_LINK), flush];
        let one_call = [write().rw_flags(libc::RWF_DSYNC).build()];
        for (took, entries) in took.iter_mut().zip([&two_calls[..], &one_call]) {
            let began = Instant::now();
            // SAFETY: the bytes are there for ever, and the kernel keeps the file open as long as it needs it.
            let pushed = unsafe { ring.submission().push_multiple(entries) };
            pushed.map_err(io::Error::other)?;
            while ring.completion().len() < entries.len() {
                match ring.submit_and_wait(entries.len()) {
                    Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
                    _ => {}
                }
            }
            took.push(began.elapsed());
            for completion in ring.completion() {
                if completion.result() < 0 {
                    return Err(io::Error::from_raw_os_error(-completion.result()));
                }
            }
        }
    }
    let [two_calls, one_call] = took.map(|mut took| {
        took.sort_unstable();
        took[took.len() / 2]
    });
    Ok((two_calls, one_call))
}

static ZEROS: Block = Block::ZERO;

/// Writes each way. A disk that takes ten milliseconds for one delays a start by less than half a second.
const BLOCKS: u64 = 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ways_are_timed_and_nothing_is_left() {
        let folder = tempfile::tempdir().expect("a folder");
        let (two_calls, one_call) = time_both(folder.path()).expect("the file system takes direct writes");
        assert!(two_calls > Duration::ZERO && one_call > Duration::ZERO);
        assert_eq!(std::fs::read_dir(folder.path()).expect("it is there").count(), 0);
    }

    #[test]
    fn one_call_is_taken_unless_it_is_clearly_slower() {
        let us = Duration::from_micros;
        assert_eq!(choose((us(200), us(240))), DurabilityMode::WriteDsync);
        assert_eq!(choose((us(200), us(4000))), DurabilityMode::WriteThenFdatasync);
    }

    #[test]
    fn where_nothing_can_be_written_the_common_way_is_taken() {
        assert_eq!(quickest(Path::new("/nowhere")), DurabilityMode::WriteThenFdatasync);
    }
}
