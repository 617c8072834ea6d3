//! Outcomes and digest of a stripe, put together by index. That is when the Warden learns how events ended, so that a
//! duplicate finds the outcome of the first.
//!
//! The digest is blake3 over the manifest's hash, the shard (2 bytes), and the piece of each event (`evaluate.rs`).
//! From version 6 of the engine on the piece of a duplicate has one change, for what its key remembers: domain 0, the
//! key, and the first response or its check. What a version of the engine digests otherwise counts from the slot on in
//! which it is in force (V3).

use alloc::vec::Vec;

use assize_domain::Event;
use assize_wire::annex::{Change, Detail, Tag, Touched};
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::ListDigest;
use assize_wire::event::EVENT_HEADER_BYTES;
use assize_wire::large::take_state;
use assize_wire::limits::padded;
use assize_wire::outcome::{OUTCOME_HEADER_BYTES, Outcome};
use assize_wire::{EngineVersion, EntityId, Hash, Speaks};

use super::duplicate::{settle, settle_transaction};
use super::evaluate::{CHANGE_HEAD_BYTES, PAGE, Piece};
use super::plan::Step;
use super::transaction::{Ending, append};
use super::{Arbiter, Decision, Keys, Plan, Records, Rules, Sheet, Way};
use crate::prefetch::{AHEAD, prefetch, prefetch_stream};
use crate::shard::Counters;
use crate::{DuplicateResponse, Evaluated, Outcomes, Published};

/// Composes one stripe at a time, in steps.
#[derive(Default)]
pub(crate) struct Composer {
    /// What is digested, where its pieces begin, where the composed ones end, and how much of it is hashed.
    digested: Vec<u8>,
    head: usize,
    end: usize,
    hashed: usize,
    hasher: Option<ListDigest>,
    outcomes: Outcomes,
    duplicate_responses: Vec<DuplicateResponse>,
    touched: Vec<u8>,
    tags: Vec<u8>,
    /// Whether the digest covers the first responses of duplicates.
    checked: bool,
    /// Bytes that an event took in the last stripe: in the outcomes, in what is digested, and in the annex.
    event_bytes: [usize; 3],
    /// The last transaction that was not evaluated.
    unrun: Option<Ending>,
    /// Where the pieces of a transaction lie that has just run.
    pieces: Vec<Piece>,
    /// The next event that is evaluated gets a wrong outcome: a rehearsed fault.
    pub(crate) wrong_outcome: bool,
}

/// What composing asks and changes beside the plan.
pub(crate) struct Books<'a> {
    pub(crate) rules: &'a Rules,
    pub(crate) keys: Keys<'a>,
    pub(crate) counters: &'a mut Counters,
}

impl Composer {
    /// What a stripe's digest begins with.
    pub(super) fn write_head(rules: &Rules, plan: &Plan, out: &mut Vec<u8>) {
        out.extend_from_slice(&plan.ordered.hash.0);
        out.extend_from_slice(&rules.shard.0.to_le_bytes());
        let at_once = canary::armed(Canary::CorrectedAtOnce) && rules.domains.speaks() == Speaks::TRIAL;
        if plan.logic.engine() >= EngineVersion::TRIAL || at_once {
            out.extend_from_slice(&plan.logic.engine().0.to_le_bytes());
        }
    }

    /// Whether it is in the middle of a stripe.
    pub(crate) fn has_begun(&self) -> bool {
        self.head > 0
    }

    /// How many events of the stripe are composed.
    pub(crate) fn composed(&self) -> u32 {
        self.outcomes.count()
    }

