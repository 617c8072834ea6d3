//! The messages between shards: who gets each that comes, and when those that a step has written leave.
//!
//! A shard is a home and a slice for its own stripes, too. A message to itself takes the same way as any other, and
//! arrives at once.

use assize_wire::ShardId;

use super::Shard;
use super::home::Demand;
use crate::exchange::Exchange;

impl Shard {
    /// Hands a message to the part that it is for: the home, the slice, or the plan of an own stripe.
    pub(super) fn take_exchange(&mut self, from: ShardId, message: Exchange) {
        self.count_message(&message);
        match message {
            Exchange::Claim(claim) => {
                self.home.take_demand(from, Demand::Claim(claim), &mut self.window, &mut self.outbox)
            }
            Exchange::Parcel(parcel) => {
                self.home.take_demand(from, Demand::Parcel(parcel), &mut self.window, &mut self.outbox)
            }
            Exchange::Share(share) => self.home.take_share(*share),
            Exchange::Return(rows) => {
                self.home.take_return(from, &rows.open(), &mut self.window, &mut self.store.entities);
                self.outbox.buffers.give_rows(rows);
            }
            Exchange::Ask(ask) => self.slice.take_ask(from, ask),
            Exchange::Endings(endings) => self.slice.take_endings(from, endings),
            Exchange::Verdict(verdict) => self.own.take_verdict(from, *verdict),
            Exchange::Pieces(parcel) => self.own.plan_of(parcel.slot()).take_pieces(from, parcel),
            Exchange::Grant(rows) => {
                let grant = rows.open();
                self.own.plan_of(grant.slot).take_grant(from, &grant);
                if from != self.rules.shard {
                    self.counters.entities_borrowed += u64::from(grant.claimed);
                }
                self.outbox.buffers.give_rows(rows);
            }
        }
    }

    pub(super) fn send(&mut self, to: ShardId, message: Exchange) {
        self.count_message(&message);
        if to == self.rules.shard {
            self.take_exchange(to, message);
        } else {
            self.for_others.push_back((to, message));
        }
    }

    /// Sends what the last step has written.
    pub(super) fn send_outbox(&mut self) {
        while let Some((to, message)) = self.outbox.pop() {
            self.send(to, message);
        }
    }

    /// Sends the rows that have come free, in as few messages as possible. Returns go first, because those to this
    /// shard itself set more free.
    pub(super) fn send_rows(&mut self) {
        for at in 0..self.own.plans.len() {
            while let Some((home, rows)) = self.own.plans[at].poll_return(&mut self.outbox.buffers) {
                self.send(home, Exchange::Return(rows));
            }
        }
        while let Some((claimant, rows)) =
            self.home.poll_grant(&self.window, &self.store.entities, &mut self.outbox)
        {
            self.send(claimant, Exchange::Grant(rows));
        }
    }

    fn count_message(&mut self, message: &Exchange) {
        self.effort.messages += 1;
        if let Exchange::Grant(rows) | Exchange::Return(rows) = message {
            self.effort.moved += rows.open().states().len() as u64;
        }
    }
}
