//! `[federation]`: where the replicas are, and the secret that they share.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use assize_node::bootstrap::{Founders, Hazard};
use assize_node::{ElectionTimes, Secret};
use assize_wire::{List, ReplicaId, ReplicaSet};
use serde::{Deserialize, Serialize};

use super::address::{Address, AddressError};
use super::error::ConfigError;
use super::{Config, ConfigFile, units};
use assize_node::agreed::Agreed;

/// `[federation]`: the other replicas. With one replica it may be missing.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct FederationSection {
    /// Where core 0 of each replica listens for peers, this one included.
    pub replicas: Vec<Peer>,
    /// The file with the cluster's secret, as `assize secret` makes it.
    pub secret_file: PathBuf,
    /// Whether reads are answered by leases, without asking the other replicas (rule P11).
    pub leases: bool,
    /// For how long a leader may be silent before this replica stands for election, in nanoseconds.
    #[serde(
        deserialize_with = "units::deserialize_duration_ns",
        serialize_with = "units::serialize_duration_ns"
    )]
    pub election_timeout: u64,
    /// What carries the bytes between replicas.
    pub transport: Transport,
    /// The RDMA device: `NAME`, or `NAME:PORT` for another port than its first.
    pub rdma_device: String,
    /// The entry of that port's table of addresses. With -1 each attempt chooses one.
    pub rdma_gid_index: i16,
    /// On RoCE v2 it is the byte of IP with DSCP and ECN.
    pub rdma_traffic_class: u8,
    /// On Ethernet it is the priority of the VLAN.
    pub rdma_service_level: u8,
    /// The entry of the port's table of partitions.
    pub rdma_pkey_index: u16,
    /// When the device sends a packet again, in nanoseconds.
    #[serde(
        deserialize_with = "units::deserialize_duration_ns",
        serialize_with = "units::serialize_duration_ns"
    )]
    pub rdma_ack_timeout: u64,
}

/// `federation.transport`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Transport {
    /// TCP alone.
    #[default]
    Tcp,
    /// RDMA to the peers that have it too, and else TCP.
    Rdma,
}

/// An entry of `federation.replicas`: `host:port` for the replica whose id is its place in the list, or `ID=host:port`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Peer {
    /// None if its place says it.
    pub id: Option<u8>,
    /// Where it is.
    pub address: Address,
}

impl From<Address> for Peer {
    fn from(address: Address) -> Peer {
        Peer { id: None, address }
    }
}

impl TryFrom<String> for Peer {
    type Error = AddressError;

    fn try_from(text: String) -> Result<Peer, AddressError> {
        let with_id = text.split_once('=').and_then(|(id, address)| Some((id.trim().parse().ok()?, address)));
        match with_id {
            Some((id, address)) => Ok(Peer { id: Some(id), address: address.trim().parse()? }),
            None => text.parse::<Address>().map(Peer::from),
        }
    }
}

impl From<Peer> for String {
    fn from(Peer { id, address }: Peer) -> String {
        id.map_or(address.to_string(), |id| format!("{id}={address}"))
    }
}

impl FederationSection {
    /// The times of elections, leases and readiness.
    #[must_use]
    pub fn election_times(&self) -> ElectionTimes {
        ElectionTimes::with_timeout(self.election_timeout)
    }

    /// The device, if RDMA is on.
    #[must_use]
    pub fn rdma(&self) -> Option<&str> {
        (self.transport == Transport::Rdma).then_some(&self.rdma_device)
    }

    /// The entries by id.
    pub fn peers(&self) -> impl Iterator<Item = (ReplicaId, &Peer)> {
        (0..=u8::MAX).zip(&self.replicas).map(|(place, peer)| (ReplicaId(peer.id.unwrap_or(place)), peer))
    }

    /// The addresses of each member, the likelier one first (M19). An entry with an id comes before the list, and the
    /// list comes before an entry without one, which says where the cluster began.
    #[must_use]
    pub fn addresses(&self, list: Option<&List>) -> BTreeMap<ReplicaId, Vec<Address>> {
        let mut all: BTreeMap<ReplicaId, Vec<Address>> = BTreeMap::new();
        for member in list.iter().flat_map(|list| &list.members) {
            all.insert(member.id, vec![member.address.clone().into()]);
        }
        for (id, peer) in self.peers().filter(|(id, _)| list.is_none_or(|list| list.member(*id).is_some())) {
            let addresses: &mut Vec<Address> = all.entry(id).or_default();
            if !addresses.contains(&peer.address) {
                addresses.insert(if peer.id.is_some() { 0 } else { addresses.len() }, peer.address.clone());
            }
        }
        all
    }
}

