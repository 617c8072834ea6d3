//! The operator's folder. The operator edits `replica.toml`, `environment` and `tls/access.toml` there. Each run makes
//! the bundles anew from those.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{DirBuilder, File};
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use assize_domain::DomainRegistry;
use assize_gate::issue::Order;
use assize_tools::aside::say;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::credentials::{Credentials, Sources};
use super::{Bundle, ETC, Failure, NewCluster, STATE, read, replace};
use crate::config::{Address, Config, ConfigFile, create_secret};

/// `hosts.toml`: which host has which id.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Hosts {
    deployment: String,
    next_id: u8,
    pub(super) ids: BTreeMap<String, u8>,
}

pub(super) struct Plan {
    pub(super) directory: PathBuf,
    /// As they were last rolled out.
    pub(super) before: Hosts,
    pub(super) hosts: Hosts,
    config: Config,
    /// Two rollouts at once would each restart a replica.
    _lock: File,
}

impl Plan {
    /// Makes what the folder lacks, and all bundles.
    pub(super) fn write(command: &NewCluster, domains: &DomainRegistry) -> Result<Plan, Failure> {
        let directory: PathBuf = command.directory.clone();
        let (listed, shared, tls) =
            (directory.join("hosts.toml"), directory.join("replica.toml"), directory.join("tls"));
        let before: Hosts = if listed.exists() { toml::from_str(&read(&listed)?)? } else { Hosts::default() };
        let mut hosts: Hosts = before.with(&command.hosts)?;
        let text: String =
            if shared.exists() { read(&shared)? } else { first_configuration(command, domains) };
        let file = ConfigFile::parse(&text, &shared.display().to_string())?;
        let shards: Option<u16> = file
            .config
            .cluster
            .as_ref()
            .ok_or("replica.toml needs its section [cluster]")?
            .format_args(&file)?
            .shards;
        let backup: Option<&String> = file.config.backup.as_ref().map(|backup| &backup.to);
        if command.shards.or(shards) != shards || command.backup.as_ref().or(backup) != backup {
            Err(format!("--shards and --backup count only for a new folder: edit {}", shared.display()))?;
        }
        let credentials: Credentials = credentials_for(&file.config, command)?;

        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&directory)
            .map_err(|error| format!("{}: {error}", directory.display()))?;
        let lock = File::open(&directory)?;
        if let Err(std::fs::TryLockError::WouldBlock) = lock.try_lock() {
            Err(format!("another `cluster apply` runs on {}", directory.display()))?;
        }

        let due = hosts.ids.iter().filter(|(host, _)| command.renew || !before.ids.contains_key(*host));
        let replicas: Vec<String> = due.map(|(host, id)| format!("{id}={host}")).collect();
        let clients: Vec<String> =
            ["operator", "client"].into_iter().filter(|_| command.renew).map(str::to_owned).collect();
        if !replicas.is_empty() {
            Order { replicas, clients, ..Order::for_days(400) }
                .issue(&tls)
                .map_err(|why| why.to_string().replace("--replicas", "--hosts"))?;
        }
        if hosts.deployment.is_empty() {
            hosts.deployment = assize_tls::sha256(read(&tls.join("authority.pem"))?.as_bytes());
        }

