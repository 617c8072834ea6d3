//! SIGTERM, SIGINT and SIGHUP as values: blocked in every thread, waited for in one.

use std::io;
use std::mem::MaybeUninit;

/// The signals that stop a replica, blocked.
#[derive(Clone, Copy)]
pub(crate) struct StopSignals {
    set: libc::sigset_t,
}

/// Blocks SIGTERM and SIGINT in this thread and in those it starts from now on.
pub(crate) fn block() -> io::Result<StopSignals> {
    block_all(&[libc::SIGTERM, libc::SIGINT])
}

/// Blocks SIGHUP alone, which never ends a replica (H7).
pub(crate) fn block_hangup() -> io::Result<()> {
    block_all(&[libc::SIGHUP]).map(drop)
}

/// Blocks all three. SIGHUP stops or starts single rings.
pub(crate) fn block_with_hangup() -> io::Result<StopSignals> {
    block_all(&[libc::SIGTERM, libc::SIGINT, libc::SIGHUP])
}

/// Has the kernel end the process in five seconds, by SIGALRM.
pub(crate) fn kill_soon() {
    // SAFETY: it takes no pointer, and nothing else here sets an alarm.
    unsafe { libc::alarm(5) };
}

/// The name that [`StopSignals::wait`] gives SIGHUP.
pub(crate) const HANGUP: &str = "SIGHUP";

fn block_all(signals: &[libc::c_int]) -> io::Result<StopSignals> {
    let mut set = MaybeUninit::uninit();
    // SAFETY: `sigemptyset` initializes the set, which the later calls only read or add to; no other pointer is kept.
    let (set, result) = unsafe {
        libc::sigemptyset(set.as_mut_ptr());
        for signal in signals {
            libc::sigaddset(set.as_mut_ptr(), *signal);
        }
        let set = set.assume_init();
        (set, libc::pthread_sigmask(libc::SIG_BLOCK, &raw const set, std::ptr::null_mut()))
    };
    if result == 0 { Ok(StopSignals { set }) } else { Err(io::Error::from_raw_os_error(result)) }
}

impl StopSignals {
    /// Waits for the next of them and names it.
    pub(crate) fn wait(&self) -> io::Result<&'static str> {
        let mut signal = 0;
        // SAFETY: the set is initialized and `signal` outlives the call.
        let result = unsafe { libc::sigwait(&raw const self.set, &raw mut signal) };
        match (result, signal) {
            (0, libc::SIGTERM) => Ok("SIGTERM"),
            (0, libc::SIGHUP) => Ok(HANGUP),
            (0, _) => Ok("SIGINT"),
            (error, _) => Err(io::Error::from_raw_os_error(error)),
        }
    }
}
