//! The shards' work on their disk (G3, G4, G11, G15, G19, G21): which of it is due, and how fast it goes.

use alloc::vec;
use alloc::vec::Vec;

use assize_shards::disk::Damage;
use assize_shards::{Name, Shard};
use assize_wire::canary::{self, Canary};
use assize_wire::peer::{ShardMessage, ShardNews};
use assize_wire::{Ballot, ShardId};

use super::Execution;
use crate::limits::SHORT_OF_ROOM_NS;
use crate::messages::{CoreMessage, ToControl};
use crate::outbox::{Outbox, To};
use crate::output::Output;
use crate::standing::Standing;
use crate::storage::Storage;

/// When what can wait is next done.
#[derive(Debug, Default)]
pub(super) struct Chores {
    /// A step of a merge, and whether the last one found something to do.
    leisure_at: u64,
    is_merging: bool,
    /// A step of the scrubber of memory, and the seat that it is at.
    scrub_at: Option<u64>,
    scrubbed: usize,
    /// Asking the disk again for space that it did not have.
    space_at: Option<u64>,
    /// Asking for a checkpoint.
    ask_at: Option<u64>,
    /// Saying that the disk gets on (E15).
    working_at: u64,
    /// The fuel that the shards had spent when it was last looked at.
    fuel_seen: u64,
}

impl Execution {
    /// Brings the shards what their disk has done. True if there was anything.
    pub(crate) fn take_from_disk<T: Copy>(
        &mut self,
        storage: &mut Storage<T>,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let (mut any, mut is_working) = (false, false);
        // A checkpoint's reads come to an end, so they cannot hide a read that hangs.
        let checkpoint_has_read = core::mem::take(&mut storage.checkpoint_has_read);
        for (shelf, shard) in storage.shelves.iter_mut().zip(&mut self.shards) {
            let (waited, has_come) = (shard.waits_for_disk(), shelf.bring(shard));
            any |= has_come;
            is_working |= waited && (has_come || checkpoint_has_read);
        }
        // Slow rules get on, too, and no other leader would run them faster (Z9).
        let fuel = self.fuel_spent();
        if fuel >= self.chores.fuel_seen + crate::limits::NOTABLE_FUEL {
            self.chores.fuel_seen = fuel;
            is_working = true;
        }
        if is_working
            && at.now.monotonic_ns >= self.chores.working_at
            && !canary::armed(Canary::ReadsUncounted)
        {
            self.chores.working_at = at.now.monotonic_ns + WORKING_NS;
            out.send_control(at, ToControl::Working { is_own: true });
            if let Some(leader) = at.leader {
                // A stripe of any shard may wait for these entities.
                self.shards.iter().for_each(|shard| {
                    out.say_shard(To::One(leader), shard.id(), ShardMessage::News(ShardNews::Working))
                });
            }
        }
        any
    }

    /// A short step of each shard's chores; then the disk gets what they want of it. True if there may be more to do.
    pub(crate) fn tend<T: Copy>(
        &mut self,
        storage: &mut Storage<T>,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let now: u64 = at.now.monotonic_ns;
        let at_leisure: bool = now >= self.chores.leisure_at;
        let mut any: bool = false;
        storage.holds_slots_back = None;
        for (shard, shelf) in self.shards.iter_mut().zip(&mut storage.shelves) {
            any |= shard.tend(at_leisure);
            if !shelf.take(shard) {
                storage.holds_slots_back = Some(shelf.log.identity().log);
            } else if storage.keys.has_no_space() && shard.keys_awaited().is_some() {
                storage.holds_slots_back = Some(storage.keys.identity().log);
            }
            while let Some((ask, scanned)) = shard.store.poll_scanned() {
                out.tell(Output::Scanned(ask, scanned));
            }
        }
        // A merge that waits for the disk is woken by that.
        self.chores.is_merging =
            (any || !at_leisure) && self.shards.iter().any(|shard| shard.store.has_leisure_work());
        if at_leisure && self.chores.is_merging {
            self.chores.leisure_at = now + LEISURE_NS;
        }
        self.seek_space(storage, now);
        self.scrub(now);
        self.ask_for_checkpoint(at, out);
        any
    }

