//! The id of a restored cluster says that it is one (I9).

use crate::{ClusterId, Hash};

impl ClusterId {
    /// The id of a restored cluster that begins with the first 96 of these bits. The others are a hash of those.
    #[must_use]
    pub fn restored(bits: u128) -> ClusterId {
        let head = bits & !u128::from(u32::MAX);
        let hash = Hash::of(&head.to_le_bytes());
        ClusterId(head | u128::from(u32::from_le_bytes(hash.0.as_chunks().0[0])))
    }

    /// Whether a restore has made it. That keeps such a cluster's calls from leaving.
    #[must_use]
    pub fn is_restored(self) -> bool {
        self == ClusterId::restored(self.0)
    }
}