impl Config {
    /// Whether the replica has peers, by its newest list or else by this configuration.
    #[must_use]
    pub fn has_peers(&self, list: Option<&List>) -> bool {
        list.map_or(self.federation.replicas.len(), |list| list.members.len()) > 1
    }

    /// This replica, and those that it asks if its disk is empty.
    #[must_use]
    pub fn founders(&self) -> ReplicaSet {
        self.federation.peers().map(|(id, _)| id).chain([self.replica_id()]).collect()
    }

    /// With whom this replica could found a cluster, if its disk were empty.
    #[must_use]
    pub fn could_found(&self) -> Founders {
        self.cluster.as_ref().map_or_else(Founders::default, |_| Founders::of(self.founders()))
    }

    /// The same without the entries of members that are still to be added (F13). `founders` is how many replicas the
    /// cluster was formatted for, and its members have never changed.
    #[must_use]
    pub fn without_newcomers(&self, founders: u8) -> Config {
        let mut config: Config = self.clone();
        if self.names_newcomers(founders) {
            let mut present: Vec<(ReplicaId, &Peer)> =
                self.federation.peers().filter(|(id, _)| id.0 < founders).collect();
            // The place of an entry may be its id.
            present.sort_by_key(|(id, _)| *id);
            config.federation.replicas = present.into_iter().map(|(_, peer)| peer.clone()).collect();
        }
        config
    }

    fn names_newcomers(&self, founders: u8) -> bool {
        let present: usize = self.federation.peers().filter(|(id, _)| id.0 < founders).count();
        self.cluster.is_some() && present == usize::from(founders) && self.federation.replicas.len() > present
    }

    /// What would go wrong if this member of `list` started with an empty disk (F11). Without `[cluster]` it would
    /// only refuse to start.
    #[must_use]
    pub fn hazard(&self, list: &List) -> Option<Hazard> {
        self.cluster.as_ref()?;
        // An entry with an id may differ from the list on purpose (M19).
        let is_present = |(id, peer): &(ReplicaId, &Peer)| {
            let listed = list.member(*id).map(|member| Address::from(member.address.clone()));
            peer.id.is_some() || listed.as_ref() == Some(&peer.address)
        };
        let named: ReplicaSet = self.federation.peers().filter(is_present).map(|(id, _)| id).collect();
        Hazard::of(self.replica_id(), self.founders(), named, list)
    }
}

impl Default for FederationSection {
    fn default() -> FederationSection {
        FederationSection {
            replicas: Vec::new(),
            secret_file: PathBuf::from("assize-secret"),
            leases: false,
            election_timeout: ElectionTimes::DEFAULT.timeout_ns,
            transport: Transport::Tcp,
            rdma_device: String::new(),
            rdma_gid_index: -1,
            rdma_traffic_class: 0,
            rdma_service_level: 0,
            rdma_pkey_index: 0,
            rdma_ack_timeout: 16_000_000,
        }
    }
}

