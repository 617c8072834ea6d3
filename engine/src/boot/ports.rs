//! All ports of a replica, and the threads that bring connections to its cores.

use std::net::SocketAddr;
use std::sync::Arc;

use assize_gate::{Gate, Port};
use assize_http::Bound;
use assize_wire::{CoreId, List};

use super::BootError;
use super::listen::{bind, bind_http, resolve};
use crate::config::{Config, ConfigFile};
use crate::reactor::{Dialer, Door, Entrance, Listener, Mailbox, Network, Rdma};

/// Bound, and but for HTTP not listening yet.
pub(super) struct Ports {
    /// By core.
    pub(super) networks: Vec<Network>,
    /// Where clients connect, by core.
    pub(super) addresses: Vec<SocketAddr>,
    pub(super) http: Option<Bound>,
    pub(super) to_peers: ToPeers,
}

/// What a running replica needs to get other peers.
pub(super) struct ToPeers {
    pub(super) dialer: Dialer,
    door: Door,
    cores: usize,
    is_open: bool,
    /// The ports that were opened after the start. Those of a start belong to the cores.
    late: Vec<Listener>,
}

impl ToPeers {
    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    /// Listens for peers from now on.
    pub(super) fn open(&mut self, config: &Config) -> Result<(), BootError> {
        self.late = bind("[listen] federation", &config.listen.federation, self.cores)?;
        for (core, listener) in (0..).map(CoreId).zip(&self.late) {
            self.door.open(core, listener).map_err(|error| BootError::Io("listening for peers", error))?;
        }
        self.is_open = true;
        Ok(())
    }
}

impl Ports {
    pub(super) fn bind(
        config: &Config,
        list: Option<&List>,
        gate: &Arc<Gate>,
        cores: &[Mailbox],
        kept: Option<&Bound>,
    ) -> Result<Ports, BootError> {
        let clients = bind("[listen] client", &config.listen.client, cores.len())?;
        let with_peers = if config.has_peers(list) { cores.len() } else { 0 };
        let mut peers = bind("[listen] federation", &config.listen.federation, with_peers)?.into_iter();
        let http = match kept {
            Some(kept) => {
                Some(kept.try_clone().map_err(|error| BootError::Io("keeping the HTTP port", error))?)
            }
            None => config.listen.http.as_ref().map(bind_http).transpose()?,
        };
        let addresses = clients.iter().map(Listener::address).collect();
        let (entrances, arrivals): (Vec<_>, Vec<_>) =
            cores.iter().map(|core| Entrance::new(core.waker())).unzip();
        let failed = |error| BootError::Io("starting the threads that make connections", error);
        let of_clients = Door::start(Port::Client, gate, &entrances).map_err(failed)?;
        let of_peers = Door::start(Port::Federation, gate, &entrances).map_err(failed)?;
        let mut rdma = Rdma::start(config, gate, &entrances).map_err(failed)?.into_iter();
        let dialer = Dialer::new(config.replica_id(), gate, entrances);
        dialer.follow(&config.federation.addresses(list)).map_err(failed)?;
        let networks = clients.into_iter().zip(arrivals).map(|(listener, arrivals)| Network {
            clients: (of_clients.clone(), listener),
            peers: peers.next().map(|listener| (of_peers.clone(), listener)),
            dialer: dialer.clone(),
            arrivals,
            rdma: rdma.next(),
        });
        let networks = networks.collect();
        let to_peers =
            ToPeers { dialer, door: of_peers, cores: cores.len(), is_open: with_peers > 0, late: Vec::new() };
        Ok(Ports { networks, addresses, http, to_peers })
    }
}

/// S20: refuses an address that is not loopback unless the configuration allows it. Returns a warning if strangers
/// can come in there.
pub(crate) fn check_exposed(file: &ConfigFile, list: Option<&List>) -> Result<Option<String>, BootError> {
    let listen = &file.config.listen;
    let peers = file.config.has_peers(list).then_some(&listen.federation);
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
