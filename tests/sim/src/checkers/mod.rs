//! What must hold at every step, one file for each property. Each says its name first when it finds something broken,
//! so that a failure, and a canary, tells who caught it.

mod agreement;
mod ballots;
mod books;
pub(crate) mod bounds;
mod checkpoint;
mod clock;
mod compared;
mod copies;
mod durability;
mod exactly_once;
mod indexes;
mod linearizable;
mod lists;
mod liveness;
mod outputs;
pub(crate) mod owed;
mod reads;
mod sweeps;
mod timers;
mod watermarks;

use std::sync::Arc;

use assize_consensus::Watermarks;
use assize_wire::event::Event;
use assize_wire::manifest::ChosenList;
use assize_wire::submitters::Submitter;
use assize_wire::{Ballot, Hash, Slot};

pub use liveness::Budget;
pub use reads::Asked;

use crate::cluster::options::IDS_MAX;
use crate::left::{LeftCheckpoint, LoggedSlot};
use crate::model::{Ended, Model};
use crate::recorder::Recorder;
use crate::shape::Shape;
use agreement::Agreement;
use ballots::Ballots;
use clock::Clock;
use compared::Compared;
use copies::Copies;
use exactly_once::ExactlyOnce;
use linearizable::Linearizable;
use outputs::Outputs;
use reads::Told;

/// Panics in the name of a checker when the condition does not hold.
macro_rules! hold {
    ($checker:literal, $condition:expr, $($said:tt)+) => {
        assert!($condition, concat!("[", $checker, "] {}"), format_args!($($said)+))
    };
}
pub(crate) use hold;

/// All checkers of a cluster, and the model that runs along with its log. Replicas are named by their index.
pub struct Checkers {
    /// What the log means.
    pub model: Model,
    /// The last list of that log.
    pub newest_list: Option<ChosenList>,
    agreement: Agreement,
    exactly_once: ExactlyOnce,
    linearizable: Linearizable,
    outputs: Outputs,
    ballots: Ballots,
    told: Told,
    timers: timers::Timers,
    pub(crate) sweeps: sweeps::Sweeps,
    clock: Clock,
    copies: Copies,
    compared: Compared,
    /// By replica.
    marks: Vec<Watermarks>,
    /// By replica: what it computes is made wrong on purpose, so only what leaves the cluster may not be.
    wrong: Vec<bool>,
    /// By replica: its memory is made wrong on purpose, so its own checkpoint may differ. None may become active.
    rehearses: Vec<bool>,
    /// It never has a peer.
    alone: bool,
}

impl Checkers {
    /// For a log that begins at slot 1, of a cluster whose first replica has this shape.
    #[must_use]
    pub fn new(shape: &Shape) -> Checkers {
        Checkers {
            alone: shape.is_alone(),
            model: Model::new(shape.agreed()),
            newest_list: None,
            agreement: Agreement::new(shape.first_members()),
            exactly_once: ExactlyOnce::default(),
            linearizable: Linearizable::default(),
            outputs: Outputs::default(),
            ballots: Ballots::default(),
            told: Told::default(),
            timers: timers::Timers::default(),
            sweeps: sweeps::Sweeps::default(),
            clock: Clock::default(),
            copies: Copies::new(),
            compared: Compared::new(),
            marks: vec![Watermarks::default(); IDS_MAX],
            wrong: vec![false; IDS_MAX],
            rehearses: vec![false; IDS_MAX],
        }
    }

    /// How far clocks may be apart.
    #[must_use]
    pub fn with_skew(mut self, clock_skew_ns: u64) -> Checkers {
        self.clock.skew_ns = Some(clock_skew_ns);
        self
    }

    /// These are the first replicas, of which some may rehearse a fault.
    #[must_use]
    pub fn among(mut self, shapes: &[Shape]) -> Checkers {
        self.rehearses.iter_mut().zip(shapes).for_each(|(is, shape)| *is = shape.rehearsal.is_some());
        self
    }

    /// What a replica computes is made wrong on purpose.
    pub fn expect_wrong(&mut self, replica: usize) {
        self.wrong[replica] = true;
    }

    /// All clocks are ahead by this. Stream time follows them, and does not come back.
    pub fn clocks_are_ahead(&mut self, ahead_ns: u64) {
        self.clock.ahead_ns = self.clock.ahead_ns.max(ahead_ns);
    }

    /// What time it is, whatever clocks show.
    pub fn time(&mut self, now_ns: u64) {
        self.clock.now_ns = now_ns;
    }

