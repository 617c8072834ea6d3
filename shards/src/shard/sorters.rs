//! Which other shard sorts a batch of a home's history (G37).
//!
//! Only a home that runs far more than its share of the events hands that work away. The others then have time for it,
//! and take it in turn. Where all homes are busy, it would only cost a copy of each row.

use alloc::vec::Vec;

use assize_wire::ShardId;

/// The shards that may sort for one home.
#[derive(Default)]
pub(super) struct Sorters {
    /// Those of other cores. The next one to be asked is the first.
    others: Vec<ShardId>,
    /// The load when it last chose, and whether this home was busy before that.
    seen: Load,
    is_busy: bool,
}

/// Events since the start.
#[derive(Clone, Copy, Default)]
pub(super) struct Load {
    /// Of all shards.
    pub(super) chosen: u64,
    /// Those that this home has run.
    pub(super) hosted: u64,
}

impl Sorters {
    pub(super) fn among(others: Vec<ShardId>) -> Sorters {
        Sorters { others, ..Sorters::default() }
    }

    /// Who sorts the next batch of one of so many homes. None if the home does that itself.
    pub(super) fn choose(&mut self, load: Load, shards: u16) -> Option<ShardId> {
        let chosen = load.chosen - self.seen.chosen;
        let hosted = load.hosted - self.seen.hosted;
        if chosen > 0 {
            // One and a half times its share.
            self.is_busy = 2 * hosted * u64::from(shards) >= 3 * chosen;
            self.seen = load;
        }
        let next = *self.others.first().filter(|_| self.is_busy)?;
        self.others.rotate_left(1);
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn g37_only_a_busy_home_hands_its_batches_to_the_other_cores_in_turn() {
        let mut sorters = Sorters::among(vec![ShardId(2), ShardId(3)]);
        let mut choose = |chosen, hosted| sorters.choose(Load { chosen, hosted }, 4).map(|shard| shard.0);
        assert_eq!(choose(0, 0), None);
        assert_eq!(choose(1000, 370), None);
        assert_eq!(choose(2000, 750), Some(2));
        assert_eq!(choose(2000, 750), Some(3), "nothing was chosen since");
        assert_eq!(choose(3000, 1750), Some(2));
        assert_eq!(choose(4000, 2000), None);
        assert_eq!(Sorters::default().choose(Load { chosen: 9, hosted: 9 }, 4), None);
    }
}
