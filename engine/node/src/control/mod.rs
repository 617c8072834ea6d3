//! What one core does for the whole replica: it runs the Docket and its clocks. So it knows who leads, what the next
//! slot holds and when a checkpoint is due. It never sees a log or an event's bytes.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Control`]: what cores and peers say to it, and what follows as time goes on |
//! | `effects.rs` | what the Docket wants done |
//! | `telling.rs` | what other cores are told |
//! | `election_timer.rs` | when this replica stands for election |
//! | `lease.rs` | until when a leader may answer reads without asking anybody |
//! | `clocks.rs` | what is known of the other replicas' clocks |
//! | `run_on.rs` | stream time while it is ahead of the clocks |
//! | `versions.rs` | which versions of the domains' logic are in force |
//! | `replay.rs` | slots that recovery found |
//! | `hand_over.rs` | another replica is made the leader |
//! | `read_permits.rs` | reads that wait until what they read may be told |
//! | `readiness.rs` | whether the replica can still serve |
//! | `meetings.rs` | how a disk is noticed that was set back to an older copy |
//! | `set_back.rs` | what follows from that |
//! | `rejoin.rs` | what operators read of a replica whose disk was lost |
//! | `list/` | the members and the parameters change |
//! | `switch.rs` | an operator orders another version of the engine |
//! | `clock_alarms.rs` | when an operator hears of wrong clocks |
//! | `superblock.rs` | the one writer of the superblock: promises, disks, quarantine, the active checkpoint |
//! | `checkpoints/` | when a checkpoint is taken or taken over, and that it becomes active |

mod checkpoints;
mod clock_alarms;
mod clocks;
mod effects;
mod election_timer;
mod hand_over;
mod lease;
mod list;
mod meetings;
mod read_permits;
mod readiness;
mod rejoin;
mod replay;
mod run_on;
mod set_back;
mod superblock;
mod switch;
mod telling;
mod versions;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use assize_consensus::{CheckpointAfter, Docket, Role};
use assize_shards::Finding;
use assize_wal::{Mark, Quarantine, QuarantineKind};
use assize_wire::canary::{self, Canary};
use assize_wire::peer::{Chosen, ControlMessage, DocketMessage, Generation, Generations};
use assize_wire::{Ballot, CoreId, EngineVersion, Members, ReplicaId, Slot, StreamTime};

use checkpoints::Activated;
pub(crate) use checkpoints::Coordinator;
pub use checkpoints::CoordinatorStart;
use clock_alarms::ClockAlarms;
use clocks::Agreement;
pub(crate) use clocks::Clocks;
pub(crate) use effects::DiskWork;
use election_timer::Due;
pub(crate) use election_timer::Election;
pub use election_timer::ElectionTimes;
use hand_over::Handing;
pub(crate) use hand_over::HandingToStop;
pub(crate) use lease::Lease;
pub use lease::LeaseUse;
use list::Changes;
pub use list::{ListChange, ListOrder, ParameterChange, survives};
pub(crate) use meetings::Meetings;
use read_permits::Watcher;
use readiness::Readiness;
pub(crate) use replay::Replay;
use run_on::RunOn;
use superblock::Change;
pub(crate) use superblock::SuperblockWriter;
use switch::Switching;
use telling::Told;
pub(crate) use versions::Logic;
pub use versions::{LogicStart, Program};

use crate::limits::SHORT_OF_ROOM_NS;
use crate::messages::{CoreMessage, ToControl};
use crate::notices::Notice;
use crate::outbox::{Outbox, To};
use crate::output::{Output, StartAgain};
use crate::standing::{Now, Standing};

