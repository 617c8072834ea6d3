//! Why there is no backup, or nothing that came of one.

use std::fmt;
use std::path::{Path, PathBuf};

use assize_node::FoundingError;
use assize_wal::recovery::Loss;
use assize_wal::superblock::Quarantine;
use assize_wire::{ClusterId, Slot};

use crate::exit::Exit;

/// Why a backup cannot be taken or restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// Somebody takes one into the same folder.
    #[error("another backup is being taken into {0}: wait until it is over")]
    InUse(PathBuf),
    /// Somebody restores to the same directory.
    #[error("another restore is under way into {0}: wait until it is over")]
    RestoreUnderWay(PathBuf),
    /// An undo by `[cluster]` gives other outcomes, and nobody has accepted them (Y31).
    #[error(
        "{differences}. The log names each of them. To begin with those outcomes, add restore_accept = \"{undo}\" \
         to [cluster]. Otherwise change the files of the undo, and restart this replica"
    )]
    Unaccepted {
        /// What differs, for people.
        differences: String,
        /// The name of this undo.
        undo: String,
    },
    /// A signal came.
    #[error("interrupted")]
    Interrupted,
    /// A replica's data directory, or a folder within one, is no place for backups.
    #[error("{0} is a replica's data directory or a backup: name a folder outside of it, for backups alone")]
    IsData(PathBuf),
    /// What is to be copied does not fit.
    #[error(fmt = no_space)]
    NoSpace {
        /// The folder that it was to be copied to.
        incomplete: PathBuf,
        /// What of it was copied so far, or is shared.
        copied_bytes: u64,
        /// How much more there would have to be.
        missing_bytes: u64,
    },
    /// The folder has backups of another cluster.
    #[error(
        "{folder} has backups of cluster {found}, and this replica is of cluster {wanted}: give it a folder of \
         its own. A restore makes a new cluster"
    )]
    OtherCluster {
        /// The folder.
        folder: PathBuf,
        /// Whose they are.
        found: String,
        /// Whose this one would be.
        wanted: ClusterId,
    },
    /// What the replica has is not to be relied upon.
    #[error(
        "the replica is quarantined ({0}), and what it has is not to be relied upon: take the backup of another one"
    )]
    Quarantined(Quarantine),
    /// The replica's disk is new, and it has not been told yet what it lacks.
    #[error(
        "the replica rejoins after its disk was lost, and has not been told yet what it lacks: take the backup of \
         another one"
    )]
    Rejoining,
    /// The files were never of one moment: checkpoints follow each other faster than they are copied.
    #[error(
        "checkpoints followed each other faster than they were copied, {attempts} times: copy to a faster disk, \
         when there is less load, or have checkpoints taken less often ([checkpoint] bytes)"
    )]
    NeverStill {
        /// How often it was tried.
        attempts: u32,
    },
    /// Slots that the replica knows to be chosen are damaged in its directory.
    #[error(
        "{data} is damaged from slot {first} on, and slots through {last} were committed: a backup of it would lack \
         them. Have the replica run until it has repaired them from its peers, or take the backup of another one"
    )]
    Damaged {
        /// The directory.
        data: PathBuf,
        /// The first of them.
        first: Slot,
        /// The last one that it knows of.
        last: Slot,
    },
    /// The backup itself has lost something.
    #[error(
        "the backup {backup} is damaged, and nothing repairs one: use another, and check the disk (dmesg, SMART) \
         that this one is stored on{}",
        Loss::lines(losses)
    )]
    Decayed {
        /// Where it is.
        backup: PathBuf,
        /// What is gone.
        losses: Vec<Loss>,
    },
    /// Nothing was published yet.
    #[error("nothing was published yet, so there is nothing to be kept")]
    Nothing,
    /// No backup lies there.
    #[error("{0} has no backup: `assizectl backup take` makes one")]
    None(PathBuf),
    /// Its description cannot be read.
    #[error("{path} does not describe a backup: {reason}")]
    Catalog {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// No backup reaches the slot that was asked for.
    #[error(fmt = none_has_slot)]
    NoneHasSlot {
        /// The slot.
        asked: u64,
        /// The slots of each that is there.
        kept: Vec<(u64, u64)>,
    },
    /// Something lies where a replica is to be restored to.
    #[error(
        "{0} is not empty: it holds a replica or a backup, and nothing is ever restored over one. Name another directory"
    )]
    NotEmpty(PathBuf),
    /// The cluster has no such replica.
    #[error("there is no replica {asked} of {replicas}: expected 0 to {}", replicas - 1)]
    NoSuchReplica {
        /// The number that was given.
        asked: u8,
        /// How many there are.
        replicas: u8,
    },
    /// The cluster that is to be founded is the one that the backup is of.
    #[error(
        "{0} is the cluster that the backup is of: what is restored has forgotten its promises and must be \
         another one. Leave --cluster away, or give the id that the first replica got when it was restored"
    )]
    SameCluster(ClusterId),
    /// The cluster that a replica is to join was restored to another slot.
    #[error(
        "cluster {given} was not restored to slot {slot} of this cluster: its replicas must all begin at the same \
         one. Give --cluster and --to as restoring the first replica printed them, and undo the same events"
    )]
    OtherSlot {
        /// Its id.
        given: ClusterId,
        /// The slot that this one would be restored to.
        slot: Slot,
    },
    /// What was restored or copied is not what it was to be.
    #[error(
        "after slot {slot} the entities come to {found}, and were to come to {expected}: nothing of it can be \
         relied upon. Test this machine's memory and disk, and use another backup"
    )]
    Differs {
        /// At which slot.
        slot: u64,
        /// What its entities were to come to.
        expected: String,
        /// What they come to.
        found: String,
    },
    /// It cannot be written.
    #[error(transparent)]
    Founding(FoundingError),
}

impl BackupError {
    /// The process's exit code.
    pub(crate) fn exit(&self) -> Exit {
        match self {
            BackupError::InUse(_)
            | BackupError::RestoreUnderWay(_)
            | BackupError::Interrupted
            | BackupError::NoSpace { .. }
            | BackupError::NeverStill { .. }
            | BackupError::Founding(_) => Exit::Internal,
            BackupError::OtherCluster { .. }
            | BackupError::NoneHasSlot { .. }
            | BackupError::NotEmpty(_)
            | BackupError::IsData(_)
            | BackupError::NoSuchReplica { .. }
            | BackupError::SameCluster(_)
            | BackupError::OtherSlot { .. } => Exit::Usage,
            BackupError::Nothing | BackupError::Unaccepted { .. } => Exit::No,
            BackupError::Quarantined(_)
            | BackupError::Rejoining
            | BackupError::Damaged { .. }
            | BackupError::Decayed { .. }
            | BackupError::None(_)
            | BackupError::Catalog { .. }
            | BackupError::Differs { .. } => Exit::DataDirectory,
        }
    }
}

fn none_has_slot(asked: &u64, kept: &[(u64, u64)], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(f, "no backup reaches slot {asked}; there are")?;
    kept.iter().try_for_each(|(first, last)| write!(f, " {} to {last},", first.max(&1)))?;
    f.write_str(" ends included")
}

/// What was copied is gone on with; nothing is not.
fn no_space(into: &Path, copied_bytes: &u64, missing_bytes: &u64, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let (into, missing_mib) = (into.display(), missing_bytes.div_ceil(1 << 20).max(1));
    match copied_bytes {
        0 => write!(f, "there is no space for it, and nothing was copied to {into}")?,
        _ => write!(f, "there is no space for all of it: what was copied stays in {into}")?,
    }
    write!(f, "; free {missing_mib} MiB and run it again")
}
