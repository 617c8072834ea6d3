//! The host is short of open files or memory. That says nothing of the disk, so the operation waits (H3).

use std::fmt::Display;
use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use assize_wal::operation::shortage_advice;

/// The pause between two tries.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);

/// Repeats `attempt` for as long as it fails for a shortage. It blocks. Never use it for a flush: a second one may hide
/// that the first has lost pages.
///
/// # Errors
/// Any other error of `attempt`.
pub fn outlast<T>(mut attempt: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        let result = attempt();
        match result.as_ref().err().and_then(io::Error::raw_os_error).and_then(shortage_advice) {
            Some(advice) => report(&advice),
            None => return result,
        }
        // The kernel does not tell when a file or memory is free.
        std::thread::sleep(PAUSE);
    }
}

/// Tells the operator why something waits. All threads wait for the same reason, so they share one line.
pub(crate) fn report(cause: &dyn Display) {
    static REPORTED: Mutex<Option<Instant>> = Mutex::new(None);
    *WAITING.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), cause.to_string()));
    let mut reported = REPORTED.lock().unwrap_or_else(PoisonError::into_inner);
    if reported.is_some_and(|at| at.elapsed() < REPORTED_EVERY) {
        return;
    }
    *reported = Some(Instant::now());
    let text = format!("a file cannot be used now, and is tried until it can: {cause}");
    if tracing::dispatcher::has_been_set() {
        tracing::error!(code = %"host-shortage", "{text}");
    } else {
        // The tools have no log, and nobody may be reading.
        let _ = writeln!(io::stderr(), "{text}");
    }
}

/// What the process lacks now: an operation waits for it, or no file can be opened (H10).
#[must_use]
pub fn present() -> Option<String> {
    let waiting = WAITING.lock().unwrap_or_else(PoisonError::into_inner).clone();
    // An idle replica opens no file, but it cannot take a connection either.
    let tried = || std::fs::File::open("/dev/null").err()?.raw_os_error().and_then(shortage_advice);
    tried().map(str::to_owned).or(waiting.filter(|(at, _)| at.elapsed() < 25 * PAUSE).map(|(_, cause)| cause))
}

/// When the last try has failed, and why.
static WAITING: Mutex<Option<(Instant, String)>> = Mutex::new(None);

const REPORTED_EVERY: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn h3_only_a_shortage_is_tried_again() {
        let mut codes = [libc::EMFILE, libc::ENFILE, libc::ENOMEM, libc::EIO].into_iter();
        let fail = || Err::<(), _>(io::Error::from_raw_os_error(codes.next().unwrap()));
        assert_eq!(outlast(fail).unwrap_err().raw_os_error(), Some(libc::EIO));
    }
}
