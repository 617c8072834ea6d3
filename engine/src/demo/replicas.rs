//! The demo's replicas: formatted as one cluster, started, killed in the middle if asked for, stopped.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use assize_api::Status;
use assize_client::{Client, Identity, Options};
use assize_domain::DomainRegistry;
use assize_shards::Rehearsal;
use assize_wire::ReplicaId;
use assize_wire::manifest::ChosenList;

use super::Ended;
use super::child::{Child, StateDigest, state_digests};
use super::sizing::Sizing;
use super::status::{ask_all, wait_until_caught_up};
use crate::boot;
use crate::config::{self, Address, Agreed, Config, ConfigFile, Entropy, FormatArgs, create_secret};
use crate::exit::Exit;

/// All of them, by id.
pub(super) struct Replicas {
    children: Vec<Child>,
    /// For each its configuration and the file for its latencies.
    files: Vec<(PathBuf, PathBuf)>,
    addresses: Vec<String>,
    /// Where each says over HTTP how far it is.
    http: Vec<Address>,
    /// What a machine needs to join: where each listens for peers, what is agreed, and the largest state.
    joining: (Vec<Address>, Agreed, usize),
    /// It has left the cluster, and ends by itself.
    removed: Option<usize>,
    /// Who their clients are.
    pub(super) identity: Option<Identity>,
}

impl Replicas {
    /// Formats them under one identity, starts them, and waits until all serve. They find each other by themselves.
    /// The last one commits the fault.
    pub(super) fn start(
        sizing: &Sizing,
        domains: &DomainRegistry,
        fault: Option<Rehearsal>,
    ) -> Result<Replicas, Ended> {
        let identity = super::tls::issue(sizing)
            .map_err(|error| (format!("making certificates: {error}"), Exit::Host))?;
        let (files, agreed) = format(sizing, domains, fault.is_some())?;
        let mut children = Vec::new();
        for (at, (config, stages)) in files[..sizing.founders].iter().enumerate() {
            let of_this = fault.filter(|_| at + 1 == files.len());
            children.push(Child::spawn(config, stages, of_this)?);
        }
        let addresses = wait_until_serving(children.iter_mut().collect())?;
        let http = sizing.configs.iter().filter_map(|config| config.listen.http.clone()).collect();
        let peers = sizing.configs.iter().map(|config| config.listen.federation.clone()).collect();
        let joining = (peers, agreed, domains.state_bytes_max());
        Ok(Replicas { children, files, addresses, http, joining, removed: None, identity })
    }

    /// Formats and starts the next machine, as a member of this list.
    pub(super) fn join(&mut self, list: &ChosenList) -> Result<(), Ended> {
        let ((config, stages), (_, agreed, state_bytes_max)) =
            (&self.files[self.children.len()], &self.joining);
        let file = ConfigFile::load(config).map_err(|error| (error.to_string(), Exit::Internal))?;
        let (cpus, device) = (assize_setup::allowed_cpus(), assize_device::DeviceOptions::default());
        assize_setup::format(
            &file,
            (agreed, Some(list)),
            *state_bytes_max,
            boot::NewDisk::Rejoins,
            &cpus,
            &device,
        )
        .map_err(|error| (error.to_string(), Exit::Host))?;
        self.children.push(Child::spawn(config, stages, None)?);
        self.addresses.push(file.config.listen.client.to_string());
        Ok(())
    }

    /// Where a machine listens for peers.
    pub(super) fn peer_address(&self, replica: usize) -> String {
        self.joining.0[replica].to_string()
    }

    /// The list has dropped this one.
    pub(super) fn note_removed(&mut self, replica: ReplicaId) {
        self.removed = Some(replica.0.into());
    }

    /// How many were started, which is the next one's id.
    pub(super) fn started(&self) -> usize {
        self.children.len()
    }

    fn http_of_members(&self) -> Vec<Address> {
        let members = (0..self.children.len()).filter(|at| Some(*at) != self.removed);
        members.map(|at| self.http[at].clone()).collect()
    }

    /// Where they serve.
    pub(super) fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Where they are asked by HTTP.
    pub(super) fn http(&self) -> &[Address] {
        &self.http
    }

    /// Nothing is wrong as long as all processes run.
    pub(super) fn check_running(&mut self) -> Result<(), Ended> {
        self.children.iter_mut().try_for_each(Child::check_running)
    }

    /// Waits until all are as far as any.
    pub(super) fn settle(&self) {
        wait_until_caught_up(&self.http_of_members(), CAUGHT_UP_WITHIN);
    }

    /// What each says of itself, once all are as far as any, or after a while if one does not get there.
    pub(super) fn statuses(&self) -> Vec<Option<Status>> {
        wait_until_caught_up(&self.http, FOUND_OUT_WITHIN);
        ask_all(&self.http)
    }

    /// Begins their latencies anew.
    pub(super) fn measure(&mut self) {
        self.children.iter_mut().for_each(Child::measure);
    }

    /// Who leads, as the client library finds it.
    pub(super) fn leader(&self) -> Result<ReplicaId, Ended> {
        let fail = |error: &dyn std::fmt::Display| (format!("asking who leads: {error}"), Exit::Internal);
        let options = Options { connect_timeout: LEADER_WITHIN, ..Options::default() };
        let mut client = Client::connect_as(&self.addresses, options, self.identity.clone())
            .map_err(|error| fail(&error))?;
        let until = Instant::now() + LEADER_WITHIN;
        while Instant::now() < until {
            if let Some(leader) = client.leader() {
                return Ok(leader);
            }
            client.poll(Duration::from_millis(5)).map_err(|error| fail(&error))?;
        }
        Err(fail(&format!("no replica leads within {LEADER_WITHIN:?}")))
    }

