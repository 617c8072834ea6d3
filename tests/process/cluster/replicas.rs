//! The data directories of a cluster, and its processes.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use assize_client::{Client, Options};
use tempfile::TempDir;

use super::places::ClusterPlace;
use crate::engine::{DEADLINE, Engine};
use crate::rng::Rng;
use crate::site::{LOOPBACK, Peers, Settings, Site, assize, free_ports, text};

/// Three formatted replicas of four shards.
pub(crate) struct Cluster {
    pub sites: Vec<Site>,
    pub secret: PathBuf,
    /// What all were formatted with.
    agreed: Vec<String>,
    _folder: TempDir,
    _place: ClusterPlace,
}

impl Cluster {
    /// Each has a core map of its own.
    pub(crate) fn formatted() -> Cluster {
        Cluster::of(&Settings::small(), 16 << 10, |_| {})
    }

    /// The same with room for so many events, which one checkpoint covers.
    pub(crate) fn for_events(events: u64) -> Cluster {
        Cluster::of(&roomy(), keys_for(events), |_| {})
    }

    /// The same on disks that are made for its data directories.
    pub(crate) fn on_disks(events: u64, make: impl FnMut(&Path)) -> Cluster {
        Cluster::of(&roomy(), keys_for(events), make)
    }

    /// With these settings, as far as they are not those of each replica.
    pub(crate) fn of(settings: &Settings, warden_capacity: u64, mut prepare: impl FnMut(&Path)) -> Cluster {
        let mut cluster = Cluster::placed(settings, CORE_MAPS, |_, data| prepare(data));
        let agreed = format!(
            "--cluster c1 --routing-seed 5 --body-seed 6 --replicas 3 --warden-capacity {warden_capacity} \
             --entity-capacity 4Ki"
        );
        cluster.agreed = agreed.split_whitespace().map(str::to_owned).collect();
        (0..REPLICAS).for_each(|replica| cluster.format(replica, &[]));
        cluster
    }

    /// Three replicas with these core maps, whose data directories are made by whoever asks.
    pub(crate) fn placed(
        settings: &Settings,
        core_maps: [(&[&[u16]], bool); REPLICAS],
        mut prepare: impl FnMut(usize, &Path),
    ) -> Cluster {
        let place = ClusterPlace::take();
        let folder = tempfile::Builder::new()
            .prefix("cluster-")
            .tempdir_in(env!("CARGO_TARGET_TMPDIR"))
            .expect("a directory for the secret");
        let secret = folder.path().join("secret");
        make_secret(&secret);
        let listen: Vec<u16> = (0..REPLICAS).map(|_| free_ports(PORTS)).collect();
        let sites = core_maps.into_iter().enumerate().map(|(replica, (cores, control_apart))| {
            let at = |port: &u16| format!("{LOOPBACK}:{port}");
            let peers = Peers {
                replica,
                listen: at(&listen[replica]),
                addresses: listen.iter().map(at).collect(),
                secret: secret.clone(),
            };
            let cores = cores.iter().map(|shards| shards.to_vec()).collect();
            let port = free_ports(PORTS);
            let site =
                Site::new(Settings { cores, control_apart, port, peers: Some(peers), ..settings.clone() });
            prepare(replica, &site.data());
            site
        });
        let sites: Vec<Site> = sites.collect();
        Cluster { sites, secret, agreed: Vec::new(), _folder: folder, _place: place }
    }

    /// The same for a test in which a leader falls silent.
    pub(crate) fn with_quick_elections(mut self) -> Cluster {
        self.sites.iter_mut().for_each(|site| site.settings.election_timeout = crate::site::QUICK_ELECTIONS);
        self
    }

    /// Formats a replica as all are, with these options beside.
    pub(crate) fn format(&self, replica: usize, options: &[&str]) {
        let agreed = self.agreed.iter().map(String::as_str);
        self.sites[replica].format(&agreed.chain(options.iter().copied()).collect::<Vec<_>>());
    }

    /// Has all meet once, so that any two of them vote from now on (R9).
    pub(crate) fn founded(self) -> Cluster {
        drop(Running::start(&self).settle());
        self
    }

    /// Where clients connect.
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.sites.iter().map(Site::address).collect()
    }

    /// A client of whoever leads.
    pub(crate) fn client(&self) -> Client {
        let options = Options { connect_timeout: DEADLINE, call_timeout: DEADLINE, ..Options::default() };
        Client::connect(&self.addresses(), options).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Who leads, as the client library finds it.
    pub(crate) fn leader(&self) -> usize {
        let (mut client, until) = (self.client(), Instant::now() + DEADLINE);
        loop {
            if let Some(leader) = client.leader() {
                return leader.0.into();
            }
            assert!(Instant::now() < until, "no replica leads for {DEADLINE:?}");
            client.poll(Duration::from_millis(5)).expect("polling sockets");
        }
    }
}

fn roomy() -> Settings {
    Settings { bytes_max: "4GiB", checkpoint_bytes: "1GiB", ..Settings::small() }
}

