//! When a shard asks for a checkpoint: to bound the work and the reads of a replay (G21), or to free its log (G16).

use super::memtable::Entities;
use crate::grain::Grain;

/// What a shard has done since its start, or since some moment.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Done {
    /// Entities that slots have loaded, and that they have newly changed.
    loaded: u64,
    changed: u64,
    /// Those that they have used, and that a start would not load (G31).
    unwarmed: u64,
    /// That of held turns and of modules.
    work: u64,
    full_merges: u64,
}

impl Done {
    pub(super) fn of(entities: &Entities) -> Done {
        let counts = entities.cache.counts;
        Done {
            loaded: counts.claimed_loads,
            changed: counts.newly_changed,
            unwarmed: counts.unwarmed,
            work: counts.held_work + counts.fuel / FUEL_OF_WORK,
            full_merges: entities.runs.compaction.ended_full,
        }
    }

    pub(super) fn since(self, before: Done) -> Done {
        Done {
            loaded: self.loaded - before.loaded,
            changed: self.changed - before.changed,
            unwarmed: self.unwarmed - before.unwarmed,
            work: self.work - before.work,
            full_merges: self.full_merges - before.full_merges,
        }
    }

    /// How long a replay of this would take, in hundredths of what asks for a checkpoint.
    pub(super) fn replay_hundredths(self, grain: &Grain, reaches: bool) -> u64 {
        let reads = match reaches {
            true => HELD_READ_WEIGHT * self.loaded.max(self.unwarmed),
            false => self.loaded.max(self.changed),
        };
        let of_reads = 100 * reads / u64::from(grain.checkpoint_entities);
        of_reads.max(100 * self.work / u64::from(grain.checkpoint_work))
    }

    /// Whether its work alone asks for a checkpoint.
    pub(super) fn is_much_work(self, grain: &Grain) -> bool {
        self.work >= grain.checkpoint_work.into()
    }

    /// Whether a checkpoint after this would let the log of runs give up segments, or a full merge begin.
    pub(super) fn frees_log(self, entities: &Entities) -> bool {
        let runs = &entities.runs;
        self.full_merges > 0
            || runs.compaction.is_purge_due
            || self.loaded + self.changed > 0
                && runs.compaction.wants_full_merge(runs.now(), entities.present())
    }
}

/// The reads of a claim are under way together. Those of a held turn overlap far less.
const HELD_READ_WEIGHT: u64 = 4;

/// So much fuel takes about as long as a unit of work in a held turn.
const FUEL_OF_WORK: u64 = 64;
