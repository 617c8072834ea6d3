//! Builds that are broken on purpose, and who finds out: a test that cannot fail shows nothing.
//!
//! `cargo test --workspace --features canaries --test canaries` runs it.

use std::sync::Mutex;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use Runs::{Drawn, Script};
use assize_shards::Rehearsal;
use assize_sim::cluster::options::ClusterOptions;
use assize_sim::cluster::runner::{Kind, STEPS};
use assize_sim::cluster::sweep_cases::Mishap;
use assize_sim::cluster::{ClusterWorld as World, scenario};
use assize_sim::seeds::{caught, caught_by, is_thorough};
use assize_wal::memory::Random;
use assize_wire::Slot;
use assize_wire::canary::{Canary, arm};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

enum Runs {
    Drawn(Kind),
    Script(fn(u64) -> World),
}

/// A fault, the runs that find it out, a seed that did, and the checkers that may. `assertion` is one of the engine's
/// own. After a miss the test searches for another seed, and prints it.
#[rustfmt::skip]
const CAUGHT: &[(Canary, Runs, u64, &str)] = &[
    (Canary::AnswerBeforeFlush, Drawn(Kind::SingleLoad), 0, "watermarks"),
    (Canary::IgnoreCut, Drawn(Kind::SingleCrash), 13, "durability"),
    (Canary::SkipRecoveryFlush, Drawn(Kind::SingleCrash), 2, "durability"),
    (Canary::MarkTooHigh, Drawn(Kind::SingleCrash), 0, "durability"),
    (Canary::TailRewritten, Drawn(Kind::SingleCrash), 0, "durability"),
    (Canary::OlderSuperblock, Drawn(Kind::SingleCrash), 3, "ballots, durability"),
    (Canary::BallotAgain, Drawn(Kind::SingleCrash), 0, "ballots"),
    (Canary::TtlOffByOne, Drawn(Kind::SingleLoad), 2, "outputs"),
    (Canary::RenewOnDuplicate, Drawn(Kind::SingleLoad), 1, "outputs, assertion"),
    (Canary::DeadlineIgnored, Drawn(Kind::SingleLoad), 0, "outputs"),
    (Canary::ConflictAsDuplicate, Drawn(Kind::SingleLoad), 1, "outputs"),
    (Canary::WrongFirstResponse, Drawn(Kind::SingleLoad), 1, "assertion"),
    (Canary::EvictLive, Drawn(Kind::SingleLoad), 2, "outputs"),
    (Canary::GrantOutOfOrder, Drawn(Kind::SingleLoad), 9, "outputs"),
    (Canary::RoomFromNow, Drawn(Kind::SingleLoad), 1, "outputs"),
    (Canary::PublishOutOfOrder, Drawn(Kind::SingleLoad), 5, "assertion"),
    (Canary::ReadBeforePublished, Drawn(Kind::SingleLoad), 1, "reads"),
    (Canary::ReadInMidSlot, Drawn(Kind::Flood), 9, "reads"),
    (Canary::ReadsUnbounded, Drawn(Kind::Flood), 0, "bounds"),
    (Canary::QueriesWithoutPause, Drawn(Kind::Flood), 20, "bounds"),
    (Canary::NoPreImage, Drawn(Kind::SingleCrash), 3, "assertion, checkpoint"),
    (Canary::RoomNotRestored, Drawn(Kind::SingleCrash), 3, "assertion, outputs"),
    (Canary::PartGarbled, Drawn(Kind::SingleLoad), 0, "assertion"),
    (Canary::ActivateUnflushed, Drawn(Kind::SingleCrash), 2, "assertion, durability"),
    (Canary::OutcomesNotAwaited, Drawn(Kind::SingleCrash), 87, "checkpoint"),
    (Canary::StripesGivenUp, Drawn(Kind::SingleCrash), 2, "durability"),
    (Canary::OutcomesGivenUp, Drawn(Kind::SingleCrash), 10, "checkpoint"),
    (Canary::KeysGivenUp, Drawn(Kind::SingleCrash), 3, "durability"),
    (Canary::TurnForgotten, Drawn(Kind::SingleLoad), 0, "liveness"),
    (Canary::WaitsForRoomInVain, Drawn(Kind::SingleMemory), 3, "liveness"),
    (Canary::HeldKeyCooled, Drawn(Kind::SingleMemory), 68, "assertion"),
    (Canary::CooledWhileExamined, Drawn(Kind::SingleMemory), 1, "assertion, outputs"),
    (Canary::ColdExpiresByGroup, Drawn(Kind::SingleMemory), 86, "assertion, outputs, checkpoint"),
    (Canary::LoadNotAwaited, Drawn(Kind::SingleMemory), 11, "assertion"),
    (Canary::MissLooksAbsent, Drawn(Kind::Reach), 1, "outputs, assertion, copies"),
    (Canary::NoteSeesTransaction, Drawn(Kind::Reach), 56, "outputs, assertion, copies"),
    (Canary::NoteUndone, Drawn(Kind::Reach), 56, "outputs, assertion, copies, checkpoint, reads"),
    (Canary::CheckpointInHeldTurn, Drawn(Kind::Reach), 15, "checkpoint, assertion"),
    (Canary::LaterHistoryListed, Drawn(Kind::Reach), 0, "checkpoint, assertion, outputs, copies"),
    (Canary::HistoryReturns, Drawn(Kind::Reach), 2, "checkpoint, assertion, outputs, copies, reads"),
    (Canary::EvictedUnwritten, Drawn(Kind::SingleMemory), 10, "outputs, checkpoint"),
    (Canary::SpillInCheckpoint, Drawn(Kind::SingleMemory), 10, "outputs, checkpoint"),
    (Canary::TombstoneDropped, Drawn(Kind::SingleMemory), 10, "outputs, checkpoint, reads"),
    (Canary::RunsGivenUp, Drawn(Kind::SingleMemory), 0, "durability"),
    (Canary::SumBookedEarly, Drawn(Kind::SingleMemory), 10, "outputs, checkpoint"),
    (Canary::LogicNotRestored, Drawn(Kind::Checkpoints), 4, "outputs, copies, assertion"),
    (Canary::ActivateUncompared, Drawn(Kind::Checkpoints), 0, "compared"),
    (Canary::KeyWrittenUnchecked, Script(World::damaged_beside_one_peer), 1, "compared"),
    (Canary::NameNotHashed, Drawn(Kind::Swarm), 21, "outputs"),
    (Canary::SharedKeyMissed, Drawn(Kind::Swarm), 3, "outputs"),
    (Canary::GapTaken, Drawn(Kind::Swarm), 1, "outputs"),
    (Canary::OldSenderTaken, Drawn(Kind::Swarm), 1, "outputs"),
    (Canary::TakenNotRestored, Drawn(Kind::Checkpoints), 1, "outputs, copies, compared, exactly once, assertion, liveness"),
    (Canary::CopyTooFew, Drawn(Kind::Swarm), 0, "copies"),
    (Canary::ServeUnready, Drawn(Kind::Swarm), 41, "reads, linearizable, assertion"),
    (Canary::StripeByPosition, Drawn(Kind::Swarm), 0, "outputs, assertion"),
    (Canary::StripesDroppedEarly, Drawn(Kind::Swarm), 0, "assertion, liveness"),
    (Canary::OwnClock, Drawn(Kind::Swarm), 5, "clock"),
    (Canary::ReadUnconfirmed, Drawn(Kind::Swarm), 90, "reads"),
    (Canary::LeaseFromArrival, Script(World::deposed_before_its_answers), 0, "reads"),
    (Canary::LeaseBroken, Script(World::deposed_by_a_restart), 4, "reads"),
    (Canary::LeadsAfterHandover, Script(World::deposed_by_itself), 0, "reads"),
    (Canary::CorrectedAtOnce, Drawn(Kind::Swarm), 5, "outputs, copies, assertion"),
    (Canary::SwitchAlone, Drawn(Kind::Swarm), 5, "versions, assertion"),
    (Canary::BallotAgain, Drawn(Kind::Swarm), 15, "ballots, assertion"),
    (Canary::AcceptUnwritten, Drawn(Kind::Swarm), 0, "watermarks, agreement"),
    (Canary::AcceptAgainUnwritten, Drawn(Kind::Swarm), 3, "agreement"),
    (Canary::AcceptAbove, Drawn(Kind::Swarm), 4, "agreement, watermarks, assertion"),
    (Canary::RoomToldOnce, Drawn(Kind::Swarm), 0, "assertion"),
    (Canary::DamageHidden, Drawn(Kind::Swarm), 100, "agreement, assertion, reads"),
    (Canary::ChosenWithoutHash, Drawn(Kind::Swarm), 19, "agreement, assertion, outputs"),
    (Canary::VoteUncounted, Drawn(Kind::Swarm), 109, "agreement, assertion"),
    (Canary::ChainIgnored, Script(World::deposed_twice), 3, "agreement, assertion"),
    (Canary::RepairedByAccept, Drawn(Kind::Swarm), 4, "agreement, assertion"),
    (Canary::VoteAfterEmptyDisk, Drawn(Kind::Rejoin), 62, "agreement, assertion, durability, reads"),
    (Canary::KeysByWallClock, Drawn(Kind::Swarm), 1, "copies, outputs, assertion, liveness"),
    (Canary::GivenUpClears, Drawn(Kind::Checkpoints), 0, "outputs, checkpoint, copies, assertion"),
    (Canary::AdoptedWhenExecuted, Drawn(Kind::Members), 0, "members, agreement, liveness, assertion, copies, reads"),
    (Canary::AdoptedUnchosen, Drawn(Kind::Members), 0, "members, agreement"),
    (Canary::ListUntold, Drawn(Kind::Members), 0, "liveness"),
    (Canary::OlderListReplayed, Drawn(Kind::Members), 1, "members"),
    (Canary::StrangerRefused, Script(World::outlived_all_that_it_knew), 0, "liveness"),
    (Canary::VoterDroppedAtOnce, Drawn(Kind::Members), 20, "liveness"),
    (Canary::VoteByIdAlone, Script(World::joined_twice), 1, "agreement"),
    (Canary::UnfitPromoted, Drawn(Kind::Members), 1, "clock"),
    (Canary::OldVotersCompare, Drawn(Kind::Members), 3, "liveness"),
    (Canary::LearnerCounted, Drawn(Kind::Members), 0, "outputs, copies"),
    (Canary::AloneForEver, Script(World::deposed_after_growing), 0, "reads, linearizable"),
    (Canary::FormedAboveList, Drawn(Kind::Members), 0, "members, agreement, assertion"),
    (Canary::StandsBelowList, Script(World::told_of_its_vote_alone), 1, "members, agreement, assertion"),
    (Canary::LongerTtlRevives, Drawn(Kind::Members), 9, "outputs"),
    (Canary::ShorterTtlAtOnce, Drawn(Kind::Members), 0, "outputs"),
    (Canary::HalfTransactionKept, Drawn(Kind::Transactions), 4, "outputs, copies"),
    (Canary::MemberSeesNoChange, Drawn(Kind::Transactions), 0, "outputs, copies"),
    (Canary::OnlyHeadHashed, Drawn(Kind::Transactions), 1, "outputs, copies"),
    (Canary::UnequalReportsCounted, Drawn(Kind::Checkpoints), 0, "compared"),
    (Canary::DurableBeforeFence, Drawn(Kind::Journal), 2, "durability"),
    (Canary::HeadMovesBeforeFlush, Drawn(Kind::Journal), 2, "assertion"),
    (Canary::MemoryNotReset, Drawn(Kind::Modules), 6, "outputs"),
    (Canary::SwitchBeforeLoad, Drawn(Kind::Modules), 0, "modules"),
    (Canary::AdmittedAcrossSwitch, Drawn(Kind::Modules), 2, "outputs"),
    (Canary::SweepPlaceForgotten, Script(|seed| World::beside_a_stuck_sweep(seed, Mishap::Kill)), 0, "sweeps"),
    (Canary::SweepPlaceForgotten, Drawn(Kind::Sweeps), 0, "sweeps"),
    (Canary::FailedStepTaken, Script(|seed| World::beside_a_stuck_sweep(seed, Mishap::Kill)), 0, "outputs, sweeps"),
    (Canary::DoubtForgotten, Drawn(Kind::Calls), 0, "calls"),
    (Canary::HookRunsAgain, Drawn(Kind::Calls), 0, "calls"),
    (Canary::RerunOutlastsKey, Drawn(Kind::Calls), 0, "failed"),
    (Canary::RerunStaysKept, Drawn(Kind::Calls), 0, "failed, checkpoint"),
    (Canary::FailedNotRestored, Drawn(Kind::Calls), 3, "failed, checkpoint"),
    (Canary::TimersNotRebuilt, Script(World::beside_a_stuck_timer), 0, "liveness"),
    (Canary::OneShardFired, Script(World::beside_a_stuck_timer), 0, "liveness"),
    (Canary::FiredUnchecked, Script(World::beside_a_stuck_timer), 0, "outputs"),
    (Canary::TimerNotPaused, Script(World::beside_a_stuck_timer), 0, "timers"),
    (Canary::StuckTimerUntold, Script(World::beside_a_stuck_timer), 0, "timers"),
    (Canary::CopyReplaced, Script(World::slow_disk_rejoins), 0, "liveness"),
    (Canary::NothingRepaired, Script(World::damaged_everywhere), 1, "healing, outputs"),
    (Canary::LeapBelieved, Script(World::clock_leaps), 0, "clock, healing"),
    (Canary::TimersStayCached, Script(World::timers_beyond_memory), 0, "healing"),
    (Canary::ReadsUncounted, Script(World::all_disks_are_slow), 0, "healing"),
];