/// Of each shard: a scenario may have many phases, and keys are not spread evenly.
fn keys_for(events: u64) -> u64 {
    events / 2 + (512 << 10)
}

pub(crate) fn make_secret(path: &Path) {
    let made = assize().arg("secret").arg(path).output().expect("running assize");
    assert!(made.status.success(), "{}", text(&made));
}

/// The processes of a cluster, by replica; none where one is down.
pub(crate) struct Running<'a> {
    pub cluster: &'a Cluster,
    pub engines: Vec<Option<Engine>>,
}

impl<'a> Running<'a> {
    /// Starts all, and waits until all stand where the cluster does.
    pub(crate) fn start(cluster: &'a Cluster) -> Running<'a> {
        let mut running =
            Running { cluster, engines: cluster.sites.iter().map(|site| Some(site.spawn())).collect() };
        running.wait_until_serving();
        running
    }

    /// kill -9 of one.
    pub(crate) fn kill(&mut self, replica: usize) {
        self.engines[replica].take().expect("it runs").kill();
    }

    /// kill -9 of one that was just started: while it recovers, replays or catches up, or just after.
    pub(crate) fn kill_in_recovery(&mut self, replica: usize, rng: &mut Rng) {
        let engine = self.engine(replica);
        engine.wait_for_lines(rng.below(4));
        for _ in 0..rng.below(2_000) {
            thread::yield_now();
        }
        assert!(engine.is_running(), "replica {replica} does not start again:\n{}", engine.said());
        self.kill(replica);
    }

    /// Stops one in good order, and starts it again until it stands where the others do.
    pub(crate) fn restart(&mut self, replica: usize) {
        self.engines[replica].take().expect("it runs").stop();
        self.spawn(replica);
        self.wait_until_serving();
    }

    /// One has ended by itself.
    pub(crate) fn forget(&mut self, replica: usize) {
        let engine = self.engines[replica].take().expect("it ran");
        let (status, said) = engine.wait();
        println!("replica {replica} ended by itself, {status}:\n{said}");
    }

    /// Starts one that is down, and waits for nothing.
    pub(crate) fn spawn(&mut self, replica: usize) {
        assert!(self.engines[replica].is_none(), "replica {replica} runs");
        self.engines[replica] = Some(self.cluster.sites[replica].spawn());
    }

    /// Starts all that are down.
    pub(crate) fn spawn_all(&mut self) {
        let down: Vec<usize> = (0..REPLICAS).filter(|replica| self.engines[*replica].is_none()).collect();
        down.into_iter().for_each(|replica| self.spawn(replica));
    }

    /// Waits until each that runs stands where the cluster does.
    pub(crate) fn wait_until_serving(&mut self) {
        self.engines.iter_mut().flatten().for_each(Engine::wait_until_serving);
    }

    /// Waits until each talks to all the others. A replica serves as soon as it talks to a majority.
    pub(crate) fn wait_until_connected(&self) {
        for engine in self.engines.iter().flatten() {
            crate::faces::ask_until(engine, "/v1/status", |answer| {
                answer.json()["connected"].as_array().is_some_and(|peers| peers.len() == REPLICAS - 1)
            });
        }
    }

    /// One that runs.
    pub(crate) fn engine(&mut self, replica: usize) -> &mut Engine {
        self.engines[replica].as_mut().expect("it runs")
    }

    /// Stops all in good order: each must tell the same state after the same slot. A follower that was stopped before
    /// it had executed everything is started again, with the others, until none was. Nobody may be loading them. What
    /// they tell is returned.
    pub(crate) fn settle(mut self) -> (u64, String) {
        let until = Instant::now() + 2 * DEADLINE;
        loop {
            self.engines.iter().flatten().for_each(Engine::terminate);
            let digests: Vec<(u64, String)> =
                self.engines.drain(..).flatten().map(Engine::wait_for_digest).collect();
            assert_eq!(digests.len(), REPLICAS, "somebody was not running");
            let (slot, digest) = &digests[0];
            if digests.iter().all(|(other, _)| other == slot) {
                assert!(digests.iter().all(|(_, other)| other == digest), "states differ: {digests:?}");
                return digests[0].clone();
            }
            assert!(Instant::now() < until, "they do not come to the same slot: {digests:?}");
            self = Running::start(self.cluster);
        }
    }
}

/// How many replicas there are.
pub(super) const REPLICAS: usize = CORE_MAPS.len();

/// The shards of each core of a replica, and whether its control thread is one of its own.
pub(super) type CoreMap = (&'static [&'static [u16]], bool);

const CORE_MAPS: [CoreMap; 3] =
    [(&[&[0, 1, 2, 3]], true), (&[&[0, 1], &[2, 3]], false), (&[&[3, 1], &[0, 2]], true)];

/// Of each replica, for clients and for peers: its cores and the control thread.
pub(super) const PORTS: u16 = 4;
