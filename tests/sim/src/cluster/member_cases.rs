//! Faults amid a change of the members that chance hardly ever brings together.

use assize_node::{ListChange, LogIds, ParameterChange};
use assize_wire::manifest::ChosenList;
use assize_wire::members::Address;
use assize_wire::{CoreId, ReplicaId};

use super::members::MemberHabits;
use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::disk::Down;
use crate::shape::{EPOCH_NS, Shape};

impl ClusterWorld {
    /// A replica that began alone leads three and is cut off. Some clients go on reading from it, while the others
    /// write to the new leader (M14).
    ///
    /// # Panics
    /// When a checker finds a fault, or nobody else comes to lead.
    #[must_use]
    pub fn deposed_after_growing(seed: u64) -> ClusterWorld {
        let (mut world, _) = ClusterWorld::grown(seed);
        world.cut_off_and_read(0);
        world.clients.quiet = false;
        world.run_until_acting("another replica leads", STEPS, |world| world.cluster.leader() > Some(0));
        world.run(3_000);
        world.cluster.network.heal(world.cluster.now_ns);
        world.depose_nobody();
        world
    }

    /// Replicas 0 and 1 choose slots that 2 lacks. Then 1 loses its disk, a script formats another with the list under
    /// which it joined, and 0 goes down. The empty disk must not make a majority with 2 (M9).
    ///
    /// # Panics
    /// When a checker finds a fault.
    #[must_use]
    pub fn joined_twice(seed: u64) -> ClusterWorld {
        let (mut world, joined_under) = ClusterWorld::grown(seed);
        world.keep_down();
        world.down(2, Down::Process);
        world.run(1_000);
        world.down(1, Down::Power);
        world.down(0, Down::Power);
        world.cluster.replicas.iter_mut().for_each(|replica| replica.expected.lost_disks = true);
        world.cluster.replicas[1].lose_disk(EPOCH_NS + world.cluster.now_ns, Some(joined_under));
        world.checkers.lost_disk(1);
        [1, 2].into_iter().for_each(|at| world.start(at));
        let until: u64 = world.cluster.now_ns + 3_000_000_000;
        world.run_until_acting("time passes", STEPS, |world| world.cluster.now_ns >= until);
        world.start(0);
        world.restart_again();
        world
    }

    /// Replicas 0 and 1 choose a list by which 2 alone votes. That one hears of it, and is cut off before it has the
    /// list's slot. It must not lead (M6).
    ///
    /// # Panics
    /// When a checker finds a fault.
    #[must_use]
    pub fn told_of_its_vote_alone(seed: u64) -> ClusterWorld {
        let (mut world, _) = ClusterWorld::grown(seed);
        let number = |world: &ClusterWorld| world.list().map_or(0, |list| list.number);
        let (wished, slot): (u32, u64) = (number(&world) + 1, world.checkers.log().len() as u64 + 2);
        world.keep_down();
        world.order(ListChange::Remove(vec![ReplicaId(0), ReplicaId(1)]));
        world.run_until("its slot is formed", STEPS, |world| {
            world.cluster.replicas[0].watermarks().formed.0 >= slot
        });
        world.down(2, Down::Power);
        world.run_until("it is chosen", STEPS, |world| number(world) > wished);
        world.start(2);
        world.run_until("it hears of it", STEPS, |world| {
            let mut gauges =
                world.cluster.replicas[2].cores.iter().filter_map(assize_node::Core::control_gauges);
            gauges.any(|gauges| gauges.members.number > wished)
        });
        (0..2).for_each(|other| world.cluster.network.block(other, 2, true));
        let until: u64 = world.cluster.now_ns + 1_000_000_000;
        world.run_until_acting("time passes", STEPS, |world| world.cluster.now_ns >= until);
        world.restart_again();
        world.calm();
        world
    }

    /// While learner 2 is down, a newcomer replaces the only voter. So only a stranger can tell it the list (M17).
    ///
    /// # Panics
    /// When it does not catch up.
    #[must_use]
    pub fn outlived_all_that_it_knew(seed: u64) -> ClusterWorld {
        let (mut world, _) = ClusterWorld::grown(seed);
        let at = |port| Address { host: "new".into(), port };
        let change = |world: &mut ClusterWorld, change: ListChange| {
            let number = |world: &ClusterWorld| world.list().map(|list| list.number);
            let before: Option<u32> = number(world);
            world.run(2_000);
            world.order(change);
            world.run_until("it is recorded", STEPS, |world| number(world) > before);
            world.run(100);
            (3..world.cluster.replicas.len()).for_each(|newcomer| world.start(newcomer));
            world.fulfil_wishes();
        };
        change(&mut world, ListChange::Add { addresses: vec![at(1), at(2)], vote: false });
        change(&mut world, ListChange::Remove(vec![ReplicaId(1)]));
        world.keep_down();
        world.down(2, Down::Process);
        change(&mut world, ListChange::Replace(ReplicaId(0), at(3)));
        world.start(2);
        let until: u64 = world.cluster.now_ns + 10_000_000_000;
        world.run_until("time passes", STEPS, |world| {
            world.cluster.replicas[2].is_serving() || world.cluster.now_ns >= until
        });
        hold!("liveness", world.cluster.replicas[2].is_serving(), "M17: it has not found the cluster");
        world
    }

