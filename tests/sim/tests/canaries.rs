//! Builds that are broken on purpose, and who finds out: a test that cannot fail shows nothing.
//!
//! `cargo test --workspace --features canaries --test canaries` runs it.

use std::sync::Mutex;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::options::ClusterOptions;
use assize_sim::cluster::runner as cluster;
use assize_sim::options::Options;
use assize_sim::runner::{Run, caught_by};
use assize_sim::scenario::Scenario;
use assize_sim::seeds::caught;
use assize_wal::memory::Random;
use assize_wire::canary::{Canary, arm};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A fault, the runs that find it out, and the checkers that may: which does in the first seed caught is chance.
/// `assertion` is one of the engine's own, which stops a replica before anything wrong is told.
type Row = (Canary, Scenario, &'static [&'static str]);

const CAUGHT: &[Row] = &[
    (Canary::AnswerBeforeFlush, Scenario::Load, &["watermarks"]),
    (Canary::IgnoreCut, Scenario::Crash, &["durability"]),
    (Canary::SkipRecoveryFlush, Scenario::Crash, &["durability"]),
    (Canary::MarkTooHigh, Scenario::Crash, &["durability"]),
    (Canary::TailRewritten, Scenario::Crash, &["durability"]),
    (Canary::OlderSuperblock, Scenario::Crash, &["ballots", "durability"]),
    (Canary::BallotAgain, Scenario::Crash, &["ballots"]),
    (Canary::TtlOffByOne, Scenario::Load, &["outputs"]),
    (Canary::RenewOnDuplicate, Scenario::Load, &["outputs", "assertion"]),
    (Canary::DeadlineIgnored, Scenario::Load, &["outputs"]),
    (Canary::ConflictAsDuplicate, Scenario::Load, &["outputs"]),
    (Canary::WrongFirstResponse, Scenario::Load, &["assertion"]),
    (Canary::EvictLive, Scenario::Load, &["outputs"]),
    (Canary::GrantOutOfOrder, Scenario::Load, &["outputs"]),
    (Canary::RoomFromNow, Scenario::Load, &["outputs"]),
    (Canary::PublishOutOfOrder, Scenario::Load, &["assertion"]),
    (Canary::ReadBeforePublished, Scenario::Load, &["reads"]),
    (Canary::NoPreImage, Scenario::Crash, &["assertion", "checkpoint"]),
    (Canary::RoomNotRestored, Scenario::Crash, &["assertion", "outputs"]),
    (Canary::PartGarbled, Scenario::Load, &["assertion"]),
    (Canary::ActivateUnflushed, Scenario::Crash, &["assertion", "durability"]),
    (Canary::OutcomesNotAwaited, Scenario::Crash, &["checkpoint"]),
    (Canary::StripesGivenUp, Scenario::Crash, &["durability"]),
    (Canary::OutcomesGivenUp, Scenario::Crash, &["checkpoint"]),
    (Canary::KeysGivenUp, Scenario::Crash, &["durability"]),
    (Canary::TurnForgotten, Scenario::Load, &["liveness"]),
    (Canary::WaitsForRoomInVain, Scenario::Memory, &["liveness"]),
    (Canary::HeldKeyCooled, Scenario::Memory, &["assertion"]),
    (Canary::CooledWhileExamined, Scenario::Memory, &["assertion", "outputs"]),
    (Canary::ColdExpiresByGroup, Scenario::Memory, &["assertion", "outputs", "checkpoint"]),
    (Canary::LoadNotAwaited, Scenario::Memory, &["assertion"]),
    (Canary::EvictedUnwritten, Scenario::Memory, &["outputs", "checkpoint"]),
    (Canary::SpillInCheckpoint, Scenario::Memory, &["outputs", "checkpoint"]),
    (Canary::TombstoneDropped, Scenario::Memory, &["outputs", "checkpoint", "reads"]),
    (Canary::RunsGivenUp, Scenario::Memory, &["durability"]),
    (Canary::SumBookedEarly, Scenario::Memory, &["outputs", "checkpoint"]),
];

