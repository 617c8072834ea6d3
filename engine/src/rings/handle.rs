//! A replica inside a user's program.

use std::fmt;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, Once, PoisonError};
use std::thread::{self, JoinHandle};

use assize_domain::DomainRegistry;
use crossbeam_channel::{Sender, unbounded};

use super::{Claim, claims};
use crate::boot::BootError;
use crate::config::ConfigFile;
use crate::exit::Exit;
use crate::logging::{self, LoggingError};
use crate::serve::{Life, Request, Setting};

/// One replica that runs in this process, with its own threads, ports and data directory. Dropping it stops it and
/// waits.
///
/// ```no_run
/// # fn main() -> Result<(), assize::RingError> {
/// let domains = std::sync::Arc::new(assize_domain::DomainRegistry::new());
/// let orders = assize::Ring::start("orders.toml", domains.clone())?;
/// let devices = assize::Ring::start("devices.toml", domains)?;
/// orders.stop();
/// orders.wait()?;
/// devices.wait()
/// # }
/// ```
///
/// A ring takes no signals, and writes nothing to standard output. It logs to standard error, unless the program has
/// set a `tracing` subscriber before. A failed assertion on a ring's thread ends the process with code 7. For that
/// the first start wraps the program's panic hook, so set yours before.
#[derive(Debug)]
pub struct Ring {
    requests: Sender<Request>,
    started: Started,
    /// The thread until somebody has waited for it, and how it ended.
    end: Mutex<(Option<JoinHandle<End>>, End)>,
}

type End = Result<(), RingError>;

impl Ring {
    /// Starts the replica that this configuration file describes. Returns when it has read its data directory and has
    /// bound its ports. It serves once it has caught up with its cluster; clients wait for that.
    ///
    /// # Errors
    /// Whatever `assize serve` refuses, also beside the other rings of this process. Nothing of the ring is left then.
    pub fn start(
        config: impl AsRef<Path>,
        domains: impl Into<Arc<DomainRegistry>>,
    ) -> Result<Ring, RingError> {
        let file = ConfigFile::load(config.as_ref()).map_err(BootError::Config)?;
        claims::validate(&file)?;
        assize_tools::host::raise_limits();
        if let Err(error @ LoggingError::Variable { .. }) = logging::start(&file.config.logging) {
            return Err(RingError::new(&error, Exit::Usage));
        }
        static HOOKS: Once = Once::new();
        HOOKS.call_once(|| {
            logging::abort_on_panic_in_rings(assize_gate::is_in_handshake);
            crate::last_event::tell_at_abort();
        });
        let ((asked, requests), started) = (unbounded(), Started::default());
        let setting = Setting::Embedded(Claim::all(&[file])?.remove(0), started.clone());
        let life = Life { path: config.as_ref().to_owned(), domains: domains.into(), requests, setting };
        let told = started.clone();
        let thread = thread::Builder::new().name("ring".to_owned()).spawn(move || {
            // A panic of recovery comes here without the hook.
            let end =
                catch_unwind(AssertUnwindSafe(|| life.live(None))).unwrap_or_else(|_| Exit::Assertion.now());
            told.give_up();
            end
        });
        let thread = thread.map_err(|error| BootError::Io("starting a thread", error))?;
        let ring = Ring { requests: asked, started, end: Mutex::new((Some(thread), Ok(()))) };
        if ring.started.wait().is_none() {
            ring.wait()?;
        }
        Ok(ring)
    }

    /// Where clients connect. With port 0 it changes when the ring restarts itself.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.started.wait().expect("`start` returns no ring without an address")
    }

    /// Asks the ring to finish what is under way and to stop, as SIGTERM does. Returns at once.
    pub fn stop(&self) {
        // It may have ended already.
        let _ = self.requests.send(Request::Stop("Ring::stop"));
    }

    /// Waits until the ring has stopped or failed. Then its threads have ended, and its ports and its data directory
    /// are free. A take-over or a rebuild restarts the ring and does not end it.
    ///
    /// # Errors
    /// Why it failed. Every call returns the same.
    pub fn wait(&self) -> Result<(), RingError> {
        let mut end = self.end.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(thread) = end.0.take() {
            end.1 = thread.join().expect("a panic there has ended the process");
        }
        end.1.clone()
    }

    /// The configuration file of the ring that the calling thread works for. A program's own subscriber can add it to
    /// each line.
    #[must_use]
    pub fn of_this_thread() -> Option<Arc<str>> {
        assize_gate::crew::ring()
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        self.stop();
        // Whoever wants to know how it ended calls `wait`.
        let _ = self.wait();
    }
}

/// Why a ring did not start, or ended by itself. Its text says what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct RingError {
    pub(super) exit: Exit,
    text: String,
}

impl RingError {
    pub(crate) fn new(error: &dyn fmt::Display, exit: Exit) -> RingError {
        RingError { exit, text: error.to_string() }
    }

    /// The code with which `assize serve` would exit for this ring alone.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        self.exit as u8
    }

    pub(super) fn exit_of(end: &End) -> Exit {
        end.as_ref().map_or_else(|error| error.exit, |()| Exit::Success)
    }
}

#[doc(hidden)]
impl From<BootError> for RingError {
    fn from(error: BootError) -> RingError {
        RingError::new(&error, error.exit())
    }
}

/// Where a ring's thread tells that it has started.
#[derive(Clone, Debug, Default)]
pub(crate) struct Started(Arc<(Mutex<Start>, Condvar)>);

#[derive(Debug, Default)]
struct Start {
    /// Of the last start that succeeded.
    address: Option<SocketAddr>,
    ended: bool,
}

impl Started {
    pub(crate) fn set(&self, address: SocketAddr) {
        self.change(|start| start.address = Some(address));
    }

    fn give_up(&self) {
        self.change(|start| start.ended = true);
    }

    fn change(&self, how: impl FnOnce(&mut Start)) {
        how(&mut self.0.0.lock().unwrap_or_else(PoisonError::into_inner));
        self.0.1.notify_all();
    }

    /// None if the first start failed.
    fn wait(&self) -> Option<SocketAddr> {
        let start = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = self.0.1.wait_while(start, |start| start.address.is_none() && !start.ended);
        waited.unwrap_or_else(PoisonError::into_inner).address
    }
}