/// Seeds in which each must be found out.
const SEEDS: u64 = 1500;

/// One test for all: a fault is armed for the whole process.
#[test]
fn each_canary_is_found_out_by_its_checker() {
    let mut wrong = Vec::new();
    for (canary, runs, likely, checkers) in CAUGHT.iter().filter(|(canary, ..)| is_wanted(*canary)) {
        let run = |seed| {
            caught(|| match runs {
                Drawn(kind) => scenario::run(&provoke(*canary, kind.options(seed)), seed, STEPS),
                Script(script) => script(seed),
            })
            .err()
        };
        arm(Some(*canary));
        // Another checker may stumble over the fault in an earlier seed. That says nothing of these.
        let found = first_caught(*likely, |seed| {
            run(seed).filter(|said| checkers.split(", ").any(|name| name == caught_by(said)))
        });
        arm(None);
        let Some((seed, said)) = found else {
            wrong.push(format!("{canary:?} is not caught by {checkers}"));
            continue;
        };
        println!("{canary:?} {seed} {:.200}", said.replace('\n', " "));
        let unarmed = is_thorough().then(|| run(seed)).flatten();
        wrong.extend(unarmed.map(|said| format!("seed {seed} fails without {canary:?}, too: {said}")));
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

/// A seed that is caught, and by whom: `likely`, or else the first below `SEEDS`. Several are run side by side.
fn first_caught(likely: u64, run: impl Fn(u64) -> Option<String> + Sync) -> Option<(u64, String)> {
    if let Some(by) = run(likely) {
        return Some((likely, by));
    }
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let (next, caught) = (AtomicU64::new(0), Mutex::new(None::<(u64, String)>));
    let is_first =
        |seed: u64, caught: &Option<(u64, String)>| caught.as_ref().is_none_or(|(first, _)| seed < *first);
    let search = || loop {
        let seed = next.fetch_add(1, Relaxed);
        if seed >= SEEDS || !is_first(seed, &caught.lock().expect("nobody panicked")) {
            return;
        }
        let Some(by) = run(seed) else { continue };
        let mut caught = caught.lock().expect("nobody panicked");
        if is_first(seed, &caught) {
            *caught = Some((seed, by));
        }
    };
    std::thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(search))));
    caught.into_inner().expect("nobody panicked")
}