/// The same in a cluster.
const CAUGHT_IN_A_CLUSTER: &[(Canary, &[&str])] = &[
    (Canary::LogicNotRestored, &["outputs", "copies", "assertion"]),
    (Canary::ActivateUncompared, &["compared"]),
    (Canary::KeyWrittenUnchecked, &["compared"]),
    (Canary::NameNotHashed, &["outputs"]),
    (Canary::SharedKeyMissed, &["outputs"]),
    (Canary::GapTaken, &["outputs"]),
    (Canary::OldSenderTaken, &["outputs"]),
    (Canary::TakenNotRestored, &["outputs", "copies", "compared", "exactly once", "assertion", "liveness"]),
    (Canary::CopyTooFew, &["copies"]),
    (Canary::ServeUnready, &["reads", "linearizable", "assertion"]),
    (Canary::StripeByPosition, &["outputs", "assertion"]),
    (Canary::StripesDroppedEarly, &["assertion", "liveness"]),
    (Canary::OwnClock, &["clock"]),
    (Canary::ReadUnconfirmed, &["reads"]),
    (Canary::LeaseFromArrival, &["reads"]),
    (Canary::LeaseBroken, &["reads"]),
    (Canary::LeadsAfterHandover, &["reads"]),
    (Canary::CorrectedAtOnce, &["outputs", "copies", "assertion"]),
    (Canary::SwitchAlone, &["versions", "assertion"]),
    (Canary::BallotAgain, &["ballots", "assertion"]),
    (Canary::AcceptUnwritten, &["watermarks", "agreement"]),
    (Canary::AcceptAgainUnwritten, &["agreement"]),
    (Canary::AcceptAbove, &["agreement", "watermarks", "assertion"]),
    (Canary::RoomToldOnce, &["assertion"]),
    (Canary::DamageHidden, &["agreement", "assertion", "reads"]),
    (Canary::ChosenWithoutHash, &["agreement", "assertion", "outputs"]),
    (Canary::VoteUncounted, &["agreement", "assertion"]),
    (Canary::ChainIgnored, &["agreement", "assertion"]),
    (Canary::RepairedByAccept, &["agreement", "assertion"]),
    (Canary::VoteAfterEmptyDisk, &["agreement", "assertion", "durability", "reads"]),
    (Canary::KeysByWallClock, &["copies", "outputs", "assertion", "liveness"]),
    (Canary::GivenUpClears, &["outputs", "checkpoint", "copies", "assertion"]),
];

/// The same while the members change. `engine/docs/internals/rules.md` names each beside its rule.
const CAUGHT_AMID_CHANGES: &[(Canary, &[&str])] = &[
    (Canary::AdoptedWhenExecuted, &["members", "agreement", "liveness", "assertion", "copies", "reads"]),
    (Canary::AdoptedUnchosen, &["members", "agreement"]),
    (Canary::ListUntold, &["liveness"]),
    (Canary::OlderListReplayed, &["members"]),
    (Canary::StrangerRefused, &["liveness"]),
    (Canary::VoterDroppedAtOnce, &["liveness"]),
    (Canary::VoteByIdAlone, &["agreement"]),
    (Canary::UnfitPromoted, &["clock"]),
    (Canary::OldVotersCompare, &["liveness"]),
    (Canary::LearnerCounted, &["outputs", "copies"]),
    (Canary::AloneForEver, &["reads", "linearizable"]),
    (Canary::FormedAboveList, &["members", "agreement", "assertion"]),
    (Canary::StandsBelowList, &["members", "agreement", "assertion"]),
    (Canary::LongerTtlRevives, &["outputs"]),
    (Canary::ShorterTtlAtOnce, &["outputs"]),
];

/// The same among transactions.
const CAUGHT_IN_TRANSACTIONS: &[(Canary, &[&str])] = &[
    (Canary::HalfTransactionKept, &["outputs", "copies"]),
    (Canary::MemberSeesNoChange, &["outputs", "copies"]),
    (Canary::OnlyHeadHashed, &["outputs", "copies"]),
];

