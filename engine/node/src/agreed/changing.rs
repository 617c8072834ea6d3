//! What changes after `format`. The agreed parameters keep their values for ever, since replicas compare them when they
//! connect. The list stands above them, and the lock only rises.

use alloc::vec::Vec;

use assize_wire::members::{Address, Member, Parameters, Wish};
use assize_wire::peer::Generation;
use assize_wire::{EngineVersion, List, Members, ReplicaId, StreamTime};

use super::{Agreed, default_copies};

impl Agreed {
    /// What the newest list comes to, which is list 0 if there is none.
    #[must_use]
    pub fn members(&self, list: Option<&List>) -> Members {
        list.map_or(Members::first(self.replicas, self.copies), List::summary)
    }

    /// List 0, with an address for each replica.
    #[must_use]
    pub fn first_list(&self, addresses: impl IntoIterator<Item = Address>) -> List {
        let (joined, disk) = (StreamTime(0), Generation::NONE);
        let member = |(id, address)| Member {
            id: ReplicaId(id),
            votes: true,
            wish: Wish::Vote,
            address,
            joined,
            disk,
        };
        let members: Vec<Member> = (0..self.replicas).zip(addresses).map(member).collect();
        let parameters = Parameters {
            copies: Some(self.copies).filter(|copies| *copies != default_copies(self.replicas)),
            ttl_ns: self.warden_ttl_ns,
            warden_capacity: self.warden_capacity as u32,
            entity_capacity: self.entity_capacity as u32,
        };
        List { number: 0, next_id: self.replicas, parameters, keys_known_from: StreamTime(0), members }
    }

    /// The same with the voters and the parameters of a list, for what is sized or shown by them.
    #[must_use]
    pub fn under(&self, list: Option<&List>) -> Agreed {
        let Some(list) = list else { return self.clone() };
        Agreed {
            replicas: list.summary().voters.count() as u8,
            copies: list.summary().copies,
            warden_ttl_ns: list.parameters.ttl_ns,
            warden_capacity: list.parameters.warden_capacity.into(),
            entity_capacity: list.parameters.entity_capacity.into(),
            ..self.clone()
        }
    }
}

/// The version of the engine that a program needs for a data directory with these stored parameters (V4).
#[must_use]
pub fn lock_of(parameters: &[u8]) -> EngineVersion {
    let lock = parameters.get(LOCK_AT..LOCK_AT + 2).map_or(0, |lock| u16::from_le_bytes([lock[0], lock[1]]));
    EngineVersion(lock).max(EngineVersion::FIRST)
}

/// Locks programs without this version out. The parameters have layout 2, as after every start.
pub fn raise_lock(parameters: &mut [u8], version: EngineVersion) {
    let lock = lock_of(parameters).max(version);
    parameters[LOCK_AT..LOCK_AT + 2].copy_from_slice(&lock.0.to_le_bytes());
}

/// Where the table in `agreed.rs` puts it.
const LOCK_AT: usize = 108;
