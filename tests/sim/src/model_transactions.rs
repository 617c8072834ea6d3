//! The serial model of a transaction (O10 to O12): its events run one after the other on the entities themselves, and
//! the first failure puts everything back. Its note comes after that (A16).

use assize_domain::TransactionReason;
use assize_wire::event::Event;
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::submitters::Submitter;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EventKey, Hash, Position};

use crate::bank::{BANK, Op};
use crate::model::{Ended, Model, ended};
use crate::modules::edition::TALLY;

/// An outcome as the log has it, and what its event changed.
pub(crate) struct Line {
    pub(crate) ended: Ended,
    pub(crate) domain: DomainId,
    /// As they are digested.
    pub(crate) changes: Vec<u8>,
}

impl Line {
    fn unchanged(ended: Ended, domain: DomainId) -> Line {
        Line { ended, domain, changes: vec![0] }
    }
}

impl Model {
    /// The outcomes of a head and of its members, which admission has found valid.
    pub(crate) fn transact(
        &mut self,
        events: &[Event<'_>],
        by: Submitter,
        time: u64,
        position: Position,
    ) -> Vec<Line> {
        let (head, count) = (&events[0], events.len() - 1);
        let (key, body) = (head.key().0, events.iter().flat_map(Event::body).copied().collect::<Vec<u8>>());
        let at = |member: usize| Position { index: position.index + 1 + member as u32, ..position };
        let all = |status: Status| {
            let members = (0..count).map(|member| {
                Line::unchanged(ended(key, status, 0, at(member), &[]), events[1 + member].domain())
            });
            let head =
                Line::unchanged(ended(key, status, 0, position, &summary(count, None, [0; 8])), ENGINE);
            std::iter::once(head).chain(members).collect()
        };
        let warden = &self.warden[self.slice(key)];
        if let Some(seen) = warden.live.get(&key) {
            if seen.body != body || seen.by.private_keys && seen.by.name() != by.name() {
                return all(Status::Conflict);
            }
            let firsts = self.ended.range(seen.ended.position..).take(count + 1).enumerate();
            let again = |(at, (_, first)): (usize, (&Position, &Ended))| {
                let response: Vec<u8> = if at == 0 { first.response.clone() } else { Vec::new() };
                let again = Ended { key, status: Status::Duplicate, response, ..first.clone() };
                Line::unchanged(again, events[at].domain())
            };
            return firsts.map(again).collect();
        }
        if head.deadline().0 <= time || head.deadline().0 > time + self.agreed.ttl_ns {
            return all(Status::Expired);
        }
        if self.is_full(key, true) {
            return all(Status::Full);
        }
        let (mut members, failed) = self.run_members(key, &events[1..], at);
        let (status, reason) =
            failed.map_or((Status::Applied, 0), |at| (members[at].ended.status, members[at].ended.reason));
        self.modules.transactions +=
            u64::from(failed.is_none() && members.iter().any(|it| it.domain == TALLY));
        let mut outcomes: Vec<u8> = Vec::new();
        for Line { ended, domain, .. } in &members {
            encode(ended, *domain, (ended.position.index, Origin::HERE), &mut outcomes);
        }
        let check: [u8; 8] = *Hash::of(&outcomes).0.first_chunk().unwrap();
        let head: Ended = ended(key, status, reason, position, &summary(count, failed, check));
        self.record(&events[0], body, by, &head);
        members.insert(0, Line::unchanged(head, ENGINE));
        members
    }

    /// Also says which one failed.
    fn run_members(
        &mut self,
        key: u128,
        events: &[Event<'_>],
        at: impl Fn(usize) -> Position,
    ) -> (Vec<Line>, Option<usize>) {
        let before =
            (self.balances.clone(), self.at_home.clone(), self.deposited, self.changed.clone(), self.amounts);
        let savepoint = self.modules.savepoint();
        let op =
            |member: usize| Op::decode(events[member].payload()).filter(|_| events[member].domain() == BANK);
        let mut lines: Vec<Line> = Vec::new();
        // A domain is asked for all entities before any event runs.
        let early: Option<usize> =
            (0..events.len()).find(|member| matches!(op(*member), Some(Op::PanicEarly { .. })));
        let mut failure = early.map(|member| (member, ended(key, Status::Fault, 0, at(member), &[])));
        for (member, event) in events.iter().enumerate().filter(|_| early.is_none()) {
            let (ended, changes) = self.apply_event(key, event, at(member));
            if ended.status != Status::Applied {
                failure = Some((member, ended));
                break;
            }
            lines.push(Line {
                ended,
                domain: event.domain(),
                changes: self.digest(event.domain(), &changes),
            });
        }
        let Some((failed, failure)) = failure else { return (lines, None) };
        (self.balances, self.at_home, self.deposited, self.changed, self.amounts) = before;
        self.modules.roll_back(savepoint);
        let mut note = Vec::new();
        if let Some(op) = op(failed) {
            note = self.note(&op, failure.status, failure.reason);
            self.commit(&op, &note, at(failed));
        }
        let other = |member: usize| {
            ended(key, Status::Rejected, TransactionReason::AnotherFailed.number(), at(member), &[])
        };
        let unchanged = |member: usize| Line::unchanged(other(member), events[member].domain());
        let mut lines: Vec<Line> = (0..events.len()).map(unchanged).collect();
        lines[failed].ended = failure;
        lines[failed].changes = self.digest(BANK, &note);
        (lines, Some(failed))
    }
}

/// Appends the outcome at this index of a stripe.
pub(crate) fn encode(ended: &Ended, domain: DomainId, (index, origin): (u32, Origin), out: &mut Vec<u8>) {
    Outcome {
        key: EventKey(ended.key),
        domain,
        status: ended.status,
        first_status: ended.first_status,
        reason: ended.reason,
        index,
        original_slot: ended.position.slot,
        original_index: ended.position.index,
        origin,
        number: 0,
        response: &ended.response,
    }
    .encode(out);
}

fn summary(count: usize, failed: Option<usize>, check: [u8; 8]) -> Vec<u8> {
    [&(count as u16).to_le_bytes()[..], &failed.map_or(u16::MAX, |at| at as u16).to_le_bytes(), &check]
        .concat()
}
