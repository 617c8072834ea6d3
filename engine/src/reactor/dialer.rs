//! Connections to peers, made off the cores: finding the address of a host name may block, and so may a handshake.
//!
//! One thread for each peer that this replica dials, so that one that is gone holds up nobody else's. It hands a core
//! connected sockets and wakes it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use assize_gate::{Gate, crew};
use assize_node::Dial;
use assize_tls::TlsError;
use assize_wire::peer::Lane;
use assize_wire::{CoreId, ReplicaId};
use crossbeam_channel::{Receiver, Sender, unbounded};

use super::{Arrival, Entrance};
use crate::config::Address;

/// Asks the threads that dial; each core has one.
#[derive(Clone)]
pub struct Dialer(Arc<Shared>);

struct Shared {
    own: ReplicaId,
    gate: Arc<Gate>,
    ends: Arc<[Entrance]>,
    peers: Mutex<BTreeMap<ReplicaId, Way>>,
}

/// To the thread of one peer, which ends when this is dropped.
struct Way {
    addresses: Vec<Address>,
    requests: Sender<(CoreId, Dial)>,
}

impl Dialer {
    /// One that knows no peer yet.
    #[must_use]
    pub fn new(own: ReplicaId, gate: &Arc<Gate>, ends: Vec<Entrance>) -> Dialer {
        Dialer(Arc::new(Shared { own, gate: Arc::clone(gate), ends: ends.into(), peers: Mutex::default() }))
    }

    /// The members are at these addresses from now on. It starts a thread for each below this replica. No core may
    /// call it: a thread inherits the CPUs of the thread that starts it.
    ///
    /// # Errors
    /// The host has no thread left.
    pub fn follow(&self, members: &BTreeMap<ReplicaId, Vec<Address>>) -> io::Result<()> {
        self.peers().retain(|peer, way| members.get(peer) == Some(&way.addresses));
        for (&peer, addresses) in members.range(..self.0.own) {
            if !self.peers().contains_key(&peer) {
                let ((requests, asked), addresses) = (unbounded(), addresses.clone());
                let (at, gate, ends) =
                    (addresses.clone(), Arc::clone(&self.0.gate), Arc::clone(&self.0.ends));
                crew::spawn(format!("dial-{peer}"), move || dial_all(peer, &at, &asked, &gate, &ends))?;
                self.peers().insert(peer, Way { addresses, requests });
            }
        }
        Ok(())
    }

    /// Asks for a connection. The answer comes to the core's [`Entrance`].
    pub fn dial(&self, core: CoreId, dial: Dial) {
        // A core hears of a new member a moment before this does, and tries again.
        if self.peers().get(&dial.peer).is_none_or(|way| way.requests.send((core, dial)).is_err()) {
            self.0.ends[usize::from(core.0)].deliver(Arrival::Dialed(dial, None));
        }
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<ReplicaId, Way>> {
        self.0.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Dialer({} peers)", self.peers().len())
    }
}

fn dial_all(
    peer: ReplicaId,
    addresses: &[Address],
    requests: &Receiver<(CoreId, Dial)>,
    gate: &Arc<Gate>,
    ends: &[Entrance],
) {
    gate.leave_pinned_cpus();
    // An operator is told when it begins and when it ends, not at each try.
    let mut unreachable: BTreeSet<(usize, u16)> = BTreeSet::new();
    let mut tried: BTreeMap<Lane, Try> = BTreeMap::new();
    for (core, dial) in requests {
        let nth = tried.get(&dial.lane).map_or(0, |last| last.next(dial.core_offset) % addresses.len());
        let connected = gate.dial(peer, || connect(&addresses[nth], dial.core_offset));
        tried.insert(dial.lane, Try { nth, core_offset: dial.core_offset, ended: Instant::now() });
        let address =
            addresses[nth].of_core(dial.core_offset.into()).unwrap_or_else(|| addresses[nth].clone());
        match connected.as_ref().err().and_then(TlsError::inside) {
            Some(TlsError::Plain) => {
                gate.trouble(format!("no TLS with replica {peer} at {address}: give it [tls], too"))
            }
            Some(why) => gate.trouble(format!("no TLS with replica {peer} at {address}: {why}")),
            None => {}
        }
        match &connected {
            Ok(_) if unreachable.remove(&(nth, dial.core_offset)) => {
                tracing::info!(peer = peer.0, %address, "the replica can be reached again")
            }
            Err(error) if unreachable.insert((nth, dial.core_offset)) => {
                tracing::warn!(
                    code = %"dial-failed", peer = peer.0, %address, %error,
                    "a replica cannot be reached: it is tried until it can"
                );
            }
            _ => {}
        }
        if !ends[usize::from(core.0)].deliver(Arrival::Dialed(dial, connected.ok())) {
            return;
        }
    }
}

/// The last dial of a lane.
struct Try {
    /// Which of the peer's addresses it went to.
    nth: usize,
    core_offset: u16,
    ended: Instant,
}

impl Try {
    /// Which address the next dial goes to (M19). Another replica may answer at an old address, so what counts is
    /// whether the link lasted, or whether the peer has redirected the lane to another of its cores.
    fn next(&self, core_offset: u16) -> usize {
        let is_redirected = core_offset != 0 && core_offset != self.core_offset;
        self.nth + usize::from(!is_redirected && self.ended.elapsed() < LASTED)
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

/// A lane that is dialled again sooner than this tries the peer's next address. It is longer than any pause of a core.
const LASTED: Duration = Duration::from_secs(10);
