//! The bytes that the digest of a stripe covers. Only this file writes them.
//!
//! They begin with the manifest's hash and the shard (2 bytes). The *piece* of each event follows, by index:
//!
//! | bytes | field |
//! |---|---|
//! | | the encoded outcome, with its padded response |
//! | 1 | how many entities the event has changed. Each has the next five fields. |
//! | 2 | domain |
//! | 16 | id |
//! | 1 | 1 if the entity is present, plus 2 if it is the page of an index (A12), plus 4 for an append |
//! | 1 or 3 | the length of its state (A7) |
//! | | the state |
//!
//! A rejected event has changes only by its note (A16). Where the pages of an event do not fit, one absent page stands
//! for them all, whose id is their digest (A14). In place of the state, an append has only the bytes that the event has
//! added to its page (A25).
//!
//! Integers are little-endian. Nothing else is covered, so neither padding nor the order of a table counts (D3).
//! Released logs replay to these bytes. What a version of the engine digests otherwise counts from the slot on in which
//! that version is in force (V3).

use alloc::vec::Vec;

use assize_wire::EntityId;
use assize_wire::annex::Change;
use assize_wire::canary::{self, Canary};
use assize_wire::large::{push_state_behind, take_state};
use assize_wire::limits::padded;
use assize_wire::outcome::{OUTCOME_HEADER_BYTES, Outcome, Status};

use super::rules::Rules;
use super::stripe::ChosenStripe;
use crate::Name;
use crate::state::State;

/// Where an event's piece lies in some buffer, and how the event ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct PieceAt {
    pub(super) from: u32,
    pub(super) bytes: u16,
    pub(super) response_bytes: u16,
    pub(super) reason: u16,
    pub(super) status: Status,
}

impl PieceAt {
    /// Of an event that has not run.
    pub(super) const NONE: PieceAt =
        PieceAt { from: 0, bytes: 0, response_bytes: 0, reason: 0, status: Status::Invalid };

    pub(super) fn is_written(&self) -> bool {
        self.bytes > 0
    }

    #[inline(always)]
    pub(super) fn end(&self) -> usize {
        self.from as usize + usize::from(self.bytes)
    }

    /// The whole piece.
    #[inline(always)]
    pub(super) fn read<'a>(&self, buffer: &'a [u8]) -> &'a [u8] {
        &buffer[self.from as usize..self.end()]
    }

    /// Its encoded outcome, and its changes with their number.
    #[inline(always)]
    pub(super) fn split<'a>(&self, buffer: &'a [u8]) -> (&'a [u8], &'a [u8]) {
        self.read(buffer).split_at(OUTCOME_HEADER_BYTES + padded(self.response_bytes.into()))
    }

    #[inline(always)]
    pub(super) fn response<'a>(&self, buffer: &'a [u8]) -> &'a [u8] {
        let from = self.from as usize + OUTCOME_HEADER_BYTES;
        &buffer[from..from + usize::from(self.response_bytes)]
    }
}

/// Appends one piece to a buffer: the outcome first, and then each change.
#[must_use]
pub(super) struct PieceWriter<'a> {
    out: &'a mut Vec<u8>,
    /// All but its length.
    piece: PieceAt,
    /// Where the number of changes stands.
    count_at: usize,
    changes: u8,
}

