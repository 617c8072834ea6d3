//! The client without I/O: splits events by owning shard over lanes to the leader, keeps what is unanswered, sends it
//! again to whoever leads next, until the log has decided it or nobody answers.
//!
//! The first lanes are those of the [`Finder`], one for each address; the others lead to the leader's ports, or to
//! those of a former leader, whose late answers are as good as any. An event's fate is the first decision that comes,
//! from whichever replica: enough of them computed the same. Only the log says that an event will never take effect, so
//! an event is sent after its deadline, too: the answer is the proof.
//!
//! Call order, by the shell: [`Core::handle_timeout`]; for each lane [`Core::poll_lane`] and do what it says
//! (connect → [`Core::handle_connected`] or [`Core::handle_lost`]); send [`Core::output`]; receive into
//! [`Core::space`] and call [`Core::handle_received`]; take results with [`Core::poll_completion`] and
//! [`Core::poll_read`]. Time is an argument everywhere.

mod answers;
mod in_order;
mod round;

pub(crate) use in_order::check_lengths;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use assize_wire::event::{EVENT_HEADER_BYTES, Event, EventError, encode_event};
use assize_wire::limits::{STRIPE_EVENTS_MAX, padded};
use assize_wire::message::{Consistency, EntityRef, Order, Query, QueryAnswer, Welcome};
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;
use assize_wire::{EntityId, EventKey, ReplicaId, Slot, StreamTime};

use self::round::Round;
use crate::clock::{StreamClock, Tick};
use crate::error::SessionError;
use crate::event::{Completion, EntityRead, NewEvent, Outcome, Ticket};
use crate::finder::{Finder, FinderCounts, Found, SiteAction, SiteId};
use crate::lane::{InFlight, Lane, MEMBER, Part, QUERY_STOPS_NOBODY_WITHIN, SentQuery};
use crate::options::Options;
use crate::roster::Roster;
use crate::session::Session;
use crate::unfinished::{FirstSent, Job, Pending, PendingEvent, PendingRead, Tickets, Turn};

/// One of a client's connections, up or down; the first ones are those that look for the leader, by site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LaneId(pub usize);

/// What the shell must do for a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LaneAction {
    /// Nothing.
    None,
    /// Connect to this port at the site's host, or to the site's address as given.
    Connect(SiteId, Option<u16>),
    /// Close the connection: it is not needed, or has been silent for too long. Then [`Core::handle_lost`].
    Close,
}

/// The state of one client.
#[derive(Debug)]
pub struct Core {
    options: Options,
    finder: Finder,
    /// The finder's term for which `lanes` are made.
    term: u64,
    clock: StreamClock,
    /// The highest slot that this client knows decided.
    decided: Option<Slot>,
    /// The latest stream time of such a slot. Unlike the clock it is proven: no slot to come has an earlier one.
    decided_time: StreamTime,
    /// Of the leader, or of whoever welcomed us last if none is known yet.
    welcome: Option<Welcome>,
    routing: Option<Routing>,
    lanes: Vec<Lane>,
    /// For each shard the lane to its owner; empty while there is no leader.
    lane_of_shard: Vec<usize>,
    pending: Pending,
    /// Events that wait for a leader, in the order in which they are to be sent.
    homeless: VecDeque<u64>,
    /// Events whose predecessors are decided, and that wait for the rest of their round.
    round: Round,
    reads: VecDeque<u64>,
    next_id: u64,
    /// Requests sent so far.
    requests: u64,
    completions: VecDeque<Completion>,
    reads_done: VecDeque<(u64, Vec<EntityRead>)>,
}

impl Core {
    /// A client that knows this many addresses, each of a replica of one cluster.
    #[must_use]
    pub fn new(sites: usize, options: Options) -> Core {
        Core {
            finder: Finder::new(sites, &options),
            term: 0,
            options,
            clock: StreamClock::default(),
            decided: None,
            decided_time: StreamTime(0),
            welcome: None,
            routing: None,
            lanes: Vec::new(),
            lane_of_shard: Vec::new(),
            pending: Pending::default(),
            homeless: VecDeque::new(),
            round: Round::default(),
            reads: VecDeque::new(),
            next_id: 0,
            requests: 0,
            completions: VecDeque::new(),
            reads_done: VecDeque::new(),
        }
    }

    /// The same with a further site for each place of [`Core::roster`], so that it follows the members.
    #[must_use]
    pub fn with_roster(self) -> Core {
        Core { finder: self.finder.with_roster(), ..self }
    }

