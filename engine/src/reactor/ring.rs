//! The io_uring of one thread: entries in, completions out, one system call a turn.
//!
//! What the kernel does, by io_uring_enter(2), io_uring_setup(2) and `io_uring/{io_uring,net}.c` of Linux 6.1. The
//! disk's entries are in `wal/device/src/direct.rs`.
//!
//! | what | the kernel | so |
//! |---|---|---|
//! | a submission | may take some entries or none (`EAGAIN`, `EBUSY`) | the rest waits here; no entry is linked |
//! | a full completion queue | keeps what does not fit; fails with `EBADR` if it lost any | that ends the replica |
//! | deferred completions | runs them only in a call with `GETEVENTS` | every call has it |
//! | multishot accept | gave wrong descriptors before 6.6.18 | it is not used: `PollAdd`, then accept(2) |
//! | `Recv`, `Send` | may move fewer bytes in spite of `MSG_WAITALL` | a socket goes on from the count |
//! | `Recv`, `Send` | may give `EINTR`; orders nothing | it is repeated; one of each is in flight on a socket |
//! | a closed descriptor | lets its entries go on | a socket is shut down, and freed after the last of them |
//! | `Read` of the eventfd | may end without a wake | any end of it is a turn, and it is armed again |

use std::collections::VecDeque;
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::time::Duration;

use io_uring::types::{SubmitArgs, Timespec};
use io_uring::{EnterFlags, IoUring, squeue};

/// User data begins with one of these; the rest is what it stands for.
pub(super) const TAG_DISK: u8 = 1;
pub(super) const TAG_WAKE: u8 = 2;
pub(super) const TAG_RECEIVE: u8 = 4;
pub(super) const TAG_SEND: u8 = 5;
pub(super) const TAG_RDMA: u8 = 6;

/// A ring that only its own thread uses.
pub(super) struct Ring {
    ring: IoUring,
    deferred: bool,
    /// Entries for which the submission queue had no room.
    waiting: VecDeque<squeue::Entry>,
}

impl Ring {
    /// The kernel counts the rings of all processes of a user as locked memory. If that is short, a smaller ring does
    /// the same work in more calls.
    pub(super) fn new() -> io::Result<Ring> {
        let ring = Ring::with(ENTRIES).or_else(|_| Ring::with(ENTRIES / 16));
        ring.map_err(|error| match error.kind() {
            io::ErrorKind::OutOfMemory => io::Error::other(
                "this user's processes have used up their locked memory: sudo prlimit --pid $$ --memlock=unlimited",
            ),
            _ => error,
        })
    }

    /// Asks for completions to be run when this thread enters the kernel (6.1 and later), which saves the
    /// interruptions; without that it still works.
    fn with(entries: u32) -> io::Result<Ring> {
        let deferred = IoUring::builder()
            .setup_single_issuer()
            .setup_defer_taskrun()
            .setup_cqsize(entries * 4)
            .build(entries);
        match deferred {
            Ok(ring) => Ok(Ring { ring, deferred: true, waiting: VecDeque::new() }),
            Err(_) => {
                let ring = IoUring::builder().setup_cqsize(entries * 4).build(entries)?;
                Ok(Ring { ring, deferred: false, waiting: VecDeque::new() })
            }
        }
    }

    /// Adds an entry.
    pub(super) fn push(&mut self, entry: squeue::Entry) {
        // SAFETY: whoever made the entry (the device, the sockets, the parker) owns the memory and the descriptor it
        // names until its completion has been taken in, and leaks them if dropped before.
        let pushed = unsafe { self.ring.submission().push(&entry) };
        if pushed.is_err() {
            self.waiting.push_back(entry);
        }
    }

    /// Submits what was pushed; with `sleep`, waits that long for a completion.
    pub(super) fn submit(&mut self, sleep: Option<Duration>) -> io::Result<()> {
        self.submit_for(1, sleep)
    }

    /// The same, for so many completions.
    pub(super) fn submit_for(&mut self, completions: usize, sleep: Option<Duration>) -> io::Result<()> {
        let submitted = match sleep.filter(|_| self.waiting.is_empty()) {
            None => {
                let pushed = self.ring.submission().len() as u32;
                if !self.deferred {
                    self.ring.submit()
                } else {
                    let flags = EnterFlags::GETEVENTS.bits();
                    // SAFETY: no signal mask is passed, and the entries are as `push` promises.
                    unsafe { self.ring.submitter().enter::<libc::sigset_t>(pushed, 0, flags, None) }
                }
            }
            Some(sleep) => {
                let timeout = Timespec::new().sec(sleep.as_secs()).nsec(sleep.subsec_nanos());
                self.ring.submitter().submit_with_args(completions, &SubmitArgs::new().timespec(&timeout))
            }
        };
        while !self.ring.submission().is_full()
            && let Some(entry) = self.waiting.pop_front()
        {
            self.push(entry);
        }
        match submitted {
            Ok(_) => Ok(()),
            // Nothing came in time, a signal came, or completions are to be taken first: all are a turn's end.
            Err(error)
                if matches!(
                    error.raw_os_error(),
                    Some(libc::ETIME | libc::EINTR | libc::EBUSY | libc::EAGAIN | libc::ENOMEM)
                ) =>
            {
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn has_completions(&mut self) -> bool {
        !self.ring.completion().is_empty()
    }

    /// The next completion: user data, and result.
    pub(super) fn next_completion(&mut self) -> Option<(u64, i32)> {
        let entry = self.ring.completion().next()?;
        Some((entry.user_data(), entry.result()))
    }
}

impl AsRawFd for Ring {
    fn as_raw_fd(&self) -> RawFd {
        self.ring.as_raw_fd()
    }
}

const ENTRIES: u32 = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_entry_is_lost_where_both_queues_overflow() {
        let (mut ring, all) = (Ring::new().expect("the host has io_uring"), u64::from(6 * ENTRIES));
        (0..all).for_each(|number| ring.push(io_uring::opcode::Nop::new().build().user_data(number)));
        (0..6).for_each(|_| ring.submit(None).expect("it submits"));
        let mut completed = Vec::new();
        for _ in 0..6 {
            completed.extend(std::iter::from_fn(|| ring.next_completion()).map(|(number, _)| number));
            ring.submit(None).expect("it submits");
        }
        completed.sort_unstable();
        assert!(completed.into_iter().eq(0..all));
    }
}