/// What the control core has beside what every core has.
pub(crate) struct Control {
    pub(crate) docket: Docket,
    pub(crate) coordinator: Coordinator,
    pub(crate) superblock: SuperblockWriter,
    own: ReplicaId,
    changes: Changes,
    election: Election,
    lease: Lease,
    clocks: Clocks,
    logic: Logic,
    replay: Replay,
    meetings: Meetings,
    /// Peers that said that their disks were set back, and whether they may have voted since.
    peers_set_back: BTreeMap<ReplicaId, bool>,
    /// Reads that wait for a published slot, and for a lease or a majority.
    watchers: Vec<Watcher>,
    /// Cores that have drained.
    drained_cores: Vec<CoreId>,
    /// Accepted through here, durably: what every record says from now on (L5). Never moves back.
    mark: Mark,
    /// Stripes that may go once the cores were told of all that was chosen when the Docket said so: what they were not
    /// told of yet looks to them as if nothing named it.
    releases: VecDeque<(Slot, Ballot)>,
    pub(crate) told: Told,
    clock_alarms: ClockAlarms,
    readiness: Readiness,
    run_on: RunOn,
    /// When a core last said that its logs have no room.
    short_at: Option<u64>,
    /// This replica is quarantined (C5).
    doubted: bool,
    /// What each replica shares with others when it fails, as it said last (C1).
    failure_domains: BTreeMap<ReplicaId, u64>,
    /// Leadership is being handed over, for an operator or for want of space.
    handing: Option<Handing>,
    /// While stopping: another replica has until then to take over.
    hand_over_until: Option<u64>,
    /// An operator's order of another version of the engine.
    switching: Option<Switching>,
}

/// What the control core's part is made of.
pub(crate) struct ControlParts {
    pub(crate) docket: Docket,
    pub(crate) coordinator: Coordinator,
    pub(crate) superblock: SuperblockWriter,
    pub(crate) election: Election,
    pub(crate) lease: Lease,
    pub(crate) clocks: Clocks,
    pub(crate) logic: Logic,
    pub(crate) replay: Replay,
    pub(crate) meetings: Meetings,
    /// Chosen, executed and published through here.
    pub(crate) tip: Chosen,
    /// Accepted through here.
    pub(crate) mark: Mark,
    /// What this replica shares with others when it fails.
    pub(crate) failure_domain: (ReplicaId, u64),
    /// Of this host, in bytes; 0 if that is not known.
    pub(crate) memory: u64,
    /// It is quarantined since before this start.
    pub(crate) quarantined: bool,
}

/// How the log of stripes stands, as far as it matters to the Docket.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogState {
    /// The logical offset below which it is durable.
    pub(crate) durable_through: u64,
    /// Something is under way to the disk.
    pub(crate) has_unwritten: bool,
    /// It takes the accept record of a slot that is formed without a stripe.
    pub(crate) takes_flag: bool,
}

impl Control {
    pub(crate) fn new(start: ControlParts) -> Control {
        let ControlParts { mut docket, coordinator, election, lease, clocks, logic, replay, .. } = start;
        let ControlParts { tip, mark, failure_domain, quarantined, .. } = start;
        if start.superblock.latest().guards {
            docket.guard();
        }
        if quarantined {
            docket.quarantine();
        }
        Control {
            changes: Changes::new(docket.list(), start.memory),
            docket,
            coordinator,
            superblock: start.superblock,
            own: failure_domain.0,
            election,
            lease,
            clocks,
            logic,
            replay,
            meetings: start.meetings,
            peers_set_back: BTreeMap::new(),
            watchers: Vec::new(),
            drained_cores: Vec::new(),
            mark,
            releases: VecDeque::new(),
            told: Told::through(tip),
            clock_alarms: ClockAlarms::default(),
            readiness: Readiness::default(),
            run_on: RunOn::default(),
            short_at: None,
            doubted: quarantined,
            failure_domains: BTreeMap::from([failure_domain]),
            handing: None,
            hand_over_until: None,
            switching: None,
        }
    }

