//! What one core does for the whole replica: it runs the Docket and its clocks. So it knows who leads, what the next
//! slot holds and when a checkpoint is due. It never sees a log or an event's bytes.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Control`]: what cores and peers say to it, and what follows as time goes on |
//! | `effects.rs` | what the Docket wants done |
//! | `telling.rs` | what other cores are told |
//! | `clocks.rs` | what is known of the other replicas' clocks |
//! | `run_on.rs` | stream time while it is ahead of the clocks |
//! | `throttle.rs` | when clients are slowed down for a peer |
//! | `versions.rs` | which versions of the domains' logic are in force |
//! | `loading.rs`, `publishing.rs` | a slot waits for its module, and a leader orders one |
//! | `marks.rs` | how far this replica has accepted |
//! | `replay.rs` | slots that recovery found |
//! | `catching_up.rs` | when a follower begins to serve |
//! | `readiness.rs` | whether the replica can still serve |
//! | `meetings.rs` | how a disk is noticed that was set back to an older copy |
//! | `set_back.rs` | what follows from that |
//! | `leadership/` | elections, leases, read permits and hand-overs |
//! | `membership/` | the members and the parameters change |
//! | `switch.rs` | an operator orders another version of the engine |
//! | `clock_alarms.rs` | when an operator hears of wrong clocks |
//! | `superblock.rs` | the one writer of the superblock: promises, disks, quarantine, the active checkpoint |
//! | `checkpoints/` | when a checkpoint is taken or taken over, and that it becomes active |

mod catching_up;
mod checkpoints;
mod clock_alarms;
mod clocks;
mod effects;
mod leadership;
mod loading;
mod marks;
mod meetings;
mod membership;
mod publishing;
mod readiness;
mod replay;
mod run_on;
mod set_back;
mod superblock;
mod switch;
mod telling;
mod throttle;
mod versions;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;

use assize_consensus::{CheckpointAfter, Docket, Heir, Role};
use assize_shards::Finding;
use assize_wal::{Mark, Quarantine, QuarantineKind};
use assize_wire::canary::{self, Canary};
use assize_wire::peer::{Chosen, ControlMessage, DocketMessage, Generation, Generations};
use assize_wire::{Ballot, ReplicaId, Slot, StreamTime};

use catching_up::CatchingUp;
use checkpoints::Activated;
pub(crate) use checkpoints::Coordinator;
pub use checkpoints::CoordinatorStart;
use clock_alarms::ClockAlarms;
use clocks::Agreement;
pub(crate) use clocks::Clocks;
pub(crate) use effects::DiskWork;
pub(crate) use leadership::{Election, HandingToStop, Leadership, Lease, LogState};
pub use leadership::{ElectionTimes, LeaseUse};
pub(crate) use loading::Loading;
use marks::Marks;
pub(crate) use meetings::Meetings;
pub use membership::survives;
use membership::{Membership, NextSlot, View};
use publishing::{Order, Publishing};
use readiness::{GiveWay, Readiness, Signs};
pub(crate) use replay::Replay;
use run_on::RunOn;
use superblock::Change;
pub(crate) use superblock::SuperblockWriter;
use switch::Switch;
use telling::Told;
pub(crate) use versions::Logic;
pub use versions::{LogicStart, Program};

use crate::limits::SHORT_OF_ROOM_NS;
use crate::messages::{CoreMessage, ToControl};
use crate::module_messages::ModuleNews;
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
    membership: Membership,
    pub(crate) leadership: Leadership,
    clocks: Clocks,
    logic: Logic,
    replay: Replay,
    meetings: Meetings,
    /// Peers that said that their disks were set back, and whether they may have voted since.
    peers_set_back: BTreeMap<ReplicaId, bool>,
    marks: Marks,
    /// Stripes that may go once the cores were told of all that was chosen when the Docket said so: what they were not
    /// told of yet looks to them as if nothing named it.
    releases: VecDeque<(Slot, Ballot)>,
    pub(crate) told: Told,
    clock_alarms: ClockAlarms,
    catching_up: CatchingUp,
    readiness: Readiness,
    run_on: RunOn,
    throttle: throttle::Throttle,
    /// Timers wait for a slot (E11).
    wants_time: bool,
    /// When a core last said that its logs have no room.
    short_at: Option<u64>,
    /// This replica is quarantined (C5).
    doubted: bool,
    switch: Switch,
    loading: Loading,
    publishing: Publishing,
}

