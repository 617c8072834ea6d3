//! The only shard of a replica. Nobody else wants its entities, so a stripe runs on the records themselves (X7). A few
//! events at a time go from their bytes to their digest, while all that they need is in the nearest cache.

use super::Shard;
use crate::arbiter::{Books, Plan, Records};

impl Shard {
    /// Takes so many events of the next stripe through all stages. Every slot before it is finished.
    pub(super) fn step_alone(&mut self, events: u32) -> u32 {
        let mut plan = self.take_examining();
        let (slot, before, entities_before) = (plan.slot(), plan.examined, self.entities.present());
        self.last_turn = slot;
        self.begin_composing(&mut plan);
        let through = plan.events.min(before.saturating_add(events));
        while plan.examined < through {
            let block = BLOCK_EVENTS.min(through - plan.examined);
            self.examine(&mut plan, block);
            self.run_examined(&mut plan);
        }
        self.work_of(slot).entities_change += self.entities.present() as i64 - entities_before as i64;
        let done: u32 = plan.examined - before;
        if plan.examined < plan.events {
            self.examining = Some(plan);
        } else {
            self.hand_over(plan);
            self.end_examining();
        }
        done
    }

    fn run_examined(&mut self, plan: &mut Plan) {
        let (slot, room, sheet) = (plan.slot(), self.room_in(plan.slot()), &mut plan.sheet);
        let Shard { rules, warden, counters, composer, arbiter, entities, .. } = self;
        entities.look_up(&sheet.names, |entities, record| {
            entities.acquire(record, slot);
            sheet.places.push(record);
        });
        composer.run(plan, arbiter, Records { entities, room }, &mut Books { rules, warden, counters });
        // Most blocks leave nothing absent.
        if u64::from(entities.records()) > entities.present() {
            plan.sheet.places.iter().for_each(|record| entities.tidy(*record));
        }
        plan.sheet.forget_steps();
    }
}

const BLOCK_EVENTS: u32 = 64;
