//! `Members`: where clients reach the members of the newest list.

use alloc::vec::Vec;

use super::MessageError;
use crate::ReplicaId;
use crate::limits::{MEMBERS_MAX, padded};
use crate::members::Address;

/// `Members`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberAddresses {
    /// The list's number.
    pub list: u32,
    /// Every member, with the port of its first core for clients; 0 if the sender has not heard it yet.
    pub members: Vec<(ReplicaId, Address)>,
}

impl MemberAddresses {
    /// Appends the payload.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend(self.list.to_le_bytes());
        out.extend((self.members.len() as u32).to_le_bytes());
        for (id, Address { host, port }) in &self.members {
            out.extend([id.0, host.len() as u8]);
            out.extend(port.to_le_bytes());
            out.extend(host.as_bytes());
        }
    }

    /// Reads the payload.
    ///
    /// # Errors
    /// [`MessageError`]
    pub fn parse(payload: &[u8]) -> Result<MemberAddresses, MessageError> {
        let mut rest = payload;
        let mut word = || rest.split_off(..4)?.try_into().ok().map(u32::from_le_bytes);
        let (list, count) = word().zip(word()).ok_or(MessageError::Truncated)?;
        if count as usize > MEMBERS_MAX {
            return Err(MessageError::BadCount { found: count as usize, max: MEMBERS_MAX });
        }
        let members = (0..count).map(|_| {
            let [id, host_bytes, low, high] = rest.split_off(..4)?.try_into().ok()?;
            let host = core::str::from_utf8(rest.split_off(..usize::from(host_bytes))?).ok()?.into();
            Some((ReplicaId(id), Address { host, port: u16::from_le_bytes([low, high]) }))
        });
        let members =
            members.collect::<Option<_>>().filter(|_| padded(payload.len() - rest.len()) == payload.len());
        Ok(MemberAddresses { list, members: members.ok_or(MessageError::Truncated)? })
    }
}
