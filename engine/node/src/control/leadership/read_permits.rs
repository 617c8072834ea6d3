//! Reads that wait until what they read may be told: their slot is published, and this replica is known to lead still
//! (C8, P11).

use alloc::vec::Vec;

use assize_consensus::Docket;
use assize_wire::canary::{self, Canary};
use assize_wire::{Ballot, CoreId, Slot};

use super::Leadership;
use crate::messages::CoreMessage;
use crate::outbox::Outbox;

/// A read that waits.
pub(crate) struct Watcher {
    slot: Slot,
    core: CoreId,
    watch: u64,
    /// It waits for the slot alone.
    local: bool,
    /// How often the clock had been looked at when the state had been read: a lease counts at a later look.
    looks: u64,
    /// [`Docket::confirmed`](assize_consensus::Docket::confirmed) must have come this far; none while the lease may do.
    confirm: Option<u64>,
}

impl Leadership {
    /// It leads no more: whoever read as of a leader is being refused. Local reads only wait for their slot.
    pub(crate) fn forget_leading_watchers(&mut self) {
        self.watchers.retain(|watcher| watcher.local);
    }

    /// A core has read a state. It may be told once this replica has published it and, unless it is local, is known to
    /// lead still (C8).
    pub(crate) fn watch_read(
        &mut self,
        slot: Slot,
        core: CoreId,
        watch: u64,
        ballot: Option<Ballot>,
        docket: &mut Docket,
    ) {
        let looks = self.lease.looks();
        let Some(ballot) = ballot else {
            self.watchers.push(Watcher { slot, core, watch, local: true, looks, confirm: Some(0) });
            return;
        };
        if docket.ballot() != ballot || ballot == Ballot::NONE {
            // The asker is being told, and refuses it.
            return;
        }
        let confirm = match self.lease.is_held(ballot) {
            _ if docket.members().is_alone() => Some(0),
            true => None,
            false => Some(docket.confirm()),
        };
        self.watchers.push(Watcher { slot, core, watch, local: false, looks, confirm });
    }

    /// Reads of published slots are told if the lease is held at a look at the clock that came after the state was
    /// read.
    ///
    /// 1. The clock is looked at while the lease is held, and the thread stands still.
    /// 2. Others elect a leader, and answer an event.
    /// 3. The thread goes on and takes a read that was sent after that answer. By its old look the lease is held.
    ///
    /// Without a lease a majority is asked.
    pub(crate) fn allow_reads(&mut self, published: Slot, docket: &mut Docket, out: &mut Outbox) -> bool {
        let (ballot, confirmed) = (docket.ballot(), docket.confirmed());
        let ready = docket.is_ready_to_serve() || canary::armed(Canary::ServeUnready);
        let (leased, looks) = (ready && self.lease.is_held(ballot), self.lease.looks());
        let allowed = self.watchers.extract_if(.., |read| {
            let confirmed = read.confirm.is_some_and(|confirm| confirm <= confirmed);
            read.slot <= published && (confirmed || (leased && read.looks < looks))
        });
        let allowed: Vec<Watcher> = allowed.collect();
        let mut any = !allowed.is_empty();
        if !leased {
            for read in self.watchers.iter_mut().filter(|read| read.confirm.is_none()) {
                read.confirm = Some(docket.confirm());
                any = true;
            }
        }
        for Watcher { core, watch, .. } in allowed {
            out.send(core, CoreMessage::ReadAllowed { watch });
        }
        any
    }
}
