//! Keeps the HTTP port open while a replica starts, starts again, or waits for a person (H5). That may take minutes,
//! and a liveness probe that met a closed port would have the process killed.

use std::error::Error;
use std::sync::{Arc, Mutex, PoisonError};

use assize_domain::DomainRegistry;
use assize_gate::Gate;
use assize_gate::crew::{self, Crew};
use assize_http::{Bound, Serving};
use assize_wire::Members;

use crate::config::{Address, Config, ConfigFile};

/// A server that answers 503 until it is dropped.
pub(crate) struct Standby {
    configured: Option<Address>,
    port: Bound,
    server: Option<(Serving, Crew)>,
    /// Why the replica is not ready, unless it is only starting.
    why: Arc<Mutex<Option<String>>>,
}

impl Standby {
    /// Takes over the port of a start that ends. The next start waits for all threads of that one and for its gate,
    /// so this has its own.
    pub(crate) fn start(
        port: Bound,
        file: &ConfigFile,
        members: Members,
        domains: &Arc<DomainRegistry>,
    ) -> Standby {
        let why: Arc<Mutex<Option<String>>> = Arc::default();
        let (crew, serving) = Crew::gather(crew::ring(), || -> Result<Serving, Box<dyn Error>> {
            let gate = Gate::before_start(file, members, Arc::clone(domains))?;
            Ok(port.try_clone()?.stand_by(gate, crate::faces::limits(&file.config.http), Arc::clone(&why))?)
        });
        let serving =
            serving.inspect_err(|error| tracing::info!(%error, "HTTP callers wait for the next start"));
        Standby {
            configured: file.config.listen.http.clone(),
            port,
            why,
            server: serving.ok().zip(Some(crew)),
        }
    }

    /// Opens the port before the first start. If that fails, the start says why.
    pub(crate) fn open(file: &ConfigFile, domains: &Arc<DomainRegistry>) -> Option<Standby> {
        let port = crate::boot::resolve(file.config.listen.http.as_ref()?).and_then(Bound::listen).ok()?;
        Some(Standby::start(port, file, Members::first(1, 1), domains))
    }

    /// Callers hear this from now on.
    pub(crate) fn explain(&self, why: Option<&str>) {
        *self.why.lock().unwrap_or_else(PoisonError::into_inner) = why.map(str::to_owned);
    }

    /// The port, if the next start wants the same one.
    pub(crate) fn port_for(&self, config: &Config) -> Option<&Bound> {
        (self.configured == config.listen.http).then_some(&self.port)
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        if let Some((serving, crew)) = self.server.take() {
            drop(serving);
            crew.join();
        }
    }
}
