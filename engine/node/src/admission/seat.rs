//! One shard's place at the Usher: the stripes that wait to be sealed and those that are not published yet.
//!
//! Invariants:
//! 1. At most `window` stripes wait, and at most `window` are sealed and not chosen.
//! 2. `waiting_events` and `waiting_bytes` are the sums of the waiting stripes. The logs keep room by them.
//! 3. Those of its stripes, its queue, its cross events and its refusals hold.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_consensus::Offer;
use assize_wal::{BlockBuffer, BufferPool};
use assize_wire::manifest::StripeRef;
use assize_wire::message::Order;
use assize_wire::stripe::{STRIPE_HEADER_BYTES, StripeHead};
use assize_wire::submitters::{RUN_BYTES_MAX, Submitter};
use assize_wire::{Ballot, Hash, ShardId, StripeId};

use super::apart::Apart;
use super::held::{HeldStripe, HeldStripes};
use super::open_stripe::{Batch, OpenStripe, Run, add_to_runs};
use super::queue::{Queue, Queued};
use super::refusals::{Refusals, Rest};
use crate::limits::UsherLimits;
use crate::messages::{ConnectionRef, Reach};
use crate::stages::StripeStages;
use crate::standing::Standing;
use crate::storage::Promised;

/// A shard at its Usher. Events in the queue came after those in stripes.
#[derive(Debug)]
pub(crate) struct Seat {
    pub(crate) shard: ShardId,
    waiting: VecDeque<OpenStripe>,
    /// Bytes of the events and submitters of `waiting`.
    waiting_bytes: u64,
    /// Events of `waiting`.
    pub(super) waiting_events: u64,
    /// Events without a place in a stripe, first come, first served (B15). They are not promised anything.
    pub(super) queue: Queue,
    apart: Apart,
    pub(crate) held: HeldStripes,
    counter: u64,
    /// Stripes that were opened since this start.
    opened: u64,
    pub(super) refusals: Refusals,
}

/// A stripe that was just sealed: to be logged, and to be offered.
#[derive(Debug)]
pub(crate) struct Sealed {
    pub(crate) buffer: BlockBuffer,
    pub(crate) offer: Offer,
}

impl Seat {
    pub(crate) fn new(shard: ShardId) -> Seat {
        Seat {
            shard,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            waiting_events: 0,
            queue: Queue::default(),
            apart: Apart::default(),
            held: HeldStripes::default(),
            counter: 0,
            opened: 0,
            refusals: Refusals::default(),
        }
    }

    pub(crate) fn restart_counter(&mut self) {
        self.counter = 0;
    }

    /// Takes everything that waits to be sealed: this replica does not lead any more (P10). Returns who is to be told.
    pub(crate) fn take_waiting(&mut self) -> Vec<Run> {
        (self.waiting_bytes, self.waiting_events) = (0, 0);
        let mut runs: Vec<Run> = self.waiting.drain(..).flat_map(|open| open.runs).collect();
        for queued in self.queue.take_all().into_iter().chain(self.apart.parts.drain(..)) {
            queued.indexes().iter().for_each(|index| {
                add_to_runs(&mut runs, queued.connection, queued.request, *index);
            });
        }
        runs
    }

    /// What was admitted here and is not published.
    pub(crate) fn promised(&self) -> Promised {
        Promised { waiting_bytes: self.waiting_bytes, events: self.waiting_events + self.held.events() }
    }

    /// Those that are open or unpublished.
    pub(super) fn stripes(&self) -> usize {
        self.waiting.len() + self.held.len()
    }

    /// Who is to be answered, or refused, how many events.
    pub(crate) fn owed(&self) -> impl Iterator<Item = (ConnectionRef, u32)> {
        let runs = self.waiting.iter().flat_map(|open| &open.runs).chain(self.held.runs());
        let queued = self
            .queue
            .iter()
            .chain(&self.apart.parts)
            .map(|queued| (queued.connection, queued.indexes().len() as u32));
        runs.map(|run| (run.connection, run.events)).chain(queued)
    }

    /// Whether the next events of this submitter go into a list of submitters.
    pub(crate) fn lists(&self, by: Submitter) -> bool {
        !by.is_nobody() || self.waiting.back().is_some_and(|open| open.submitters.bytes() > 0)
    }

    pub(crate) fn is_drained(&self) -> bool {
        !self.has_unsealed() && self.held.len() == 0
    }

