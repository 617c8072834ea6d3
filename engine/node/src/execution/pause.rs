//! A core pauses before it evaluates many events, so that others work meanwhile. Without the pause:
//! 1. The leader learns that a slot is chosen, and seals the next stripe.
//! 2. It evaluates the slot. The news and the stripe wait in its buffers, so the followers and the disk are idle.
//! 3. The followers evaluate the slot, and the leader is idle.

/// Whether a long slot may run. A *turn* ends when the core has nothing else to do.
#[derive(Debug)]
pub(crate) struct Pause {
    /// A slot with this many events on this core is long.
    long_events: u32,
    /// A long slot could have run in this turn.
    waiting: bool,
    /// Turns for which it has waited.
    turns: u8,
    /// Something else was done in this turn.
    busy: bool,
    wanted: bool,
}

impl Pause {
    /// Where a stripe has at most so many events. A full one is always long.
    pub(crate) fn new(stripe_events: u32) -> Pause {
        Pause {
            long_events: LONG_EVENTS.min(stripe_events),
            waiting: false,
            turns: 0,
            busy: false,
            wanted: false,
        }
    }

    /// Whether the next slot, of so many events, runs now.
    pub(super) fn lets_run(&mut self, events: u32) -> bool {
        self.waiting = events >= self.long_events && self.turns < TURNS_MAX;
        if !self.waiting {
            self.turns = 0;
        }
        !self.waiting
    }

    /// A step of the core is over, and there may be `more` to do. Says whether another step is needed.
    pub(crate) fn end_step(&mut self, more: bool) -> bool {
        self.wanted = !more && core::mem::take(&mut self.waiting);
        if self.wanted {
            // After a turn in which nothing came, nothing is left to wait for.
            self.turns = if self.busy { self.turns + 1 } else { TURNS_MAX };
        }
        self.busy = more;
        more || self.wanted
    }

    /// Whether the last step ended a turn before a long slot.
    pub(crate) fn is_wanted(&self) -> bool {
        self.wanted
    }
}

/// Fewer events take no longer than the system calls of a pause.
const LONG_EVENTS: u32 = 128;

/// Something may come in every turn: a slot waits for no more than these.
const TURNS_MAX: u8 = 3;

#[cfg(test)]
mod tests {
    use super::*;

    /// The pauses before a slot runs, where the first turns are busy.
    fn pauses(pause: &mut Pause, events: u32, busy_turns: u32) -> u32 {
        let mut pauses = 0;
        while !pause.lets_run(events) {
            if pauses < busy_turns {
                assert!(pause.end_step(true) && !pause.is_wanted());
            }
            assert!(pause.end_step(false) && pause.is_wanted());
            pauses += 1;
        }
        assert!(!pause.end_step(false), "nothing waits any more");
        pauses
    }

    #[test]
    fn each_long_slot_waits_for_a_quiet_turn_but_not_for_ever() {
        let mut pause = Pause::new(8190);
        let cases = [(127, 9), (128, 0), (128, 1), (128, 9), (128, 9)];
        assert_eq!(cases.map(|(events, busy)| pauses(&mut pause, events, busy)), [0, 1, 2, 3, 3]);
    }
}
