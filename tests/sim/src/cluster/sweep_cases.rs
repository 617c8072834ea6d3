//! One mishap in the middle of a sweep, on a calm cluster of three replicas and three shards.

use assize_module::Sweeping;
use assize_wal::memory::Random;
use assize_wire::{EngineVersion, Slot};

use super::author::Wanted;
use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::disk::Down;
use crate::modules::books::COUNTER;
use crate::modules::edition::Edition;
use crate::replica::Replica;
use crate::shape::Shape;

/// What happens in the middle of a sweep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mishap {
    /// The leader's process is killed.
    Kill,
    /// The leader hands over.
    HandOver,
    /// The power of all replicas fails.
    PowerCut,
    /// The same once each has a checkpoint from the middle of the sweep.
    Checkpoint,
    /// The author publishes the same module again.
    Repeat,
    /// The author goes back, and then publishes the same module again.
    Back,
    /// The author publishes a module that rejects no counter.
    Mend,
}

impl ClusterWorld {
    /// The mishap befalls the fill of an index.
    #[must_use]
    pub fn amid_a_fill(seed: u64, mishap: Mishap) -> ClusterWorld {
        let mut world = ClusterWorld::with_books(seed);
        world.publish(Wanted::Edition(world.edition(1)));
        world.wait("the fill has begun", |world| world.checkers.model.modules.filled > 0);
        hold!("sweeps", world.sweeping() == Some(Sweeping::UnderWay), "the fill is over too early");
        world.befall(mishap);
        world.publish(Wanted::Edition(world.edition(1)));
        world.end_books()
    }

    /// The mishap befalls an author's sweep while its events are under way.
    #[must_use]
    pub fn amid_a_sweep(seed: u64, mishap: Mishap) -> ClusterWorld {
        let mut world = ClusterWorld::with_books(seed);
        world.publish_one_more();
        world.wait("the sweep has begun", |world| world.checkers.sweeps.is_in_the_middle(COUNTER, 1));
        world.befall(mishap);
        world.end_books()
    }

    /// It befalls a sweep that waits at a rejected counter. A client mends that afterwards, if it is still needed.
    #[must_use]
    pub fn beside_a_stuck_sweep(seed: u64, mishap: Mishap) -> ClusterWorld {
        let mut world = ClusterWorld::with_books(seed);
        world.queue_for_module(&world.edition(0).freezing_event());
        world.finish();
        world.publish_one_more();
        world.wait("the sweep is stuck", |world| world.sweeping() == Some(Sweeping::Stuck));
        hold!(
            "sweeps",
            world.checkers.sweeps.is_in_the_middle(COUNTER, 1),
            "it is stuck at its first counter"
        );
        world.befall(mishap);
        let expected = if mishap == Mishap::Mend { Sweeping::Done } else { Sweeping::Stuck };
        world.wait("the sweep goes on", |world| world.sweeping() == Some(expected));
        world.end_books()
    }

    /// Odd seeds have little memory.
    fn with_books(seed: u64) -> ClusterWorld {
        let shape = Shape {
            shards: 3,
            cores: 2,
            lock: EngineVersion::NEWEST,
            checkpoint_bytes: 300 << 10,
            ttl_ns: 3_600_000_000_000,
            draws_budget: seed % 2 == 1,
            ..Shape::smallest()
        };
        let mut options = ClusterOptions::calm(3, shape).with_sweeps(&mut Random(seed));
        options.publish_one_in = Some(u64::MAX);
        let mut world = ClusterWorld::format(&options, seed);
        world.begin_books();
        world
    }

    fn edition(&self, number: u64) -> Edition {
        Edition { number, ..self.author.as_ref().expect("it publishes").next }
    }

    fn befall(&mut self, mishap: Mishap) {
        self.wait("a replica leads", |world| world.cluster.leader().is_some());
        let leader = self.cluster.leader().expect("it was awaited");
        match mishap {
            Mishap::Kill => {
                self.down(leader, Down::Process);
                self.wait("another replica leads", |world| world.cluster.leader().is_some());
                self.start(leader);
            }
            Mishap::HandOver => {
                self.cluster.replicas[leader].hand_over(None);
                self.wait("another replica leads", |world| {
                    world.cluster.leader().is_some_and(|at| at != leader)
                });
            }
            Mishap::PowerCut => self.cut_all_power(),
            Mishap::Checkpoint => {
                let now = self.checkers.model.through;
                self.wait("each replica has a newer checkpoint", |world| {
                    world.cluster.replicas.iter().all(|replica| checkpoint_of(replica) > Some(now))
                });
                self.cut_all_power();
            }
            Mishap::Repeat => self.publish(Wanted::Edition(self.edition(1))),
            Mishap::Back => {
                self.publish(Wanted::BackFrom(self.checkers.model.modules.version().expect("it sweeps")));
                self.publish(Wanted::Edition(self.edition(1)));
            }
            Mishap::Mend => {
                // A sweeper that has just lost an answer does not count as stuck, so the module may have to wait.
                while self.checkers.model.modules.edition() != Some(self.edition(2)) {
                    self.publish(Wanted::Edition(self.edition(2)));
                }
            }
        }
    }

    fn cut_all_power(&mut self) {
        (0..3).for_each(|at| self.down(at, Down::Power));
        (0..3).for_each(|at| self.start(at));
    }

    /// Each counter gets the bonus of the first sweep, and all replicas end alike.
    fn end_books(mut self) -> ClusterWorld {
        if self.checkers.model.modules.edition() == Some(self.edition(0)) {
            self.publish_one_more();
        }
        self.finish_sweeps();
        hold!("sweeps", self.checkers.sweeps.complete() > 0, "no sweep has met all its entities");
        self.finish();
        self.stop_all();
        self
    }
}

fn checkpoint_of(replica: &Replica) -> Option<Slot> {
    replica.cores.iter().find_map(|core| Some(core.control_gauges()?.checkpoint))
}