    pub(crate) fn begin(&mut self, rules: &Rules, plan: &mut Plan) {
        let [outcome_bytes, piece_bytes, touched_bytes] =
            self.event_bytes.map(|bytes| bytes * (plan.events as usize + 1));
        self.outcomes = Outcomes::with_capacity(outcome_bytes);
        self.checked = plan.logic.engine() >= RESPONSES_COMPARED_FROM;
        self.touched.reserve(touched_bytes);
        self.tags.clear();
        self.digested.clear();
        self.digested.reserve(piece_bytes);
        Composer::write_head(rules, plan, &mut self.digested);
        (self.head, self.end, self.hashed) = (self.digested.len(), self.digested.len(), 0);
        if plan.sheet.has_run() == Some(true) {
            // The pieces lie as they are digested.
            core::mem::swap(&mut self.digested, &mut plan.sheet.ran);
        }
    }

    /// Composes so many more events of a stripe that has run, or all that are left.
    pub(crate) fn compose(&mut self, plan: &Plan, events: u32, books: &mut Books<'_>) {
        let (sheet, from) = (&plan.sheet, self.composed());
        let in_order = sheet.has_run() == Some(true);
        for index in from..plan.events.min(from.saturating_add(events)) {
            let (step, mut piece) = (&sheet.steps[index as usize], sheet.pieces[index as usize]);
            if !step.runs() {
                self.settle(plan, step, index, books);
                continue;
            }
            assert!(piece.bytes > 0, "event {index} has not run");
            prefetch_stream(&sheet.steps, index as usize);
            if sheet.way != Way::Borrows {
                // Each parcel's pieces lie in their order.
                [0, 64]
                    .into_iter()
                    .for_each(|line| prefetch_stream(sheet.ran_of(step), piece.from as usize + line));
            } else if let Some(later) = sheet.pieces.get(index as usize + AHEAD / 2) {
                let ran = if in_order { &self.digested } else { &sheet.ran };
                [0, 64, 128]
                    .into_iter()
                    .filter_map(|line| ran.get(later.from as usize + line))
                    .for_each(prefetch);
            }
            if let (Decision::Evaluate(seen), Keys::Own(warden)) = (step.decision, &books.keys) {
                warden.prefetch_behind(seen);
            }
            if !in_order {
                let from = core::mem::replace(&mut piece.from, self.end as u32);
                self.digested.extend_from_slice(&sheet.ran_of(step)[from as usize..][..piece.bytes.into()]);
            }
            self.take(sheet, step, piece, books);
        }
        self.note_tags(plan, &sheet.steps[from as usize..self.composed() as usize]);
        self.hash_some(books.rules.keeps_pieces || in_order);
    }

    /// Runs and composes the events that are examined, in one go. Their places are records.
    pub(crate) fn run(
        &mut self,
        plan: &Plan,
        arbiter: &mut Arbiter,
        mut records: Records<'_>,
        books: &mut Books<'_>,
    ) {
        let Plan { ordered, bytes, logic, sheet, .. } = plan;
        let stripe = (&**ordered, (**bytes).as_ref(), logic);
        let mut bench = arbiter.bench(books.rules, stripe, (&sheet.names, &sheet.places));
        for (index, step) in (sheet.first..).zip(&sheet.steps) {
            match step.decision {
                Decision::Evaluate(_) | Decision::Next => {
                    let piece = bench.run(step, index, &mut records, &mut self.digested);
                    self.take(sheet, step, piece, books);
                }
                Decision::Begin { count, .. } => {
                    let steps: &[Step] = &sheet.steps[(index - sheet.first) as usize..][..=count.into()];
                    let mut pieces: Vec<Piece> = core::mem::take(&mut self.pieces);
                    pieces.resize(steps.len(), Piece::NONE);
                    bench.run_transaction((steps, index), &mut records, &mut self.digested, &mut pieces);
                    self.take_all(sheet, steps, &pieces, books);
                    self.pieces = pieces;
                }
                Decision::Member { .. } => {}
                _ => self.settle(plan, step, index, books),
            }
        }
        self.note_tags(plan, &sheet.steps);
        self.hash_some(books.rules.keeps_pieces);
    }

