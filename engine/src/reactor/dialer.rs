//! Connections to peers, made off the cores: finding the address of a host name may block, and so may a handshake.
//!
//! One thread for each peer that this replica dials, so that one that is gone holds up nobody else's. It hands a core
//! connected sockets and wakes it.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use assize_gate::Gate;
use assize_node::Dial;
use assize_tls::TlsError;
use assize_wire::{CoreId, ReplicaId};
use crossbeam_channel::{Receiver, Sender, unbounded};

use super::{Arrival, Entrance};
use crate::config::Address;

/// Asks the threads that dial; each core has one.
#[derive(Clone, Default)]
pub struct Dialer {
    /// By peer; none where the peer dials.
    peers: Vec<Option<Sender<(CoreId, Dial)>>>,
}

impl Dialer {
    /// Starts a thread for each replica below `own`. They end when nobody can ask them any more.
    ///
    /// # Errors
    /// The host has no thread left.
    pub fn start(
        own: ReplicaId,
        replicas: &[Address],
        gate: &Arc<Gate>,
        ends: Vec<Entrance>,
    ) -> io::Result<Dialer> {
        let ends = Arc::new(ends);
        let peer = |(index, address): (usize, &Address)| {
            let peer = ReplicaId(index as u8);
            if peer >= own {
                return Ok(None);
            }
            let (sender, requests) = unbounded();
            let (address, gate, ends) = (address.clone(), Arc::clone(gate), Arc::clone(&ends));
            let thread = thread::Builder::new().name(format!("dial-{peer}"));
            thread.spawn(move || dial_all(peer, &address, &requests, &gate, &ends)).map(|_| Some(sender))
        };
        Ok(Dialer { peers: replicas.iter().enumerate().map(peer).collect::<io::Result<_>>()? })
    }

    /// Asks for a connection. The answer comes to the core's [`Entrance`].
    ///
    /// # Panics
    /// When this replica does not dial that peer: the caller's own broken promise.
    pub fn dial(&self, core: CoreId, dial: Dial) {
        match self.peers.get(usize::from(dial.peer.0)) {
            // The threads live as long as this does.
            Some(Some(thread)) => drop(thread.send((core, dial))),
            _ => panic!("{dial:?} is nothing that this replica dials"),
        }
    }
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Dialer({} peers)", self.peers.iter().flatten().count())
    }
}

fn dial_all(
    peer: ReplicaId,
    address: &Address,
    requests: &Receiver<(CoreId, Dial)>,
    gate: &Arc<Gate>,
    ends: &[Entrance],
) {
    gate.leave_pinned_cpus();
    // An operator is told when it begins and when it ends, not at each try.
    let mut unreachable = BTreeSet::new();
    for (core, dial) in requests {
        let connected = gate.dial(peer, || connect(address, dial.core_offset));
        let address = address.of_core(dial.core_offset.into()).unwrap_or_else(|| address.clone());
        match connected.as_ref().err().and_then(TlsError::inside) {
            Some(TlsError::Plain) => {
                gate.trouble(format!("no TLS with replica {peer} at {address}: give it [tls], too"))
            }
            Some(why) => gate.trouble(format!("no TLS with replica {peer} at {address}: {why}")),
            None => {}
        }
        match &connected {
            Ok(_) if unreachable.remove(&dial.core_offset) => {
                tracing::info!(peer = peer.0, %address, "the replica can be reached again")
            }
            Err(error) if unreachable.insert(dial.core_offset) => {
                tracing::warn!(peer = peer.0, %address, %error, "a replica cannot be reached: it is tried until it can");
            }
            _ => {}
        }
        ends[usize::from(core.0)].deliver(Arrival::Dialed(dial, connected.ok()));
    }
}

/// Connects to any address of the host: the name may mean another than last time.
fn connect(address: &Address, core_offset: u16) -> io::Result<TcpStream> {
    let address = address.of_core(core_offset.into());
    let address = address.ok_or_else(|| io::Error::other("the core's port is above 65535"))?;
    let mut last = io::Error::other("the name has no address");
    for resolved in (address.host.as_str(), address.port).to_socket_addrs()? {
        match TcpStream::connect_timeout(&resolved, CONNECT_TIMEOUT) {
            // While nobody listens there, a port that the system gives out itself may be met by its own connection.
            Ok(stream) if stream.local_addr()? == stream.peer_addr()? => {
                last = io::Error::from(io::ErrorKind::ConnectionRefused);
            }
            Ok(stream) => return Ok(stream),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// How long one address is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