    /// A core, or whoever runs the replica, has something to say.
    pub(crate) fn handle_message(&mut self, message: ToControl, at: &Standing, out: &mut Outbox) {
        let now = at.now.monotonic_ns;
        match message {
            ToControl::Offer(offer) => self.docket.handle_offer(offer),
            ToControl::StripeStored(id) => self.docket.handle_stripe_stored(id),
            ToControl::StripesLost(ids) => {
                ids.into_iter().for_each(|id| self.docket.handle_stripe_lost(id));
            }
            ToControl::Published { slot, shard } => self.docket.handle_published(slot, shard),
            ToControl::Checkpoint(report) => {
                if !self.doubted || self.coordinator.rebuilds() {
                    self.coordinator.handle_report(report, now);
                    self.write_checkpoint();
                }
            }
            ToControl::CheckpointSpace(found) => {
                if self.coordinator.handle_space(found) {
                    self.ask_for_checkpoint(at, out);
                }
            }
            ToControl::PartGone { from, slot } => self.coordinator.handle_part_gone(from, slot, now),
            ToControl::ShortOfRoom { disk_full } => self.take_short_of_room(disk_full, at, out),
            ToControl::CheckpointWanted => {
                if at.quarantine.is_none() && self.coordinator.handle_wish(at.now.monotonic_ns) {
                    self.ask_for_checkpoint(at, out);
                }
            }
            ToControl::Doubt(quarantine) => self.take_doubt(quarantine, at, out),
            ToControl::WatchRead { slot, core, watch, ballot } => {
                self.watch_read(slot, core, watch, ballot, self.docket.members().is_alone());
            }
            ToControl::Replay(slot) => {
                // Nothing is executed any more (C5).
                if at.quarantine.is_none() {
                    self.replay.push(slot);
                }
            }
            ToControl::HandOver { ask, to } => self.take_hand_over(ask, to, at, out),
            ToControl::Switch { ask, to } => self.take_switch(ask, to, out),
            ToControl::Order { ask, order } => self.take_order(ask, order, at, out),
            ToControl::Lanes { core, reached } => drop(self.changes.survey.lanes.insert(core, reached)),
            ToControl::Health { core, ailment } => self.readiness.handle_core(core, ailment),
            ToControl::BadCertificate(is_bad) => self.readiness.bad_certificate = is_bad,
            ToControl::Drained(core) => self.drained_cores.push(core),
        }
    }

    /// A peer's control core has something to say.
    pub(crate) fn handle_peer(
        &mut self,
        from: ReplicaId,
        message: ControlMessage,
        at: &Standing,
        out: &mut Outbox,
    ) {
        match message {
            ControlMessage::Meeting(meeting) => self.take_meeting(from, meeting, at, out),
            // That a list is chosen is true whoever says it, and whatever became of this replica's disk.
            ControlMessage::List(list) => self.docket.handle_list(from, &list),
            _ if !self.meetings.is_open(from) => {}
            ControlMessage::FitnessWanted => {
                out.say_control(To::One(from), ControlMessage::Fitness(self.fitness(at)))
            }
            ControlMessage::Fitness(told) => {
                self.clocks.handle_clock(from, told.clock_ns, at.now.monotonic_ns);
                self.changes.survey.handle_told(from, told, at.now.monotonic_ns);
            }
            ControlMessage::Docket { clock_ns, generations, message } => {
                self.docket.handle_generations(&generations);
                self.take_docket_message(from, clock_ns, message, at);
            }
            // M5: a checkpoint may lie above a list that this replica does not know yet.
            ControlMessage::Checkpoint(told)
                if told.active.is_some_and(|offer| offer.ballot.list() > self.docket.members().number) => {}
            ControlMessage::Checkpoint(told) => {
                self.coordinator.handle_told(from, told);
                self.write_checkpoint();
            }
            ControlMessage::CheckpointWanted(slot) => self.coordinator.handle_wanted(from, slot),
            ControlMessage::ShortOfRoom => self.coordinator.handle_peer_short_of_room(),
        }
    }

    /// A message of a peer's Docket, sent when its wall clock said `clock_ns`.
    fn take_docket_message(&mut self, from: ReplicaId, clock_ns: u64, message: DocketMessage, at: &Standing) {
        let Now { wall_ns, monotonic_ns } = at.now;
        if !self.docket.takes_from(from) {
            return;
        }
        self.clocks.handle_clock(from, clock_ns, monotonic_ns);
        // Stream time that is ahead of the clocks runs on.
        let time_max = self.clocks.time_max(wall_ns.max(self.docket.tip_time().0));
        if let DocketMessage::HeartbeatAnswer { ballot, sequence, lease_ns, .. } = message {
            self.lease.handle_answered(from, ballot, sequence, lease_ns);
        }
        if matches!(message, DocketMessage::Heartbeat { ballot, .. } if ballot == self.docket.promised()) {
            self.election.handle_heartbeat(monotonic_ns);
        }
        self.note_for_readiness(from, &message, at);
        self.docket.handle_message(from, message, time_max);
    }

