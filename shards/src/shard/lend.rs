//! What stripes have of this home: claims taken, rows granted, rows given back, parcels run.

use alloc::boxed::Box;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::{ShardId, Slot};

use super::Shard;
use crate::arbiter::{Parcel, Queries, Records};
use crate::exchange::{Claim, ClaimWriter, Columns, Exchange};
use crate::registrar::TurnId;
use crate::{Name, Store};

/// What a stripe wants of this home.
#[derive(Clone)]
pub(super) enum Demand {
    Claim(Claim),
    Parcel(Box<Parcel>),
}

impl Demand {
    fn slot(&self) -> Slot {
        match self {
            Demand::Claim(claim) => claim.slot(),
            Demand::Parcel(parcel) => parcel.slot(),
        }
    }

    fn names(&self) -> &[Name] {
        match self {
            Demand::Claim(claim) => claim.names(),
            Demand::Parcel(parcel) => parcel.names(),
        }
    }
}

/// A turn that has the rows of some of its claim's names.
pub(super) struct Opening {
    turn: TurnId,
    claimant: ShardId,
    claim: Demand,
    joined: usize,
    /// Its rows below this one are known to be in memory.
    loaded: usize,
}

impl Opening {
    /// Whether it has all its rows, and only waits for loads.
    pub(super) fn is_joined(&self) -> bool {
        self.joined == self.claim.names().len()
    }
}

impl Shard {
    /// Sends a message. One to this shard itself arrives at once.
    pub(super) fn send(&mut self, to: ShardId, message: Exchange) {
        self.count_message(&message);
        match to == self.rules.shard {
            true => self.take_exchange(to, message),
            false => self.outbox.push_back((to, message)),
        }
    }

    /// Sends what came free. Returns go first: those to this shard itself set more free.
    pub(super) fn post(&mut self) {
        self.send_returns();
        while let Some(slot) = self.turns.granting() {
            let room = self.room_in(slot);
            let (claimant, rows) = self.turns.grant(room, &self.store.entities, &mut self.buffers);
            self.send(claimant, Exchange::Grant(rows));
        }
    }

    pub(super) fn take_exchange(&mut self, from: ShardId, message: Exchange) {
        self.count_message(&message);
        match message {
            Exchange::Claim(claim) => self.take_claim(from, Demand::Claim(claim)),
            Exchange::Share(share) => self.held.take_share(*share),
            Exchange::Parcel(parcel) if parcel.round.is_some_and(|round| !round.is_first) => {
                self.held.take_parcel(from, parcel)
            }
            Exchange::Parcel(parcel) => self.take_claim(from, Demand::Parcel(parcel)),
            Exchange::Pieces(parcel) => self.plan_of(parcel.slot()).sheet.take_pieces(from, *parcel),
            Exchange::Ask(ask) => self.slice.take_ask(from, ask),
            Exchange::Verdict(verdict) => self.take_verdict(from, *verdict),
            Exchange::Endings(endings) => self.slice.take_endings(from, endings),
            Exchange::Grant(rows) => {
                self.take_grant(from, &rows.open());
                self.buffers.give_rows(rows);
            }
            Exchange::Return(rows) => {
                self.take_return(from, &rows.open());
                self.buffers.give_rows(rows);
            }
        }
    }

    fn count_message(&mut self, message: &Exchange) {
        self.effort.messages += 1;
        if let Exchange::Grant(rows) | Exchange::Return(rows) = message {
            self.effort.moved += rows.open().states().len() as u64;
        }
    }

    /// A claim waits until its turn comes.
    fn take_claim(&mut self, from: ShardId, mut claim: Demand) {
        let is_known = |claim: &Demand| claim.slot().0 <= self.executed.0 + self.slots.len() as u64;
        if canary::armed(Canary::GrantOutOfOrder) && is_known(&claim) && self.opening.is_none() {
            let slot = claim.slot();
            self.begin_turn(
                slot,
                from,
                core::mem::replace(&mut claim, Demand::Claim(ClaimWriter::default().finish(slot))),
            );
        }
        self.claims[usize::from(from.0)].push_back(claim);
    }

    /// Goes on to the next turn at this home, once every earlier one is open (X1). False if it has to wait.
    pub(super) fn begin_next_turn(&mut self) -> bool {
        // The slice may wait for a stripe of the slot that it examines, and that stripe for its turn here.
        let is_examined: bool = self.turned < self.examined;
        if !self.slots.get(self.turned).is_some_and(|work| work.has_begun) || self.opening.is_some() {
            return false;
        }
        let is_last = |work: &super::SlotWork| work.next_stripe == work.ordered.manifest.stripes.len();
        let is_held: bool = self.held.turn.is_some()
            && !(canary::armed(Canary::CheckpointInHeldTurn) && is_last(&self.slots[self.turned]));
        if is_held || self.queries.allowance > 0 && self.queries.is_ready(&self.store.entities) {
            return false;
        }
        // Under load one held turn follows another, and only between two may the records become a cache.
        if self.rules.lends {
            self.turn_to_runs_when_due();
        }
        let is_alone = self.is_alone();
        let work = &mut self.slots[self.turned];
        let slot = work.ordered.manifest.slot;
        let Some(stripe) = work.ordered.manifest.stripes.get(work.next_stripe).filter(|_| !is_alone) else {
            if is_examined {
                self.turned += 1;
                self.checkpoint_turned(slot);
            }
            return is_examined;
        };
        let claimant = stripe.id.shard;
        if stripe.home_mask >> self.rules.shard.0 & 1 == 0 {
            work.next_stripe += 1;
            return true;
        }
        let Some(claim) = self.claims[usize::from(claimant.0)].pop_front() else { return false };
        assert!(
            claim.slot() == slot,
            "shard {claimant} claims for slot {}; slot {slot} is its next",
            claim.slot()
        );
        work.next_stripe += 1;
        (self.last_turn, self.queries.allowance) = (slot, Queries::ALLOWANCE);
        self.begin_turn(slot, claimant, claim);
        true
    }

