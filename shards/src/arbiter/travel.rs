//! The way of a stripe that *travels*: it deals its events to the homes of their entities, and takes their pieces back
//! (X14 to X16, A2). The field calls that function shipping.
//!
//! Each event or transaction goes to every home of its *span*. Only a stripe that reaches may have a span of several
//! homes. Each of those then writes the same piece, and that of the lowest counts.
//!
//! One *round* of parcels has all events, unless the stripe has carriers. Then a first, empty round asks the homes for
//! room. If one has none, each carrier ends a round, because the next event depends on whether it has found room (K35).
//! The carrier of a sweep always ends one, because the next event depends on whether it is applied (A21). Only its
//! *successors* go with it: the next carriers of that sweep. Their homes stop at the first event that is not applied.
//!
//! Invariants:
//! * `away` counts the parcels that are not here, and each of those is at a home of the mask;
//! * only a stripe that holds its turns has several rounds;
//! * when no parcel is away, each dealt event that runs has its piece, within the bytes of one home's parcel, unless
//!   the Composer has taken those.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::ShardId;

use super::carriers::{Decided, Serial, of_carried};
use super::parcel::{Needs, Parcel};
use super::piece::{PieceAt, write_preamble};
use super::rules::Rules;
use super::sheet::{Sheet, Step};
use super::stripe::{ChosenStripe, shards_in};
use crate::exchange::{Exchange, Outbox};

/// One stripe that travels.
#[derive(Default)]
pub(super) struct Travel {
    /// By home, its parcel, unless that is away.
    parcels: Vec<Option<Box<Parcel>>>,
    away: u32,
    /// By event, where its piece lies.
    pieces: Vec<ReturnedPiece>,
    /// Whether its parcels hold their turns, because the stripe reaches.
    holds: bool,
    /// The round that was sent most recently. It and the earlier ones have the events below `dealt`.
    round: Round,
    dealt: usize,
    /// A home has answered that it takes no new entities in this slot (D5).
    lacks_room: bool,
    /// This home runs every event. Its parcel's bytes begin with the preamble, so they are those of the digest.
    only_home: Option<usize>,
}

#[derive(Default)]
enum Round {
    /// It has no events, and asks the homes for room.
    Probe,
    /// It ends with this carrier and so many successors. They are committed when their pieces are back.
    UpToCarrier { carrier: Decided, successors: usize },
    /// It has all events that were left.
    #[default]
    Final,
}

/// A piece in the parcel of this home.
#[derive(Clone, Copy)]
struct ReturnedPiece {
    at: PieceAt,
    home: u8,
}

impl ReturnedPiece {
    /// Every home is lower.
    const NONE: ReturnedPiece = ReturnedPiece { at: PieceAt::NONE, home: u8::MAX };
}

/// Out.
impl Travel {
    /// Begins a stripe, and sends a parcel or an empty claim to each home of its mask.
    pub(super) fn send_first_round(
        &mut self,
        rules: &Rules,
        stripe: &ChosenStripe,
        sheet: &Sheet,
        is_serial: bool,
        outbox: &mut Outbox,
    ) {
        self.parcels.resize_with(rules.routing.shards.into(), || Some(Box::default()));
        for home in 0..self.parcels.len() {
            self.parcel(home).results.clear();
        }
        self.pieces.clear();
        self.pieces.resize(sheet.steps.len(), ReturnedPiece::NONE);
        self.holds = sheet.reaches;
        self.lacks_room = false;
        self.only_home = None;
        if is_serial {
            self.round = Round::Probe;
            self.dealt = 0;
            return self.send(stripe, stripe.mask, outbox);
        }
        self.round = Round::Final;
        let homes = match sheet.home_of_all() {
            Some(home) => self.deal_all_to(home.into(), sheet),
            None => self.deal(rules, sheet, 0..sheet.steps.len()),
        };
        let lowest = homes.trailing_zeros() as usize;
        if homes.is_power_of_two() && self.parcel(lowest).steps.len() == sheet.steps.len() {
            self.only_home = Some(lowest);
            write_preamble(stripe, rules, &mut self.parcel(lowest).results.bytes);
        }
        self.send(stripe, homes, outbox);
    }