/// Seeds in which each must be found out.
const SEEDS: u64 = 1000;

/// The same of a cluster, where some faults need more to go wrong at once.
const CLUSTER_SEEDS: u64 = 1500;

/// One test for all: a fault is armed for the whole process.
#[test]
fn each_canary_is_found_out_by_its_checker() {
    let sound = (0..sound_seeds(20)).filter_map(|seed| run(Scenario::Crash, seed).err()).count();
    assert_eq!(sound, 0, "nothing is armed, and a run fails");
    let mut wrong = Vec::new();
    println!("{:<24}{:<10}{:<8}caught by", "canary", "scenario", "seed");
    for (canary, scenario, checkers) in CAUGHT.iter().filter(|(canary, ..)| is_wanted(*canary)) {
        arm(Some(*canary));
        let caught =
            first_caught(last_caught_by(*canary, scenario.name()), SEEDS, |seed| run(*scenario, seed).err());
        arm(None);
        let (seed, by) = caught.map_or((SEEDS, "nobody".to_owned()), |(seed, by)| (seed, by));
        println!("{:<24}{:<10}{seed:<8}{by}", format!("{canary:?}"), scenario.name());
        if !checkers.iter().any(|checker| by.starts_with(checker)) {
            wrong.push(format!("{canary:?}: caught by {by}, not by one of {checkers:?}"));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
    each_canary_of_clusters_is_found_out();
}

/// Of the same test: a fault is armed for the whole process.
fn each_canary_of_clusters_is_found_out() {
    let swarm = cluster::Kind::Swarm;
    let damaged = |seed| provoke(Canary::DamageHidden, swarm.options(seed));
    let sound =
        (0..sound_seeds(20)).filter_map(|seed| run_cluster_with(swarm, seed, swarm.options(seed)).err());
    let sound_damaged =
        (0..sound_seeds(60)).filter_map(|seed| run_cluster_with(swarm, seed, damaged(seed)).err());
    let sound = sound.chain(sound_damaged).collect::<Vec<_>>();
    assert!(sound.is_empty(), "nothing is armed, and a run fails: {sound:?}");
    let mut wrong = Vec::new();
    let all = CAUGHT_IN_A_CLUSTER.iter().chain(CAUGHT_AMID_CHANGES).chain(CAUGHT_IN_TRANSACTIONS);
    for (canary, checkers) in all.filter(|(canary, _)| is_wanted(*canary)) {
        let kind = match canary {
            Canary::ActivateUncompared
            | Canary::LogicNotRestored
            | Canary::TakenNotRestored
            | Canary::GivenUpClears => cluster::Kind::Checkpoints,
            Canary::VoteAfterEmptyDisk => cluster::Kind::Rejoin,
            _ if CAUGHT_AMID_CHANGES.iter().any(|(other, _)| other == canary) => cluster::Kind::Members,
            _ if CAUGHT_IN_TRANSACTIONS.iter().any(|(other, _)| other == canary) => {
                cluster::Kind::Transactions
            }
            _ => cluster::Kind::Swarm,
        };
        arm(Some(*canary));
        let provoked = |seed| provoke(*canary, kind.options(seed));
        // Another checker may stumble over the fault in an earlier seed. That says nothing of these.
        let is_theirs = |by: &String| checkers.iter().any(|checker| by.starts_with(checker));
        let run = |seed| match canary {
            Canary::LeaseBroken => run_case(ClusterWorld::deposed_by_a_restart, seed).err().filter(is_theirs),
            Canary::LeadsAfterHandover => {
                run_case(ClusterWorld::deposed_by_itself, seed).err().filter(is_theirs)
            }
            Canary::LeaseFromArrival => {
                run_case(ClusterWorld::deposed_before_its_answers, seed).err().filter(is_theirs)
            }
            Canary::ChainIgnored => run_case(ClusterWorld::deposed_twice, seed).err().filter(is_theirs),
            Canary::StandsBelowList => {
                run_case(ClusterWorld::told_of_its_vote_alone, seed).err().filter(is_theirs)
            }
            Canary::AloneForEver => {
                run_case(ClusterWorld::deposed_after_growing, seed).err().filter(is_theirs)
            }
            Canary::KeyWrittenUnchecked => {
                run_case(ClusterWorld::damaged_beside_one_peer, seed).err().filter(is_theirs)
            }
            Canary::VoteByIdAlone => run_case(ClusterWorld::joined_twice, seed).err().filter(is_theirs),
            _ => run_cluster_with(kind, seed, provoked(seed)).err().filter(is_theirs),
        };
        let caught = first_caught(last_caught_by(*canary, "cluster"), CLUSTER_SEEDS, run);
        arm(None);
        let (seed, by) = caught.map_or((CLUSTER_SEEDS, "nobody".to_owned()), |(seed, by)| (seed, by));
        println!("{:<24}{:<10}{seed:<8}{by}", format!("{canary:?}"), "cluster");
        if !checkers.iter().any(|checker| by.starts_with(checker)) {
            wrong.push(format!("{canary:?}: caught by {by}, not by one of {checkers:?}"));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

/// The seed that caught it when `canary-seeds.txt` was written. It only saves the search.
fn last_caught_by(canary: Canary, scenario: &str) -> Option<u64> {
    let begin = format!("{canary:?} {scenario} ");
    include_str!("../canary-seeds.txt").lines().find_map(|line| line.strip_prefix(&begin)?.parse().ok())
}

/// A seed that is caught, and by whom: `likely`, or else the first below `seeds`. Several are run side by side.
fn first_caught(
    likely: Option<u64>,
    seeds: u64,
    run: impl Fn(u64) -> Option<String> + Sync,
) -> Option<(u64, String)> {
    if let Some(caught) = likely.and_then(|seed| Some((seed, run(seed)?))) {
        return Some(caught);
    }
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let (next, caught) = (AtomicU64::new(0), Mutex::new(None::<(u64, String)>));
    let is_first =
        |seed: u64, caught: &Option<(u64, String)>| caught.as_ref().is_none_or(|(first, _)| seed < *first);
    let search = || loop {
        let seed = next.fetch_add(1, Relaxed);
        if seed >= seeds || !is_first(seed, &caught.lock().expect("nobody panicked")) {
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

/// Who asks for some canaries alone does not wait for the runs without any.
fn sound_seeds(usually: u64) -> u64 {
    if std::env::var_os("ASSIZE_CANARY").is_some() { 0 } else { usually }
}

/// What a fault needs to show is made likely.
fn provoke(canary: Canary, mut options: ClusterOptions) -> ClusterOptions {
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

fn run_cluster_with(kind: cluster::Kind, seed: u64, options: ClusterOptions) -> Result<(), String> {
    let run = cluster::Run { kind, seed, steps: cluster::STEPS };
    let options = ClusterOptions { invariants_every_steps: 0, ..options };
    run.run_with(options).map(|_| ()).map_err(|failure| said(failure.caught_by(), &failure.said))
}

fn run_case(case: fn(u64) -> ClusterWorld, seed: u64) -> Result<(), String> {
    caught(|| drop(case(seed))).map_err(|text| said(caught_by(&text), &text))
}

/// `Err` says who caught it.
fn run(scenario: Scenario, seed: u64) -> Result<(), String> {
    let run = Run { scenario, seed, steps: 2000 };
    // The engine's own invariants are another net: what is shown here is that the one around it holds, too.
    let options = Options { invariants_every_steps: 0, ..scenario.options(seed) };
    run.run_with(options).map(|_| ()).map_err(|failure| said(failure.caught_by(), &failure.said))
}

fn said(by: &str, said: &str) -> String {
    let said = said.replace('\n', " ");
    format!("{by:<12} {}", said.chars().take(160).collect::<String>())
}
