//! Runs a transaction, in whichever way its stripe runs: the members in order, on copies of their entities. The copies
//! are stored after the last member, or dropped at the first one that is not applied (O11, O12).
//!
//! The head's piece comes first, and has a check of the members' outcomes. So it is written twice: once to keep its
//! place, and again at the end. Both have the same length.

use alloc::vec::Vec;

use assize_domain::TransactionReason;
use assize_domain::modules::FUEL_MAX;
use assize_domain::reach::{Excess, Limit};
use assize_wire::canary::{self, Canary};
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::transaction::Summary;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EventKey, Slot};

use super::piece::{PieceAt, write_unchanged, write_with_changes};
use super::runner::Runner;
use super::sheet::Step;
use crate::FirstResponse;

/// Runs one transaction after the other.
#[derive(Clone, Default)]
pub(super) struct Transactions {
    /// The transaction of which a member has missed a state. It goes on with that member.
    interrupted: Option<Running>,
    /// Scratch for the check and for the head's piece.
    bytes: Vec<u8>,
}

#[derive(Clone, Copy)]
struct Running {
    outcome: HeadOutcome,
    members_run: u16,
    /// What those have spent. A run that has missed a state does not count, since replicas differ in those.
    fuel: u64,
}

/// Where the pieces of one transaction go.
pub(super) struct Output<'a> {
    /// They are appended to this.
    pub(super) bytes: &'a mut Vec<u8>,
    /// Where each lies: that of the head, and then those of the members.
    pub(super) pieces: &'a mut [PieceAt],
}

impl Transactions {
    /// Runs the transaction whose head is the first of `steps`, or goes on with it. `None` after a miss.
    #[inline(never)]
    pub(super) fn run(
        &mut self,
        steps: &[Step],
        runner: &mut impl Runner,
        mut output: Output<'_>,
    ) -> Option<()> {
        let head = &steps[0];
        let members = &steps[1..head.with_members()];
        let mut running =
            self.interrupted.take().unwrap_or_else(|| Running::begin(head, runner, &mut output));
        for member in &members[running.members_run.into()..] {
            let fuel = runner.rules().fuel();
            let Some(mut piece) = runner.run_member(member, running.outcome.key, output.bytes) else {
                self.interrupted = Some(running);
                return None;
            };
            running.fuel += fuel.spent();
            if piece.status == Status::Applied
                && let Some(excess) =
                    Excess::over(Limit::TransactionFuel, FUEL_MAX as usize, running.fuel as usize)
            {
                piece = running.write_lack_of_fuel(excess, member, runner, output.bytes);
            }
            if piece.status != Status::Applied {
                if !piece.split(output.bytes).1.is_empty() {
                    runner.rules().guard.note_kept_note(runner.script().slot);
                }
                running.fail(piece, members, &mut output);
                break;
            }
            running.members_run += 1;
            output.pieces[usize::from(running.members_run)] = piece;
        }
        runner.end_transaction(
            running.outcome.status == Status::Applied || canary::armed(Canary::HalfTransactionKept),
        );
        self.rewrite_head(running.outcome, &mut output);
        Some(())
    }

    /// How many members of an interrupted transaction have run.
    pub(super) fn members_run(&self) -> Option<usize> {
        self.interrupted.map(|running| running.members_run.into())
    }

    fn rewrite_head(&mut self, mut outcome: HeadOutcome, output: &mut Output<'_>) {
        self.bytes.clear();
        for member in &output.pieces[1..=outcome.summary.count.into()] {
            let (encoded, _) = member.split(output.bytes);
            self.bytes.extend_from_slice(encoded);
        }
        outcome.summary.check = FirstResponse::check_of(&self.bytes);
        self.bytes.clear();
        let head = PieceAt { from: output.pieces[0].from, ..outcome.write_head(&mut self.bytes) };
        output.bytes[head.from as usize..head.end()].copy_from_slice(&self.bytes);
        output.pieces[0] = head;
    }
}

impl Running {
    fn begin(head: &Step, runner: &impl Runner, output: &mut Output<'_>) -> Running {
        let script = runner.script();
        let outcome = HeadOutcome::applied(script.event(head).key(), script.slot, head);
        output.pieces[0] = outcome.write_head(output.bytes);
        Running { outcome, members_run: 0, fuel: 0 }
    }