    /// Whether events wait: in open stripes, in the queue or apart.
    pub(super) fn has_unsealed(&self) -> bool {
        !self.waiting.is_empty() || !self.queue.is_empty() || !self.apart.parts.is_empty()
    }

    /// Whether its stripes fill up.
    pub(super) fn is_loaded(&self, stripe_events: u32) -> bool {
        self.promised().events >= u64::from(stripe_events.div_ceil(2))
    }

    pub(super) fn set_apart(&mut self, part: Queued) {
        self.apart.push(part, self.opened);
    }

    pub(super) fn release_apart(&mut self, stripe_events: u32, now: u64) -> bool {
        let is_due: bool = self.apart.is_due(self.opened, self.stripes(), stripe_events);
        if is_due {
            self.apart.parts.drain(..).for_each(|part| self.queue.push(part, now));
        }
        is_due
    }

    /// Whether one of so many more events may find the shard's table of keys full.
    pub(super) fn may_fill(&self, events: usize) -> bool {
        self.refusals.may_fill(self.promised().events + events as u64)
    }

    /// Whether the next events of a request may follow those that have their place (N17).
    pub(super) fn rest(&self, of: ConnectionRef, serial: u64) -> Rest {
        // Stripes leave in the order in which they were opened.
        let published: u64 = self.opened.saturating_sub(self.stripes() as u64);
        self.refusals.rest(of, serial, published)
    }

    /// Events that the log may refuse went into the stripe that [`Seat::confine`] has named.
    pub(super) fn note_risk(&mut self, of: ConnectionRef, request: u64, serial: u64, stripe: u64) {
        assert_eq!(stripe, self.opened, "N17: request {request} of {of:?} has left its one stripe");
        self.refusals.note_risk(of, request, serial, stripe);
    }

    /// The first ones in the queue, if they must not follow the earlier events of their request.
    pub(super) fn take_cut_off(&mut self) -> Option<Queued> {
        let first: &Queued = self.queue.iter().next()?;
        let is_cut_off: bool = self.rest(first.connection, first.batch.serial) == Rest::IsBusy;
        is_cut_off.then(|| self.queue.take_first()).flatten()
    }

    /// If the log may refuse a batch's events from `from` on: the number of the one stripe that they may enter (N17).
    /// That is a new one unless the open one has room for all, so that few requests have a rest.
    pub(super) fn confine(
        &mut self,
        batch: &Batch,
        from: usize,
        limits: &UsherLimits,
        at: &Standing,
    ) -> Option<u64> {
        let ends: &[u32] = &batch.ends[from..];
        // Stripes of other cores add keys to this slice, and no seat can count those.
        let is_shared: bool = at.routing.shards > 1;
        let is_at_risk: bool =
            Refusals::may_be_early(batch.deadline?, at) || is_shared || self.may_fill(ends.len());
        if !is_at_risk || batch.order == Order::Any {
            return None;
        }
        let Some(open) = self.waiting.back_mut() else { return Some(self.opened + 1) };
        let start: u32 = from.checked_sub(1).map_or(0, |last| batch.ends[last]);
        let bytes_max: usize = limits.stripe_bytes.saturating_sub(open.submitters.bytes_with(batch.by));
        open.is_closed |=
            open.reach.is_cross || open.fitting(ends, start, bytes_max, limits.stripe_events) < ends.len();
        Some(self.opened + u64::from(open.is_closed))
    }

