//! `assize serve --hold` stays up where a person must look first, because a container restarts after every exit.
//!
//! The process replaces itself, so that no thread, file or ring of the failed replica lives on.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use crossbeam_channel::Receiver;

use super::RingError;
use super::supervisor::may_pass;
use crate::config::ConfigFile;
use crate::exit::Exit;
use crate::serve::Request;
use crate::standby::Standby;

static IS_WANTED: AtomicBool = AtomicBool::new(false);
/// Carries the exit code and the reason into the new process.
const FAILURE: &str = "ASSIZE_HELD_AFTER";

/// Failures are held from now on. Returns the one that has brought this process about.
pub(super) fn enable() -> Option<RingError> {
    IS_WANTED.store(true, Ordering::Relaxed);
    let failure: String = std::env::var(FAILURE).ok()?;
    let (code, why) = failure.split_once(' ')?;
    Some(RingError::new(&why, *Exit::ALL.get(code.parse::<usize>().ok()?)?))
}

/// Returns only if this failure is not held.
pub(crate) fn begin(why: &str, exit: Exit) {
    if IS_WANTED.load(Ordering::Relaxed)
        && !may_pass(exit)
        && let Ok(program) = std::env::current_exe()
    {
        let _ = Command::new(program)
            .args(std::env::args_os().skip(1))
            .env(FAILURE, format!("{} {why:.4000}", exit.code()))
            .exec();
    }
}

/// Answers probes until it is stopped, or the configuration changes.
pub(super) fn wait(
    failure: &RingError,
    file: &ConfigFile,
    domains: &Arc<DomainRegistry>,
    requests: &Receiver<Request>,
) {
    let why: String = format!(
        "the replica has ended with code {}. Mend the cause, and restart it: {failure}",
        failure.exit.code()
    );
    tracing::error!(code = %"held", "{why}");
    let standby: Option<Standby> = Standby::open(file, domains);
    // Anybody may ask a probe, and an assertion may quote data.
    let public: &str =
        why.split_once(':').filter(|_| failure.exit == Exit::Assertion).map_or(&why, |(public, _)| public);
    standby.iter().for_each(|standby| standby.explain(Some(public)));
    // A file that the configuration names may just be late, and another try does no harm.
    let until: Option<Instant> =
        (failure.exit == Exit::Usage).then(|| Instant::now() + Duration::from_secs(30));
    while file.source.is_unchanged()
        && until.is_none_or(|until| Instant::now() < until)
        && !matches!(requests.recv_timeout(Duration::from_secs(1)), Ok(Request::Stop(_)))
    {}
}
