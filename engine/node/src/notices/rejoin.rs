//! How far a replica is whose disk was lost (R3).

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use assize_consensus::RejoinStatus;
use assize_wire::ReplicaId;

/// How far a replica is that rejoins with an empty disk, for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RejoinNotice {
    /// It has no vote, and waits.
    Waits(RejoinStatus),
    /// It has its vote again.
    Ended,
}

impl fmt::Display for RejoinNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RejoinNotice::Waits(status) = self else {
            return f.write_str("this replica has its vote again: it has rejoined");
        };
        let RejoinStatus { told, needed, accepted, chosen } = status;
        let who: Vec<ReplicaId> = told.clone();
        let who = match who.len() {
            0 => String::from("none has"),
            _ => {
                let mut said = String::new();
                for (at, replica) in who.iter().enumerate() {
                    let before = if at == 0 { "" } else { ", " };
                    fmt::write(&mut said, format_args!("{before}{replica}"))?;
                }
                said
            }
        };
        write!(
            f,
            "this replica rejoins with an empty disk and has no vote: {needed} other replicas that have one must tell what \
             they promised and accepted (heard from: {who}), and everything through slot {accepted} must be here; it has \
             slot {chosen}"
        )
    }
}