    /// The members, as the replicas have told them.
    #[must_use]
    pub fn roster(&self) -> &Roster {
        self.finder.roster()
    }

    /// Takes in the members that another client of the same cluster has learnt.
    pub fn follow(&mut self, roster: &Roster, now: Tick) {
        self.finder.handle_members(roster.as_told(), now);
        self.follow_leader(now);
    }

    /// What the leader last said of itself, or another replica if none leads yet.
    #[must_use]
    pub fn welcome(&self) -> Option<&Welcome> {
        self.welcome.as_ref()
    }

    /// Stream time, as told and aged.
    #[must_use]
    pub fn clock(&self) -> &StreamClock {
        &self.clock
    }

    /// Lanes there are; never fewer than before.
    #[must_use]
    pub fn lanes(&self) -> usize {
        self.finder.sites() + self.lanes.len()
    }

    /// Who leads, as far as this client knows.
    #[must_use]
    pub fn leader(&self) -> Option<ReplicaId> {
        self.finder.leader().map(|found| found.welcome.replica)
    }

    pub(crate) fn leader_out_of_reach(&self) -> Option<ReplicaId> {
        self.finder.leader_out_of_reach()
    }

    /// Redirects and changes of leader so far.
    #[must_use]
    pub fn finder_counts(&self) -> FinderCounts {
        self.finder.counts()
    }

    /// Whether a replica has said that it keeps a request whole and in order, whatever its keys are.
    #[must_use]
    pub fn keeps_order(&self) -> bool {
        self.finder.keeps_order
            || self.lanes.iter().filter_map(|lane| lane.session.as_ref()).any(Session::keeps_order)
    }

    /// Takes an event in. Only after the first welcome: a deadline needs stream time.
    ///
    /// # Errors
    /// [`EventError`] when it cannot be encoded.
    ///
    /// # Panics
    /// Before the first welcome.
    pub fn enqueue(&mut self, event: &NewEvent, key: EventKey, now: Tick) -> Result<Ticket, EventError> {
        self.enqueue_after(event, key, &[], now)
    }

    /// Takes an event in that must take effect after others. Events that are taken in with the same `now` have the same
    /// deadline, and can follow each other in one request.
    ///
    /// If one of the others ends without a decision, since nobody answers, its deadline passed or there is no room
    /// for its key, this one is not sent any more, and ends as [`Outcome::Unknown`].
    ///
    /// # Errors
    /// As [`Core::enqueue`].
    ///
    /// # Panics
    /// As [`Core::enqueue`].
    pub fn enqueue_after(
        &mut self,
        event: &NewEvent,
        key: EventKey,
        others: &[Ticket],
        now: Tick,
    ) -> Result<Ticket, EventError> {
        let mut pending = self.prepare(event, key, now)?;
        pending.via = others
            .first()
            .and_then(|other| self.pending.events.get(other.0))
            .map_or(pending.via, |other| other.via);
        let ticket = Ticket(self.draw_id());
        self.take_in(ticket, pending, others);
        Ok(ticket)
    }

    /// Gives an event its deadline and its bytes.
    fn prepare(&self, event: &NewEvent, key: EventKey, now: Tick) -> Result<PendingEvent, EventError> {
        let (Some(routing), Some(welcome)) = (self.routing, &self.welcome) else {
            panic!("an event before the first welcome");
        };
        let ttl = Duration::from_nanos(welcome.warden_ttl_ns);
        let fresh = self.clock.deadline(now, self.options.key_lifetime, welcome.warden_ttl_ns);
        let deadline = event.deadline.unwrap_or(fresh);
        // Who submits after the deadline asks what became of the key: it can have no effect any more, but the log
        // knows.
        let lives_until = self.clock.tick_of(if deadline > self.clock.now(now) { deadline } else { fresh });
        let mut bytes = Vec::with_capacity(EVENT_HEADER_BYTES + padded(event.payload.len()));
        let members: u32 = event.encode(key, deadline, &mut bytes)?;
        let shard = routing.shard_of_key(key);
        Ok(PendingEvent {
            key,
            deadline,
            deadline_known: AtomicBool::new(event.deadline.is_some()),
            key_drawn: event.key.is_none(),
            shares_key: false,
            lives_until,
            // The log must be asked after the deadline to say that the event will never take effect.
            give_up_at: lives_until.after(self.options.answer_timeout.min(ttl / ASKED_PART)),
            via: shard,
            shard,
            bytes,
            members,
            attempts: 0,
            copies: 0,
            busy_copies: 0,
            renewed: false,
            first_sent: FirstSent::default(),
            since: None,
            after: Tickets::new(),
            followers: Tickets::new(),
            parked: false,
            stranded: false,
            behind_full: false,
            sequence: None,
            request: 0,
        })
    }

