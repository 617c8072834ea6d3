//! The cluster swarm on some seeds, and on those that found something once.

use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::runner::{Kind, Run, Summary};
use assize_sim::cluster::scenario;
use assize_sim::seeds::{cases, counted_cases, until_enough};

/// P1 to P9, P12, P13, C1 to C4, C8, R1, R2, R4, R5, L3 to L5, W1, D1: whatever the swarm draws, no checker finds
/// anything.
/// C7. CheckpointsCompared, CheckpointGivesWay, LeadershipEnds, UnnamedSentAway, CopiesAsked, HeldAtMostOnce.
#[test]
fn the_swarm_finds_nothing_broken() {
    run(Kind::Swarm, 0..110, |met, share| {
        met.downs * share > 100
            && met.ballots * share > 200
            && met.partitions * share > 50
            && met.switched * share > 20
            && met.logic_missing > 0
            && met.disks_full * share > 10
    });
}

#[test]
fn without_faults_nothing_is_found_broken() {
    run(Kind::Load, 2000..2040, |met, share| met.events * share > 5_000 && met.downs == 0);
}

/// C1, C4, C5, OwnCopyOutside: one replica computes a wrong outcome, whatever else goes wrong. Nobody is told it, and
/// the others go on.
#[test]
fn a_wrong_replica_is_kept_out_whatever_else_goes_wrong() {
    run(Kind::Wrong, 3000..3040, |met, share| met.quarantines * share > 20 && met.downs * share > 20);
}

/// C7, L6, P7, P8: checkpoints are compared, logs are recycled, and whoever lacks what was recycled takes a checkpoint
/// over. CheckpointsCompared, CheckpointGivesWay, CheckpointGivenUp, TakenOver, TakeOverTriedAgain, StartedAgain.
#[test]
fn with_checkpoints_nothing_is_found_broken() {
    run(Kind::Checkpoints, 0..60, |met, share| met.checkpoints * share > 100 && met.taken_over * share > 5);
}

/// C7, R3, NotTakenOver, RebuildBeginsAnew: what one replica sends of its checkpoints is wrong, whatever else goes
/// wrong. Nobody relies on it, and whoever has it in its logs gets the right one in the end.
#[test]
fn what_comes_of_a_checkpoint_with_wrong_bits_is_never_relied_upon() {
    run(Kind::Spoiled, 0..140, |met, share| met.sent_wrong * share > 5 && met.taken_over * share > 5);
}

/// R3: disks of a minority are lost, and their replicas rejoin with empty ones, whatever else goes wrong: in the end
/// all have their votes again. RejoinBegun, RejoinTold, LostDiskForgotten, VoteRegained.
#[test]
fn with_lost_disks_nothing_is_found_broken() {
    let both = |met: Summary, seed| match seed % 3 {
        2 => met.and(Kind::RejoinCheckpoints.pass(seed / 3)),
        rest => met.and(Kind::Rejoin.pass(seed / 3 * 2 + rest)),
    };
    until_enough(0..90, both, |met, share| met.lost_disks * share > 50 && met.rejoined * share > 30);
}

/// V9, V14, LowestOrdered: older programs stop once. This one switches, whatever else goes wrong, and admits nothing
/// before that.
#[test]
fn v14_older_data_is_switched_whatever_else_goes_wrong() {
    run(Kind::OldData, 0..20, |met, share| met.events * share > 500 && met.downs * share > 60);
}

/// M1 to M19, V10 to V12: the members and the parameters change, whatever else goes wrong. In the end every wish is
/// fulfilled.
#[test]
fn with_changing_members_nothing_is_found_broken() {
    run(Kind::Members, 0..50, |met, share| met.lists * share > 150 && met.other_voters * share > 30);
}

/// O8 to O16, T1 to T3: transactions and timers, whatever else goes wrong.
#[test]
fn with_transactions_and_timers_nothing_is_found_broken() {
    run(Kind::Transactions, 0..20, |met, share| met.events * share > 2_000 && met.downs * share > 10);
}

