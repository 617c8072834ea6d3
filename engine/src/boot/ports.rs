//! All ports of a replica, and the threads that bring connections to its cores.

use std::net::SocketAddr;
use std::sync::Arc;

use assize_gate::{Gate, Port};
use assize_http::Bound;

use super::BootError;
use super::listen::{bind, bind_http, resolve};
use crate::config::{Config, ConfigFile};
use crate::reactor::{Dialer, Door, Entrance, Listener, Mailbox, Network};

/// Bound, and but for HTTP not listening yet.
pub(super) struct Ports {
    /// By core.
    pub(super) networks: Vec<Network>,
    /// Where clients connect, by core.
    pub(super) addresses: Vec<SocketAddr>,
    pub(super) http: Option<Bound>,
}

impl Ports {
    pub(super) fn bind(config: &Config, gate: &Arc<Gate>, cores: &[Mailbox]) -> Result<Ports, BootError> {
        let clients = bind("[listen] client", &config.listen.client, cores.len())?;
        let with_peers = if config.federation.replicas.len() > 1 { cores.len() } else { 0 };
        let mut peers = bind("[listen] federation", &config.listen.federation, with_peers)?.into_iter();
        let http = config.listen.http.as_ref().map(bind_http).transpose()?;
        let addresses = clients.iter().map(Listener::address).collect();
        let (entrances, arrivals): (Vec<_>, Vec<_>) =
            cores.iter().map(|core| Entrance::new(core.waker())).unzip();
        let failed = |error| BootError::Io("starting the threads that make connections", error);
        let of_clients = Door::start(Port::Client, gate, &entrances).map_err(failed)?;
        let of_peers = Door::start(Port::Federation, gate, &entrances).map_err(failed)?;
        let dialer = Dialer::start(config.replica_id(), &config.federation.replicas, gate, entrances)
            .map_err(failed)?;
        let networks = clients.into_iter().zip(arrivals).map(|(listener, arrivals)| Network {
            clients: (of_clients.clone(), listener),
            peers: peers.next().map(|listener| (of_peers.clone(), listener)),
            dialer: dialer.clone(),
            arrivals,
        });
        Ok(Ports { networks: networks.collect(), addresses, http })
    }
}

/// S20: refuses an address that is not loopback unless the configuration allows it. Returns a warning if strangers
/// can come in there.
pub(crate) fn check_exposed(file: &ConfigFile) -> Result<Option<String>, BootError> {
    let Config { listen, federation, .. } = &file.config;
    let peers = (federation.replicas.len() > 1).then_some(&listen.federation);
    for (key, address) in [
        ("listen.client", Some(&listen.client)),
        ("listen.http", listen.http.as_ref()),
        ("listen.federation", peers),
    ] {
        // A name without an address is refused when it is bound.
        if let Some(address) =
            address.filter(|address| resolve(address).is_ok_and(|at| !at.ip().to_canonical().is_loopback()))
        {
            let advice = file.check_exposed(key, &address.to_string())?;
            return Ok(advice.map(|advice| format!("{address} is open without a certificate: {advice}")));
        }
    }
    Ok(None)
}
