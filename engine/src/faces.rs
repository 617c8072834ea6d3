//! What people and other systems see: the HTTP server of `engine/http`, given this replica's board.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_consensus::HandOverRefused;
use assize_http::{
    About, Bound, Bulletin, Changing, Faces, Gateway, Hosts, HttpLimits, Leadership, LeadershipProblem,
    LocalReader, Neighbours, Outcomes, Passing, Problem, Serving, Upgrade, UpgradeProblem, Wanted,
};
use assize_node::{CheckpointEnd, HandOverEnd, PeerNotice, RefusedPeer, SwitchEnd};
use assize_wire::peer::{PeerPorts, PeerRefusal};
use assize_wire::{EngineVersion, ReplicaId};
use crossbeam_channel::{Receiver, unbounded};

use crate::boot::Replica;
use crate::config::{ConfigFile, HttpSection};
use crate::leader_probe::LeaderProbe;
use crate::membership;
use crate::reactor::Notice;

/// Serves where the boot listened, until the result is dropped. Where it did not listen, nothing is served.
pub(crate) fn serve(
    file: &ConfigFile,
    replica: &mut Replica,
    bulletin: &Arc<Bulletin>,
    began: Instant,
    publish: assize_http::Publish,
    sweeps: crate::sweeper::Sweeps,
) -> io::Result<Option<Asked>> {
    let Some(http) = replica.http.take() else { return Ok(None) };
    let (agreed, speaks) = (&replica.agreed, replica.domains.speaks());
    let about = About {
        cluster: agreed.cluster.to_string(),
        replica: file.config.replica,
        replicas: agreed.replicas,
        copies: agreed.copies,
        version: env!("CARGO_PKG_VERSION"),
        engine: [speaks.lowest.0, speaks.highest.0],
        lock: replica.lock.0,
        federation_port: file.config.listen.federation.port,
        keys_live: Duration::from_nanos(agreed.warden_ttl_ns),
        routing: agreed.routing(),
        began,
    };
    let (address, probe) = (http.address(), LeaderProbe::start(&file.config, replica, bulletin)?);
    let connections_max = replica.http_connections as usize;
    let limits = HttpLimits { connections_max, ..limits(&file.config.http) };
    let gateway =
        Gateway::new(agreed.cluster, Arc::clone(bulletin), Arc::clone(&replica.gate), limits.waiting_max);
    let hand_over = replica.hand_over();
    let leadership = Leadership::new(move |ask, to: Option<u8>| hand_over(ask, to.map(ReplicaId)));
    let switch = replica.switch();
    let upgrade = Upgrade::new(move |ask, to| switch(ask, EngineVersion(to)));
    let (ordering, orders) = unbounded();
    let changing = Changing::new(move |ask, wanted| drop(ordering.send((ask, wanted))));
    let first_list = Arc::new(membership::first_list(&file.config, agreed));
    let outcomes =
        replica.outcomes.take().map(|(start, tap)| Outcomes::start(start, &tap, Arc::clone(&replica.board)));
    let (scanner, purger) = (Arc::clone(&replica.scanner), Arc::clone(&replica.purger));
    let of_failed = Arc::clone(&scanner);
    let faces = Faces {
        ask_failed: Arc::new(move |shard, only| of_failed.failed_work(shard, only)),
        walk: assize_http::Walk::new(move |shard, domain, from| {
            scanner.step(shard, domain, from).map(|step| (step.entities, step.places, step.next))
        }),
        board: Arc::clone(&replica.board),
        about: Arc::new(about),
        hosts: Arc::new(hosts(file)),
        bulletin: Arc::clone(bulletin),
        publish,
        neighbours: Neighbours::default(),
        gateway,
        gate: Arc::clone(&replica.gate),
        leadership: leadership.clone(),
        upgrade: upgrade.clone(),
        purge: Arc::new(move |through| purger.order(through)),
        resume_calls: Arc::new(move || sweeps.resume_calls()),
        changing: changing.clone(),
        first_list,
        local: LocalReader::new(agreed.cluster, reachable(replica.addresses[0]), Arc::clone(&replica.gate)),
        outcomes: outcomes.transpose()?,
        limits,
    };
    let cpus: Vec<Option<u32>> =
        file.config.http.cpus.iter().map(|cpu| file.config.cores.pin.then_some(cpu.0)).collect();
    let _serving = http.serve(&faces, &cpus)?;
    tracing::info!(%address, "HTTP");
    Ok(Some(Asked { leadership, upgrade, changing, orders, address, probe, _serving }))
}

