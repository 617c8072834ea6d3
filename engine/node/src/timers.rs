//! The leader submits the events of entities that are due (T2 to T5). Each core does so for its own shards, as a client
//! would whose connection is gone: the events are ordinary, and nobody waits for their answers. The causes of
//! failed events go the same way (I12).

use alloc::vec::Vec;

use assize_domain::calls::due_call;
use assize_domain::{DomainRegistry, Payload};
use assize_shards::{DueEvent, Shard};
use assize_wire::canary::{self, Canary};
use assize_wire::event::encode_event;
use assize_wire::message::Order;
use assize_wire::submitters::Submitter;
use assize_wire::version::ENGINE;
use assize_wire::{Ballot, Hash, ShardId, StreamTime, failed};

use crate::admission::{Epoch, Piece, Usher};
use crate::clients::Clients;
use crate::limits::FULL_AGAIN_NS;
use crate::messages::{ConnectionId, ToControl};
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::output::{DueCall, Output};
use crate::standing::Standing;
use crate::storage::Room;

/// What one core keeps for that.
#[derive(Debug, Default)]
pub(crate) struct Firing {
    /// When it last fired. In another one, the events may have been turned away.
    epoch: Epoch,
    /// Batches so far. With the ballot that makes their keys unique.
    batches: u64,
    told: Option<u64>,
    /// The ballot that pauses began under.
    ballot: Ballot,
    /// When it next asks for a slot, while stream time is ahead of the clocks.
    tick_at: u64,
    /// When it may next log causes.
    causes_at: u64,
}

impl Firing {
    /// Keeps the shards' indexes up to date, and fires what is due. True if there may be more to do at once.
    pub(crate) fn step(
        &mut self,
        shards: &mut [Shard],
        (admission, clients, room): (&mut Usher, &mut Clients, &mut Room),
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let mut more: bool = false;
        let now: u64 = at.now.monotonic_ns;
        if core::mem::replace(&mut self.ballot, at.ballot) != at.ballot {
            shards.iter_mut().for_each(|shard| shard.timers.resume(u64::MAX));
        }
        let logs_causes = now >= self.causes_at;
        for (seat, shard) in shards.iter_mut().enumerate().filter(|_| at.quarantine.is_none()) {
            if logs_causes && has_causes(shard) && may_fire(admission, seat, at) {
                self.log_causes(shard, (admission, clients, room), at);
                more = true;
            }
            more |= shard.index_timers(INDEXED_TOGETHER);
            self.tell_trouble(shard, at, out);
            if shard.timers.is_empty() || !may_fire(admission, seat, at) {
                continue;
            }
            if at.chosen_time.0 > at.now.wall_ns + LOOK_AGAIN_NS && now >= self.tick_at {
                self.tick_at = now + LOOK_AGAIN_NS;
                out.send_control(at, ToControl::TimeWanted);
            }
            if shard.timers.wait_ns(at.time_to_come(), now) > 0 {
                more |= shard.timers.load_due(at.time_to_come(), &mut shard.store);
                continue;
            }
            let epoch: Epoch = admission.epoch(at);
            let elsewhere: bool = core::mem::replace(&mut self.epoch, epoch) != epoch;
            let most = FIRED_TOGETHER.min(clients.trusted_events() as usize);
            let mut due: Vec<DueEvent> = shard.fire_timers((at.time_to_come(), now), most, elsewhere);
            let calls = take_calls(&mut due, &admission.domains);
            if !calls.is_empty() {
                out.tell(Output::CallsDue(calls));
            }
            self.submit(NOBODY, shard.id(), &due, (admission, clients, room), at);
            more = true;
        }
        more
    }

