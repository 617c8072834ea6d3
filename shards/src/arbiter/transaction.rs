//! Runs a transaction: its members in order on copies of their entities, which are stored after the last (O11, O12).

use alloc::vec;
use alloc::vec::Vec;

use assize_domain::{Event, TransactionReason};
use assize_wire::canary::{self, Canary};
use assize_wire::limits::{TRANSACTION_USES_MAX, WIDE_STATE_BYTES_MAX, padded};
use assize_wire::outcome::{OUTCOME_HEADER_BYTES, Origin, Outcome, Status};
use assize_wire::transaction::Summary;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EventKey, Slot};

use super::evaluate::{Bench, Piece, Stock};
use super::plan::{Decision, Step};
use crate::FirstResponse;
use crate::state::State;

/// The scratch of transactions. The first one allocates it (O18).
#[derive(Default)]
pub(super) struct Copies {
    /// By the hash of a place, with linear probing: its number in `changed`, or [`NONE`].
    index: Vec<u16>,
    changed: Vec<Copy>,
    /// The members' outcomes back to back, for the check.
    outcomes: Vec<u8>,
}

struct Copy {
    place: u32,
    /// Where `index` names it.
    indexed: u16,
    mark: u8,
    bytes: [u8; WIDE_STATE_BYTES_MAX],
}

impl Copies {
    /// Where `index` names the copy of a place, or would.
    fn find(&self, place: u32) -> usize {
        let mut at = (place.wrapping_mul(0x9e37_79b1) >> (32 - INDEX_BITS)) as usize;
        while self.index[at] != NONE && self.changed[usize::from(self.index[at])].place != place {
            at = (at + 1) % self.index.len();
        }
        at
    }
}

/// Entities as a transaction has left them so far.
struct Draft<'a, S> {
    stock: &'a S,
    copies: &'a mut Copies,
}

impl<S: Stock> Stock for Draft<'_, S> {
    fn load(&self, at: u32) -> State<'_> {
        let number: u16 = self.copies.index[self.copies.find(at)];
        match self.copies.changed.get(usize::from(number)) {
            Some(copy) if !canary::armed(Canary::MemberSeesNoChange) => {
                State { mark: copy.mark, bytes: &copy.bytes }
            }
            _ => self.stock.load(at),
        }
    }

    fn store(&mut self, at: u32, state: State<'_>) {
        let indexed: usize = self.copies.find(at);
        let Copies { index, changed, .. } = self.copies;
        if index[indexed] == NONE {
            index[indexed] = changed.len() as u16;
            changed.push(Copy {
                place: at,
                indexed: indexed as u16,
                mark: 0,
                bytes: [0; WIDE_STATE_BYTES_MAX],
            });
        }
        let copy: &mut Copy = &mut changed[usize::from(index[indexed])];
        copy.mark = state.mark;
        state.copy_to(&mut copy.bytes);
    }

    fn has_room(&self, at: u32) -> bool {
        self.stock.has_room(at)
    }
}

/// How a transaction ended, as its head's outcome says. The outcomes of its members follow from that, unless it was
/// applied in this slot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ending {
    pub(super) key: EventKey,
    pub(super) status: Status,
    pub(super) first_status: Status,
    pub(super) reason: u16,
    pub(super) summary: Summary,
    /// The head's index, and where its first submission is.
    pub(super) index: u32,
    pub(super) original: (Slot, u32),
    pub(super) origin: Origin,
}

impl Ending {
    /// A transaction begins to run. The head's piece, the first of `pieces`, needs the members' outcomes, so its place
    /// waits.
    pub(super) fn begin(
        key: EventKey,
        count: u16,
        original: (Slot, u32),
        out: &mut Vec<u8>,
        pieces: &mut [Piece],
    ) -> Ending {
        let (status, summary) = (Status::Applied, Summary { count, failed: None, check: 0 });
        let ending = Ending {
            key,
            status,
            first_status: status,
            reason: 0,
            summary,
            index: original.1,
            original,
            origin: Origin::HERE,
        };
        pieces[0] = append(&ending.of_head(&summary.encode()), out);
        ending
    }

    /// This member has run, and was not applied.
    pub(super) fn fail(&mut self, member: u16, members: &[Step], out: &mut Vec<u8>, pieces: &mut [Piece]) {
        let Piece { status, reason, .. } = pieces[1 + usize::from(member)];
        (self.status, self.first_status, self.reason, self.summary.failed) =
            (status, status, reason, Some(member));
        write_failure(self, members, out, &mut pieces[1..]);
    }

    /// Writes the head's piece.
    pub(super) fn finish(mut self, scratch: &mut Vec<u8>, out: &mut [u8], pieces: &mut [Piece]) {
        scratch.clear();
        for piece in &pieces[1..=self.summary.count.into()] {
            let length: usize = OUTCOME_HEADER_BYTES + padded(piece.response_bytes.into());
            scratch.extend_from_slice(&out[piece.from as usize..][..length]);
        }
        self.summary.check = FirstResponse::check_of(scratch);
        scratch.clear();
        pieces[0] = Piece { from: pieces[0].from, ..append(&self.of_head(&self.summary.encode()), scratch) };
        out[pieces[0].from as usize..][..scratch.len()].copy_from_slice(scratch);
    }