    fn take_in(&mut self, Ticket(ticket): Ticket, mut event: PendingEvent, others: &[Ticket]) {
        for Ticket(other) in others {
            self.pending.put_after(ticket, &mut event, *other);
        }
        self.pending.insert_event(ticket, event);
        self.requeue(Job::Event(ticket));
    }

    /// Takes a read in; its states come from [`Core::poll_read`] under the number returned.
    pub fn enqueue_read(&mut self, entities: Vec<EntityRef>) -> u64 {
        let number = self.draw_id();
        self.pending.reads.insert(number, PendingRead::new(entities));
        self.reads.push_back(number);
        number
    }

    /// Takes a query in. Its answer comes as the one state of a read. If a replica has it and never answers, it ends as
    /// `fault` with the reason [`crate::QUERY_LOST`]: the next replica might hang on it, too (U35).
    ///
    /// # Errors
    /// [`EventError`] when it is too long.
    pub fn enqueue_query(&mut self, event: &NewEvent) -> Result<u64, EventError> {
        let mut query: Vec<u8> = Vec::new();
        encode_event(&mut query, EventKey(0), StreamTime(0), event.domain, event.version, &event.payload)?;
        let number: u64 = self.enqueue_read(Vec::from([EntityRef::new(event.domain, EntityId(0))]));
        self.pending.reads.get_mut(&number).expect("it was just taken in").query = query;
        Ok(number)
    }

    /// Key and deadline of an event that is not done with. Once it was asked for the deadline does not change.
    #[must_use]
    pub fn pending(&self, ticket: Ticket) -> Option<(EventKey, StreamTime)> {
        let event = self.pending.events.get(ticket.0)?;
        event.deadline_known.store(true, Ordering::Relaxed);
        Some((event.key, event.deadline))
    }

    /// Gives an event up without learning its fate.
    pub fn forget(&mut self, ticket: Ticket) {
        self.remove(ticket.0, false);
    }

    /// Gives a read up.
    pub fn forget_read(&mut self, number: u64) {
        self.pending.reads.remove(&number);
    }

    /// Events that are not done with.
    #[must_use]
    pub fn unanswered(&self) -> usize {
        self.pending.events.len()
    }

    /// Time passed: deadlines are kept, waits end, and what is ready is written to the lanes.
    pub fn handle_timeout(&mut self, now: Tick) {
        while let Some(ticket) = self.pending.pop_given_up(now) {
            self.complete(ticket, Outcome::Unknown);
        }
        while let Some(job) = self.pending.pop_retry(now) {
            self.requeue(job);
        }
        self.watch_lanes(now);
        self.finder.handle_timeout(now);
        self.follow_leader(now);
        self.end_round(now);
        for lane in 0..self.lanes.len() {
            self.flush_events(lane, now);
        }
        self.flush_reads(now);
        self.lanes.iter_mut().for_each(|lane| lane.probed = false);
        self.check_invariants();
    }

    /// What must always hold: a lane that waits to hear of the leader waits for an answer to a question.
    pub fn check_invariants(&self) {
        let Some(found) = self.finder.leader() else { return };
        for lane in &self.lanes {
            let waits = lane.is_down() && found.confirmed_at < lane.lost_at;
            let Lane { port, lost_at, .. } = lane;
            assert!(
                !waits || self.finder.is_searching(),
                "the connection to port {port} was lost at {lost_at:?}, and the leader, last heard of at {:?}, is not asked",
                found.confirmed_at
            );
        }
    }

    /// When to call [`Core::handle_timeout`] again if nothing happens before.
    #[must_use]
    pub fn next_timeout(&self, now: Tick) -> Tick {
        let of_lane = |lane: &Lane| {
            let closes = lane.close_at(&self.options).min(lane.stalled_at(&self.options));
            closes.min(self.connect_at(lane).unwrap_or(Tick::NEVER))
        };
        let lanes = self.lanes.iter().map(of_lane).min().unwrap_or(Tick::NEVER);
        self.pending.next().min(self.round.ends_at()).min(lanes).min(self.finder.next_timeout(now))
    }