    /// A peer's control core can be talked to: which disk it has, what evaluates there, and what it shares with others
    /// when it fails.
    pub(crate) fn handle_connected(
        &mut self,
        peer: ReplicaId,
        generation: Generation,
        has: Program,
        failure_domain: u64,
        at: &Standing,
        out: &mut Outbox,
    ) {
        if !self.docket.members().all.has(peer) {
            return;
        }
        // What a peer sends that speaks no older version may be of the newer one (V4).
        self.docket.is_locked_for(has.speaks.lowest);
        let mut met = Generations::default();
        met.learn(peer, generation);
        self.docket.handle_generations(&met);
        self.meetings.handle_connected(peer, generation);
        self.step_meetings(at, out);
        self.logic.handle_connected(peer, has);
        self.take_failure_domain(peer, failure_domain, out);
    }

    /// It cannot any more.
    pub(crate) fn handle_disconnected(&mut self, peer: ReplicaId) {
        self.logic.handle_disconnected(peer);
        if self.meetings.handle_disconnected(peer) {
            self.part_from(peer);
        }
    }

    /// The Dockets talk no more.
    fn part_from(&mut self, peer: ReplicaId) {
        if self.docket.leader() == Some(peer) {
            let behind = |id: ReplicaId| id.0.wrapping_sub(peer.0);
            let before =
                self.docket.members().voters.without(peer).iter().filter(|id| behind(*id) < behind(self.own));
            self.election.handle_leader_gone(before.count() as u8);
        }
        self.changes.survey.forget(peer);
        self.docket.handle_disconnected(peer);
        self.clocks.forget(peer);
        self.coordinator.handle_disconnected(peer);
    }

    /// A peer says what it shares with others when it fails. Once every peer has, the operator is told if too few
    /// domains are left to compare outcomes between (C1).
    fn take_failure_domain(&mut self, peer: ReplicaId, domain: u64, out: &mut Outbox) {
        let Members { voters, copies, .. } = *self.docket.members();
        self.coordinator.handle_failure_domain(peer, domain);
        let before = self.failure_domains.insert(peer, domain);
        let mut domains = self.failure_domains.clone();
        domains.retain(|replica, _| voters.has(*replica));
        if before == Some(domain) || domains.len() < voters.count() || !voters.has(peer) {
            return;
        }
        let shared = |replica, domain| domains.iter().any(|(other, of)| *other != replica && *of == domain);
        let sharing = domains.iter().filter(|(replica, domain)| shared(**replica, **domain));
        let sharing: Vec<ReplicaId> = sharing.map(|(replica, _)| *replica).collect();
        let distinct = domains.values().collect::<BTreeSet<_>>().len() as u8;
        if distinct <= copies && voters.count() > 1 {
            out.notify(Notice::FailureDomains { distinct, copies, sharing });
        }
    }

    /// The clock was looked at.
    pub(crate) fn handle_now(&mut self, monotonic_ns: u64) {
        self.lease.handle_now(monotonic_ns);
    }

    /// An accept record is durable, with everything before it. Returns how far this replica has accepted.
    pub(crate) fn handle_accept_durable(&mut self, slot: Slot, ballot: Ballot) -> Mark {
        self.docket.handle_accept_durable(slot, ballot);
        self.mark = self.mark.max(Mark { ballot, slot });
        self.mark
    }

    /// What follows from the time and from what became durable: elections, and the next slot. True if there may be more
    /// to do.
    pub(crate) fn step(&mut self, log: LogState, at: &Standing, out: &mut Outbox) -> bool {
        let lasts = self.short_at.map(|at| at + 2 * SHORT_OF_ROOM_NS);
        let short = lasts.is_some_and(|until| at.now.monotonic_ns < until);
        self.docket.handle_short_of_room(short || self.readiness.is_unfit());
        let mut any = self.take_superblock_updates(at, out);
        any |= self.step_meetings(at, out);
        any |= self.step_election(log, at, out);
        any |= self.watch_readiness(at, out);
        any |= self.step_list(at, out);
        any | self.form_slot(log.takes_flag, at, out)
    }

