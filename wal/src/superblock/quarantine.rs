//! Why a replica is quarantined, as the superblock keeps it (C5).

use alloc::format;
use core::fmt;

use assize_wire::{EngineVersion, Hash, ShardId, Slot};

/// What put a replica into quarantine: its arithmetic, memory or disk is in doubt. Durable; it ends only by rebuilding
/// (R3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quarantine {
    /// What was found.
    pub kind: QuarantineKind,
    /// In which slot.
    pub slot: Slot,
    /// In whose stripe; none where it is the state of the whole replica.
    pub shard: Option<ShardId>,
    /// The digest that others agree on, or that was published.
    pub expected: Hash,
    /// The digest found here.
    pub found: Hash,
}

/// What was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum QuarantineKind {
    /// Others agree on other outcomes.
    Outcomes = 1,
    /// Two groups of replicas agree, each on other outcomes: nobody knows which are right.
    SplitBrain = 2,
    /// A replay came to other outcomes than were published before the restart.
    Replay = 3,
    /// Others agree on another state after a slot.
    State = 4,
    /// An operator has decided that what was evaluated here is replaced by a checkpoint of the others (R3). Promises
    /// and accepted records stay.
    Rebuild = 5,
    /// The disk is an older copy of the one that the peers knew (N11).
    SetBack = 6,
    /// The others may go on without slots that are accepted here and were answered (N12).
    OnlyCopy = 7,
    /// Keys or entities that were needed cannot be read back from the disk, or have changed in memory (G19).
    Damage = 8,
}

impl QuarantineKind {
    /// All of them.
    pub const ALL: [QuarantineKind; 8] = [
        QuarantineKind::Outcomes,
        QuarantineKind::SplitBrain,
        QuarantineKind::Replay,
        QuarantineKind::State,
        QuarantineKind::Rebuild,
        QuarantineKind::SetBack,
        QuarantineKind::OnlyCopy,
        QuarantineKind::Damage,
    ];
}

impl Quarantine {
    /// What is evaluated here is to be replaced (R3): what `assize rebuild` writes.
    pub const REBUILD: Quarantine = Quarantine {
        kind: QuarantineKind::Rebuild,
        slot: Slot::ZERO,
        shard: None,
        expected: Hash::ZERO,
        found: Hash::ZERO,
    };

    /// A start could not read the state. It becomes [`Quarantine::REBUILD`] once a peer offers a checkpoint (E14).
    pub const UNREADABLE: Quarantine =
        Quarantine { kind: QuarantineKind::Damage, expected: ON_DISK, ..Quarantine::REBUILD };

    /// A shard has found its keys or entities damaged. A program below version 7 may still open the disk, and refuses
    /// a kind that it does not know. So until then this is a wrong state, without digests.
    #[must_use]
    pub fn of_damage(slot: Slot, shard: ShardId, engine: EngineVersion) -> Quarantine {
        let kind: QuarantineKind =
            if engine.names_damage() { QuarantineKind::Damage } else { QuarantineKind::State };
        Quarantine { kind, slot, shard: Some(shard), ..Quarantine::REBUILD }
    }

    /// Whether what is evaluated here is to be replaced.
    #[must_use]
    pub fn is_rebuild(&self) -> bool {
        self.kind == QuarantineKind::Rebuild
    }

    /// The same, where it is the disk that is damaged. Older programs ignore the digest that says so.
    #[must_use]
    pub fn on_disk(self) -> Quarantine {
        Quarantine { expected: ON_DISK, found: ON_DISK, ..self }
    }

    /// Whether it ends with a peer's checkpoint. A bad block needs no operator for that, and bad memory does (E9).
    #[must_use]
    pub fn ends_by_take_over(&self) -> bool {
        self.is_rebuild() || self.kind == QuarantineKind::Damage && self.expected == ON_DISK
    }

    /// Whether the replica has met a bad block, as it ran or at a start. What it has computed still holds (E19).
    #[must_use]
    pub fn is_of_disk(&self) -> bool {
        self.ends_by_take_over() && !self.is_rebuild()
    }

    /// Whether the log is in question and not the machine: then the disk must stay as it is (N13).
    #[must_use]
    pub fn keeps_disk(&self) -> bool {
        matches!(self.kind, QuarantineKind::SetBack | QuarantineKind::OnlyCopy)
    }

