//! Composing: puts the outcomes and the digest of a stripe together, by index, wherever its events have run (X16).
//!
//! That is also when the Warden learns how each event has ended. A shard composes one stripe at a time, in the order of
//! the slots.

use alloc::vec::Vec;

use assize_wire::EntityId;
use assize_wire::annex::{Detail, Tag, Touched};
use assize_wire::event::EVENT_HEADER_BYTES;
use assize_wire::limits::padded;
use assize_wire::outcome::Outcome;
use assize_wire::stripe::Stripe;

use super::books::{Books, StripeBooks};
use super::digest::Digested;
use super::piece::{PieceAt, read_changes, write_unchanged};
use super::plan::{Plan, Way};
use super::rules::Rules;
use super::sheet::{Decision, Step};
use super::transaction::HeadOutcome;
use super::unrun;
use crate::prefetch::{AHEAD, prefetch, prefetch_behind, prefetch_spare, prefetch_stream};
use crate::{DuplicateResponse, Outcomes, Published};

/// Composes one stripe at a time, in steps.
#[derive(Default)]
pub(crate) struct Composer {
    pub(super) digested: Digested,
    outcomes: Outcomes,
    duplicate_responses: Vec<DuplicateResponse>,
    /// For the annex of the outcome stream: the entities of each event, and its tag.
    touched: Vec<u8>,
    tags: Vec<u8>,
    /// The last transaction that did not run. The outcomes of its members follow from it.
    unrun_head: Option<HeadOutcome>,
    last_sizes: EventSizes,
    /// The next event that has run gets a wrong outcome: a rehearsed fault.
    pub(crate) spoils_outcome: bool,
}

/// The bytes that an event has taken on average. The buffers of the next stripe get room by them.
#[derive(Clone, Copy, Default)]
struct EventSizes {
    outcome: usize,
    piece: usize,
    touched: usize,
}

impl Composer {
    /// Whether it is in the middle of a stripe.
    pub(crate) fn has_begun(&self) -> bool {
        self.digested.has_begun()
    }

    /// Whether each event of the stripe is composed.
    pub(crate) fn is_done(&self, plan: &Plan) -> bool {
        self.outcomes.count() == plan.stripe.events
    }

    /// Begins a stripe that has run, or that runs alone.
    pub(crate) fn begin(&mut self, rules: &Rules, plan: &mut Plan) {
        let events = plan.stripe.events as usize + 1;
        self.outcomes = Outcomes::with_capacity(events * self.last_sizes.outcome);
        self.touched.reserve(events * self.last_sizes.touched);
        self.tags.clear();
        self.digested.begin(&plan.stripe, rules, events * self.last_sizes.piece);
        if let Some(bytes) = bytes_in_order(&mut plan.way) {
            core::mem::swap(&mut self.digested.bytes, bytes);
        }
    }

    /// Composes so many more events of a stripe that has run, or all that are left. Says how many they were.
    pub(crate) fn compose(&mut self, plan: &mut Plan, events: u32, books: Books<'_>) -> u32 {
        let books = &mut books.open(&plan.stripe, &plan.sheet, plan.asks.as_mut());
        let from = self.outcomes.count();
        let through = plan.stripe.events.min(from.saturating_add(events));
        let steps = &plan.sheet.steps;
        for (index, step) in (from as usize..).zip(&steps[from as usize..through as usize]) {
            if !step.runs() {
                self.add_unrun(&steps[index..], books);
                continue;
            }
            prefetch_stream(steps, index);
            if let Decision::Run(seen) = step.decision {
                books.prefetch_behind(seen);
            }
            let piece = self.fetch_piece(&plan.way, index);
            assert!(piece.is_written(), "event {} has not run", step.index);
            self.add_ran(step, piece, books);
        }
        // Pieces that lie in order must stay where they are.
        let is_in_order = bytes_in_order(&mut plan.way).is_some();
        self.end_step(
            &steps[from as usize..through as usize],
            books.script.bytes,
            books.rules.keeps_pieces || is_in_order,
        );
        through - from
    }

    /// Brings the piece of the next event into the digested bytes, and says where it lies there.
    #[inline(always)]
    fn fetch_piece(&mut self, way: &Way, index: usize) -> PieceAt {
        match way {
            Way::Travels(travel) if travel.is_in_order() => {
                let (piece, _) = travel.piece(index);
                prefetch_behind(&self.digested.bytes, piece.from as usize..piece.end());
                piece
            }
            Way::Travels(travel) => {
                let (piece, buffer) = travel.piece(index);
                // The pieces of each parcel lie in their order.
                prefetch_behind(buffer, piece.from as usize..piece.end());
                self.digested.copy_in(piece, buffer)
            }
            Way::Borrows(borrowing) if borrowing.is_in_order() => {
                prefetch_piece(borrowing.pieces(), index + AHEAD / 2, &self.digested.bytes);
                borrowing.pieces()[index]
            }
            Way::Borrows(borrowing) => {
                prefetch_piece(borrowing.pieces(), index + AHEAD / 2, borrowing.bytes());
                self.digested.copy_in(borrowing.pieces()[index], borrowing.bytes())
            }
            Way::Alone | Way::Undecided => unreachable!("event {index} has not run"),
        }
    }

    /// The next event has run, and its piece lies in the digested bytes.
    #[inline(always)]
    pub(super) fn add_ran(&mut self, step: &Step, piece: PieceAt, books: &mut StripeBooks<'_>) {
        if self.spoils_outcome {
            self.spoil_outcome(piece);
        }
        if let Decision::Run(seen) | Decision::Head(seen) = step.decision {
            books.record_ending(seen, piece.status, piece.reason, piece.response(&self.digested.bytes));
        }
        let is_head = step.members > 0;
        if !is_head {
            books.counters.domains.note(step.domain, piece.status);
        }
        let names = books.script.names;
        self.add_outcome(piece, || (!is_head).then(|| names[step.first_use as usize].id()), books);
    }

