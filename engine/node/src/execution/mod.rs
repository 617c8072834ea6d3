//! Chosen slots run in the shards of a core. Their digests are compared with those of peers, and what agrees is
//! released. This part never speaks with clients.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Execution`]: from a chosen slot to published outcomes |
//! | `work.rs` | which shard takes the next step |
//! | `chores.rs` | the shards' work on their disk |
//! | `pause.rs` | the pauses around long steps |
//! | `pending.rs` | chosen slots that the shards were not given yet |
//! | `digests.rs` | digests of a shard's peers, and questions for those that did not come |
//! | `old_digests.rs` | digests of slots that were published long ago |
//! | `first_difference.rs` | which event comes out differently on another replica |
//! | `keys_full.rs` | shards that take no new keys |
//! | `reads.rs` | states of entities that clients read |

mod chores;
mod digests;
mod first_difference;
mod keys_full;
mod old_digests;
mod pause;
mod pending;
mod reads;
mod work;

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::modules::Reply;
use assize_shards::{Published, ReadRequest, Rehearsal, Shard};
use assize_wal::BlockBuffer;
use assize_wire::canary::{self, Canary};
use assize_wire::message::Consistency;
use assize_wire::{Hash, ShardId, Slot, StripeId};

use crate::limits::UsherLimits;
use crate::messages::{ConnectionRef, CoreMessage, ReadPart};
use crate::outbox::Outbox;
use crate::standing::Standing;
use crate::storage::{OutcomeStream, Room};
use digests::CopiesAsked;
use keys_full::KeysFull;
use old_digests::OldDigests;
use pause::Pause;
use pending::Pending;
pub use pending::StripePayload;
pub(crate) use pending::{PendingSlot, PendingStripe, payload};
use reads::Reads;

/// The shards of one core, and what runs in them.
pub(crate) struct Execution {
    /// Ascending.
    pub(crate) shards: Vec<Shard>,
    pending: Pending,
    pub(crate) pause: Pause,
    /// How much the shards do in one step, in events.
    step_events: u32,
    /// The last slot that was given to them with enough events to be worth pauses.
    long_through: Slot,
    /// The seat that is asked first for a query. It moves on, so that no shard's queries keep another's out.
    queries_from: usize,
    /// As `shards`: stripes that were run and are not published, in slot order.
    running: Vec<VecDeque<Running>>,
    /// As `shards`.
    copies_asked: Vec<CopiesAsked>,
    /// As `shards`.
    old_digests: Vec<OldDigests>,
    reads: Reads,
    pub(crate) keys_full: KeysFull,
    chores: chores::Chores,
    rehearsal: Option<Rehearsal>,
    /// Of the shard of this index, the slot of the stripes that ran since the time was last told: they were evaluated
    /// by the next.
    just_ran: Vec<(usize, Slot)>,
    /// A peer that lacks more stripes than this is far behind.
    window: u64,
}

/// A stripe that a shard was given.
struct Running {
    slot: Slot,
    events: u32,
    names_bytes: usize,
    expected: Option<Hash>,
}

impl Execution {
    /// Shards that have executed through `executed`, which the whole replica has published.
    pub(crate) fn new(
        mut shards: Vec<Shard>,
        executed: Slot,
        rehearsal: Option<Rehearsal>,
        limits: &UsherLimits,
        step_events: u32,
    ) -> Execution {
        for shard in &mut shards {
            assert_eq!(shard.executed(), executed, "shard {} stands elsewhere than the others", shard.id());
        }
        if let Some(fault) = rehearsal {
            // One fault is enough: of the first shard.
            shards
                .iter_mut()
                .filter(|shard| shard.id() == ShardId(0))
                .for_each(|shard| shard.rehearse(fault));
        }
        Execution {
            pending: Pending::default(),
            running: shards.iter().map(|_| VecDeque::new()).collect(),
            copies_asked: shards.iter().map(|_| CopiesAsked::default()).collect(),
            old_digests: shards.iter().map(|_| OldDigests::default()).collect(),
            shards,
            reads: Reads::after(executed),
            keys_full: KeysFull::default(),
            chores: chores::Chores::default(),
            rehearsal,
            just_ran: Vec::new(),
            window: limits.window as u64,
            pause: Pause::default(),
            step_events,
            long_through: executed,
            queries_from: 0,
        }
    }

    /// The index of a shard that this core owns.
    pub(crate) fn seat_of(&self, shard: ShardId) -> usize {
        match self.shards.iter().position(|own| own.id() == shard) {
            Some(seat) => seat,
            None => panic!("shard {shard} is not of this core"),
        }
    }

    /// A shard that this core owns.
    pub(crate) fn shard(&mut self, shard: ShardId) -> &mut Shard {
        let seat: usize = self.seat_of(shard);
        &mut self.shards[seat]
    }