    fn begin_turn(&mut self, slot: Slot, claimant: ShardId, claim: Demand) {
        let claim: Demand = match claim {
            Demand::Claim(claim) if claim.names().is_empty() => return self.buffers.give_claim(claim),
            Demand::Parcel(parcel) if parcel.round.is_some() => {
                self.work_of(slot).turns_open += 1;
                return self.held.take_parcel(claimant, parcel);
            }
            claim => claim,
        };
        self.work_of(slot).turns_open += 1;
        self.opening =
            Some(Opening { turn: self.turns.begin(slot, claimant), claimant, claim, joined: 0, loaded: 0 });
    }

    /// Finds the rows of so many names of the turn that is being opened.
    pub(super) fn step_turn(&mut self, names: u32) -> u32 {
        let Opening { turn, claim, joined, .. } = self.opening.as_mut().expect("a turn is being opened");
        let rest = &claim.names()[*joined..];
        // A miss costs several times what a hit does.
        let count =
            rest.len().min(if self.store.entities.cache.is_on { names.div_ceil(4) } else { names } as usize);
        self.turns.join(*turn, &rest[..count], &mut self.store.entities);
        *joined += count;
        self.end_opening();
        count as u32
    }

    /// The turn that is being opened gets its first grant, once it has all its rows and those are loaded (G10).
    pub(super) fn end_opening(&mut self) {
        let Shard { opening, turns, store: Store { entities, .. }, .. } = self;
        let is_open = |opening: &mut Opening| {
            let is_resident: bool = !entities.cache.is_on || canary::armed(Canary::LoadNotAwaited);
            opening.is_joined()
                && (is_resident || turns.is_loaded(opening.turn, &mut opening.loaded, entities))
        };
        let Some(Opening { turn, claimant, claim, .. }) = opening.take_if(is_open) else { return };
        match claim {
            Demand::Claim(claim) => {
                let rows = self.turns.opened(turn);
                self.counters.entities_lent += if claimant == self.rules.shard { 0 } else { u64::from(rows) };
                self.buffers.give_claim(claim);
            }
            Demand::Parcel(mut parcel) => {
                parcel.places.extend(self.turns.records(turn));
                self.parcels.push((turn, claimant, parcel));
            }
        }
    }

    /// The oldest parcel that has all its rows.
    pub(super) fn ready_parcel(&self) -> Option<usize> {
        self.parcels.iter().position(|(turn, ..)| self.turns.has_all(*turn))
    }

    /// Runs so many events of that one. After the last its rows pass on, and its pieces go back.
    pub(super) fn step_parcel(&mut self, events: u32) -> u32 {
        let at: usize = self.ready_parcel().expect("one is ready");
        let slot: Slot = self.parcels[at].2.slot();
        let (room, before) = (self.room_in(slot), self.store.entities.present());
        let (parcel, records) =
            (&mut self.parcels[at].2, Records { entities: &mut self.store.entities, room });
        if canary::armed(Canary::ParcelByLaterLogic) {
            parcel.stripe.iter_mut().for_each(|(.., logic)| *logic = self.logic);
        }
        let done: usize = parcel.run(events as usize, &self.rules, &mut self.arbiter, records);
        self.counters.events_hosted += done as u64;
        self.work_of(slot).entities_change += self.store.entities.present() as i64 - before as i64;
        if self.parcels[at].2.has_run() {
            let (turn, claimant, parcel) = self.parcels.remove(at);
            self.turns.release(turn, &mut self.store.entities);
            self.work_of(slot).turns_open -= 1;
            self.send(claimant, Exchange::Pieces(parcel));
        }
        done as u32
    }

    /// A stripe has had its last use of some entities. Whoever is next has them.
    fn take_return(&mut self, from: ShardId, returned: &Columns<'_>) {
        let (change, is_over) = self.turns.take_return(from, returned, &mut self.store.entities);
        let work = self.work_of(returned.slot);
        work.turns_open -= u32::from(is_over);
        work.entities_change += change;
    }
}

/// Held turns and queries. Both wait until every earlier turn is over, and then use the records themselves (A2, A6).
impl Shard {
    pub(super) fn is_between_turns(&self) -> bool {
        self.opening.is_none() && self.held.turn.is_none() && !(self.is_alone() && self.examining.is_some())
    }

    pub(super) fn is_held_turn_due(&self) -> bool {
        self.held.is_ready(&self.store.entities) && self.turns.under_way() == 0
    }

    pub(super) fn step_held(&mut self, work: u32) -> u32 {
        let (slot, _) = self.held.turn.expect("it is due");
        let (room, before, mut messages) = (self.room_in(slot), self.store.entities.present(), Vec::new());
        let records = Records { entities: &mut self.store.entities, room };
        let done: usize =
            self.held.run(work as usize, (&self.rules, &mut self.arbiter), records, &mut messages);
        self.work_of(slot).entities_change += self.store.entities.present() as i64 - before as i64;
        self.work_of(slot).turns_open -= u32::from(self.held.turn.is_none());
        messages.into_iter().for_each(|(to, message)| self.send(to, message));
        done as u32
    }

    pub(super) fn is_query_due(&self) -> bool {
        self.queries.is_ready(&self.store.entities)
            && self.is_between_turns()
            && self.turns.under_way() == 0
            && !self.store.is_starting()
    }

    pub(super) fn step_query(&mut self) -> u32 {
        self.queries.run(self.last_turn, (&self.rules, &self.logic), &mut self.store.entities) as u32
    }
}