/// Where the control core answers what operators asked by HTTP.
pub(crate) struct Asked {
    pub(crate) leadership: Leadership,
    pub(crate) upgrade: Upgrade,
    pub(crate) changing: Changing,
    /// What `changing` was asked. The replica's own thread checks it first.
    pub(crate) orders: Receiver<(u64, Wanted)>,
    pub(crate) address: SocketAddr,
    pub(crate) probe: LeaderProbe,
    _serving: Serving,
}

/// Tells whoever ordered a version of the engine by HTTP which is in force, or why not that one.
pub(crate) fn switched(asked: Option<&Asked>, ask: u64, end: &SwitchEnd) {
    tracing::info!("another version of the engine was ordered: {end}");
    if let Some(asked) = asked {
        asked.upgrade.answer(ask, in_force(end));
    }
}

fn in_force(end: &SwitchEnd) -> Result<u16, Problem> {
    let kind = match end {
        SwitchEnd::InForce(version) => return Ok(version.0),
        SwitchEnd::NotLeading(leader) => UpgradeProblem::NotLeading { leader: leader.map(|leader| leader.0) },
        SwitchEnd::Lacking(_) => UpgradeProblem::Lacking,
        SwitchEnd::Lost => UpgradeProblem::Undecided,
    };
    Err(Problem::upgrade(kind, end.to_string()))
}

/// What whoever asked for it by HTTP hears of handing leadership over: who leads, or what went otherwise. `own` is this
/// replica.
pub(crate) fn handed_over(end: HandOverEnd, own: u8) -> Result<u8, Problem> {
    let kind = match end {
        HandOverEnd::Led { to, by } if to == by => return Ok(by.0),
        HandOverEnd::Led { by, .. } => LeadershipProblem::AnotherLeads { leader: by.0 },
        HandOverEnd::UnderWay => LeadershipProblem::UnderWay,
        HandOverEnd::Stopping => LeadershipProblem::Stopping,
        HandOverEnd::Kept { .. } => LeadershipProblem::Kept { leader: own },
        HandOverEnd::Lost => LeadershipProblem::Lost,
        HandOverEnd::Unheard { .. } => LeadershipProblem::NobodyLeads,
        HandOverEnd::Refused(refused) => match refused {
            HandOverRefused::NotLeading { leader } => {
                LeadershipProblem::NotLeading { leader: leader.map(|leader| leader.0) }
            }
            HandOverRefused::NoSuchReplica { .. } => LeadershipProblem::NoSuchReplica,
            HandOverRefused::LeadsAlready => LeadershipProblem::LeadsAlready { leader: own },
            HandOverRefused::NotConnected { .. } => LeadershipProblem::NotConnected,
            HandOverRefused::Silent { .. } => LeadershipProblem::NotAnswering,
            HandOverRefused::Behind { .. } => LeadershipProblem::TooFarBehind,
            HandOverRefused::Unable { .. } | HandOverRefused::Learner { .. } => LeadershipProblem::NotAble,
            HandOverRefused::Alone | HandOverRefused::NobodyAble => LeadershipProblem::NobodyAble,
        },
    };
    Err(Problem::leadership(kind, end.to_string()))
}

/// The names that this machine and the other replicas are known by, and those that requests may be for besides.
fn hosts(file: &ConfigFile) -> Hosts {
    let replicas = file.config.federation.replicas.iter().map(|peer| peer.address.host.clone());
    // A machine without a name is known by its addresses.
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let listens = file.config.listen.http.iter().map(|address| address.host.clone());
    Hosts::new(replicas.chain(listens).chain([machine.trim().to_owned()]), file.config.http.hosts.clone())
}

/// As the server takes them.
pub(crate) fn limits(http: &HttpSection) -> HttpLimits {
    HttpLimits {
        body_bytes_max: http.body_bytes_max as usize,
        headers_max: http.headers_max as usize,
        head_bytes_max: http.head_bytes_max as usize,
        connections_max: http.connections_max as usize,
        request_timeout: Duration::from_nanos(http.request_timeout),
        idle_timeout: Duration::from_nanos(http.idle_timeout),
        waiting_max: http.waiting_max as usize,
    }
}