    /// A slot is chosen: its stripes here are to be run.
    pub(crate) fn handle_chosen(&mut self, slot: PendingSlot) {
        self.pending.push(slot);
    }

    /// A stripe's bytes were read back to be run.
    pub(crate) fn handle_bytes(&mut self, slot: Slot, shard: ShardId, buffer: BlockBuffer) {
        self.pending.bring(slot, shard, buffer);
    }

    /// A stripe had decayed and is durable again.
    pub(crate) fn handle_repaired(&mut self, id: StripeId, buffer: &Arc<BlockBuffer>) {
        self.pending.bring_repaired(id, buffer);
    }

    /// The stripe of this shard that a slot names which was not run yet.
    pub(crate) fn named(&self, slot: Slot, shard: ShardId) -> Option<StripeId> {
        self.pending.named(slot, shard)
    }

    /// Whether every slot that was chosen was run.
    pub(crate) fn has_run_all(&self) -> bool {
        self.pending.is_empty() && !self.shards.iter().any(Shard::examines)
    }

    /// A peer's checkpoint is taken over: none is taken after a slot that still waits.
    pub(crate) fn give_up_checkpoints(&mut self) {
        self.pending.give_up_checkpoints();
    }

    /// The next slot that the shards can be given: they have examined what they can, it has all its bytes, and the
    /// outcome stream surely takes what it and all that runs come to.
    pub(crate) fn next_ready<T: Copy>(
        &mut self,
        room: &mut Room,
        outcomes: &OutcomeStream<T>,
        at: &Standing,
    ) -> Option<PendingSlot> {
        let next = self.pending.first()?;
        let slot = next.ordered.manifest.slot;
        let stalled = matches!(self.rehearsal, Some(Rehearsal::Stall(from)) if slot >= from);
        let is_busy = self.shards.iter().any(Shard::examines);
        if is_busy || !next.is_complete() || stalled || !self.takes_outcomes(next, room, outcomes, at) {
            return None;
        }
        let mut next = self.pending.take_first()?;
        if canary::armed(Canary::KeysByWallClock) {
            Arc::make_mut(&mut next.ordered).manifest.time.0 = at.now.wall_ns;
        }
        Some(next)
    }

    /// Whether the outcome stream surely takes what a slot, and all that runs, come to. Where this replica leads it was
    /// seen to at admission; a follower, or one that replays, waits for room.
    fn takes_outcomes<T: Copy>(
        &self,
        next: &PendingSlot,
        room: &mut Room,
        outcomes: &OutcomeStream<T>,
        at: &Standing,
    ) -> bool {
        let slot = next.ordered.manifest.slot;
        // What was admitted before a restart was seen to then; what is stored already is not stored again.
        let stored = || next.stripes.iter().all(|stripe| outcomes.through(stripe.shard) >= slot);
        if at.members.is_alone() || stored() {
            return true;
        }
        let running = self.running.iter().flatten().map(|stripe| (stripe.events, stripe.names_bytes));
        room.takes_outcomes(
            running.chain(next.stripes.iter().map(|stripe| (stripe.events, stripe.names_bytes()))),
            self.runs_no_stripe(),
        )
    }

    /// Whether every stripe that the shards were given is published.
    pub(crate) fn runs_no_stripe(&self) -> bool {
        self.running.iter().all(VecDeque::is_empty)
    }

    /// Gives the shards a slot. They take their part of a checkpoint after it if it says so.
    pub(crate) fn run(&mut self, slot: PendingSlot) {
        let PendingSlot { ordered, checkpoint, stripes } = slot;
        if 4 * ordered.manifest.stripes.iter().map(|stripe| stripe.events).sum::<u32>() >= self.step_events {
            self.long_through = ordered.manifest.slot;
        }
        let mut stripes = stripes.into_iter().peekable();
        for (shard, running) in self.shards.iter_mut().zip(&mut self.running) {
            let own = stripes.next_if(|stripe| stripe.shard == shard.id());
            let names_bytes = own.as_ref().map_or(0, PendingStripe::names_bytes);
            let bytes = own.and_then(|PendingStripe { events, bytes, expected, .. }| {
                running.push_back(Running { slot: ordered.manifest.slot, events, names_bytes, expected });
                bytes
            });
            shard.handle_chosen(Arc::clone(&ordered), bytes, checkpoint);
        }
    }

    /// Sends what a shard has to say to others, of this replica and of its peers. True if it said anything here.
    pub(crate) fn send(&mut self, seat: usize, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = false;
        let from = self.shards[seat].id();
        while let Some((to, message)) = self.shards[seat].poll_exchange() {
            out.send(at.layout.owner(to), CoreMessage::Exchange { from, to, message });
            any = true;
        }
        self.send_copies(seat, out);
        any
    }

