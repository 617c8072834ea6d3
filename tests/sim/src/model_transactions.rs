//! The serial model of a transaction (O10 to O12): its events run one after the other on the accounts themselves, and
//! the first failure puts everything back. Its note comes after that (A16).

use assize_domain::TransactionReason;
use assize_wire::event::Event;
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::submitters::Submitter;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EventKey, Hash, Position};

use crate::bank::{BANK, Op};
use crate::model::{Changes, Ended, Model, ended};

/// An outcome as the log has it, and what its event changed.
pub(crate) type Line = (Ended, DomainId, Changes);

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
            let members = (0..count).map(|member| (ended(key, status, 0, at(member), &[]), BANK, Vec::new()));
            let head = (ended(key, status, 0, position, &summary(count, None, [0; 8])), ENGINE, Vec::new());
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
                (again, if at == 0 { ENGINE } else { BANK }, Vec::new())
            };
            return firsts.map(again).collect();
        }
        if head.deadline().0 <= time || head.deadline().0 > time + self.agreed.ttl_ns {
            return all(Status::Expired);
        }
        if self.is_full(key, true) {
            return all(Status::Full);
        }
        let ops: Vec<Op> = events[1..].iter().map(|event| Op::decode(event.payload()).unwrap()).collect();
        let (mut members, failed) = self.run_members(key, &ops, at);
        let (status, reason) =
            failed.map_or((Status::Applied, 0), |at| (members[at].0.status, members[at].0.reason));
        let mut outcomes: Vec<u8> = Vec::new();
        members.iter().for_each(|(member, ..)| {
            encode(member, BANK, (member.position.index, Origin::HERE), &mut outcomes)
        });
        let check: [u8; 8] = *Hash::of(&outcomes).0.first_chunk().unwrap();
        let head: Ended = ended(key, status, reason, position, &summary(count, failed, check));
        self.record(&events[0], body, by, &head);
        members.insert(0, (head, ENGINE, Vec::new()));
        members
    }

    /// Also says which one failed.
    fn run_members(
        &mut self,
        key: u128,
        ops: &[Op],
        at: impl Fn(usize) -> Position,
    ) -> (Vec<Line>, Option<usize>) {
        let before =
            (self.balances.clone(), self.at_home.clone(), self.deposited, self.changed.clone(), self.amounts);
        let mut lines: Vec<Line> = Vec::new();
        // A domain is asked for all entities before any event runs.
        let early: Option<usize> = ops.iter().position(|op| matches!(op, Op::PanicEarly { .. }));
        let mut failure = early.map(|member| (member, ended(key, Status::Fault, 0, at(member), &[])));
        for (member, op) in ops.iter().enumerate().filter(|_| early.is_none()) {
            let (ended, changes) = self.apply(key, op, at(member));
            if ended.status != Status::Applied {
                failure = Some((member, ended));
                break;
            }
            lines.push((ended, BANK, changes));
        }
        let Some((failed, failure)) = failure else { return (lines, None) };
        (self.balances, self.at_home, self.deposited, self.changed, self.amounts) = before;
        let note = self.note(&ops[failed], failure.status, failure.reason);
        self.commit(&ops[failed], &note, at(failed));
        let other = |member: usize| {
            ended(key, Status::Rejected, TransactionReason::AnotherFailed.number(), at(member), &[])
        };
        let line = |member: usize| match member == failed {
            true => (failure.clone(), BANK, note.clone()),
            false => (other(member), BANK, Vec::new()),
        };
        ((0..ops.len()).map(line).collect(), Some(failed))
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