    /// The next event, the first of `steps`, does not run.
    #[inline(never)]
    pub(super) fn add_unrun(&mut self, steps: &[Step], books: &mut StripeBooks<'_>) {
        let step = &steps[0];
        let out = &mut self.digested.bytes;
        let piece = match step.decision {
            Decision::UnrunHead(at) => {
                let head = unrun::head_outcome(steps, books.sheet.unrun[usize::from(at)], books);
                self.unrun_head.insert(head).write_head(out)
            }
            Decision::UnrunMember => {
                let head = self.unrun_head.expect("its head came before it");
                write_unchanged(&head.of_member(step.index - head.index as u16 - 1, step.domain), out)
            }
            _ => unrun::write_event(step, books, &mut self.duplicate_responses, out),
        };
        self.add_outcome(piece, || None, books);
    }

    /// Takes the outcome and the annex of the next event from its piece. The annex names the event's first entity.
    #[inline(always)]
    fn add_outcome(
        &mut self,
        piece: PieceAt,
        first_entity: impl FnOnce() -> Option<EntityId>,
        books: &mut StripeBooks<'_>,
    ) {
        let (outcome, changes) = piece.split(&self.digested.bytes);
        books.counters.endings.note(piece.status);
        self.outcomes.push_encoded(outcome);
        if books.rules.detail != Detail::None {
            write_touched(books.rules.detail, first_entity(), changes, &mut self.touched);
        }
        self.digested.note_composed(piece);
    }

    /// These steps of a stripe are composed. Without `keeps_pieces` their bytes may go.
    pub(super) fn end_step(&mut self, steps: &[Step], stripe: &[u8], keeps_pieces: bool) {
        let payloads = stripe.get(EVENT_HEADER_BYTES..).unwrap_or_default();
        let tag_of = |step: &Step| Tag::of(payloads.get(step.offset as usize..).unwrap_or_default()).0;
        self.tags.extend(steps.iter().map(tag_of));
        self.digested.hash_blocks(keeps_pieces);
    }

    /// All events are composed.
    pub(crate) fn finish(&mut self, rules: &Rules, plan: &Plan) -> Published {
        let stripe = &plan.stripe;
        if stripe.versions.engine().tags_outcomes() {
            assert_eq!(self.tags.len(), stripe.events as usize, "U2: each event has a tag");
            // Empty entries go before the tags, so that a released reader takes no tag for an entry.
            self.touched.resize(self.touched.len().max(self.tags.len()), 0);
            self.touched.extend_from_slice(&self.tags);
        }
        // A buffer that is a little too small would be copied into one of twice its size.
        let average = |bytes: usize| (bytes + bytes / 32) / stripe.events.max(1) as usize + 1;
        self.last_sizes = EventSizes {
            outcome: average(self.outcomes.bytes().len()),
            piece: average(self.digested.bytes.len()),
            touched: average(self.touched.len()),
        };
        self.touched.resize(padded(self.touched.len()), 0);
        let (digest, evaluated) = self.digested.finish(rules.keeps_pieces);
        rules.guard.note_evaluated(rules.shard, stripe.slot());
        Published {
            slot: stripe.slot(),
            shard: rules.shard,
            digest,
            time: stripe.time(),
            outcomes: core::mem::take(&mut self.outcomes),
            duplicate_responses: core::mem::take(&mut self.duplicate_responses),
            evaluated,
            touched: core::mem::take(&mut self.touched),
            submitters: Stripe::parse(stripe.bytes()).map_or(Vec::new(), |stripe| stripe.submitters.to_vec()),
        }
    }

    /// Gives the event whose piece this is another reason than it had.
    #[cold]
    fn spoil_outcome(&mut self, piece: PieceAt) {
        self.spoils_outcome = false;
        let bytes = &mut self.digested.bytes[piece.from as usize..];
        let (outcome, _) = Outcome::parse(bytes).expect("it was encoded just now");
        let mut spoilt = Vec::new();
        Outcome { reason: outcome.reason ^ 1, ..outcome }.encode(&mut spoilt);
        bytes[..spoilt.len()].copy_from_slice(&spoilt);
    }
}

/// The buffer of a stripe whose pieces lie as the digest needs them.
fn bytes_in_order(way: &mut Way) -> Option<&mut Vec<u8>> {
    match way {
        Way::Borrows(borrowing) if borrowing.is_in_order() => Some(borrowing.bytes_mut()),
        Way::Travels(travel) => travel.bytes_in_order(),
        _ => None,
    }
}

/// Asks for the first lines of the piece of a later event, if there is one.
#[inline(always)]
fn prefetch_piece(pieces: &[PieceAt], index: usize, buffer: &[u8]) {
    let Some(piece) = pieces.get(index) else { return };
    for line in [0, 64, 128] {
        if let Some(byte) = buffer.get(piece.from as usize + line) {
            prefetch(byte);
        }
    }
}

/// Appends what the outcome stream gets about an event's entities.
fn write_touched(detail: Detail, first: Option<EntityId>, changes: &[u8], out: &mut Vec<u8>) {
    prefetch_spare(out, if detail == Detail::States { changes.len() } else { 0 });
    Touched::encode(first, (detail == Detail::States).then(|| read_changes(changes)), out);
}
