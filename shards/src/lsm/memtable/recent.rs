//! The records that were announced or used last. A rule finds those without the hash of their names and without the
//! index. Each is only a guess, which the caller compares with the record.

use alloc::boxed::Box;

use assize_wire::EntityId;

use super::entities::NOBODY;

pub(super) struct Recent(Box<[Guess; GUESSES]>);

#[derive(Clone, Copy)]
struct Guess {
    /// It keeps a look-up from touching the record of another entity.
    check: u32,
    record: u32,
}

impl Recent {
    pub(super) fn new() -> Recent {
        Recent(Box::new([Guess { check: 0, record: NOBODY }; GUESSES]))
    }

    #[inline(always)]
    pub(super) fn note(&mut self, id: EntityId, record: u32) {
        let check = check_of(id);
        self.0[place_of(check)] = Guess { check, record };
    }

    #[inline(always)]
    pub(super) fn guess(&self, id: EntityId) -> u32 {
        let check = check_of(id);
        let guess = self.0[place_of(check)];
        if guess.check == check { guess.record } else { NOBODY }
    }
}

/// A client may choose ids that collide. They are then found through the index.
#[inline(always)]
pub(super) fn check_of(id: EntityId) -> u32 {
    ((((id.0 >> 64) as u64).rotate_left(19) ^ id.0 as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as u32
}

#[inline(always)]
fn place_of(check: u32) -> usize {
    (check >> (u32::BITS - GUESSES.ilog2())) as usize
}

const GUESSES: usize = 2048;