    /// As the superblock keeps it.
    pub(super) fn to_bytes(self) -> [u8; QUARANTINE_BYTES] {
        let mut bytes = [0; QUARANTINE_BYTES];
        bytes[..8].copy_from_slice(&self.slot.0.to_le_bytes());
        let shard = self.shard.map_or(NO_SHARD, |shard| shard.0);
        bytes[8..10].copy_from_slice(&shard.to_le_bytes());
        bytes[16..48].copy_from_slice(&self.expected.0);
        bytes[48..].copy_from_slice(&self.found.0);
        bytes
    }

    /// Reads it; `kind` is 0 where there is none.
    pub(super) fn of_bytes(kind: u8, bytes: &[u8; QUARANTINE_BYTES]) -> Option<Quarantine> {
        let kind = QuarantineKind::ALL.into_iter().find(|known| *known as u8 == kind)?;
        let hash = |at: usize| Hash(bytes[at..at + 32].try_into().expect("32 bytes"));
        let shard = u16::from_le_bytes([bytes[8], bytes[9]]);
        Some(Quarantine {
            kind,
            slot: Slot(u64::from_le_bytes(bytes[..8].try_into().expect("8 bytes"))),
            shard: (shard != NO_SHARD).then_some(ShardId(shard)),
            expected: hash(16),
            found: hash(48),
        })
    }
}

impl fmt::Display for Quarantine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Quarantine { kind, slot, shard, expected, found } = self;
        let place = match shard {
            Some(shard) => format!("slot {slot}, shard {shard}"),
            None => format!("slot {slot}"),
        };
        match kind {
            _ if *self == Quarantine::UNREADABLE => f.write_str(
                "a start needs a damaged record. Do not rebuild this replica: the disk stays as it is until a peer offers \
                 its state",
            ),
            _ if self.is_of_disk() => write!(
                f,
                "{place}: keys or entities are damaged on the disk. Do not rebuild this replica: it takes a peer's state \
                 over by itself. If no replica is whole, restore a backup"
            ),
            QuarantineKind::Outcomes => write!(
                f,
                "{place}: the other replicas agree on outcomes with digest {expected}, this one computed {found}"
            ),
            QuarantineKind::SplitBrain => write!(
                f,
                "{place}: replicas agree on two different digests, {expected} and {found}: nobody knows which is right"
            ),
            QuarantineKind::Replay => write!(
                f,
                "{place}: outcomes with digest {expected} were published before the restart, and the same batch now \
                 gives {found}"
            ),
            QuarantineKind::State if expected != found => write!(
                f,
                "{place}: the other replicas agree on a state with digest {expected} after it, this one has {found}"
            ),
            QuarantineKind::SetBack => f.write_str(
                "this disk was set back to an older copy, and has forgotten what it promised. Keep it, and let the replica \
                 rejoin in a new directory (assizectl rejoin)",
            ),
            QuarantineKind::OnlyCopy => write!(
                f,
                "this disk may hold the only copy of answered events, up to slot {slot}. Keep it, and take a backup of it \
                 (assizectl backup take)"
            ),
            QuarantineKind::State | QuarantineKind::Damage => {
                write!(f, "{place}: keys or entities are damaged, on the disk or in memory")
            }
            // Of no slot.
            QuarantineKind::Rebuild => {
                f.write_str("what was evaluated here is replaced by a checkpoint of the others")
            }
        }
    }
}

/// Bytes of it in the superblock, beside its kind.
pub(super) const QUARANTINE_BYTES: usize = 80;

/// In place of a shard.
const NO_SHARD: u16 = u16::MAX;

const ON_DISK: Hash = Hash([0xd1; 32]);

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    /// The dashboard goes by these words, too.
    #[test]
    fn e19_only_a_replica_that_heals_by_itself_warns_against_a_rebuild() {
        let in_memory = Quarantine::of_damage(Slot(7), ShardId(0), EngineVersion::V8);
        let warns = |quarantine: Quarantine| quarantine.to_string().contains("Do not rebuild");
        assert_eq!([Quarantine::UNREADABLE, in_memory.on_disk(), in_memory].map(warns), [true, true, false]);
    }
}
