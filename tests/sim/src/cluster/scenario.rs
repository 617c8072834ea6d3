//! A run of a cluster: under load and faults, then nothing goes wrong any more, everything ends, and the books are
//! counted.

use assize_wal::memory::Random;

use super::faults::FaultHabits;
use super::health::Affliction;
use super::options::ClusterOptions;
use super::runner::{Kind, STEPS};
use super::world::ClusterWorld;
use crate::options::Faults;

/// What a seed draws.
#[must_use]
pub fn options(seed: u64, kind: Kind) -> ClusterOptions {
    if let Some(options) = super::single::options(seed, kind) {
        return options;
    }
    if kind == Kind::Modules {
        return with_modules(seed);
    }
    if kind == Kind::Sweeps {
        return with_sweeps(seed);
    }
    if kind == Kind::Calls {
        return with_calls(seed);
    }
    if kind == Kind::OldData {
        let kind = [Kind::Checkpoints, Kind::Swarm, Kind::RejoinCheckpoints][seed as usize % 3];
        return options(seed, kind).with_old_data(&mut Random(seed ^ 0x01d0_da7a));
    }
    if kind == Kind::Flood {
        let kind = [Kind::Reach, Kind::Reach, Kind::Reach, Kind::Swarm, Kind::Memory][seed as usize % 5];
        return options(seed, kind).with_floods(&mut Random(seed ^ 0x00f1_00d0));
    }
    if kind == Kind::History {
        // Those seeds of `Reach` have budgets: in a cluster, and at a single replica.
        let of_reach = 7 * seed + u64::from(!seed.is_multiple_of(4));
        return options(of_reach, Kind::Reach).with_history(&mut Random(seed ^ 0x1a7e));
    }
    if kind == Kind::Reach {
        let kinds = [
            Kind::Memory,
            Kind::SingleMemory,
            Kind::Memory,
            Kind::Transactions,
            Kind::SingleSwarm,
            Kind::Checkpoints,
            Kind::Journal,
        ];
        let mut options = options(seed, kinds[seed as usize % kinds.len()]);
        // In some runs the replicas get that version one by one, under load.
        let is_rolled: bool = options.faults.upgrade_percent == 100 && options.faults.down_one_in > 0;
        for shape in &mut options.shapes {
            (shape.reaches, shape.has_next_logic, shape.lock) =
                (true, !is_rolled, assize_wire::EngineVersion::NEWEST);
        }
        return options;
    }
    if kind == Kind::Journal {
        let mut options =
            options(seed, [Kind::SingleSwarm, Kind::Checkpoints, Kind::SingleCrash][seed as usize % 3]);
        options.disks.iter_mut().for_each(|disk| disk.journal_bytes = Some(16 << (10 + seed % 5)));
        return options;
    }
    if kind == Kind::Transactions {
        return options(seed, Kind::Members).with_transactions(&mut Random(seed ^ 0x000a_110d));
    }
    if kind == Kind::Memory {
        let mut random = Random(seed ^ 0x00b0_d6e7);
        let kinds = [Kind::Checkpoints, Kind::RejoinCheckpoints, Kind::Members, Kind::Transactions];
        let rare = [Kind::Swarm, Kind::Wrong, Kind::Spoiled, Kind::Load];
        let kind = if random.below(4) == 0 { rare } else { kinds }[random.below(4) as usize];
        return options(seed, kind).with_budgets(&mut random);
    }
    of_cluster(seed, kind)
}

fn with_modules(seed: u64) -> ClusterOptions {
    let mut random = Random(seed ^ 0x0d01_e500);
    let kinds =
        [Kind::Checkpoints, Kind::RejoinCheckpoints, Kind::Swarm, Kind::Checkpoints, Kind::Transactions];
    // Each further replica makes a publish take more steps.
    let drawn = [seed, random.next_u64()].map(|of| options(of, kinds[seed as usize % kinds.len()]));
    let options = drawn[usize::from(drawn[0].replicas > 3)].with_modules(&mut random);
    if random.below(3) == 0 { options.with_budgets(&mut random) } else { options }
}

fn with_sweeps(seed: u64) -> ClusterOptions {
    let mut random = Random(seed ^ 0x005e_ee95);
    let kind = [Kind::Checkpoints, Kind::RejoinCheckpoints, Kind::Swarm][seed as usize % 3];
    let drawn = [seed, random.next_u64()].map(|of| options(of, kind));
    let options = drawn[usize::from(drawn[0].replicas > 3)].with_sweeps(&mut random);
    if random.below(2) == 0 { options.with_budgets(&mut random) } else { options }
}

fn with_calls(seed: u64) -> ClusterOptions {
    let mut random = Random(seed ^ 0x00ca_1150);
    let kinds = [Kind::Checkpoints, Kind::RejoinCheckpoints, Kind::Swarm, Kind::Transactions];
    let drawn = [seed, random.next_u64()].map(|of| options(of, kinds[seed as usize % kinds.len()]));
    let options = drawn[usize::from(drawn[0].replicas > 3)].with_calls(&mut random);
    if random.below(3) == 0 { options.with_budgets(&mut random) } else { options }
}