    /// What is to be done for a lane.
    pub fn poll_lane(&mut self, lane: LaneId, now: Tick) -> LaneAction {
        let at = match self.place(lane) {
            Place::Site(site) => {
                return match self.finder.poll_site(site, now) {
                    SiteAction::None => LaneAction::None,
                    SiteAction::Connect => LaneAction::Connect(site, None),
                    SiteAction::Close => LaneAction::Close,
                };
            }
            Place::Lane(at) => at,
        };
        if self.lanes[at].close_at(&self.options) <= now {
            return LaneAction::Close;
        }
        if self.connect_at(&self.lanes[at]).is_some_and(|due| due <= now) {
            let lane = &mut self.lanes[at];
            lane.connecting = true;
            return LaneAction::Connect(lane.site, (!lane.detour).then_some(lane.port));
        }
        LaneAction::None
    }

    /// Whether a lane that is to be closed owes something that will not be had elsewhere.
    #[must_use]
    pub fn is_silent(&self, lane: LaneId) -> bool {
        match self.place(lane) {
            Place::Site(_) => self.welcome.is_none(),
            Place::Lane(at) => self.lanes[at].part == Part::Current,
        }
    }

    /// A lane's connection is being made or was made; its `Hello` is in [`Core::output`].
    pub fn handle_connected(&mut self, lane: LaneId, now: Tick) {
        match self.place(lane) {
            Place::Site(site) => self.finder.handle_connected(site),
            Place::Lane(at) => {
                let lane = &mut self.lanes[at];
                lane.session = Some(Session::new(self.finder.cluster()));
                lane.connecting = false;
                lane.handle_owed(now);
            }
        }
    }

    /// A lane's connection could not be made or is gone. What was under way on it goes again, same keys, same bytes.
    /// Only a query that may have stopped its replica does not (U35).
    pub fn handle_lost(&mut self, lane: LaneId, now: Tick) {
        match self.place(lane) {
            Place::Site(site) => self.finder.handle_lost(site, now),
            Place::Lane(at) => {
                let lane = &mut self.lanes[at];
                if lane.part == Part::Current {
                    self.finder.handle_doubt(now);
                }
                let jobs = lane.jobs();
                let queries = lane.queries();
                let is_given_up = lane.close_at(&self.options) <= now;
                lane.handle_lost(now, &self.options);
                for query in queries {
                    if is_given_up || now >= query.sent_at.after(QUERY_STOPS_NOBODY_WITHIN) {
                        self.lose_query(query.number);
                    } else {
                        self.requeue(Job::Read(query.number));
                    }
                }
                jobs.into_iter().for_each(|job| self.requeue(job));
            }
        }
        self.follow_leader(now);
    }

    /// Bytes to be sent on a lane.
    #[must_use]
    pub fn output(&self, lane: LaneId) -> &[u8] {
        match self.place(lane) {
            Place::Site(site) => self.finder.output(site),
            Place::Lane(at) => self.lanes[at].session.as_ref().map_or(&[], Session::output),
        }
    }

    /// The first `count` bytes of [`Core::output`] were sent.
    pub fn handle_written(&mut self, lane: LaneId, count: usize) {
        match self.place(lane) {
            Place::Site(site) => self.finder.handle_written(site, count),
            Place::Lane(at) => {
                if let Some(session) = &mut self.lanes[at].session {
                    session.handle_written(count);
                }
            }
        }
    }

    /// Where to receive a lane's bytes; empty if it is down.
    pub fn space(&mut self, lane: LaneId) -> &mut [u8] {
        match self.place(lane) {
            Place::Site(site) => self.finder.space(site),
            Place::Lane(at) => self.lanes[at].session.as_mut().map_or(&mut [], Session::space),
        }
    }

    /// `count` bytes were received on a lane.
    ///
    /// # Errors
    /// [`SessionError`]: the shell must close the connection and call [`Core::handle_lost`].
    pub fn handle_received(&mut self, lane: LaneId, count: usize, now: Tick) -> Result<(), SessionError> {
        let at = match self.place(lane) {
            Place::Site(site) => {
                if let Some(welcome) = self.finder.handle_received(site, count, now)? {
                    self.handle_welcome(welcome, now)?;
                }
                self.follow_leader(now);
                return Ok(());
            }
            Place::Lane(at) => at,
        };
        let lane = &mut self.lanes[at];
        lane.last_heard = now;
        lane.probed |= std::mem::take(&mut lane.probing);
        // The session leaves the lane while it is read, so that its events can change the rest of this.
        let Some(mut session) = self.lanes[at].session.take() else {
            return Ok(());
        };
        session.handle_received(count);
        let result = self.read_events(at, &mut session, now);
        self.lanes[at].session = Some(session);
        self.follow_leader(now);
        result
    }