    /// kill -9 of one.
    pub(super) fn kill(&mut self, replica: ReplicaId) -> Result<(), Ended> {
        self.children[usize::from(replica.0)].kill()
    }

    /// Starts one again that was killed.
    pub(super) fn restart(&mut self, replica: ReplicaId) -> Result<(), Ended> {
        let at = usize::from(replica.0);
        let (config, stages) = &self.files[at];
        self.children[at] = Child::spawn(config, stages, None)?;
        Ok(())
    }

    /// Stops all in good order: `leader` first, which hands over to those that are still there, and `restarted` last,
    /// which may have something to catch up with.
    pub(super) fn stop(
        &mut self,
        leader: Option<ReplicaId>,
        restarted: Option<ReplicaId>,
    ) -> Result<Vec<Option<StateDigest>>, Ended> {
        // One that was started again may still be reading its log, and is stopped when it has done so.
        let members = self.children.iter_mut().enumerate().filter(|(at, _)| Some(*at) != self.removed);
        wait_until_serving(members.map(|(_, child)| child).collect())?;
        if restarted.is_some() || self.removed.is_some() {
            self.settle();
        }
        let mut order: Vec<usize> = (0..self.children.len()).filter(|at| Some(*at) != self.removed).collect();
        order.sort_by_key(|at| {
            let replica = Some(ReplicaId(*at as u8));
            if replica == leader { 0 } else { 1 + u8::from(replica == restarted) }
        });
        for at in order {
            self.children[at].stop()?;
        }
        Ok(state_digests(&mut self.children))
    }

    /// Where a stopped replica left its latencies.
    pub(super) fn stages(&self, replica: ReplicaId) -> &PathBuf {
        &self.files[usize::from(replica.0)].1
    }

    /// How many members there are.
    pub(super) fn len(&self) -> usize {
        self.children.len() - usize::from(self.removed.is_some())
    }
}

/// Waits until all serve, and returns where; one that ends before is why the others wait.
fn wait_until_serving(mut children: Vec<&mut Child>) -> Result<Vec<String>, Ended> {
    let until = Instant::now() + SERVING_WITHIN;
    loop {
        let mut addresses = Vec::new();
        for child in &mut children {
            addresses.extend(child.serving(SERVING_ASKED)?.map(str::to_owned));
        }
        if addresses.len() == children.len() {
            return Ok(addresses);
        }
        if Instant::now() >= until {
            let missing = children.len() - addresses.len();
            let why = format!("{missing} replicas do not serve after {SERVING_WITHIN:?}");
            return Err((why, Exit::Internal));
        }
    }
}

/// Writes the configurations and formats the data directories: one cluster, one secret.
fn format(
    sizing: &Sizing,
    domains: &DomainRegistry,
    allow_faults: bool,
) -> Result<(Vec<(PathBuf, PathBuf)>, Agreed), Ended> {
    let entropy = Entropy::draw();
    let entropy = entropy.map_err(|error| (format!("drawing random seeds: {error}"), Exit::Host))?;
    let (mut files, mut of_all) = (Vec::new(), None);
    if sizing.configs.len() > 1 {
        let path = sizing.secret_file();
        create_secret(&path).map_err(|error| (format!("{}: {error}", path.display()), Exit::Host))?;
    }
    for config in &sizing.configs {
        let path = sizing.directory.join(format!("replica-{}.toml", config.replica));
        let config =
            &Config { rehearsal: config::Rehearsal { allow_faults, ..config.rehearsal }, ..config.clone() };
        let text = toml::to_string(config).map_err(|error| (error.to_string(), Exit::Internal))?;
        fs::write(&path, &text).map_err(|error| (format!("{}: {error}", path.display()), Exit::Host))?;
        let file = ConfigFile::parse(&text, &path.display().to_string());
        let file = file.map_err(|error| (error.to_string(), Exit::Internal))?;
        let agreed = FormatArgs {
            replicas: sizing.founders as u8,
            warden_capacity: sizing.warden_capacity,
            shards: Some(config.cores.shard_count() as u16),
            cluster: Some(entropy.cluster.0),
            routing_seed: Some(entropy.routing_seed),
            body_seed: Some(entropy.body_seed),
            ..FormatArgs::default()
        };
        if files.len() < sizing.founders {
            let formatted = boot::format(&file, &agreed, boot::NewDisk::First, domains);
            of_all = Some(formatted.map_err(|error| (error.to_string(), error.exit()))?.agreed);
        }
        files.push((path, sizing.directory.join(format!("stages-{}.json", config.replica))));
    }
    Ok((files, of_all.expect("a cluster begins with a replica")))
}

const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(30);
/// A replica that hangs is never level with the others.
const FOUND_OUT_WITHIN: Duration = Duration::from_secs(3);
const SERVING_WITHIN: Duration = Duration::from_secs(60);
const SERVING_ASKED: Duration = Duration::from_millis(20);
const LEADER_WITHIN: Duration = Duration::from_secs(5);