/// Those of a kind that builds on no other.
fn of_cluster(seed: u64, kind: Kind) -> ClusterOptions {
    let mut random = Random(seed ^ 0xc1b5_7e20);
    let mut options = ClusterOptions::draw(&mut random);
    match kind {
        Kind::Load => (options.faults, options.of_replica) = (FaultHabits::NONE, Faults::NONE),
        Kind::Checkpoints => options = options.with_checkpoints(&mut random),
        Kind::Wrong => options = options.with_a_wrong_replica(&mut random),
        Kind::Spoiled => options = options.with_checkpoints(&mut random).with_a_spoiler(&mut random),
        Kind::Members | Kind::Transactions => options = options.with_changing_members(&mut random),
        Kind::Rejoin => options = options.with_lost_disks(&mut random),
        Kind::RejoinCheckpoints => {
            options = options.with_checkpoints(&mut random).with_lost_disks(&mut random)
        }
        _ => {}
    }
    // Drawn apart, so that what a seed drew before stays what it was.
    let mut apart = Random(seed ^ 0x105f_d15c);
    let everything = matches!(kind, Kind::Swarm | Kind::Checkpoints);
    if everything && options.faults.down_one_in > 0 && apart.below(4) == 0 {
        options = options.with_lost_disks(&mut apart);
    }
    let mut apart = Random(seed ^ 0xf011_d15c);
    let full = everything || matches!(kind, Kind::Spoiled | Kind::Members);
    if full && options.faults.down_one_in > 0 && apart.below(4) == 0 {
        options.faults.full_disk_one_in = [300, 1000, 3000][apart.below(3) as usize];
    }
    // The number is one with which the seeds that failed before anybody handed over draw none.
    let mut apart = Random(seed ^ 0x4a4d_00d5);
    if !options.shapes[0].is_alone() && apart.below(2) == 0 {
        options.faults.hand_over_one_in = [150, 500, 2000][apart.below(3) as usize];
    }
    let mut apart = Random(seed ^ 0x0e96_0007);
    if !matches!(kind, Kind::Spoiled | Kind::Members) && apart.below(3) == 0 {
        options.faults.trial_percent = [30, 70, 100][apart.below(3) as usize];
        options.faults.order_one_in = [300, 1500][apart.below(2) as usize];
    }
    let mut apart = Random(seed ^ 0xc10c_a4ea);
    if options.faults.down_one_in > 0 && apart.below(6) == 0 {
        options.faults.all_ahead_one_in = [1500, 4000][apart.below(2) as usize];
        options.faults.skew_one_in = 0;
    }
    let mut apart = Random(seed ^ 0x5e7b_ac00);
    let at_the_end = everything || kind == Kind::Members;
    if at_the_end && options.replicas > 1 && apart.below(5) == 0 {
        options.set_back = Some((apart.below(options.replicas.into()) as usize, apart.below(STEPS)));
    }
    options.clocks_apart = everything && options.replicas == 3 && apart.below(8) == 0;
    if at_the_end && options.replicas >= 3 && apart.below(8) == 0 {
        let victim = apart.below(options.replicas.into()) as usize;
        options.affliction =
            Some((victim, Affliction::ALL[apart.below(Affliction::ALL.len() as u64) as usize]));
    }
    options
}

/// Runs it.
///
/// # Panics
/// In the name of a checker, or of the engine's own assertion, when something is broken.
#[must_use]
pub fn run(options: &ClusterOptions, seed: u64, steps: u64) -> ClusterWorld {
    crate::seeds::trace!("{options:?}");
    let mut world = ClusterWorld::format(options, seed);
    // Faults delay a publish for long, so most runs begin with a module.
    if options.sweeps {
        world.begin_books();
        // Half of the runs begin with an author's sweep, and the others with the fill before it.
        if seed % 4 < 2 {
            world.publish_one_more();
        }
    } else if !seed.is_multiple_of(4) {
        world.publish_one_more();
    }
    let first_step = if options.sweeps { world.cluster.steps } else { 0 };
    let mut copy = None;
    // A change of the members takes several lists, and a new machine its checkpoint. A publish takes many slots.
    let steps = if options.publish_one_in.is_some() || options.shapes[0].has_calls {
        3 * steps
    } else if options.members.is_some() {
        2 * steps
    } else if options.is_single {
        steps / 2
    } else {
        steps
    };
    while world.cluster.steps < first_step + steps {
        if let Some((at, _)) = options.set_back.filter(|(_, step)| first_step + *step == world.cluster.steps)
        {
            copy = Some((at, world.copy_disk(at)));
        }
        world.act_and_step();
    }
    world.calm();
    world.finish();
    world.finish_calls();
    if options.publish_one_in.is_some() {
        world.publish_one_more();
        if options.sweeps {
            world.finish_sweeps();
        }
        world.finish();
    }
    // One voter of three or five may fail.
    let voters = world.members().into_iter().filter(|at| world.votes(*at)).count();
    let may_fail = |world: &ClusterWorld, at: usize| voters > 1 && world.votes(at);
    if let Some((at, copy)) = copy.filter(|(at, _)| may_fail(&world, *at)) {
        world.set_back(at, copy);
    }
    if options.clocks_apart {
        world.part_clocks();
    }
    if let Some((victim, affliction)) = options.affliction.filter(|(at, _)| may_fail(&world, *at)) {
        world.afflict(victim, affliction, true);
        // As after clocks that were apart: the client may have been told a time that is long past.
        world.submit_and_wait();
    }
    world.submit_one_more();
    world.expect_all_ready();
    world.count();
    if options.is_single {
        world.check_disk();
    }
    world.stop_all();
    world
}