    /// The piece of the member with which the transaction has passed its fuel (Z27).
    #[cold]
    fn write_lack_of_fuel(
        &self,
        excess: Excess,
        member: &Step,
        runner: &impl Runner,
        out: &mut Vec<u8>,
    ) -> PieceAt {
        let script = runner.script();
        runner.rules().guard.tell_own_fault(script.slot, self.outcome.key, Some(member.domain), &excess);
        let figures = excess.encode();
        let response =
            if script.versions.engine().names_excess_of_transactions() { &figures[..] } else { &[] };
        let outcome = self.outcome.of_member(self.members_run, member.domain);
        write_unchanged(&Outcome { status: Status::Fault, reason: 0, response, ..outcome }, out)
    }

    /// The next member has left this piece, and was not applied. The pieces of all members now say that the
    /// transaction has failed. Only that member keeps its response, and its note.
    fn fail(&mut self, piece: PieceAt, members: &[Step], output: &mut Output<'_>) {
        let failed = self.members_run;
        self.outcome.fail(piece.status, piece.reason, Some(failed));
        let response = piece.response(output.bytes).to_vec();
        let note = piece.split(output.bytes).1.to_vec();
        output.bytes.truncate(output.pieces[0].end());
        for (number, member) in (0..).zip(members) {
            let outcome = self.outcome.of_member(number, member.domain);
            output.pieces[1 + usize::from(number)] = match number == failed {
                true => write_with_changes(&Outcome { response: &response, ..outcome }, &note, output.bytes),
                false => write_unchanged(&outcome, output.bytes),
            };
        }
    }
}

/// How a transaction has ended, as the outcome of its head says. The outcomes of its members follow from that, unless
/// it was applied in this slot.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeadOutcome {
    key: EventKey,
    pub(super) index: u32,
    pub(super) status: Status,
    pub(super) reason: u16,
    pub(super) summary: Summary,
    /// How and where its first submission has ended.
    pub(super) first_status: Status,
    pub(super) original_slot: Slot,
    pub(super) original_index: u32,
    pub(super) origin: Origin,
}

impl HeadOutcome {
    /// That of a transaction with this key and this head which is applied in this slot, without the check.
    pub(super) fn applied(key: EventKey, slot: Slot, head: &Step) -> HeadOutcome {
        let index = u32::from(head.index);
        HeadOutcome {
            key,
            index,
            status: Status::Applied,
            reason: 0,
            summary: Summary { count: head.members, failed: None, check: 0 },
            first_status: Status::Applied,
            original_slot: slot,
            original_index: index,
            origin: Origin::HERE,
        }
    }

    /// The transaction is not applied after all. `failed` is the member that is to blame.
    pub(super) fn fail(&mut self, status: Status, reason: u16, failed: Option<u16>) {
        self.status = status;
        self.first_status = status;
        self.reason = reason;
        self.summary.failed = failed;
    }

    /// Appends the head's piece.
    pub(super) fn write_head(&self, out: &mut Vec<u8>) -> PieceAt {
        write_unchanged(&self.of_head(&self.summary.encode()), out)
    }

    /// The member that failed has the head's status and reason. The others say that another one did (O12).
    pub(super) fn of_member(&self, number: u16, domain: DomainId) -> Outcome<'static> {
        let has_another_failed = self.summary.failed.is_some_and(|failed| failed != number);
        let (first_status, reason) = match self.first_status {
            status if !has_another_failed => (status, self.reason),
            Status::Invalid => (Status::Invalid, ANOTHER_FAILED),
            _ => (Status::Rejected, ANOTHER_FAILED),
        };
        let behind_head = u32::from(number) + 1;
        Outcome {
            domain,
            status: if self.status == Status::Duplicate { Status::Duplicate } else { first_status },
            first_status,
            reason,
            index: self.index + behind_head,
            original_index: self.original_index + behind_head,
            ..self.of_head(&[])
        }
    }

    fn of_head<'a>(&self, summary: &'a [u8]) -> Outcome<'a> {
        Outcome {
            key: self.key,
            domain: ENGINE,
            status: self.status,
            first_status: self.first_status,
            reason: self.reason,
            index: self.index,
            original_slot: self.original_slot,
            original_index: self.original_index,
            origin: self.origin,
            number: 0,
            response: summary,
        }
    }
}

const ANOTHER_FAILED: u16 = TransactionReason::AnotherFailed.number();
