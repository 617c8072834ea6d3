//! One stripe of this shard on its way from the log to its outcomes, and the [`Way`] in which it runs.
//!
//! The plan is *dispatched* once the stripe is examined and all verdicts have come. That chooses the way, and sends a
//! claim or a parcel to each home of the mask. Stripes are dispatched in the order of their slots, so each home gets
//! the demands of one shard in that order (X1).
//!
//! Invariants:
//! * a stripe runs alone exactly if its shard takes no turns, and then it asks nobody;
//! * no stripe borrows or travels before all its events have a step, and all verdicts have come (W10);
//! * a stripe that reaches travels (A2).

use alloc::boxed::Box;
use alloc::vec::Vec;

use assize_wire::{ShardId, Slot};

use super::asks::{Asking, Asks};
use super::borrowing::Borrowing;
use super::carriers::{Serial, has_carriers};
use super::evaluate::Scratch;
use super::parcel::Parcel;
use super::rules::Rules;
use super::sheet::Sheet;
use super::stripe::ChosenStripe;
use super::travel::Travel;
use crate::counters::Counters;
use crate::exchange::{Buffers, Columns, Outbox, Rows};
use crate::sources::Sources;
use crate::work::Work;

/// One own stripe under way.
pub(crate) struct Plan {
    pub(crate) stripe: ChosenStripe,
    pub(super) sheet: Sheet,
    /// `None` if this shard owns all its keys.
    pub(crate) asks: Option<Asks>,
    pub(super) way: Way,
}

/// How the events of a stripe meet their entities. No outcome depends on that (X14).
pub(super) enum Way {
    /// The only shard runs the events on its records while it examines them (`alone.rs`).
    Alone,
    /// It is not known yet which events run.
    Undecided,
    /// The entities come to the stripe.
    Borrows(Box<Borrowing>),
    /// The events go to the entities.
    Travels(Box<Travel>),
}

/// The memory of stripes that have ended. It serves later ones, so that nothing is allocated for an event.
#[derive(Default)]
#[expect(clippy::vec_box, reason = "each box moves into a plan and back")]
pub(crate) struct Spares {
    sheets: Vec<Sheet>,
    borrowings: Vec<Box<Borrowing>>,
    travels: Vec<Box<Travel>>,
}

/// What dispatching uses and changes beside the plan.
pub(crate) struct Dispatch<'a> {
    pub(crate) rules: &'a Rules,
    pub(crate) sources: &'a mut Sources,
    pub(crate) spares: &'a mut Spares,
    pub(crate) counters: &'a mut Counters,
    pub(crate) outbox: &'a mut Outbox,
}

impl Plan {
    /// The plan of a stripe of which nothing is examined yet.
    pub(crate) fn new(
        stripe: ChosenStripe,
        asking: Option<Asking>,
        rules: &Rules,
        spares: &mut Spares,
    ) -> Plan {
        let asks = asking.map(|asking| {
            let events = ChosenStripe::contents_of(stripe.bytes(), stripe.events).events;
            Asks::new(asking, stripe.slot(), stripe.events, has_carriers(events))
        });
        let way = if rules.takes_turns { Way::Undecided } else { Way::Alone };
        Plan { stripe, sheet: spares.sheets.pop().unwrap_or_default(), asks, way }
    }

    pub(crate) fn slot(&self) -> Slot {
        self.stripe.slot()
    }

    /// Whether the examined stripe has something to send to its homes, now or once its verdicts have come.
    pub(crate) fn awaits_dispatch(&self) -> bool {
        match &self.way {
            Way::Undecided => true,
            Way::Travels(travel) => travel.is_between_rounds(),
            Way::Alone | Way::Borrows(_) => false,
        }
    }

    pub(crate) fn has_all_verdicts(&self) -> bool {
        self.asks.as_ref().is_none_or(Asks::has_all_verdicts)
    }

    /// Sends the stripe's claims, or its next round of parcels.
    pub(crate) fn dispatch(&mut self, dispatch: Dispatch<'_>) {
        let Dispatch { rules, sources, spares, counters, outbox } = dispatch;
        if let Way::Travels(travel) = &mut self.way {
            let asks = self.asks.as_mut().expect("only a serial stripe has several rounds");
            let mut serial = Serial { rules, stripe: &self.stripe, sheet: &mut self.sheet, asks, sources };
            travel.send_next_round(&mut serial, outbox);
        } else {
            self.way = self.set_out(rules, spares, outbox);
        }
        match &self.way {
            Way::Travels(travel) => counters.stripes_shipped += u64::from(travel.has_final_round_away()),
            _ => counters.stripes_borrowing += 1,
        }
    }