    /// The previous round of a serial stripe is back. Every home holds its turn, so each gets a parcel of the next.
    pub(super) fn send_next_round(&mut self, serial: &mut Serial<'_>, outbox: &mut Outbox) {
        if let Round::UpToCarrier { carrier, successors } = core::mem::take(&mut self.round) {
            self.commit_carriers(carrier, successors, serial);
        }
        self.round = self.decide_round(serial);
        match self.round {
            Round::UpToCarrier { carrier: Decided { index, .. }, successors } => {
                self.deal(serial.rules, serial.sheet, self.dealt..index + 1);
                self.deal_successors(index, successors, serial);
            }
            _ => drop(self.deal(serial.rules, serial.sheet, self.dealt..serial.sheet.steps.len())),
        }
        self.send(serial.stripe, serial.stripe.mask, outbox);
    }

    /// Commits a carrier, and those of its successors that have run. The others are still to be decided.
    fn commit_carriers(&mut self, carrier: Decided, successors: usize, serial: &mut Serial<'_>) {
        let first = carrier.index;
        serial.commit(carrier, self.pieces[first].at);
        for index in (first + 1..=first + successors).take_while(|index| self.pieces[*index].at.is_written())
        {
            let successor = serial.decide(index).expect("A21: the event before it was applied");
            serial.commit(successor, self.pieces[index].at);
            self.dealt = index + 1;
        }
    }

    /// Adds so many successors of the carrier with this index to its parcels. They do not count as dealt until they
    /// have run.
    fn deal_successors(&mut self, index: usize, successors: usize, serial: &Serial<'_>) {
        if successors == 0 {
            return;
        }
        let carrier = &serial.sheet.steps[index];
        let span = serial.sheet.span_of(carrier, serial.rules.all_shards());
        for home in shards_in(span, u64::BITS as u16) {
            let parcel = self.parcel(home);
            parcel.ends_at_failure_from = Some(parcel.steps.len() - 1);
            for successor in &serial.sheet.steps[index + 1..][..successors] {
                parcel.add(&of_carried(successor, carrier.domain), serial.sheet);
            }
            parcel.note_span(span);
        }
    }

    /// Decides the next events of a serial stripe, up to the first one whose piece the others depend on.
    fn decide_round(&self, serial: &mut Serial<'_>) -> Round {
        for index in self.dealt..serial.sheet.steps.len() {
            match serial.decide(index) {
                Some(carrier) if carrier.is_of_sweep() => {
                    return Round::UpToCarrier { successors: serial.count_successors(&carrier), carrier };
                }
                Some(carrier) if carrier.is_carrier && self.lacks_room => {
                    return Round::UpToCarrier { carrier, successors: 0 };
                }
                Some(decided) => serial.commit(decided, PieceAt::NONE),
                None => {}
            }
        }
        Round::Final
    }

    /// Puts each of these events that runs into the parcel of each home of its span. Returns a bit for each such home.
    fn deal(&mut self, rules: &Rules, sheet: &Sheet, events: Range<usize>) -> u64 {
        let all_shards = rules.all_shards();
        let mut homes = 0;
        self.dealt = events.end;
        for step in sheet.steps[events].iter().filter(|step| step.starts_run()) {
            let span = sheet.span_of(step, all_shards);
            homes |= span;
            for home in shards_in(span, u64::BITS as u16) {
                let parcel = self.parcel(home);
                parcel.add(step, sheet);
                if sheet.reaches {
                    parcel.note_span(span);
                }
            }
        }
        homes
    }

    /// The same for a whole sheet, each of whose events runs at this home alone.
    fn deal_all_to(&mut self, home: usize, sheet: &Sheet) -> u64 {
        self.dealt = sheet.steps.len();
        let parcel = self.parcel(home);
        parcel.steps.extend_from_slice(&sheet.steps);
        parcel.names.extend_from_slice(&sheet.names);
        if sheet.reaches {
            parcel.note_span(1 << home);
        }
        1 << home
    }

