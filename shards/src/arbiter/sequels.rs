//! Guesses the new entities that an event will number from a counter, such as the next line of an account (A33).
//!
//! A rule learns such a name only from the counter's entity, its *owner*, and asks for it at once. The filter of
//! history then costs a whole miss of the cache and of the TLB. But the next event on that owner mostly asks for the
//! *sequel* of that name: the same with the next number. The lookahead announces it, together with many others.
//!
//! These are only hints to the processor.

use alloc::vec::Vec;

use assize_wire::EntityId;

use crate::prefetch::prefetch;

#[derive(Default)]
pub(super) struct Sequels {
    /// By the record of an owner. Several share one. There are none until the step is known.
    guesses: Vec<Guess>,
    /// What the next number adds to an id.
    step: u128,
    /// The step is learnt from two ids with one owner. This is the first.
    sample: Option<Sample>,
}

#[derive(Clone, Copy)]
struct Guess {
    owner: u32,
    /// Of the sequel's hash. That is enough to find its place in the filter.
    upper_half: u32,
}

#[derive(Clone, Copy)]
struct Sample {
    owner: u32,
    id: EntityId,
    /// So many further ids may come before its owner is taken for one that does not return.
    patience: usize,
}

impl Sequels {
    /// A rule has asked for an absent entity just after it has loaded the record `owner`.
    #[inline(always)]
    pub(super) fn note(&mut self, owner: u32, id: EntityId, hash_of: impl FnOnce(EntityId) -> u64) {
        match &mut self.sample {
            Some(sample) if sample.owner != owner && sample.patience > 0 => sample.patience -= 1,
            _ => self.learn(owner, id),
        }
        if let Some(guess) = self.guesses.get_mut(place_of(owner)) {
            let hash = hash_of(EntityId(id.0.wrapping_add(self.step)));
            *guess = Guess { owner, upper_half: (hash >> u32::BITS) as u32 };
        }
    }

    #[inline(never)]
    fn learn(&mut self, owner: u32, id: EntityId) {
        let Some(sample) = self.sample.take().filter(|sample| sample.owner == owner) else {
            self.sample = Some(Sample { owner, id, patience: GUESSES });
            return;
        };
        let step = id.0.wrapping_sub(sample.id.0);
        if step.is_power_of_two() {
            self.step = step;
            self.guesses.resize(GUESSES, Guess { owner: u32::MAX, upper_half: 0 });
        }
    }

    /// Announces a call of [`Sequels::hash_after`]. False if that has no answers yet.
    #[inline(always)]
    pub(super) fn prefetch(&self, owner: u32) -> bool {
        self.guesses.get(place_of(owner)).map(prefetch).is_some()
    }

    /// Nearly the hash of the name that the next event on this record will probably ask for.
    #[inline(always)]
    pub(super) fn hash_after(&self, owner: u32) -> Option<u64> {
        let guess = self.guesses.get(place_of(owner)).filter(|guess| guess.owner == owner)?;
        Some(u64::from(guess.upper_half) << u32::BITS)
    }
}

#[inline(always)]
fn place_of(owner: u32) -> usize {
    owner as usize % GUESSES
}

/// They take 512 KiB.
const GUESSES: usize = 1 << 16;

#[cfg(test)]
mod tests {
    use super::*;

    fn line(account: u32, number: u128) -> EntityId {
        EntityId(5 << 120 | number << 48 | u128::from(account) << 16)
    }

    fn hash_of(id: EntityId) -> u64 {
        assize_wire::routing::hash_of_body(&id.0.to_le_bytes(), 1) & !0xffff_ffff
    }

    #[test]
    fn a33_the_next_number_of_each_owner_is_guessed_once_an_owner_has_returned() {
        let mut sequels = Sequels::default();
        sequels.note(999, line(999, 1), hash_of);
        // The first sample's owner never returns.
        for number in 1..700 {
            (0..100).for_each(|account| sequels.note(account, line(account, number), hash_of));
        }
        for account in 0..100 {
            assert_eq!(sequels.hash_after(account), Some(hash_of(line(account, 700))));
        }
        assert_eq!(sequels.hash_after(GUESSES as u32), None, "it only shares the place of an owner");
    }

    #[test]
    fn a33_ids_that_do_not_count_get_no_guesses_and_no_memory() {
        let mut sequels = Sequels::default();
        for number in 0..1000_u128 {
            sequels.note(7, EntityId(hash_of(EntityId(number)).into()), hash_of);
        }
        assert!(!sequels.prefetch(7) && sequels.hash_after(7).is_none());
    }
}
