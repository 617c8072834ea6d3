//! How the process ended, for whoever started it: the exit codes of `assize`.

use std::fmt::Display;
use std::process::ExitCode;

use assize_tools::aside;

/// Why the process ended. The number is the exit code and never changes its meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Done; `serve`: stopped by SIGTERM or SIGINT with everything under way finished.
    Success = 0,
    /// Something failed that has no code of its own; the message says what.
    Internal = 1,
    /// The command line or the configuration is wrong; the message names the place and what is accepted.
    Usage = 2,
    /// This host cannot serve; `assize doctor` says what is missing and the command that mends it.
    Host = 3,
    /// The data directory is refused: not formatted, formatted already, in use, or corrupted.
    DataDirectory = 4,
    /// The books of a run are not balanced: an answered event is missing or counted twice.
    Books = 5,
    /// A write or flush failed, which stops a replica: it is never retried (rule L3).
    Device = 6,
    /// An assertion of the engine failed; the message names it. Please report it.
    Assertion = 7,
    /// The cluster has removed this replica from its members. A restart ends the same way.
    Removed = 8,
    /// A query hung, or a stop did not finish in time. Nothing that was answered is lost, and a restart is safe.
    Hung = 9,
    /// `publish --try`: an event would differ, or could not be tried. `assizectl` says no with the same code.
    Differs = 11,
}

impl Exit {
    /// All of them, ascending.
    pub const ALL: [Exit; 11] = [
        Exit::Success,
        Exit::Internal,
        Exit::Usage,
        Exit::Host,
        Exit::DataDirectory,
        Exit::Books,
        Exit::Device,
        Exit::Assertion,
        Exit::Removed,
        Exit::Hung,
        Exit::Differs,
    ];

    /// The exit code.
    #[must_use]
    pub fn code(self) -> i32 {
        i32::from(self as u8)
    }

    /// Whether another start may help, and does no harm. The packaged service restarts a process after the same codes.
    pub(crate) fn may_pass(self) -> bool {
        matches!(self, Exit::Internal | Exit::Host | Exit::Hung)
    }

    /// Ends the process at once.
    pub fn now(self) -> ! {
        std::process::exit(self.code())
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit as u8)
    }
}

/// Says on standard error why a command ends, and hands its exit code through.
pub(crate) fn complain(error: &dyn Display, exit: Exit) -> Exit {
    // The exit code says it, too, if nobody reads standard error.
    aside::say(format_args!("assize: {error}"));
    exit
}

/// Says why, and ends the process whatever its other threads are waiting for.
pub(crate) fn end_hung(why: &dyn Display) -> ! {
    // The message may block, too, if nobody reads standard error.
    crate::signals::kill_soon();
    complain(why, Exit::Hung).now()
}

/// The codes as `assize --help` lists them.
pub const TABLE: &str = "\
Exit codes:
  0  done; serve: stopped by a signal with everything under way finished
  1  something else failed; the message says what
  2  command line or configuration wrong; the message says where and what is accepted
  3  this host cannot serve; `assize doctor` says what is missing and how to fix it
  4  data directory refused: not formatted, formatted already, in use, or corrupted
  5  books not balanced, or replicas of a demo that hold different states at one slot
  6  a write or flush failed; the replica stopped rather than retry
  7  an assertion of the engine failed; the message names it
  8  the cluster has removed this replica; its data directory is left as it is
  9  a query hung, or a stop did not finish in time; nothing that was answered is lost
 11  publish --try: an event would differ, or could not be tried
With several --config, serve exits with the code of the first replica whose last run failed.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_lists_every_code_once_and_in_order() {
        let listed: Vec<i32> =
            TABLE.lines().filter_map(|line| line.trim().split(' ').next()?.parse().ok()).collect();
        assert_eq!(listed, Exit::ALL.map(Exit::code));
    }
}
