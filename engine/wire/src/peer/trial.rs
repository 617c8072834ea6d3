//! What replicas say in the version that only tests have: what the newest version says, and one thing more. A program
//! without it can read none of it.

use rkyv::rancor::Failure;
use rkyv::{Archive, Serialize};

use super::v9;

/// One message.
#[derive(Archive, Serialize)]
pub(super) struct Message<'a> {
    said: v9::Message<'a>,
    /// [`MORE`].
    more: u64,
}

impl<'a> Message<'a> {
    pub(super) fn of(said: v9::Message<'a>) -> Message<'a> {
        Message { said, more: MORE }
    }
}

/// As [`v9::access`].
pub(super) fn access(archive: &[u8]) -> Option<&v9::ArchivedMessage<'_>> {
    let message = rkyv::api::low::access::<ArchivedMessage<'_>, Failure>(archive).ok()?;
    (message.more.to_native() == MORE).then_some(&message.said)
}

const MORE: u64 = u64::from_le_bytes(*b"and more");
