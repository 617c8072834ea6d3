//! Why a replica that served is not ready now (R6).

use core::fmt;

use assize_wire::{CoreId, ReplicaId};

/// What keeps a replica from serving. Where several hold, the first one here is told: it is the likeliest cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ailment {
    /// This voter knows another disk of this replica (R8).
    OtherDisk(ReplicaId),
    /// An operation of this core has been at the disk for too long.
    Disk(CoreId),
    /// New callers and peers refuse its certificate (S27).
    Certificate,
    /// No majority of clocks agrees (P13).
    Clocks,
    /// It hears no leader; or it leads, and no majority answers.
    NoLeader,
    /// A shard of this core reaches too few peers to publish anything.
    Lanes(CoreId),
    /// A log of this core is full, so it answers every event with `busy` (E16).
    Full(CoreId),
    /// It does not publish what the leader has ordered.
    Behind,
}

impl Ailment {
    /// Whether the others may be going on without it, so that what it has is old.
    #[must_use]
    pub fn is_stale(self) -> bool {
        matches!(self, Ailment::OtherDisk(_) | Ailment::Disk(_) | Ailment::Lanes(_) | Ailment::Behind)
    }
}

impl fmt::Display for Ailment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Ailment::OtherDisk(peer) => write!(
                f,
                "replica {peer} knows another disk of this replica, so this one has no vote. Bring that disk back, or \
                 rejoin (lost-disk.md). If most disks are gone, follow lost-majority.md"
            ),
            Ailment::Disk(core) => write!(
                f,
                "the disk hangs: a read or write of core {core} does not end. Check the device of `data_directory` \
                 (dmesg, iostat), and whether its file system is frozen"
            ),
            Ailment::Certificate => f.write_str("new callers and peers refuse its certificate. Renew it"),
            Ailment::Clocks => f.write_str("no majority of clocks agrees. Fix the time synchronisation"),
            Ailment::NoLeader => f.write_str(
                "it hears no leader. Start the replicas that are down, free space on those whose disks are full, and \
                 check the network between all of them in both directions",
            ),
            Ailment::Lanes(core) => write!(
                f,
                "core {core} reaches too few replicas. Each core has a federation port of its own: open all of them"
            ),
            Ailment::Full(core) => write!(
                f,
                "no event gets through: a log of core {core} is full. Free space on the disk, or raise `outcome_bytes_max` \
                 or `bytes_max` in `[log]`. Old outcomes also go by themselves, after one TTL"
            ),
            Ailment::Behind => f.write_str(
                "it has not published what the leader ordered some seconds ago. It is ready again when it has caught \
                 up. If it stands still, read its alarms and those of the other replicas: a disk may be full",
            ),
        }
    }
}
