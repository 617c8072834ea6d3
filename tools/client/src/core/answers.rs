//! What the replicas say: welcomes, answers, states, refusals.

use std::time::Duration;

use assize_wire::frame::FrameKind;
use assize_wire::message::{Answer, Answers, Refused, RefusedCode, States, Welcome};
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;
use assize_wire::{ReplicaId, Slot, StreamTime};

use super::Core;
use crate::clock::Tick;
use crate::error::SessionError;
use crate::event::{AnswerOwned, EntityRead, Outcome};
use crate::lane::{ANSWERED, InFlight, MEMBER, Part};
use crate::session::{Session, SessionEvent};
use crate::unfinished::{Expired, Job};

impl Core {
    pub(super) fn read_events(
        &mut self,
        lane: usize,
        session: &mut Session,
        now: Tick,
    ) -> Result<(), SessionError> {
        while let Some(event) = session.poll_event()? {
            match event {
                SessionEvent::Welcome(welcome) => {
                    if self.lanes[lane].part == Part::Current
                        && self.leader().is_some_and(|leader| leader != welcome.replica)
                    {
                        // Another replica is published under the number that the leader told.
                        self.lanes[lane].detour = true;
                        return Err(SessionError::UnexpectedFrame { kind: FrameKind::Welcome });
                    }
                    self.lanes[lane].backoff = Duration::ZERO;
                    self.handle_welcome(welcome, now)?;
                }
                SessionEvent::Answers { tag, whole, mut answers } => {
                    let time = answers.stream_time;
                    self.tell_clock(now, |clock| clock.handle_told(time, now));
                    while let Some(answer) = answers.next() {
                        let answer = answer.map_err(SessionError::Message)?;
                        let members: Option<Vec<u8>> =
                            self.take_members(lane, tag, answer.index, &mut answers)?;
                        let answer =
                            Answer { response: members.as_deref().unwrap_or(answer.response), ..answer };
                        self.handle_answer(lane, tag, &answer, time, now)?;
                    }
                    if whole {
                        self.lanes[lane].finish(tag);
                    }
                }
                SessionEvent::States { tag, whole, states } => {
                    self.handle_progress(lane, now);
                    self.handle_states(lane, tag, whole, states)?;
                }
                SessionEvent::Refused { tag, refused } => self.handle_refused(lane, tag, &refused, now),
                SessionEvent::Pong => {}
            }
        }
        Ok(())
    }

    /// Any replica's welcome has what the cluster agreed on; the leader's has the ports that are used, and the time.
    pub(super) fn handle_welcome(&mut self, welcome: Welcome, now: Tick) -> Result<(), SessionError> {
        if welcome.cluster != self.finder.cluster() {
            return Err(SessionError::OtherCluster);
        }
        let routing = Routing { seed: welcome.routing_seed, shards: welcome.ports.len() as u16 };
        if self.routing.is_some_and(|known| known != routing) {
            return Err(SessionError::OtherCluster);
        }
        self.routing = Some(routing);
        let leader = self.finder.leader().map(|found| found.welcome.replica);
        let (time, leads) =
            (welcome.stream_time, leader == Some(welcome.replica) && welcome.leader == leader);
        self.tell_clock(now, |clock| match leads {
            true => clock.handle_leader(time, now),
            false => clock.handle_follower(time, now),
        });
        self.decided = self.decided.max(welcome.next_slot.0.checked_sub(1).map(Slot));
        if leader.is_none() || leader == Some(welcome.replica) {
            self.welcome = Some(welcome);
        }
        Ok(())
    }

    /// If this event of a request is a head: the answers to its members, which follow its own in one frame (O16).
    fn take_members(
        &self,
        lane: usize,
        tag: u64,
        head: u32,
        answers: &mut Answers<'_>,
    ) -> Result<Option<Vec<u8>>, SessionError> {
        let Some(InFlight::Events(tickets)) = &self.lanes[lane].in_flight[tag as usize] else {
            return Ok(None);
        };
        let behind =
            tickets.get(head as usize + 1..).unwrap_or_default().iter().zip(head.saturating_add(1)..);
        let mut packed: Option<Vec<u8>> = None;
        for (_, index) in behind.take_while(|(ticket, _)| **ticket == MEMBER) {
            let answer = answers.next().transpose().map_err(SessionError::Message)?;
            let answer = answer
                .filter(|answer| answer.index == index)
                .ok_or(SessionError::TooManyAnswers { number: tag })?;
            crate::transaction::pack(&answer, packed.get_or_insert_default());
        }
        Ok(packed)
    }

    fn handle_answer(
        &mut self,
        lane: usize,
        tag: u64,
        answer: &Answer<'_>,
        time: StreamTime,
        now: Tick,
    ) -> Result<(), SessionError> {
        let slot = match &mut self.lanes[lane].in_flight[tag as usize] {
            Some(InFlight::Events(tickets)) => tickets.get_mut(answer.index as usize),
            _ => None,
        };
        let ticket = match slot {
            Some(ticket) if *ticket < MEMBER => std::mem::replace(ticket, ANSWERED),
            _ => return Err(SessionError::TooManyAnswers { number: tag }),
        };
        if answer.status == Status::NotLeader {
            self.handle_not_leader(lane, Job::Event(ticket), None, now);
            return Ok(());
        }
        self.handle_progress(lane, now);
        if !answer.status.is_final() {
            if let Some(event) = self.pending.events.get_mut(ticket) {
                event.busy_copies += 1;
            }
            // What a former leader leaves open went elsewhere when it ceased to lead.
            if self.lanes[lane].part == Part::Current {
                let hint = Duration::from_micros(answer.retry_after_us.into());
                self.retry(Job::Event(ticket), now, hint);
            }
        } else {
            self.handle_decided(ticket, answer, time, now);
        }
        Ok(())
    }