    /// The next published stripe of a shard, and the digest that it had before a restart.
    pub(crate) fn poll_published(&mut self, seat: usize) -> Option<(Published, Option<Hash>)> {
        let published = self.shards[seat].poll_published()?;
        let slot = published.slot;
        let first = self.running[seat].pop_front().filter(|running| running.slot == slot);
        let Some(Running { expected, .. }) = first else {
            panic!("slot {slot} is published and its stripe is not the oldest that runs");
        };
        Some((published, expected))
    }

    /// Through this slot all stripes of a shard were run and published.
    pub(crate) fn published_through(&self, seat: usize) -> Slot {
        let (first, executed) = (self.running[seat].front(), self.shards[seat].executed());
        first.map_or(executed, |first| executed.min(Slot(first.slot.0 - 1)))
    }

    /// Likewise, of every shard of this core.
    pub(crate) fn all_published_through(&self) -> Slot {
        (0..self.shards.len()).map(|seat| self.published_through(seat)).min().unwrap_or(Slot(u64::MAX))
    }

    /// Of the shard of this index, the slot of each stripe that ran since this was last asked.
    pub(crate) fn take_just_ran(&mut self) -> impl Iterator<Item = (usize, Slot)> {
        self.just_ran.drain(..)
    }

    /// Somebody reads entities of a shard.
    pub(crate) fn read(&mut self, part: ReadPart, at: &Standing) {
        let ReadPart { home, asker, consistency, entities, query } = part;
        let ballot = (consistency == Consistency::Linearizable).then_some(at.ballot);
        let token = self.reads.begin(asker, ballot);
        let seat = self.seat_of(home);
        let read = ReadRequest { token, entities };
        match query {
            Some(query) => self.shards[seat].handle_query(&read, *query, at.time_to_come()),
            None => self.shards[seat].handle_read(read),
        }
    }

    /// Reads entities of the catalog. The reply waits for no peer: hashes check a module, and a start needs it first.
    pub(crate) fn read_catalog(&mut self, ask: u64, ids: &[assize_wire::EntityId]) {
        self.shard(ShardId(0)).read_catalog(CATALOG_READS + ask, ids);
    }

    /// What modules have spent for the slots of this core.
    pub(crate) fn fuel_spent(&self) -> u64 {
        self.shards.iter().map(Shard::fuel_spent).sum()
    }

    /// A connection is gone: its queries that have not ended are dropped (B28).
    pub(crate) fn abandon_queries(&mut self, connection: ConnectionRef, out: &mut Outbox) {
        for shard in &mut self.shards {
            let is_its =
                |token| self.reads.asker_of(token).is_some_and(|asker| asker.connection == connection);
            for token in shard.drop_queries(is_its) {
                self.reads.take_dropped(token).abandon(out);
            }
        }
    }

    /// The parts of reads that have not ended here: whose each is, and what it has reserved.
    pub(crate) fn reads_kept(&self) -> impl Iterator<Item = (ConnectionRef, usize)> {
        self.reads.askers().map(|asker| (asker.connection, asker.reserved))
    }

    /// Answers what a shard has read. True if there was anything.
    pub(crate) fn answer_reads(&mut self, seat: usize, at: &Standing, out: &mut Outbox) -> bool {
        let mut any = false;
        while let Some(answer) = self.shards[seat].poll_read() {
            match answer.token.checked_sub(CATALOG_READS) {
                Some(ask) => out.reply(ask, Reply::States(states_in_order(answer))),
                None => self.reads.answer(answer, at, out),
            }
            any = true;
        }
        any
    }

    /// The whole replica has published through this slot.
    pub(crate) fn handle_published_through(&mut self, slot: Slot) {
        self.reads.handle_published_through(slot);
    }

    /// What was read may be told.
    pub(crate) fn release_read(&mut self, watch: u64, out: &mut Outbox) {
        self.reads.release(watch, out);
    }

    /// This replica leads no more.
    pub(crate) fn unlead(&mut self, at: &Standing, out: &mut Outbox) {
        self.reads.refuse_leading(at, out);
    }

    /// This replica is in doubt (C5): nothing more is run, and nobody is told anything.
    pub(crate) fn stop(&mut self) {
        self.pending.give_up();
        self.running.iter_mut().for_each(VecDeque::clear);
        self.reads.forget();
    }
}

pub(crate) fn states_in_order(mut answer: assize_shards::ReadAnswer) -> Vec<Option<Vec<u8>>> {
    answer.states.sort_by_key(|(index, _)| *index);
    answer.states.into_iter().map(|(_, state)| state).collect()
}

/// The tokens of clients' reads count up from 0, and those of the catalog from here.
const CATALOG_READS: u64 = 1 << 63;
