//! Quarantine (C5): this replica found that its arithmetic, memory or disk is in doubt, or that nobody knows the truth.
//! All its cores stop publishing, answer nobody and lead no more. It still accepts: its log is not in doubt.
//!
//! Nothing that was executed here counts any more, so nothing more is executed: not for answers, not for copies, not
//! for checkpoints. What was stored before was agreed with others. It ends by rebuilding only (R3), since whatever made
//! it wrong once may have left more behind.

use assize_shards::Finding;
use assize_wal::{Quarantine, QuarantineKind};
use assize_wire::{Hash, ShardId};

use crate::notices::Notice;
use crate::outbox::Outbox;

/// What follows for this replica from comparing the outcomes of a `shard` with others, or else whole checkpoints (C7).
/// Where another replica is wrong, the operator is told.
pub(crate) fn doubt(finding: Finding, shard: Option<ShardId>, out: &mut Outbox) -> Option<Quarantine> {
    out.tally.divergences += 1;
    let (kind, slot, expected, found) = match finding {
        Finding::Diverged { slot, replica, agreed, found } => {
            out.notify(match shard {
                Some(shard) => Notice::PeerDiverged { slot, shard, replica, published: agreed, found },
                None => Notice::PeerStateDiverged { slot, replica, agreed, found },
            });
            return None;
        }
        Finding::Quarantine { slot, agreed, found } if shard.is_some() => {
            (QuarantineKind::Outcomes, slot, agreed, found)
        }
        Finding::Quarantine { slot, agreed, found } => (QuarantineKind::State, slot, agreed, found),
        Finding::SplitBrain { slot, seen } => {
            // Any two of them show it.
            let first = seen.first().map_or(Hash::ZERO, |(_, digest)| *digest);
            let other = seen.iter().map(|(_, digest)| *digest).find(|digest| *digest != first);
            (QuarantineKind::SplitBrain, slot, first, other.unwrap_or(first))
        }
    };
    Some(Quarantine { kind, slot, shard, expected, found })
}