        replace(&shared, &text, |_| Ok(()))?;
        if backup.is_some() {
            create_backup_key(&directory)?;
        }
        if let Some(text) = &credentials.text {
            replace(&directory.join("environment"), text, |_| Ok(()))?;
        }
        for note in &credentials.notes {
            say(note);
        }
        let plan = Plan { directory, before, hosts, config: file.config, _lock: lock };
        for (host, id) in plan.hosts.ids.iter().chain(plan.last_to_leave()) {
            replace(
                &plan.bundle_of(host),
                &toml::to_string(&plan.bundle(host, *id, text.parse()?)?)?,
                |_| Ok(()),
            )?;
        }
        Ok(plan)
    }

    /// From now on these hosts have their ids.
    pub(super) fn commit(&self) -> Result<(), Failure> {
        replace(&self.directory.join("hosts.toml"), &toml::to_string(&self.hosts)?, |_| Ok(()))
    }

    /// Whether hosts come or go.
    pub(super) fn changes_hosts(&self) -> bool {
        !self.before.ids.is_empty() && self.before.ids != self.hosts.ids
    }

    /// The hosts that leave, if none stays. They get a bundle, too, because newcomers wait for a member's file (F13).
    pub(super) fn last_to_leave(&self) -> impl Iterator<Item = (&String, &u8)> {
        let any_stays: bool = self.before.ids.keys().any(|host| self.hosts.ids.contains_key(host));
        self.before.ids.iter().filter(move |_| !any_stays)
    }

    pub(super) fn federation_port(&self) -> u16 {
        self.config.listen.federation.port
    }

    /// `[listen] http` of this host.
    pub(super) fn http_of(&self, host: &str) -> Address {
        let shared: Address = self.config.listen.http.clone().expect("no bundle is written without it");
        Address { host: own_listen_host(host).map_or(shared.host, str::to_owned), port: shared.port }
    }

    pub(super) fn bundle_of(&self, host: &str) -> PathBuf {
        self.directory.join(format!("{host}.bundle"))
    }

    /// The hosts, as `[federation] replicas` has them.
    pub(super) fn entries(&self) -> Vec<String> {
        let port: u16 = self.config.listen.federation.port;
        self.hosts
            .ids
            .iter()
            .map(|(host, id)| format!("{id}={}", Address { host: host.clone(), port }))
            .collect()
    }

    /// Beside the hosts: the operator's learners, and the last members to leave, whom newcomers must ask.
    fn named_in_files(&self) -> Vec<String> {
        let port: u16 = self.federation_port();
        let is_host = |id: u8| self.hosts.ids.values().any(|planned| *planned == id);
        let named = self.config.federation.replicas.iter();
        let learners = named.filter(|peer| peer.id.is_some_and(|id| !is_host(id))).cloned().map(String::from);
        let leaving =
            self.last_to_leave().map(|(host, id)| format!("{id}={}", Address { host: host.clone(), port }));
        self.entries().into_iter().chain(learners).chain(leaving).collect()
    }

    /// The value of `--http` for these hosts.
    pub(super) fn http<'a>(&self, hosts: impl IntoIterator<Item = &'a String>) -> String {
        let port: u16 = self.config.listen.http.as_ref().map_or(0, |http| http.port);
        hosts
            .into_iter()
            .map(|host| Address { host: host.clone(), port }.to_string())
            .collect::<Vec<String>>()
            .join(",")
    }

    fn bundle(&self, host: &str, id: u8, mut configuration: Table) -> Result<Bundle, Failure> {
        configuration.insert("replica".into(), id.into());
        let mut set = |section: &str, key: &str, value: Value| {
            configuration
                .entry(section)
                .or_insert(Table::new().into())
                .as_table_mut()
                .map(|section| section.insert(key.into(), value))
        };
        set("federation", "replicas", self.named_in_files().into());
        let listen = &self.config.listen;
        let http: &Address = listen.http.as_ref().ok_or("replica.toml needs [listen] http")?;
        if let Some(own) = own_listen_host(host) {
            for (key, port) in
                [("client", listen.client.port), ("federation", listen.federation.port), ("http", http.port)]
            {
                set("listen", key, Address { host: own.to_owned(), port }.to_string().into());
            }
        }
        let own: String = format!("tls/replica-{id}.pem");
        let mut files: BTreeMap<String, String> = BTreeMap::new();
        let optional = ["backup-key", "environment"]
            .into_iter()
            .filter(|name| self.directory.join(name).exists())
            .map(|name| (name, name));
        for (name, from) in
            [("replica.pem", &*own), ("access.toml", "tls/access.toml"), ("secret", "tls/assize-secret")]
                .into_iter()
                .chain(optional)
        {
            files.insert(name.to_owned(), read(&self.directory.join(from))?);
        }
        Ok(Bundle { deployment: self.hosts.deployment.clone(), configuration, files })
    }
}

impl Hosts {
    /// A host keeps its id, and no id is given out twice.
    fn with(&self, named: &[String]) -> Result<Hosts, Failure> {
        let (mut next, named) =
            (self.clone(), named.iter().map(|host| host.trim().to_lowercase()).collect::<Vec<String>>());
        if named.is_empty() && !self.ids.is_empty() {
            return Ok(next);
        }
        if ![1, 3, 5].contains(&named.len())
            || named.iter().collect::<BTreeSet<_>>().len() < named.len()
            || named.iter().any(|host| host.contains(['@', '+']))
        {
            Err(
                "--hosts takes 1, 3 or 5 different hosts, such as a,b,c. The user for ssh belongs in ~/.ssh/config",
            )?;
        }
        next.ids.retain(|host, _| named.contains(host));
        for host in named.into_iter().filter(|host| !self.ids.contains_key(host)) {
            next.ids.insert(host, next.next_id);
            next.next_id = next.next_id.checked_add(1).ok_or("the cluster has used all its ids")?;
        }
        Ok(next)
    }
}

fn first_configuration(command: &NewCluster, domains: &DomainRegistry) -> String {
    let backup = command
        .backup
        .as_deref()
        .map(|to| format!("\n[backup]\nto = {}\nkey_file = \"{ETC}/backup-key\"\n", Value::from(to)));
    let logic: String = crate::boot::newest_logic(domains)
        .iter()
        .map(|(name, version)| format!("{name} = {version}\n"))
        .collect();
    format!(
        include_str!("replica.toml.in"),
        etc = ETC,
        state = STATE,
        shards = command.shards.unwrap_or(4),
        backup = backup.unwrap_or_default(),
        logic = logic
    )
}

/// Several loopback addresses share one machine, and 0.0.0.0 does not cover IPv6.
fn own_listen_host(host: &str) -> Option<&str> {
    match host.parse::<IpAddr>().ok()? {
        ip if ip.is_loopback() => Some(host),
        IpAddr::V6(_) => Some("::"),
        IpAddr::V4(_) => None,
    }
}

fn credentials_for(config: &Config, command: &NewCluster) -> Result<Credentials, Failure> {
    let path: PathBuf = command.directory.join("environment");
    let archive = config.backup.iter().map(|backup| backup.to.as_str());
    let restored = config.cluster.iter().map(|cluster| cluster.restore.as_str());
    let shell =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    Credentials::of(Sources {
        places: archive.chain(restored).collect(),
        shell: shell.collect(),
        stored: path.exists().then(|| read(&path)).transpose()?,
        path: &path,
        renews: command.backup.is_some(),
    })
}

fn create_backup_key(directory: &Path) -> Result<(), Failure> {
    let key: PathBuf = directory.join("backup-key");
    if !key.exists() {
        create_secret(&key)?;
        say(format_args!("Keep a copy of {} elsewhere. Without it no backup can be read.", key.display()));
    }
    Ok(())
}