    /// Takes as many of the events as there is room for, in order, and says how many. `ends` are the events' ends
    /// in `bytes`, in which the first one begins at `start`. If they are `one` transaction, it takes all or none.
    /// It opens no stripe after the one that they are `confined` to.
    #[allow(
        clippy::too_many_arguments,
        reason = "one call site a path; a struct would only rename the fields"
    )]
    pub(crate) fn admit(
        &mut self,
        pool: &mut BufferPool,
        limits: &UsherLimits,
        connection: ConnectionRef,
        request: u64,
        (indexes, one): (&[u32], bool),
        ends: &[u32],
        mut start: u32,
        bytes: &[u8],
        reach: Reach,
        by: Submitter,
        confined: Option<u64>,
        now: u64,
    ) -> usize {
        assert_eq!(indexes.len(), ends.len(), "indexes and ends of request {request}");
        let mut taken = 0;
        while taken < indexes.len() {
            let fits = self
                .waiting
                .back()
                .filter(|open| !open.is_closed && (open.events == 0 || open.reach.is_cross == reach.is_cross))
                .map_or(0, |open| {
                    let bytes_max = limits.stripe_bytes.saturating_sub(open.submitters.bytes_with(by));
                    match open.fitting(&ends[taken..], start, bytes_max, limits.stripe_events) {
                        // One above this core's limits gets a stripe of its own.
                        _ if one && open.events == 0 => indexes.len(),
                        fits if one && fits < indexes.len() => 0,
                        fits => fits,
                    }
                });
            if fits == 0 {
                if self.waiting.len() == limits.window || confined == Some(self.opened) {
                    break;
                }
                let needed: usize =
                    STRIPE_HEADER_BYTES + (ends[indexes.len() - 1] - start) as usize + 2 * RUN_BYTES_MAX;
                let capacity: usize = if one { needed.max(limits.stripe_bytes) } else { limits.stripe_bytes };
                self.waiting.push_back(OpenStripe::new(pool.take(capacity), now));
                self.opened += 1;
                continue;
            }
            let end = ends[taken + fits - 1];
            let Some(open) = self.waiting.back_mut() else { break };
            let part = &bytes[start as usize..end as usize];
            open.append(connection, request, &indexes[taken..taken + fits], part, reach);
            open.events_max = open.events_max.min(limits.stripe_events);
            let listed = open.submitters.bytes();
            open.submitters.push(by, fits as u16);
            self.waiting_bytes += (part.len() + open.submitters.bytes() - listed) as u64;
            self.waiting_events += fits as u64;
            taken += fits;
            start = end;
        }
        let is_cut = one && taken > 0 && taken < indexes.len();
        assert!(!is_cut, "O9: {taken} of a transaction's {} events have a place", indexes.len());
        taken
    }

    /// Whether a stripe of what waits is worth its slot while others are on their way: the disk then has work while
    /// they are evaluated. One that is not chosen yet may be followed by another one that is no smaller.
    fn overlaps(&self) -> bool {
        let follows = match self.held.last_unchosen() {
            Some(before) => self.held.len() == 1 && self.waiting_events >= u64::from(before),
            None => true,
        };
        follows && self.waiting_events >= OVERLAPPING_EVENTS
    }

    /// Whether full stripes wait, so that several are sealed together (B37).
    pub(super) fn gathers_full_stripes(&self) -> bool {
        self.waiting.len() > 1 && self.held.keep_evaluator_busy()
    }

    /// See [`super::Usher::seal`].
    pub(crate) fn seal(&mut self, ballot: Ballot, window: usize, now: u64) -> Option<Sealed> {
        // Whoever is alone waits for nothing. Under load events gather while the stripe before them is on its way:
        // there are fewer stripes, slots, system calls and requests to the disk, and so a shorter way.
        let full = self.waiting.len() > 1;
        let gathers = self.held.len() > 0 && !self.overlaps();
        if self.waiting.is_empty() || self.held.len() >= window || (!full && gathers) {
            return None;
        }
        let OpenStripe { mut buffer, events, reach, runs, submitters, accepted, .. } =
            self.waiting.pop_front()?;
        assert!(events > 0, "an empty stripe of shard {}", self.shard);
        let events_bytes = (buffer.payload_len() - STRIPE_HEADER_BYTES) as u32;
        let submitters = submitters.finish();
        buffer.extend_from_slice(&submitters);
        self.waiting_bytes -= u64::from(events_bytes) + submitters.len() as u64;
        self.waiting_events -= u64::from(events);
        self.counter += 1;
        let (home_mask, slices) = (reach.homes, reach.slices | u64::from(reach.slices != 0) << self.shard.0);
        let head =
            StripeHead { shard: self.shard, ballot, counter: self.counter, home_mask, events, events_bytes };
        buffer.payload_mut()[..STRIPE_HEADER_BYTES]
            .copy_from_slice(&head.encode_with_submitters(submitters.len()));
        let id = StripeId { shard: self.shard, hash: Hash(assize_lanes::hash(buffer.payload())) };
        let stages = StripeStages { events, accepted, sealed: now, ..StripeStages::default() };
        self.held.push_sealed(HeldStripe { id, runs, stages, durable: false, slot: None });
        let bytes = buffer.payload_len() as u32;
        let stripe = StripeRef { id, home_mask, slices, events, bytes };
        Some(Sealed { buffer, offer: Offer { ballot, stripe, in_docket_log: false } })
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self, window: usize) {
        let shard = self.shard;
        assert!(self.waiting.len() <= window, "{} stripes wait at shard {shard}", self.waiting.len());
        let mut events = 0;
        let mut bytes = 0;
        for open in &self.waiting {
            open.check_invariants();
            events += u64::from(open.events);
            bytes += (open.buffer.payload_len() - STRIPE_HEADER_BYTES + open.submitters.bytes()) as u64;
        }
        assert_eq!(self.waiting_events, events, "the events that wait at shard {shard}");
        assert_eq!(self.waiting_bytes, bytes, "the bytes that wait at shard {shard}");
        self.held.check_invariants(shard, window);
        self.queue.check_invariants();
        self.apart.check_invariants(self.opened);
        self.refusals.check_invariants(self.opened);
    }
}