    fn note_tags(&mut self, plan: &Plan, steps: &[Step]) {
        let payloads: &[u8] = (*plan.bytes).as_ref().get(EVENT_HEADER_BYTES..).unwrap_or_default();
        self.tags.extend(
            steps.iter().map(|step| Tag::of(payloads.get(step.offset as usize..).unwrap_or_default()).0),
        );
    }

    #[inline(never)]
    fn take_all(&mut self, sheet: &Sheet, steps: &[Step], pieces: &[Piece], books: &mut Books<'_>) {
        steps.iter().zip(pieces).for_each(|(step, piece)| self.take(sheet, step, *piece, books));
    }

    /// The next event was evaluated, and its piece lies in `digested`.
    #[inline(always)]
    fn take(&mut self, sheet: &Sheet, step: &Step, piece: Piece, books: &mut Books<'_>) {
        self.end = piece.from as usize + usize::from(piece.bytes);
        let bytes = &mut self.digested[piece.from as usize..self.end];
        if self.wrong_outcome {
            self.wrong_outcome = false;
            change_outcome(bytes);
        }
        let (outcome, changes) = bytes.split_at(OUTCOME_HEADER_BYTES + padded(piece.response_bytes.into()));
        if let Decision::Evaluate(seen) | Decision::Begin { seen, .. } = step.decision {
            let response = &outcome[OUTCOME_HEADER_BYTES..][..piece.response_bytes.into()];
            books.keys.decide(seen, piece.status, piece.reason, response, self.checked);
        }
        books.counters.endings.note(piece.status);
        let is_head: bool = matches!(step.decision, Decision::Begin { .. });
        if !is_head {
            books.counters.domains.note(step.domain, piece.status);
        }
        self.outcomes.push_encoded(outcome);
        if books.rules.detail != Detail::None {
            let first = (!is_head).then(|| sheet.names[step.entities_from as usize].id());
            write_touched(books.rules.detail, first, changes, &mut self.touched);
        }
    }

    /// The next event is the head or a member of a transaction that is not evaluated.
    fn settle_part(&mut self, plan: &Plan, step: &Step, index: u32, books: &mut Books<'_>) {
        let piece: Piece = if let Decision::Unrun(at) = step.decision {
            let (head, _) =
                Event::parse(&(*plan.bytes).as_ref()[step.offset as usize..]).expect("it was read before");
            let members: &[Step] = &plan.sheet.steps[(index - plan.sheet.first) as usize + 1..];
            let unrun = plan.sheet.unrun[usize::from(at)];
            let ending: Ending = settle_transaction((plan.slot(), index, &head), unrun, members, books);
            append(&self.unrun.insert(ending).of_head(&ending.summary.encode()), &mut self.digested)
        } else {
            let ending: Ending = self.unrun.expect("its head came before it");
            append(&ending.of_member((index - ending.index - 1) as u16, step.domain), &mut self.digested)
        };
        books.counters.endings.note(piece.status);
        let (_, outcome) = self.digested[self.end..].split_last().expect("a piece ends with its changes");
        self.outcomes.push_encoded(outcome);
        if books.rules.detail != Detail::None {
            write_touched(books.rules.detail, None, &[0], &mut self.touched);
        }
        self.end = self.digested.len();
    }

    /// The next event is not evaluated.
    #[inline(never)]
    fn settle(&mut self, plan: &Plan, step: &Step, index: u32, books: &mut Books<'_>) {
        if matches!(step.decision, Decision::Unrun(_) | Decision::Follows) {
            return self.settle_part(plan, step, index, books);
        }
        let (event, replies) = (((*plan.bytes).as_ref(), step, index), &plan.sheet.replies);
        let (status, response) =
            settle(&plan.ordered, event, replies, books, self.checked, &mut self.digested);
        books.counters.endings.note(status);
        self.duplicate_responses.extend(response);
        let replied = matches!(step.decision, Decision::OfSource(_, Some(_)));
        let length = OUTCOME_HEADER_BYTES + if replied { padded(size_of_val(&replies[0])) } else { 0 };
        let (outcome, changes) = self.digested[self.end..].split_at(length);
        self.outcomes.push_encoded(outcome);
        if books.rules.detail != Detail::None {
            write_touched(books.rules.detail, None, changes, &mut self.touched);
        }
        self.end = self.digested.len();
    }