impl ConfigFile {
    /// The rules of `[federation]`. Once there is a list, it says who the members are. Pure.
    pub(super) fn check_federation(
        &self,
        agreed: Option<&Agreed>,
        list: Option<&List>,
    ) -> Result<(), ConfigError> {
        let federation = &self.config.federation;
        if federation.rdma().is_some_and(str::is_empty) {
            let accepted =
                "a name that `ibv_devices` lists, since federation.transport is \"rdma\"".to_owned();
            return Err(self.source.refuse("federation.rdma_device", "no name".to_owned(), accepted));
        }
        if !(-1..=255).contains(&federation.rdma_gid_index) {
            return Err(self.source.refuse(
                "federation.rdma_gid_index",
                federation.rdma_gid_index.to_string(),
                "-1 to 255".to_owned(),
            ));
        }
        self.within("federation.rdma_service_level", federation.rdma_service_level.into(), 0, 15)?;
        // A shorter timeout would shorten the leases, which must be the same at each start (P11).
        let timeouts = ElectionTimes::DEFAULT.timeout_ns..=10_000_000_000;
        if !timeouts.contains(&federation.election_timeout) {
            let [found, least, most] = [federation.election_timeout, *timeouts.start(), *timeouts.end()]
                .map(units::show_duration_ns);
            return Err(self.source.refuse(
                "federation.election_timeout",
                found,
                format!("{least} to {most}"),
            ));
        }
        let given = federation.replicas.len();
        let is_growing = agreed.is_some_and(|agreed| self.config.names_newcomers(agreed.replicas));
        let wanted = agreed.filter(|_| !is_growing).map(|agreed| usize::from(agreed.replicas));
        let accepted = match wanted {
            _ if list.is_some() => None,
            _ if given == 0 && wanted.is_none_or(|wanted| wanted == 1) => None,
            Some(wanted) if wanted == given => None,
            Some(1) => Some("1 address or none, as the cluster was formatted for one replica".to_owned()),
            Some(wanted) => Some(format!(
                "{wanted} addresses, by replica, this one included, as the cluster was formatted for {wanted} replicas"
            )),
            // F11: an empty member asks any number of others. Only a founding needs a certain number.
            None if self.config.cluster.is_some() => None,
            None if matches!(given, 1 | 3 | 5)
                || federation.replicas.iter().any(|peer| peer.id.is_some()) =>
            {
                None
            }
            None => Some("1, 3 or 5 addresses, by replica, this one included".to_owned()),
        };
        if let Some(accepted) = accepted {
            return Err(self.source.refuse("federation.replicas", format!("{given} addresses"), accepted));
        }
        for (index, (id, Peer { address, .. })) in federation.peers().enumerate() {
            let refuse = |found: String, accepted: &str| {
                Err(self.source.refuse(&format!("federation.replicas[{index}]"), found, accepted.to_owned()))
            };
            let before = || federation.peers().take(index);
            if address.port == 0 {
                let accepted = "the port of the replica's listen.federation, not 0: its peers must know it";
                return refuse("port 0".to_owned(), accepted);
            }
            if before().any(|(_, other)| other.address == *address) {
                return refuse(format!("{address} again"), "an address of its own for each replica");
            }
            if before().any(|(other, _)| other == id) {
                return refuse(format!("replica {id} again"), "one address for each replica");
            }
            if list.is_none() && wanted.is_some_and(|wanted| usize::from(id.0) >= wanted) {
                return refuse(
                    format!("replica {id}"),
                    "a member of the cluster: `assizectl members add` adds one",
                );
            }
        }
        Ok(())
    }

    /// The rules of the port for peers, for a replica that has some.
    pub(super) fn check_peer_port(&self) -> Result<(), ConfigError> {
        let Config { listen, cores, .. } = &self.config;
        let last = cores.assignments.len() - 1;
        if listen.federation.port == 0 {
            let accepted = "a port, not 0: the other replicas must know it".to_owned();
            return Err(self.source.refuse("listen.federation", "port 0".to_owned(), accepted));
        }
        if listen.federation.of_core(last).is_some() {
            return Ok(());
        }
        let found = format!("port {} for core 0, so core {last} would have none", listen.federation.port);
        let accepted = format!("a port up to {}, as each core listens on its own", 65_535 - last);
        Err(self.source.refuse("listen.federation", found, accepted))
    }

    /// Reads the cluster's secret, and a second one while it is being replaced.
    ///
    /// # Errors
    /// It cannot be read, others may read it, or it is not 64 hexadecimal digits.
    pub fn secrets(&self) -> Result<Vec<Secret>, ConfigError> {
        let path = &self.config.federation.secret_file;
        read_secret(path).map_err(|error| {
            let accepted = "a file with 64 hexadecimal digits, the same for all replicas and readable by nobody else; \
                            `assize secret FILE` makes one";
            let found = format!("{}: {error}", path.display());
            self.source.refuse("federation.secret_file", found, accepted.to_owned())
        })
    }

    /// The one of them that this replica proves.
    ///
    /// # Errors
    /// As [`ConfigFile::secrets`].
    pub fn secret(&self) -> Result<Secret, ConfigError> {
        Ok(self.secrets()?.swap_remove(0))
    }
}

/// Why a file does not hold a secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// It cannot be read or written.
    #[error(fmt = secret_io)]
    Io(io::Error),
    /// Everybody on this machine may read or change it.
    #[error("others may use it (mode {mode:o}): `chmod 600` it")]
    Open {
        /// Its permissions.
        mode: u32,
    },
    /// It is not 64 hexadecimal digits.
    #[error("not 64 hexadecimal digits on each of one or two lines")]
    Malformed,
}

fn secret_io(error: &io::Error, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match error.kind() {
        io::ErrorKind::AlreadyExists => {
            f.write_str("it is there already and may be a cluster's: keep it, or choose another name")
        }
        _ => write!(f, "{error}"),
    }
}