    /// At once after the coordinator has heard a report: a quarantine that comes later must be written later.
    fn write_checkpoint(&mut self) {
        while let Some(change) = self.coordinator.poll_change() {
            self.superblock.write(change);
        }
    }

    fn take_superblock_updates(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = false;
        while let Some(change) = self.superblock.poll_durable() {
            any = true;
            match change {
                Change::Promise(ballot) => self.docket.handle_promise_durable(ballot),
                Change::Generations(known) => self.docket.handle_generations_durable(known),
                Change::Lock(version) => self.docket.handle_lock_durable(version),
                Change::List(list) => {
                    self.docket.handle_promise_durable(Ballot::opening(list.number));
                    if list.member(self.own).is_none() {
                        out.tell(Output::Removed);
                    }
                }
                Change::Rejoined => self.docket.handle_rejoin_ended(),
                Change::Meetings(numbers) => self.meetings.handle_durable(&numbers),
                Change::Quarantine(_) if self.coordinator.starts_over() => {
                    out.tell(Output::StartAgain(StartAgain::Rebuild))
                }
                // It is acted on already.
                Change::Quarantine(_) | Change::Guards(_) => {}
                Change::Checkpoint { .. } => match self.coordinator.handle_activated() {
                    Activated::TakenOver(slot) => out.tell(Output::StartAgain(StartAgain::From(slot))),
                    Activated::Own(active, end) => {
                        self.docket.handle_checkpoint(active.log_from);
                        out.tell_checkpoint(end);
                        out.send_all(at, || CoreMessage::CheckpointActive(active.clone()));
                    }
                },
            }
        }
        any
    }

    fn step_election(&mut self, log: LogState, at: &Standing, out: &mut Outbox) -> bool {
        let Now { wall_ns, monotonic_ns: now } = at.now;
        let Control { docket, election, lease, clocks, .. } = self;
        let mut any = false;
        if docket.poll_lease_given() {
            lease.handle_given();
        }
        while let Some(over) = lease.poll_over() {
            any = true;
            docket.handle_lease_over(over);
        }
        election.handle_ballot(docket.promised(), now);
        let (written, outstanding) = (log.durable_through, docket.is_outstanding() || log.has_unwritten);
        while let Some(due) = election.poll(docket.role(), docket.watermarks(), written, outstanding, now) {
            any = true;
            match due {
                Due::Silence => docket.handle_silence(),
                Due::Timeout => docket.handle_election_timeout(),
                Due::Heartbeat => docket.handle_heartbeat_due(),
                Due::Stalled => {
                    out.notify(Notice::LeaderStalled);
                    docket.handle_stalled();
                }
            }
        }
        // P13: a leader whose clock a majority contradicts abdicates and says so.
        let agreement = clocks.agreement(wall_ns, now);
        let contradicted = agreement == Agreement::Contradicted && !canary::armed(Canary::OwnClock);
        if contradicted && docket.role() == Role::Leader {
            docket.handle_stalled();
            any = true;
        }
        self.clock_alarms.note_contradicted(contradicted, out);
        any | self.watch_clocks(at, out) | self.watch_stream_time(at, out)
    }

