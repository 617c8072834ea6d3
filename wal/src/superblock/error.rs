//! Why a superblock cannot be used, said so that an operator can act on it.

use core::fmt;

use super::VERSION;

/// Why a copy is not whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SuperblockFault {
    /// It does not begin like one, or its counts are impossible.
    #[error("not a superblock")]
    NotASuperblock,
    /// A format version that this program does not know.
    #[error("of format version {found}, this program knows {VERSION}")]
    Version {
        /// The version found.
        found: u16,
    },
    /// The bytes do not match their checksum.
    #[error("damaged: its checksum is {stored:08x}, its bytes give {computed:08x}")]
    Checksum {
        /// In the copy.
        stored: u32,
        /// Over its bytes.
        computed: u32,
    },
}

/// One copy in an error message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyReport {
    /// Never written.
    Absent,
    /// Whole.
    Valid {
        /// Its sequence.
        sequence: u64,
    },
    /// Not whole.
    Faulty(SuperblockFault),
}

/// Why there is no superblock to start from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SuperblockError {
    /// The directory was never formatted.
    #[error(
        "the data directory holds no superblock: name the right one, or run `assize format` for a new cluster. If this \
         disk replaces a lost one, run `assizectl rejoin`. If a restore into it was cut off, repeat that"
    )]
    NotFormatted,
    /// Both copies are damaged, or contradict each other.
    #[error(
        "the superblock cannot be trusted (copy 0 is {}; copy 1 is {}): this replica's promises are unknown, so \
         it must not start from this directory; rejoin with an empty one, or restore a backup if it has no peers",
        copies[0],
        copies[1]
    )]
    Corrupt {
        /// What was found.
        copies: [CopyReport; 2],
    },
}

impl fmt::Display for CopyReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CopyReport::Absent => write!(f, "absent"),
            CopyReport::Valid { sequence } => write!(f, "whole, number {sequence}"),
            CopyReport::Faulty(fault) => write!(f, "{fault}"),
        }
    }
}
