//! Empty replicas find out what they are, while they crash and lose disks between any two questions (F1 to F3, F10).

use assize_node::bootstrap::{Bootstrap, Decision, Formatted, Report, SILENCE_NS};
use assize_sim::cluster::ClusterWorld;
use assize_sim::cluster::options::ClusterOptions;
use assize_sim::disk::Down;
use assize_sim::seeds::each_seed;
use assize_sim::shape::{EPOCH_NS, Shape};
use assize_wal::memory::Random;
use assize_wire::{Ballot, Members, ReplicaId, ReplicaSet};

/// An empty replica in the middle of a round.
struct Asking {
    bootstrap: Bootstrap,
    heard: Vec<(ReplicaId, Report)>,
    left: Vec<usize>,
    /// How long its port has been open.
    listened_ns: u64,
    /// Formatting takes a step of its own.
    decided: Option<Decision>,
}

struct Hosts {
    world: ClusterWorld,
    empty: Vec<Option<Asking>>,
    random: Random,
    formats: u64,
    /// The replicas that the file of replica 0 names. Fewer than all, if the cluster has grown since.
    named_by_first: usize,
}

impl Hosts {
    fn new(seed: u64) -> Hosts {
        let count = if seed % 5 == 4 { 5 } else { 3 };
        let mut world = ClusterWorld::format(
            &ClusterOptions::calm(count, Shape { bootstraps: true, ..Shape::smallest() }),
            seed,
        );
        world.keep_down();
        world.cluster.replicas.iter_mut().for_each(|replica| replica.expected.lost_disks = true);
        let empty = (0..count).map(|_| None).collect();
        let mut hosts =
            Hosts { world, empty, random: Random(seed), formats: 0, named_by_first: count.into() };
        (0..count.into()).for_each(|at| hosts.crash(at, true));
        hosts
    }

    fn draw(&mut self) -> usize {
        self.random.below(self.empty.len() as u64) as usize
    }

    fn crash(&mut self, at: usize, wipes: bool) {
        if self.world.cluster.replicas[at].is_up() {
            self.world.down(at, Down::Power);
            if wipes {
                self.let_wipe_take_its_time();
            }
        }
        if wipes || self.empty[at].is_some() {
            let founders = ReplicaSet::first(self.named_by(at) as u8);
            let bootstrap = Bootstrap::new(ReplicaId(at as u8), founders, Some(0));
            let left: Vec<usize> = self.asked_by(at);
            self.empty[at] =
                Some(Asking { bootstrap, heard: Vec::new(), left, listened_ns: 0, decided: None });
        }
    }

    /// Meanwhile the others store the last meeting with the old disk. One that stores it only after the new disk has
    /// asked twice refuses that disk, and the founding waits for a person.
    fn let_wipe_take_its_time(&mut self) {
        let wiped_ns: u64 = self.world.cluster.now_ns + 1_000_000_000;
        for _ in 0..1000 {
            let any_runs = self.world.cluster.replicas.iter().any(|replica| replica.is_up());
            if !any_runs || self.world.cluster.now_ns >= wiped_ns {
                return;
            }
            self.world.run(10);
        }
    }

    fn named_by(&self, at: usize) -> usize {
        if at == 0 { self.named_by_first } else { self.empty.len() }
    }

    fn asked_by(&self, at: usize) -> Vec<usize> {
        (0..self.named_by(at)).filter(|other| *other != at).collect()
    }

    /// A round takes up to a third of the silence, and a running replica with a higher id dials in each such third.
    fn end_round(&mut self, at: usize, asking: &mut Asking) -> Decision {
        let third_before: u64 = asking.listened_ns / (SILENCE_NS / 3);
        asking.listened_ns += 1 + self.random.below(SILENCE_NS / 3);
        let is_due: bool = asking.listened_ns / (SILENCE_NS / 3) > third_before;
        let callers =
            (at + 1..self.empty.len()).filter(|other| is_due && self.world.cluster.replicas[*other].is_up());
        let dialled: ReplicaSet = callers.map(|other| ReplicaId(other as u8)).collect();
        let decision =
            asking.bootstrap.decide(&std::mem::take(&mut asking.heard), dialled, asking.listened_ns);
        asking.bootstrap.check_invariants(asking.listened_ns);
        decision
    }

    fn others(&self, at: usize) -> Vec<usize> {
        (0..self.empty.len()).filter(|other| *other != at).collect()
    }

    fn report(&mut self, at: usize) -> Option<Report> {
        let (replica, members) =
            (&mut self.world.cluster.replicas[at], Members::first(self.empty.len() as u8, 2));
        let formatted = || {
            replica.is_up().then(|| {
                Report::Formatted(Formatted::of(&replica.superblock(), members, ReplicaSet::default()))
            })
        };
        self.empty[at].as_ref().map(|asking| asking.bootstrap.report()).or_else(formatted)
    }

    /// One replica takes one step, or several.
    fn step(&mut self) {
        let at = self.draw();
        (0..=self.random.below(2) * self.random.below(8)).for_each(|_| self.step_of(at));
        if self.world.cluster.replicas.iter().any(|replica| replica.is_up()) {
            self.world.run(self.random.below(60));
        }
    }