    /// The next event that is done with.
    pub fn poll_completion(&mut self) -> Option<Completion> {
        self.completions.pop_front()
    }

    /// Puts completions back for a later [`Core::poll_completion`].
    pub fn return_completions(&mut self, completions: Vec<Completion>) {
        self.completions.extend(completions);
    }

    /// The next read that is whole: its number, and its states in the order of its entities.
    pub fn poll_read(&mut self) -> Option<(u64, Vec<EntityRead>)> {
        self.reads_done.pop_front()
    }

    /// Whether [`Core::poll_read`] has one.
    #[must_use]
    pub fn has_read(&self) -> bool {
        !self.reads_done.is_empty()
    }

    /// Makes the lanes those of the present leader, if that is another than before. What waited for the one before, or
    /// was under way there, goes to the new one in the order in which it was enqueued.
    fn follow_leader(&mut self, now: Tick) {
        if self.term == self.finder.term() {
            return;
        }
        self.term = self.finder.term();
        self.lane_of_shard.clear();
        let mut jobs: Vec<Job> = self.homeless.drain(..).map(Job::Event).collect();
        for lane in &mut self.lanes {
            jobs.extend(lane.jobs());
            lane.retire(now);
        }
        jobs.sort_unstable();
        if let Some(Found { site, welcome, .. }) = self.finder.leader() {
            for port in &welcome.ports {
                let known = self.lanes.iter().position(|lane| (lane.site, lane.port) == (*site, *port));
                let at = known.unwrap_or_else(|| {
                    self.lanes.push(Lane::new(*site, *port, now));
                    self.lanes.len() - 1
                });
                self.lanes[at].revive(now);
                self.lane_of_shard.push(at);
            }
        }
        jobs.into_iter().for_each(|job| self.requeue(job));
    }

    /// Lanes on which the leader leaves everything unanswered for too long: is it there, and does it lead?
    fn watch_lanes(&mut self, now: Tick) {
        for lane in &mut self.lanes {
            if lane.stalled_at(&self.options) <= now {
                lane.progress_at = now;
                if let Some(session) = lane.ready() {
                    session.ping();
                }
                self.finder.handle_stalled(now);
            }
        }
    }

    /// When a lane that is down may be connected; never before the leader was heard of since it was lost.
    fn connect_at(&self, lane: &Lane) -> Option<Tick> {
        let confirmed = self.finder.leader()?.confirmed_at >= lane.lost_at;
        (lane.is_down() && confirmed).then_some(lane.connect_at)
    }

    fn place(&self, lane: LaneId) -> Place {
        match lane.0.checked_sub(self.finder.sites()) {
            None => Place::Site(SiteId(lane.0)),
            Some(at) => Place::Lane(at),
        }
    }

    /// A replica may have begun to run this query, and will not answer.
    fn lose_query(&mut self, number: u64) {
        if self.pending.reads.remove(&number).is_some() {
            let answer = QueryAnswer::encode((Status::Fault, crate::QUERY_LOST), &[]);
            self.reads_done.push_back((number, vec![EntityRead { slot: Slot::ZERO, state: Some(answer) }]));
        }
    }

    fn retry(&mut self, job: Job, now: Tick, hint: Duration) {
        let (min, max) = (self.options.backoff_min, self.options.backoff_max);
        self.pending.retry_later(job, now, hint, min, max);
    }

    fn requeue(&mut self, job: Job) {
        match job {
            Job::Event(ticket) => {
                if let Some(event) = self.pending.events.get(ticket) {
                    match self.lane_of_shard.get(usize::from(event.via.0)) {
                        Some(lane) => self.lanes[*lane].queue.push_back(ticket),
                        None => self.homeless.push_back(ticket),
                    }
                }
            }
            Job::Read(number) => {
                if let Some(read) = self.pending.reads.get_mut(&number) {
                    read.restart();
                    self.reads.push_back(number);
                }
            }
        }
    }