impl<'a> PieceWriter<'a> {
    #[inline(always)]
    pub(super) fn begin(outcome: &Outcome<'_>, out: &'a mut Vec<u8>) -> PieceWriter<'a> {
        let piece = PieceAt {
            from: out.len() as u32,
            bytes: 0,
            response_bytes: outcome.response.len() as u16,
            reason: outcome.reason,
            status: outcome.status,
        };
        outcome.encode(out);
        let count_at = out.len();
        out.push(0);
        PieceWriter { out, piece, count_at, changes: 0 }
    }

    /// The event has left an entity or a page in this state.
    #[inline(always)]
    pub(super) fn change_exactly(&mut self, name: &Name, state: Option<&[u8]>, is_page: bool) {
        let flags = u8::from(state.is_some()) + if is_page { PAGE } else { 0 };
        self.write(name, flags, state.unwrap_or_default());
    }

    /// The event has appended these bytes to a page, and has left the rest of it as it was.
    #[inline(always)]
    pub(super) fn appended(&mut self, name: &Name, bytes: &[u8]) {
        self.write(name, PRESENT + PAGE + APPENDED, bytes);
    }

    #[inline(always)]
    fn write(&mut self, name: &Name, flags: u8, bytes: &[u8]) {
        self.changes += 1;
        let mut head = [flags; CHANGE_HEAD_BYTES];
        head[..2].copy_from_slice(&name.domain().0.to_le_bytes());
        head[2..18].copy_from_slice(&name.id().0.to_le_bytes());
        push_state_behind(head, bytes, self.out);
    }

    /// The event has left an entity in this state, which comes with the bytes behind it.
    #[inline(always)]
    pub(super) fn change(&mut self, name: &Name, state: State<'_>) {
        let Some(short) = state.short() else { return self.change_exactly(name, state.get(), false) };
        self.changes += 1;
        let mut head = [PRESENT; CHANGE_HEAD_BYTES];
        head[..2].copy_from_slice(&name.domain().0.to_le_bytes());
        head[2..18].copy_from_slice(&name.id().0.to_le_bytes());
        // A copy of a fixed width is cheaper than one of the exact length.
        head[19] = state.mark;
        self.out.extend_from_slice(&head);
        let end = self.out.len() + usize::from(state.mark);
        self.out.extend_from_slice(short);
        self.out.truncate(end);
    }

    #[inline(always)]
    pub(super) fn finish(self) -> PieceAt {
        self.out[self.count_at] = self.changes;
        PieceAt { bytes: (self.out.len() - self.piece.from as usize) as u16, ..self.piece }
    }
}

/// Appends the piece of an outcome that has changed nothing.
pub(super) fn write_unchanged(outcome: &Outcome<'_>, out: &mut Vec<u8>) -> PieceAt {
    PieceWriter::begin(outcome, out).finish()
}

/// Appends the piece of an outcome with the changes of another piece, which begin with their number.
pub(super) fn write_with_changes(outcome: &Outcome<'_>, changes: &[u8], out: &mut Vec<u8>) -> PieceAt {
    let mut piece = PieceWriter::begin(outcome, out);
    piece.changes = changes[0];
    piece.out.extend_from_slice(&changes[1..]);
    piece.finish()
}

/// Appends what comes before the first piece of a stripe.
pub(super) fn write_preamble(stripe: &ChosenStripe, rules: &Rules, out: &mut Vec<u8>) {
    out.extend_from_slice(&stripe.ordered.hash.0);
    out.extend_from_slice(&rules.shard.0.to_le_bytes());
    let engine = stripe.versions.engine();
    let is_too_early = canary::armed(Canary::CorrectedAtOnce) && rules.domains.speaks().highest.is_trial();
    if engine.is_trial() || is_too_early {
        out.extend_from_slice(&engine.0.to_le_bytes());
    }
}

/// The changes of a piece, which begin with their number. Readers see no page of an index, so it skips those (A12).
pub(super) fn read_changes(changes: &[u8]) -> impl Iterator<Item = Change<'_>> {
    let mut rest = &changes[1..];
    core::iter::from_fn(move || {
        loop {
            let head: [u8; CHANGE_HEAD_BYTES] = rest.split_off(..CHANGE_HEAD_BYTES)?.try_into().ok()?;
            let [_, _, id @ .., present, length] = head;
            let state = take_state(length, &mut rest)?;
            if present < PAGE {
                return Some((EntityId(u128::from_le_bytes(id)), (present == 1).then_some(state)));
            }
        }
    })
}

/// Domain, id, whether the entity is present, and the first byte of the length of its state.
const CHANGE_HEAD_BYTES: usize = 20;

const PRESENT: u8 = 1;
const PAGE: u8 = 2;
const APPENDED: u8 = 4;
