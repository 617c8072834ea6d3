//! The connections that a replica makes. It expects the other replica's name, whatever address it dials (S2).

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use assize_node::access::Right;
use assize_tls::{Credentials, Identity, Keys, Protocol, Stream, TlsError};
use assize_wire::ReplicaId;
use assize_wire::submitters::{ENGINE_NAME, Submitter};
use rustls::{CommonState, Connection};
use tokio::io::AsyncWriteExt;
use tokio_rustls::TlsConnector;

use crate::accept::{answer, explained, introduction};
use crate::trust::Own;
use crate::{Admitted, Gate, Io, Port, Proof};

/// This replica as a client of the others.
#[derive(Debug)]
struct AsReplica {
    gate: Arc<Gate>,
    /// For whom it acts, at a client port.
    by: Option<Submitter>,
    /// The replica at every site; otherwise a site's number is its replica's.
    only: Option<u8>,
}

impl AsReplica {
    fn own(&self) -> Own {
        self.gate.trust().own.clone().expect("a replica keeps its TLS while it runs")
    }
}

impl Credentials for AsReplica {
    fn keys(&self) -> Arc<Keys> {
        self.own().keys
    }

    fn callee(&self, site: usize, _host: &str, protocol: Protocol) -> (String, Protocol) {
        let name = self.own().replicas.of(self.only.map_or(site, usize::from));
        (name, self.by.map_or(protocol, |_| Protocol::MutualGateway))
    }

    fn introduction(&self, connection: &Connection) -> Result<Vec<u8>, TlsError> {
        self.gate.check_callee(connection)?;
        Ok(self
            .by
            .map(|by| introduction(&self.gate.trust().secrets_on(connection)[0], by))
            .unwrap_or_default())
    }

    fn expected(&self, connection: &Connection) -> Vec<u8> {
        let (Connection::Client(side), Some(_)) = (connection, self.by) else {
            return Vec::new();
        };
        answer(&self.gate.trust().secrets[0], side).to_vec()
    }
}

impl Gate {
    /// For a client of all replicas, by their numbers, that submits what an HTTP caller sent (S5).
    pub fn acting_for(self: &Arc<Gate>, by: Submitter) -> Option<Identity> {
        // While TLS is being switched on, the leader may have none yet (S21).
        let is_plain = by.is_nobody() && self.trust().is_open();
        (!is_plain).then(|| Identity::of(AsReplica { gate: Arc::clone(self), by: Some(by), only: None }))
    }

    /// For a client of this replica alone, in the engine's own name.
    pub fn engine_identity(self: &Arc<Gate>) -> Option<Identity> {
        let own =
            AsReplica { gate: Arc::clone(self), by: Submitter::named(ENGINE_NAME), only: Some(self.replica) };
        self.has_tls().then(|| Identity::of(own))
    }

    /// Makes a connection to a peer with `connect`, and shakes hands on it. It blocks.
    ///
    /// # Errors
    /// The peer cannot be reached, or is not who it should be.
    pub fn dial(
        self: &Arc<Gate>,
        peer: ReplicaId,
        connect: impl Fn() -> io::Result<TcpStream>,
    ) -> io::Result<Admitted> {
        let (trust, socket) = (self.trust(), connect()?);
        let (socket, records) = if self.has_tls() {
            socket.set_nodelay(true)?;
            socket.set_read_timeout(Some(ANSWERED_WITHIN))?;
            let identity = Identity::of(AsReplica { gate: Arc::clone(self), by: None, only: Some(peer.0) });
            match Stream::tls(socket, &identity, (0, ""), Protocol::Peer)?.into_records() {
                Err(error) if self.falls_back(&error) => (connect()?, None),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    return Err(io::ErrorKind::TimedOut.into());
                }
                shaken => shaken?,
            }
        } else {
            (socket, None)
        };
        socket.set_read_timeout(None)?;
        let proof = records.as_ref().map_or(Proof::Plain, |records| Proof::of(records.connection(), None));
        let caller = trust.identify(&proof, socket.peer_addr()?.ip()).map_err(TlsError::Other)?;
        Ok(self.admit(&trust, Port::Federation, (socket, records), proof, caller))
    }

    /// A connection to the HTTP port of another replica.
    ///
    /// # Errors
    /// As [`Gate::dial`].
    pub async fn dial_http(&self, replica: usize, address: (&str, u16)) -> io::Result<Box<dyn Io>> {
        let connect = || tokio::net::TcpStream::connect(address);
        match self.shake_hands(connect().await?, replica, None).await {
            Err(error) if self.falls_back(&error) => Ok(Box::new(connect().await?)),
            shaken => shaken,
        }
    }

    /// A connection to this replica's own client port, in the name of an HTTP caller or else of the engine.
    ///
    /// # Errors
    /// As [`Gate::dial`].
    pub async fn dial_own(&self, address: SocketAddr, by: Submitter) -> io::Result<Box<dyn Io>> {
        let by = Submitter::named(by.name().unwrap_or(ENGINE_NAME));
        self.shake_hands(tokio::net::TcpStream::connect(address).await?, self.replica.into(), by).await
    }

    /// With a name it is a gateway that acts for that identity. Otherwise it speaks HTTP.
    async fn shake_hands(
        &self,
        socket: tokio::net::TcpStream,
        replica: usize,
        acting_for: Option<Submitter>,
    ) -> io::Result<Box<dyn Io>> {
        let protocol = acting_for.map_or(Protocol::Http, |_| Protocol::Gateway);
        socket.set_nodelay(true)?;
        let trust = self.trust();
        let Some(Own { keys, replicas }) = &trust.own else { return Ok(Box::new(socket)) };
        let (config, name) = keys.calling(&replicas.of(replica), protocol)?;
        let shaken = TlsConnector::from(config).connect(name, socket).await;
        let mut stream = shaken.map_err(|error| explained(error, keys, None))?;
        self.check_callee(stream.get_ref().1)?;
        if let Some(by) = acting_for {
            let secrets = trust.secrets_on_side(stream.get_ref().1);
            stream.write_all(&introduction(&secrets[0], by)).await?;
        }
        Ok(Box::new(stream))
    }

    /// rustls has checked the name, but it accepts wildcards and knows nothing of the list's revocations.
    fn check_callee(&self, connection: &CommonState) -> Result<(), TlsError> {
        let callee = self.identify(&Proof::of(connection, None), Ipv4Addr::UNSPECIFIED.into());
        let checked = callee.and_then(|callee| {
            callee.check(Right::Replicate).map_err(|denied| denied.in_words(&self.domains))
        });
        checked.map_err(TlsError::Other)
    }

    /// S21: only on a trusted network, and only to a replica that has no TLS.
    fn falls_back(&self, error: &io::Error) -> bool {
        self.trust().is_open() && TlsError::inside(error) == Some(&TlsError::Plain)
    }
}

const ANSWERED_WITHIN: Duration = Duration::from_secs(2);