/// What the control core's part is made of.
pub(crate) struct ControlParts {
    pub(crate) docket: Docket,
    pub(crate) coordinator: Coordinator,
    pub(crate) superblock: SuperblockWriter,
    pub(crate) leadership: Leadership,
    pub(crate) clocks: Clocks,
    pub(crate) logic: Logic,
    pub(crate) loading: Loading,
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

impl Control {
    pub(crate) fn new(start: ControlParts) -> Control {
        let ControlParts { mut docket, coordinator, leadership, clocks, logic, replay, .. } = start;
        let ControlParts { tip, mark, failure_domain, quarantined, .. } = start;
        if start.superblock.latest().guards {
            docket.guard();
        }
        if quarantined {
            docket.quarantine();
        }
        Control {
            membership: Membership::new(docket.list(), start.memory, failure_domain),
            docket,
            coordinator,
            superblock: start.superblock,
            own: failure_domain.0,
            leadership,
            clocks,
            logic,
            replay,
            meetings: start.meetings,
            peers_set_back: BTreeMap::new(),
            marks: Marks::new(mark),
            releases: VecDeque::new(),
            told: Told::through(tip),
            clock_alarms: ClockAlarms::default(),
            catching_up: CatchingUp::default(),
            readiness: Readiness::default(),
            run_on: RunOn::default(),
            throttle: Default::default(),
            wants_time: false,
            short_at: None,
            doubted: quarantined,
            switch: Switch::default(),
            loading: start.loading,
            publishing: Publishing::default(),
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
            ToControl::PartGone { from, slot } => {
                if self.coordinator.handle_part_gone(from, slot, now) {
                    out.notify(Notice::CopyRefused(from));
                }
            }
            ToControl::ShortOfRoom { disk_full } => self.take_short_of_room(disk_full, at, out),
            ToControl::CheckpointWanted => {
                if at.quarantine.is_none() && self.coordinator.handle_wish() {
                    self.ask_for_checkpoint(at, out);
                }
            }
            ToControl::Working { is_own } => {
                self.leadership.election.handle_working(now);
                self.readiness.handle_working(&self.docket, at);
                if is_own {
                    self.coordinator.handle_working();
                }
            }
            ToControl::CopiesGone => self.coordinator.handle_slot_gone(),
            ToControl::TimeWanted => self.wants_time = self.docket.tip_time().0 > at.now.wall_ns,
            ToControl::Doubt(quarantine) => self.take_doubt(quarantine, at, out),
            ToControl::WatchRead { slot, core, watch, ballot } => {
                self.leadership.watch_read(slot, core, watch, ballot, &mut self.docket);
            }
            ToControl::Replay(slot) => {
                // Nothing is executed any more (C5).
                if at.quarantine.is_none() {
                    self.replay.push(slot);
                }
            }
            ToControl::HandOver { ask, to } => {
                self.leadership.take_hand_over(ask, to, &mut self.docket, at, out)
            }
            ToControl::Module(news) => self.take_module_news(news, at, out),
            ToControl::Filled(version) => self.logic.handle_filled(version),
            ToControl::Switch { ask, to } => {
                self.switch.handle_order(ask, to, &self.docket, &mut self.logic, out)
            }
            ToControl::Order { ask, order } => {
                let (membership, view) = self.membership(at);
                membership.handle_order(ask, order, &view, out);
            }
            ToControl::Lanes { core, reached } => drop(self.membership.survey.lanes.insert(core, reached)),
            ToControl::Health { core, ailment } => self.readiness.handle_core(core, ailment),
            ToControl::BadCertificate(is_bad) => self.readiness.bad_certificate = is_bad,
            ToControl::Drained(core) => self.leadership.drained_cores.push(core),
        }
    }