    /// As leader: forms the next slot, if it is time.
    fn form_slot(&mut self, takes_flag: bool, at: &Standing, out: &mut Outbox) -> bool {
        let Now { wall_ns, monotonic_ns } = at.now;
        let agreement = self.clocks.agreement(wall_ns, monotonic_ns);
        let agreed = agreement == Agreement::Agreed || canary::armed(Canary::OwnClock);
        if self.docket.role() != Role::Leader || !agreed {
            return false;
        }
        let alone = self.coordinator.wants_slot() && takes_flag;
        let mut controls = self.logic.to_order();
        if !takes_flag {
            controls.clear();
        }
        let flag = match (self.coordinator.wants_flag(), alone) {
            (_, true) => CheckpointAfter::NextSlot,
            (true, false) => CheckpointAfter::NextFilledSlot,
            (false, false) => CheckpointAfter::NoSlot,
        };
        let (clock, tip, skew_ns) = (StreamTime(wall_ns), self.docket.tip_time(), self.clocks.skew_ns());
        let time = match self.logic.engine() >= EngineVersion::V6 {
            true => self.run_on.next(tip, clock, monotonic_ns, skew_ns),
            false => clock,
        };
        let of_list = self.form_list(time.max(tip), takes_flag, at, out);
        let formed = of_list.unwrap_or_else(|| self.docket.form(time, flag, &controls));
        if formed {
            self.run_on.handle_formed(time.max(tip), monotonic_ns);
        }
        formed
    }

    /// When there is something to do even if nothing arrives. `has_unwritten` as in [`LogState`].
    pub(crate) fn next_due(&self, has_unwritten: bool, at: &Standing) -> Option<u64> {
        let role = self.docket.role();
        if at.members.is_alone() && role == Role::Leader && !self.changes.is_busy() {
            return None;
        }
        let election = self.election.next_due(role, self.docket.is_outstanding() || has_unwritten);
        let handing = [self.handing.as_ref().map(Handing::until), self.hand_over_until];
        let others = [self.lease.next_due(), self.coordinator.next_due(), self.meetings.next_due()];
        others.into_iter().chain(handing).flatten().chain([election]).min()
    }

    /// A core lacks room. A checkpoint makes some where logs are at their limit. On a full disk there may be none for
    /// the checkpoint either, and nothing stands still for the Docket to notice: nothing is admitted. Others may have
    /// space, so one of them is to lead.
    fn take_short_of_room(&mut self, disk_full: bool, at: &Standing, out: &mut Outbox) {
        if at.quarantine.is_some() {
            // C5: it gives nothing up before it is rebuilt, whatever checkpoint the others take. Its log is as large as
            // it may be, and it accepts no more: those who agree on outcomes are a majority without it.
            return;
        }
        self.short_at = Some(at.now.monotonic_ns);
        self.coordinator.handle_short_of_room();
        if self.coordinator.has_space() {
            self.ask_for_checkpoint(at, out);
        }
        if disk_full && !at.is_sole_voter() {
            // One that does not lead has nothing to hand over, and one that is refused is told of its full disk again.
            let _ = self.begin_hand_over(assize_consensus::Heir::Anybody, None, at);
        }
    }

    /// Only the leader flags a slot (L6), and its logs may have room.
    fn ask_for_checkpoint(&mut self, at: &Standing, out: &mut Outbox) {
        if let Some(leader) = self.docket.leader().filter(|leader| *leader != at.greeting.replica) {
            out.say_control(To::One(leader), ControlMessage::ShortOfRoom);
        }
    }

    /// A core has found something that puts this replica in doubt (C5). Makes it durable, gives up leading, and tells
    /// every core.
    fn take_doubt(&mut self, quarantine: Quarantine, at: &Standing, out: &mut Outbox) {
        if self.docket.is_guarding() {
            // The others may have computed rightly, from another log (N13).
            self.withdraw(QuarantineKind::OnlyCopy, at, out);
        } else if !self.doubted {
            self.quarantine(quarantine, at, out);
        }
    }

    fn quarantine(&mut self, quarantine: Quarantine, at: &Standing, out: &mut Outbox) {
        self.doubted = true;
        out.tell(Output::Quarantined(quarantine));
        self.superblock.write(Change::Quarantine(quarantine));
        self.coordinator.handle_quarantine();
        // Before they hear that this replica leads no more: nobody is to be answered.
        out.send_all(at, || CoreMessage::Quarantined(quarantine));
        self.docket.quarantine();
    }

    /// What comparing checkpoints showed.
    pub(crate) fn poll_finding(&mut self) -> Option<Finding> {
        self.coordinator.poll_finding()
    }

    /// The whole replica has published through this slot, as cores were told.
    pub(crate) fn told_published(&self) -> Slot {
        self.told.published
    }
}
