//! A cluster and everybody who uses it. After every step the checkers look at what became of it.

use std::collections::BTreeMap;

use assize_wire::Slot;
use assize_wire::outcome::Status;

use super::Cluster;
use super::author::Author;
use super::caller::Caller;
use super::clients::Clients;
use super::faults::Faults;
use super::flooders::Flooders;
use super::library::Library;
use super::liveness::WAIT_STEPS;
use super::members::Operator;
use super::options::{ClusterOptions, IDS_MAX};
use super::senders::Senders;
use crate::checkers::{Checkers, hold, owed};
use crate::disk::Down;
use crate::history::History;
use crate::seeds::trace;
use crate::shape::EPOCH_NS;

/// The cluster, its clients, what goes wrong, and what must hold.
pub struct ClusterWorld {
    /// The replicas.
    pub cluster: Cluster,
    /// What must hold.
    pub checkers: Checkers,
    /// Those who use it.
    pub clients: Clients,
    pub(super) library: Library,
    pub(super) senders: Option<Senders>,
    pub(super) flooders: Option<Flooders>,
    pub(super) author: Option<Author>,
    pub(super) caller: Option<Caller>,
    pub(super) faults: Faults,
    pub(super) operator: Option<Box<Operator>>,
    marks: Vec<assize_consensus::Watermarks>,
}

impl ClusterWorld {
    /// A formatted cluster. Its replicas start one after the other, in an order that is drawn.
    #[must_use]
    pub fn format(options: &ClusterOptions, seed: u64) -> ClusterWorld {
        let shape = &options.shapes[0];
        let ClusterOptions { clients, mix, patience_ns, replicas, .. } = *options;
        let mut library =
            Library::new(replicas.into(), shape.changes_members, options.transaction_percent, seed);
        library.uses_modules = options.sweeps || options.transaction_percent > 0;
        library.draws_deadlines = options.floods && seed.is_multiple_of(2);
        ClusterWorld {
            cluster: Cluster::format(options, seed),
            checkers: Checkers::new(shape).with_skew(shape.clock_skew_ns).among(&options.shapes),
            clients: Clients::new(
                clients,
                mix,
                patience_ns,
                shape.ttl_ns,
                options.identities && seed % 2 == 1,
                seed,
            ),
            library,
            senders: options.senders.then(|| Senders::new(seed)),
            flooders: options.floods.then(|| Flooders::new(mix.accounts, seed)),
            author: options.publish_one_in.map(|one_in| Author::new(one_in, options.sweeps, seed)),
            caller: shape.has_calls.then(|| Caller::new(seed)),
            faults: Faults::new(options.faults, replicas, options.spoiler, seed),
            operator: Operator::new(options),
            marks: vec![assize_consensus::Watermarks::default(); IDS_MAX],
        }
    }