    /// Sends what waits for a lane, as far as its credit goes.
    fn flush_events(&mut self, at: usize, now: Tick) {
        let (lane, events) = (&mut self.lanes[at], &self.pending.events);
        let may_be_shared = |ticket: &u64| events.get(*ticket).is_some_and(|event| !event.key_drawn);
        if !lane.probed
            && lane.is_quiet(now)
            && lane.ready().is_some()
            && lane.queue.iter().any(may_be_shared)
        {
            lane.probe(now);
        }
        while !self.lanes[at].queue.is_empty() && !self.lanes[at].probing {
            let Some(credit) = self.lanes[at].ready().map(|session| session.credit_left()) else {
                return;
            };
            let room = (credit as usize).min(STRIPE_EVENTS_MAX);
            let (tickets, is_full, is_ordered) = self.fill_request(at, room, now);
            if tickets.is_empty() {
                // There is no room, or all that waited has gone elsewhere.
                if is_full {
                    return;
                }
                continue;
            }
            let events: Vec<&[u8]> = tickets
                .iter()
                .filter(|ticket| **ticket != MEMBER)
                .map(|ticket| self.pending.events.get(*ticket).expect("it was just taken").bytes.as_slice())
                .collect();
            let lane = &mut self.lanes[at];
            let count = tickets.len() as u32;
            let tag = lane.track(InFlight::Events(tickets), now);
            lane.note_request(tag, self.requests);
            let session = lane.session.as_mut().expect("the lane is ready");
            let order: Order = match (is_ordered, session.keeps_order()) {
                (false, _) => Order::Any,
                (true, true) => Order::Whole,
                (true, false) => Order::ByShard,
            };
            session.submit_in(order, tag, count, events.into_iter());
        }
    }

    /// Takes events off a lane's queue for the next request. One that must wait for another is taken off, too, and
    /// comes back when that one is sent the same way, or decided. Also says whether the credit is used up, and
    /// whether an event relies on the order.
    fn fill_request(&mut self, at: usize, room: usize, now: Tick) -> (Vec<u64>, bool, bool) {
        let session = self.lanes[at].ready();
        let is_idle = session.as_ref().is_some_and(|session| session.credit_left() == session.credit());
        let is_whole = session.is_some_and(|session| session.keeps_order());
        self.requests += 1;
        let first_sent = FirstSent { at: now, time: self.clock.now(now), decided: self.decided };
        let safe = self.safe_deadlines(now);
        let (mut tickets, mut bytes, mut is_ordered) = (Vec::new(), 0, false);
        while tickets.len() < room && bytes < REQUEST_BYTES {
            let Some(ticket) = self.lanes[at].queue.pop_front() else { break };
            let Some(event) = self.pending.events.get(ticket) else { continue };
            let turn = self.pending.turn_of(event, self.requests, is_whole, &safe);
            if turn == Turn::Never {
                let outcome: Outcome = match event.is_cut_off_by_full() {
                    true => Outcome::Answered(crate::transaction::unlogged(Status::Full, 0, event.members)),
                    false => Outcome::Unknown,
                };
                self.complete(ticket, outcome);
                continue;
            }
            let Some(event) = self.pending.events.get_mut(ticket) else { continue };
            if turn == Turn::Later {
                event.parked = true;
                continue;
            }
            let members: u32 = event.members;
            // A transaction above the credit goes by itself, once nothing is unanswered.
            if tickets.len() + members as usize >= room && !(is_idle && tickets.is_empty()) {
                self.lanes[at].queue.push_front(ticket);
                return (tickets, true, is_ordered);
            }
            if event.copies == 0 {
                event.first_sent = first_sent;
            }
            event.copies += 1;
            is_ordered |= !event.after.is_empty();
            event.request = self.requests;
            bytes += event.bytes.len();
            tickets.push(ticket);
            tickets.resize(tickets.len() + members as usize, MEMBER);
            self.pending.fix_deadlines_before(ticket);
            self.pending.unpark_followers(ticket, &mut self.lanes[at].queue);
        }
        (tickets, room == 0, is_ordered)
    }