    /// A cause that the log refuses, as at a full table of keys, goes again after the pause.
    #[cold]
    fn log_causes(&mut self, shard: &Shard, parts: (&mut Usher, &mut Clients, &mut Room), at: &Standing) {
        let event = |order: failed::Order<'_>| DueEvent {
            domain: ENGINE,
            payload: Payload { version: failed::ORDER_VERSION, bytes: order.encode() },
        };
        let events: Vec<DueEvent> = shard.failed.unlogged_causes().take(FIRED_TOGETHER).map(event).collect();
        self.causes_at = at.now.monotonic_ns + CAUSES_AGAIN_NS;
        self.submit(NOBODY, shard.id(), &events, parts, at);
    }

    /// Submits events of the leader's own to a shard of this core, for a connection that does not exist.
    pub(crate) fn submit(
        &mut self,
        connection: ConnectionId,
        shard: ShardId,
        events: &[DueEvent],
        (admission, clients, room): (&mut Usher, &mut Clients, &mut Room),
        at: &Standing,
    ) {
        let (events, count) = self.encode(shard, events, at);
        if count > 0 {
            let piece = Piece {
                request: 0,
                serial: admission.next_serial(),
                first: 0,
                count,
                events: &events,
                of: count,
                by: Submitter::default(),
                is_own: true,
                order: Order::Any,
                shard: None,
            };
            let (_, _, turned) =
                admission.submit(connection, &piece, room, at).expect("they were encoded here");
            clients.note_taken(connection, 0, count, &turned, at);
        }
    }

    /// When [`Firing::step`] has something to do though nothing came.
    pub(crate) fn next_due(&self, shards: &[Shard], admission: &Usher, at: &Standing) -> Option<u64> {
        let mut seats = shards.iter().enumerate();
        let causes = seats.any(|(seat, shard)| has_causes(shard) && may_fire(admission, seat, at));
        causes.then_some(self.causes_at).into_iter().chain(Firing::next_timer(shards, admission, at)).min()
    }

    fn next_timer(shards: &[Shard], admission: &Usher, at: &Standing) -> Option<u64> {
        let firing = shards
            .iter()
            .enumerate()
            .filter(|(seat, shard)| !shard.timers.is_empty() && may_fire(admission, *seat, at));
        let wait_ns =
            firing.map(|(_, shard)| shard.timers.wait_ns(at.time_to_come(), at.now.monotonic_ns)).min()?;
        // The wall clock may be set meanwhile, or a cold timer become due.
        Some(at.now.monotonic_ns + wait_ns.min(LOOK_AGAIN_NS))
    }

    /// The events under new keys of this shard, and how many they are. One that is too long is left out: it stays due.
    fn encode(&mut self, shard: ShardId, due: &[DueEvent], at: &Standing) -> (Vec<u8>, u32) {
        self.batches += 1;
        let unique: [u64; 5] =
            [at.routing.seed, at.ballot.to_raw(), shard.0.into(), self.batches, at.now.wall_ns];
        let first: u64 = u64::from_le_bytes(
            *Hash::of(unique.map(u64::to_le_bytes).as_flattened()).0.first_chunk().expect("32 bytes"),
        );
        let keys = (0..).map(|step: u64| at.routing.timer_key(first.wrapping_add(step)));
        let keys = keys.filter(|key| at.routing.shard_of_key(*key) == shard);
        let deadline: StreamTime = deadline(at.chosen_time, at.time_to_come(), at.ttl_ns());
        let (mut events, mut count): (Vec<u8>, u32) = (Vec::new(), 0);
        for (DueEvent { domain, payload }, key) in due.iter().zip(keys) {
            count += u32::from(
                encode_event(&mut events, key, deadline, *domain, payload.version, &payload.bytes).is_ok(),
            );
        }
        (events, count)
    }

    fn tell_trouble(&mut self, shard: &mut Shard, at: &Standing, out: &mut Outbox) {
        let now: u64 = at.now.monotonic_ns;
        if let Some(trouble) =
            shard.timers.take_trouble().filter(|_| self.told.is_none_or(|told| now >= told + FULL_AGAIN_NS))
        {
            self.told = Some(now);
            out.notify(Notice::TimerStuck(trouble));
        }
    }
}

/// A call's attempt is logged only once its destination has room for it, which the shell knows (I2).
fn take_calls(due: &mut Vec<DueEvent>, domains: &DomainRegistry) -> Vec<DueCall> {
    let mut calls = Vec::new();
    due.retain(|DueEvent { domain, payload }| {
        let entity = domains.newest_of(*domain).and_then(|known| due_call(payload, known));
        calls.extend(entity.map(|entity| DueCall { domain: *domain, entity }));
        entity.is_none()
    });
    calls
}

/// A deadline must lie after its slot's time, and within a TTL of it (W1). The clock may err either way, so it gets
/// half a TTL. But no new slot lies before `chosen`, and stream time that is ahead of the clocks moves in leaps (N25).
fn deadline(chosen: StreamTime, to_come: StreamTime, ttl_ns: u64) -> StreamTime {
    StreamTime(to_come.0.saturating_add(ttl_ns / 2).max(chosen.0.saturating_add(ttl_ns)))
}

fn has_causes(shard: &Shard) -> bool {
    shard.failed.unlogged_causes().len() > 0
}

/// One batch of a shard is under way at a time, so that timers leave room for clients.
fn may_fire(admission: &Usher, seat: usize, at: &Standing) -> bool {
    let takes_events = at.is_admitting() && !admission.is_paused && !admission.awaits_switch(at);
    takes_events
        && !(canary::armed(Canary::OneShardFired) && seat > 0)
        && !admission.seats[seat].owed().any(|(to, _)| to.connection == NOBODY)
}

/// No connection has this index.
const NOBODY: ConnectionId = ConnectionId { index: u32::MAX, generation: 0 };

const FIRED_TOGETHER: usize = 1000;

/// Records of one step (X12).
const INDEXED_TOGETHER: u32 = 512;

const LOOK_AGAIN_NS: u64 = 100_000_000;
const CAUSES_AGAIN_NS: u64 = 500_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn t2_a_deadline_outlasts_a_leap_of_half_a_ttl_and_lies_within_the_ttl() {
        let is_taken = |deadline: StreamTime, slot: u64| slot < deadline.0 && deadline.0 <= slot + 1_000;
        let ahead = deadline(StreamTime(9_000), StreamTime(9_000), 1_000);
        assert!([9_000, 9_500, 9_999].into_iter().all(|slot| is_taken(ahead, slot)), "{ahead}");
        let after_a_rest = deadline(StreamTime(2_000), StreamTime(9_000), 1_000);
        assert!([8_500, 9_000, 9_499].into_iter().all(|slot| is_taken(after_a_rest, slot)), "{after_a_rest}");
    }
}
