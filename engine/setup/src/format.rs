//! Makes a data directory a replica's: its first superblock, with the agreed parameters.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use assize_device::owner::Owner;
use assize_device::{DataDirectory, DeviceOptions, DirectoryError, Place};
use assize_node::agreed::Agreed;
use assize_wal::DeviceError;
use assize_wal::formatted::{Formatted, formatted};
use assize_wal::superblock::{Superblock, SuperblockStore};
use assize_wire::Speaks;
use assize_wire::manifest::ChosenList;
use assize_wire::peer::{Generation, Generations};

use crate::config::{ConfigError, ConfigFile, Cpu, Entropy};
use crate::filesystem::filesystem;
use crate::tables::{TablesTooLarge, check_tables};

/// What a data directory is made for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewDisk {
    /// A replica that is new.
    First,
    /// A replica whose disk was lost: it has no vote until the others have told it enough (R3).
    Rejoins,
}

/// Why a data directory is not formatted. Nothing that was there before is changed.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// The configuration is refused.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The configuration has addresses of so many replicas, and the cluster is to have another number.
    #[error(
        "[federation] replicas has {addresses} addresses, and --replicas is {replicas}: format with --replicas \
         {addresses}, or correct the addresses"
    )]
    Replicas {
        /// In the configuration.
        addresses: usize,
        /// As it was asked for.
        replicas: u8,
    },
    /// This host has not the memory for it.
    #[error("{0}: format with smaller capacities, or on a host with more memory")]
    Tables(TablesTooLarge),
    /// The data directory cannot be used.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// A reboot would empty it.
    #[error(
        "{0} is stored in memory, so a reboot would lose every answered event. Choose a directory on a disk. For a \
         test, set ASSIZE_VOLATILE_DATA=1"
    )]
    InMemory(PathBuf),
    /// It holds a replica already.
    #[error(
        "{0} holds a replica already: its state would be lost. Choose another data_directory, or remove this one \
         yourself if you are sure"
    )]
    AlreadyFormatted(PathBuf),
    /// A single replica has nobody to tell it what it promised and accepted.
    #[error(
        "the only replica of its cluster has nobody to tell it what it promised and accepted: restore a backup as \
         a new cluster, or format without --rejoin"
    )]
    NobodyToRejoin,
    /// A clock that agrees with the others could expire every key.
    #[error("--warden-ttl is below --clock-skew, so a change of the leader could expire every key: raise it")]
    TtlBelowSkew,
    /// A read or write failed.
    #[error(transparent)]
    Device(#[from] DeviceError),
    /// The operating system refused something else.
    #[error("{0}: {1}")]
    Io(&'static str, io::Error),
}

/// Writes the first superblock of the replica that `config` describes, on a host that has these CPUs. A format that was
/// cut off before its first copy was whole is started over; nothing else that is there is touched. A disk that rejoins
/// a cluster whose members have changed is given the newest list.
///
/// # Errors
/// [`FormatError`]
pub fn format(
    config: &ConfigFile,
    (agreed, list): (&Agreed, Option<&ChosenList>),
    state_bytes_max: usize,
    disk: NewDisk,
    cpus: &BTreeSet<Cpu>,
    device: &DeviceOptions,
) -> Result<(), FormatError> {
    let addresses = config.config.federation.replicas.len();
    // Of a replica that rejoins the number is the cluster's, unless nothing was said of it.
    let is_chosen = disk == NewDisk::First || agreed.replicas == 1;
    if is_chosen && list.is_none() && matches!(addresses, 3 | 5) && addresses != usize::from(agreed.replicas)
    {
        return Err(FormatError::Replicas { addresses, replicas: agreed.replicas });
    }
    // Clusters that have such a TTL must still get new disks.
    if disk == NewDisk::First && list.is_none() && agreed.warden_ttl_ns < agreed.clock_skew_ns_max {
        return Err(FormatError::TtlBelowSkew);
    }
    let members = agreed.members(list.map(|list| &**list));
    let is_sole_voter = members.is_alone() || members.is_sole_voter(config.config.replica_id());
    if disk == NewDisk::Rejoins && is_sole_voter {
        return Err(FormatError::NobodyToRejoin);
    }
    config.validate_under(cpus, Some(agreed), list.map(|list| &**list))?;
    // A cluster's defaults are the same on every host, and few clusters ever fill them.
    match check_tables(&agreed.under(list.map(|list| &**list)), &config.config.memory, state_bytes_max) {
        Err(tables) if tables.at_once || !tables.are_default => return Err(FormatError::Tables(tables)),
        _ => {}
    }
    let replica = config.config.replica_id();
    let entropy = Entropy::draw()
        .map_err(|error| FormatError::Io("drawing a random key", io::Error::other(error.to_string())))?;
    let root = &config.config.data_directory;
    check_durable(root, config.config.rehearsal.volatile_data)?;
    let owner = Owner::of(root);
    let mut directory = DataDirectory::open(root, true)?;
    directory.trace(device.tracer.clone());
    match formatted(&mut directory)? {
        Formatted::No | Formatted::Unfinished => {}
        Formatted::Yes(_) | Formatted::Corrupt(_) => return Err(FormatError::AlreadyFormatted(root.clone())),
    }
    let mut generations = Generations::default();
    generations.learn(replica, generation_now(disk)?);
    // A cluster of the release before may have to take this disk in, and may go back to its program.
    let joins = disk == NewDisk::Rejoins || list.is_some();
    let lock = if joins { Speaks::THIS.lowest } else { Speaks::THIS.highest };
    let mut first = Superblock {
        generations,
        rejoins: disk == NewDisk::Rejoins,
        parameters: agreed.locked(lock),
        ..Superblock::first(agreed.cluster, replica, entropy.record_key, config.config.log.segment_bytes)
    };
    list.into_iter().for_each(|list| first.adopt(list.clone()));
    SuperblockStore::format(first).drive(|copy, blocks| directory.write_superblock(copy, blocks))?;
    let made = [root.join("lock"), Place::Superblock(0).path(root), Place::Superblock(1).path(root)];
    let given = made.iter().try_for_each(|file| owner.give(file)).and_then(|()| owner.give_folders());
    given.map_err(|error| FormatError::Io("giving the data directory to its owner", error))
}

/// Refuses a data directory that lies in memory, unless that `is_allowed` (H11).
///
/// # Errors
/// [`FormatError::InMemory`]
pub fn check_durable(data: &Path, is_allowed: bool) -> Result<(), FormatError> {
    if !is_allowed && filesystem(data).is_memory {
        return Err(FormatError::InMemory(data.to_owned()));
    }
    Ok(())
}

/// A disk is known by when it was formatted: so the one of two that is later tells what was lost with the other.
fn generation_now(disk: NewDisk) -> Result<Generation, FormatError> {
    let clock = |error| FormatError::Io("reading the wall clock", io::Error::other(error));
    let since = SystemTime::now().duration_since(UNIX_EPOCH).map_err(clock)?;
    let now_ns = since.as_nanos() as u64;
    Ok(match disk {
        NewDisk::First => Generation::first(now_ns),
        NewDisk::Rejoins => Generation::rejoined(now_ns),
    })
}
