//! Liveness: once nothing goes wrong, whatever is awaited comes within one bound.
//!
//! The bound follows from the work that is left when the wait begins. Nothing renews it, so a crawl fails like a
//! standstill. [`ClusterWorld::is_excused`] names all replicas of which nothing is expected.

use assize_node::Core;
use assize_wire::{Ballot, Slot};

use super::flooders::Flooders;
use super::world::ClusterWorld;
use crate::checkers::Budget;
use crate::replica::Replica;

/// What any wait may take: elections, timeouts and pauses.
pub(super) const WAIT_STEPS: u64 = 200_000;

/// What one replica may take for each open event, and for each slot that it lacks. The slowest runs take a third.
const WORK_STEPS: u64 = 150;
/// What one read of cold keys may take.
const READ_STEPS: u64 = 4;

/// How long a client that wants an end waits for an answer.
const PATIENCE_NS: u64 = 20_000_000_000;

impl ClusterWorld {
    /// So many steps, and those of the work that is left now.
    pub(super) fn budget(&self, what: &'static str, steps: u64) -> Budget {
        let events =
            self.clients.unanswered() + self.clients.again.len() + self.library.unanswered() + self.timers();
        let inside: u32 =
            self.cluster.replicas.iter().flat_map(|replica| &replica.cores).map(Core::inside).sum();
        let goal = (self.checkers.log().len() + events) as u64 + u64::from(inside);
        // One that stops replays its log afterwards.
        let has = |replica: &Replica| if replica.stopping { 0 } else { replica.watermarks().published.0 };
        let replicas = self.cluster.replicas.iter().filter(|replica| !replica.retired);
        // With hashes of four bits, each look-up reads a sixteenth of all cold keys.
        let reads =
            |replica: &Replica| if replica.shape.budget.grain.hash_mask == u64::MAX { 0 } else { goal / 16 };
        let work = replicas
            .map(|replica| goal.saturating_sub(has(replica)) * (WORK_STEPS + READ_STEPS * reads(replica)));
        Budget::new(what, steps + work.sum::<u64>())
    }

    /// Steps until `is_done` says so, which may act.
    pub(super) fn wait(&mut self, what: &'static str, is_done: impl FnMut(&mut ClusterWorld) -> bool) {
        self.wait_within(what, WAIT_STEPS, is_done);
    }

    pub(super) fn wait_within(
        &mut self,
        what: &'static str,
        steps: u64,
        mut is_done: impl FnMut(&mut ClusterWorld) -> bool,
    ) {
        let mut budget = self.budget(what, steps);

        while !is_done(self) {
            budget.spend(|| self.state());
            self.step();
        }
    }

    /// Steps until it is so.
    ///
    /// # Panics
    /// When it never comes.
    pub fn run_until(&mut self, what: &'static str, steps: u64, done: impl Fn(&ClusterWorld) -> bool) {
        self.wait_within(what, steps, |world| done(world));
    }

    /// Clients act until it is so.
    ///
    /// # Panics
    /// When it never comes.
    pub fn run_until_acting(&mut self, what: &'static str, steps: u64, done: impl Fn(&ClusterWorld) -> bool) {
        let mut budget = Budget::new(what, steps);
        while !done(self) {
            budget.spend(|| self.state());
            self.run(1);
        }
    }

    /// Until every event has an end that the log decided, every replica has published all of it, and who was stopped in
    /// good order is there again.
    pub fn finish(&mut self) {
        self.finish_without(None);
    }

    /// The same, but for one replica of which nothing is expected.
    pub fn finish_without(&mut self, out: Option<usize>) {
        self.senders.iter_mut().for_each(|senders| senders.hang_up(&mut self.cluster));
        self.clients.rude = false;
        // Who sends the same again before it can be answered may do so for ever.
        self.clients.patience_ns = self.clients.patience_ns.max(PATIENCE_NS);
        self.wait("every event ends, and every replica has published all", |world| {
            let mut expected = (0..world.cluster.replicas.len()).filter(|at| out != Some(*at));
            let is_done = !world.has_open_events() && expected.all(|at| world.has_finished(at));
            if !world.clients.again.is_empty() && world.clients.random.below(8) == 0 {
                world.clients.act_again(&mut world.cluster, &mut world.checkers);
            }
            is_done
        });
        self.library.check(&self.checkers.model);
        self.finish_floods();
    }