    /// Chooses the way, and sends its first messages.
    fn set_out(&mut self, rules: &Rules, spares: &mut Spares, outbox: &mut Outbox) -> Way {
        if let Some(asks) = &mut self.asks {
            asks.apply_verdicts(rules, &mut self.sheet);
        }
        let is_serial = self.asks.as_ref().is_some_and(Asks::is_serial);
        // A domain that names its entities is called once with all of them, so it needs them in one place.
        let must_borrow = self.sheet.has_wide_span || is_serial || !rules.ships;
        if must_borrow && !self.sheet.reaches {
            let mut borrowing = spares.borrowings.pop().unwrap_or_default();
            borrowing.claim(rules, &self.stripe, &self.sheet, is_serial, outbox);
            Way::Borrows(borrowing)
        } else {
            let mut travel = spares.travels.pop().unwrap_or_default();
            travel.send_first_round(rules, &self.stripe, &self.sheet, is_serial, outbox);
            Way::Travels(travel)
        }
    }

    /// A parcel has run at its home.
    pub(crate) fn take_pieces(&mut self, from: ShardId, parcel: Box<Parcel>) {
        let Way::Travels(travel) = &mut self.way else {
            panic!("shard {from} returns {parcel:?}, which is not away")
        };
        travel.take_back(from, parcel);
    }

    /// Rows have come from a home.
    pub(crate) fn take_grant(&mut self, from: ShardId, grant: &Columns<'_>) {
        self.way.borrowing().take_grant(from, grant);
    }

    /// The next rows that go back, and their home.
    pub(crate) fn poll_return(&mut self, buffers: &mut Buffers) -> Option<(ShardId, Rows)> {
        let Way::Borrows(borrowing) = &mut self.way else { return None };
        borrowing.poll_return(self.stripe.slot(), buffers)
    }

    /// What its own shard can do for the stripe until it has run. That is nothing unless it borrows.
    pub(crate) fn due(&self) -> Option<Work> {
        let Way::Borrows(borrowing) = &self.way else { return None };
        borrowing.due()
    }

    /// Runs at most so many events on borrowed entities, and says how many it has looked at.
    pub(crate) fn run(
        &mut self,
        events: usize,
        rules: &Rules,
        sources: &mut Sources,
        scratch: &mut Scratch,
    ) -> usize {
        let borrowing = self.way.borrowing();
        match &mut self.asks {
            Some(asks) if asks.is_serial() => {
                let mut serial =
                    Serial { rules, stripe: &self.stripe, sheet: &mut self.sheet, asks, sources };
                borrowing.run_serially(events, &mut serial, scratch)
            }
            _ => borrowing.run(
                events,
                rules,
                self.stripe.script(&self.sheet.steps, &self.sheet.names),
                scratch,
            ),
        }
    }

    /// One step of dividing a stripe that waits for rows. Says how many events it has looked at.
    pub(crate) fn divide(&mut self, events: usize) -> usize {
        self.way.borrowing().divide(events, &self.sheet.steps)
    }

    /// Whether every event that runs has left its piece here, so that the stripe can be composed.
    pub(crate) fn has_run(&self) -> bool {
        match &self.way {
            Way::Alone | Way::Undecided => false,
            Way::Borrows(borrowing) => borrowing.has_run(),
            Way::Travels(travel) => travel.has_run(),
        }
    }

    /// Ends a stripe that is composed. Its buffer is free for another stripe from here on.
    pub(crate) fn end(mut self, spares: &mut Spares) {
        self.sheet.clear();
        spares.sheets.push(self.sheet);
        match self.way {
            Way::Alone | Way::Undecided => {}
            Way::Borrows(mut borrowing) => {
                borrowing.end();
                spares.borrowings.push(borrowing);
            }
            Way::Travels(travel) => spares.travels.push(travel),
        }
    }

    /// Panics when a promise at the head of this file, or of a part of the plan, is broken.
    pub(crate) fn check_invariants(&self, rules: &Rules) {
        let slot = self.slot();
        self.sheet.check_invariants(rules.takes_turns);
        if let Some(asks) = &self.asks {
            asks.check_invariants();
        }
        assert_eq!(matches!(self.way, Way::Alone), !rules.takes_turns, "whether slot {slot} runs alone");
        if matches!(self.way, Way::Borrows(_) | Way::Travels(_)) {
            assert_eq!(self.sheet.steps.len(), self.stripe.events as usize, "the steps of slot {slot}");
            assert!(self.has_all_verdicts(), "W10: slot {slot} runs before its keys are judged");
        }
        match &self.way {
            Way::Alone => assert!(self.asks.is_none() && !self.sheet.reaches, "slot {slot} needs turns"),
            Way::Undecided => {}
            Way::Borrows(borrowing) => {
                assert!(!self.sheet.reaches, "A2: slot {slot} reaches, and borrows");
                borrowing.check_invariants(&self.sheet.steps);
            }
            Way::Travels(travel) => travel.check_invariants(&self.sheet.steps, self.stripe.mask),
        }
    }
}

impl Way {
    fn borrowing(&mut self) -> &mut Borrowing {
        let Way::Borrows(borrowing) = self else { panic!("the stripe does not borrow") };
        borrowing
    }
}