    /// What clients did and were told.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.clients.history
    }

    /// How often events ended as which status.
    #[must_use]
    pub fn statuses(&self) -> &BTreeMap<u8, u64> {
        &self.clients.statuses
    }

    /// How often a replica went down.
    #[must_use]
    pub fn downs(&self) -> u64 {
        self.faults.downs
    }

    /// Clients act, and nothing goes wrong but what was set up, for this many steps.
    pub fn run(&mut self, steps: u64) {
        for _ in 0..steps {
            if self.clients.random.below(self.clients.mix.act_one_in) == 0 {
                self.clients.act(&mut self.cluster, &mut self.checkers);
            }
            self.step();
        }
    }

    /// Perhaps a client does something, and something goes wrong; then one step.
    pub fn act_and_step(&mut self) {
        let is_crowded = self.crowds_author();
        if !is_crowded && self.clients.random.below(self.clients.mix.act_one_in) == 0 {
            self.clients.act(&mut self.cluster, &mut self.checkers);
        }
        if self.author.is_none() || self.library.unanswered() == 0 {
            self.library.act(&self.clients.mix, self.clients.edition, &self.cluster);
        }
        // Only an idle leader outlives its lease, so senders rest with the clients.
        if let Some(senders) = self.senders.as_mut().filter(|_| !self.clients.quiet) {
            senders.act(&mut self.cluster, &mut self.checkers);
        }
        if let Some(flooders) = &mut self.flooders {
            flooders.act(&mut self.cluster, &self.checkers);
        }
        if let Some(caller) = &mut self.caller {
            caller.act(&mut self.cluster, &mut self.checkers);
        }
        self.perhaps_publish();
        self.perhaps_thaw();
        self.perhaps_interrupt_author();
        self.go_wrong();
        self.step();
    }

    /// One step; the checkers look at it, and clients take what came.
    pub fn step(&mut self) {
        if !self.faults.keep_down {
            self.restart_due();
        }
        self.cluster.client_due = self.library.due(&self.cluster);
        let touched = self.cluster.step();
        self.checkers.time(EPOCH_NS + self.cluster.now_ns);
        touched.into_iter().for_each(|at| self.observe(at));
        self.follow_list();
        self.clients.take(&mut self.cluster, &mut self.checkers);
        if let Some(flooders) = &mut self.flooders {
            flooders.take(&mut self.cluster, &mut self.checkers);
        }
        if let Some(author) = &mut self.author {
            author.take(&mut self.cluster.replicas, &self.checkers.model);
        }
        if self.has_sweeps() {
            self.step_sweepers();
        }
        // The library sends nothing before it has connected.
        if !self.cluster.is_single() {
            self.library.step(&mut self.cluster, &mut self.checkers);
        } else if self.faults.keep_down {
            return;
        }
        for at in 0..self.cluster.replicas.len() {
            self.recover_from_itself(at);
        }
    }

    /// A replica whose disk failed, or that has halted, is gone.
    fn recover_from_itself(&mut self, at: usize) {
        let replica = &self.cluster.replicas[at];
        let halted = !replica.cores.is_empty() && replica.is_halted();
        if halted && self.cluster.is_single() {
            let unanswered = replica.unanswered_at_halt();
            hold!("liveness", unanswered == 0, "{unanswered} events were taken and not answered at a stop");
        }
        if replica.failed || halted || replica.start_again {
            self.bounce(at);
        }
    }

    /// A replica goes down one way or another, and starts again later.
    pub(super) fn bounce(&mut self, at: usize) {
        let power = self.faults.draws_power();
        self.down(at, if power { Down::Power } else { Down::Process });
        self.faults.restart_later(at, self.cluster.now_ns);
    }

    /// A replica goes down.
    pub fn down(&mut self, at: usize, how: Down) {
        self.observe(at);
        self.faults.downs += 1;
        self.cluster.down(at, how);
        self.checkers.down(at);
    }

    /// Who is down stays down, until it is started.
    pub fn keep_down(&mut self) {
        self.faults.keep_down = true;
    }

    /// Who goes down starts again.
    pub fn restart_again(&mut self) {
        self.faults.keep_down = false;
    }

    /// A replica starts.
    pub fn start(&mut self, at: usize) {
        let chosen = self.checkers.log().to_vec();
        self.cluster.replicas[at].disk.recorder.note_chosen(chosen);
        self.perhaps_upgrade(at);
        self.cluster.start(at);
        self.observe(at);
        let replica = &mut self.cluster.replicas[at];
        if let Some(found) = replica.found.take() {
            self.checkers.left(&found, &replica.disk.recorder);
        }
    }

    /// The checkers look at what a replica did.
    pub(super) fn observe(&mut self, at: usize) {
        let replica = &mut self.cluster.replicas[at];
        if replica.expected.set_back {
            // Its disk counts as lost: what is chosen with its vote is found out at the others.
            return;
        }
        let marks = replica.watermarks();
        if marks.chosen != self.marks[at].chosen {
            trace!("replica {at}: {marks:?}");
        }
        if replica.is_quiet() {
            owed::check(at, &replica.cores);
        }
        self.marks[at] = marks;
        if replica.rejoins && replica.shape.changes_members {
            // A list that names its disk gives it the vote without a word (M9).
            let gauges = replica.cores.iter().find_map(assize_node::Core::control_gauges);
            let has_vote = gauges.is_some_and(|gauges| gauges.votes && !gauges.rejoins);
            replica.rejoins = !has_vote || replica.superblock().rejoins;
        }
        if self.checkers.is_voteless(at) && !replica.rejoins {
            self.checkers.vote_regained(at, replica.superblock().promised);
        }
        self.checkers.step(at, &mut replica.disk.recorder, marks);
        for (slot, hash) in replica.for_peers.told.drain(..) {
            self.checkers.told_chosen(at, slot, hash);
        }
        for (slot, digest, is_active) in replica.for_peers.checkpoints.drain(..) {
            self.checkers.checkpoint(at, slot, digest, is_active);
        }
    }

    /// Whatever was wrong before, clocks among it: a program that goes on using its client is served.
    pub fn submit_one_more(&mut self) {
        if self.faults.clocks_were_wrong && !self.library.knows_the_time(&self.cluster) {
            // This answer may be `expired`. It tells the time.
            self.submit_and_wait();
        }
        let Some(ticket) = self.submit_and_wait() else { return };
        let status = self.library.status_of(ticket);
        // A full table of entities has no room for the account.
        let served = matches!(status, Some(Status::Applied | Status::Full))
            || status == Some(Status::Rejected) && !self.checkers.model.balances().contains_key(&0);
        hold!("library", served, "N22: all is well, and a new event ends as {status:?}");
        self.finish();
    }

    /// The program submits one event, and waits for its end.
    pub(super) fn submit_and_wait(&mut self) -> Option<assize_client::Ticket> {
        let ticket = self.library.submit_one_more(&self.cluster)?;
        self.cluster.has_prompt_client = true;
        self.wait("the client library is answered", |world| world.library.unanswered() == 0);
        self.cluster.has_prompt_client = false;
        Some(ticket)
    }

    /// A client reads every account while nothing is under way, and counts.
    pub fn count(&mut self) {
        let accounts: Vec<u128> =
            (0..u128::from(self.clients.mix.accounts.max(super::senders::ACCOUNTS))).collect();
        let mut balances = BTreeMap::new();
        for part in accounts.chunks(COUNTED_AT_ONCE) {
            self.clients.last_read.clear();
            self.wait("accounts are read", |world| {
                let is_read = world.clients.last_read.len() >= part.len();
                if !is_read && !world.clients.has_unanswered() {
                    world.read(part);
                }
                is_read
            });
            balances.append(&mut self.clients.last_read);
        }
        self.checkers.counted(balances.into_values().flatten());
    }

    /// All replicas stop, and their entities come to the same.
    pub fn stop_all(&mut self) {
        self.quieten();
        let marks: Vec<_> =
            self.cluster.replicas.iter().map(|replica| replica.watermarks().published).collect();
        self.faults.keep_down = true;
        self.cluster.replicas.iter_mut().for_each(crate::replica::Replica::stop);
        let mut budget = self.budget("all replicas halt", WAIT_STEPS);
        let mut digests = vec![Vec::new(); marks.len()];
        let is_out = |replica: &crate::replica::Replica| replica.quarantined.is_some() || replica.retired;
        let mut out: Vec<bool> = self.cluster.replicas.iter().map(is_out).collect();
        while digests.iter().zip(&out).any(|(digests, out)| digests.is_empty() && !out) {
            budget.spend(|| self.state());
            self.cluster.step();
            // The last checkpoint may be compared while they stop.
            out.iter_mut().zip(&self.cluster.replicas).for_each(|(out, replica)| *out |= is_out(replica));
            for (at, digests) in digests.iter_mut().enumerate().filter(|(at, _)| !out[*at]) {
                let replica = &mut self.cluster.replicas[at];
                if digests.is_empty() && !replica.cores.is_empty() && replica.is_halted() {
                    let open = &replica.hand_overs.open;
                    hold!(
                        "hand over",
                        open.is_empty(),
                        "replica {at} has halted, and these heard nothing: {open:?}"
                    );
                    *digests = std::mem::take(&mut replica.digests);
                    digests.sort_by_key(|digest| digest.shard);
                    // A shard without a stripe in the last slots may not have heard of them.
                    digests.iter_mut().for_each(|digest| digest.slot = Slot::ZERO);
                    self.cluster.down(at, Down::Process);
                }
            }
        }
        // What a quarantined replica has is not to be compared with anything.
        let compared: Vec<usize> = (0..marks.len()).filter(|at| !out[*at]).collect();
        for pair in compared.windows(2) {
            let (first, other) = (pair[0], pair[1]);
            let same = digests[first] == digests[other];
            hold!(
                "outputs",
                same || marks[first] != marks[other],
                "C7: {:?} and {:?}",
                digests[first],
                digests[other]
            );
        }
    }

    /// Until the cores of each replica have heard all that they told each other once: what the shards gave back when
    /// the last slot was published is where it belongs.
    fn quieten(&mut self) {
        let mut rest: Vec<usize> = (0..self.cluster.replicas.len()).collect();
        self.wait("cores hear what they were told", |world| {
            rest.retain(|at| !world.cluster.replicas[*at].is_quiet());
            rest.is_empty()
        });
    }
}

/// Accounts read in one request: states of all of them fit a connection's credit and a frame.
const COUNTED_AT_ONCE: usize = 50;
