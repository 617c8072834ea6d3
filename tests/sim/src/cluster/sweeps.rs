//! The world's part in the runs that sweep: it fills the module's kinds, lets the sweepers run, and has clients mend
//! the counters at which a sweep is stuck.

use assize_module::Sweeping;

use super::world::ClusterWorld;
use crate::frames::event_of;
use crate::modules::books::{draw_thaw, first_events};
use crate::modules::edition::TALLY;
use crate::shape::EPOCH_NS;

impl ClusterWorld {
    pub(super) fn has_sweeps(&self) -> bool {
        self.author.as_ref().is_some_and(|author| author.next.sweeps)
    }

    /// The first edition comes into force, and gets its entities.
    pub(super) fn begin_books(&mut self) {
        self.publish_one_more();
        first_events().iter().for_each(|payload| self.queue_for_module(payload));
        self.finish();
    }

    /// Some client will submit this event.
    pub(super) fn queue_for_module(&mut self, payload: &[u8]) {
        let now = self.checkers.model.time().max(EPOCH_NS + self.cluster.now_ns);
        let key = self.clients.random.next_u64().into();
        self.clients.again.push(event_of(TALLY, key, now + self.clients.ttl_ns / 2, payload));
    }

    pub(super) fn step_sweepers(&mut self) {
        for at in 0..self.cluster.replicas.len() {
            if self.cluster.replicas[at].is_up() && !self.cluster.is_frozen(at) {
                self.cluster.replicas[at].sweep(&mut self.checkers);
                self.cluster.carry(at);
            }
        }
    }

    /// What the leader says of the version in force.
    pub(super) fn sweeping(&self) -> Option<Sweeping> {
        let leader = &self.cluster.replicas[self.cluster.leader()?];
        leader.modules.sweeper.reading(self.checkers.model.modules.version()?)
    }

    /// Perhaps clients mend the frozen counters, if a sweep is stuck.
    pub(super) fn perhaps_thaw(&mut self) {
        if self.sweeping() != Some(Sweeping::Stuck) || !self.faults.comes(THAW_ONE_IN) {
            return;
        }
        let frozen: Vec<u128> = self.checkers.model.modules.frozen().collect();
        for counter in frozen {
            let payload = draw_thaw(counter, &mut self.clients.random);
            self.queue_for_module(&payload);
        }
    }

    /// Clients do nothing but mend.
    pub(super) fn help_sweeps(&mut self) {
        if !self.clients.again.is_empty() {
            self.clients.act_again(&mut self.cluster, &mut self.checkers);
        } else if !self.clients.has_unanswered() {
            self.perhaps_thaw();
        }
    }

    /// Until the version in force has swept all.
    pub(super) fn finish_sweeps(&mut self) {
        self.wait("the sweeps are complete", |world| {
            world.help_sweeps();
            world.sweeping() == Some(Sweeping::Done)
        });
    }
}

/// An author often comes first.
const THAW_ONE_IN: u64 = 1000;
