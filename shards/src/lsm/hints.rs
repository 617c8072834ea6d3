//! Whether a stripe's entities are worth guessing (G11). A guess reads each event and hashes its names once more. Under
//! load that pays only while events need the disk.

/// What the last stripes have needed.
#[derive(Debug, Default)]
pub(crate) struct Hints {
    /// Events since the last judgement, and the shard's count of loads at that time.
    events: u64,
    loads_before: u64,
    are_in_vain: bool,
}

impl Hints {
    /// A stripe of so many events has come. The shard has begun so many `loads` since its start.
    pub(crate) fn pay_for(&mut self, events: u32, loads: u64) -> bool {
        self.events += u64::from(events);
        if self.events >= JUDGED_EVENTS {
            let are_in_vain = (loads - self.loads_before) * EVENTS_FOR_A_LOAD < self.events;
            *self = Hints { events: 0, loads_before: loads, are_in_vain };
        }
        !self.are_in_vain || events < SMALL_STRIPE_EVENTS
    }
}

/// More than a window of full stripes: hints come before their events run.
const JUDGED_EVENTS: u64 = 1 << 17;

/// One wait for the disk takes as long as the guesses for so many events.
const EVENTS_FOR_A_LOAD: u64 = 256;

/// A core with smaller stripes has time to spare.
const SMALL_STRIPE_EVENTS: u32 = 256;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn g11_large_stripes_get_hints_only_while_events_need_the_disk() {
        let mut hints = Hints::default();
        let mut loads = 0;
        for (loads_each, pays) in [(100, true), (3, false), (100, true), (0, false)] {
            let last = (0..40)
                .map(|_| {
                    hints.pay_for(8000, {
                        loads += loads_each;
                        loads
                    })
                })
                .last();
            assert_eq!(last, Some(pays), "{loads_each} loads for each stripe");
            assert!(hints.pay_for(1, loads));
        }
    }
}
