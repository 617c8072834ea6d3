//! What is wrong with the payload of a frame between replicas.

use super::PeerKind;
use crate::manifest::ManifestError;

/// What is wrong with a payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerMessageError {
    /// It ends before what it names does, or goes on after it.
    #[error("the {bytes} bytes of a {kind:?} are not as many as what it names")]
    Length {
        /// What it carries.
        kind: PeerKind,
        /// Its bytes.
        bytes: usize,
    },
    /// A count out of range.
    #[error("a count of {found}; expected up to {max}")]
    BadCount {
        /// What was found.
        found: usize,
        /// The most that is accepted.
        max: usize,
    },
    /// A number that stands for nothing, or reserved bytes in use.
    #[error("{found} in '{field}' stands for nothing")]
    BadValue {
        /// The field.
        field: &'static str,
        /// What was found.
        found: u64,
    },
    /// It is not the archive of a message.
    #[error("the payload of a {kind:?} is no message")]
    NotAnArchive {
        /// What it says it carries.
        kind: PeerKind,
    },
    /// A manifest inside is not one.
    #[error("in a message of the Docket: {0}")]
    Manifest(ManifestError),
    /// The kind carries nothing of this sort.
    #[error("{kind:?} is not expected here")]
    NotAMessage {
        /// The kind.
        kind: PeerKind,
    },
}
