//! A stripe that reaches *holds* its turns: a home runs nothing else until it has run the stripe's last parcel (A2).
//!
//! Each event or transaction goes to every home of its *span*. Mostly one round of parcels has all of them. A stripe
//! with carriers first asks its homes for room. If one has none, each carrier ends a round (K35).

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::ShardId;

use super::carriers::Decided;
use super::evaluate::Piece;
use super::plan::Step;
use super::{Parcel, Plan, Rules, Sheet, Way, homes_in};
use crate::exchange::{Buffers, ClaimWriter, Exchange};
use crate::sources::Sources;

/// What the parcel of a held turn says beside its events.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Round {
    pub(crate) is_first: bool,
    pub(crate) is_last: bool,
    /// On its way back: whether the home takes new entities in this slot (D5).
    pub(crate) has_room: bool,
}

/// How far a stripe with carriers is.
#[derive(Default)]
pub(super) struct Rounds {
    dealt: usize,
    lacks_room: bool,
    /// The carrier that has ended the last round.
    carrier: Option<Decided>,
}

impl Plan {
    /// Appends the first round.
    pub(super) fn hold_homes(
        &mut self,
        rules: &Rules,
        buffers: &mut Buffers,
        out: &mut Vec<(ShardId, Exchange)>,
    ) {
        let (is_last, sheet) = (!self.sheet.asks.is_serial, &mut self.sheet);
        sheet.rounds = Rounds::default();
        sheet.parcels.resize_with(rules.routing.shards.into(), Parcel::default);
        sheet.pieces.resize(sheet.steps.len(), Piece::NONE);
        sheet.deal(0..if is_last { sheet.steps.len() } else { 0 }, rules.routing.shards);
        self.send_round(Round { is_first: true, is_last, has_room: false }, buffers, out);
    }

    /// Appends the next one, once the last is back.
    pub(crate) fn next_round(
        &mut self,
        rules: &Rules,
        sources: &mut Sources,
        buffers: &mut Buffers,
        out: &mut Vec<(ShardId, Exchange)>,
    ) {
        self.sheet
            .rounds
            .carrier
            .take()
            .into_iter()
            .for_each(|carrier| carrier.commit(&mut self.sheet, sources));
        let (from, mut end) = (self.sheet.rounds.dealt, self.sheet.rounds.dealt);
        while end < self.sheet.steps.len() && self.sheet.rounds.carrier.is_none() {
            match self.decide_serially(end, rules, sources) {
                Some(decided) if decided.is_carrier && self.sheet.rounds.lacks_room => {
                    self.sheet.rounds.carrier = Some(decided)
                }
                Some(decided) => decided.commit(&mut self.sheet, sources),
                None => {}
            }
            end += 1;
        }
        self.sheet.rounds.dealt = end;
        self.sheet.deal(from..end, rules.routing.shards);
        self.send_round(
            Round { is_first: false, is_last: self.sheet.rounds.carrier.is_none(), has_room: false },
            buffers,
            out,
        );
    }

    fn send_round(&mut self, round: Round, buffers: &mut Buffers, out: &mut Vec<(ShardId, Exchange)>) {
        let (slot, mut away) = (self.slot(), 0);
        out.extend(homes_in(self.mask, self.sheet.parcels.len() as u16).map(|home| {
            let (parcel, home) = (&mut self.sheet.parcels[home], ShardId(home as u16));
            if parcel.steps.is_empty() && round.is_first && round.is_last {
                return (home, Exchange::Claim(ClaimWriter::new(buffers).finish(slot)));
            }
            away += 1;
            let stripe = Some((self.ordered.clone(), self.bytes.clone(), self.logic));
            (
                home,
                Exchange::Parcel(Box::new(Parcel {
                    slot,
                    stripe,
                    round: Some(round),
                    ..core::mem::take(parcel)
                })),
            )
        }));
        self.sheet.way = Way::Holds(away, round.is_last);
    }
}

impl Sheet {
    fn deal(&mut self, events: Range<usize>, shards: u16) {
        let Sheet { steps, names, homes, parcels, .. } = self;
        // The members of a transaction go where their head went, and lie within its names.
        let (mut span, mut names_end): (u64, usize) = (0, 0);
        for (index, step) in events.map(|index| (index as u16, &steps[index])).filter(|(_, step)| step.runs())
        {
            if step.entities > 0 {
                let mask =
                    |home: &u8| if *home == EVERYWHERE { u64::MAX >> (64 - shards) } else { 1 << home };
                (span, names_end) =
                    (homes[step.uses()].iter().fold(0, |span, home| span | mask(home)), step.uses().end);
            }
            for home in homes_in(span, shards) {
                let parcel: &mut Parcel = &mut parcels[home];
                parcel.names.extend_from_slice(&names[step.uses()]);
                let entities_from: u32 = step.entities_from - (names_end - parcel.names.len()) as u32;
                parcel.steps.push(Step { entities_from, ..*step });
                parcel.indexes.push(index);
                parcel.spans.push(span);
            }
        }
    }

    /// A parcel has run. The lowest home of a span speaks for all of it.
    pub(super) fn take_round(&mut self, from: ShardId, mut parcel: Parcel) {
        let Way::Holds(away @ 1.., is_last) = self.way else {
            panic!("shard {from} returns {parcel:?}, which is not away")
        };
        self.way = Way::Holds(away - 1, is_last);
        self.rounds.lacks_room |= parcel.round.is_some_and(|round| !round.has_room);
        for ((index, piece), span) in parcel.indexes.iter().zip(&parcel.pieces).zip(&parcel.spans) {
            if span.trailing_zeros() == u32::from(from.0) {
                self.pieces[usize::from(*index)] =
                    Piece { from: piece.from + self.ran.len() as u32, ..*piece };
            }
        }
        match self.ran.is_empty() {
            true => core::mem::swap(&mut self.ran, &mut parcel.ran),
            false => self.ran.extend_from_slice(&parcel.ran),
        }
        parcel.clear();
        self.parcels[usize::from(from.0)] = parcel;
    }
}

/// In place of a home: the event needs all of them (A1).
pub(super) const EVERYWHERE: u8 = u8::MAX;