    fn take_module_news(&mut self, news: ModuleNews, at: &Standing, out: &mut Outbox) {
        match news {
            ModuleNews::Switch { ask, to, follows } => {
                self.publishing.handle_order(Order { ask, to, follows, ballot: at.ballot }, at, out);
            }
            ModuleNews::Withdraw => self.publishing.handle_withdrawal(at, out),
            ModuleNews::Drained(pause) => self.publishing.handle_drained(pause),
            ModuleNews::Loaded(domains) => {
                if let Some(logic) = self.logic.handle_loaded(&domains) {
                    out.tell(Output::LogicMissing { slot: self.told.chosen.slot, logic });
                }
                self.loading.handle_loaded(domains, at, out);
            }
            ModuleNews::Adopted => self.loading.handle_adopted(),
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
                let (membership, view) = self.membership(at);
                out.say_control(To::One(from), ControlMessage::Fitness(membership.survey.fitness(&view)));
            }
            ControlMessage::Fitness(told) => {
                self.clocks.handle_clock(from, told.clock_ns, at.now.monotonic_ns);
                self.membership.survey.handle_told(from, told, at.now.monotonic_ns);
            }
            ControlMessage::Docket { clock_ns, generations, message } => {
                self.docket.handle_generations(&generations);
                self.take_docket_message(from, clock_ns, message, at);
            }
            // M5: a checkpoint may lie above a list that this replica does not know yet.
            ControlMessage::Checkpoint(told)
                if told.active.is_some_and(|offer| offer.ballot.list() > self.docket.members().number) => {}
            ControlMessage::Checkpoint(told) => {
                self.throttle.handle_told(from, &told, at.now.monotonic_ns);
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
        match message {
            DocketMessage::HeartbeatAnswer { sequence, .. } => {
                self.clocks.handle_answer(from, sequence, clock_ns, monotonic_ns);
            }
            _ => self.clocks.handle_clock(from, clock_ns, monotonic_ns),
        }
        // Stream time that is ahead of the clocks runs on.
        let time_max = self.clocks.time_max(wall_ns.max(self.docket.tip_time().0));
        self.leadership.handle_message(from, &message, self.docket.promised(), monotonic_ns);
        self.readiness.handle_message(from, &message, self.docket.promised(), at);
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
        self.docket.handle_peer_version(peer, has.speaks.highest);
        let mut met = Generations::default();
        met.learn(peer, generation);
        self.docket.handle_generations(&met);
        self.meetings.handle_connected(peer, generation);
        self.step_meetings(at, out);
        self.logic.handle_connected(peer, has);
        self.coordinator.handle_failure_domain(peer, failure_domain);
        self.membership.survey.handle_failure_domain(peer, failure_domain, self.docket.members(), out);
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
        self.leadership.handle_disconnected(peer, self.own, &self.docket);
        self.membership.survey.forget(peer);
        self.docket.handle_disconnected(peer);
        self.clocks.forget(peer);
        self.coordinator.handle_disconnected(peer);
    }

    /// The clock was looked at.
    pub(crate) fn handle_now(&mut self, monotonic_ns: u64) {
        self.leadership.lease.handle_now(monotonic_ns);
    }

    /// An accept record is durable, with everything before it. Returns how far this replica has accepted.
    pub(crate) fn handle_accept_durable(&mut self, slot: Slot, ballot: Ballot) -> Mark {
        self.docket.handle_accept_durable(slot, ballot);
        self.marks.handle_durable(Mark { ballot, slot });
        self.marks.newest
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
        any |= self.step_readiness(at, out);
        any |= self.step_membership(at, out);
        if let Some(slot) = self.coordinator.poll_replay(self.docket.watermarks(), at.now.monotonic_ns) {
            out.tell(Output::StartAgain(StartAgain::ToTake(slot)));
        }
        let is_done =
            |peer| at.ballot == Ballot::NONE || !at.members.all.has(peer) || self.docket.has_caught_up(peer);
        if let Some(halvings) = self.throttle.poll(is_done, at.now.monotonic_ns) {
            out.notify(Notice::Throttled(halvings));
            out.send_all(at, || CoreMessage::Throttle(halvings));
        }
        any | self.form_slot(log.takes_flag, at, out)
    }

    /// At once after the coordinator has heard a report: a quarantine that comes later must be written later.
    fn write_checkpoint(&mut self) {
        while let Some(mut change) = self.coordinator.poll_change() {
            let has_had_peers: bool = self.docket.list().is_some() || !self.docket.members().is_alone();
            if let Change::Checkpoint { marks, .. } = &mut change
                && has_had_peers
            {
                *marks = self.marks.take_for_checkpoint();
            }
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
        let Control { docket, leadership, clocks, clock_alarms: alarms, .. } = self;
        let mut any = leadership.step(docket, log, now, out);
        // P13: a leader whose clock a majority contradicts abdicates and says so.
        let agreement = clocks.agreement(wall_ns, now);
        let contradicted = agreement == Agreement::Contradicted && !canary::armed(Canary::OwnClock);
        if contradicted && docket.role() == Role::Leader {
            docket.handle_stalled();
            any = true;
        }
        if docket.role() != Role::Leader {
            clocks.handle_not_leading();
        }
        alarms.note_contradicted(contradicted, out);
        alarms.watch_leap(clocks, at, out);
        any |= alarms.watch_clocks(clocks, agreement, leadership.election.timeout_ns(), at, out);
        let ahead_ns =
            docket.tip_time().0.saturating_sub(wall_ns.saturating_add_signed(self.told.clock_ahead_ns));
        any | alarms.watch_stream_time(ahead_ns, clocks, at, out)
    }

    fn step_readiness(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let gave_way = self.readiness.poll_give_way(&self.docket, at).is_some_and(|how| match how {
            GiveWay::Abdicate => {
                self.docket.handle_stalled();
                true
            }
            GiveWay::HandOver => {
                self.leadership.begin_hand_over(Heir::Anybody, None, &mut self.docket, at).is_ok()
            }
        });
        let signs = Signs {
            clocks_apart: self.clock_alarms.are_apart(),
            refused_by: self.meetings.refused_by(),
            quarantined: self.doubted,
        };
        gave_way | self.readiness.step(&self.docket, signs, at, out)
    }

    fn step_membership(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let (membership, view) = self.membership(at);
        let has_looked = membership.step(&view, out);
        // Only a checkpoint's flag can form a slot that orders nothing.
        if has_looked && membership.survey.is_idle_beside_doubt(&view) {
            self.coordinator.handle_wish();
        }
        has_looked
    }

    /// Membership, and what it may read of the rest.
    fn membership<'a>(&'a mut self, at: &'a Standing) -> (&'a mut Membership, View<'a>) {
        let Control { membership, docket, leadership, clocks, logic, meetings, told, readiness, .. } = self;
        let (election, published, is_unfit) = (&leadership.election, told.published, readiness.is_unfit());
        (membership, View { at, docket, election, clocks, logic, meetings, published, is_unfit })
    }

    /// Whether the list has open wishes, or an order is under way here.
    pub(crate) fn changes_list(&self) -> bool {
        self.membership.is_busy()
    }

    /// Panics when a promise of one of its parts is broken.
    pub(crate) fn check_invariants(&self) {
        self.docket.check_invariants();
        self.membership.check_invariants(&self.docket);
    }

    /// As leader: forms the next slot, if it is time.
    fn form_slot(&mut self, takes_flag: bool, at: &Standing, out: &mut Outbox) -> bool {
        let Now { wall_ns, monotonic_ns } = at.now;
        let is_agreed = || self.clocks.agreement(wall_ns, monotonic_ns) == Agreement::Agreed;
        if self.docket.role() != Role::Leader || !(is_agreed() || canary::armed(Canary::OwnClock)) {
            return false;
        }
        let alone = self.coordinator.wants_slot() && takes_flag;
        let mut controls = self.logic.to_order();
        let module = self.publishing.to_order(self.docket.ballot(), self.logic.in_force());
        controls.extend(module.filter(|_| !self.logic.is_switching()));
        if !takes_flag || !self.loading.is_done() {
            controls.clear();
        }
        let (clock, tip, skew_ns) = (StreamTime(wall_ns), self.docket.tip_time(), self.clocks.skew_ns());
        let time = self.run_on.next(tip, clock, monotonic_ns, skew_ns);
        let moves_time: bool = self.wants_time && takes_flag && time > tip;
        let flag = match (self.coordinator.wants_flag(), alone) {
            (_, true) => CheckpointAfter::NextSlot,
            (true, false) if moves_time => CheckpointAfter::NextSlot,
            (true, false) => CheckpointAfter::NextFilledSlot,
            (false, false) if moves_time => CheckpointAfter::NoSlotButTime,
            (false, false) => CheckpointAfter::NoSlot,
        };
        let (membership, view) = self.membership(at);
        let formed = match membership.next_slot(time.max(tip), takes_flag, &view, out) {
            NextSlot::Events => self.docket.form(time, flag, &controls),
            NextSlot::Nothing => false,
            NextSlot::List(list) => {
                let event = assize_wire::Control::List(Arc::clone(&list));
                let formed = self.docket.form(time.max(tip), CheckpointAfter::NoSlot, &[event]);
                if formed {
                    self.membership.handle_formed(list);
                }
                formed
            }
        };
        if formed {
            self.wants_time = false;
            self.run_on.handle_formed(time.max(tip), monotonic_ns);
        }
        formed
    }

    /// When there is something to do even if nothing arrives. `has_unwritten` as in [`LogState`].
    pub(crate) fn next_due(&self, has_unwritten: bool, at: &Standing) -> Option<u64> {
        let role = self.docket.role();
        if at.members.is_alone() && role == Role::Leader && !self.membership.is_busy() {
            return None;
        }
        let others = [self.coordinator.next_due(), self.meetings.next_due()];
        others.into_iter().flatten().chain([self.leadership.next_due(&self.docket, has_unwritten)]).min()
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
            let _ = self.leadership.begin_hand_over(Heir::Anybody, None, &mut self.docket, at);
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
        if quarantine.ends_by_take_over() {
            self.coordinator.begin_rebuilding(quarantine);
        }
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