    /// Sends these homes their parcels. Each other home of the mask gets an empty claim, so that it does not wait.
    fn send(&mut self, stripe: &ChosenStripe, homes: u64, outbox: &mut Outbox) {
        let needs = match self.holds {
            true => Needs::HeldTurn { is_final_round: matches!(self.round, Round::Final) },
            false => Needs::Rows,
        };
        for home in shards_in(stripe.mask, self.parcels.len() as u16) {
            let message = if homes >> home & 1 == 1 {
                let mut parcel = self.parcels[home].take().expect("its previous round is back");
                parcel.seal(stripe, needs);
                self.away += 1;
                Exchange::Parcel(parcel)
            } else {
                Exchange::Claim(outbox.empty_claim(stripe.slot()))
            };
            outbox.push(ShardId(home as u16), message);
        }
    }

    #[inline(always)]
    fn parcel(&mut self, home: usize) -> &mut Parcel {
        self.parcels[home].as_mut().expect("its previous round is back")
    }
}

/// Back.
impl Travel {
    /// A parcel has run at this home. Its pieces stay in it.
    pub(super) fn take_back(&mut self, from: ShardId, mut parcel: Box<Parcel>) {
        let home = from.0 as u8;
        assert!(
            self.parcels[usize::from(home)].is_none(),
            "shard {from} returns {parcel:?}, which is not away"
        );
        for (step, at) in parcel.steps.iter().zip(&parcel.results.pieces) {
            let piece = &mut self.pieces[usize::from(step.index)];
            if home < piece.home {
                *piece = ReturnedPiece { at: *at, home };
            }
        }
        self.lacks_room |= !parcel.has_room;
        parcel.empty();
        self.parcels[usize::from(home)] = Some(parcel);
        self.away -= 1;
    }

    pub(super) fn is_between_rounds(&self) -> bool {
        self.away == 0 && !matches!(self.round, Round::Final)
    }

    pub(super) fn has_final_round_away(&self) -> bool {
        self.away > 0 && matches!(self.round, Round::Final)
    }

    pub(super) fn has_run(&self) -> bool {
        self.away == 0 && matches!(self.round, Round::Final)
    }

    /// Whether the bytes of one parcel are those of the digest as they lie.
    pub(super) fn is_in_order(&self) -> bool {
        self.only_home.is_some()
    }

    /// Those bytes, which the Composer takes.
    pub(super) fn bytes_in_order(&mut self) -> Option<&mut Vec<u8>> {
        self.only_home.map(|home| &mut self.parcel(home).results.bytes)
    }

    /// Where the piece of an event lies that has run, and the buffer that has it.
    #[inline(always)]
    pub(super) fn piece(&self, index: usize) -> (PieceAt, &[u8]) {
        let ReturnedPiece { at, home } = self.pieces[index];
        let parcel = self.parcels.get(usize::from(home)).and_then(Option::as_ref);
        (at, &parcel.expect("the event has run").results.bytes)
    }

    /// Panics when a promise at the head of this file is broken for a stripe with these steps and this mask.
    pub(super) fn check_invariants(&self, steps: &[Step], mask: u64) {
        let away = || (0..self.parcels.len()).filter(|home| self.parcels[*home].is_none());
        assert_eq!(away().count(), self.away as usize, "parcels that are away");
        assert!(away().all(|home| mask >> home & 1 == 1), "X6: a parcel is outside the mask {mask:#b}");
        let is_final_round = matches!(self.round, Round::Final);
        assert!(self.holds || is_final_round, "K35: a stripe has several rounds, and holds no turn");
        assert!(!is_final_round || self.dealt == steps.len(), "the final round ends at event {}", self.dealt);
        if self.away == 0 {
            for step in steps[..self.dealt].iter().filter(|step| step.runs()) {
                let (at, bytes) = self.piece(step.index.into());
                let is_within = self.is_in_order() || at.end() <= bytes.len();
                assert!(at.is_written() && is_within, "X16: {step:?} has the piece {at:?}");
            }
        }
    }
}
