//! The simulator's scenarios on some seeds.

use assize_domain::EngineReason;
use assize_sim::cluster::runner::{Kind, Summary};
use assize_sim::seeds::until_enough;
use assize_wire::outcome::Status;

/// W1 to W3, D1, D4, D5, C3, C4, C8, L3 to L5, L7, P1, P2, P4, R4: whatever the swarm draws, no checker finds anything.
#[test]
fn the_swarm_finds_nothing_broken() {
    use Status::{Applied, Busy, Conflict, Duplicate, Expired, Fault, Full, Invalid, Rejected};
    let all = [Applied, Rejected, Fault, Duplicate, Conflict, Full, Expired, Invalid, Busy];
    run(Kind::SingleSwarm, 0..120, |met, share| {
        met.downs * share > 300 && all.iter().all(|status| met.statuses >> *status as u8 & 1 == 1)
    });
}

#[test]
fn without_faults_nothing_is_found_broken() {
    run(Kind::SingleLoad, 1000..1060, |met, share| met.events * share > 10_000);
}

/// CoreStops, StopAdmitsNothing, CoreDrained, ReplicaHalted, under every habit of the swarm.
#[test]
fn a_stop_in_good_order_leaves_nobody_without_an_answer() {
    run(Kind::SingleStop, 2000..2030, |_, _| true);
}

/// D5, W1: the swarm reaches what only small capacities and short lives bring.
#[test]
fn the_swarm_meets_no_room_and_keys_that_live_again() {
    let count = |(mut no_room, mut again, mut exact): (u64, u64, u64), seed| {
        let options = Kind::SingleLoad.options(seed);
        let world = assize_sim::cluster::scenario::run(&options, seed, 3000);
        let model = &world.checkers.model;
        let mut first = std::collections::HashMap::new();
        for (position, ended) in &model.ended {
            no_room += u64::from(ended.reason == EngineReason::NoRoom as u16);
            if !ended.status.is_recorded() {
                continue;
            }
            let slots = world.checkers.log();
            let time = slots[position.slot.0 as usize - 1].ordered.manifest.time.0;
            if let Some(before) = first.insert(ended.key, time) {
                again += 1;
                exact += u64::from(time - before == options.shapes[0].ttl_ns);
            }
        }
        (no_room, again, exact)
    };
    until_enough(0..60, count, |(no_room, again, exact), share| {
        no_room * share > 100 && again * share > 10 && *exact > 0
    });
}

fn run(scenario: Kind, seeds: std::ops::Range<u64>, is_enough: impl Fn(&Summary, u64) -> bool) {
    until_enough(seeds, |met: Summary, seed| met.and(scenario.pass(seed)), is_enough);
}