    /// The deadlines that will not pass while a request is under way, and that no slot to come finds too early (N18).
    fn safe_deadlines(&self, now: Tick) -> std::ops::RangeInclusive<StreamTime> {
        const UNDER_WAY_NS: u64 = 1_000_000_000;
        let ttl_ns = self.welcome.as_ref().map_or(0, |welcome| welcome.warden_ttl_ns);
        let earliest = self.clock.now(now).0.saturating_add(UNDER_WAY_NS.min(ttl_ns / 8));
        StreamTime(earliest)..=StreamTime(self.decided_time.0.saturating_add(ttl_ns))
    }

    /// Sends reads on the leader's first lane that is up: any port reads every shard.
    fn flush_reads(&mut self, now: Tick) {
        while !self.reads.is_empty() {
            let Some(lane) = self.lanes.iter_mut().find_map(|lane| lane.ready().is_some().then_some(lane))
            else {
                return;
            };
            let number = self.reads.pop_front().expect("one is there");
            let Some(read) = self.pending.reads.get(&number) else {
                continue;
            };
            let Ok((event, _)) = Event::parse(&read.query) else {
                let tag = lane.track(InFlight::Read(number), now);
                let session = lane.session.as_mut().expect("the lane is ready");
                session.read(tag, Consistency::Linearizable, &read.entities);
                continue;
            };
            // A query is sent once, so it must not go to a leader that has gone unnoticed.
            if !lane.probed && lane.is_quiet(now) {
                lane.probe(now);
            }
            if lane.probing {
                return self.reads.push_front(number);
            }
            let tag = lane.track(InFlight::Query(SentQuery { number, sent_at: now }), now);
            let session = lane.session.as_mut().expect("the lane is ready");
            session.query(tag, &Query { consistency: Consistency::Linearizable, event });
        }
    }

    /// An event is done with.
    fn complete(&mut self, ticket: u64, outcome: Outcome) {
        let decided = match &outcome {
            Outcome::Answered(answer) => !matches!(answer.status, Status::Full | Status::Expired),
            Outcome::Unknown => false,
        };
        if matches!(&outcome, Outcome::Answered(answer) if answer.status == Status::Full) {
            self.pending.note_full(ticket);
        }
        if let Some(event) = self.remove(ticket, decided) {
            let (key, deadline) = (event.key, event.deadline);
            self.completions.push_back(Completion { ticket: Ticket(ticket), key, deadline, outcome });
        }
    }

    /// Forgets an event, and lets those go that waited for it.
    fn remove(&mut self, ticket: u64, decided: bool) -> Option<PendingEvent> {
        let event = self.pending.remove_event(ticket)?;
        let freed = self.pending.free_followers(ticket, &event, decided);
        match decided {
            true => self.round.hold(freed, self.requests),
            // They only have to hear that they are not sent.
            false => freed.into_iter().for_each(|follower| self.requeue(Job::Event(follower))),
        }
        Some(event)
    }

    /// Somebody told the time. What was sent by a clock that was ahead was sent earlier than was thought.
    fn tell_clock(&mut self, now: Tick, tell: impl FnOnce(&mut StreamClock)) {
        let before = self.clock.now(now);
        tell(&mut self.clock);
        let back_ns = before.0.saturating_sub(self.clock.now(now).0);
        if back_ns > CLOCK_BACK_NS {
            for event in self.pending.events.values_mut() {
                event.first_sent.time.0 = event.first_sent.time.0.saturating_sub(back_ns);
            }
        }
    }

    /// Gives an event of which no copy can run any more another deadline: the one that it has was set by a clock that
    /// was wrong, or stream time has jumped since.
    fn renew(&mut self, ticket: u64, now: Tick) {
        let (Some(welcome), Some(event)) = (&self.welcome, self.pending.events.get_mut(ticket)) else {
            return;
        };
        let rest = event.lives_until.since(now);
        event.deadline = self.clock.deadline(now, rest, welcome.warden_ttl_ns);
        event.bytes[size_of::<EventKey>()..][..size_of::<StreamTime>()]
            .copy_from_slice(&event.deadline.0.to_le_bytes());
        (event.copies, event.renewed) = (0, true);
    }

    fn draw_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }
}

/// Where a lane's state is.
enum Place {
    Site(SiteId),
    Lane(usize),
}

/// A request is closed when it has this many bytes, well under the frame's limit whatever the last event adds.
const REQUEST_BYTES: usize = 1 << 20;

/// Clocks of replicas that agree may differ by about as much.
const CLOCK_BACK_NS: u64 = 1_000_000_000;

/// After its deadline an event is asked about for at most this part of the TTL: while the log still knows its key.
const ASKED_PART: u32 = 8;