/// The secret in a file, and a second one while it is being replaced.
///
/// # Errors
/// [`SecretError`]
pub fn read_secret(path: &Path) -> Result<Vec<Secret>, SecretError> {
    let mode = fs::metadata(path).map_err(SecretError::Io)?.mode() & 0o777;
    if mode & 0o007 != 0 {
        return Err(SecretError::Open { mode });
    }
    let text = fs::read_to_string(path).map_err(SecretError::Io)?;
    let secrets: Option<Vec<Secret>> =
        text.trim_start_matches('\u{feff}').split_whitespace().map(parse_secret).collect();
    secrets.filter(|secrets| matches!(secrets.len(), 1 | 2)).ok_or(SecretError::Malformed)
}

fn parse_secret(text: &str) -> Option<Secret> {
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else { return None };
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|digit| digit as u8);
    let bytes: Option<Vec<u8>> =
        pairs.iter().map(|[high, low]| Some(digit(*high)? << 4 | digit(*low)?)).collect();
    bytes?.try_into().ok().map(Secret)
}

/// Draws a secret into a new file that only its owner may read. A file that is there is left alone.
///
/// # Errors
/// The file is there, or cannot be written; the system has no random source.
pub fn create_secret(path: &Path) -> Result<(), SecretError> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(|error| SecretError::Io(io::Error::other(error.to_string())))?;
    let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let mut options = OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(0o600).open(path).map_err(SecretError::Io)?;
    file.write_all(format!("{digits}\n").as_bytes()).and_then(|()| file.sync_all()).map_err(SecretError::Io)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_secret_that_was_made_is_read_and_never_made_twice() {
        let folder = tempfile::tempdir().unwrap();
        let (one, two) = (folder.path().join("one"), folder.path().join("two"));
        create_secret(&one).unwrap();
        create_secret(&two).unwrap();
        let secret = read_secret(&one).unwrap();
        assert_ne!(secret, read_secret(&two).unwrap());
        assert!(
            matches!(create_secret(&one), Err(SecretError::Io(error)) if error.kind() == io::ErrorKind::AlreadyExists)
        );
        assert_eq!(read_secret(&one).unwrap(), secret);
    }

    #[test]
    fn a_secret_that_others_may_read_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secret");
        create_secret(&path).unwrap();
        for (mode, accepted) in [(0o600, true), (0o440, true), (0o400, true), (0o644, false), (0o606, false)]
        {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            let read = read_secret(&path);
            assert_eq!(read.is_ok(), accepted, "{mode:o}: {read:?}");
        }
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        let text = format!("[federation]\nsecret_file = {path:?}\n");
        let error = ConfigFile::parse(&text, "r0.toml").unwrap().secrets().unwrap_err();
        assert!(error.line == Some(2) && error.found.contains("mode 644"), "{error}");
    }

    #[test]
    fn what_is_no_secret_is_refused() {
        let digits = "0123456789abcdefABCDEF".repeat(4);
        assert_eq!(parse_secret(&digits[..64]).unwrap().0[..4], [0x01, 0x23, 0x45, 0x67]);
        for text in ["", "00", &digits[..63], &digits[..66], &"g".repeat(64), &"é".repeat(32)] {
            assert!(parse_secret(text).is_none(), "{text}");
        }
    }

    #[test]
    fn m19_an_entry_with_an_id_comes_before_the_list_and_one_without_after_it() {
        use assize_wire::members::{Member, Parameters, Wish};
        let text = "federation.replicas = ['a:1', 'b:1', 'c:1', '5 = e:2']";
        let federation = ConfigFile::parse(text, "replica.toml").unwrap().config.federation;
        let member = |(id, at): (u8, &str)| Member {
            id: ReplicaId(id),
            votes: true,
            wish: Wish::Vote,
            address: at.parse::<Address>().unwrap().into(),
            joined: Default::default(),
            disk: Default::default(),
        };
        let list = List {
            number: 4,
            next_id: 6,
            parameters: Parameters { copies: None, ttl_ns: 1, warden_capacity: 1, entity_capacity: 1 },
            keys_known_from: Default::default(),
            members: [(0, "a:1"), (2, "d:1"), (5, "e:1")].map(member).into(),
        };
        let shown = |(id, at): (ReplicaId, Vec<Address>)| {
            format!("{id} {}", at.into_iter().map(String::from).collect::<Vec<_>>().join(" "))
        };
        let found: Vec<String> = federation.addresses(Some(&list)).into_iter().map(shown).collect();
        assert_eq!(found, ["0 a:1", "2 d:1 c:1", "5 e:2 e:1"]);
    }
}