    /// Hashes whole blocks while they are in the cache. Unless they are to be kept, the next ones take their place
    /// there.
    fn hash_some(&mut self, keeps: bool) {
        let through = self.end / HASHED_TOGETHER * HASHED_TOGETHER;
        if through > self.hashed {
            self.hasher.get_or_insert_default().add(&self.digested[self.hashed..through]);
            self.hashed = if keeps { through } else { 0 };
            if !keeps {
                self.digested.drain(..through);
                self.end -= through;
            }
        }
    }

    /// All events are composed.
    pub(crate) fn finish(&mut self, rules: &Rules, plan: &Plan) -> Published {
        let rest = &self.digested[self.hashed..];
        let digest = match &mut self.hasher {
            None => Hash::of(rest),
            Some(hasher) => {
                hasher.add(rest);
                hasher.hash()
            }
        };
        self.hasher = None;
        if plan.logic.engine() >= EngineVersion::V8 {
            assert_eq!(self.tags.len(), plan.events as usize, "U2: each event has a tag");
            // Empty entries go before them, so that a released reader takes no tag for an entry.
            self.touched.resize(self.touched.len().max(self.tags.len()), 0);
            self.touched.extend_from_slice(&self.tags);
        }
        let all = [self.outcomes.bytes().len(), self.digested.len(), self.touched.len()];
        self.event_bytes = all.map(|bytes| bytes / plan.events.max(1) as usize + 1);
        self.touched.resize(padded(self.touched.len()), 0);
        let from = core::mem::take(&mut self.head);
        let evaluated = match rules.keeps_pieces {
            true => Evaluated::behind(from, &mut self.digested),
            false => Evaluated::default(),
        };
        Published {
            slot: plan.slot(),
            shard: rules.shard,
            digest,
            time: plan.ordered.manifest.time,
            outcomes: core::mem::take(&mut self.outcomes),
            duplicate_responses: core::mem::take(&mut self.duplicate_responses),
            evaluated,
            touched: core::mem::take(&mut self.touched),
            submitters: plan.submitters().to_vec(),
        }
    }
}

/// What the outcome stream gets about an event's entities. `changes` are its piece behind the outcome.
fn write_touched(detail: Detail, first: Option<EntityId>, changes: &[u8], out: &mut Vec<u8>) {
    Touched::encode(first, (detail == Detail::States).then(|| changes_in(&changes[1..])), out);
}

/// All but those of pages.
fn changes_in(mut bytes: &[u8]) -> impl Iterator<Item = Change<'_>> {
    core::iter::from_fn(move || {
        loop {
            let head: [u8; CHANGE_HEAD_BYTES] = bytes.split_off(..CHANGE_HEAD_BYTES)?.try_into().ok()?;
            let [_, _, id @ .., present, length] = head;
            let state: &[u8] = take_state(length, &mut bytes)?;
            if present < PAGE {
                return Some((EntityId(u128::from_le_bytes(id)), (present == 1).then_some(state)));
            }
        }
    })
}

/// Gives the event whose piece this is another reason than it had: a rehearsed fault.
#[cold]
fn change_outcome(piece: &mut [u8]) {
    let (outcome, _) = Outcome::parse(piece).expect("it was encoded just now");
    let mut changed = Vec::new();
    Outcome { reason: outcome.reason ^ 1, ..outcome }.encode(&mut changed);
    piece[..changed.len()].copy_from_slice(&changed);
}

/// Before, a response that had decayed in the leader's memory left as a duplicate's answer (C2).
const RESPONSES_COMPARED_FROM: EngineVersion = EngineVersion(6);

/// Blake3 fills its vector registers only from many chunks that begin at such a boundary.
const HASHED_TOGETHER: usize = 128 << 10;