    /// When [`Execution::tend`] has something to do though nothing came.
    pub(crate) fn chores_due(&self, at: &Standing) -> Option<u64> {
        let Chores { leisure_at, is_merging, scrub_at, space_at, ask_at, .. } = self.chores;
        let due = [is_merging.then_some(leisure_at), scrub_at, space_at, ask_at];
        due.into_iter().flatten().min().filter(|_| at.quarantine.is_none())
    }

    /// How many shards have a slot that waits for room.
    pub(crate) fn waiting(&self) -> usize {
        self.shards.iter().filter(|shard| shard.waits_for_room()).count()
    }

    /// What a shard cannot go on after.
    pub(crate) fn poll_damage(&mut self) -> Option<(ShardId, Damage)> {
        self.shards.iter_mut().find_map(|shard| Some((shard.id(), shard.store.poll_damage()?)))
    }

    /// A stripe is on its way to the log, or is replayed: the homes of its entities begin to load them (G11).
    pub(crate) fn hint(&mut self, shard: ShardId, stripe: &[u8], at: &Standing, out: &mut Outbox) {
        let seat: usize = self.seat_of(shard);
        if !self.shards[seat].store.gives_hints() || at.quarantine.is_some() {
            return;
        }
        let mut homes: Vec<Vec<Name>> = vec![Vec::new(); at.layout.shards().into()];
        self.shards[seat].guess_entities(stripe, |home, name| homes[usize::from(home.0)].push(name));
        for (home, names) in (0..).map(ShardId).zip(homes).filter(|(_, names)| !names.is_empty()) {
            out.send(at.layout.owner(home), CoreMessage::Warm { home, names });
        }
    }

    /// While a shard waits for space the core refuses events, and asks the disk again now and then.
    fn seek_space<T: Copy>(&mut self, storage: &mut Storage<T>, now: u64) {
        if storage.holds_slots_back.is_some() {
            storage.room.want();
        }
        let waiting = |(shard, _): &(&Shard, _)| shard.store.has_run_record(true);
        let merge_waits: bool = self
            .shards
            .iter()
            .zip(&storage.shelves)
            .filter(waiting)
            .any(|(_, shelf)| shelf.log.has_no_space());
        if storage.holds_slots_back.is_none() && !merge_waits {
            self.chores.space_at = None;
        } else if now >= *self.chores.space_at.get_or_insert(now + SHORT_OF_ROOM_NS) {
            self.chores.space_at = Some(now + SHORT_OF_ROOM_NS);
            storage.keys.retry_space();
            for shelf in &mut storage.shelves {
                shelf.log.retry_space();
            }
        }
    }

    fn scrub(&mut self, now: u64) {
        let Chores { scrub_at, scrubbed, .. } = &mut self.chores;
        match *scrub_at {
            None if self.shards.iter().any(Shard::has_outgrown_memory) => {
                *scrub_at = Some(now + SCRUB_PASS_NS)
            }
            Some(due) if now >= due => {
                if !self.shards[*scrubbed].scrub() {
                    *scrubbed = (*scrubbed + 1) % self.shards.len();
                    *scrub_at = Some(now + SCRUB_PASS_NS / self.shards.len() as u64);
                } else {
                    *scrub_at = Some(now + LEISURE_NS);
                }
            }
            _ => {}
        }
    }

    /// A follower waits a moment: the leader has the same changes, and as a rule asks first.
    fn ask_for_checkpoint(&mut self, at: &Standing, out: &mut Outbox) {
        let now: u64 = at.now.monotonic_ns;
        let patience: u64 = if at.ballot == Ballot::NONE { FOLLOWER_ASKS_NS } else { 0 };
        if at.stopping || !self.shards.iter().any(Shard::wants_checkpoint) {
            self.chores.ask_at = None;
        } else if now >= *self.chores.ask_at.get_or_insert(now + patience) {
            self.chores.ask_at = Some(now + SHORT_OF_ROOM_NS);
            out.send_control(at, ToControl::CheckpointWanted);
        }
    }
}

/// Between two steps of what owes nothing. A merge then moves about 100 MB a second.
const LEISURE_NS: u64 = 2_000_000;

/// Between two passes over a shard's memory.
const SCRUB_PASS_NS: u64 = 600_000_000_000;

const WORKING_NS: u64 = 25_000_000;

const FOLLOWER_ASKS_NS: u64 = 1_000_000_000;
