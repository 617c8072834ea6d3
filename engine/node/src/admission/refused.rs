//! Events that get no slot here, since this replica does not lead any more (P10): their clients are told to go to the
//! leader with the same keys.

use alloc::vec::Vec;

use assize_wire::StripeId;
use assize_wire::outcome::Status;

use super::held::{HeldStripe, HeldStripes};
use super::submit::{Turned, write_turned};
use super::{Run, Usher};
use crate::messages::CoreMessage;
use crate::outbox::Outbox;
use crate::standing::Standing;

impl Usher {
    /// This replica does not lead any more. Stripes that are open, or that no slot held here names, are discarded;
    /// those that are `named` may be voided later.
    pub(crate) fn unlead(&mut self, named: &[StripeId], at: &Standing, out: &mut Outbox) {
        let mut runs = Vec::new();
        for seat in &mut self.seats {
            runs.extend(seat.take_waiting());
            let gone = seat.held.take_sealed(|id| !named.contains(&id));
            runs.extend(gone.into_iter().flat_map(|stripe| stripe.runs));
        }
        refuse(&runs, at, out);
    }

    /// Slots that named these stripes are void (P4): they are not chosen any more under the ballot they were sealed
    /// under.
    pub(crate) fn void(&mut self, ids: &[StripeId], at: &Standing, out: &mut Outbox) {
        let gone = self.seats.iter_mut().map(|seat| seat.held.take_sealed(|id| ids.contains(&id)));
        let runs: Vec<Run> = gone.flatten().flat_map(|stripe: HeldStripe| stripe.runs).collect();
        refuse(&runs, at, out);
    }

    /// Nobody is answered any more (C5).
    pub(crate) fn forget(&mut self) {
        for seat in &mut self.seats {
            drop(seat.take_waiting());
            seat.held = HeldStripes::default();
        }
    }
}

/// Tells clients that events were not taken here: their fate is open. Each by itself, since others of the same request
/// may be in stripes that stay and are answered later.
fn refuse(runs: &[Run], at: &Standing, out: &mut Outbox) {
    for of_one in runs.chunk_by(|run, next| (run.connection, run.request) == (next.connection, next.request))
    {
        let Run { connection, request, .. } = of_one[0];
        let indexes = of_one.iter().flat_map(|run| run.first..run.first + run.events);
        let turned = indexes.map(|index| Turned::new(index, Status::NotLeader));
        let turned: Vec<Turned> = turned.collect();
        let mut bytes = Vec::new();
        write_turned(&mut bytes, request, &turned, at.stream_time);
        let answered = turned.len() as u32;
        out.send(connection.core, CoreMessage::Frames { connection, answered, bytes });
    }
}