    /// Until each read of a flooder has ended. A replica that cannot publish may keep a local one for ever.
    fn finish_floods(&mut self) {
        self.wait("every read of a flood ends", |world| {
            world.flooders.iter().flat_map(Flooders::waiting_at).all(|at| world.is_excused(at))
        });
        self.flooders.iter_mut().for_each(|flooders| flooders.hang_up(&mut self.cluster));
    }

    fn has_open_events(&self) -> bool {
        !self.clients.again.is_empty()
            || self.library.unanswered() > 0
            || self.clients.has_unanswered()
            || self.timers() > 0
    }

    /// Accounts and counters with a timer. Each must fire, whoever has led (T2).
    fn timers(&self) -> usize {
        let model = &self.checkers.model;
        let balances = self.cluster.replicas[0].shape.has_timers.then(|| model.balances());
        let due = balances.into_iter().flatten().filter_map(|(_, balance)| crate::bank::due_at(balance));
        due.count() + model.modules.timers()
    }

    pub(super) fn has_finished(&self, at: usize) -> bool {
        let replica = &self.cluster.replicas[at];
        // Nobody waits for the last events of a sender or a timer, but they would change the books during the count.
        let has_inside = replica.cores.iter().any(|core| core.leads() != Ballot::NONE && core.inside() > 0);
        let has_all = replica.watermarks().published.0 >= self.checkers.log().len() as u64;
        let is_changing = replica.stopping || replica.rejoins && self.votes(at);
        (has_all || self.is_excused(at)) && !has_inside && !is_changing
    }

    /// Whether a replica need not publish the log.
    fn is_excused(&self, at: usize) -> bool {
        let Replica { retired, quarantined, .. } = &self.cluster.replicas[at];
        // A quarantined one waits for `assize rebuild`: it takes no checkpoint over (C5), and may have withdrawn (N12).
        *retired || quarantined.is_some() && (!self.votes(at) || self.is_left_behind(at))
    }

    /// Whether the leader has given up the next slot of this replica. Only a checkpoint is sure to bring it on then.
    fn is_left_behind(&self, at: usize) -> bool {
        let next: Slot = self.cluster.replicas[at].watermarks().chosen.next();
        let cores = self.cluster.replicas.iter().flat_map(|peer| &peer.cores);
        cores.filter_map(assize_node::Core::control_gauges).any(|peer| peer.leads && peer.checkpoint >= next)
    }

    /// For whoever looks at what never came.
    pub(super) fn state(&self) -> String {
        let replicas = self.cluster.replicas.iter().map(|replica| {
            let (up, leads, marks) = (replica.is_up(), replica.leads(), replica.watermarks());
            let (rejoins, quarantined) = (replica.rejoins, replica.quarantined.is_some());
            let (serving, overdue, steps) = (&replica.serving, replica.seen.overdue, replica.steps);
            let checkpoint = replica.cores.iter().find_map(|core| Some(core.control_gauges()?.checkpoint));
            format!(
                "up {up}, leads {leads:?}, rejoins {rejoins}, quarantined {quarantined}, serving {serving:?}, {marks:?}, \
                 checkpoint {checkpoint:?}, {overdue} of {steps} steps overdue"
            )
        });
        let replicas: Vec<String> = replicas.collect();
        let (under_way, again) = (self.clients.unanswered(), self.clients.again.len());
        let (chosen, now, statuses) =
            (self.checkers.log().len(), self.cluster.now_ns, &self.clients.statuses);
        format!(
            "{under_way} events under way, {again} to be sent again, {chosen} slots chosen, {} ms, {statuses:?}\n{:?}\n{}",
            now / 1_000_000,
            self.list(),
            replicas.join("\n")
        )
    }
}
