//! Why a replica does not start: what happened, where, and what to do.

use std::fmt;
use std::io;
use std::path::PathBuf;

use assize_device::owner::Foreign;
use assize_device::{DirectoryError, JournalError};
use assize_setup::{FormatError, TablesTooLarge};
use assize_wal::DeviceError;
use assize_wal::operation::shortage_advice;
use assize_wal::recovery::RecoveryError;
use assize_wal::superblock::SuperblockError;

use crate::config::{AgreedError, ConfigError};
use crate::exit::Exit;

/// Why a replica cannot be formatted or started.
#[derive(Debug, thiserror::Error)]
pub enum BootError {
    /// The configuration is refused.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The agreed parameters are refused.
    #[error(transparent)]
    Agreed(AgreedError),
    /// The host cannot serve; the text is the doctor's.
    #[error("this host cannot serve:\n{0}run `assize doctor` for the whole picture")]
    Host(String),
    /// It has not the memory for what was agreed.
    #[error("{0}: a capacity cannot fall, so give the host more memory, lower [memory], or move the replica")]
    Tables(TablesTooLarge),
    /// The process may not open the files that its rings need.
    #[error(
        "the replicas of this process need {needed} open files together, and it may open {limit}: raise ulimit -n \
         (LimitNOFILE), or lower [limits] connections_max of the replicas that run already"
    )]
    OpenFiles {
        /// For all rings.
        needed: u64,
        /// The process's limit.
        limit: u64,
    },
    /// The data directory cannot be used.
    #[error(fmt = unusable_directory)]
    Directory(#[from] DirectoryError),
    /// It cannot be formatted.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A format of it was cut off before anything could be served from it.
    #[error(
        "{0} is not formatted: an `assize format` was cut off there, and nothing was ever served from it. Run \
         `assize format --config FILE` again"
    )]
    FormatUnfinished(PathBuf),
    /// Its newest list has dropped this replica (M18).
    #[error(
        "this replica was removed from its cluster. Nothing in {0} was deleted. To use the machine again, add it \
         with `assizectl members add`, and give it an empty data directory"
    )]
    Removed(PathBuf),
    /// An empty replica finds no directory (F4).
    #[error(
        "the data directory {0} is missing: mount its disk, or create it if this replica is to begin empty"
    )]
    NoDirectory(PathBuf),
    /// A single replica has nobody to be rebuilt from.
    #[error(
        "{0} holds the only voter of its cluster: nobody has another state to rebuild it from. Restore a backup"
    )]
    NobodyToRebuildFrom(PathBuf),
    /// It may hold the only copy of answered events, so it is not rebuilt (N13).
    #[error(
        "{0} is not rebuilt: a disk of this cluster was set back, and answered events may be left only here. Keep \
         it, and let the replica rejoin in a new directory"
    )]
    ToBeKept(PathBuf),
    /// This slot is in the active checkpoint: none of its events can be declared `fault`.
    #[error("slot {0} is evaluated already, and in a checkpoint: check --slot")]
    Evaluated(assize_wire::Slot),
    /// The superblock has no room for another event that is declared `fault`.
    #[error("255 events are declared since the last checkpoint: fix the domain")]
    TooManyDeclared,
    /// An option is missing that says which cluster is rejoined.
    #[error(
        "{0} is missing: a replica rejoins the cluster that its lost disk belonged to, so give --cluster, \
         --routing-seed, --body-seed and all other options as they were given to the other replicas"
    )]
    RejoinWithout(&'static str),
    /// Its superblock cannot be used.
    #[error("{0}: {1}")]
    Superblock(PathBuf, SuperblockError),
    /// The cluster is at domains, or at versions of their logic, that this program does not have; or has fewer domains.
    #[error(
        "the data directory needs {needed}, this program has {registered}: start a program with these domains, \
         these versions among them. If this program serves on the other replicas, `assize rebuild` takes their state"
    )]
    Domains {
        /// What evaluates from the checkpoint on.
        needed: String,
        /// What this program has.
        registered: String,
    },
    /// What was acknowledged cannot be read back (L5).
    #[error(transparent)]
    Recovery(RecoveryError),
    /// A read or write failed.
    #[error(transparent)]
    Device(#[from] DeviceError),
    /// A journal cannot be used.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// An address cannot be listened on.
    #[error("cannot listen on {address}: {error}; choose another {key}, or end what uses it")]
    Listen {
        /// Which one, as the configuration names it.
        key: &'static str,
        /// The address.
        address: String,
        /// Why.
        error: io::Error,
    },
    /// The operating system refused something else.
    #[error("{0}: {1}")]
    Io(&'static str, io::Error),
}

impl BootError {
    /// The process's exit code.
    #[must_use]
    pub fn exit(&self) -> Exit {
        match self {
            BootError::Removed(_) => Exit::Removed,
            BootError::NoDirectory(_) => Exit::DataDirectory,
            // H3: another start may succeed.
            BootError::Device(error) if error.is_shortage() => Exit::Host,
            BootError::Listen { error, .. } if error.raw_os_error().and_then(shortage_advice).is_some() => {
                Exit::Host
            }
            BootError::Agreed(AgreedError::Newer { .. }) => Exit::DataDirectory,
            BootError::Config(_)
            | BootError::Agreed(_)
            | BootError::Listen { .. }
            | BootError::Format(
                FormatError::Config(_)
                | FormatError::Replicas { .. }
                | FormatError::NobodyToRejoin
                | FormatError::TtlBelowSkew,
            )
            | BootError::RejoinWithout(_) => Exit::Usage,
            BootError::Host(_)
            | BootError::Tables(_)
            | BootError::OpenFiles { .. }
            | BootError::Io(..)
            | BootError::Journal(JournalError::Host { .. })
            | BootError::Format(FormatError::Tables(_) | FormatError::InMemory(_) | FormatError::Io(..)) => {
                Exit::Host
            }
            BootError::Directory(_)
            | BootError::Format(FormatError::Directory(_) | FormatError::AlreadyFormatted(_))
            | BootError::FormatUnfinished(_)
            | BootError::NobodyToRebuildFrom(_)
            | BootError::ToBeKept(_)
            | BootError::Evaluated(_)
            | BootError::TooManyDeclared
            | BootError::Superblock(..)
            | BootError::Journal(JournalError::Lost { .. } | JournalError::InUse(_))
            | BootError::Domains { .. }
            | BootError::Recovery(_) => Exit::DataDirectory,
            BootError::Device(_)
            | BootError::Journal(JournalError::Disk(_))
            | BootError::Format(FormatError::Device(_)) => Exit::Device,
        }
    }
}

fn unusable_directory(whole: &DirectoryError, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match whole {
        DirectoryError::Io { root, error, .. }
            if error.kind() == io::ErrorKind::PermissionDenied
                && let Some(foreign) = Foreign::of(&root.join("lock")) =>
        {
            write!(f, "{whole}; its files belong to {}: {}", foreign.owner, foreign.chown(root))
        }
        DirectoryError::Io { root, error, .. } if error.kind() == io::ErrorKind::NotFound => write!(
            f,
            "{} is not there: `assize format --config FILE` makes it a replica's data directory",
            root.display()
        ),
        _ => write!(f, "{whole}"),
    }
}