    /// After a step of a replica: what became durable, what was stored, how far the replica says that it is.
    pub fn step(&mut self, replica: usize, recorder: &mut Recorder, marks: Watermarks) {
        while let Some(accept) = recorder.poll_accept() {
            self.ballots.accept(&accept);
        }
        while let Some(durable) = recorder.poll_durable() {
            self.agreement.durable(replica, durable);
        }
        self.agreement.claim_through(marks, recorder.slots());
        self.copies.step(replica, marks.chosen);
        while let Some(slot) = self.agreement.poll_chosen() {
            if slot.ordered.manifest.list().is_some() {
                self.newest_list = ChosenList::of(&Arc::new(slot.ordered.clone()));
            }
            self.clock.chosen(&slot);
            self.model.push(&slot);
            self.exactly_once.slot(&slot, &self.model);
            self.timers.slot(&slot, &self.model, self.clock.now_ns);
            books::slot(&self.model);
            self.sweeps.slot(&slot, &self.model);
            indexes::slot(&self.model);
        }
        while let Some(stored) = recorder.poll_stored() {
            durability::published(stored.slot, &self.model);
            self.copies.published(stored.slot, &self.agreement.lists);
            if !self.wrong[replica] {
                self.outputs.stored(&stored, &self.model);
            }
            self.exactly_once.stored(&stored);
        }
        watermarks::step(self.marks[replica], marks, recorder.accepted(), self.alone);
        self.agreement.step(replica, marks, recorder.slots());
        self.marks[replica] = marks;
    }

    /// A core of a replica was told that a slot is chosen.
    pub fn told_chosen(&mut self, replica: usize, slot: Slot, hash: Hash) {
        self.agreement.told(replica, slot, hash);
    }

    /// A replica reports the digest of its checkpoint, or its superblock names a checkpoint with that digest.
    pub fn checkpoint(&mut self, replica: usize, slot: Slot, digest: Hash, is_active: bool) {
        if is_active {
            self.compared.active(replica, slot, digest, &self.agreement.lists);
        } else {
            self.compared.reported(replica, slot, digest, self.wrong[replica] || self.rehearses[replica]);
        }
    }

    /// A replica says that a version of the module has nothing more to sweep or to fill.
    pub(crate) fn swept(&self, version: u16) {
        let modules = &self.model.modules;
        if let Some(in_force) = modules.in_force.as_ref().filter(|_| modules.version() == Some(version)) {
            self.sweeps.completed(&in_force.description);
            indexes::whole(&self.model);
        }
    }

    /// What is chosen, from slot 1.
    #[must_use]
    pub fn log(&self) -> &[Arc<LoggedSlot>] {
        self.agreement.log()
    }

    /// How many ballots anything was accepted under.
    #[must_use]
    pub fn ballots(&self) -> u64 {
        self.ballots.count()
    }

    /// A replica went down: its marks begin again (R2).
    pub fn down(&mut self, replica: usize) {
        self.marks[replica] = Watermarks::default();
    }

    /// The disk of a replica that is down is lost.
    pub fn lost_disk(&mut self, replica: usize) {
        self.agreement.lost(replica);
    }

    /// Whether a replica has no vote since its disk was lost (R3), as far as [`Checkers::vote_regained`] told.
    #[must_use]
    pub fn is_voteless(&self, replica: usize) -> bool {
        self.agreement.is_voteless(replica)
    }

    /// It has its vote again, and has promised this ballot.
    pub fn vote_regained(&mut self, replica: usize, promised: Ballot) {
        self.agreement.vote_regained(replica, promised);
    }

    /// What a start found, or would find.
    pub fn left(&self, left: &LeftCheckpoint, recorder: &Recorder) {
        checkpoint::left(left, recorder, &self.model);
    }

    /// A client submits an event.
    pub fn submitted(&mut self, event: &[u8]) {
        self.submitted_by(Submitter::default(), event);
    }

    /// The same of an identity.
    pub fn submitted_by(&mut self, by: Submitter, event: &[u8]) {
        self.exactly_once.submitted(by, event);
        self.linearizable.submitted(event);
    }

    /// A client was told how its event ended.
    pub fn answered(&mut self, event: &Event<'_>, found: &Ended) {
        if !found.status.is_final() || found.position.slot == Slot::ZERO {
            // Turned away at the edge: the log knows nothing of it.
            return;
        }
        durability::published(found.position.slot, &self.model);
        self.copies.published(found.position.slot, &self.agreement.lists);
        self.outputs.answered(event.key().0, found, &self.model);
        self.exactly_once.answered(found);
        self.linearizable.answered(event, found);
        self.told.answered(event, found);
    }

    /// A client is about to read these accounts.
    #[must_use]
    pub fn asked(&self, accounts: &[u128]) -> Asked {
        self.told.asked(accounts)
    }

    /// A client was told states of accounts as of a slot, by a replica that has published so far by now.
    pub fn read(&mut self, published: Slot, asked: &Asked, slot: Slot, states: &[(u128, Option<u64>)]) {
        self.read_locally(published, slot, states);
        self.told.read(asked, slot, states, &self.model);
        self.linearizable.read(slot);
    }

    /// The same of a local read, which may be older than what clients know.
    pub fn read_locally(&self, published: Slot, slot: Slot, states: &[(u128, Option<u64>)]) {
        durability::published(slot, &self.model);
        reads::at_end_of_slot(slot, states, published, &self.model);
    }

    /// A client has read every account while nothing was under way.
    pub fn counted(&self, balances: impl Iterator<Item = u64>) {
        books::counted(balances, &self.model);
    }
}