    pub(super) fn of_head<'a>(&self, summary: &'a [u8]) -> Outcome<'a> {
        let Ending {
            key,
            status,
            first_status,
            reason,
            index,
            original: (original_slot, original_index),
            ..
        } = *self;
        Outcome {
            key,
            domain: ENGINE,
            status,
            first_status,
            reason,
            index,
            original_slot,
            original_index,
            origin: self.origin,
            number: 0,
            response: summary,
        }
    }

    /// The member that failed has the head's status and reason. The others say that another one did (O12).
    pub(super) fn of_member(&self, member: u16, domain: DomainId) -> Outcome<'static> {
        let head: Outcome<'static> = self.of_head(&[]);
        let (first_status, reason) = match (self.summary.failed, self.first_status) {
            (Some(failed), Status::Invalid) if failed != member => (Status::Invalid, ANOTHER_FAILED),
            (Some(failed), _) if failed != member => (Status::Rejected, ANOTHER_FAILED),
            _ => (self.first_status, self.reason),
        };
        let behind: u32 = u32::from(member) + 1;
        Outcome {
            domain,
            status: if self.status == Status::Duplicate { Status::Duplicate } else { first_status },
            first_status,
            reason,
            index: head.index + behind,
            original_index: head.original_index + behind,
            ..head
        }
    }
}

impl Bench<'_> {
    /// Runs the transaction whose head is the first of `steps` and has this index. Appends the pieces of its head and
    /// its members to `out`, and puts where they lie into `pieces`.
    #[inline(never)]
    pub(super) fn run_transaction(
        &mut self,
        (steps, index): (&[Step], u32),
        stock: &mut impl Stock,
        out: &mut Vec<u8>,
        pieces: &mut [Piece],
    ) {
        let Decision::Begin { count, .. } = steps[0].decision else { panic!("event {index} is no head") };
        let (head, _) = Event::parse(&self.bytes[steps[0].offset as usize..]).expect("it was read before");
        let mut copies: Copies = core::mem::take(self.copies);
        if copies.index.is_empty() {
            copies.index = vec![NONE; 1 << INDEX_BITS];
        }
        let (mut ending, members) =
            (Ending::begin(head.key(), count, (self.slot, index), out, pieces), &steps[1..=count.into()]);
        let mut draft = Draft { stock, copies: &mut copies };
        for (member, step) in (0..count).zip(members) {
            let Decision::Member { uses } = step.decision else { panic!("a head has its members behind it") };
            let (event, _) = Event::parse(&self.bytes[step.offset as usize..]).expect("it was read before");
            let uses = step.entities_from as usize..step.entities_from as usize + usize::from(uses);
            let piece: Piece =
                self.run_event((&event, head.key()), uses, index + 1 + u32::from(member), &mut draft, out);
            pieces[1 + usize::from(member)] = piece;
            if piece.status != Status::Applied {
                ending.fail(member, members, out, pieces);
                break;
            }
        }
        let keeps: bool = ending.status == Status::Applied || canary::armed(Canary::HalfTransactionKept);
        for copy in copies.changed.drain(..) {
            copies.index[usize::from(copy.indexed)] = NONE;
            if keeps {
                stock.store(copy.place, State { mark: copy.mark, bytes: &copy.bytes });
            }
        }
        ending.finish(&mut copies.outcomes, out, pieces);
        *self.copies = copies;
    }
}

/// Replaces the pieces of the members that have run by those of a transaction that failed. The member that failed keeps
/// its response.
fn write_failure(ending: &Ending, members: &[Step], out: &mut Vec<u8>, pieces: &mut [Piece]) {
    let failed: u16 = ending.summary.failed.expect("a member has failed");
    let Piece { from, response_bytes, .. } = pieces[usize::from(failed)];
    let response: &[u8] = &Vec::from(&out[from as usize + OUTCOME_HEADER_BYTES..][..response_bytes.into()]);
    out.truncate(pieces[0].from as usize);
    for ((member, step), piece) in (0..).zip(members).zip(pieces) {
        let response: &[u8] = if member == failed { response } else { &[] };
        *piece = append(&Outcome { response, ..ending.of_member(member, step.domain) }, out);
    }
}

/// Appends the piece of an outcome that changed nothing.
pub(super) fn append(outcome: &Outcome<'_>, out: &mut Vec<u8>) -> Piece {
    let from: usize = out.len();
    outcome.encode(out);
    out.push(0);
    let (bytes, response_bytes) = ((out.len() - from) as u16, outcome.response.len() as u16);
    Piece { from: from as u32, bytes, response_bytes, reason: outcome.reason, status: outcome.status }
}

const ANOTHER_FAILED: u16 = TransactionReason::AnotherFailed.number();

const NONE: u16 = u16::MAX;

/// The index is at most half full.
const INDEX_BITS: u32 = (2 * TRANSACTION_USES_MAX).ilog2();

const _: () = assert!(TRANSACTION_USES_MAX.is_power_of_two() && INDEX_BITS < u16::BITS);
