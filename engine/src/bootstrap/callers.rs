//! The port for peers of an empty replica. It answers inquiries, and notices the members that dial it (F10).
//!
//! The replica with the higher id dials, so every running member of a cluster dials its replica 0.

use std::io::Read;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_gate::{Admitted, Gate, Port};
use assize_wire::peer::{PeerFrame, PeerHello, PeerKind, PeerParsed};
use assize_wire::{CoreId, EngineVersion, ReplicaId, ReplicaSet};
use crossbeam_channel::Receiver;

use crate::boot::{self, BootError};
use crate::config::{Address, ConfigFile};
use crate::reactor::{Arrival, Door, Entrance, Listener};

/// An open port. It closes when this is dropped.
pub(super) struct Callers {
    own: ReplicaId,
    arrivals: Receiver<Arrival>,
    _door: Door,
    _listeners: Vec<Listener>,
}

impl Callers {
    /// None if the file names no other replica, and no member could reach this one with it.
    pub(super) fn listen(file: &ConfigFile, gate: &Arc<Gate>) -> Result<Option<Callers>, BootError> {
        if file.config.founders().count() > 1 {
            return Callers::open(file, gate).map(Some);
        }
        // A cluster of one needs neither this port nor a secret, so the lack of either must not stop it.
        let address: &Address = &file.config.listen.federation;
        let is_allowed: bool = crate::membership::is_loopback(&address.clone().into())
            || file.check_exposed("listen.federation", &address.to_string()).is_ok();
        if address.port == 0 || !is_allowed {
            return Ok(None);
        }
        let _ = gate.take_secret();
        match Callers::open(file, gate) {
            Err(error @ BootError::Listen { .. }) => {
                tracing::warn!(
                    code = %"founds-unheard",
                    %error,
                    "this replica cannot listen for members before it creates a cluster"
                );
                Ok(None)
            }
            opened => opened.map(Some),
        }
    }

    fn open(file: &ConfigFile, gate: &Arc<Gate>) -> Result<Callers, BootError> {
        let failed = |error| BootError::Io("listening for peers", error);
        let (entrance, arrivals) = Entrance::new(Arc::new(|| ()));
        let door = Door::start(Port::Federation, gate, &[entrance]).map_err(failed)?;
        let listeners = boot::bind("[listen] federation", &file.config.listen.federation, 1)?;
        for listener in &listeners {
            door.open(CoreId(0), listener).map_err(failed)?;
        }
        Ok(Callers { own: file.config.replica_id(), arrivals, _door: door, _listeners: listeners })
    }

    /// Who has dialled since the last call. It listens for so much longer.
    pub(super) fn take(&self, longer: Duration) -> ReplicaSet {
        let until: Instant = Instant::now() + longer;
        let mut callers = ReplicaSet::default();
        while let Ok(arrival) = self.arrivals.recv_deadline(until) {
            callers = callers.iter().chain(self.caller_of(arrival)).collect();
            if Instant::now() >= until {
                break;
            }
        }
        // Only those that wait now: strangers who keep coming must not hold the replica here.
        let waiting = self.arrivals.try_iter().take(self.arrivals.len());
        callers.iter().chain(waiting.filter_map(|arrival| self.caller_of(arrival))).collect()
    }

    /// None for a stranger, such as a probe of the port.
    fn caller_of(&self, arrival: Arrival) -> Option<ReplicaId> {
        let Arrival::Accepted(_, link, _) = arrival else { return None };
        if link.records.is_some() {
            return link.proofs.certified;
        }
        // No proof is asked for: the secret may have been on the disk that was lost.
        read_hello(&link).filter(|hello| hello.to == self.own).map(|hello| hello.identity.replica)
    }
}

/// The first frame of a connection without TLS.
fn read_hello(link: &Admitted) -> Option<PeerHello> {
    let mut socket = &link.pass.socket;
    let until: Instant = Instant::now() + GREETED_WITHIN;
    let mut bytes: Vec<u8> = Vec::new();
    loop {
        let parsed = PeerFrame::parse(&bytes, PeerKind::Hello.payload_bytes_max(), EngineVersion::NEWEST);
        match parsed.ok()? {
            PeerParsed::Whole { frame, .. } if frame.kind == PeerKind::Hello => {
                return PeerHello::parse(frame.payload).ok();
            }
            PeerParsed::Whole { .. } => return None,
            PeerParsed::Needs(_) => {}
        }
        let mut piece = [0; 1024];
        socket.set_read_timeout(Some(until.checked_duration_since(Instant::now())?)).ok()?;
        let count: usize = socket.read(&mut piece).ok().filter(|count| *count > 0)?;
        bytes.extend_from_slice(&piece[..count]);
    }
}

/// A member greets as soon as it is connected.
const GREETED_WITHIN: Duration = Duration::from_secs(1);