/// `ASSIZE_CANARY=name,name` runs these alone.
fn is_wanted(canary: Canary) -> bool {
    let Ok(names) = std::env::var("ASSIZE_CANARY") else { return true };
    names.split(',').any(|name| name == format!("{canary:?}"))
}

/// What a fault needs to show is made likely.
fn provoke(canary: Canary, mut options: ClusterOptions) -> ClusterOptions {
    // The engine's own invariants are another net: what is shown here is that the one around it holds, too.
    options.invariants_every_steps = 0;
    options.identities = matches!(canary, Canary::NameNotHashed | Canary::SharedKeyMissed);
    options.senders = matches!(canary, Canary::GapTaken | Canary::OldSenderTaken | Canary::TakenNotRestored);
    if canary == Canary::DamageHidden {
        options.faults.damage_percent = 100;
        options.faults.down_one_in = 500;
    }
    if canary == Canary::GivenUpClears {
        options = options.with_budgets(&mut Random(0));
        options.faults.full_disk_one_in = 300;
    }
    if canary == Canary::UnequalReportsCounted {
        (options.shapes[0].rehearsal, options.mix.accounts) = (Some(Rehearsal::FlipBit(Slot(5))), 200);
        // Where every replica must agree, nobody outvotes the flipped one, and its state differs to the end.
        options.shapes.iter_mut().for_each(|shape| shape.copies = shape.replicas / 2 + 1);
    }
    if canary == Canary::QueriesWithoutPause {
        options.shapes.iter_mut().for_each(|shape| shape.reads.connection_bytes = usize::MAX / 2);
    }
    if canary == Canary::RerunOutlastsKey {
        options.shapes.iter_mut().for_each(|shape| shape.ttl_ns = 100_000_000);
    }
    if canary == Canary::OwnClock {
        (options.faults.skew_one_in, options.faults.skew_ns) = (300, 5_000_000_000);
    }
    let Some(members) = &mut options.members else { return options };
    match canary {
        Canary::UnfitPromoted => (members.wrong_clock_percent, members.set_percent) = (100, 0),
        Canary::LongerTtlRevives | Canary::ShorterTtlAtOnce => {
            (members.set_percent, options.mix.duplicate_percent) = (100, 30);
        }
        Canary::LearnerCounted => members.wrong = Some(options.replicas.into()),
        _ => {}
    }
    options
}