    /// One replica grows to three while its last outcomes are on their way to its disk. It was alone, so its memory
    /// has no digests of them, and the newcomers must wait for that disk (C4).
    ///
    /// # Panics
    /// When a checker finds a fault, or it does not grow.
    #[must_use]
    pub fn grown_before_its_outcomes_were_durable(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::alone(seed);
        let disk = &mut world.cluster.replicas[0].disk;
        disk.habits.slow_log = Some(LogIds::of(CoreId(0)).outcomes);
        disk.stuck_log = disk.habits.slow_log;
        world.add_two_voters();
        world.run_until("both newcomers have chosen slots", STEPS, |world| {
            let replicas = &world.cluster.replicas;
            replicas.len() == 3
                && replicas.iter().all(|it| !it.cores.is_empty() && it.watermarks().chosen.0 > 0)
        });
        let until: u64 = world.cluster.now_ns + 200_000_000;
        world.run_until("they ask for digests", STEPS, |world| world.cluster.now_ns >= until);
        world.cluster.replicas[0].disk.stuck_log = None;
        world.fulfil_wishes();
        world
    }

    /// The open slots take eleven election timeouts, more events wait, and an operator raises a capacity. The list must
    /// come before those events, because their slots may be just as slow (M20).
    ///
    /// # Panics
    /// When a checker finds a fault, or events overtake the list.
    #[must_use]
    pub fn ordered_while_slow(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::alone(seed);
        let marks = |world: &ClusterWorld| world.cluster.replicas[0].watermarks();
        world.run(300);
        world.cluster.replicas[0].disk.hung = true;
        world.run(300);
        world.order(ListChange::Set(ParameterChange { entity_capacity: Some(2_000), ..Default::default() }));
        let until: u64 = world.cluster.now_ns + 11 * world.cluster.replicas[0].shape.election.timeout_ns;
        world.run_until("time passes", STEPS, |world| world.cluster.now_ns >= until);
        let open = marks(&world).formed;
        assert!(marks(&world).published < open && world.checkers.newest_list.is_none());
        world.cluster.replicas[0].disk.hung = false;
        world.run_until_acting("the next slot is published", STEPS, |world| marks(world).published > open);
        hold!("liveness", world.checkers.newest_list.is_some(), "M20: events have overtaken the list");
        world
    }

    /// An operator shortens the TTL, and then moves the shard to another core. The first core has only the Docket, and
    /// must keep its outcomes while keys have the old TTL (V12, W2).
    ///
    /// # Panics
    /// When a checker finds a fault.
    #[must_use]
    pub fn moved_after_a_shorter_ttl(seed: u64) -> ClusterWorld {
        let mut world = ClusterWorld::alone_of(
            Shape {
                ttl_ns: 60_000_000_000,
                warden_capacity: 100_000,
                checkpoint_bytes: 100 << 10,
                ..Shape::smallest()
            },
            seed,
        );
        let take_checkpoints = |world: &mut ClusterWorld| {
            let count: u64 = world.cluster.replicas[0].seen.checkpoints + 20;
            world.run_until_acting("checkpoints come", STEPS, |world| {
                world.cluster.replicas[0].seen.checkpoints >= count
            });
        };
        take_checkpoints(&mut world);
        world.order(ListChange::Set(ParameterChange { ttl_ns: Some(50_000_000), ..Default::default() }));
        world.run_until("a list has it", STEPS, |world| world.checkers.newest_list.is_some());
        take_checkpoints(&mut world);
        for _ in 0..2 {
            // The second start checks what the checkpoints have left.
            world.down(0, Down::Process);
            let shape: &mut Shape = &mut world.cluster.replicas[0].shape;
            (shape.cores, shape.first_core) = (2, 1);
            world.start(0);
            take_checkpoints(&mut world);
        }
        world
    }

    /// One replica has grown to three, leads them, and is idle. With it comes the list that added the two.
    fn grown(seed: u64) -> (ClusterWorld, ChosenList) {
        let mut world = ClusterWorld::alone(seed);
        let added: ChosenList = world.add_two_voters();
        world.fulfil_wishes();
        world.run(500);
        world.finish();
        assert_eq!(world.cluster.leader(), Some(0), "M7: the leader that chose the list goes on");
        (world, added)
    }

    /// One replica, which leads.
    fn alone(seed: u64) -> ClusterWorld {
        ClusterWorld::alone_of(Shape::smallest(), seed)
    }

    fn alone_of(shape: Shape, seed: u64) -> ClusterWorld {
        let shape = Shape { changes_members: true, ..shape };
        let members =
            MemberHabits { order_one_in: 0, set_percent: 0, wrong_clock_percent: 0, fragile: 0, wrong: None };
        let options = ClusterOptions {
            clients: 4,
            senders: false,
            members: Some(members),
            ..ClusterOptions::calm(1, shape)
        };
        let mut world = ClusterWorld::format(&options, seed);
        world.run_until("it leads", STEPS, |world| world.cluster.leader().is_some());
        world
    }

    /// Clients act for a while. Then a list adds two replicas that are to vote.
    fn add_two_voters(&mut self) -> ChosenList {
        self.run(300);
        self.order(ListChange::Add {
            addresses: [1, 2].map(|port| Address { host: "new".into(), port }).into(),
            vote: true,
        });
        self.run_until("a list adds them", STEPS, |world| world.checkers.newest_list.is_some());
        self.checkers.newest_list.clone().expect("it was waited for")
    }
}

const STEPS: u64 = 1_000_000;