    /// The log decided a copy of an event, in a slot of this stream time.
    fn handle_decided(&mut self, ticket: u64, answer: &Answer<'_>, time: StreamTime, now: Tick) {
        let Some(event) = self.pending.events.get(ticket) else { return };
        let (sent, own) =
            (event.first_sent.at, event.is_own_duplicate(answer.position.slot) && !answer.is_another_caller);
        // Whether an event is invalid may be found before it has a slot.
        if answer.status != Status::Invalid {
            self.tell_clock(now, |clock| clock.handle_decided(time, sent, now));
            self.decided_time = self.decided_time.max(time);
        }
        self.decided = self.decided.max(Some(answer.position.slot).filter(|slot| *slot > Slot::ZERO));
        if answer.status != Status::Expired {
            let mut answer = AnswerOwned::from_wire(answer);
            // Who submits for the first time is told so, however often the event was sent.
            if answer.status.is_recorded() || (answer.status == Status::Duplicate && own) {
                let first = self.pending.take_first(ticket);
                answer.status = if first { answer.first_status } else { Status::Duplicate };
            }
            self.complete(ticket, Outcome::Answered(answer));
            return;
        }
        let Some(event) = self.pending.events.get(ticket) else { return };
        let ttl = self.welcome.as_ref().map_or(0, |welcome| welcome.warden_ttl_ns);
        match event.after_expired(time, ttl) {
            Expired::Open => self.complete(ticket, Outcome::Unknown),
            Expired::ForGood if event.may_be_renewed(now) => {
                self.renew(ticket, now);
                self.retry(Job::Event(ticket), now, Duration::ZERO);
            }
            Expired::ForGood => self.complete(ticket, Outcome::Answered(AnswerOwned::from_wire(answer))),
        }
    }

    fn handle_states(
        &mut self,
        lane: usize,
        tag: u64,
        whole: bool,
        states: States<'_>,
    ) -> Result<(), SessionError> {
        let (number, is_query) = match self.lanes[lane].in_flight[tag as usize] {
            Some(InFlight::Read(number)) => (number, false),
            Some(InFlight::Query(query)) => (query.number, true),
            _ => return Err(SessionError::UnknownRequest { number: tag }),
        };
        if whole {
            self.lanes[lane].finish(tag);
        }
        // The read was begun anew at another replica: parts of both would not hold at one time.
        if self.lanes[lane].part != Part::Current && !is_query {
            return Ok(());
        }
        let Some(read) = self.pending.reads.get_mut(&number) else {
            return Ok(());
        };
        let slot = states.slot;
        for state in states {
            let state = state.map_err(SessionError::Message)?;
            let at = state.index as usize;
            if read.seen.get(at).copied() != Some(false) {
                return Err(SessionError::TooManyAnswers { number: tag });
            }
            read.seen[at] = true;
            read.states[at] = EntityRead { slot, state: state.state.map(<[u8]>::to_vec) };
            read.missing -= 1;
        }
        if read.missing == 0 {
            let states = std::mem::take(&mut read.states);
            self.pending.reads.remove(&number);
            self.reads_done.push_back((number, states));
        }
        Ok(())
    }

    /// Nothing of the request was admitted.
    fn handle_refused(&mut self, lane: usize, tag: u64, refused: &Refused, now: Tick) {
        let hint = Duration::from_micros(refused.retry_after_us.into());
        let jobs: Vec<Job> = match self.lanes[lane].finish(tag) {
            Some(InFlight::Events(tickets)) => {
                tickets.into_iter().filter(|ticket| *ticket < MEMBER).map(Job::Event).collect()
            }
            // Unlike the others, it has not gone elsewhere when this replica ceased to lead.
            Some(InFlight::Query(query)) if self.lanes[lane].part != Part::Current => {
                return self.requeue(Job::Read(query.number));
            }
            Some(InFlight::Query(query)) => vec![Job::Read(query.number)],
            Some(InFlight::Read(number)) => vec![Job::Read(number)],
            None => Vec::new(),
        };
        for job in &jobs {
            // This copy took no effect, so a duplicate is no proof that the event's own did.
            if let Job::Event(ticket) = job
                && let Some(event) = self.pending.events.get_mut(*ticket).filter(|event| !event.renewed)
            {
                event.copies -= 1;
            }
        }
        if self.lanes[lane].part != Part::Current {
            return;
        }
        if refused.code == RefusedCode::Busy {
            self.handle_progress(lane, now);
        }
        if refused.code == RefusedCode::NotServing {
            self.finder.handle_doubt(now);
        }
        for job in jobs {
            match refused.code {
                RefusedCode::NotLeader { leader } => self.handle_not_leader(lane, job, leader, now),
                _ => self.retry(job, now, hint),
            }
        }
    }

    /// The job goes again as soon as a leader is found: it waits for that, and not for a time.
    fn handle_not_leader(&mut self, lane: usize, job: Job, leader: Option<ReplicaId>, now: Tick) {
        if self.lanes[lane].part == Part::Current {
            self.finder.handle_not_leader(self.lanes[lane].site, leader, now);
            self.requeue(job);
        }
    }

    fn handle_progress(&mut self, lane: usize, now: Tick) {
        self.lanes[lane].progress_at = now;
        self.lanes[lane].answered_at = now;
        if self.lanes[lane].part == Part::Current {
            self.finder.handle_progress();
        }
    }
}