/// With fewer events a slot costs more than it saves by overlapping with the one before.
const OVERLAPPING_EVENTS: u64 = 128;

#[cfg(test)]
mod tests {
    use assize_wire::Slot;

    use super::*;

    /// Events come, and a stripe of them is sealed if it may be.
    fn seal(seat: &mut Seat, events: u32) -> Option<Sealed> {
        let open = OpenStripe { events, ..OpenStripe::new(BlockBuffer::for_record(0), 0) };
        seat.waiting.push_back(open);
        seat.waiting_events += u64::from(events);
        seat.seal(Ballot::from_raw(1), 8, 0)
    }

    /// SealedAtPace
    #[test]
    fn a_stripe_follows_one_under_way_if_it_is_large_and_no_smaller() {
        for (before, events, is_chosen, follows) in [
            (1, 127, false, false),
            (1, 128, false, true),
            (200, 199, false, false),
            (200, 200, false, true),
            (200, 128, true, true),
            (200, 127, true, false),
        ] {
            let mut seat = Seat::new(ShardId(0));
            let first = seal(&mut seat, before).expect("nothing is under way").offer.stripe.id;
            if is_chosen {
                seat.held.choose(first, Slot(1), before, 0);
            }
            assert_eq!(seal(&mut seat, events).is_some(), follows, "{events} after {before}, {is_chosen}");
        }
    }

    /// The seat once eight stripes were chosen after `choice_ns`, and so many of them have run for these times.
    fn after_runs(choice_ns: u64, runs_ns: &[u64]) -> Seat {
        let mut seat = Seat::new(ShardId(0));
        for _ in 0..12 {
            seat.waiting
                .push_back(OpenStripe { events: 200, ..OpenStripe::new(BlockBuffer::for_record(0), 0) });
            seat.waiting_events += 200;
        }
        let mut slot = Slot::ZERO;
        while let Some(sealed) = seat.seal(Ballot::from_raw(1), 8, 0) {
            slot = slot.next();
            seat.held.choose(sealed.offer.stripe.id, slot, 200, choice_ns);
        }
        let mut now = choice_ns;
        for (slot, run_ns) in (1..).map(Slot).zip(runs_ns) {
            now += run_ns;
            seat.held.handle_evaluated(slot, now);
        }
        seat
    }

    #[test]
    fn b37_full_stripes_wait_only_while_the_chosen_ones_outlast_the_next_choice() {
        let gathers = |choice_ns, runs_ns: &[u64]| after_runs(choice_ns, runs_ns).gathers_full_stripes();
        assert!(gathers(3, &[4; 2]) && gathers(3, &[4; 5]));
        assert!(!gathers(0, &[4; 6]), "two are left");
        assert!(gathers(9, &[4; 2]) && !gathers(9, &[4; 3]), "a slow disk needs more of them");
        assert!(!gathers(20, &[4, 400]), "one slow run says nothing");
        let mut seat = after_runs(3, &[4; 2]);
        seat.waiting.truncate(1);
        assert!(!seat.gathers_full_stripes(), "one that is not full has its own pace");
    }

    /// SealedAtPace: a third one waits until the first of two is chosen.
    #[test]
    fn two_stripes_at_most_overlap_before_one_is_chosen() {
        let mut seat = Seat::new(ShardId(0));
        assert!(seal(&mut seat, 200).is_some() && seal(&mut seat, 200).is_some());
        assert!(seal(&mut seat, 200).is_none());
    }
}
