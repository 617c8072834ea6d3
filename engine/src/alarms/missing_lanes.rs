//! Tells the operator which peer and which port a replica has been missing for a while (R6).

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use assize_http::{Bulletin, Passing};
use assize_node::{Layout, PeerNotice};
use assize_wire::peer::Lane;
use assize_wire::{List, ReplicaId, ShardId};

use crate::config::{Address, Config};
use crate::reactor::Notice;

/// The lanes that do not stand.
pub(crate) struct MissingLanes {
    own: ReplicaId,
    patience: Duration,
    addresses: BTreeMap<ReplicaId, Vec<Address>>,
    /// The lanes that stand. A new member may connect before this hears of its list.
    standing: BTreeSet<(ReplicaId, Lane)>,
    /// The core of this replica that has each lane.
    cores: Vec<(Lane, u16)>,
    missing: Vec<Missing>,
    /// What the operator was told of each peer.
    told: BTreeMap<ReplicaId, String>,
}

struct Missing {
    peer: ReplicaId,
    lane: Lane,
    since: Instant,
    /// The core of the peer that this replica last dialled for it in vain.
    dialled: Option<u16>,
}

impl MissingLanes {
    /// At a start all are missing.
    pub(crate) fn new(config: &Config, layout: &Layout, list: Option<&List>) -> MissingLanes {
        let shards =
            (0..layout.shards()).map(ShardId).map(|shard| (Lane::Shard(shard), layout.owner(shard).0));
        let cores: Vec<(Lane, u16)> = [(Lane::Control, layout.control.0)].into_iter().chain(shards).collect();
        let mut lanes = MissingLanes {
            own: ReplicaId(config.replica),
            patience: Duration::from_nanos(config.federation.election_times().patience_ns()),
            addresses: BTreeMap::new(),
            standing: BTreeSet::new(),
            cores,
            missing: Vec::new(),
            told: BTreeMap::new(),
        };
        lanes.follow(config, list);
        lanes
    }

    /// The members are those of this list from now on.
    pub(crate) fn follow(&mut self, config: &Config, list: Option<&List>) {
        let before = std::mem::replace(&mut self.addresses, config.federation.addresses(list));
        self.missing.retain(|it| self.addresses.contains_key(&it.peer));
        self.told.retain(|peer, _| self.addresses.contains_key(peer));
        for &peer in self.addresses.keys().filter(|peer| **peer != self.own && !before.contains_key(peer)) {
            let lanes = self
                .cores
                .iter()
                .map(|(lane, _)| *lane)
                .filter(|lane| !self.standing.contains(&(peer, *lane)));
            self.missing.extend(lanes.map(|lane| Missing {
                peer,
                lane,
                since: Instant::now(),
                dialled: None,
            }));
        }
    }

    /// Takes what a core told, if it is about a lane.
    pub(crate) fn take(&mut self, notice: &Notice, bulletin: &Bulletin) {
        match notice {
            Notice::Peer(PeerNotice::Connected { peer, lane, .. }) => {
                self.standing.insert((*peer, *lane));
                self.missing.retain(|it| (it.peer, it.lane) != (*peer, *lane));
                if self.missing.iter().all(|it| it.peer != *peer) && self.told.remove(peer).is_some() {
                    bulletin.over(Passing::Unreached(peer.0));
                }
            }
            Notice::Peer(PeerNotice::Disconnected { peer, lane, .. }) => {
                self.standing.remove(&(*peer, *lane));
                let missing = Missing { peer: *peer, lane: *lane, since: Instant::now(), dialled: None };
                self.missing.extend(self.addresses.contains_key(peer).then_some(missing));
            }
            Notice::DialFailed(dial) => {
                let same = self.missing.iter_mut().filter(|it| (it.peer, it.lane) == (dial.peer, dial.lane));
                same.for_each(|it| it.dialled = Some(dial.core_offset));
            }
            _ => {}
        }
    }

    /// Raises an alarm for each peer that has been missed for long enough.
    pub(crate) fn look(&mut self, bulletin: &Bulletin) {
        for &peer in self.addresses.keys() {
            let Some(text) = self.in_words(peer) else { continue };
            if self.told.insert(peer, text.clone()).as_ref() != Some(&text) {
                tracing::warn!(peer = peer.0, code = %"peer-unreached", "{text}");
                bulletin.alarm(text, Some(Passing::Unreached(peer.0)));
            }
        }
    }

    fn in_words(&self, peer: ReplicaId) -> Option<String> {
        let long = self.missing.iter().filter(|it| it.peer == peer && it.since.elapsed() >= self.patience);
        // The replica with the higher number dials.
        let listens = self.addresses.get(&peer.min(self.own))?.first()?;
        let core = |it: &Missing| match peer < self.own {
            true => it.dialled,
            false => self.cores.iter().find(|(lane, _)| *lane == it.lane).map(|(_, core)| *core),
        };
        let mut cores: Vec<Option<u16>> = long.map(core).collect();
        cores.sort_unstable();
        cores.dedup();
        // A core that is not known yet has not been dialled: the first port tells where it is.
        let cores = if cores == [None] { vec![0] } else { cores.into_iter().flatten().collect() };
        let ports: Vec<String> =
            cores.into_iter().filter_map(|core| Some(listens.of_core(core.into())?.to_string())).collect();
        let how =
            if peer < self.own { "this replica gets no connection to" } else { "it makes no connection to" };
        (!ports.is_empty()).then(|| {
            format!(
                "replica {peer} is not connected: {how} {}. Start it if it is down; else let TCP pass there, in both \
                 directions",
                ports.join(", ")
            )
        })
    }
}
