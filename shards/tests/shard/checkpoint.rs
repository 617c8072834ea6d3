//! X5, L6, W5, D5: a checkpoint taken in the middle of anything is the state after its slot, and a replica that starts
//! from it goes on as if nothing had been.

use assize_kit::Dice;
use assize_kit::drive::SlotDraft;
use assize_shards::PartRecord;
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::routing::{Routing, hash_of_body};
use assize_wire::version::ENGINE;
use assize_wire::{Control, LogicVersion, ShardId, Slot, StreamTime};

use super::log::{self, Agreed};
use super::model::Model;
use super::replica::{replica, restored, run_and_read};
use super::schedule::compare;

/// What a run came to, so that the test can ask whether it meant something.
#[derive(Default)]
pub(crate) struct Seen {
    pub keys: u64,
    pub entities: u64,
    pub above: u64,
    pub rooms_short: u64,
}

/// One log, a checkpoint somewhere in it, and the rest of it again from there.
pub(crate) fn run(shards: u16, seed: u64, seen: &mut Seen) {
    let mut dice = Dice::new(seed << 8 | u64::from(shards) | 1 << 63);
    let agreed = Agreed {
        routing: Routing { seed, shards },
        ttl: 1000,
        // With much room the stripes that ask are sure of it.
        keys: 2 + dice.below(40) as u32 + 200 * u32::from(seed.is_multiple_of(3)),
        entities: 1 + dice.below(30) as u32,
    };
    let slots = 5 + dice.below(25);
    let log = log::random(&mut dice, &agreed, slots);
    let model = Model::run(agreed, &log);
    let at = Slot(1 + dice.below(slots));
    let mut replica = replica(agreed);
    replica.checkpoint = Some(at);
    let window = 1 + dice.below(14);
    run_and_read(&mut replica, &log, &mut dice, window);
    compare(&replica, &model);

    let expected = model.snapshots.iter().rev().find(|(slot, _)| *slot <= at);
    let entities = expected.map_or(0, |(_, entities)| entities.len() as u64);
    seen.above += slots - at.0;
    let mut found = 0;
    for (shard, part) in replica.parts.iter().enumerate() {
        let Some((PartRecord::Head { head, .. }, _)) = part.last() else {
            panic!("shard {shard} gave out {part:?}");
        };
        assert_eq!((head.slot, head.shard), (at, ShardId(shard as u16)));
        found += head.entities;
        seen.keys += head.keys_next - head.keys_from;
        seen.rooms_short += u64::from(head.rooms != 0xff);
    }
    seen.entities += found;
    assert_eq!(found, entities, "entities after slot {at}");

    let time = log[at.0 as usize - 1].ordered.manifest.time;
    let mut restored = restored(agreed, &replica, time).unwrap();
    restored.run(&log, &mut dice, window, &[]);
    compare(&restored, &model);
}

/// No key expires here, so the part has all that its head's sum is made of.
#[test]
fn w7_the_head_of_a_part_carries_the_sum_of_its_keys() {
    let mut dice = Dice::new(7);
    let agreed = Agreed { routing: Routing { seed: 7, shards: 1 }, ttl: 1000, keys: 1000, entities: 30 };
    let controls = vec![Control::SwitchLogic(LogicVersion { domain: ENGINE, version: 7 })];
    let mut log = Vec::new();
    SlotDraft { time: StreamTime(0), controls, stripes: vec![None] }.append(&mut log, |_, _| {});
    let drafts = log::random_drafts(&mut dice, &agreed, 8);
    let begin = drafts[0].time;
    for drafts in drafts.into_iter().take_while(|drafts| drafts.time < begin + agreed.ttl) {
        drafts.append(&mut log, &agreed.routing, |_, _| {});
    }
    let mut replica = replica(agreed);
    replica.checkpoint = Some(Slot(log.len() as u64));
    replica.run(&log, &mut dice, 4, &[]);

    let keys = replica.parts[0].iter().flat_map(|(record, bytes)| {
        let count = if let PartRecord::Keys { first, next } = record { next - first } else { 0 };
        bytes.rchunks_exact(SAVED_KEY_BYTES).take(count as usize)
    });
    let sum = keys.fold(0, |sum: u64, key| sum.wrapping_add(hash_of_body(key, 0)));
    let Some((PartRecord::Head { head, .. }, _)) = replica.parts[0].last() else { panic!("it has no head") };
    assert!(head.keys_from == 0 && head.keys_next > 1, "{head:?}");
    assert_eq!(head.keys_sum(), sum);
}
