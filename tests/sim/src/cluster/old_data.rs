//! A cluster of older programs stops once, and starts with this one. Replicas are killed while it switches, and one
//! may return later (V14).

use assize_wal::memory::Random;
use assize_wire::{Ballot, EngineVersion, Speaks};

use super::options::ClusterOptions;
use super::world::ClusterWorld;
use crate::options::Schedule;
use crate::replica::Replica;
use crate::seeds::trace;

const KILLS_MAX: u64 = 8;
const KILL_ONE_IN: u64 = 40;
/// How much later a replica returns at most.
const AWAY_NS: u64 = 1_000_000_000;

impl ClusterOptions {
    /// The replicas begin with a program that has one older version of the engine.
    #[must_use]
    pub fn with_old_data(mut self, random: &mut Random) -> ClusterOptions {
        let version = EngineVersion([5, 6, 7, 8, 8][random.below(5) as usize]);
        self.shapes = self.shapes.map(|shape| shape.with_older_program(version));
        // Clients send what needs version 8: carriers, and requests that stay whole across shards.
        if version < EngineVersion::V8 {
            self.senders = false;
            self.schedules.fill(Schedule::Fair);
            for shape in &mut self.shapes {
                shape.shards = 1;
                shape.remap(random);
            }
        }
        self.faults.trial_percent = 0;
        self.faults.order_one_in = 0;
        self.faults.one_stop_one_in = 1500;
        self.faults.down_ns = self.faults.down_ns.min(20_000_000);
        self
    }
}

impl ClusterWorld {
    /// All replicas go down, and start with this program.
    pub fn stop_once(&mut self) {
        trace!("all replicas stop, and get this program");
        let mut promised = Ballot::NONE;
        for at in 0..self.cluster.replicas.len() {
            if self.cluster.replicas[at].is_up() {
                self.bounce(at);
            }
            let replica = &mut self.cluster.replicas[at];
            promised = promised.max(replica.superblock().promised);
            replica.install(Speaks::THIS);
        }
        self.checkers.model.end_older_programs(promised);
    }

    pub(super) fn perhaps_stop_once(&mut self) {
        let is_older = self.cluster.replicas[0].shape.has_older_program();
        if is_older && self.faults.comes(self.faults.habits.one_stop_one_in) {
            self.stop_once();
            self.faults.kills_in_switch = self.faults.random.below(KILLS_MAX + 1);
            if self.cluster.replicas.len() > 1 && self.faults.comes(2) {
                let away = self.any();
                let until = self.cluster.now_ns + self.faults.random.below(AWAY_NS);
                self.faults.put_off_restart(away, until);
            }
        }
    }

    /// From the first leader's election until every replica that runs has heard of the switch.
    pub(super) fn perhaps_kill_in_switch(&mut self) {
        if self.faults.kills_in_switch == 0 || self.faults.is_calm || self.cluster.leader().is_none() {
            return;
        }
        let is_switching = self.cluster.replicas.iter().any(Replica::is_before_switch);
        if is_switching && self.faults.comes(KILL_ONE_IN) {
            let at = self.any();
            if self.cluster.replicas[at].is_up() {
                trace!("replica {at} is killed during the switch");
                self.faults.kills_in_switch -= 1;
                self.bounce(at);
            }
        }
    }
}
