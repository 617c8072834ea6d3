//! The **Usher**: takes events in, validates them, applies admission control, routes each to the shard that owns its
//! key and seals stripes. It never evaluates and never decides order.
//!
//! Invariants:
//! 1. While it leads, it seals under the highest ballot that it has had (P1).
//! 2. While it does not, no event waits to be sealed (P10).
//! 3. It forwards events only to the owner of their shard, which is another core.
//! 4. Those of its seats and of its other parts hold. Each stands at the head of its file.
//!
//! The contracts on an event's way cost the same for each piece of a request, however many events that has.

mod apart;
mod backlog;
mod forwarded;
mod group_commit;
mod held;
mod in_order;
mod open_stripe;
mod queue;
mod refusals;
mod refused;
mod seat;
mod stripe_bound;
mod submit;
mod transaction_size;
mod validation;

pub(crate) use open_stripe::{Batch, Run};
pub(crate) use submit::{Piece, Turned, check_form, write_turned};

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::{DomainRegistry, Entities};
use assize_shards::{PanicGuard, Published, Shard};
use assize_wal::{BlockBuffer, BufferPool};
use assize_wire::event::Event;
use assize_wire::message::Order;
use assize_wire::routing::Routing;
use assize_wire::{Ballot, CoreId, LogicVersions, ShardId};

use crate::layout::Layout;
use crate::limits::UsherLimits;
use crate::messages::CoreMessage;
use crate::standing::Standing;
use crate::storage::Promised;
pub(crate) use group_commit::GroupCommit;
pub(crate) use in_order::Epoch;
use in_order::Forwarders;
use seat::{Sealed, Seat};
pub(crate) use stripe_bound::StripeBound;

/// The Usher of one core.
pub(crate) struct Usher {
    core: CoreId,
    layout: Arc<Layout>,
    routing: Routing,
    pub(crate) domains: Arc<DomainRegistry>,
    /// What evaluates, as far as this core was told (R5). What is admitted may be evaluated by what comes next: then
    /// that has the last word.
    pub(crate) logic: LogicVersions,
    guard: Arc<dyn PanicGuard>,
    pub(crate) limits: UsherLimits,
    pub(crate) bound: StripeBound,
    pub(crate) group_commit: GroupCommit,
    /// A switch to a module waits for the events under way, so no new ones come in (Z8).
    pub(crate) is_paused: bool,
    /// The highest ballot under which stripes were sealed: none is under it, or a lower one, again (P1).
    ballot_max: Ballot,
    /// One for each shard of this core.
    pub(crate) seats: Vec<Seat>,
    /// Events that were told busy since this start.
    pub(crate) told_busy: u64,
    /// Requests of which this core has begun to take events.
    requests: u64,
    forwarders: Forwarders,
    cross_share: apart::CrossShare,
    pool: BufferPool,
    entities: Entities,
    /// Scratch of one request: its events by shard, and behind those the cross ones by shard.
    batches: Vec<Batch>,
    /// Messages to other cores.
    outgoing: VecDeque<(CoreId, CoreMessage)>,
}

impl Usher {
    pub(crate) fn new(
        core: CoreId,
        layout: Arc<Layout>,
        routing: Routing,
        domains: Arc<DomainRegistry>,
        guard: Arc<dyn PanicGuard>,
        logic: LogicVersions,
        (limits, bound): (UsherLimits, StripeBound),
    ) -> Usher {
        let shards = layout.shards();
        let owned = (0..shards).map(ShardId).filter(|shard| layout.owner(*shard) == core);
        let seats: Vec<Seat> = owned.map(Seat::new).collect();
        Usher {
            core,
            routing,
            domains,
            logic,
            guard,
            limits,
            ballot_max: Ballot::NONE,
            bound,
            group_commit: GroupCommit::default(),
            is_paused: false,
            told_busy: 0,
            requests: 0,
            forwarders: Forwarders::default(),
            pool: BufferPool::new(seats.len() * (limits.window + 2)),
            seats,
            entities: Entities::new(),
            cross_share: apart::CrossShare::default(),
            batches: (0..2 * shards).map(|_| Batch::default()).collect(),
            outgoing: VecDeque::new(),
            layout,
        }
    }

    /// This replica leads: stripes are sealed under `ballot` from here on.
    pub(crate) fn lead(&mut self, ballot: Ballot) {
        assert!(ballot > self.ballot_max, "ballot {ballot} is not above {}", self.ballot_max);
        self.ballot_max = ballot;
        self.seats.iter_mut().for_each(Seat::restart_counter);
    }

    /// What a seat's shard has come to: after each stripe that it publishes, and before this replica leads (N17).
    pub(crate) fn note_shard(&mut self, seat: usize, shard: &Shard) {
        self.seats[seat].refusals.note_keys_free(shard.keys_free());
    }

    /// A seat's stripe with these runs is published: a request whose event the log refused goes no further (N17).
    pub(crate) fn note_outcomes(&mut self, seat: usize, runs: &[Run], published: &Published) {
        self.seats[seat]
            .refusals
            .note_outcomes(runs, published.outcomes.iter().map(|outcome| outcome.status));
    }

    /// Whether so many more events may find a table of keys of this core full.
    pub(crate) fn may_fill(&self, events: u32) -> bool {
        self.seats.iter().any(|seat| seat.may_fill(events as usize))
    }

    /// The shard that takes all of a request with these events, if that is to stay whole (W8). That of its first key
    /// often owns the others, too, and then asks nobody.
    pub(crate) fn shard_for(&self, order: Order, events: &[u8]) -> Option<ShardId> {
        (order == Order::Whole).then_some(())?;
        let first: ShardId = self.routing.shard_of_key(Event::parse(events).ok()?.0.key());
        Some(self.seats.get(self.seat_index(first).unwrap_or(0)).map_or(first, |seat| seat.shard))
    }

