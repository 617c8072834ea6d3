//! Parcels: the events of a stripe whose entities all have one home run there (X14 to X16).

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use assize_wire::{LogicVersions, ShardId, Slot};

use super::evaluate::Piece;
use super::holds::Round;
use super::plan::{Decision, Step};
use super::{Arbiter, Plan, Records, Rules, Sheet, homes_in};
use crate::exchange::{Buffers, ClaimWriter};
use crate::prefetch::prefetch;
use crate::{Exchange, Name, OrderedSlot, StripeBytes};

/// Some events of a stripe on their way to their home, and then their pieces on the way back.
#[derive(Clone, Default)]
pub struct Parcel {
    pub(super) slot: Slot,
    /// Until it has run. The home reads the events where they lie: nobody writes a sealed stripe.
    pub(crate) stripe: Option<(Arc<OrderedSlot>, StripeBytes, LogicVersions)>,
    pub(super) steps: Vec<Step>,
    /// Of each step, its index in the stripe.
    pub(super) indexes: Vec<u16>,
    pub(super) names: Vec<Name>,
    /// The record of each name.
    pub(crate) places: Vec<u32>,
    pub(super) ran: Vec<u8>,
    /// Of the steps that have run.
    pub(super) pieces: Vec<Piece>,
    /// Of a stripe that reaches: for each step, the homes that run it.
    pub(super) spans: Vec<u64>,
    pub(crate) round: Option<Round>,
}

impl Parcel {
    /// The stripe's slot.
    #[must_use]
    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// The entities of its events: a name for each use.
    #[must_use]
    pub fn names(&self) -> &[Name] {
        &self.names
    }

    pub(crate) fn has_run(&self) -> bool {
        self.stripe.is_none()
    }

    /// Runs so many more events on the records, and a transaction to its end. Says how many they were.
    pub(crate) fn run(
        &mut self,
        events: usize,
        rules: &Rules,
        arbiter: &mut Arbiter,
        mut records: Records<'_>,
    ) -> usize {
        let Parcel { stripe, steps, indexes, names, places, ran, pieces, .. } = self;
        let (ordered, bytes, logic) = stripe.as_ref().expect("it has not run");
        let (from, bytes): (usize, &[u8]) = (pieces.len(), (**bytes).as_ref());
        let mut bench = arbiter.bench(rules, (ordered, bytes, logic), (names, places));
        while pieces.len() < steps.len().min(from + events) {
            let at: usize = pieces.len();
            if let Some(later) = steps.get(at + EVENTS_AHEAD) {
                [0, 64]
                    .into_iter()
                    .filter_map(|line| bytes.get(later.offset as usize + line))
                    .for_each(prefetch);
                places[later.uses()]
                    .iter()
                    .take(2)
                    .for_each(|record| records.entities.prefetch_record(*record));
            }
            if let Decision::Begin { count, .. } = steps[at].decision {
                pieces.resize(at + 1 + usize::from(count), Piece::NONE);
                bench.run_transaction(
                    (&steps[at..], indexes[at].into()),
                    &mut records,
                    ran,
                    &mut pieces[at..],
                );
            } else {
                pieces.push(bench.run(&steps[at], indexes[at].into(), &mut records, ran));
            }
        }
        stripe.take_if(|_| pieces.len() == steps.len());
        pieces.len() - from
    }

    /// Its memory serves a later stripe.
    pub(super) fn clear(&mut self) {
        self.steps.clear();
        self.indexes.clear();
        self.names.clear();
        self.places.clear();
        self.ran.clear();
        self.pieces.clear();
        self.spans.clear();
        self.round = None;
    }
}

impl fmt::Debug for Parcel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the events {:?} of slot {}", self.indexes, self.slot)
    }
}

/// How the events of a stripe meet their entities (X14).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Way {
    /// It is not known yet which of them run.
    #[default]
    Open,
    Borrows,
    /// So many parcels have not come back.
    Ships(u32),
    /// The same of a stripe that reaches, and whether those are its last (A2).
    Holds(u32, bool),
}

impl Plan {
    /// Whether it is known which of its events run.
    pub(crate) fn has_verdicts(&self) -> bool {
        self.sheet.asks.awaited == 0
    }

