//! A cluster and everybody who uses it. After every step the checkers look at what became of it.

use std::collections::BTreeMap;

use assize_wire::Slot;
use assize_wire::outcome::Status;

use super::Cluster;
use super::clients::Clients;
use super::faults::Faults;
use super::library::Library;
use super::members::Operator;
use super::options::{ClusterOptions, IDS_MAX};
use super::senders::Senders;
use crate::checkers::{Budget, Checkers, hold, owed};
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
    pub(super) clients: Clients,
    library: Library,
    senders: Option<Senders>,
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
            library: Library::new(replicas.into(), shape.changes_members, options.transaction_percent, seed),
            senders: options.senders.then(|| Senders::new(seed)),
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
        if self.clients.random.below(self.clients.mix.act_one_in) == 0 {
            self.clients.act(&mut self.cluster, &mut self.checkers);
        }
        self.library.act(&self.clients.mix, &self.cluster);
        // Only an idle leader outlives its lease, so senders rest with the clients.
        if let Some(senders) = self.senders.as_mut().filter(|_| !self.clients.quiet) {
            senders.act(&mut self.cluster, &mut self.checkers);
        }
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
        self.library.step(&mut self.cluster, &mut self.checkers);
        for at in 0..self.cluster.replicas.len() {
            self.recover_from_itself(at);
        }
    }

    /// A replica whose disk failed, or that has halted, is gone.
    fn recover_from_itself(&mut self, at: usize) {
        let replica = &self.cluster.replicas[at];
        let halted = !replica.cores.is_empty() && replica.is_halted();
        if replica.failed || halted || replica.start_again {
            let power = self.faults.draws_power();
            self.down(at, if power { Down::Power } else { Down::Process });
            self.faults.restart_later(at, self.cluster.now_ns);
        }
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

    /// Steps until it is so.
    ///
    /// # Panics
    /// When it never comes.
    pub fn run_until(&mut self, what: &'static str, steps: u64, done: impl Fn(&ClusterWorld) -> bool) {
        let mut budget = Budget::new(what, steps);
        // A ring of two keys takes a flush for each event. Such a replica gets its time while it catches up.
        let mut chosen: u64 = self.checkers.log().len() as u64;
        let (mut ended, mut caught_up): (u64, u64) = (self.ended(), 0);
        while !done(self) {
            // Events that were under way add slots, which it must go through as well.
            if self.ended() > ended {
                (ended, chosen) = (self.ended(), self.checkers.log().len() as u64);
            }
            let replicas = self.cluster.replicas.iter();
            let published: u64 = replicas.map(|replica| replica.watermarks().published.0.min(chosen)).sum();
            if published > caught_up {
                (caught_up, budget) = (published, Budget::new(what, steps));
            }
            budget.spend(|| self.state());
            self.step();
        }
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
        let mut budget = Budget::new("every event ends, and every replica has published all", FINISH_STEPS);
        let mut ended = self.ended();
        // If every copy is needed, no event can end while a replica replays the log. That is work with an end, too.
        let (mut to_replay, mut replayed) = (self.checkers.log().len() as u64, 0);
        loop {
            let under_way = self.library.unanswered() > 0 || self.clients.has_unanswered();
            // A sender's last events may still be on their way, and would change the books while they are counted.
            let sent = self.senders.is_some()
                && self.cluster.replicas.iter().enumerate().any(|(at, replica)| {
                    out != Some(at)
                        && replica
                            .cores
                            .iter()
                            .any(|core| core.leads() != assize_wire::Ballot::NONE && core.inside() > 0)
                });
            // T2: every timer fires, whoever has led.
            let is_timed = |balance: &u64| crate::bank::due_at(*balance).is_some();
            let timers: bool = self.cluster.replicas[0].shape.has_timers
                && (self.checkers.model.balances().values().any(is_timed)
                    || self.cluster.leader().is_some_and(|at| {
                        self.cluster.replicas[at].cores.iter().any(|core| core.inside() > 0)
                    }));
            let open = !self.clients.again.is_empty() || under_way || sent || timers;
            let chosen = self.checkers.log().len() as u64;
            let behind = self.cluster.replicas.iter().enumerate().any(|(at, replica)| {
                let behind = replica.watermarks().published.0 < chosen;
                // It waits for `assize rebuild`: it must not take a checkpoint over (C5), and may have withdrawn (N12).
                let is_excused: bool =
                    replica.quarantined.is_some() && (!self.votes(at) || self.is_left_behind(at));
                (behind && !is_excused || replica.rejoins && self.votes(at) || replica.stopping)
                    && out != Some(at)
                    && !replica.retired
            });
            if !open && !behind {
                return self.library.check(&self.checkers.model);
            }
            if !self.clients.again.is_empty() && self.clients.random.below(8) == 0 {
                self.clients.act_again(&mut self.cluster, &mut self.checkers);
            }
            budget.spend(|| self.state());
            self.step();
            // So is a slow replica's way through the slots of the events that have ended since.
            if self.ended() > ended {
                to_replay = self.checkers.log().len() as u64;
            }
            let published =
                self.cluster.replicas.iter().map(|of| of.watermarks().published.0.min(to_replay)).sum();
            if self.ended() > ended || published > replayed {
                (ended, replayed) = (self.ended(), replayed.max(published));
                budget = Budget::new("every event ends, and every replica has published all", FINISH_STEPS);
            }
        }
    }

    /// Whether the leader has given up the next slot of this replica. Only a checkpoint is sure to bring it on then.
    fn is_left_behind(&self, at: usize) -> bool {
        let next: Slot = self.cluster.replicas[at].watermarks().chosen.next();
        let cores = self.cluster.replicas.iter().flat_map(|peer| &peer.cores);
        cores.filter_map(assize_node::Core::control_gauges).any(|peer| peer.leads && peer.checkpoint >= next)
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
        let mut budget = Budget::new("the client library is answered", FINISH_STEPS);
        while self.library.unanswered() > 0 {
            budget.spend(|| self.state());
            self.step();
        }
        Some(ticket)
    }

    /// A client reads every account while nothing is under way, and counts.
    pub fn count(&mut self) {
        let accounts: Vec<u128> = (0..u128::from(self.clients.mix.accounts)).collect();
        let mut balances = BTreeMap::new();
        for part in accounts.chunks(COUNTED_AT_ONCE) {
            self.clients.last_read.clear();
            let mut budget = Budget::new("accounts are read", FINISH_STEPS);
            while self.clients.last_read.keys().len() < part.len() {
                if !self.clients.has_unanswered() {
                    self.clients.read_all(part, &mut self.cluster, &mut self.checkers);
                }
                budget.spend(|| self.state());
                self.step();
            }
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
        let mut budget = Budget::new("all replicas halt", FINISH_STEPS);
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
        let mut budget = Budget::new("cores hear what they were told", FINISH_STEPS);
        loop {
            rest.retain(|at| !self.cluster.replicas[*at].is_quiet());
            if rest.is_empty() {
                return;
            }
            budget.spend(|| self.state());
            self.step();
        }
    }

    /// For whoever looks at what never came.
    pub(super) fn state(&self) -> String {
        let replicas = self.cluster.replicas.iter().map(|replica| {
            let (up, leads, marks) = (replica.is_up(), replica.leads(), replica.watermarks());
            let (rejoins, quarantined) = (replica.rejoins, replica.quarantined.is_some());
            let (serving, overdue, steps) = (&replica.serving, replica.seen.overdue, replica.steps);
            format!(
                "up {up}, leads {leads:?}, rejoins {rejoins}, quarantined {quarantined}, serving {serving:?}, {marks:?}, \
                 {overdue} of {steps} steps overdue"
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

    fn ended(&self) -> u64 {
        let open = [Status::Busy as u8, Status::NotLeader as u8];
        self.clients
            .statuses
            .iter()
            .filter(|(status, _)| !open.contains(status))
            .map(|(_, count)| count)
            .sum()
    }
}

/// Steps in which something must end once nothing goes wrong, while there is anything under way.
const FINISH_STEPS: u64 = 200_000;

/// How long a client that wants an end waits for an answer.
const PATIENCE_NS: u64 = 20_000_000_000;

/// Accounts read in one request: states of all of them fit a connection's credit and a frame.
const COUNTED_AT_ONCE: usize = 50;