    /// The home of a query and the entities that it names, or why it is invalid.
    pub(crate) fn route_query(
        &mut self,
        event: &Event<'_>,
    ) -> Result<(ShardId, &[assize_wire::EntityId]), u16> {
        Ok((validation::Validator::of(self).0.query(event)?, self.entities.as_slice()))
    }

    /// Queues the cross events that have waited enough (X17). True if there were any.
    pub(crate) fn release_apart(&mut self, now: u64) -> bool {
        self.seats
            .iter_mut()
            .fold(false, |any, seat| seat.release_apart(self.limits.stripe_events, now) | any)
    }

    /// The number by which other cores know the next request.
    pub(crate) fn next_serial(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }

    pub(crate) fn epoch(&self, at: &Standing) -> Epoch {
        Epoch { told_busy: self.told_busy, ballot: at.ballot }
    }

    /// What was admitted here and is not published.
    pub(crate) fn promised(&self) -> Promised {
        self.seats.iter().fold(Promised::default(), |all, seat| {
            let Promised { waiting_bytes, events } = seat.promised();
            Promised {
                waiting_bytes: all.waiting_bytes + waiting_bytes,
                events: all.events + events.min(self.bound.widest_in(seat.stripes())),
            }
        })
    }

    /// Whether its seats may seal now. They do that together, so that their stripes share a slot (B25).
    pub(crate) fn may_seal(&mut self, now: u64) -> bool {
        let waiting: u64 = self.seats.iter().map(|seat| seat.waiting_events).sum();
        let held: u64 = self.seats.iter().map(|seat| seat.held.events()).sum();
        self.group_commit.allows(waiting, waiting + held, now)
    }

    /// The index of the seat of `shard`, if this core owns it.
    pub(crate) fn seat_index(&self, shard: ShardId) -> Option<usize> {
        self.seats.iter().position(|seat| seat.shard == shard)
    }

    /// Seals the next stripe of a seat, if it is time: it has events, its previous stripe is published or the next one
    /// is full, and fewer than `window` are unpublished. A full one waits while the evaluator is far behind (B37).
    pub(crate) fn seal(&mut self, seat: usize, at: &Standing) -> Option<Sealed> {
        if at.ballot == Ballot::NONE {
            return None;
        }
        assert_eq!(at.ballot, self.ballot_max, "P1: the counters of stripes began under another ballot");
        // Several shards share their slots and writes anyway. Bursts of one of them would leave slots half empty.
        if self.routing.shards == 1 && self.seats[seat].gathers_full_stripes() {
            return None;
        }
        self.seats[seat].seal(at.ballot, self.limits.window, at.now.monotonic_ns)
    }

    /// A buffer for a record, a used one if there is one.
    pub(crate) fn take_buffer(&mut self, payload_bytes: usize) -> BlockBuffer {
        self.pool.take(payload_bytes)
    }

    /// A published stripe's buffer, to be used again.
    pub(crate) fn recycle(&mut self, buffer: Arc<BlockBuffer>) {
        self.pool.give(buffer);
    }

    /// Whether events wait for a place at a shard of this core.
    pub(crate) fn has_queue(&self) -> bool {
        self.seats.iter().any(|seat| !seat.queue.is_empty())
    }

    /// Whether requests wait with their clients.
    pub(crate) fn takes_nothing(&self, at: &Standing) -> bool {
        self.has_queue() || self.is_paused || self.awaits_switch(at)
    }

    /// Nothing is admitted under a version that this program only replays (V14). The leader's next slot switches, in a
    /// new cluster as in one with older data.
    pub(crate) fn awaits_switch(&self, at: &Standing) -> bool {
        at.is_admitting() && at.engine < self.domains.speaks().lowest
    }

    /// Whether a shard has told events `busy` for want of a place, and has placed none since.
    pub(crate) fn is_stuck(&self) -> bool {
        self.seats.iter().any(|seat| seat.queue.is_stuck())
    }

    /// When the next of them are to be told `busy`, or a small stripe has waited enough.
    pub(crate) fn queue_due(&self) -> Option<u64> {
        self.seats.iter().filter_map(|seat| seat.queue.gives_up_at()).chain(self.group_commit.due).min()
    }

    pub(crate) fn poll_message(&mut self) -> Option<(CoreId, CoreMessage)> {
        self.outgoing.pop_front()
    }

    /// Whether other cores are still to be told something.
    pub(crate) fn has_messages(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Whether a stripe is on its way.
    pub(crate) fn has_unpublished(&self) -> bool {
        self.seats.iter().any(|seat| seat.held.len() > 0)
    }

    /// Whether nothing that was admitted is waiting or unpublished.
    pub(crate) fn is_drained(&self) -> bool {
        self.outgoing.is_empty() && self.seats.iter().all(Seat::is_drained)
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(crate) fn check_invariants(&self, at: &Standing) {
        let leads = at.ballot != Ballot::NONE;
        assert!(!leads || at.ballot == self.ballot_max, "P1: {} after {}", at.ballot, self.ballot_max);
        for seat in &self.seats {
            assert!(leads || !seat.has_unsealed(), "P10: events wait at shard {} of a follower", seat.shard);
            seat.check_invariants(self.limits.window);
        }
        for (to, message) in &self.outgoing {
            if let CoreMessage::Forward { shard, .. } = message {
                let is_owner = *to == self.layout.owner(*shard) && *to != self.core;
                assert!(is_owner, "core {} forwards events of shard {shard} to core {to}", self.core);
            }
        }
        self.forwarders.check_invariants(self.told_busy);
        self.cross_share.check_invariants();
        self.group_commit.check_invariants();
        self.bound.check_invariants();
    }
}
