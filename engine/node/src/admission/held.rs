//! Who waits for a stripe: the clients whose events are in it, from its sealing until it is published. Its bytes are
//! with [`crate::storage`], and what it comes to with [`crate::execution`].
//!
//! Invariants:
//! 1. All stripes are of one shard, and `events` is their sum.
//! 2. At most a window of them is sealed and not chosen. Those have no slot, and their runs answer each event once.
//! 3. The chosen ones have ascending slots. Their runs answer each event once, or nobody waits for them.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use assize_wire::{ShardId, Slot, StripeId};

use super::backlog::Backlog;
use super::open_stripe::{Run, events_of};
use crate::stages::StripeStages;

/// A stripe that is not published yet.
#[derive(Debug)]
pub(crate) struct HeldStripe {
    pub(crate) id: StripeId,
    /// Who is to be answered, in the order of the events. Empty for a stripe that another replica sealed, or that was
    /// sealed before the last start.
    pub(crate) runs: Vec<Run>,
    pub(crate) stages: StripeStages,
    /// Whether it was reported durable.
    pub(crate) durable: bool,
    /// Set when it is chosen.
    pub(crate) slot: Option<Slot>,
}

/// A shard's stripes that are not published.
#[derive(Debug, Default)]
pub(crate) struct HeldStripes {
    /// Sealed here and not chosen, in the order of sealing, which is that of their slots if they get any.
    sealed: VecDeque<HeldStripe>,
    /// Chosen and not published, in slot order.
    chosen: VecDeque<HeldStripe>,
    /// Events of both.
    events: u64,
    backlog: Backlog,
}

impl HeldStripes {
    /// A stripe was sealed here.
    pub(crate) fn push_sealed(&mut self, stripe: HeldStripe) {
        self.events += u64::from(stripe.stages.events);
        self.sealed.push_back(stripe);
    }

    /// A stripe is chosen at `slot`: the one that was sealed here, or one of which only the bytes are known.
    pub(crate) fn choose(&mut self, id: StripeId, slot: Slot, events: u32, now: u64) {
        let own = self.sealed.iter().position(|stripe| stripe.id == id);
        let mut stripe = own.and_then(|at| self.sealed.remove(at)).unwrap_or_else(|| {
            self.events += u64::from(events);
            let stages = StripeStages { events, ..StripeStages::default() };
            HeldStripe { id, runs: Vec::new(), stages, durable: true, slot: None }
        });
        if own.is_some() {
            self.backlog.note_chosen(stripe.stages.sealed, now);
        }
        stripe.slot = Some(slot);
        stripe.stages.chosen = now;
        self.chosen.push_back(stripe);
    }

    /// Who is to be answered.
    pub(crate) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.sealed.iter().chain(&self.chosen).flat_map(|stripe| &stripe.runs)
    }

    /// Events of the last stripe that was sealed here, if it is not chosen yet.
    pub(crate) fn last_unchosen(&self) -> Option<u32> {
        self.sealed.back().map(|stripe| stripe.stages.events)
    }

    pub(crate) fn len(&self) -> usize {
        self.sealed.len() + self.chosen.len()
    }

    /// Events of all of them.
    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    /// A stripe is durable. Returns how long that took, unless it was not sealed here or nobody waits for it any more.
    pub(crate) fn handle_durable(&mut self, id: StripeId, now: u64) -> Option<u64> {
        let stripe = self.sealed.iter_mut().chain(&mut self.chosen).find(|stripe| stripe.id == id)?;
        stripe.stages.durable = now;
        (!core::mem::replace(&mut stripe.durable, true)).then(|| now - stripe.stages.sealed)
    }

    /// The stripe of this slot has run here, and waits for equal copies.
    pub(crate) fn handle_evaluated(&mut self, slot: Slot, now: u64) {
        if let Some(stripe) = self.chosen.iter_mut().rev().find(|stripe| stripe.slot == Some(slot)) {
            stripe.stages.evaluated = now;
            self.backlog.note_evaluated(stripe.stages.chosen, now);
        }
    }

    /// Whether the chosen ones are work enough until later stripes can follow them (B37).
    pub(super) fn keep_evaluator_busy(&self) -> bool {
        self.backlog.lasts(self.chosen.iter().rev().take_while(|stripe| stripe.stages.evaluated == 0).count())
    }

    /// Takes the stripe that was published at `slot`, the oldest one.
    pub(crate) fn take_published(&mut self, slot: Slot, now: u64) -> HeldStripe {
        let first = self.chosen.pop_front();
        let Some(mut stripe) = first.filter(|stripe| stripe.slot == Some(slot)) else {
            panic!("slot {slot} is published and its stripe is not the oldest held");
        };
        if stripe.stages.evaluated == 0 {
            // Nobody else is to compute the same: it waited for nothing.
            stripe.stages.evaluated = now;
            self.backlog.note_evaluated(stripe.stages.chosen, now);
        }
        self.events -= u64::from(stripe.stages.events);
        stripe
    }

    /// Takes the stripes that were sealed here and of which this is true: they get no slot any more (P10).
    pub(crate) fn take_sealed(&mut self, gone: impl Fn(StripeId) -> bool) -> Vec<HeldStripe> {
        let (gone, kept): (Vec<_>, Vec<_>) = self.sealed.drain(..).partition(|stripe| gone(stripe.id));
        self.sealed = kept.into();
        self.events -= gone.iter().map(|stripe| u64::from(stripe.stages.events)).sum::<u64>();
        gone
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self, shard: ShardId, window: usize) {
        let mut events = 0;
        for stripe in self.sealed.iter().chain(&self.chosen) {
            assert_eq!(stripe.id.shard, shard, "the shard of a held stripe");
            let is_foreign = stripe.slot.is_some() && stripe.runs.is_empty();
            assert!(is_foreign || events_of(&stripe.runs) == stripe.stages.events, "the runs of {stripe:?}");
            events += u64::from(stripe.stages.events);
        }
        assert_eq!(self.events, events, "the held events of shard {shard}");
        assert!(self.sealed.len() <= window, "{} stripes of shard {shard} are sealed", self.sealed.len());
        for stripe in &self.sealed {
            assert_eq!(stripe.slot, None, "{:?} is not chosen", stripe.id);
        }
        let mut before = None;
        for stripe in &self.chosen {
            assert!(stripe.slot > before, "shard {shard} holds slot {:?} behind {before:?}", stripe.slot);
            before = stripe.slot;
        }
    }
}
