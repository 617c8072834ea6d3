//! Keeps the HTTP port open while a replica starts again inside its process (H5). That may take minutes, and a
//! liveness probe that met a closed port would have the process killed.

use std::error::Error;
use std::sync::Arc;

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
        let (crew, serving) = Crew::gather(crew::ring(), || -> Result<Serving, Box<dyn Error>> {
            let gate = Gate::open(file, members, Arc::clone(domains))?;
            Ok(port.try_clone()?.stand_by(gate, crate::faces::limits(&file.config.http))?)
        });
        let serving =
            serving.inspect_err(|error| tracing::info!(%error, "HTTP callers wait for the next start"));
        Standby { configured: file.config.listen.http.clone(), port, server: serving.ok().zip(Some(crew)) }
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
