//! After a failure, `assize serve --hold` replaces its process, so that no thread, file or ring of the failed replica
//! lives on. The new process learns of the failure, and holds it (`rings/held.rs`).

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::exit::Exit;

static IS_WANTED: AtomicBool = AtomicBool::new(false);
static IS_STOPPING: AtomicBool = AtomicBool::new(false);
/// Carries the exit code and the reason into the new process.
const FAILURE: &str = "ASSIZE_HELD_AFTER";

/// From now on a failure replaces the process.
pub(crate) fn enable() {
    IS_WANTED.store(true, Ordering::Relaxed);
}

/// The process was told to stop, and a new one would not know that.
pub(crate) fn disable() {
    IS_STOPPING.store(true, Ordering::Relaxed);
}

/// The reason and the code of the failure that has brought this process about.
pub(crate) fn cause() -> Option<(String, Exit)> {
    let failure: String = std::env::var(FAILURE).ok()?;
    let (code, why) = failure.split_once(' ')?;
    Some((why.to_owned(), *Exit::ALL.get(code.parse::<usize>().ok()?)?))
}

/// Returns only if this failure is not held.
pub(crate) fn after(why: &str, exit: Exit) {
    if IS_WANTED.load(Ordering::Relaxed)
        && !IS_STOPPING.load(Ordering::Relaxed)
        && !exit.may_pass()
        && let Ok(program) = std::env::current_exe()
    {
        let _ = Command::new(program)
            .args(std::env::args_os().skip(1))
            .env(FAILURE, format!("{} {why:.4000}", exit.code()))
            .exec();
    }
}
