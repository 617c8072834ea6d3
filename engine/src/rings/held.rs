//! `assize serve --hold` stays up where a person must look first, because a container restarts after every exit.
//!
//! This is the process that has taken the place of the failed one (`relaunch.rs`).

use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use crossbeam_channel::Receiver;

use super::RingError;
use crate::config::ConfigFile;
use crate::exit::Exit;
use crate::relaunch;
use crate::serve::Request;
use crate::standby::Standby;

/// Failures are held from now on. Returns the one that has brought this process about.
pub(super) fn enable() -> Option<RingError> {
    relaunch::enable();
    let (why, exit) = relaunch::cause()?;
    Some(RingError::new(&why, exit))
}

/// Answers probes until it is stopped, or the configuration changes.
pub(super) fn wait(
    failure: &RingError,
    file: &ConfigFile,
    domains: &Arc<DomainRegistry>,
    requests: &Receiver<Request>,
) {
    let why: String = format!(
        "the replica has ended with code {}. Fix the cause, and restart it: {failure}",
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