/// The bulletin of a start, with the members that it knows.
pub(crate) fn bulletin(file: &ConfigFile, replica: &Replica) -> Arc<Bulletin> {
    let (own, bulletin) = (file.config.replica, Bulletin::new(Vec::new()));
    bulletin.set_members(membership::hosts(&file.config, replica), replica.list.clone());
    if file.config.kafka.is_some() {
        bulletin.expect_kafka();
    }
    let http = replica.http.as_ref().map_or(0, Bound::port);
    bulletin.set_ports(own, PeerPorts { client: replica.addresses[0].port(), http });
    Arc::new(bulletin)
}

/// Puts on the bulletin what a core told, if it is for there.
pub(crate) fn post(bulletin: &Bulletin, notice: &Notice) {
    match notice {
        Notice::Peer(PeerNotice::Connected { peer, ports, .. }) => {
            bulletin.set_ports(peer.0, *ports);
            bulletin.over(Passing::Peer(peer.0));
        }
        Notice::Peer(PeerNotice::Refused(refused)) if needs_an_operator(refused.refused.code) => {
            bulletin.alarm(refusal(refused), refused.peer.map(|peer| Passing::Peer(peer.0)));
        }
        Notice::Told(notice) => crate::alarms::notices::post(bulletin, notice),
        Notice::ClockContradicted(true) => {
            let text = "the clocks of a majority contradict this host's".to_owned();
            bulletin.alarm(text, Some(Passing::Clocks));
        }
        Notice::ClockContradicted(false) => bulletin.over(Passing::Clocks),
        Notice::Checkpoint(CheckpointEnd { slot, result: Err(reason) }) => {
            let text = format!("the checkpoint after slot {slot} failed: {reason}");
            bulletin.alarm(text, Some(Passing::Checkpoint));
        }
        Notice::Checkpoint(CheckpointEnd { result: Ok(_), .. }) => bulletin.over(Passing::Checkpoint),
        Notice::ListWaits(waits) => bulletin.set_waits(waits.map(|waits| waits.to_string())),
        Notice::Quarantined(quarantine) => bulletin.set_quarantine(quarantine.to_string()),
        _ => {}
    }
}

/// Whether two replicas will not talk to each other until somebody has mended what they were given.
fn needs_an_operator(code: PeerRefusal) -> bool {
    match code {
        PeerRefusal::OtherVersion
        | PeerRefusal::OlderPeer
        | PeerRefusal::OtherCluster
        | PeerRefusal::OtherReplicas
        | PeerRefusal::OtherShards
        | PeerRefusal::OtherAgreed
        | PeerRefusal::BadReplica
        | PeerRefusal::OtherReplica
        | PeerRefusal::WrongDirection
        | PeerRefusal::WrongSecret
        | PeerRefusal::OtherDisk => true,
        // A connection that broke, or another one in its place: it is made again.
        PeerRefusal::BadFrame
        | PeerRefusal::BadMessage
        | PeerRefusal::TimedOut
        | PeerRefusal::Superseded
        | PeerRefusal::TooMany => false,
    }
}

/// In words; not by lane, since each of them says the same.
fn refusal(refused: &RefusedPeer) -> String {
    let RefusedPeer { peer, by_peer, refused, .. } = refused;
    let peer = peer.map_or_else(|| "somebody".to_owned(), |peer| format!("replica {peer}"));
    match by_peer {
        true => format!("{peer} refuses to be connected: {}", refused.text),
        false => format!("a connection of {peer} was refused: {}", refused.text),
    }
}

/// Who listens everywhere is reached from within on the loopback interface.
pub(crate) fn reachable(address: SocketAddr) -> SocketAddr {
    match address.ip() {
        ip if !ip.is_unspecified() => address,
        IpAddr::V4(_) => SocketAddr::new(Ipv4Addr::LOCALHOST.into(), address.port()),
        IpAddr::V6(_) => SocketAddr::new(Ipv6Addr::LOCALHOST.into(), address.port()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_has_the_defaults_of_the_configuration() {
        assert_eq!(limits(&HttpSection::default()), HttpLimits::default());
    }
}
