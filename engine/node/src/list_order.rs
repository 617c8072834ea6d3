//! What an operator orders of the members and the parameters. `control/membership/` carries it out.

use alloc::vec::Vec;

use assize_wire::members::Address;
use assize_wire::{List, ReplicaId};

/// What an operator orders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListOrder {
    /// The change.
    pub change: ListChange,
    /// The number of the list that the operator saw, if the order depends on that (M10).
    pub seen: Option<u32>,
    /// The operator accepts that the cluster survives less, or that a member goes which may have the only copy (M12).
    pub confirmed: bool,
    /// List 0, with the addresses that this replica is configured with.
    pub first: List,
    /// Bytes that every member's host needs for the capacities that are ordered; 0 if none are.
    pub memory: u64,
}

/// A change of the list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListChange {
    /// There are members at these addresses.
    Add {
        /// Where their first cores listen for peers.
        addresses: Vec<Address>,
        /// Whether they are to vote.
        vote: bool,
    },
    /// A new member takes this one's role.
    Replace(ReplicaId, Address),
    /// These members go.
    Remove(Vec<ReplicaId>),
    /// This member has another address.
    Move(ReplicaId, Address),
    /// Other parameters.
    Set(ParameterChange),
}

/// The parameters that are to change; the others stay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ParameterChange {
    /// As in [`assize_wire::members::Parameters`], and so are the others.
    pub copies: Option<Option<u8>>,
    /// The TTL.
    pub ttl_ns: Option<u64>,
    /// Live keys of one shard.
    pub warden_capacity: Option<u32>,
    /// Entities of one shard.
    pub entity_capacity: Option<u32>,
}
