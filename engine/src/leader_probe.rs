//! Keeps the way from HTTP to the leader open (H4). It looks the members' names up for the gateway, and tries the
//! leader's client port. Both may block for seconds, so they have a thread of their own.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_gate::crew;
use assize_http::{Bulletin, Passing, Place};
use assize_metrics::Board;
use assize_node::PeerNotice;
use assize_wire::peer::Lane;
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, unbounded};

use crate::boot::{self, Replica};
use crate::config::{Address, Config};
use crate::reactor::Notice;

/// The way to the thread, which ends when this is dropped.
pub(crate) struct LeaderProbe {
    connected: Sender<u8>,
}

impl LeaderProbe {
    pub(crate) fn start(
        config: &Config,
        replica: &Replica,
        bulletin: &Arc<Bulletin>,
    ) -> io::Result<LeaderProbe> {
        let prober = Prober {
            board: Arc::clone(&replica.board),
            bulletin: Arc::clone(bulletin),
            own: config.replica,
            patience: Duration::from_nanos(config.federation.election_times().patience_ns()),
            reached: None,
            failing: None,
        };
        let ((connected, peers), gate) = (unbounded(), Arc::clone(&replica.gate));
        crew::spawn("leader-probe", move || {
            gate.leave_pinned_cpus();
            prober.run(&peers);
        })?;
        Ok(LeaderProbe { connected })
    }

    /// A peer that connects may have moved. Its name is looked up now, so that no election waits for that.
    pub(crate) fn take(&self, notice: &Notice) {
        if let Notice::Peer(PeerNotice::Connected { peer, lane: Lane::Control, .. }) = notice {
            self.connected.send(peer.0).expect("the thread lives as long as its sender");
        }
    }
}

struct Prober {
    board: Arc<Board>,
    bulletin: Arc<Bulletin>,
    own: u8,
    patience: Duration,
    /// The last address that took a connection, and when.
    reached: Option<(SocketAddr, Instant)>,
    /// The leader that takes none, and since when.
    failing: Option<(u8, Instant)>,
}

impl Prober {
    fn run(mut self, connected: &Receiver<u8>) {
        let mut next = Ok(self.own);
        let mut due = Instant::now() + LOOKED_UP_EVERY;
        while next != Err(RecvTimeoutError::Disconnected) {
            if let Ok(replica) = next {
                // A failure matters only once that replica leads, and then the name is looked up again.
                drop(self.place(replica).map(|place| self.resolve(&place)));
            } else {
                self.check_leader();
                due = Instant::now() + LOOKED_UP_EVERY;
            }
            next = connected.recv_deadline(due);
        }
    }

    fn place(&self, replica: u8) -> Option<Place> {
        self.bulletin.read().places.remove(&replica).filter(|place| place.ports.is_some())
    }

    /// While the name service is down, the last address holds.
    fn resolve(&self, place: &Place) -> io::Result<SocketAddr> {
        let found = boot::resolve(&client_address(place));
        let found = found.inspect(|address| self.bulletin.set_resolved(&place.host, *address));
        found.or_else(|error| place.client().ok_or(error))
    }

    fn check_leader(&mut self) {
        let leader = self.board.leader().and_then(|leader| Some((leader, self.place(leader)?)));
        let failure =
            leader.and_then(|(leader, place)| Some((leader, self.reach(leader, &place).err()?, place)));
        let Some((leader, error, place)) = failure else {
            self.failing = None;
            if self.board.write_leader_unreached(false) {
                self.bulletin.over(Passing::LeaderPort);
            }
            return;
        };
        self.failing.take_if(|(before, _)| *before != leader);
        if self.failing.get_or_insert((leader, Instant::now())).1.elapsed() >= self.patience {
            let text = format!(
                "this replica is not ready: it cannot pass events on to the leader, replica {leader} at {}: {error}. \
                 Check that name, the firewall, and the leader's [listen] client",
                client_address(&place)
            );
            self.bulletin.alarm(text.clone(), Some(Passing::LeaderPort));
            if !self.board.write_leader_unreached(true) {
                tracing::error!(code = %"not-ready", "{text}");
            }
        }
    }

    fn reach(&mut self, leader: u8, place: &Place) -> io::Result<()> {
        let address = self.resolve(place)?;
        let is_known =
            self.reached.is_some_and(|(reached, at)| reached == address && at.elapsed() < TRIED_EVERY);
        if leader != self.own && !is_known {
            TcpStream::connect_timeout(&address, CONNECTED_WITHIN)?;
            self.reached = Some((address, Instant::now()));
        }
        Ok(())
    }
}

fn client_address(place: &Place) -> Address {
    Address { host: place.host.clone(), port: place.ports.map_or(0, |ports| ports.client) }
}

/// Also while the old address takes connections: it may be another replica's by now.
const LOOKED_UP_EVERY: Duration = Duration::from_secs(1);

const TRIED_EVERY: Duration = Duration::from_secs(5);
const CONNECTED_WITHIN: Duration = Duration::from_secs(2);