    /// Appends a parcel or a claim for each home of the mask.
    pub(crate) fn dispatch(
        &mut self,
        rules: &Rules,
        buffers: &mut Buffers,
        out: &mut Vec<(ShardId, Exchange)>,
    ) {
        let (slot, shards, sheet) = (self.slot(), rules.routing.shards, &mut self.sheet);
        if sheet.asks.slices != 0 {
            sheet.asks.apply(rules, &mut sheet.steps, &mut sheet.unrun);
        }
        if sheet.reaches {
            return self.hold_homes(rules, buffers, out);
        }
        let homes = homes_in(self.mask, shards);
        if !rules.ships || sheet.asks.is_serial || sheet.has_cross {
            sheet.way = Way::Borrows;
            sheet.loans.begin(shards, self.mask, buffers);
            let Sheet { loans, homes: of_names, names, steps, asks, .. } = sheet;

            match asks.slices {
                0 => of_names
                    .iter()
                    .zip(&*names)
                    .enumerate()
                    .for_each(|(at, (home, name))| loans.need(*home, *name, at as u32)),
                // Events that were overruled have left their names behind.
                _ => steps
                    .iter()
                    .flat_map(Step::uses)
                    .for_each(|at| loans.need(of_names[at], names[at], at as u32)),
            }
            return out.extend(
                homes.map(|home| (ShardId(home as u16), Exchange::Claim(sheet.loans.claim(home, slot)))),
            );
        }
        sheet.pack(shards);
        sheet.way = Way::Ships(sheet.parcels.iter().filter(|parcel| !parcel.steps.is_empty()).count() as u32);
        out.extend(homes.map(|home| {
            let parcel: &mut Parcel = &mut sheet.parcels[home];
            if parcel.steps.is_empty() {
                return (ShardId(home as u16), Exchange::Claim(ClaimWriter::new(buffers).finish(slot)));
            }
            let stripe = Some((self.ordered.clone(), self.bytes.clone(), self.logic));
            (
                ShardId(home as u16),
                Exchange::Parcel(Box::new(Parcel { slot, stripe, ..core::mem::take(parcel) })),
            )
        }));
    }
}

impl Sheet {
    /// Deals the events that run to their homes.
    fn pack(&mut self, shards: u16) {
        self.parcels.resize_with(shards.into(), Parcel::default);
        self.pieces.resize(self.steps.len(), Piece::NONE);
        // The members of a transaction lie within the names of their head, and move as far as those.
        let mut moved: u32 = 0;
        for (index, step) in (0..).zip(&self.steps).filter(|(_, step)| step.runs()) {
            let parcel: &mut Parcel = &mut self.parcels[usize::from(self.homes[step.entities_from as usize])];
            if step.entities > 0 {
                moved = step.entities_from - parcel.names.len() as u32;
            }
            self.names[step.uses()].iter().for_each(|name| parcel.names.push(*name));
            parcel.steps.push(Step { entities_from: step.entities_from - moved, ..*step });
            parcel.indexes.push(index);
        }
    }

    /// A parcel has run.
    pub(crate) fn take_pieces(&mut self, from: ShardId, parcel: Parcel) {
        if parcel.round.is_some() {
            return self.take_round(from, parcel);
        }
        let Way::Ships(away @ 1..) = self.way else {
            panic!("shard {from} returns {parcel:?}, which is not away")
        };
        self.way = Way::Ships(away - 1);
        parcel
            .indexes
            .iter()
            .zip(&parcel.pieces)
            .for_each(|(index, piece)| self.pieces[usize::from(*index)] = *piece);
        self.parcels[usize::from(from.0)] = parcel;
    }

    /// Where the piece of an event lies that has run.
    #[inline(always)]
    pub(super) fn ran_of(&self, step: &Step) -> &[u8] {
        match self.way {
            Way::Ships(_) => &self.parcels[usize::from(self.homes[step.entities_from as usize])].ran,
            _ => &self.ran,
        }
    }
}

/// By how many events the bytes and records of an event are asked for ahead.
const EVENTS_AHEAD: usize = 12;
