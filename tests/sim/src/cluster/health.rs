//! Faults that leave a replica running and useless, and the check that "ready" is true (R6): a replica that says so
//! keeps up with the cluster, and one that is well says so.

use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::replica::Replica;

/// What befalls one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Affliction {
    /// Nothing reaches it.
    Deaf,
    /// Nothing leaves it.
    Mute,
    /// Nothing of the leader reaches it.
    DeafToLeader,
    /// The port of its last core is closed.
    ClosedPort,
    /// Its disk completes nothing.
    HangingDisk,
}

impl Affliction {
    /// All of them.
    pub const ALL: [Affliction; 5] = [
        Affliction::Deaf,
        Affliction::Mute,
        Affliction::DeafToLeader,
        Affliction::ClosedPort,
        Affliction::HangingDisk,
    ];
}

impl Replica {
    /// What `/readyz` would answer.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.is_up() && self.cores.iter().all(|core| core.gauges().ready)
    }

    fn is_as_well_as_can_be(&self) -> bool {
        self.is_ready() || self.quarantined.is_some() || self.retired
    }
}

impl ClusterWorld {
    /// Afflicts one replica of a calm cluster, checks what all of them say, and heals it.
    ///
    /// # Panics
    /// When a replica says that it is ready and is not, or the other way round.
    pub fn afflict(&mut self, victim: usize, affliction: Affliction, under_load: bool) {
        self.expect_all_ready();
        let (patience, now) =
            (self.cluster.replicas[victim].shape.election.patience_ns(), self.cluster.now_ns);
        let leader = self.cluster.leader();
        let others: Vec<usize> = self.members().into_iter().filter(|at| *at != victim).collect();
        let network = &mut self.cluster.network;
        match affliction {
            Affliction::Deaf => others.iter().for_each(|other| network.block(*other, victim, true)),
            Affliction::Mute => others.iter().for_each(|other| network.block(victim, *other, true)),
            Affliction::DeafToLeader => {
                leader.into_iter().for_each(|leader| network.block(leader, victim, true))
            }
            Affliction::ClosedPort => {
                network.close_port(victim, self.cluster.replicas[victim].core_count() - 1, now)
            }
            Affliction::HangingDisk => self.cluster.replicas[victim].disk.hung = true,
        }
        if under_load {
            self.run(LOAD_STEPS);
        }
        let chosen = self.checkers.log().len() as u64;
        // The lanes must fall silent first, and a replica looks only now and then.
        self.pass(patience + patience / 2 + SILENCE_NS);
        for (at, replica) in
            self.cluster.replicas.iter().enumerate().filter(|(_, replica)| replica.is_ready())
        {
            let published = replica.watermarks().published.0;
            hold!(
                "readiness",
                published >= chosen,
                "R6: {affliction:?}: replica {at} is ready at slot {published} of {chosen}"
            );
            let follows = replica.cores.iter().find_map(|core| core.control_gauges()?.leader);
            let is_cut_off = at == victim && matches!(affliction, Affliction::Deaf | Affliction::Mute);
            hold!(
                "readiness",
                !is_cut_off,
                "R6: {affliction:?}: replica {at} is cut off and ready, led by {follows:?}"
            );
        }
        // Where every replica must compute an outcome, none can serve without the victim.
        let copies = self.list().map_or(self.cluster.replicas[0].shape.copies, |list| list.summary().copies);
        if usize::from(copies) <= others.iter().filter(|at| self.votes(**at)).count()
            && affliction != Affliction::DeafToLeader
        {
            self.run_until("the others are ready (R6)", STEPS, |world| {
                others.iter().all(|at| world.cluster.replicas[*at].is_as_well_as_can_be())
            });
        }
        let (chosen, was_ready) =
            (self.checkers.log().len() as u64, self.cluster.replicas[victim].is_ready());
        self.cluster.replicas[victim].disk.hung = false;
        self.cluster.network.heal(self.cluster.now_ns);
        self.run_until("it is ready again (R6)", STEPS, |world| world.cluster.replicas[victim].is_ready());
        let published = self.cluster.replicas[victim].watermarks().published.0;
        hold!(
            "readiness",
            was_ready || published >= chosen,
            "R6: {affliction:?}: ready again at slot {published} of {chosen}"
        );
        self.finish();
        self.expect_all_ready();
    }

    /// Nothing is wrong, so each replica that is not quarantined must come to say that it is ready.
    pub fn expect_all_ready(&mut self) {
        self.run_until("all that are well say that they are ready (R6)", STEPS, |world| {
            world.cluster.replicas.iter().all(Replica::is_as_well_as_can_be)
        });
    }

    /// So much time passes.
    pub fn pass(&mut self, ns: u64) {
        let until = self.cluster.now_ns + ns;
        while self.cluster.now_ns < until {
            self.step();
        }
    }
}

const LOAD_STEPS: u64 = 2_000;
const STEPS: u64 = 400_000;

/// For so long a connection on which nothing comes may be kept.
const SILENCE_NS: u64 = 5_000_000_000;