    fn step_of(&mut self, at: usize) {
        let Some(mut asking) = self.empty[at].take() else {
            return if !self.world.cluster.replicas[at].is_up() {
                self.world.start(at)
            };
        };
        if let Some(decision) = asking.decided {
            return self.format(at, decision);
        } else if asking.left.is_empty() {
            asking.decided =
                Some(self.end_round(at, &mut asking)).filter(|it| !matches!(it, Decision::Wait(_)));
            asking.left = self.asked_by(at);
        } else {
            let other = asking.left.swap_remove(self.random.below(asking.left.len() as u64) as usize);
            asking.heard.extend(
                self.report(other)
                    .filter(|_| self.random.below(10) > 0)
                    .map(|report| (ReplicaId(other as u8), report)),
            );
        }
        self.empty[at] = Some(asking);
    }

    fn format(&mut self, at: usize, decision: Decision) {
        self.formats += 1;
        let now_ns = EPOCH_NS + self.world.cluster.now_ns + self.formats;
        if let Decision::Rejoin(_) = decision {
            self.world.cluster.replicas[at].lose_disk(now_ns, None);
            return self.world.checkers.lost_disk(at);
        }
        // A vote on a disk that is lost, too, cannot be known here. That replica is the one that must rejoin.
        let forgets = self.voted().into_iter().any(|voter| voter == at || self.empty[voter].is_none());
        assert!(!forgets, "replica {at} gets a vote without rejoining: {decision:?}");
        let is_alone = self
            .others(at)
            .iter()
            .all(|other| self.empty[*other].as_ref().is_some_and(|it| it.decided.is_none()));
        assert!(decision != Decision::Found || is_alone, "replica {at} founds a second cluster");
        self.world.cluster.replicas[at].format_anew(now_ns);
    }

    /// Also with a disk that is wiped by now.
    fn voted(&mut self) -> Vec<usize> {
        let replicas = &mut self.world.cluster.replicas;
        (0..replicas.len()).filter(|at| replicas[*at].superblock().promised != Ballot::NONE).collect()
    }

    fn until(&mut self, is_so: impl Fn(&mut Hosts) -> bool) {
        for _ in 0..20_000 {
            if is_so(self) {
                return;
            }
            self.step();
        }
        panic!(
            "the replicas stand still: {:?}",
            (0..self.empty.len()).map(|at| self.report(at)).collect::<Vec<_>>()
        );
    }
}

#[test]
fn f2_one_cluster_is_founded_whenever_replicas_crash_and_a_disk_is_wiped() {
    each_seed("f2_one_cluster", 0..300, |seed| {
        let mut hosts = Hosts::new(seed);
        // The wipe follows a certain format, at once or much later.
        let (formats, steps) =
            (1 + (seed % 2) * hosts.draw() as u64, hosts.random.below([4, 10, 100][seed as usize % 3]));
        hosts.until(|hosts| hosts.formats >= formats);
        for step in 0..steps + 30 {
            let at = if step == steps && formats == 1 { 0 } else { hosts.draw() };
            if step == steps || hosts.random.below(15) == 0 {
                hosts.crash(at, step == steps);
            }
            hosts.step();
        }
        hosts.until(|hosts| {
            hosts.world.cluster.replicas.iter().all(|it| it.is_up()) && hosts.world.cluster.leader().is_some()
        });
        hosts.world.restart_again();
        hosts.world.run(200);
        hosts.world.finish();
        hosts.world.expect_all_ready();
        hosts.world.count();
    });
}

#[test]
fn f3_no_disk_is_formatted_beside_the_last_one_with_data() {
    each_seed("f3_no_disk", 0..60, |seed| {
        let mut hosts = Hosts::new(seed);
        hosts.until(|hosts| !hosts.voted().is_empty());
        (0..seed % 2 * seed).for_each(|_| hosts.step());
        let (survivor, formats) = (hosts.draw(), hosts.formats);
        (0..hosts.empty.len()).for_each(|at| hosts.crash(at, at != survivor));
        let voted = hosts.voted();
        (0..100).for_each(|_| hosts.step());
        assert!(hosts.formats == formats || !voted.contains(&survivor));
        // Only a majority can have chosen something. While it stays empty, nothing else is chosen.
        let is_formatted = |at: &usize| *at != survivor && hosts.empty[*at].is_none();
        assert!(2 * voted.len() < hosts.empty.len() || !voted.iter().any(is_formatted));
    });
}

/// Replica 0 has the file of a smaller cluster, and all that it names lose their disks.
#[test]
fn f10_no_cluster_is_founded_beside_members_that_the_file_lacks() {
    each_seed("f10_no_cluster", 0..30, |seed| {
        let mut hosts = Hosts::new(seed);
        hosts.until(|hosts| {
            hosts.world.cluster.replicas.iter().all(|it| it.is_up()) && hosts.world.cluster.leader().is_some()
        });
        let formats: u64 = hosts.formats;
        hosts.named_by_first = hosts.empty.len() - 2;
        for at in 0..hosts.named_by_first {
            hosts.crash(at, true);
        }
        for _ in 0..100 {
            if hosts.random.below(30) == 0 {
                hosts.crash(0, false);
            }
            hosts.step();
        }
        assert_eq!(hosts.formats, formats);
    });
}