/// J2, J4 to J6: groups complete in a journal, and the power fails before the disk has them.
#[test]
fn with_journals_nothing_is_found_broken() {
    run(Kind::Journal, 0..45, |met, share| met.from_journal * share > 200 && met.checkpoints * share > 20);
}

/// C9, B26 to B29, N18: floods of reads and queries, with reach, small memory and whatever else goes wrong.
#[test]
fn beside_floods_nothing_is_found_broken() {
    run(Kind::Flood, 0..15, |met, share| met.flooded * share > 5_000 && met.downs * share > 10);
}

/// Z2, Z3, Z6 to Z8, Z12: modules are published and taken back under load, whatever else goes wrong.
#[test]
fn z7_each_event_meets_the_module_of_its_slot_whatever_goes_wrong() {
    run(Kind::Modules, 0..20, |met, share| {
        met.modules * share > 50
            && met.module_events * share > 1_000
            && met.modules_back > 0
            && met.publishes_interrupted > 0
            && met.taken_over > 0
    });
}

/// I1 to I5, I10 to I13: hooks apply once, and so do reruns, whatever goes wrong.
#[test]
fn i5_the_accounts_agree_with_the_receiver_whatever_goes_wrong() {
    run(Kind::Calls, 0..12, |met, share| {
        met.payments * share > 30 && met.settled * share > 10 && met.downs > 0
    });
}

/// T1 to T5.
#[test]
fn a_timer_that_stays_due_pauses_and_is_named_while_the_others_fire() {
    (0..cases(10)).for_each(|seed| drop(ClusterWorld::beside_a_stuck_timer(seed)));
}

/// A seed is the whole story: whatever happened happens again, to the last byte.
#[test]
fn a_seed_does_the_same_again() {
    for (seed, kind) in (0..cases(12)).flat_map(|seed| [(seed, Kind::Swarm), (seed, Kind::SingleSwarm)]) {
        let options = kind.options(seed);
        let [first, second] = [(); 2].map(|()| scenario::run(&options, seed, 2000));
        let told = |world: &ClusterWorld| {
            let events = world.history().events.iter();
            events.map(|event| (event.bytes.clone(), event.answers.clone())).collect::<Vec<_>>()
        };
        assert_eq!(told(&first), told(&second), "seed {seed}");
        let [first, second] = [first, second].map(|world| {
            let last = world.checkers.log().last().map(|slot| slot.ordered.hash);
            (last, world.cluster.now_ns, world.cluster.steps)
        });
        assert_eq!(first, second, "seed {seed}");
    }
}

/// What failed once never fails again. The newest come first: their draws have changed least.
#[test]
fn seeds_that_failed_once_pass() {
    let lines = include_str!("../../seeds.txt").lines().rev();
    let lines: Vec<&str> = lines.filter(|line| !line.starts_with('#')).collect();
    let lines = &lines[..counted_cases(lines.len() as u64) as usize];
    std::thread::scope(|scope| lines.chunks(8).for_each(|some| drop(scope.spawn(|| pass(some)))));
}

fn pass(lines: &[&str]) {
    for line in lines {
        let mut words = line.split_whitespace();
        let mut word = || words.next().unwrap_or_else(|| panic!("seed scenario steps reason: '{line}'"));
        let (seed, name, steps) = (word(), word(), word());
        let kind = Kind::named(name);
        let kind = kind.unwrap_or_else(|| panic!("no scenario: '{line}'"));
        assert!(words.count() >= 3, "say what it found: '{line}'");
        let (seed, steps) = (seed.parse().expect("a seed"), steps.parse().expect("steps"));
        if let Err(failure) = (Run { kind, seed, steps }.run()) {
            panic!("{failure}");
        }
    }
}

fn run(kind: Kind, seeds: std::ops::Range<u64>, is_enough: impl Fn(&Summary, u64) -> bool) {
    until_enough(seeds, |met: Summary, seed| met.and(kind.pass(seed)), is_enough);
}
